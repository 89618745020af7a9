"""The split of the bill, the finding about idle requests, and the order of a cluster's findings."""

from decimal import Decimal
from types import SimpleNamespace

import pytest
from msgspec.structs import asdict, replace

from stowplan_autoscaling.base.text.amounts import money
from stowplan_autoscaling.cosim.results.allocation import UNALLOCATED, Share, split_bill
from stowplan_autoscaling.cosim.results.findings import finding, sentence
from stowplan_autoscaling.cosim.results.report import FindingCost
from stowplan_autoscaling.questions.answer.cost_tables import money_table
from stowplan_autoscaling.questions.answer.finding_order import (
    CARDS,
    cluster_findings,
    is_small,
    without_risks_of_the_broken,
)
from stowplan_autoscaling.questions.judge.idle_requests import idle_findings
from stowplan_autoscaling.questions.runs.storage.comparison import Finding

GIB = 2**30


def share(name, monthly, cpu_idle=None, memory_idle=None, **more):
    """Return a workload with 1 core and 8 GiB, which weigh the same."""
    amounts = {"cpu_requested": 1, "memory_requested": 8 * GIB, "cpu_idle": cpu_idle, "memory_idle": memory_idle}
    return Share(name=f"Deployment shop/{name}", monthly=monthly, **amounts, **more)


def spare(monthly):
    return Share(name=UNALLOCATED, monthly=monthly)


def report_with(*findings, placeholders=()):
    metrics = {"costPerMonth": SimpleNamespace(median=1000.0)}
    cluster = SimpleNamespace(findings=findings, metrics=metrics, placeholders=placeholders)
    return SimpleNamespace(candidates=[cluster], currency="USD", is_estimate=False, seeds=(1,))


def stored(*arguments, **evidence):
    found = finding(*arguments, **evidence)
    return Finding(**asdict(found), text=sentence(found), seeds=(1,))


def kept(monthly, cause="when-empty"):
    return stored("node-kept", ["NodePool a"], FindingCost(monthly=monthly), cause=cause, nodes=1, names="")


def killed(name):
    return stored("oom-killed", [f"Deployment shop/{name}"], kills=1)


def test_the_parts_of_the_bill_add_up():
    bill = split_bill([share("web", 100, 0.5, 0), share("api", 200, 1, 4 * GIB), spare(50)])
    assert (bill.used, bill.idle, bill.not_requested, bill.total) == (125, 175, 50, 350)


@pytest.mark.parametrize(
    ("shares", "stated"),
    [
        ([share("web", 201.2, 0.5, 4 * GIB), spare(0)], 201.2),
        ([share("web", 201.2, 0.5, 4 * GIB), spare(100.6)], 301.8),
        ([share("web", 10.6, 1, 8 * GIB), spare(10.6)], 21.2),
        ([share("web", 100.4), spare(100.4)], 200.8),
        ([share("web", 0.031, 0.5, 0), spare(0.02)], 0.05),
        # Older results have the bill of the replay, under a headline with the recorded cost.
        ([share("web", 200, 0.5, 0), spare(100)], 438),
        ([share("web", 200, 0.5, 0), spare(100)], 146),
    ],
)
def test_the_table_adds_up_to_the_stated_cost_as_both_are_shown(shares, stated):
    report = report_with()
    report.candidates[0].allocation = SimpleNamespace(by_workload=shares)
    report.only, report.asked = (), None
    rows = {name.text: (amount.text, percent.text) for name, amount, percent in money_table(report, stated).rows}
    amounts = [Decimal(amount) for amount, _ in rows.values()]
    assert f"{sum(amounts)} USD" == money(stated, "USD")
    assert min(amounts) >= 0
    assert sum(int(percent.rstrip("%")) for _, percent in rows.values()) == 100
    if idle := split_bill(shares).idle:
        assert float(rows["Requested, but idle"][0]) == pytest.approx(idle, abs=0.5)


def test_a_workload_with_gpus_or_without_usage_is_not_called_idle():
    bill = split_bill([share("web", 100, 1, 0), share("new", 10), share("train", 900, 1, 0, gpus_requested=1)])
    assert (bill.used, bill.idle, bill.unmeasured) == (960, 50, 910)


def test_without_usage_nothing_is_used_or_idle_and_without_prices_there_is_no_bill():
    bill = split_bill([share("web", 100), spare(50)])
    assert (bill.requested, bill.used, bill.idle) == (100, None, None)
    assert split_bill([share("web", 0, 1, 0), spare(0)]) is None


@pytest.mark.parametrize(("unrequested", "count"), [(150, 1), (151, 0)])
def test_idle_requests_are_a_finding_from_a_fifth_of_the_bill(unrequested, count):
    assert len(idle_findings(report_with(), [share("web", 100, 0.75, 2 * GIB), spare(unrequested)])) == count


def test_idle_requests_name_the_resource_and_the_workloads_that_cost_most():
    shares = [share("a", 40, 0, 6 * GIB), share("b", 80, 0, 6 * GIB), share("pause", 400, 0, 6 * GIB)]
    (found,) = idle_findings(report_with(placeholders=["Deployment shop/pause"]), shares)
    assert found.title == "Pods use 25% of the memory that they request"
    assert found.where == "shop/b (30 USD) and shop/a (15 USD)"
    assert (found.action.label, found.action.command) == ("Next", "stowplan tune --quick")


def test_what_is_broken_comes_before_money_and_small_findings_come_last():
    risk = stored("no-spare-replica", ["Deployment shop/db"])
    findings = risk, kept(19, "pdb"), kept(20), kept(300, "pool-minimum"), killed("web")
    report = report_with(*findings)
    assert cluster_findings(report) == [findings[place] for place in (4, 3, 2, 1, 0)]
    assert [is_small(found, report) for found in findings] == [True, True, False, False, False]


def test_the_largest_amount_keeps_a_card_however_much_is_broken():
    money = kept(300)
    assert money in cluster_findings(report_with(*map(killed, "abcdefg"), money))[:CARDS]


def test_a_broken_workload_is_not_also_told_that_it_has_one_replica():
    risk = stored("no-spare-replica", ["Deployment shop/web", "Deployment shop/db"])
    _, rest = without_risks_of_the_broken([killed("web"), risk])
    assert (rest.objects, rest.where) == (("Deployment shop/db",), "Deployment shop/db")
    assert without_risks_of_the_broken([killed("web"), replace(risk, objects=risk.objects[:1])]) == [killed("web")]
