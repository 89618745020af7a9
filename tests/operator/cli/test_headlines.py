"""The headline about a change follows from its rulings, agrees with the gate, and its figures agree with the table."""

import random
import re
from io import StringIO

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.backtest import Backtest, BacktestFigure
from stowplan_autoscaling.cosim.results.coverage import Coverage, GapReport
from stowplan_autoscaling.cosim.results.review import FieldChange, ObjectChange, Review
from stowplan_autoscaling.cosim.results.transition import Transition
from stowplan_autoscaling.inputs.prices.book import Commitment, Offering, PriceBook
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.questions.runs.storage.comparison import Rank, Ruling
from stowplan_operator.cli.output.answer import print_answer
from stowplan_operator.planning.gate import statuses_of, tripped

from .made_comparisons import band, candidate, comparison, difference, metric

WEB = "Deployment shop/web"
DOWN = Ruling(
    candidate="lean", kind="price", text="is down", metric="downtime.shop/web", workload=WEB, before=0, after=9
)
REPLACED = Transition(
    seconds=300, cost=0, hourly_before=1, hourly_after=1, nodes_after=4, capacity_ratio=1, evictions={WEB: 1}
)


def planned(*, cost=1000, saving=0, error=0.0, rulings=(), gaps=(), **of_change):
    """Return a change of shop/web whose replay costs `cost` a month, which is off the real cost by `error`."""
    field = FieldChange(path="spec.template.spec.priorityClassName", old="a", new="b", bearing="capacity")
    change = ObjectChange(
        kind="NodePool", namespace="", name="main", action="renamed", bearing="capacity", fields=(field,)
    )
    total = BacktestFigure(
        name="cost", title="cost", unit="USD", recorded=cost / (1 + error) / 730, predicted=0, error=error
    )
    monthly = difference("better" if saving > 0 else "worse", share=-saving / cost, is_indicative=False)
    after = cost - saving
    report = comparison(
        candidate("today", metrics={"costPerMonth": band(cost, cost, cost)}),
        candidate("lean", metrics={"costPerMonth": band(after, after, after)}, **of_change),
        duration=3600,
        metrics=(metric("costPerMonth", "USD"), metric(DOWN.metric, "s")),
        differences=(replace(monthly, metric="costPerMonth", median=-saving),) if saving else (),
        review=Review(diff=(change,)),
        rulings=tuple(rulings),
        coverage=Coverage(gaps=tuple(gaps)),
        backtest=Backtest(start="", duration=3600, totals=(total,), workloads=(), curves=()),
    )
    return replace(report, verdict=replace(report.verdict, ranking=(Rank(candidate="lean", status="better"),)))


def screen(report):
    text = StringIO()
    print_answer(answer_of(report), text, {})
    return text.getvalue()


@pytest.mark.parametrize("seed", range(100))
def test_the_word_follows_from_the_rulings_and_each_cost_has_one_value(seed, monkeypatch):
    monkeypatch.setenv("COLUMNS", "80")
    rng = random.Random(seed)
    kinds = [kind for kind in ("harm", "undecided", "price", "noise") if rng.random() < 0.25]
    rulings = [replace(DOWN, kind=kind, blocks=kind in {"harm", "undecided"}) for kind in kinds]
    gaps = [GapReport(part="change", code="x", reason="a field is unknown", candidates=("lean",))][: rng.random() < 0.2]
    is_once, error = rng.random() < 0.5, rng.choice([0.0, 0.0, 0.03, -0.08, 0.3])
    cost = rng.randrange(500, 90_000)
    saving = round(cost * rng.choice([-0.4, -0.1, 0.1, 0.3]))
    report = planned(
        cost=cost, saving=saving, error=error, rulings=rulings, gaps=gaps, transition=REPLACED if is_once else None
    )
    if "harm" in kinds:
        word = "Harm: "
    elif "undecided" in kinds or gaps:
        word = "Not evaluated: "
    elif ("price" in kinds and not is_once) or abs(error) > 0.1:
        word = "Caution: "
    else:
        word = "No harm found. "
    text = screen(report)
    headline = text.partition("\n\n")[0]
    assert headline.startswith(word)
    assert len(headline.splitlines()) <= 2
    assert bool(tripped(statuses_of(report, "lean"), ["harm", "not-evaluated"])) == word.startswith(("Harm", "Not"))
    assert text.count("\nNext: ") == 1
    assert not re.search("Today|Checked", text)

    (row,) = re.findall(r"^USD a month +(.*)", text, re.MULTILINE)
    *real, without, changed = (int(figure.replace(",", "")) for figure in row.split())
    assert (without, changed) == (cost, cost - saving)
    assert real == ([round(cost / (1 + error))] if abs(error) > 0.05 else [])
    assert (" Real " in text) == bool(real)
    amounts = {int(amount.replace(",", "")) for amount in re.findall(r"([\d,]+)\s+USD", text.replace(row, ""))}
    assert amounts <= {abs(saving)}


