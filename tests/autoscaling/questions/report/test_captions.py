"""What a page says in words of real runs agrees with their numbers."""

from __future__ import annotations

import re
from pathlib import Path
from typing import Any

import pytest

from autoscaling.cosim.engine.scenes import deployment, hpa, scene, steps, visits
from stowplan_autoscaling.cosim.results.directory import COMPARISON_FILE
from stowplan_autoscaling.experiment import LocalExecutor, compare, plan_of, read_comparison
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport
from stowplan_autoscaling.report import write_report
from support.pooled_scenes import job, pooled
from support.simulations import write


def reported(folder: Path, document: dict[str, Any], *candidates: dict[str, Any]) -> tuple[ComparisonReport, str]:
    document["spec"].update(seeds=1, candidates=[{"name": "today"}, *candidates])
    compare(plan_of(write(folder, document)), str(folder / "out"), LocalExecutor(1))
    report = read_comparison((folder / "out" / COMPARISON_FILE).read_bytes())
    write_report(report, str(folder / "out"), str(folder / "page.html"))
    return report, (folder / "page.html").read_text()


@pytest.mark.slow
def test_where_all_was_up_before_the_run_nobody_has_waited(tmp_path: Path) -> None:
    report, page = reported(tmp_path, pooled(deployment(), settle="5m"))
    assert report.candidates[0].metrics["waiting.p95"].median == 0
    assert "No pod had to wait during the run." in page


@pytest.mark.slow
def test_shares_are_weighted_as_the_metrics_are_and_curves_of_cost_have_commitments(tmp_path: Path) -> None:
    """One full node beside nine empty ones, which go after five minutes; twenty are paid for."""
    (tmp_path / "prices.csv").write_text("type,price,committed\nm4,1,20\n")
    pool = {"initial": 10, "disruption": {"consolidateAfter": "5m", "budgets": [{"nodes": "100%"}]}}
    full = deployment(resources={"requests": {"cpu": "4"}})
    report, page = reported(tmp_path, pooled(full, pool=pool, duration="1h", prices={"file": "prices.csv"}))
    (today,) = report.candidates
    said = re.findall(r"general: on average ([\d.]+)% requested", page)[0]
    assert float(said) / 100 == pytest.approx(today.metrics["requested.cpu"].median, abs=0.01)
    assert f"added up over the run: {100 * today.metrics['requested.cpu'].median:.1f}% (today)" in page
    assert set(next(curve.median for curve in today.curves if curve.name == "cost")) == {20}
    assert "20 USD/h at the end" in page


@pytest.mark.slow
def test_a_candidate_that_saves_by_leaving_work_undone_is_not_recommended(tmp_path: Path) -> None:
    """Its node expires under a Job that has one try."""
    once = job("1")
    once["spec"]["backoffLimit"] = 0
    document = pooled(once, duration="1h")
    target = {"kind": "Job", "namespace": "shop", "name": "job"}
    document["spec"]["workloads"]["tasks"] = [{"target": target, "runTime": {"median": "50m"}}]
    short = {"name": "short", "spec": {"nodePools": {"general": {"disruption": {"expireAfter": "10m"}}}}}
    report, page = reported(tmp_path, document, short)
    assert (report.verdict.recommended, report.goals[0].best) == ("today", ("short",))
    assert "raises killed pods of shop/job from 0 to 1 (also worse: Jobs failed)" in page


@pytest.mark.slow
def test_replicas_that_a_quota_refuses_are_stuck(tmp_path: Path) -> None:
    metadata = {"name": "few", "namespace": "shop"}
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": {"hard": {"pods": "2"}}}
    report, page = reported(tmp_path, pooled(deployment(replicas=5), quota, duration="15m"))
    assert report.candidates[0].metrics["stuck"].median == 3
    assert "Deployment shop/web has 3 replicas without a pod" in page
    assert "ResourceQuota shop/few allows 2 of pods, and 5 is needed." in page


@pytest.mark.slow
def test_the_command_that_makes_it_again_has_seeds_and_duration(tmp_path: Path) -> None:
    """They may have come from the command line, and not from the file."""
    _, page = reported(tmp_path, pooled(deployment(), duration="2m", seed=7))
    assert "--seed 7 --seeds 1 --duration 2m " in page


@pytest.mark.slow
def test_the_report_of_a_changed_hpa_opens_on_the_replicas_and_utilization_of_its_workload(tmp_path: Path) -> None:
    """Two cores of load on pods of one core, beside another scaled workload."""
    web = deployment(replicas=4, resources={"requests": {"cpu": "1"}})
    other, other_hpa = deployment("api", replicas=3), hpa()
    other_hpa["metadata"]["name"] = other_hpa["spec"]["scaleTargetRef"]["name"] = "api"
    other_hpa["spec"]["minReplicas"] = 3
    load = visits(steps(("0s", 200)), idleCPU="0")
    document = scene(web, hpa(), other, other_hpa, demand=[load], settle="2m", duration="20m")
    more = hpa()
    more["spec"]["minReplicas"] = 5
    report, page = reported(tmp_path, document, {"name": "more", "objects": [more]})
    ends = [{curve.name: curve.median[-1] for curve in candidate.curves} for candidate in report.candidates]
    assert [end["changedReady"] for end in ends] == [4, 5]
    assert [end["changedUtilization"] for end in ends] == pytest.approx([0.5, 0.4], abs=0.03)
    assert (
        page.index("Ready replicas of shop/web") < page.index("CPU utilization of shop/web") < page.index('id="time"')
    )
