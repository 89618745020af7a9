"""A changed field counts as simulated only if a run carries it out. Each rule has a harmless twin."""

import pytest

from stowplan_autoscaling.inputs.ecosystem.clouds.azure import AKS_NODE_CLASS
from stowplan_autoscaling.questions.judge.confidence.coverage import changes_of
from support.drill_clusters import Cluster
from support.eks_dump import stored
from support.evidence import blocking, loaded, manifest_of

DEFAULT_OPTIONS = {
    "httpEndpoint": "enabled",
    "httpProtocolIPv6": "disabled",
    "httpPutResponseHopLimit": 1,
    "httpTokens": "required",
}
EC2 = {"role": "nodes", "amiSelectorTerms": [{"alias": "al2023@v1"}], "metadataOptions": DEFAULT_OPTIONS}
CLASSES = {
    "EC2NodeClass": ("karpenter.k8s.aws/v1", EC2),
    "AKSNodeClass": ("karpenter.azure.com/v1beta1", {"imageFamily": "Ubuntu", "osDiskSizeGB": 128}),
    "GCENodeClass": ("karpenter.k8s.gcp/v1alpha1", {"gpuDriverVersion": "default"}),
}


def with_karpenter(kind="EC2NodeClass", **pool):
    cluster = Cluster(2, ["on-demand"], **pool).deployment("web", 2)
    version, spec = CLASSES[kind]
    cluster.add(stored(kind, "default", spec, namespace="") | {"apiVersion": version})
    cluster.of("NodePool")[0]["spec"]["template"]["spec"]["nodeClassRef"].update(kind=kind, group=version.split("/")[0])
    return cluster


@pytest.mark.parametrize(("field", "is_evaluated"), [("nextRelease", False), ("weight", True)])
def test_a_field_of_a_newer_karpenter_is_not_evaluated(tmp_path, field, is_evaluated):
    cluster = with_karpenter(nextRelease=1)
    gaps = blocking(loaded(tmp_path, cluster, manifest_of(cluster, "NodePool", "default", {f"spec {field}": 2})))
    assert gaps == "" if is_evaluated else "spec.nextRelease is not simulated" in gaps


@pytest.mark.parametrize(
    ("kind", "edits", "replaced"),
    [
        ("EC2NodeClass", {"spec tags": {"team": "shop"}}, 2),
        ("EC2NodeClass", {"spec role": "other"}, 2),
        ("EC2NodeClass", {"spec securityGroupSelectorTerms": [{"id": "sg-1"}]}, 2),
        ("EC2NodeClass", {"spec amiSelectorTerms": [{"alias": "al2023@v2"}]}, 2),
        ("EC2NodeClass", {"spec blockDeviceMappings": [{"deviceName": "/dev/xvdz", "ebs": {"iops": 4000}}]}, 2),
        ("EC2NodeClass", {"spec metadataOptions": {"httpPutResponseHopLimit": 2}}, 2),
        ("EC2NodeClass", {"spec metadataOptions": {"httpTokens": "required"}}, 0),
        ("EC2NodeClass", {"spec metadataOptions": None}, 0),
        ("EC2NodeClass", {"spec amiFamily": "AL2023"}, 0),
        ("EC2NodeClass", {"metadata labels team": "shop"}, 0),
        ("AKSNodeClass", {"spec osDiskSizeGB": 256}, 2),
        ("AKSNodeClass", {"spec osDiskSizeGB": None, "spec imageFamily": None}, 0),
        ("AKSNodeClass", {"spec tags": {"team": "shop"}}, 0),
        ("GCENodeClass", {"spec labels": {"team": "shop"}}, 2),
        ("GCENodeClass", {"spec gpuDriverVersion": None}, 0),
    ],
)
def test_a_change_of_a_node_class_replaces_its_nodes_if_the_provider_would(tmp_path, kind, edits, replaced):
    cluster = with_karpenter(kind)
    plan = loaded(tmp_path, cluster, manifest_of(cluster, kind, "default", edits))
    assert len(plan.loaded["proposed"].pools[0].drifted) == replaced
    assert blocking(plan) == ""


@pytest.mark.parametrize("is_new", [True, False])
@pytest.mark.parametrize(("part", "value"), [("gpu", {"mode": "Driver"}), ("kubelet", {"cpuCFSQuota": True})])
def test_a_default_of_an_aks_class_is_filled_in_only_if_its_mapping_is_given(tmp_path, part, value, is_new):
    cluster = with_karpenter("AKSNodeClass")
    (node_class,) = cluster.of("AKSNodeClass")
    if not is_new:
        node_class["spec"] = node_class["spec"] | {part: AKS_NODE_CLASS.defaults[part]}
    edited = manifest_of(cluster, "AKSNodeClass", "default", {f"spec {part}": value})
    gaps = blocking(loaded(tmp_path, cluster, edited))
    assert f"spec.{part}" in gaps if is_new else gaps == ""


