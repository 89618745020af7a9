"""A dump that has pods without their controllers is replayed, although the window began on other nodes."""

import pytest

from autoscaling.questions.fitting.node_series import CATALOG, series
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.fitting import History, Settings, Signal, fit, write_directory
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster


def replayed(folder, without):
    """Return the replay of a window in which the node `new` replaced a larger one. `web` runs only on `new`."""
    cluster = RecordedCluster(900)
    for name in ("old", "new"):
        cluster.node(name, 4, labels={"karpenter.sh/nodepool": "main"})
    cluster.workload("agent", [Life(node="old"), Life(node="new")], 0.1, kind="DaemonSet")
    cluster.workload("web", [Life(node="new")], 0.1)
    cluster.objects[-1]["metadata"]["labels"] = {"app": "web", "pod-template-hash": "abc"}
    reference = {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default"}
    spec = {"template": {"spec": {"requirements": [], "nodeClassRef": reference}}}
    cluster.add({"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "main"}, "spec": spec})
    owners = [("DaemonSet", "agent"), ("ReplicaSet", "web-abc")]
    signals = {
        Signal.CPU: [
            series(0.1, container="app", namespace=NAMESPACE, owner_kind=kind, owner_name=name) for kind, name in owners
        ],
        Signal.NODES: [series(1, node="old"), series(1, 600, 900, node="new"), series(1, 0, 690, node="gone")],
        Signal.NODE_ALLOCATABLE: [series(16, node="gone", resource="cpu")],
        Signal.REPLICASET_OWNERS: [
            series(1, namespace=NAMESPACE, replicaset="web-abc", owner_kind="Deployment", owner_name="web")
        ],
    }
    history = History(start=START, end=START + 900, step=30, coarse_step=90, rate_window=90, signals=signals)
    objects = [value for value in cluster.objects if value["kind"] not in without]
    return load_simulation(write_directory(str(folder), fit(objects, history, None, Settings(catalog=CATALOG))))


@pytest.mark.parametrize("without", [(), ("DaemonSet",), ("Deployment",), ("Deployment", "ReplicaSet")], ids=str)
def test_a_workload_that_is_rebuilt_from_its_pods_stays_in_the_replay(tmp_path, without):
    loaded = replayed(tmp_path, without)
    assert sorted(manifest.name for manifest in loaded.of("DaemonSet", "Deployment")) == ["agent", "web"]
    assert any("the snapshot lacks" in warning for warning in loaded.warnings) == bool(without)
