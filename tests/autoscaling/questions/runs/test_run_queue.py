"""Runs that may be needed take only idle cores, and leave no trace unless they are needed."""

import os
import resource
import shutil
from contextlib import closing
from functools import partial
from multiprocessing import active_children

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.questions.judge.plan import plan_of
from stowplan_autoscaling.questions.plan import comparing
from stowplan_autoscaling.questions.plan.comparing import compare
from stowplan_autoscaling.questions.plan.reporting import report_of
from stowplan_autoscaling.questions.runs.executors import run_queue
from stowplan_autoscaling.questions.runs.executors.cell import Cell
from stowplan_autoscaling.questions.runs.executors.executor import Silent, WorkerLostError
from stowplan_autoscaling.questions.runs.executors.local import LocalExecutor, queued
from stowplan_autoscaling.questions.runs.executors.run_queue import RunQueue, runs_of
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_autoscaling.questions.runs.executors.worker import Worker
from support.experiments import Heard, contents, written
from support.warm_workers import fork_workers

pytestmark = [pytest.mark.slow, pytest.mark.processes]

GIB = 1 << 30
MINUTE = 60 * 10**9
TWO = [{"name": "today"}, {"name": "more", "spec": {"cluster": {"nodeGroups": {"plain": {"count": 3}}}}}]


@pytest.fixture(autouse=True)
def no_process_stays(monkeypatch):
    monkeypatch.setattr(run_queue, "free_memory", lambda: 100 * GIB)
    yield
    assert not active_children()


@pytest.fixture
def out(tmp_path):
    (tmp_path / "out").mkdir()
    return tmp_path / "out"


@pytest.fixture(scope="module")
def inputs(tmp_path_factory):
    folder = tmp_path_factory.mktemp("inputs")
    return {
        "short": plan_of(written(folder), duration=MINUTE).first,
        "failing": plan_of(written(folder, bounds={"pods": 1})).first,
        "endless": plan_of(written(folder, duration="4000h")).first,
    }


@pytest.fixture
def runs(inputs, out, monkeypatch):
    """Return a function that gives runs of a kind: short, endless or failing."""
    fork_workers(monkeypatch)

    def of_kind(kind, count=1, name=None):
        cells = [Cell(seed, name or kind, seed) for seed in range(count)]
        return runs_of(cells, lambda _: inputs[kind], str(out))

    return of_kind


def states(queue, runs, jobs=2, stop=lambda: False):
    return [result.state for _, result in queue.run(runs, jobs, stop, Silent())]


def started(queue, runs):
    return [queue.has_started(run.folder) for run in runs]


def growing(tmp_path, monkeypatch):
    """Return a plan that could run eight seeds, and is decided after three."""

    def decided_after_three(plan, *arguments, **options):
        return replace(report_of(plan, *arguments, **options), needs_more_seeds=len(plan.seeds) < 3)

    fork_workers(monkeypatch)
    monkeypatch.setattr(comparing, "report_of", decided_after_three)
    return plan_of(written(tmp_path, candidates=TWO), seeds=1, most_seeds=8, duration=MINUTE)


def test_any_number_of_jobs_leaves_the_same_files_even_over_an_earlier_question(tmp_path, monkeypatch):
    earlier = plan_of(written(tmp_path, candidates=TWO), seeds=4, duration=2 * MINUTE)
    moved, move = [], run_queue.copied
    monkeypatch.setattr(run_queue, "copied", lambda *arguments: moved.append(arguments[1]) or move(*arguments))
    compare(earlier, str(tmp_path / "earlier"), InProcess())
    plan, stored = growing(tmp_path, monkeypatch), []
    for jobs in ("1", "2", "8"):
        root = shutil.copytree(tmp_path / "earlier", tmp_path.with_name(tmp_path.name + jobs))
        moved.clear()
        assert compare(plan, str(root), LocalExecutor(int(jobs))).seeds == (0, 1, 2)
        assert bool(moved) == (jobs != "1")
        stored.append((contents(root), sorted(path.relative_to(root) for path in root.rglob("*"))))
    assert stored[0] == stored[1] == stored[2]


def test_a_needed_run_ends_the_latest_run_ahead(runs, out):
    ahead = runs("endless", 3)
    with closing(RunQueue(3, None, str(out))) as queue:
        queue.expect("", ahead)
        queue.start()
        assert started(queue, ahead) == [True, True, False]
        first, second = (child.pid for child in sorted(active_children(), key=lambda child: child._identity))
        assert states(queue, runs("short", 2), jobs=3) == ["complete"] * 2
        alive = {child.pid for child in active_children()}
        assert first in alive
        assert second not in alive
        queue.expect("", [])
        assert not active_children()
        assert [path.name for path in out.iterdir()] == ["runs"]


