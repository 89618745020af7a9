"""A recorded wait of Jobs names the limit at which their pool was."""

import numpy as np
import pytest

from stowplan_autoscaling.cosim.results.survey import read_incidents
from stowplan_autoscaling.questions.fitting import History, Series, Settings, Signal, fit, write_directory
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster

LENGTH = 1800


def find_limit(folder, bindings, *, sizes="", cpu_limit=""):
    """Pool ci has two nodes of 8 CPUs, and the second joins at 120 s. Its pods are created at 60 s."""
    cluster = RecordedCluster(LENGTH)
    signals = {}

    def record(signal, amount, since=0, **labels):
        times = START + np.arange(since, LENGTH + 1, 30.0)
        series = Series({"namespace": NAMESPACE, **labels}, times, np.full(len(times), float(amount)))
        signals.setdefault(signal, []).append(series)

    for name, joined in (("ci-0", -3600), ("ci-1", 120)):
        cluster.node(
            name, 8, joined, labels={"eks.amazonaws.com/nodegroup" if sizes else "karpenter.sh/nodepool": "ci"}
        )
        record(Signal.NODES, 1, max(joined, 0), node=name)
        record(Signal.NODE_CREATED, START + joined, node=name)
    if sizes:
        command = ["./cluster-autoscaler", f"--nodes={sizes}:ci"]
        autoscaler = {"name": "app", "image": "cluster-autoscaler", "command": command}
        cluster.workload("cluster-autoscaler", [Life(node="ci-0")], 0.1, containers=[autoscaler])
    else:
        template = {
            "requirements": [],
            "nodeClassRef": {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "a"},
        }
        spec = {"template": {"spec": template}, "limits": {"cpu": cpu_limit}}
        cluster.add({"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "ci"}, "spec": spec})
    cluster.workload("web", [Life(node="ci-0")], 0.1)
    record(Signal.CPU, 0.1, container="app", owner_kind="ReplicaSet", owner_name="web-abc")
    for number, bound in enumerate(bindings):
        pod = {"pod": f"build-{number}", "uid": "1"}
        times = {"created": 60, "appeared": 60, "scheduled": bound, "first": bound}
        for fact, time in (times | dict.fromkeys(("last", "completed", "vanished"), bound + 600)).items():
            record(Signal.ONE_OFF_PODS, START + time, LENGTH, fact=fact, **pod)
        record(Signal.ONE_OFF_PODS, 1, LENGTH, fact="node", node="ci-1", **pod)
        record(Signal.ONE_OFF_PODS, 6, LENGTH, fact="requests", container="main", resource="cpu", **pod)
    history = History(start=START, end=START + LENGTH, step=30, coarse_step=90, rate_window=90, signals=signals)
    (wait,) = read_incidents(write_directory(str(folder / "plan"), fit(cluster.objects, history, None, Settings())))
    return wait.reached_limit


@pytest.mark.parametrize(
    ("bounds", "limit"),
    [
        ({"sizes": "1:2"}, "NodePool ci was at its maximum size of 2"),
        ({"sizes": "1:3"}, ""),
        ({"sizes": "2:2"}, ""),
        ({"cpu_limit": "16"}, "NodePool ci was at its limit of 16 CPUs"),
        ({"cpu_limit": "24"}, ""),
    ],
)
def test_a_pod_that_waits_for_its_turn_names_only_a_limit_that_was_reached(tmp_path, bounds, limit):
    assert find_limit(tmp_path, [150, 750], **bounds) == limit


def test_a_node_that_is_slow_to_take_its_first_pod_is_not_blamed_on_the_maximum(tmp_path):
    assert find_limit(tmp_path, [750], sizes="1:2") == ""
