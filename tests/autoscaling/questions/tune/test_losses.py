"""Advice makes no drill worse, or says that it does."""

import pytest

from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.questions.tune.answer import answer_of
from stowplan_autoscaling.questions.tune.losses import Loss
from stowplan_autoscaling.tuning import Budget, Rules
from stowplan_operator.planning.tuning import Tuning, tune
from support.recorded_cluster import hpa
from support.simulations import write
from support.tuning import Here, deployment, prepared, reported, simulation, usage

pytestmark = pytest.mark.slow

WEB = "Deployment shop/web"


def drilled(folder, rehearse):
    search = prepared(folder, idle_web(), trials=0, keep=["cpu"])
    search.rehearse = lambda *_: rehearse(search.confirmed.advice.settings[WEB].minimum)
    search.run()
    return search.confirmed.advice.settings[WEB].minimum, reported(search, folder)[0]


@pytest.mark.parametrize(("needed", "advised"), [(2, 2), (7, 6)])
def test_replicas_come_back_until_the_drills_pass_and_the_rest_is_a_trade_off(tmp_path, needed, advised):
    minimum, report = drilled(tmp_path, lambda minimum: [Loss("zone a", (WEB,))] if minimum < needed else [])
    assert minimum == advised
    assert bool(report.trade_offs) == ("trade-off: the loss of zone a" in report.summary) == (advised < needed)


def test_advice_whose_drills_were_stopped_says_so(tmp_path):
    _, report = drilled(tmp_path, lambda _: None)
    assert report.summary.startswith("Not fully checked: the node and zone drills did not finish.")
    assert "not fully checked" in markdown(answer_of(report)).splitlines()[0]
    assert report.unfinished


def idle_web(**spec):
    return simulation([deployment("web", replicas=6), hpa("web", minReplicas=6)], [usage("web", 0.3)], **spec)


@pytest.mark.parametrize(("window", "second_drills", "advised"), [(119, [], 119), (119, None, 120), (600, [], 120)])
def test_better_advice_is_searched_after_the_checks_and_needs_its_own(
    tmp_path, monkeypatch, window, second_drills, advised
):
    here, drills = Here(), iter([[], second_drills])
    search = prepared(tmp_path, idle_web(), here, trials=0)
    search.rehearse = lambda *_: next(drills)

    def with_other_window(checked, *_):
        assert here.steps[2:] == ["validating", "drilling the loss of a node and of a zone"]
        return search.judge.advice({WEB: checked.settings[WEB]._replace(window=window)})

    monkeypatch.setattr(search, "_finalists", with_other_window)
    search.run()
    assert search.confirmed.advice.settings[WEB].window == advised
    assert not search.unchecked


def test_with_time_for_one_more_drill_all_replicas_come_back_at_once(tmp_path):
    minimums = []

    def rehearse(*_):
        minimums.append(search.confirmed.advice.settings[WEB].minimum)
        return [Loss("zone a", (WEB,))] if minimums[-1] < 6 else []

    search = prepared(tmp_path, idle_web(), budget=Budget(left=lambda: 2.5 - len(minimums)), trials=0)
    search.rehearse = rehearse
    search.run()
    assert (minimums, search.unchecked) == ([2, 6], [])


def test_the_replicas_that_outlast_a_node_are_kept(tmp_path):
    """Under a limit of one core, 1.5 cores need two replicas after the loss."""
    objects = [deployment("web", "1", replicas=6, limits={"cpu": "1"}), hpa("web", 80, minReplicas=6)]
    source = write(tmp_path, simulation(objects, [usage("web", 1.5)]))
    tuning = Tuning(file=source, rules=Rules(trials=0, keep=["cpu", "memory"]), with_report=False)
    report = tune(tuning, str(tmp_path / "out"), executor=Here())
    assert "minReplicas 6 -> 4" in report.changes[0].text
    assert "the loss of node" in report.dropped[0].reason
    assert not report.trade_offs
