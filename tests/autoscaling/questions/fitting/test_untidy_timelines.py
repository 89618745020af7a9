"""Series that real stores have and a tidy recording lacks: old pods, slow scrapes, gaps and late counters."""

from types import SimpleNamespace

import numpy as np
import pytest

from autoscaling.cosim.loading.pools.objects import dumped_node, load
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal
from stowplan_autoscaling.questions.fitting.jobs.one_off_pods import OneOffPods
from stowplan_autoscaling.questions.fitting.jobs.pod_runs import pod_runs
from stowplan_autoscaling.questions.fitting.nodes.counts import RecordedNode, recorded_nodes
from stowplan_autoscaling.questions.fitting.nodes.losses import NodeLosses
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.fitting.snapshot import Owners
from stowplan_autoscaling.questions.fitting.timeline.lifecycles import rollouts
from support.drill_clusters import Cluster

START = 1_800_000_000
TIMES = np.arange(0, 3601, 30)


def series(times, values=1, **labels):
    times = START + np.atleast_1d(times).astype(float)
    return Series({"namespace": "ci", **labels}, times, np.zeros(len(times)) + values)


def history_of(signals, **more):
    return History(start=START, end=START + 3600, step=30, coarse_step=300, rate_window=90, signals=signals, **more)


def pod(name="runner-1", node="node-0", **times):
    found = [series(3600, START + time, pod=name, fact=fact) for fact, time in times.items()]
    return [*found, series(3600, pod=name, fact="node", node=node)] if node else found


def replayed(found, **more):
    history, out = history_of({Signal.ONE_OFF_PODS: found}, **more), Output()
    pods = OneOffPods([], history, Owners([], history), {}, SimpleNamespace(pools=()))
    pods.add(pod_runs(history), 0, 0, out)
    return [(each.at, each.at + each.seconds) for each in pods.arrivals], out.warnings


@pytest.mark.parametrize(
    ("times", "arrival"), [({"created": -7200}, -7200), ({"created": -7200, "scheduled": -600}, -600), ({}, -15)]
)
def test_a_pod_that_began_before_the_window_ends_when_it_did(times, arrival):
    found = pod(appeared=0, first=0, last=1785, vanished=1800, **times)
    assert replayed(found)[0] == [(arrival, 1800)]


@pytest.mark.parametrize("times", [{}, {"created": -7200}, {"created": -7200, "completed": -7000}])
def test_a_finished_pod_that_nobody_deleted_does_not_run_again(times):
    assert pod_runs(history_of({Signal.ONE_OFF_PODS: pod(appeared=0, vanished=3600, **times)})) == []


@pytest.mark.parametrize(("last", "end"), [(630, 600), (2985, 3000)])
def test_a_pod_keeps_its_node_until_its_last_container_ends(last, end):
    """kube_pod_completion_time appears when any container has ended, even if a sidecar goes on."""
    found = pod(created=100, scheduled=100, appeared=120, first=120, completed=600, last=last, vanished=3000)
    assert replayed(found)[0] == [(100, end)]


def test_a_slow_scrape_does_not_shorten_pods():
    found = pod(appeared=630, first=630, last=690, vanished=690)
    assert replayed(found, scrape_interval=60)[0] == [(600, 720)]


def test_a_pod_that_never_got_a_node_is_named():
    arrivals, warnings = replayed(pod(node="", created=100, appeared=120, vanished=900))
    assert arrivals == []
    assert warnings == ["history: one-off pods of ci/runner were deleted before they got a node, and are not replayed"]


def test_pods_with_similar_names_keep_their_own_templates():
    times = {"appeared": 120, "first": 120, "last": 600, "vanished": 600}
    found = [*pod("etl-1", **times), *pod("etl-2", **times), *pod("etl.2", **times)]
    found.append(series(3600, pod="etl-2", fact="requests", container="c", resource="cpu"))
    history = history_of({Signal.ONE_OFF_PODS: found})
    pods = OneOffPods([], history, Owners([], history), {}, SimpleNamespace(pools=()))
    pods.add(pod_runs(history), 0, 0, Output())
    assert [pods.templates[each.template].workload for each in pods.arrivals] == [*["Pod ci/etl"] * 2, "Pod ci/etl.2"]


def test_a_gap_is_no_deploy_of_a_workload_with_two_replica_sets():
    times = TIMES[(TIMES < 1200) | (TIMES > 1800)]
    signals = {
        Signal.CPU: [series(times, owner_kind="ReplicaSet", owner_name=name) for name in "ab"],
        Signal.REPLICASET_OWNERS: [series(0, replicaset=name, owner_kind="Rollout", owner_name="web") for name in "ab"],
    }
    history, web = history_of(signals), SimpleNamespace(key=Key("Deployment", "ci", "web"))
    assert list(rollouts([web], history, Owners([], history))) == []


@pytest.mark.parametrize(("gone", "losses"), [(0, 1), (3, 3)])
def test_a_counter_that_is_first_scraped_late_does_not_reclaim_every_node(gone, losses):
    history = history_of({Signal.SPOT_INTERRUPTIONS: [series(TIMES[20:], 40, nodepool="main")]})
    nodes = [
        RecordedNode(name=f"n{n}", there=1.0 * ((n >= gone) | (TIMES < 720)), like="n", price=None, created=None)
        for n in range(50)
    ]
    assert len(NodeLosses(nodes, history, SimpleNamespace(pools=()), Output()).changes) == losses


@pytest.mark.parametrize(("spot_since", "share"), [(0, 0.55), (3000, 0.4)])
def test_a_node_that_existed_only_within_the_window_costs_the_mean_of_its_type(tmp_path, spot_since, share):
    """Three of four nodes are spot, at 40% of the price. If only they are new, the autoscaler is buying spot."""
    cluster = Cluster(4, ["spot", "on-demand"])
    cluster.of("Node")[0]["metadata"]["labels"]["karpenter.sh/capacity-type"] = "on-demand"
    on_demand, *spot = cluster.nodes
    lives = {on_demand: TIMES, "gone": TIMES[20:60], **dict.fromkeys(spot, TIMES[spot_since <= TIMES])}
    history = history_of({Signal.NODES: [series(times, node=name) for name, times in lives.items()]})
    prices = {node.name: node.price for node in recorded_nodes(history, load_simulation(cluster.write(tmp_path)))}
    assert prices["gone"] == pytest.approx(share * prices[on_demand])


def test_a_removed_node_of_another_family_has_the_estimate_of_its_own_type(tmp_path):
    nodes = [series(TIMES, node="n1"), series(TIMES[:60], node="gone")]
    types = [series(TIMES[:60], node="gone", instance_type="m5d.large")]
    history = history_of({Signal.NODES: nodes, Signal.NODE_TYPES: types})
    recorded = recorded_nodes(history, load(tmp_path, dumped_node(pool=""), catalog=""))
    assert {node.name: node.price for node in recorded} == pytest.approx({"n1": 0.096, "gone": 0.113})