@pytest.mark.parametrize(("error", "booting", "is_told"), [(0.18, 146, True), (0.18, 10, False), (0.03, 30, False)])
def test_a_note_says_how_much_of_the_gap_to_the_real_cost_is_for_booting_nodes(error, booting, is_told):
    report = planned(saving=100, error=error)
    text = screen(replace(report, backtest=replace(report.backtest, booting_cost=booting / 730)))
    assert ("booting" in text) == is_told
    assert ('"Without" includes 146 USD a month' in text) == is_told


@pytest.mark.parametrize(("later", "word"), [({}, "No harm found."), ({WEB: 2}, f"Caution: {WEB} would be down")])
def test_a_restart_is_no_caution_if_only_the_transition_evicts_the_workload(later, word):
    text = screen(planned(rulings=[DOWN], transition=replace(REPLACED, later_evictions=later)))
    assert text.startswith(word)
    assert ("would be down" in text.partition("Only while pods and nodes are replaced")[2]) == (not later)


@pytest.mark.parametrize(("unused", "start"), [(353, "Caution: 353 USD a month of your committed"), (2, "No harm")])
def test_committed_spend_that_would_go_unused_is_a_caution(unused, start):
    assert screen(planned(saving=76, unused_commitment=unused)).startswith(start)


@pytest.mark.parametrize(("on_demand", "spot", "unused"), [(6, 0, 0), (3, 0, 0.125), (0, 4, 0.5)])
def test_a_commitment_is_unused_unless_an_on_demand_machine_of_its_type_runs(on_demand, spot, unused):
    book = PriceBook(rows=(), commitments=(Commitment(Offering("m5.xlarge", "", "on-demand"), 4, 0.125),))
    running = {Offering("m5.xlarge", "a", "on-demand"): on_demand, Offering("m5.xlarge", "a", "spot"): spot}
    assert book.unused(running) == unused


def test_the_wait_of_a_job_is_no_time_with_too_few_replicas():
    wait = replace(DOWN, kind="harm", metric="capacityWait.shop/resize", workload="Job shop/resize", after=720)
    report = planned(rulings=[wait])
    text = screen(replace(report, metrics=(*report.metrics, metric(wait.metric, "s"))))
    assert text.startswith("Harm: pods of Job shop/resize would wait 12 min for a node")


@pytest.mark.parametrize("action", ["deleted", "renamed"])
def test_the_next_step_says_that_apply_deletes_nothing(action):
    report = planned(saving=100)
    review = Review(diff=(replace(report.review.diff[0], action=action),))
    text = " ".join(screen(replace(report, review=review)).split())
    assert ("alone deletes nothing" in text) == (action == "deleted")


@pytest.mark.parametrize("kind", ["PersistentVolumeClaim", "Service"])
def test_the_next_step_warns_of_deleting_an_exempt_claim_by_hand(kind):
    report = planned(saving=100)
    review = Review(diff=(replace(report.review.diff[0], action="deleted", kind=kind),))
    text = " ".join(screen(replace(report, review=review)).split())
    assert ("exempt from pruning" in text) == (kind != "Service")
