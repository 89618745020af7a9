"""Results directories are ours alone, sums are limited, and a failed write leaves no partial file."""

import errno
import json
import os
import subprocess
from concurrent.futures import ThreadPoolExecutor

import pytest
from click.testing import CliRunner

from autoscaling.cosim.engine.scenes import deployment, node
from stowplan_autoscaling.cosim.loading.checks import totals
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.results.directory import MARKER_FILE
from stowplan_autoscaling.cosim.results.locking import locked
from stowplan_autoscaling.experiment import read_comparison
from stowplan_autoscaling.inputs.formats.atomic import replace_file
from stowplan_autoscaling.inputs.formats.result_files import write_files
from stowplan_autoscaling.questions.fitting.directory import claim_directory
from stowplan_autoscaling.questions.report.runs import load_runs
from stowplan_operator.cli import cli
from support.simulations import small, write


def stowplan(*arguments):
    return CliRunner().invoke(cli, [str(each) for each in arguments])


def simulation(folder, **spec):
    value = small()
    value["spec"] |= {"duration": "1m", "seeds": 1, "candidates": [{"name": "today"}], **spec}
    return write(folder, value)


def compare(file, results):
    return stowplan("compare", "-f", file, "--results", results, "-j1", "--no-report", "-q")


@pytest.mark.parametrize("name", ["runs/mine/seed-0/summary.json", "comparison.json", "report.html"])
def test_a_directory_that_only_looks_like_ours_is_left_alone(tmp_path, name):
    (path := tmp_path / "mine" / name).parent.mkdir(parents=True)
    path.write_text('{"schema": "mine"}')
    result = compare(simulation(tmp_path), tmp_path / "mine")
    assert result.exit_code == 2
    assert "and no earlier comparison" in result.stderr
    assert [each for each in (tmp_path / "mine").rglob("*") if each.is_file()] == [path]


@pytest.mark.slow
def test_a_killed_comparison_of_the_first_release_is_resumed(tmp_path):
    file, results = simulation(tmp_path), tmp_path / "out"
    assert compare(file, results).exit_code == 0
    for name in (MARKER_FILE, "comparison.json"):
        (results / name).unlink()
    assert compare(file, results).exit_code == 0


@pytest.mark.slow
@pytest.mark.parametrize("command", ["compare", "simulate"])
def test_a_directory_in_use_is_refused_until_the_other_run_ends(tmp_path, command):
    arguments = command, "-f", simulation(tmp_path), "--results", tmp_path / "out", "-q"
    with locked(tmp_path / "out"), ThreadPoolExecutor(1) as other:
        result = other.submit(stowplan, *arguments).result()
    assert result.exit_code == 2
    assert "is in use by another run" in result.stderr
    assert "with --results" in result.stderr
    assert list((tmp_path / "out").iterdir()) == []
    assert stowplan(*arguments, *(["--no-report", "-j1"] if command == "compare" else [])).exit_code == 0


@pytest.mark.slow
def test_a_report_leaves_out_a_run_of_another_simulation(tmp_path):
    assert compare(simulation(tmp_path), tmp_path / "a").exit_code == 0
    assert compare(simulation(tmp_path, duration="2m"), tmp_path / "b").exit_code == 0
    comparison = read_comparison((tmp_path / "a/comparison.json").read_bytes())
    assert [len(load_runs(comparison, tmp_path / name)[0].runs) for name in "ab"] == [1, 0]


def test_a_failed_write_leaves_the_old_file_and_no_draft(tmp_path, monkeypatch):
    def full(_):
        raise OSError(errno.ENOSPC, "No space left on device")

    (path := tmp_path / "report.html").write_text("before")
    monkeypatch.setattr(os, "fsync", full)
    with pytest.raises(OSError, match="No space"):
        replace_file(path, b"after")
    assert [(each.name, each.read_text()) for each in tmp_path.iterdir()] == [("report.html", "before")]


def test_git_sees_only_the_patches_of_the_results(tmp_path):
    patches = ["fixes/one/a.yaml", "patches/a.yaml", "undo-manifests/a.yaml", "undo/a.yaml"]
    claim_directory(str(tmp_path))
    write_files(tmp_path, dict.fromkeys([*patches, "recording.stowplan", "data/cluster.json"], b""))
    git = ["git", "-C", tmp_path]
    subprocess.run([*git, "init", "-q"], check=True)
    assert subprocess.check_output([*git, "ls-files", "--others", "--exclude-standard"], text=True).split() == patches


def test_an_edited_gitignore_stays(tmp_path):
    claim_directory(str(tmp_path))
    (tmp_path / ".gitignore").write_text("")
    claim_directory(str(tmp_path))
    assert not (tmp_path / ".gitignore").read_text()


