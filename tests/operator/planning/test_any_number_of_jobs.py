"""Controls, rehearsals and trials of fixes that ran ahead give the answer and the files of one job."""

import os
import shutil
from multiprocessing import active_children

import pytest

from stowplan_autoscaling.questions.judge.plan import plan_of
from stowplan_autoscaling.questions.plan import short_runs
from stowplan_autoscaling.questions.runs.executors import forking, run_queue
from stowplan_operator.planning import first_answer
from support.commands import invoke
from support.drill_clusters import Cluster
from support.experiments import contents
from support.placebo_trial import PACKING, loose, manifests, write_inputs
from support.priced_clusters import grouped, plan
from support.short_plans import write_simulation

pytestmark = pytest.mark.processes

NEW_NODES = "nodepool/default:capacityType=spot"


def new_nodes(folder):
    return loose(), ["--set", NEW_NODES]


def profile(folder):
    write_inputs(folder, loose(), manifests("routed", PACKING))
    return loose(), ["-f", folder / "new.yaml"]


def today(folder):
    cluster = grouped([("work", 3, 1, 3)]).deployment("web", 3, "3")
    cluster.of("Deployment")[-1]["spec"]["replicas"] = 5
    return cluster, []


@pytest.mark.slow
@pytest.mark.parametrize(
    ("question", "ran_ahead"),
    [
        (new_nodes, ["runs/current", "proposed.restart-only"]),
        (profile, ["proposed.old-profile"]),
        (today, ["runs/current", "with-fixes"]),
    ],
)
def test_the_answer_and_its_files_do_not_depend_on_the_jobs(tmp_path, monkeypatch, question, ran_ahead):
    moved, move = [], run_queue.copied
    monkeypatch.setattr(run_queue, "copied", lambda *arguments: moved.append(arguments[1]) or move(*arguments))
    monkeypatch.setattr(run_queue, "free_memory", lambda: None)
    monkeypatch.setattr(short_runs, "_MANY_OBJECTS", 0)
    cluster, options = question(tmp_path)
    results = []
    for jobs in (1, 2, 8):
        text = plan(tmp_path, cluster, "-q", *options, "--jobs", jobs)
        results.append((text, contents(tmp_path / "out")))
        shutil.rmtree(tmp_path / "out")
        assert not active_children()
    assert results[0] == results[1] == results[2]
    for part in ran_ahead:
        assert part in " ".join(moved)


def test_the_estimate_of_new_nodes_counts_the_control_and_both_lead_ins(tmp_path):
    loose().write(tmp_path)
    asked = plan_of(write_simulation(tmp_path, sets=[NEW_NODES]), seeds=2)
    lengths = first_answer._lengths(asked, asked.cells)
    assert [first_answer._queued_length(lengths, jobs) for jobs in (1, 2, 8)] == [10, 6, 2]


@pytest.mark.slow
def test_the_processes_import_nothing_from_the_working_directory(tmp_path, monkeypatch):
    """In the check of a pull request, that directory holds the pull request."""
    (tmp_path / "multiprocessing.py").write_text("open('imported', 'w').close()")
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(forking, "CAN_FORK", False)
    Cluster(2).deployment("web", 2).write(tmp_path)
    invoke("plan", "--snapshot=cluster.json", "--set=deploy/web:replicas=3", "--seeds=1", "-j2", "--no-report")
    assert not (tmp_path / "imported").exists()
    assert "PYTHONSAFEPATH" not in os.environ
