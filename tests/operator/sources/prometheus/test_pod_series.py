"""A deleted pod is rebuilt from its own series, with a real store, and also in an anonymized recording."""

import json

import pytest

from stowplan_autoscaling.questions.fitting import Settings, fit
from stowplan_autoscaling.questions.fitting.spellings import node_label_keys
from stowplan_operator.sources.prometheus import Client, Credentials, direct_endpoint, read_history
from stowplan_operator.sources.recording.anonymizing import _history
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from support.prometheus import PROMETHEUS, VICTORIA, serving
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster

pytestmark = pytest.mark.slow

TAINT = {"key": "secretco.example/team", "value": "secretlab", "effect": "NoSchedule"}
SELECTOR = {"secretco.example/nodeType": "secretbig", "kubernetes.io/arch": "amd64"}
POD_SERIES = {
    "kube_pod_owner": {},
    "kube_pod_info": {"node": "node-1", "priority_class": "secreturgent"},
    "kube_pod_scheduler": {"name": "secretpack"},
    "kube_pod_tolerations": {**TAINT, "operator": "Equal"},
    "kube_pod_nodeselectors": {
        "nodeselector_secretco_example_node_type": "secretbig",
        "nodeselector_kubernetes_io_arch": "amd64",
    },
    "kube_pod_annotations": {"annotation_karpenter_sh_do_not_disrupt": "true"},
    "kube_pod_spec_volumes_persistentvolumeclaims_info": {"persistentvolumeclaim": "secrethome"},
}
"""The labels are spelled as kube-state-metrics v2.20.0 reports them for such a pod."""


@pytest.fixture(scope="module", params=[PROMETHEUS, VICTORIA])
def recorded(request, tmp_path_factory):
    cluster, folder = RecordedCluster(900, secretlabel="x"), tmp_path_factory.mktemp("pods")
    cluster.node("node-1", labels=SELECTOR)
    cluster.objects[0]["spec"]["taints"] = [TAINT]
    cluster.series("kube_node_spec_taint", 1, node="node-1", **TAINT)
    cluster.node("node-0")
    cluster.workload("web", [Life()], 0.1)
    priority = {"metadata": {"name": "secreturgent"}, "value": 9}
    cluster.add({"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", **priority})
    claim = {"metadata": {"name": "secrethome", "namespace": NAMESPACE}, "spec": {"accessModes": ["ReadWriteOnce"]}}
    cluster.add({"apiVersion": "v1", "kind": "PersistentVolumeClaim", **claim})
    for name, labels in POD_SERIES.items():
        cluster.series(name, 1, 120, 600, namespace=NAMESPACE, pod="train-1", uid="1", **labels)
    with (
        serving(cluster.write(folder)[1], folder / "store", request.param) as url,
        Client(direct_endpoint(url, Credentials())) as client,
    ):
        return cluster.objects, read_history(client, START, START + 900)


def rebuilt(objects, history):
    (template,) = json.loads(fit(objects, history, None, Settings())["data/timeline.json"])["templates"].values()
    return template["pod"]


def test_a_deleted_pod_without_a_sibling_keeps_its_spec(recorded):
    pod = rebuilt(*recorded)
    del pod["spec"]["containers"]
    assert pod["metadata"] == {"annotations": {"karpenter.sh/do-not-disrupt": "true"}}
    assert pod["spec"] == {
        "nodeSelector": SELECTOR,
        "tolerations": [{**TAINT, "operator": "Equal"}],
        "priorityClassName": "secreturgent",
        "schedulerName": "secretpack",
        "volumes": [{"name": "claim-0", "persistentVolumeClaim": {"claimName": "secrethome"}}],
    }


def test_anonymized_series_name_nothing_and_still_match_the_objects(recorded):
    objects, history = recorded
    names = Anonymizer()
    shared = _history(history, names, node_label_keys(objects))
    assert "secret" not in repr(shared)
    pod, expected = rebuilt([names.object(value) for value in objects], shared), names.value(rebuilt(*recorded))
    assert pod["metadata"] == expected["metadata"]
    for field in ("nodeSelector", "tolerations", "priorityClassName", "schedulerName"):
        assert pod["spec"][field] == expected["spec"][field]
    assert len(pod["spec"]["volumes"]) == 1
