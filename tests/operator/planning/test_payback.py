"""A change has paid only if the history shows its saving, and a saving does not hide what it costs."""

import json
from pathlib import Path

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.backtest import Backtest, BacktestFigure
from stowplan_autoscaling.cosim.results.releases import AfterReleases, ReleasedState
from stowplan_autoscaling.drills import Settings
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.questions.answer.payback import payback_of, undo_step
from stowplan_operator.planning import Inputs, Proposal, drill, plan
from support.drill_clusters import Cluster
from support.edits import proposed

pytestmark = pytest.mark.slow

SNAPSHOTS = Path(__file__).parents[3] / "examples/snapshots"
HOURS_PER_MONTH = 730


def objects_of(name):
    return json.loads((SNAPSHOTS / name).read_text())["items"]


def one(objects, kind):
    return next(value for value in objects if value["kind"] == kind)


def planned_undo(folder, before, sets, after):
    proposed(before, sets=sets)[0].write_patches(str(folder))
    (folder / "after.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": after}))
    inputs = Inputs(snapshot=str(folder / "after.json"), no_prometheus=True)
    return plan(inputs, str(folder / "out"), Proposal(patches=[str(folder / "undo/proposed")]), seeds=1)


@pytest.fixture(scope="module")
def smaller_request(tmp_path_factory):
    """The cluster costs 140 USD a month with the change, and 561 without it."""
    folder = tmp_path_factory.mktemp("payback")
    return planned_undo(folder, objects_of("before.json"), ["deploy/shop/web:cpu=500m"], objects_of("after.json"))


def with_history(report, **totals):
    """Give a report the backtest of one hour, with each total as its recorded and its predicted amount."""
    figures = tuple(
        BacktestFigure(name=name, title=name, unit="", recorded=recorded, predicted=predicted, error=0.0)
        for name, (recorded, predicted) in totals.items()
    )
    return replace(report, backtest=Backtest(start="", duration=3600, totals=figures, workloads=(), curves=()))


def hourly(*monthly):
    return [amount / HOURS_PER_MONTH for amount in monthly]


@pytest.mark.every_case
@pytest.mark.parametrize(
    ("totals", "outcome", "figures"),
    [
        ({"cost": hourly(360, 140)}, "NotKnown", "360 USD a month, and those of the backtest to 140 USD"),
        ({"cost": hourly(340, 140), "nodeHours": (9, 1)}, "Paid", ""),
        ({"cost": hourly(900, 880)}, "Paid", ""),
        ({"cost": hourly(100, 400)}, "Paid", ""),
        ({"nodeHours": (2.6, 1)}, "NotKnown", "2.6 node-hours, and those of the backtest to 1.0"),
        ({"nodeHours": (2.4, 1)}, "Paid", ""),
        ({"replicaHours": (4, 4)}, "MayPay", ""),
    ],
)
def test_the_history_has_to_show_half_the_saving(smaller_request, totals, outcome, figures):
    report = with_history(smaller_request, **totals)
    payback = payback_of(report, report.review.undo)
    assert payback.outcome == outcome
    assert figures in payback.verdict.text.replace("\xa0", " ")
    step = "find out why the nodes stayed" if outcome == "NotKnown" else "keep the change"
    assert undo_step(report, report.review.undo).startswith(step)


@pytest.mark.every_case
@pytest.mark.parametrize(
    ("freed", "recorded", "outcome"), [(3, 560, "NotKnown"), (1, 560, "Paid"), (3, 200, "Paid"), (3, 900, "Paid")]
)
def test_a_profile_has_not_paid_while_its_saving_awaits_rollouts(smaller_request, freed, recorded, outcome):
    """The backtest agrees with the history each time. The second cluster is packed, and the last has a daily peak."""
    effect = AfterReleases(
        is_whole_change=True,
        is_clear=True,
        freed_nodes=freed,
        before=ReleasedState(nodes=1, monthly_cost=140),
        after=ReleasedState(nodes=4, monthly_cost=561),
    )
    current, rollback = smaller_request.candidates
    report = replace(smaller_request, candidates=(current, replace(rollback, after_releases=effect)))
    report = with_history(report, cost=hourly(recorded, recorded))
    payback = payback_of(report, report.review.undo)
    assert payback.outcome == outcome
    assert payback.step.startswith("restart the workloads" if outcome == "NotKnown" else "keep the change")


def test_an_undo_with_a_conflict_is_not_evaluated_but_its_saving_is_told(tmp_path):
    after = objects_of("after.json")
    one(after, "NodePool")["spec"]["weight"] = 30
    sets = ["deploy/shop/web:cpu=500m", "nodepool/default:spec.weight=20"]
    report = planned_undo(tmp_path, objects_of("before.json"), sets, after)
    assert report.candidates[-1].outcome.word == "Not evaluated"
    assert payback_of(report, report.review.undo).saving == pytest.approx(420, abs=1)
    text = str(answer_of(report).blocks)
    assert "Do not apply this undo" in text
    assert "NodePool default: weight would be removed" in text
    assert "Next: do not apply this undo" in text


def test_a_conflict_is_not_evaluated_even_if_nothing_is_left_to_simulate(tmp_path):
    report = planned_undo(tmp_path, objects_of("before.json"), ["deploy/shop/web:cpu=700m"], objects_of("after.json"))
    assert report.candidates[-1].outcome.word == "Not evaluated"
    assert "requests.cpu would become" in str(answer_of(report).blocks)


def test_a_saving_that_leaves_pods_pending_is_not_advised(tmp_path):
    after = objects_of("after.json")
    one(after, "NodePool")["spec"]["limits"] = {"cpu": "4"}
    one(after, "Deployment")["spec"]["replicas"] = 20
    report = planned_undo(tmp_path, objects_of("before.json"), ["nodepool/default:spec.limits.cpu=4"], after)
    payback = payback_of(report, report.review.undo)
    assert payback.saving > 0
    assert "The rollback would end a problem of today" in payback.verdict.text
    assert "shop/web" in payback.verdict.text
    assert undo_step(report, report.review.undo).startswith("fix the problem")


def test_the_answer_and_the_patch_name_the_helm_release(tmp_path):
    objects = objects_of("before.json")
    one(objects, "Deployment")["metadata"]["annotations"] = {"meta.helm.sh/release-name": "storefront"}
    (tmp_path / "now.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    inputs = Inputs(snapshot=str(tmp_path / "now.json"), no_prometheus=True)
    report = plan(inputs, str(tmp_path / "out"), Proposal(sets=["deploy/shop/web:cpu=500m"]), seeds=1)
    assert "in the values of Helm release shop/storefront" in str(answer_of(report).blocks)
    for folder in ("patches", "undo"):
        patch = tmp_path / "out" / folder / "proposed/deployment_shop_web.yaml"
        assert "in the values of Helm release shop/storefront" in patch.read_text()


def test_the_fixes_of_a_drill_name_the_helm_release(tmp_path):
    cluster = Cluster().deployment("web", 1)
    cluster.of("Deployment")[0]["metadata"]["annotations"] = {"meta.helm.sh/release-name": "storefront"}
    report = drill(cluster.write(tmp_path), str(tmp_path / "out"), settings=Settings(kinds=["zone"]))
    (written,) = report.patches
    assert written.by_hand == ("make the edit of Deployment shop/web in the values of Helm release shop/storefront",)
