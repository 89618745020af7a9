"""Advice is validated by the judge of `compare`."""

from unittest.mock import Mock

import pytest

from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_autoscaling.questions.tune import validation
from stowplan_autoscaling.questions.tune.checks import Harm
from stowplan_autoscaling.questions.tune.finalists import Subject
from stowplan_autoscaling.questions.tune.trials import Trial
from stowplan_autoscaling.questions.tune.validation import Confirmed
from stowplan_operator.planning.gate import statuses_of, tripped
from support.simulations import write
from support.tuning import deployment, searched, simulation, usage

pytestmark = pytest.mark.slow

TYPE = {"name": "small", "capacity": {"cpu": "2", "memory": "8Gi", "pods": "29"}, "price": "0.1"}
A = "Deployment shop/a"


@pytest.fixture(scope="module")
def search(tmp_path_factory):
    """Three oversized single replicas, which Karpenter moves to one node once they are sized."""
    pools = [{"name": "apps", "instanceTypes": ["small"], "initial": 3, "disruption": {"consolidateAfter": "6m"}}]
    spec = {"cluster": {}, "instanceTypes": [TYPE], "nodePools": pools, "supply": {"karpenter": {}}, "seeds": 2}
    objects = [deployment(name, "1500m", replicas=1) for name in "abc"]
    document = simulation(objects, [usage(name, 0.1) for name in "abc"], **spec)
    return searched(tmp_path_factory.mktemp("search"), document, trials=0)


def resized(search, resource, request):
    """Return the confirmed advice with another request for one workload, and its runs."""
    settings = search.confirmed.advice.settings
    (size,) = settings[A].sizes
    size = size._replace(**{resource: getattr(size, resource)._replace(request=request)})
    advice = search.judge.advice({**settings, A: settings[A]._replace(sizes=(size,))})
    runs = search.trials.run("", [Trial(search.changes(advice), seed=seed) for seed in range(2)], lambda: False)
    return Confirmed(advice, search.confirmed.todays, runs)


def compared(search, found, folder):
    source = write(folder, search.trials.document_with(search.changes(found.advice)))
    return compare(plan_of(source), str(folder / "out"), InProcess())


def test_tune_and_compare_name_the_same_price(search, tmp_path):
    found = search.confirmed
    report = compared(search, found, tmp_path)
    assert search.judge.harms(found, None) == []
    assert tripped(statuses_of(report), ("harm", "worse", "trade-off")) == []
    down = {each.workload for each in report.rulings if each.metric.startswith("downtime.")}
    assert down == set(search.judge.accepted_downtime(*found[:3])) != set()
    assert "in brief restarts" in report.verdict.summary


def test_tune_and_compare_name_the_same_harm(search, tmp_path):
    found = resized(search, "memory", 64 << 30)
    rulings = compared(search, found, tmp_path).rulings
    harms = {(each.workload, each.family) for each in search.judge.harms(found, None) if each.family}
    assert harms == {(each.workload, each.metric.partition(".")[0]) for each in rulings if each.blocks}
    assert (A, "notRunning") in harms


def test_the_risk_of_a_workload_that_is_only_sized_is_validated(search, monkeypatch):
    found = resized(search, "cpu", 20)
    monkeypatch.setattr(Subject, "is_searched", lambda *_: False)
    assert any("CPU use above requests of shop/a" in each.text for each in search.judge.harms(found, None))


@pytest.mark.parametrize("objections", [[], [Harm(A, "it does not fit")]])
def test_rollouts_are_rehearsed_unless_the_advice_fails_already(search, monkeypatch, objections):
    compared = Mock(wraps=validation.Compared)
    monkeypatch.setattr(validation, "Compared", compared)
    monkeypatch.setattr(search.judge, "_refused", lambda *_: objections)
    assert search.judge.harms(search.confirmed, None) == objections
    assert compared.call_args.args[0].rehearses == (not objections)