def groups(count, each):
    capacity = {"cpu": "4", "memory": "8Gi"}
    return {"nodeGroups": [{"name": f"g{number}", "count": each, "capacity": capacity} for number in range(count)]}


def workloads(objects):
    return {"workloads": {"objects": objects}, "demand": []}


def job(pods, **fields):
    template = {"spec": {"restartPolicy": "Never", "containers": [{"name": "a", "image": "a"}]}}
    return {"parallelism": pods, "template": template, **fields}


def batch(kind, spec):
    return workloads([{"apiVersion": "batch/v1", "kind": kind, "metadata": {"name": "work"}, "spec": spec}])


def autoscaled(least, most):
    target = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    spec = {"scaleTargetRef": target, "minReplicas": least, "maxReplicas": most}
    web = deployment("web")
    metadata = {"name": "web", "namespace": web["metadata"].get("namespace", "default")}
    hpa = {"apiVersion": "autoscaling/v2", "kind": "HorizontalPodAutoscaler", "metadata": metadata, "spec": spec}
    return workloads([web, hpa])


def arriving(spec):
    jobs = {"arrivals": "Even", "runTime": {"median": "1s"}, "template": {"spec": spec}}
    return {**workloads([]), "demand": [{"name": "work", "series": {"constant": {"value": 1}}, "jobs": jobs}]}


@pytest.mark.parametrize(
    "spec",
    [
        autoscaled(1, 1_000_000),
        batch("Job", job(2, completions=1_000_000)),
        batch("Job", job(1_000_000, completions=2)),
        batch("Job", job(1_000_000, suspend=True)),
        {**workloads([deployment("web", 400_000)]), "bounds": {"pods": 500_000}},
    ],
)
def test_pods_that_would_not_exist_or_that_the_bounds_allow_are_not_refused(tmp_path, spec):
    assert load_simulation(str(simulation(tmp_path, **spec))).objects


@pytest.mark.parametrize(
    ("spec", "message"),
    [
        (workloads([deployment("web", 300_001)]), "300,001 pods in total: at most 300,000"),
        (autoscaled(400_000, 400_000), "400,000 pods in total"),
        (batch("Job", job(400_000)), "400,000 pods in total"),
        (batch("CronJob", {"schedule": "* * * * *", "jobTemplate": {"spec": job(400_000)}}), "400,000 pods in total"),
        (arriving(job(400_000)), "400,000 pods in total"),
        ({"cluster": groups(50, 100_000)}, "5,000,000 nodes in total: at most 100,000"),
        (workloads([deployment(f"d{number}", 600_000) for number in range(2)]), "1,200,000 pods in total"),
        (
            {**workloads([deployment(f"d{n}") for n in range(60)]), "duration": "2500h", "sampling": {"period": "1s"}},
            "540,000,000 rows for 60 workloads",
        ),
        (
            {"seeds": 1000, "candidates": [{"name": f"c{number}"} for number in range(11)]},
            "11,000 runs: at most 10,000",
        ),
    ],
)
def test_counts_are_limited_in_sum(tmp_path, spec, message):
    result = compare(simulation(tmp_path, **spec), tmp_path / "out")
    assert result.exit_code == 2, result.stderr
    assert message in result.stderr, result.stderr


def test_demand_is_limited_in_sum(tmp_path, monkeypatch):
    monkeypatch.setattr(totals, "MAX_POINTS", 1000)
    template = {"spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "a", "image": "a"}]}}}}
    jobs = {"arrivals": "Even", "runTime": {"median": "1s"}, "template": template}
    demand = [{"name": name, "series": {"constant": {"value": 10}}, "jobs": jobs} for name in "ab"]
    result = compare(simulation(tmp_path, demand=demand), tmp_path / "out")
    assert result.exit_code == 2, result.stderr
    assert "spec.demand[1]: with this entry" in result.stderr, result.stderr


def test_a_static_run_counts_its_pods_before_it_makes_them(tmp_path):
    items = [node("one"), deployment("a", 1_000_000), deployment("b", 1_000_001)]
    (path := tmp_path / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    result = stowplan("simulate", path)
    assert result.exit_code == 2, result.stderr
    assert "too many pods: at most 2,000,000" in result.stderr, result.stderr


@pytest.mark.slow
@pytest.mark.parametrize("command", ["compare", "simulate"])
def test_max_input_works_where_the_message_recommends_it(tmp_path, command):
    arguments = command, "-f", simulation(tmp_path), "--results", tmp_path / "out", "-q"
    result = stowplan(*arguments, "--max-input", "100")
    assert result.exit_code == 2
    assert "larger than 100 bytes" in result.stderr
    assert "--max-input" in result.stderr
    assert stowplan(*arguments, "--max-input", "1M", *(["--no-report"] if command == "compare" else [])).exit_code == 0
