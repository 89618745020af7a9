"""`tune` sizes one-off pods for their largest runs, and the judge holds smaller ones to their run times."""

import csv
import io

import pytest
import yaml

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.tune.containers import csv_of
from stowplan_autoscaling.questions.tune.job_groups import JobGroups
from stowplan_autoscaling.tuning import Rules
from support.job_pods import KARPENTER, RUNNERS, arrival, compared, patched, template, written
from support.tuning import reported, searched

RUNS = [arrival("pod", 0, 2000, cpu=cpu) for cpu in (0.2, 0.2, 0.2, 0.3, 1)]


def advice(folder, pod, runs, **rules):
    return JobGroups(load_simulation(written(folder, {"pod": pod}, runs)), Rules(margin=0.25, **rules))


def resized(part, **amounts):
    return patched("pod", {"containers": [{"name": "main", "resources": {part: amounts}}]})


def test_requests_cover_the_largest_run_and_not_the_usual_one(tmp_path):
    (change,) = advice(tmp_path, template(), RUNS).changes
    assert [edit.text for edit in change.edits] == ["main cpu 3 -> 1500m", "main memory 2Gi -> 1536Mi"]


@pytest.mark.parametrize(
    ("pod", "runs", "rules"),
    [
        (template(), RUNS[:4], {}),
        (template(), [arrival("pod", 0, 40)] * 9, {}),
        (template(), [arrival("pod", 0, 600, cpu=0, memory=0)] * 9, {}),
        (template(limits={"cpu": "3", "memory": "2Gi"}), RUNS, {}),
        (template(), RUNS, {"skip": ["ci/linux"]}),
        (template(), RUNS, {"keep": ["cpu", "memory"]}),
    ],
)
def test_nothing_is_lowered_without_evidence_or_permission(tmp_path, pod, runs, rules):
    assert advice(tmp_path, pod, runs, **rules).changes == []


def test_a_run_above_its_memory_request_is_named(tmp_path):
    runs = [*RUNS, arrival("pod", 0, 600, memory=2**32)]
    assert "request 6Gi" in advice(tmp_path, template(), runs).shortages[RUNNERS]


@pytest.mark.slow
def test_smaller_runners_are_confirmed_by_runs_and_get_no_patch(tmp_path):
    written(tmp_path, {"pod": template(cpu=7)}, RUNS, **KARPENTER)
    document = yaml.safe_load((tmp_path / "simulation.yaml").read_text())
    report, changes = reported(searched(tmp_path, document, trials=1), tmp_path)
    assert [(change.subject, change.patches) for change in changes] == [(RUNNERS, ())]
    assert report.totals[1].cost < 0.5 * report.totals[0].cost
    (row,) = (row for row in csv.DictReader(io.StringIO(csv_of(report))) if row["workload"] == "linux")
    assert (row["container"], row["cpu_request_millicores"], row["cpu_usage_millicores"]) == ("main", "7000", "1000")
    assert row["not_changed"].startswith("main cpu 7 -> ")


@pytest.mark.parametrize(("cores", "harms"), [(0.5, []), (2, ["jobSlowdown.ci/linux"])])
def test_requests_so_small_that_jobs_starve_each_other_are_harm(tmp_path, cores, harms):
    report = compared(
        tmp_path, {"pod": template()}, [arrival("pod", 0, 200, cpu=cores)] * 4, resized("requests", cpu="1")
    )
    assert [ruling.metric for ruling in report.rulings_of("new", "harm")] == harms
    assert not report.coverage.gaps_of("new")


@pytest.mark.parametrize(
    ("limits", "gaps"),
    [({"cpu": "3"}, ["cpu-bursts-unknown"]), ({"memory": "2Gi"}, ["memory-peak-unknown"]), ({"memory": "3Gi"}, [])],
)
def test_a_tighter_limit_needs_evidence(tmp_path, limits, gaps):
    report = compared(tmp_path, {"pod": template()}, [arrival("pod", 0, 200, memory=2e9)], resized("limits", **limits))
    assert [gap.code for gap in report.coverage.gaps_of("new")] == gaps
