"""The Pod Security Standards."""

import pytest

from stowplan_autoscaling.cosim.loading.admission.pod_security import violations

SHARED = {"runAsNonRoot": True, "seccompProfile": {"type": "RuntimeDefault"}}
OWN = {"allowPrivilegeEscalation": False, "capabilities": {"drop": ["ALL"]}}


@pytest.mark.parametrize(
    ("pod", "own", "level", "version", "expected"),
    [
        ({}, {}, "restricted", "latest", []),
        ({}, {"privileged": True}, "privileged", "latest", []),
        ({}, {"privileged": True}, "baseline", "latest", ["remove privileged"]),
        ({}, {"capabilities": {"add": ["CHOWN"]}}, "baseline", "latest", []),
        ({}, {"capabilities": {"add": ["NET_ADMIN"]}}, "baseline", "latest", ["remove capabilities.add"]),
        ({}, {"capabilities": {}}, "restricted", "v1.22", ["drop ALL capabilities"]),
        ({}, {"capabilities": {}}, "restricted", "v1.21", []),
        ({}, {"runAsNonRoot": False}, "restricted", "latest", ["set runAsNonRoot: true"]),
        ({"hostUsers": False}, {"runAsUser": 0}, "restricted", "latest", []),
        ({"volumes": [{"name": "a", "nfs": {}}]}, {}, "baseline", "latest", []),
        ({"volumes": [{"name": "a", "nfs": {}}]}, {}, "restricted", "latest", ["remove the nfs volume"]),
    ],
)
def test_a_level_names_what_the_pod_has_to_change(pod, own, level, version, expected):
    spec = {"securityContext": SHARED, "containers": [{"securityContext": OWN | own}], **pod}
    assert violations(spec, level, version) == expected
