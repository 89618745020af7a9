"""Without goals of the user's, a candidate that is cheaper and does harm is not recommended."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from autoscaling.cosim.scenes import daemon_set, deployment, hpa, scene, steps, visits
from autoscaling.cosim.test_accounts import job
from autoscaling.cosim.test_supply import pooled
from autoscaling.experiment.test_running import InProcess
from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.experiment.comparison import ComparisonReport
from support.simulations import write

Document = dict[str, Any]


def cheaper(folder: Path, document: Document, *patches: Document, cpu: str = "16", **spec: Any) -> ComparisonReport:
    """Beside a candidate whose node, of so many cores, costs half as much."""
    document["spec"]["cluster"]["nodeGroups"][0]["price"] = "1"
    spec["cluster"] = {"nodeGroups": {"node": {"price": "0.5", "capacity": {"cpu": cpu}}}}
    return compared(folder, document, spec=spec, patches=list(patches))


def compared(folder: Path, document: Document, **candidate: Any) -> ComparisonReport:
    document["spec"] |= {"settle": "1m", "seeds": 1, "candidates": [{"name": "today"}, {"name": "x", **candidate}]}
    return compare(plan_of(write(folder, document)), str(folder / "out"), InProcess())


def harm(report: ComparisonReport) -> list[str]:
    """The goals on which the candidate is worse; it is recommended without any."""
    found = [goal.metric for goal in report.goals if goal.outcomes[1].against == "worse"]
    assert report.verdict.recommended == ("today" if found else "x")
    return found


def patch(kind: str = "Deployment", **spec: Any) -> Document:
    return {"target": {"kind": kind, "namespace": "shop", "name": "web"}, "patch": {"spec": spec}}


def container(**fields: Any) -> Document:
    return patch(template={"spec": {"containers": [{"name": "main", **fields}]}})


def test_one_that_does_no_harm_is(tmp_path: Path) -> None:
    document = scene(deployment(), hpa(), job("1"), demand=[visits(steps(("0s", 100)))])
    assert harm(cheaper(tmp_path, document, cpu="8")) == []


def test_a_demand_that_nobody_serves_does_not_hide_what_is_dropped_of_another(tmp_path: Path) -> None:
    """300 requests a second need three cores."""
    load = steps(("0s", 300))
    document = scene(deployment(), deployment("off", replicas=0), demand=[visits(load), visits(load, "off", "lost")])
    assert harm(cheaper(tmp_path, document, cpu="2")) == ["unserved.visits", "latency.visits"]


def test_a_demand_that_only_the_candidate_has_counts(tmp_path: Path) -> None:
    document = scene(deployment(), deployment("off", replicas=0), demand=[visits(steps(("0s", 10)))])
    assert harm(cheaper(tmp_path, document, demand=[visits(steps(("0s", 10)), "off", "lost")])) == ["unserved"]


def test_a_service_that_is_slow_and_drops_nothing(tmp_path: Path) -> None:
    """One core, 95 % busy: 200 ms instead of 10."""
    document = scene(deployment(), demand=[visits(steps(("0s", 95)))])
    assert harm(cheaper(tmp_path, document, cpu="1")) == ["latency.visits"]


def test_daemons_that_never_fit(tmp_path: Path) -> None:
    report = cheaper(tmp_path, scene(daemon_set(resources={"requests": {"cpu": "3"}}), duration="30m"), cpu="2")
    assert harm(report) == ["unavailable"]
    assert report.candidates[1].metrics["unavailable"].median == pytest.approx(0.5)
    assert report.candidates[1].findings[0].objects == ("DaemonSet shop/agent",)


def test_replicas_that_are_down_for_a_time_and_back_at_the_end(tmp_path: Path) -> None:
    faults = [{"at": "1m", "duration": "20m", "nodeLost": {"names": ["node-1"]}}]
    assert "unavailable" in harm(cheaper(tmp_path, scene(deployment(), duration="30m"), faults=faults))


def test_kills_that_cost_few_requests(tmp_path: Path) -> None:
    """Three pods leak, and reach their limit once."""
    leak = visits(steps(("0s", 1)), memoryGrowthPerHour="8Gi")
    limited = container(resources={"limits": {"memory": "1Gi"}})
    report = cheaper(tmp_path, scene(deployment(replicas=3), demand=[leak]), limited)
    assert harm(report) == ["oomKills"]
    assert any("shop/web were OOM-killed 3 times" in each.text for each in report.candidates[1].findings)


def test_an_autoscaler_that_may_not_scale_has_no_pods_that_wait(tmp_path: Path) -> None:
    document = scene(deployment(), hpa(), demand=[visits(steps(("0s", 10), ("2m", 300)))])
    report = compared(tmp_path, document, patches=[patch("HorizontalPodAutoscaler", maxReplicas=1)])
    assert report.goals[0].best == ("x",)
    assert harm(report) == ["underProvisioned"]


def test_pods_that_are_evicted_for_nothing(tmp_path: Path) -> None:
    short = {"nodePools": {"general": {"disruption": {"expireAfter": "10m"}}}}
    assert "evictions" in harm(compared(tmp_path, pooled(deployment(), duration="30m"), spec=short))


def test_fixed_replicas_can_be_better_than_an_autoscaler(tmp_path: Path) -> None:
    """Though they have no number for under-provisioning."""
    document = scene(deployment(), hpa(), demand=[visits(steps(("0s", 10)))])
    assert harm(cheaper(tmp_path, document, workloads={"objects": [deployment()]})) == []
