"""Sentences about a supply that does not come, by hand."""

from __future__ import annotations

from stowplan_autoscaling.cosim.results.supply_findings import SupplyFindings
from stowplan_autoscaling.results import ClusterSample, NodeRecord, PodRecord, SupplyRecord, Waiting

HOUR = 3600.0


def texts(findings, until):
    return tuple(each.message for each in findings.findings(until))


def sample(seconds: float, pending: int) -> ClusterSample:
    """The cluster with so many pods that have no node."""
    return ClusterSample(seconds, 0, 0, 0, pending, pending, 0.0, 0.0, 0.0, 0, 0, 0)


def refused(seconds: float) -> SupplyRecord:
    """A machine that could not be had."""
    return SupplyRecord(seconds, "Provisioning", "a", 0, 0, "OutOfStock", True, "no m can be had")


def machine(launched: float, end: str = "Failed", registered: float | None = None, pool: str = "a") -> NodeRecord:
    """One that was asked for."""
    times = (launched - 2, launched, registered, registered, None, launched + 930)
    return NodeRecord("n", pool, "m", "", "on-demand", 1.0, *times, "Provisioning", end)


def pod(key: str, scheduled: float | None, ended: float | None = None) -> PodRecord:
    """One that was made at 0 s."""
    return PodRecord(key, "", "", 0.0, scheduled, None, None, ended, "Pending", 1, 0, Waiting())


def test_a_total_stock_out_is_told_with_its_length_and_who_waited() -> None:
    """From one hour to half past one; three pods waited, from 70 minutes on."""
    findings = SupplyFindings([(HOUR, 1.5 * HOUR)], 900.0)
    for seconds, pending in ((0, 9), (60, 0), (4200, 3), (5000, 1), (6000, 4)):
        findings.take_cluster(sample(seconds, pending))
    assert texts(findings, 2 * HOUR) == ()
    findings.take_supply(refused(4201))
    assert texts(findings, 2 * HOUR) == (
        (
            "no node pool could launch an instance for 30 min, first at 60 min into the run; up to 3 pods waited, "
            "for 20 min"
        ),
    )
    (early,) = texts(findings, 4500.0)
    assert "for 15 min, first at 60 min into the run; up to 3 pods waited, for 5 min" in early


def test_several_total_stock_outs_are_one_sentence() -> None:
    """The one in which nobody wanted a machine is none of it."""
    findings = SupplyFindings([(0.0, 600.0), (1000.0, 1300.0), (2000.0, 2300.0)], 900.0)
    for seconds, pending in ((0, 0), (1000, 2), (1240, 0), (2100, 5)):
        findings.take_cluster(sample(seconds, pending))
    findings.take_supply(refused(1100))
    findings.take_supply(refused(2150))
    assert texts(findings, HOUR)[0].startswith(
        "no node pool could launch an instance for 10 min, first at 16.7 min into the run; "
        "up to 5 pods waited, for 7.3 min"
    )


def test_machines_that_never_register_are_told_unless_one_of_the_pool_does() -> None:
    """Pool a lost two that way and pool b one of two."""
    findings = SupplyFindings((), 900.0)
    findings.take_cluster(sample(0, 4))
    findings.take_node(machine(600))
    findings.take_node(machine(1600))
    findings.take_node(machine(600, pool="b"))
    findings.take_node(machine(700, end="Running", registered=720, pool="b"))
    findings.take_node(machine(600, end="Empty", pool="c"))
    assert texts(findings, HOUR) == (
        (
            "NodePool a launched 2 instances that did not register within 15 min; it got no new node for 50 min; "
            "up to 4 pods waited"
        ),
    )


def test_machines_are_given_up_after_the_limit_of_the_engine() -> None:
    """Which is two minutes here."""
    findings = SupplyFindings((), 120.0)
    findings.take_node(machine(600))
    assert "1 instance that did not register within 2 min" in texts(findings, HOUR)[0]


def test_pods_that_no_pool_can_take_are_told_by_workload() -> None:
    """One of them got a node of no pool after ten minutes, one is still there after an hour; others waited briefly."""
    findings = SupplyFindings((), 900.0)
    why = {"a": "requests more cpu than m has", "b": "does not tolerate x=y:NoSchedule", "c": "z", "d": "z"}
    for key in ("s/1", "s/2"):
        findings.cannot_take(key, "Deployment s/web", 0.0, why)
    findings.cannot_take("s/3", "Deployment s/quick", 0.0, why)
    findings.take_pod(pod("s/1", 600.0))
    findings.take_pod(pod("s/3", 59.0))
    findings.take_pod(pod("s/4", 500.0))
    wanted = (
        (
            "no node pool can run the pods of Deployment s/web; the pools refuse them (a: requests more cpu than m "
            "has; b: does not tolerate x=y:NoSchedule; c: z; and 1 other pool); 2 pods waited for up to 60 min"
        ),
    )
    assert texts(findings, HOUR) == wanted
    findings.take_pod(pod("s/2", None))
    assert texts(findings, HOUR) == wanted, "its row at the end of the run"