def test_a_failure_counts_only_once_its_run_is_needed(runs, out):
    failing = runs("failing")
    with closing(RunQueue(2, None, str(out))) as queue:
        queue.expect("", failing)
        queue.start()
        while started(queue, failing) == [True]:
            assert states(queue, runs("short")) == ["complete"]
        assert not (out / "runs/failing").exists()
        assert states(queue, failing) == ["failed"]


def test_an_input_that_cannot_be_read_counts_only_once_it_is_needed(runs, out):
    unreadable = [runs("short", name="other")[0]._replace(load=lambda: 1 / 0)]
    with closing(RunQueue(2, None, str(out))) as queue:
        queue.expect("", unreadable)
        assert states(queue, runs("short")) == ["complete"]
        with pytest.raises(ZeroDivisionError):
            states(queue, unreadable)


def test_a_killed_run_ahead_runs_again_when_it_is_needed(runs, out):
    with closing(RunQueue(2, None, str(out))) as queue:
        queue.expect("", runs("short"))
        queue.start()
        (worker,) = active_children()
        worker.kill()
        worker.join()
        assert states(queue, runs("short")) == ["complete"]


def test_a_run_ahead_that_was_killed_after_a_report_runs_again_when_it_is_needed(runs, out):
    endless, heard = runs("endless"), Heard()
    with closing(RunQueue(2, None, str(out))) as queue:
        queue.expect("", endless)
        queue.start()
        assert queue._ahead[endless[0].folder].worker.pipe.poll(60)
        (worker,) = active_children()
        worker.kill()
        worker.join()
        ((_, result),) = queue.run(endless, 2, lambda: bool(heard.shares), heard)
        assert result.state == "interrupted"


def test_a_run_that_began_ahead_names_its_own_folder_when_the_disk_is_full(runs, out):
    short = runs("short")
    with closing(RunQueue(2, partial(resource.setrlimit, resource.RLIMIT_FSIZE, (1, 1)), str(out))) as queue:
        queue.expect("", short)
        queue.start()
        ((_, result),) = queue.run(short, 2, lambda: False, Silent())
    assert result.message == f"{short[0].folder}: cannot be written: File too large"


def test_a_run_ahead_with_another_input_is_not_taken(runs, out):
    with closing(RunQueue(2, None, str(out))) as queue:
        queue.expect("", runs("failing", name="short"))
        queue.start()
        assert states(queue, runs("short")) == ["complete"]


def test_runs_ahead_stay_within_the_free_memory_and_end_when_it_gets_short(runs, out, monkeypatch):
    ahead = runs("endless", 7)
    monkeypatch.setattr(run_queue, "free_memory", lambda: 3 * GIB)
    with closing(RunQueue(8, None, str(out), GIB)) as queue:
        queue.expect("", ahead)
        queue.start()
        assert sum(started(queue, ahead)) == len(active_children()) == 2
        monkeypatch.setattr(run_queue, "free_memory", lambda: GIB // 2)
        assert states(queue, runs("short"), jobs=8) == ["complete"]
        assert not active_children()


def test_a_worker_goes_quietly_if_the_command_dies_while_it_sends_a_run(capfd):
    worker = Worker(None)
    os.write(worker.pipe.fileno(), (1000).to_bytes(4, "big") + b"the first of 1000 bytes")
    worker.pipe.close()
    worker._process.join()
    assert capfd.readouterr().err == ""


def test_the_folders_of_a_killed_command_go_before_the_first_run(runs, out):
    (out / ".ahead-of-a-killed-command").mkdir()
    with queued(LocalExecutor(2), str(out), runs("short")[0].load()):
        assert not list(out.iterdir())


class Killing(Heard):
    def progress(self, cell, share):
        for child in active_children():
            child.kill()


def test_the_next_comparison_continues_after_a_stop_and_after_killed_workers(tmp_path, monkeypatch):
    plan = growing(tmp_path, monkeypatch)
    root, whole = tmp_path.with_name(f"{tmp_path.name}-cut"), tmp_path.with_name(f"{tmp_path.name}-whole")
    compare(plan, str(whole), InProcess())
    long = plan_of(plan.source, seeds=1, most_seeds=8, duration=60 * 4000 * MINUTE)
    heard = Heard()
    assert not compare(long, str(root), LocalExecutor(4), stop=lambda: bool(heard.shares), listener=heard).is_complete
    assert not active_children()
    assert not list(root.glob(".ahead-*"))
    with pytest.raises(WorkerLostError):
        compare(long, str(root), LocalExecutor(4), listener=Killing())
    assert not active_children()
    assert not list(root.glob(".ahead-*"))
    (root / ".ahead-of-a-killed-command").mkdir()
    compare(plan, str(root), LocalExecutor(2))
    assert not list(root.glob(".ahead-*"))
    assert contents(root) == contents(whole)
