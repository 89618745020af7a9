"""The timers of a Cluster Autoscaler whose flags are hidden come from the nodes that it removed."""

import json
from typing import NamedTuple

import pytest
import yaml

from autoscaling.questions.fitting.node_series import CATALOG, series
from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.loading.providers.gke import PACKING, PACKING_SCHEDULER
from stowplan_autoscaling.questions.diff.loaded import records_between
from stowplan_autoscaling.questions.fitting import Change, History, Settings, Signal, fit, write_directory
from stowplan_autoscaling.questions.tune.cluster import _scale_down
from stowplan_operator.sources.prometheus import Client, Credentials, direct_endpoint, read_history
from support.priced_clusters import AKS, GKE
from support.prometheus import PROMETHEUS, VICTORIA, serving
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster

HOUR = 3600
DELETING = "ToBeDeletedByClusterAutoscaler"
CORDON = "node.kubernetes.io/unschedulable"


class Gone(NamedTuple):
    """The minutes of a removed node. It was busy until it was empty, unless `busy` says otherwise."""

    empty: float
    removed: float
    joined: float = -600
    busy: float | None = None
    marked: float | None = None
    taint: str = DELETING


def cluster_of(label=AKS, minimum=1, flags=None, labels=None):
    cluster = RecordedCluster(HOUR)
    cluster.node("node-0", 4, labels={label: "work", **(labels or {})})
    cluster.workload("web", [Life()], 0.1)
    status = {"nodeGroups": [{"name": "work", "health": {"minSize": minimum, "maxSize": 9}}]}
    meta = {"name": "cluster-autoscaler-status", "namespace": "kube-system"}
    cluster.add({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": {"status": json.dumps(status)}})
    if flags is not None:
        container = {"name": "app", "image": "cluster-autoscaler", "command": ["./cluster-autoscaler", *flags]}
        cluster.workload("cluster-autoscaler", [Life()], 0.1, containers=[container])
    return cluster


def history_of(nodes):
    owner = {"namespace": NAMESPACE, "owner_kind": "ReplicaSet", "owner_name": "web-abc"}
    signals = {signal: [] for signal in (Signal.NODE_CREATED, Signal.NODE_TAINTS, Signal.NODE_LAST_NEEDED)}
    signals[Signal.CPU] = [series(0.1, 0, HOUR, container="app", **owner)]
    signals[Signal.NODES] = [series(1, 0, HOUR, node="node-0")]
    signals[Signal.NODE_LAST_SEEN] = [series(START + HOUR, node="node-0", fact="node")]
    for number, node in enumerate(nodes):
        name = f"gone-{number}"
        end = 60 * node.removed + 30
        signals[Signal.NODES].append(series(1, max(60 * node.joined, 0), end, node=name))
        signals[Signal.NODE_CREATED].append(series(START + 60 * node.joined, node=name))
        signals[Signal.NODE_LAST_SEEN].append(series(START + end, node=name, fact="node"))
        if node.taint:
            signals[Signal.NODE_TAINTS].append(series(1, end, end, node=name, key=node.taint))
        facts = {"used": node.empty, "busy": node.busy or node.empty, "unmarked": node.marked or end / 60}
        signals[Signal.NODE_LAST_NEEDED] += [series(START + 60 * facts[fact], node=name, fact=fact) for fact in facts]
    return History(start=START, end=START + HOUR, step=30, coarse_step=300, rate_window=90, signals=signals)


def measured(history, cluster):
    files = fit(cluster.objects, history, None, Settings(catalog=CATALOG))
    entries = yaml.safe_load(files["simulation.yaml"])["spec"]["recording"].get("measured", ())
    return {each["timing"]: each["value"] for each in entries if each["timing"] in {"UnneededTime", "DelayAfterAdd"}}


SLOW = [Gone(5, 35), Gone(9, 39)]
QUICK = [Gone(at + 3, at + 5, joined=at) for at in (2, 20, 40)]
SOON = [Gone(at, at + 2, taint="") for at in (5, 20, 40)]


@pytest.mark.parametrize(
    ("nodes", "expected"),
    [
        pytest.param(SLOW, {"UnneededTime": "30m"}, id="half an hour"),
        pytest.param(SOON, {"UnneededTime": "2m"}, id="two minutes, and no taint was scraped"),
        pytest.param(QUICK, {"UnneededTime": "2m", "DelayAfterAdd": "2m"}, id="also sooner than the pause"),
        pytest.param(
            [Gone(at + 20, at + 20, busy=1, marked=at) for at in (5, 9)], {"UnneededTime": "20m"}, id="drained"
        ),
        pytest.param([Gone(at, at + 3, busy=1) for at in (20, 40)], {"UnneededTime": "3m"}, id="small pods held them"),
        pytest.param([Gone(at, 35, joined=5) for at in (8, 14, 20)], {"DelayAfterAdd": "31m"}, id="a long pause"),
        pytest.param([Gone(at, at + 10) for at in (5, 20, 40)], {}, id="the default"),
        pytest.param([Gone(5, 35)], {}, id="a single removal"),
        pytest.param([*SLOW, *(Gone(at, at + 10) for at in range(4))], {}, id="most went after the default"),
        pytest.param([Gone(at + 8, at + 10, busy=at) for at in (5, 20, 40)], {}, id="unneeded before they were empty"),
        pytest.param([Gone(at + 25, at + 25, busy=at) for at in (5, 20)], {}, id="pods blocked the drain"),
        pytest.param(
            [Gone(at + 11, at + 11, marked=at + 1, busy=1) for at in (5, 9)], {}, id="drained after the default"
        ),
        pytest.param([Gone(2, 28), Gone(2, 28), Gone(48, 58, 9), Gone(48, 58, 18)], {}, id="the pause after scale-ups"),
        pytest.param([node._replace(taint=CORDON) for node in SOON], {}, id="cordoned"),
        pytest.param(
            [Gone(at, at + 2, joined=at - 15, taint="") for at in (16, 29, 42)] + [Gone(50, 60, 40)], {}, id="replaced"
        ),
        pytest.param([Gone(at + 0.5, at, busy=at - 3, taint="") for at in (5, 20, 40)], {}, id="lost with their pods"),
    ],
)
def test_only_the_autoscalers_own_removals_tell_its_timers(nodes, expected):
    assert measured(history_of(nodes), cluster_of()) == expected


def test_the_timer_does_not_run_at_the_minimum_of_a_group():
    """Each empty node goes ten minutes after a new one has lifted the group above its minimum."""
    nodes = [Gone(1, 25), Gone(20, 45, joined=15), Gone(59, 60, joined=35)]
    assert measured(history_of(nodes), cluster_of(minimum=2)) == {}


def test_spot_nodes_count_only_with_the_autoscalers_taint():
    spot = cluster_of(labels={"kubernetes.azure.com/scalesetpriority": "spot"})
    assert measured(history_of(SOON), spot) == {}
    assert measured(history_of(SLOW), spot) == {"UnneededTime": "30m"}


def test_visible_flags_and_older_recordings_are_left_alone():
    history = history_of(SLOW)
    assert measured(history, cluster_of(flags=[])) == {}
    del history.signals[Signal.NODE_LAST_NEEDED]
    assert measured(history, cluster_of()) == {}


def loaded(folder, cluster, nodes, change):
    source = write_directory(str(folder), fit(cluster.objects, history_of(nodes), change, Settings(catalog=CATALOG)))
    return [load_simulation(source, candidate=name) for name in ("current", "proposed")]


def minutes(simulation):
    return simulation.spec.supply.cluster_autoscaler.scale_down_unneeded_time // MINUTE


def test_a_change_to_the_default_is_judged_against_the_measured_time(tmp_path):
    change = Change(group_edits={"flags": {"scale-down-unneeded-time": "10m"}})
    before, after = loaded(tmp_path, cluster_of(), SLOW, change)
    assert (minutes(before), minutes(after)) == (30, 10)
    assert [(each.leaf.old, each.leaf.new) for each in records_between(before, after)] == [("(hidden)", "10m")]
    knobs = _scale_down(before.spec.supply.cluster_autoscaler, is_hidden=True)
    assert [knob[0].edits[0].before for knob in knobs] == ["0.5", "(hidden)", "(hidden)"]


def test_a_setting_of_the_simulation_outranks_the_measured_time(tmp_path):
    files = fit(cluster_of().objects, history_of(SLOW), None, Settings(catalog=CATALOG))
    files["simulation.yaml"] += b"  supply: {clusterAutoscaler: {scaleDownUnneededTime: 10m}}\n"
    assert minutes(load_simulation(write_directory(str(tmp_path), files))) == 10


@pytest.mark.parametrize(
    ("label", "strategy", "expected"),
    [(GKE, "LeastAllocated", 10), (GKE, "MostAllocated", 2), (AKS, "MostAllocated", 2)],
)
def test_the_timers_belong_to_the_profile_of_gke(tmp_path, label, strategy, expected):
    cluster = cluster_of(label)
    for pod in cluster.objects:
        if pod["kind"] == "Pod" and label == GKE:
            pod["spec"]["schedulerName"] = PACKING_SCHEDULER
    scheduler = json.loads(json.dumps(PACKING).replace("MostAllocated", strategy))
    scheduler["profiles"][0]["plugins"] = {"score": {"enabled": [{"name": "NodeResourcesFit", "weight": 2}]}}
    before, after = loaded(tmp_path, cluster, QUICK, Change(scheduler=scheduler))
    assert (minutes(before), minutes(after)) == (2, expected)
    assert {each.target.kind for each in records_between(before, after)} == {"Scheduler"}


@pytest.mark.slow
@pytest.mark.parametrize("store", [PROMETHEUS, VICTORIA])
def test_neither_daemons_nor_finished_pods_make_a_node_needed(tmp_path, store):
    cluster = cluster_of()
    for name, empty in (("gone-0", 300), ("gone-1", 600)):
        gone = empty + 1230
        cluster.node(name, 4, gone=gone, labels={AKS: "work"})
        for kind, cores in (("Job", 3), ("DaemonSet", 0.1)):
            pod = {"until": gone, "namespace": NAMESPACE, "pod": f"{kind.lower()}-{name}", "uid": f"{kind}-{name}"}
            cluster.series("kube_pod_owner", 1, owner_kind=kind, owner_name=name, **pod)
            cluster.series("kube_pod_info", 1, node=name, **pod)
            cluster.series("kube_pod_container_resource_requests", cores, node=name, resource="cpu", **pod)
            if kind == "Job":
                cluster.series("kube_pod_status_phase", (cluster.times >= empty) * 1, phase="Succeeded", **pod)
    with (
        serving(cluster.write(tmp_path)[1], tmp_path / "store", store) as url,
        Client(direct_endpoint(url, Credentials())) as client,
    ):
        history = read_history(client, START, START + HOUR)
    assert measured(history, cluster) == {"UnneededTime": "20m"}
