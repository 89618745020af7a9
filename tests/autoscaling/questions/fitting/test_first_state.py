"""The nodes and the placement that a replay begins with, and which removed nodes count as failed."""

import json
from copy import deepcopy

import pytest
import yaml

from autoscaling.questions.fitting.node_series import CATALOG, series
from stowplan_autoscaling.cosim import run
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.fitting import Change, History, Settings, Signal, fit, write_directory
from stowplan_autoscaling.results import NullSink
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster, container

OWNER = {"namespace": NAMESPACE, "owner_kind": "ReplicaSet", "owner_name": "web-abc"}
ZONE = "topology.kubernetes.io/zone"


def fitted(placement=(), gone=None, taints=(), pod=None, node_labels=None, revision="web-abc", **settings):
    """Three pods run on nodes a and b today. `gone` has the cores of nodes whose last sample was at 600 s."""
    cluster, gone = RecordedCluster(900), gone or {}
    for name in "abcd":
        cluster.node(name, 4, labels={"karpenter.sh/nodepool": "main", ZONE: name, **(node_labels or {})})
    cluster.workload("web", [Life(node=each) for each in "aab"], 1, containers=[container(cpu="1500m")])
    for each in cluster.objects[-3:]:
        each["spec"] |= pod or {}
    cluster.objects[-4]["spec"]["template"]["spec"] |= pod or {}
    reference = {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default"}
    spec = {"template": {"spec": {"requirements": [], "nodeClassRef": reference}}}
    cluster.add({"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "main"}, "spec": spec})
    lives = {"a": (0, 900), "b": (0, 900), "c": (810, 900), "d": (810, 900)} | dict.fromkeys(gone, (0, 690))
    signals = {
        Signal.CPU: [series(1, container="app", **OWNER)],
        Signal.NODES: [series(1, *life, node=name) for name, life in lives.items()],
        Signal.NODE_ALLOCATABLE: [series(cores, node=name, resource="cpu") for name, cores in gone.items()],
        Signal.NODE_LAST_SEEN: [
            series(START + (600 if name in gone else 900), node=name, fact=fact)
            for name in lives
            for fact in ("node", "pods")
        ],
        Signal.NODE_TAINTS: taints,
        Signal.REPLICASET_OWNERS: [
            series(1, namespace=NAMESPACE, replicaset=revision, owner_kind="Deployment", owner_name="web")
        ],
        Signal.FIRST_PODS: [
            series(START, 0, 0, pod=f"old-{n}", node=node, **OWNER | {"owner_name": revision})
            for n, node in enumerate(placement)
        ],
    }
    history = History(start=START, end=START + 900, step=30, coarse_step=90, rate_window=90, signals=signals)
    return fit(cluster.objects, history, None, Settings(catalog=CATALOG, **settings))


def first(files, kind):
    """Return the objects with which the run begins. Ended pods only show what admission does."""
    items = [each for each in json.loads(files["data/cluster.json"])["items"] if each["kind"] == kind]
    return [item for item in items if item.get("status", {}).get("phase") != "Succeeded"]


@pytest.mark.parametrize(
    ("recorded", "more", "expected"),
    [
        pytest.param("bba", {}, "bba", id="as recorded"),
        pytest.param("bba", {"revision": "web-old"}, "bba", id="released in the window"),
        pytest.param("", {}, "aab", id="not recorded"),
        pytest.param("bbb", {}, "bb", id="no room for the third"),
        pytest.param("bbaa", {}, "bba", id="no more than the replicas"),
        pytest.param("xxa", {"gone": {"x": 4}}, "cca", id="on the node that stands in"),
        pytest.param("bba", {"pod": {"nodeSelector": {ZONE: "a"}}}, "a", id="only where it may run"),
        pytest.param("bba", {"keeps_placement": True}, "aab", id="for a drill"),
    ],
)
def test_pods_begin_on_their_recorded_nodes(recorded, more, expected):
    assert "".join(each["spec"]["nodeName"] for each in first(fitted(recorded, **more), "Pod")) == expected


def test_removed_nodes_take_the_zones_of_later_ones():
    nodes = first(fitted(gone={"x": 4, "y": 4}), "Node")
    assert [each["metadata"]["labels"][ZONE] for each in nodes] == ["a", "b", "c", "d"]


def test_a_removed_node_has_the_catalog_s_size_and_price_until_its_last_sample():
    files = fitted(gone={"x": 16})
    assert first(files, "Node")[-1]["status"]["capacity"]["cpu"] == "16"
    assert files["data/recorded.csv"].decode().splitlines()[1:3] == ["0,3,1.1,3", "630,2,0.4,2"]


@pytest.mark.parametrize(("drained_from", "is_lost"), [(480, True), (600, False)])
def test_a_node_without_a_taint_has_failed_only_if_drains_are_too_slow_to_miss(drained_from, is_lost):
    taint = series(1, drained_from, 690, node="x", key="karpenter.sh/disrupted")
    files = fitted(gone={"x": 4, "y": 4}, taints=[taint])
    assert (b"loseNode" in files.get("data/timeline.json", b"")) == is_lost


def test_a_spot_node_that_kept_its_pods_to_the_end_is_not_drained_two_minutes_earlier():
    taint = series(1, 480, 690, node="x", key="karpenter.sh/disrupted")
    files = fitted(gone={"x": 4, "y": 4}, taints=[taint], node_labels={"karpenter.sh/capacity-type": "spot"})
    (loss,) = [change for change in json.loads(files["data/timeline.json"])["changes"] if change["op"] == "loseNode"]
    assert (loss["at"], loss["spot"], loss["sudden"]) == (600, True, True)


@pytest.mark.parametrize(("seen", "since", "shutdown"), [(5, 600, "10s"), (2, 600, None), (10, 480, None)])
def test_a_shutdown_takes_no_longer_than_the_recorded_removals(seen, since, shutdown):
    """If half of ten removals show in one scrape of 30 s, they took 15 s, of which 5 s are the drain."""
    taints = [series(1, since, 690, node=f"x{n}", key="karpenter.sh/disrupted") for n in range(seen)]
    files = fitted(gone={f"x{n}": 4 for n in range(10)}, taints=taints)
    assert yaml.safe_load(files["simulation.yaml"])["spec"]["provider"].get("shutdown") == shutdown


def test_pods_that_spread_stay_on_removed_nodes_and_show_their_zones():
    rule = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": {}}
    gone = dict.fromkeys("uvwxyz", 4)
    files = fitted("ayz", gone, pod={"topologySpreadConstraints": [rule]})
    zones = {each["metadata"]["name"]: each["metadata"]["labels"][ZONE] for each in first(files, "Node")}
    assert len({zones[each["spec"]["nodeName"]] for each in first(files, "Pod")}) == 3


@pytest.mark.parametrize(("key", "expected"), [(ZONE, "a"), ("kubernetes.io/hostname", "ac")])
def test_a_guessed_zone_breaks_no_anti_affinity(key, expected):
    rule = {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": key, "labelSelector": {}}]}
    files = fitted("ax", {"x": 4}, pod={"affinity": {"podAntiAffinity": rule}})
    assert "".join(each["spec"]["nodeName"] for each in first(files, "Pod")) == expected


@pytest.mark.parametrize("replicas", [2, 4])
def test_a_change_rolls_out_although_the_window_began_with_other_replicas(replicas, tmp_path):
    cluster = RecordedCluster(300)
    cluster.node("a", 16)
    cluster.workload("web", [Life(node="a")] * 3, 1, containers=[container(cpu="1")])
    objects = {each["kind"]: each for each in cluster.objects}
    objects["ReplicaSet"]["metadata"]["annotations"] = {"deployment.kubernetes.io/desired-replicas": "3"}
    changed = deepcopy(objects["Deployment"])
    changed["spec"]["template"]["spec"]["containers"] = [container(cpu="99")]
    signals = {
        Signal.CPU: [series(1, until=300, container="app", **OWNER)],
        Signal.DEPLOYMENT_REPLICAS: [series(replicas, until=300, namespace=NAMESPACE, deployment="web")],
    }
    history = History(start=START, end=START + 300, step=30, coarse_step=90, rate_window=90, signals=signals)
    files = fit(cluster.objects, history, Change(files={"web.yaml": [changed]}), Settings())
    report = run(load_simulation(write_directory(str(tmp_path), files), candidate="proposed"), sink=NullSink())
    assert report.workloads[0].pending.mean >= 1
