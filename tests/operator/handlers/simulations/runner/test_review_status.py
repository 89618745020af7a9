"""What the status and the Events of a review say, and the annotation that starts a run."""

import pytest

from stowplan_autoscaling.cosim.results.allocation import UNALLOCATED, BillSplit, Share
from stowplan_autoscaling.questions.tune.result import Point
from stowplan_operator.handlers.observed import observed
from stowplan_operator.handlers.simulations.advice import with_novelty
from stowplan_operator.handlers.simulations.review_metrics import review_families
from stowplan_operator.handlers.simulations.runner.review import cost_split, freed_cost
from stowplan_operator.handlers.simulations.runs import Known
from stowplan_operator.handlers.simulations.status import run_status, simulation_progress
from stowplan_operator.handlers.transitions import happenings
from stowplan_operator.resources.simulation import SimulationStatus

LINE = "Costs 900 USD a month. 1 repair, 0 other changes, 2 findings."


def review(status=None, requested_at=None, spec=None):
    annotations = {"stowplan.io/requested-at": requested_at} if requested_at else {}
    metadata = {"name": "nightly", "uid": "u", "generation": 1, "annotations": annotations}
    return observed({"metadata": metadata, "spec": spec or {"run": {"tune": {}}}, "status": status or {}})


def after_night(before, day, advice, spec=None, **more):
    result = {"reason": "Completed", "message": "A long answer.", "findingCount": 2, **more}
    result |= {"completionTime": f"2026-01-0{day}T03:00:00Z", "advice": {"summary": LINE, **advice}}
    simulation = review(before, spec=spec)
    return run_status(simulation, with_novelty(simulation, result), 0)


def test_a_saving_that_was_not_estimated_has_no_sample():
    def samples(advice):
        saving, *_ = review_families([review(after_night({}, 1, advice))], {})
        return [sample.value for sample in saving.samples]

    assert samples({"changeCount": 3, "hash": "a"}) == []
    assert samples({"changeCount": 3, "hash": "a", "savingPerMonth": "12.50"}) == [12.5]
    assert samples({"changeCount": 0, "repairCount": 0}) == [0]


def test_the_long_answer_stands_once_and_survives_a_restart():
    status = after_night({}, 1, {"repairCount": 1, "hash": "a"}, warnings=["A warning."])
    assert (str(status).count("A warning."), LINE in str([status["conditions"], status["result"]])) == (1, False)
    SimulationStatus.model_validate(status)
    columns = {"state": "Completed", "outcome": "NeedsRepair", "headline": "NeedsRepair", "findingCount": 2}
    assert status["summary"] == {**columns, "message": LINE}
    assert (str(status).count("A long answer."), status["lastResult"]["message"]) == (1, "A long answer.")
    assert run_status(review(status), status["result"], 0) == status


def test_each_night_has_one_event_that_says_whether_the_advice_is_new():
    nights = [{"repairCount": 1, "hash": "a"}, {"repairCount": 1, "hash": "a"}, {"changeCount": 1, "hash": "b"}, {}]
    before, events = {}, []
    for day, advice in enumerate(nights, 1):
        status = after_night(before, day, advice)
        (event,) = happenings("Simulation", "nightly", "u", before, status)
        events.append((status["summary"]["outcome"], event.type, event.note.removesuffix(LINE)))
        assert (event.action == "NewAdvice") == ("is new" in event.note)
        before = status
    assert events == [
        ("NeedsRepair", "Warning", "The advice is new. "),
        ("NeedsRepair", "Warning", "The advice is about the same settings as before. "),
        ("HasAdvice", "Normal", "The advice is new. "),
        ("NoAdvice", "Normal", ""),
    ]


@pytest.mark.parametrize("spec", [None, {"change": {"set": ["a"]}}])
@pytest.mark.parametrize(
    ("handled", "requested", "runs"),
    [(None, None, False), (None, "1", True), ("1", "1", False), ("1", "2", True), ("1", None, False)],
)
def test_each_value_of_the_annotation_starts_one_run(spec, handled, requested, runs):
    status = after_night({}, 1, {}, spec, **({"requestedAt": handled} if handled else {}))
    progress = simulation_progress(review(status, requested, spec), Known(), 0)
    assert (progress.run is not None) == runs
    assert progress.result["completionTime"] == "2026-01-01T03:00:00Z"


@pytest.mark.parametrize(
    ("usage", "parts"), [({"used": 250.0, "idle": 450.0}, {"used": 250, "idle": 450}), ({}, {"requested": 700})]
)
def test_the_series_of_the_cost_add_up_to_the_bill(usage, parts):
    split = cost_split(BillSplit(requested=700.0, not_requested=200.5, **usage))
    families = review_families([review({"lastResult": {"costPerMonth": split}})], {})
    (cost,) = (family for family in families if family.name == "stowplan_review_cost_per_month")
    assert {sample.labels["part"]: sample.value for sample in cost.samples} == {**parts, "not_requested": 200.5}


def test_freed_requests_are_priced_without_gpus_and_unrequested_room():
    shares = [
        Share(name="Deployment shop/web", monthly=600, cpu_requested=10, memory_requested=80 << 30),
        Share(name="Deployment ml/model", monthly=9000, cpu_requested=1, gpus_requested=4),
        Share(name=UNALLOCATED, monthly=500),
    ]
    totals = [Point(name="", cost=0, replica_hours=0, cpu=cpu, memory=80 << 30, risk=0) for cpu in (11, 6)]
    assert (freed_cost(shares, totals), freed_cost(shares, totals[:1])) == (150, 0)
