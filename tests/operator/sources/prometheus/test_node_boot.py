"""Without Karpenter, a node's boot time shows only in the pods that were created before their node."""

import json

import pytest
import yaml

from stowplan_autoscaling.questions.fitting import Settings, fit
from stowplan_autoscaling.questions.fitting.history import Signal
from stowplan_autoscaling.questions.fitting.output import timestamp
from stowplan_operator.sources.prometheus import Client, Credentials, direct_endpoint, read_history
from support.prometheus import PROMETHEUS, VICTORIA, serving
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster

GROUP = {"eks.amazonaws.com/nodegroup": "work"}
SCALE_UPS = [(200, 76), (600, 476), (1000, 876)]
LATECOMERS = [(1200, 1190), (1300, 1288), (1400, 1391), (1500, 1480)]


def cluster_with(nodes, *flags):
    """`nodes` has the time at which each node was created, and that of the one pod on it."""
    cluster = RecordedCluster(1800)
    cluster.node("node-0", labels=GROUP)
    autoscaler = {"name": "app", "image": "cluster-autoscaler", "command": ["./cluster-autoscaler", *flags]}
    cluster.workload("cluster-autoscaler", [Life()], 0.1, containers=[autoscaler])
    lives = []
    for number, (node_created, pod_created) in enumerate(nodes, start=1):
        cluster.node(f"node-{number}", created=node_created, labels=GROUP)
        lives.append(Life(created=pod_created, ready=node_created + 30, node=f"node-{number}"))
    cluster.workload("web", lives, 0.1)
    return cluster


def boot_of(cluster, history=None):
    files = fit(json.loads(json.dumps(cluster.objects)), history, None, Settings())
    return yaml.safe_load(files["simulation.yaml"])["spec"]["provider"].get("boot")


@pytest.mark.parametrize(
    ("nodes", "flags", "expected"),
    [
        pytest.param(SCALE_UPS, [], "2m", id="three scale-ups"),
        pytest.param([*SCALE_UPS, (1400, 700)], [], "2m", id="one pod waited for the group's maximum"),
        pytest.param([*SCALE_UPS, *LATECOMERS], [], "2m", id="most first pods found other room"),
        pytest.param(LATECOMERS, [], None, id="all first pods found other room"),
        pytest.param(SCALE_UPS, ["--new-pod-scale-up-delay=32s"], "1m30s", id="the autoscaler waits on purpose"),
        pytest.param([(200, -400), (205, -400), (210, -400)], [], None, id="the nodes of a new cluster"),
        pytest.param([(200, -3000), (600, -3000), (1000, -3000)], [], None, id="pods that waited for an hour"),
        pytest.param([(200, 230), (600, 630), (1000, 1030)], [], None, id="nodes of an upgrade"),
    ],
)
def test_the_snapshot_shows_how_long_a_node_boots(nodes, flags, expected):
    """The default of 22 s made pods wait 40 s for a node that really took 150 s."""
    assert boot_of(cluster_with(nodes, *flags)) == (expected and {"median": expected})


@pytest.mark.slow
@pytest.mark.parametrize("store", [PROMETHEUS, VICTORIA])
def test_the_history_shows_it_after_the_first_pods_are_gone(tmp_path, store):
    """A placeholder triggers the scale-up, is preempted, and comes back under the same name."""
    cluster = cluster_with([(200, 400), (600, 800), (1000, 1200)])
    for number, created in enumerate((76, 476, 876), start=1):
        pod = {"namespace": NAMESPACE, "pod": "placeholder-0", "uid": timestamp(START + created)}
        cluster.series("kube_pod_created", START + created, created, created + 300, **pod)
        cluster.series("kube_pod_info", 1, created, created + 150, **pod)
        cluster.series("kube_pod_info", 1, created + 150, created + 300, node=f"node-{number}", **pod)
    with (
        serving(cluster.write(tmp_path)[1], tmp_path / "store", store) as url,
        Client(direct_endpoint(url, Credentials())) as client,
    ):
        history = read_history(client, START, START + 1800)
    firsts = {(each.label("node"), each.values.min() - START) for each in history.of(Signal.NODE_FIRST_PODS)}
    assert firsts == {("node-1", 76), ("node-2", 476), ("node-3", 876)}
    assert boot_of(cluster) is None
    assert boot_of(cluster, history) == {"median": "2m"}
