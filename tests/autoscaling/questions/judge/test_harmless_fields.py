"""A field or a kind is harmless only if its controller does nothing to pods for it. Each case has a harmless twin."""

import pytest

from stowplan_autoscaling.questions.diff.manifests import Diff
from support.drill_clusters import Cluster
from support.eks_dump import stored
from support.evidence import blocking, loaded, manifest_of

POD = "spec template spec"
SYSCTLS = f"{POD} securityContext sysctls"
MOUNT = {"name": "data", "mountPath": "/data"}
NOON = "2026-01-04T12:00:00Z"
VERSIONS = {
    "CustomResourceDefinition": "apiextensions.k8s.io/v1",
    "APIService": "apiregistration.k8s.io/v1",
    "Deployment": "apps/v1",
    "Rollout": "argoproj.io/v1alpha1",
    "ScaledJob": "keda.sh/v1alpha1",
    "ScaledObject": "keda.sh/v1alpha1",
    "StorageClass": "storage.k8s.io/v1",
    "ValidatingAdmissionPolicy": "admissionregistration.k8s.io/v1",
    "ValidatingAdmissionPolicyBinding": "admissionregistration.k8s.io/v1",
    "VerticalPodAutoscaler": "autoscaling.k8s.io/v1",
}


def written(kind, edits=(), name="web"):
    cluster = Cluster()
    if kind == "Deployment":
        cluster.deployment(name, 1)
    else:
        cluster.add(stored(kind, name, {}) | {"apiVersion": VERSIONS.get(kind, "v1")})
    return manifest_of(cluster, kind, name, edits)


def bearing(old, new):
    (entry,) = Diff({"": old}, {"": new}, Cluster().deployment("api", 1).items).entries
    return entry.change.bearing


@pytest.mark.parametrize(
    ("edits", "unread"),
    [
        ({SYSCTLS: [{"name": "net.core.somaxconn", "value": "1024"}]}, "sysctls"),
        ({SYSCTLS: [{"name": "net.core.somaxconn", "value": "1024"}], "metadata name": "new"}, "sysctls"),
        ({SYSCTLS: [{"name": "net.ipv4.tcp_syncookies", "value": "1"}]}, ""),
        ({SYSCTLS: [{"name": "net/ipv4/tcp_syncookies", "value": "1"}]}, ""),
        ({f"{POD} os name": "windows"}, "os.name"),
        ({f"{POD} os name": "windows", f"{POD} nodeSelector kubernetes.io/os": "windows"}, ""),
        ({f"{POD} os name": "linux"}, ""),
    ],
)
def test_a_pod_that_the_kubelet_may_refuse_is_not_evaluated(tmp_path, edits, unread):
    cluster = Cluster().deployment("web", 2)
    gaps = blocking(loaded(tmp_path, cluster, manifest_of(cluster, "Deployment", "web", edits)))
    assert unread in gaps if unread else gaps == ""


@pytest.mark.parametrize(
    ("kind", "path", "old", "new", "expected"),
    [
        ("Rollout", "spec", {"replicas": 1}, {"replicas": 1, "restartAt": NOON}, "unknown"),
        ("Rollout", "spec", {"replicas": 1, "restartAt": NOON}, {"replicas": 1}, "none"),
        ("ScaledJob", "spec rollout strategy", "gradual", "immediate", "unknown"),
        ("ScaledJob", "spec rollout strategy", "immediate", "gradual", "none"),
        ("ScaledJob", "spec", {"rolloutStrategy": "gradual"}, {}, "unknown"),
        ("ScaledJob", "spec", {"rolloutStrategy": "gradual"}, {"rollout": {"strategy": "gradual"}}, "none"),
        ("ScaledJob", "spec envSourceContainerName", "app", "proxy", "unknown"),
        ("ScaledObject", "spec scaleTargetRef envSourceContainerName", "app", "proxy", "unknown"),
        (
            "StorageClass",
            "metadata annotations storageclass.beta.kubernetes.io/is-default-class",
            "true",
            "",
            "capacity",
        ),
        ("PersistentVolumeClaim", "metadata annotations volume.beta.kubernetes.io/storage-class", "a", "b", "capacity"),
        ("PersistentVolumeClaim", "metadata annotations example.com/owner", "a", "b", "none"),
        ("Deployment", "spec template metadata annotations karpenter.sh/disruption-cost", "1", "9", "capacity"),
        ("Deployment", f"{POD} containers 0 volumeMounts", [], [MOUNT | {"bindMountOptions": ["noexec"]}], "capacity"),
        ("Deployment", f"{POD} containers 0 volumeMounts", [], [MOUNT | {"readOnly": True}], "release"),
    ],
)
def test_a_field_that_its_controller_acts_on_has_a_bearing(kind, path, old, new, expected):
    assert bearing([written(kind, {path: old})], [written(kind, {path: new})]) == expected


@pytest.mark.parametrize(("kind", "expected"), [("Rollout", "unknown"), ("Deployment", "none")])
def test_a_vpa_finds_only_a_custom_kind_by_its_api_group(kind, expected):
    old, new = (
        written("VerticalPodAutoscaler", {"spec targetRef": {"apiVersion": version, "kind": kind, "name": "web"}})
        for version in ("extensions/v1beta1", VERSIONS[kind])
    )
    assert bearing([old], [new]) == expected


@pytest.mark.parametrize(
    ("kind", "name", "is_harmless"),
    [
        ("APIService", "v1beta1.external.metrics.k8s.io", False),
        ("APIService", "v1alpha1.acme.example.com", True),
        ("ConfigMap", "prometheus-adapter", False),
        ("ConfigMap", "coredns-autoscaler", False),
        ("ConfigMap", "linkerd-config", False),
        ("ConfigMap", "coredns", True),
        ("ValidatingAdmissionPolicy", "require-limits", False),
        ("ValidatingAdmissionPolicyBinding", "require-limits", False),
    ],
)
def test_an_object_that_scales_sizes_or_refuses_pods_is_not_evaluated(kind, name, is_harmless):
    part = "data" if kind == "ConfigMap" else "spec"
    old, new = (written(kind, {f"{part} setting": value}, name) for value in "ab")
    assert (bearing([old], [new]) != "unknown") == is_harmless
    assert bearing([old], [written(kind, {f"{part} setting": "a", "metadata labels chart": "2"}, name)]) == "none"


@pytest.mark.parametrize(("name", "expected"), [("nodepools.karpenter.sh", "unknown"), ("orders.example.com", "none")])
def test_deleting_the_definition_of_a_simulated_kind_is_not_evaluated(name, expected):
    definition = written("CustomResourceDefinition", name=name)
    assert (bearing([definition], []), bearing([], [definition])) == (expected, "none")


@pytest.mark.parametrize(("path", "expected"), [("spec service name", "unknown"), ("spec caBundle", "none")])
def test_another_server_of_a_metrics_api_is_not_evaluated(path, expected):
    old, new = (written("APIService", {path: value}, "v1beta1.external.metrics.k8s.io") for value in "ab")
    assert bearing([old], [new]) == expected
