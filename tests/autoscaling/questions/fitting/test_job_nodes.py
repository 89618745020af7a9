"""The history of pods that run once leads to packing, or to a shorter timer, only where that could free nodes."""

import msgspec
import pytest

from stowplan_autoscaling.cosim.results.findings.edits import set_argument
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.fitting import Settings, fit, write_directory
from stowplan_autoscaling.questions.judge.today.job_nodes import job_node_findings, with_job_nodes
from stowplan_autoscaling.questions.runs.storage.comparison import Finding
from support.job_pools import NODES, PRICES, JobPool, in_turn

PACK = "scheduler/default-scheduler:scoring=MostAllocated"
SOONER = "nodepool/ci:consolidateAfter=1m"
APART = {
    "podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [{"topologyKey": "kubernetes.io/hostname"}]}
}
WAVES = [(node, minute, 4) for node in NODES for minute in (1, 31)]
"""Twice an hour, a pod runs on each node for four minutes."""


def findings(folder, pool):
    files = fit(pool.cluster.objects, pool.history, None, Settings(prices=PRICES))
    return list(job_node_findings(plan_of(write_directory(str(folder), files)).first))


def edits(folder, pool):
    return [[set_argument(edit) for edit in found.edits] for found in findings(folder, pool)]


def test_pods_that_fit_on_one_node_and_hold_four_are_charged_for_the_others(tmp_path):
    (found,) = findings(tmp_path, JobPool().run(in_turn()))
    assert (found.cause, found.objects, found.evidence["nodes"]) == ("pods-spread", ("NodePool ci",), 3)
    # Three nodes are spare for 46 minutes, and two and one for four minutes each.
    assert found.cost.monthly == pytest.approx(730 * (3 * 46 + 2 * 4 + 4) / 60, rel=0.03)
    assert "saves" not in " ".join((found.title, *found.why, found.fix))


@pytest.mark.parametrize(
    ("pool", "pods", "expected"),
    [
        pytest.param({}, {}, [PACK], id="do-not-disrupt"),
        pytest.param({"consolidationPolicy": "WhenEmpty"}, {"annotations": {}}, [PACK], id="when-empty"),
        pytest.param({"minimum": 0}, {}, [PACK], id="safe-to-evict"),
        pytest.param({"consolidateAfter": "30m"}, {}, [PACK, SOONER], id="long-timer"),
    ],
)
def test_spread_pods_that_the_autoscaler_may_not_move_lead_to_packing(tmp_path, pool, pods, expected):
    assert edits(tmp_path, JobPool(**pool).run(in_turn(), **pods)) == [expected]


@pytest.mark.parametrize(
    ("pool", "placed", "pods"),
    [
        pytest.param({}, in_turn(), {"annotations": {}}, id="karpenter-may-move-them"),
        pytest.param({"minimum": 0}, in_turn(), {"annotations": {}}, id="the-autoscaler-may-move-them"),
        pytest.param({"minimum": 4}, in_turn(), {}, id="at-the-minimum"),
        pytest.param({"consolidateAfter": "Never"}, in_turn(), {}, id="empty-nodes-stay"),
        pytest.param({}, in_turn(NODES[:1]), {}, id="packed-already"),
        pytest.param({}, in_turn(minutes=8), {"cpu": 5}, id="one-fits-a-node"),
        pytest.param({}, in_turn(minutes=8), {"affinity": APART}, id="kept-apart"),
        pytest.param({}, in_turn(), {"schedulerName": "other"}, id="another-scheduler"),
        pytest.param(
            {}, [(node, 1, minutes) for node in NODES for minutes in (5, 55)], {"cpu": 4}, id="left-by-a-wave"
        ),
        pytest.param({}, WAVES, {"cpu": 7}, id="short-timer"),
    ],
)
def test_there_is_no_advice_where_packing_frees_no_node(tmp_path, pool, placed, pods):
    assert edits(tmp_path, JobPool(**pool).run(placed, **pods)) == []


def test_nodes_that_stand_empty_between_waves_lead_to_a_shorter_timer(tmp_path):
    assert edits(tmp_path, JobPool(consolidateAfter="30m").run(WAVES, cpu=7)) == [[SOONER]]


def test_the_history_replaces_the_replays_finding_about_the_same_pods(tmp_path):
    (stored,) = findings(tmp_path, JobPool().run(in_turn()))
    spread = Finding(**msgspec.structs.asdict(stored), text="", seeds=(0,))
    kept = {"code": "node-kept", "objects": ("Job shop/build",), "text": "", "seeds": (0,)}
    of_replay = Finding(**kept, cause="no-controller", evidence={"nodes": 4, "seen": "replay"})
    of_snapshot = Finding(**kept, cause="do-not-disrupt", evidence={"nodes": 3, "names": "ci-0"})
    (found,) = with_job_nodes([of_replay, of_snapshot], [spread])
    assert (found.cause, found.edits) == ("do-not-disrupt", spread.edits)
    assert with_job_nodes([of_replay], [spread]) == [spread]
