"""Settings of worker pods: inherited from the operator's pod, replaced by --worker-pod."""

from __future__ import annotations

import pytest

from stowplan_operator.handlers.workers.deployments import DeploymentSettings, objects_of
from stowplan_operator.handlers.workers.groups import GroupPlan
from stowplan_operator.handlers.workers.worker_pod import inherited_from, read_worker_pod

SECRET = {"secretKeyRef": {"name": "s", "key": "k"}}
NODES = {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": []}}
OPERATOR = {
    "spec": {
        "nodeSelector": {"pool": "system"},
        "tolerations": [{"key": "CriticalAddonsOnly", "operator": "Exists"}],
        "imagePullSecrets": [{"name": "registry"}],
        "affinity": {"nodeAffinity": NODES, "podAntiAffinity": {"x": []}},
        "containers": [
            {"name": "sidecar", "env": [{"name": "MESH", "value": "1"}]},
            {
                "name": "operator",
                "imagePullPolicy": "Always",
                "resources": {"limits": {"memory": "64Mi"}},
                "env": [
                    {"name": "https_proxy", "valueFrom": SECRET},
                    {"name": "TZ", "value": "UTC"},
                    {"name": "PROMETHEUS_TOKEN", "valueFrom": SECRET},
                    {"name": "STOWPLAN_WORKER_IMAGE", "value": "x"},
                ],
                "envFrom": [{"configMapRef": {"name": "proxy"}}, {"secretRef": {"name": "s"}}],
            },
        ],
    }
}


def template(settings):
    plan = GroupPlan(name="batch", text="{}", replicas=1, runtime="Deployment")
    return objects_of(plan, DeploymentSettings(namespace="n", image="i", pod=settings))["Deployment"]["spec"][
        "template"
    ]


def test_workers_inherit_placement_and_environment_but_not_secrets_or_resources():
    pod = template(inherited_from(OPERATOR))["spec"]
    (container,) = pod["containers"]
    for key in ("nodeSelector", "tolerations", "imagePullSecrets"):
        assert pod[key] == OPERATOR["spec"][key]
    assert pod["affinity"] == {"nodeAffinity": NODES}
    assert "priorityClassName" not in pod
    assert [each["name"] for each in container["env"]] == ["https_proxy", "TZ"]
    assert container["envFrom"] == [{"configMapRef": {"name": "proxy"}}]
    assert (container["imagePullPolicy"], container["resources"]["limits"]) == ("Always", {"memory": "2Gi"})


def test_a_given_key_replaces_the_inherited_one_and_cannot_change_the_selector_labels():
    given = read_worker_pod("{nodeSelector: {}, labels: {team: a, stowplan.io/worker-group: other}, env: null}")
    made = template({**inherited_from(OPERATOR), **given})
    assert "nodeSelector" not in made["spec"]
    assert made["spec"]["containers"][0]["env"]
    assert made["metadata"]["labels"] == {**template({})["metadata"]["labels"], "team": "a"}


@pytest.mark.parametrize(
    ("source", "message"),
    [
        ("[a]", "must be a mapping"),
        ("{a: ", "is not YAML or JSON"),
        ("hostNetwork: true", "unknown key 'hostNetwork'; allowed: nodeSelector, "),
        ("tolerations: [a]", "tolerations must be a list of mappings"),
        ("nodeSelector: {spot: true}", "nodeSelector.spot must be a string"),
        ("env: [{name: SINCE, value: 2026-01-01}]", "put dates in quotes"),
        ("resources: &a {limits: *a}", "aliases"),
    ],
)
def test_bad_settings_are_refused_by_name(source, message):
    with pytest.raises(ValueError, match=message):
        read_worker_pod(source)


def test_the_credentials_that_eks_injects_for_the_operator_are_not_inherited():
    names = ("AWS_REGION", "AWS_ROLE_ARN", "AWS_WEB_IDENTITY_TOKEN_FILE", "AWS_CONTAINER_AUTHORIZATION_TOKEN_FILE")
    env = [{"name": name, "value": "x"} for name in names]
    assert inherited_from({"spec": {"containers": [{"env": env}]}})["env"] == env[:1]
