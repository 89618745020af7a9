"""The headline of the drills says who would lack what, and blames a change only for what it adds."""

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.report import Finding, LostLoad, WorkloadHarm
from stowplan_autoscaling.questions.drill.answer import rows_of
from stowplan_autoscaling.questions.drill.headline import headline
from stowplan_autoscaling.questions.drill.result import DrillReport, DrillResult, before_of


def harm(name, **damage):
    return WorkloadHarm(workload=f"Deployment shop/{name}", replicas=3, **damage)


def drill(status, *harms, kind="zone", target="a", **fields):
    workloads = tuple(harm.workload for harm in harms)
    return DrillResult(kind=kind, target=target, status=status, harms=harms, workloads=workloads, **fields)


def headline_of(*drills, baseline=()):
    if baseline:
        drills = tuple(replace(drill, before=before_of(drill, baseline, drills)) for drill in drills)
    return headline(DrillReport(name="shop", start="", drills=drills, baseline=baseline))


@pytest.mark.parametrize(
    ("damage", "said"),
    [
        ({"is_down": True, "missing": 3}, "stay down"),
        ({"missing": 2}, "not get back 2 replicas"),
        ({"is_losing": True, "lost_seconds": 90.0}, "drop some of its load"),
        (
            {"is_losing": True, "lost_seconds": 54.0, "lost_load": LostLoad(seconds=240.0, share=0.23, peak_share=0.4)},
            "not serve 23% of its load for at least 4 min",
        ),
    ],
)
def test_a_failure_names_the_workload_that_suffers_most(damage, said):
    light = drill("failed", harm("api", down_seconds=5.0), target="b")
    grave = drill("failed", harm("api", down_seconds=5.0), harm("web", **damage))
    assert headline_of(light, grave) == f"The cluster fails 2 of 2 drills. shop/web would {said} if zone a is lost."


def test_a_disruption_has_its_length():
    lost = drill("degraded", harm("web", down_seconds=40.0), kind="node", target="ip-10-0-0-1.ec2.internal")
    assert headline_of(drill("passed"), lost).startswith("shop/web would be down for 40 s if node ip-10-0-0-1 is lost.")


def test_a_blocked_upgrade_names_what_blocks_it():
    found = Finding(code="upgrade-blocked", objects=("PodDisruptionBudget shop/web",))
    text = headline_of(drill("failed", kind="upgrade", target="", findings=(found,)))
    assert text.endswith("PodDisruptionBudget shop/web would block the drain of a node.")


def test_a_change_is_not_blamed_for_an_old_fault():
    old = harm("db", is_down=True, missing=3)
    baseline = (drill("failed", old),)
    text = headline_of(drill("failed", old, harm("web", down_seconds=40.0)), baseline=baseline)
    assert text == "Harm: shop/web would be down for 40 s if zone a is lost. The change makes 1 drill worse."
    text = headline_of(drill("failed", old), baseline=baseline)
    assert text == 'No harm found, and no drill gets worse. The cluster still fails the drill "zone a".'


@pytest.mark.parametrize(("node", "shown"), [("a", "passed (was failed)"), ("b", "passed")])
def test_a_node_has_an_earlier_result_only_if_the_baseline_drilled_it(node, shown):
    after = drill("passed", kind="node", target=node)
    after = replace(after, before=before_of(after, [drill("failed", harm("web", missing=1), kind="node")]))
    [(_, status)] = rows_of(DrillReport(name="shop", start="", drills=(after,)))
    assert status.text == shown


@pytest.mark.parametrize(("status", "is_worse"), [("failed", False), ("degraded", True)])
def test_losing_the_only_zone_is_no_worse_after_a_change_unless_the_cluster_survives_it_today(status, is_worse):
    today = harm("web", is_down=True, missing=3) if status == "failed" else harm("web", down_seconds=60.0)
    after = drill("failed", harm("web", is_down=True, missing=3), harm("karpenter", is_down=True, missing=2))
    assert before_of(after, [drill(status, today, is_only_zone=True)]).is_worse == is_worse


BLOCKED = Finding(code="upgrade-blocked", objects=("PodDisruptionBudget shop/web",))


@pytest.mark.parametrize(
    ("before", "after", "said"),
    [
        (drill("failed", findings=(BLOCKED,)), drill("passed"), "shop/web would no longer block the drain of a node"),
        (
            drill("failed", harm("api", down_seconds=5.0), harm("db", is_down=True, missing=3)),
            drill("degraded", harm("db", down_seconds=40.0)),
            "shop/db would no longer stay down if zone a is lost",
        ),
        (drill("degraded", harm("web", down_seconds=9.0)), drill("passed"), "shop/web would no longer go down"),
        (drill("failed", harm("web", missing=1)), drill("passed"), "shop/web would no longer lack replicas"),
        (drill("failed", harm("web", missing=1)), drill("passed", target="b"), ""),
        (drill("failed", harm("web", missing=1)), drill("not evaluated"), ""),
        (drill("failed", harm("web", missing=2)), drill("failed", harm("web", missing=1)), ""),
    ],
)
def test_the_gravest_fault_that_a_change_ends_follows_the_verdict(before, after, said):
    second = headline_of(after, baseline=(before,)).split(". ")[1]
    assert said in second
    assert ("no longer" in second) == bool(said)