@pytest.mark.parametrize(
    ("edits", "unread"),
    [
        ({}, ""),
        ({"spec tags": {"team": "shop"}, "spec metadataOptions": None, "spec kubelet": {"maxPods": 30}}, ""),
        ({"spec userData": "exit 1"}, "EC2NodeClass next: spec.userData is not simulated"),
        ({"spec subnetSelectorTerms": [{"id": "subnet-2"}]}, "EC2NodeClass next: spec.subnetSelectorTerms"),
    ],
)
def test_a_move_to_another_node_class_is_judged_like_an_edit_of_the_class(tmp_path, edits, unread):
    cluster = with_karpenter()
    own = {"userData": "exit 0", "subnetSelectorTerms": [{"id": "subnet-1"}]}
    cluster.of("EC2NodeClass")[0]["spec"] = EC2 | own
    other = manifest_of(cluster, "EC2NodeClass", "default", {"metadata name": "next", **edits})
    pool = manifest_of(cluster, "NodePool", "default", {"spec template spec nodeClassRef name": "next"})
    gaps = blocking(loaded(tmp_path, cluster, other, pool))
    assert unread in gaps if unread else gaps == ""


def test_a_pool_may_move_to_a_class_that_has_nodes_already(tmp_path):
    cluster = with_karpenter()
    to_next = {"spec template spec nodeClassRef name": "next"}
    for kind, edits in (("EC2NodeClass", {"spec userData": "exit 0"}), ("NodePool", to_next)):
        cluster.add(manifest_of(cluster, kind, "default", {"metadata name": "next", "metadata uid": kind, **edits}))
    cluster.of("Node")[0]["metadata"]["labels"]["karpenter.sh/nodepool"] = "next"
    assert blocking(loaded(tmp_path, cluster, manifest_of(cluster, "NodePool", "default", to_next))) == ""


@pytest.mark.parametrize(
    ("scaler", "key", "is_simulated"),
    [
        ("kafka", "allowIdleConsumers", True),
        ("kafka", "unsafeSsl", True),
        ("kafka", "excludePersistentLag", False),
        ("kafka", "scaleOnInFlight", False),
        ("prometheus", "serverAddress", False),
        ("prometheus", "timeout", True),
        ("aws-sqs-queue", "scaleOnInFlight", True),
        ("aws-sqs-queue", "scaleOnDelayed", False),
    ],
)
def test_a_key_of_a_trigger_is_simulated_only_if_its_scaler_reads_it(tmp_path, scaler, key, is_simulated):
    cluster = Cluster().deployment("web", 2)
    needed = {
        "kafka": {"consumerGroup": "web"},
        "prometheus": {"serverAddress": "http://prometheus", "query": "sessions", "threshold": "5"},
        "aws-sqs-queue": {"queueURL": "https://sqs.example/1/jobs"},
    }[scaler]
    spec = {"scaleTargetRef": {"name": "web"}, "triggers": [{"type": scaler, "metadata": needed}]}
    cluster.add(stored("ScaledObject", "web", spec) | {"apiVersion": "keda.sh/v1alpha1"})
    edited = manifest_of(cluster, "ScaledObject", "web", {f"spec triggers 0 metadata {key}": "true"})
    assert (changes_of(loaded(tmp_path, cluster, edited))["proposed"].not_simulated == []) == is_simulated


@pytest.mark.parametrize(
    ("version", "is_gate_on", "is_dropped"),
    [("v1.33.4", False, True), ("v1.33.4", True, False), ("v1.35.0", False, False)],
)
def test_a_field_that_the_clusters_release_drops_is_named_with_its_gate(tmp_path, version, is_gate_on, is_dropped):
    cluster = Cluster().deployment("web", 2).hpa("web", 2, "200m", 5)
    for node in cluster.of("Node"):
        node["status"]["nodeInfo"] = {"kubeletVersion": version}
    if is_gate_on:
        cluster.of("HorizontalPodAutoscaler")[0]["spec"]["behavior"] = {"scaleDown": {"tolerance": "0.2"}}
    edited = manifest_of(cluster, "HorizontalPodAutoscaler", "web", {"spec behavior scaleUp tolerance": "0.02"})
    assert ("HPAConfigurableTolerance" in blocking(loaded(tmp_path, cluster, edited))) == is_dropped


@pytest.mark.parametrize("is_on_host", [True, False])
def test_a_port_on_the_hosts_network_decides_where_a_pod_fits(tmp_path, is_on_host):
    cluster = Cluster().deployment("web", 2, hostNetwork=is_on_host)
    edits = {"spec template spec containers 0 ports": [{"containerPort": 9100}]}
    plan = loaded(tmp_path, cluster, manifest_of(cluster, "Deployment", "web", edits))
    assert bool(changes_of(plan)["proposed"].constrained) == is_on_host
