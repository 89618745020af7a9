"""The default verdict rests on outcomes: harm vetoes a saving, and mechanisms do not."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest

from autoscaling.cosim.engine.scenes import daemon_set, deployment, hpa, scene, steps, visits
from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport
from support.in_process import InProcess
from support.pooled_scenes import BUDGET, job, pooled
from support.simulations import write

pytestmark = pytest.mark.slow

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
    """The goals on which the candidate is worse, but for those of single workloads; it is recommended without any."""
    found = [goal.metric for goal in report.goals if goal.outcomes[1].against == "worse" and "/" not in goal.metric]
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
    assert harm(report) == ["notRunning"]
    assert report.candidates[1].metrics["unavailable"].median == pytest.approx(0.5)
    assert report.candidates[1].findings[0].objects == ("DaemonSet shop/agent",)


def test_replicas_that_are_down_for_a_time_and_back_at_the_end(tmp_path: Path) -> None:
    faults = [{"at": "1m", "duration": "20m", "nodeLost": {"names": ["node-1"]}}]
    assert "downtime" in harm(cheaper(tmp_path, scene(deployment(), duration="30m"), faults=faults))


def test_kills_that_cost_few_requests(tmp_path: Path) -> None:
    """Three pods leak, and reach their limit once, at the same moment."""
    leak = visits(steps(("0s", 1)), memoryGrowthPerHour="8Gi")
    limited = container(resources={"limits": {"memory": "1Gi"}})
    report = cheaper(tmp_path, scene(deployment(replicas=3), demand=[leak]), limited)
    assert harm(report) == ["downtime", "oomKills"]
    assert any("shop/web were OOM-killed 3 times" in each.text for each in report.candidates[1].findings)


def test_pods_that_an_autoscaler_may_not_create_have_waited(tmp_path: Path) -> None:
    document = scene(deployment(), hpa(), demand=[visits(steps(("0s", 10), ("2m", 300)))])
    report = compared(tmp_path, document, patches=[patch("HorizontalPodAutoscaler", maxReplicas=1)])
    assert harm(report) == ["capacityWait"]
    today, capped = (each.metrics["waiting.p95"].median for each in report.candidates)
    assert today < 120
    assert capped > 400


def test_the_only_replica_is_down_for_a_moment_whenever_its_node_expires(tmp_path: Path) -> None:
    short = {"nodePools": {"general": {"disruption": {"expireAfter": "10m"}}}}
    assert "downtime" in harm(compared(tmp_path, pooled(deployment(), duration="30m"), spec=short))


def test_fixed_replicas_can_be_better_than_an_autoscaler(tmp_path: Path) -> None:
    """Though they have no number for under-provisioning."""
    document = scene(deployment(), hpa(), demand=[visits(steps(("0s", 10)))])
    assert harm(cheaper(tmp_path, document, workloads={"objects": [deployment()]})) == []


def test_evictions_that_hurt_nobody_do_not_veto_a_saving(tmp_path):
    """Six pods of 100m on three nodes, behind a PDB: consolidation leaves one node."""
    web = deployment(replicas=6, resources={"requests": {"cpu": "100m"}})
    budget = BUDGET | {"spec": {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "web"}}}}
    pool = {"initial": 3, "disruption": {"consolidationPolicy": "WhenEmpty"}}
    document = pooled(web, budget, pool=pool, duration="30m", demand=[visits(steps(("0s", 10)))])
    policy = {"consolidationPolicy": "WhenEmptyOrUnderutilized", "consolidateAfter": "2m"}
    report = compared(tmp_path, document, spec={"nodePools": {"general": {"disruption": policy}}})
    assert report.candidates[1].metrics["evictions"].median >= 2
    assert harm(report) == []
    assert re.fullmatch(
        r"Use x: it saves \d+ USD a month \(\d+%\), but leaves shop/web unable to survive the loss of a node .*",
        report.verdict.summary,
    )


def test_evictions_veto_where_they_are_a_goal(tmp_path):
    document = pooled(deployment(), duration="15m", goals=[{"metric": "evictions.web"}])
    report = compared(tmp_path, document, spec={"nodePools": {"general": {"disruption": {"expireAfter": "10m"}}}})
    assert re.fullmatch(r"Keep today: x .*raises evictions of shop/web from 0 to 1.", report.verdict.summary)


def test_a_tuned_hpa_on_fixed_nodes_saves_replica_hours(tmp_path):
    """Three cores of load: six replicas at 50%, five at 60%."""
    document = scene(deployment(replicas=6), hpa(), demand=[visits(steps(("0s", 300)))], duration="30m")
    document["spec"]["cluster"]["nodeGroups"][0]["price"] = "1"
    report = compared(tmp_path, document, patches=[patch("HorizontalPodAutoscaler", **hpa(percent=62)["spec"])])
    today, tuned = (each.metrics for each in report.candidates)
    assert today["replicaHours"].median == today["replicaHours.shop/web"].median == 3
    assert 2.5 <= tuned["replicaHours"].median < 2.6
    assert report.verdict.summary.startswith("Use x: it cuts replica-hours by 1")


@pytest.mark.parametrize("goals", [[], [{"metric": "cost"}], [{"metric": "cost", "limit": "0.1"}]])
def test_pods_that_do_not_run_are_no_saving_whatever_the_goals(tmp_path, goals):
    report = cheaper(tmp_path, scene(deployment(replicas=4), goals=goals), cpu="2")
    assert report.verdict.recommended != "x"
    assert report.verdict.passes is not True
    assert report.verdict.ranking[-1].status == "pods missing"
    assert "x leaves pods unable to run, which is no saving" in report.verdict.summary


def test_a_goal_on_missing_pods_says_how_many_are_acceptable(tmp_path):
    goals = [{"metric": "cost"}, {"metric": "notRunning", "tolerance": "1"}]
    assert cheaper(tmp_path, scene(deployment(replicas=4), goals=goals), cpu="2").verdict.recommended == "x"


def test_one_workloads_gain_does_not_hide_anothers_outage(tmp_path):
    """Today api never fits; the candidate makes room for it, and loses its node for three minutes."""
    document = scene(deployment(), deployment("api", resources={"requests": {"cpu": "20"}}), duration="20m")
    faults = [{"at": "5m", "duration": "3m", "nodeLost": {"names": ["node-1"]}}]
    report = cheaper(tmp_path, document, cpu="32", faults=faults)
    against = {goal.metric: goal.outcomes[1].against for goal in report.goals}
    assert (against["downtime"], against["downtime.shop/web"]) == ("better", "worse")
    assert report.verdict.summary.startswith("Trade-off: x saves 365 USD a month (50%)")
    assert "but raises downtime of shop/web from 0 s to" in report.verdict.summary


def test_items_that_wait_in_a_queue_are_the_price_of_fewer_workers(tmp_path):
    """A burst of 600 items of a second each: ten workers need a minute for it, two need five."""
    worker = {"waitPerMessage": "1s", "initialBacklog": 600}
    queue = {
        "name": "mail",
        "target": {"namespace": "shop", "name": "web"},
        "series": steps(("0s", 0)),
        "worker": worker,
    }
    document = scene(deployment(replicas=10), demand=[queue])
    report = cheaper(tmp_path, document, patch(replicas=2))
    assert harm(report) == ["capacityWait"]
    assert report.candidates[1].metrics["capacityWait.shop/web"].median == pytest.approx(150, rel=0.15)


def test_fewer_replicas_of_a_workload_without_load_are_an_assumption(tmp_path):
    report = compared(tmp_path, scene(deployment(replicas=4)), patches=[patch(replicas=2)])
    assert report.assumptions == (
        "No load is modelled for shop/web, so fewer replicas show no harm; add it to spec.demand.",
    )


@pytest.mark.parametrize("name", ["web", "shop/web", "Deployment/shop/web", "Deployment shop/web"])
def test_a_goal_can_name_a_workload(tmp_path, name):
    document = scene(deployment(), candidates=[{"name": "today"}], goals=[{"metric": f"waiting.p95.{name}"}])
    assert plan_of(write(tmp_path, document)).goals[0].metric == "waiting.p95.shop/web"


@pytest.mark.parametrize(
    ("metric", "message"),
    [
        ("downtime.shop/wep", "no candidate has 'shop/wep'.*shop/web"),
        ("downtime.shop/agent", "no candidate has 'shop/agent'"),
        ("evictions.web", "'web' is ambiguous: write one of DaemonSet/shop/web, Deployment/shop/web"),
    ],
)
def test_a_goal_on_an_unknown_workload_is_refused(tmp_path, metric, message):
    objects = (deployment(), daemon_set("web" if "ambiguous" in message else "agent"))
    document = scene(*objects, candidates=[{"name": "today"}], goals=[{"metric": metric}])
    with pytest.raises(InputError, match=rf"spec.goals\[0\].metric.*{message}"):
        plan_of(write(tmp_path, document))


@pytest.mark.parametrize(
    ("nodes", "recommended", "summary"),
    [
        (20, "x", "No harm found. Saves 730 USD a month (5.0%)"),
        (22, "today", "No harm found. The cost may fall. The replay is too far off to say by how much."),
        (
            24,
            "today",
            "Not evaluated: from 00:00 to 00:09 UTC, the cluster averaged 24.0 nodes, but 20.0 in the replay",
        ),
    ],
)
def test_a_saving_within_the_backtest_error_is_inconclusive(tmp_path, nodes, recommended, summary):
    """Nineteen nodes instead of twenty save 5%. `nodes` were recorded."""
    (tmp_path / "recorded.csv").write_text(f"seconds,nodes\n0,{nodes}\n600,{nodes}\n")
    document = scene(deployment(), nodes=20, recording={"file": "recorded.csv", "warnings": ["a gap of 2 min"]})
    document["spec"]["cluster"]["nodeGroups"][0]["price"] = "1"
    report = compared(tmp_path, document, spec={"cluster": {"nodeGroups": {"node": {"count": 19}}}})
    assert report.backtest.totals[0].error == pytest.approx(20 / nodes - 1, abs=1e-5)
    assert report.verdict.recommended == recommended
    assert "A gap of 2 min." in report.assumptions
    assert report.verdict.summary.startswith(summary)
