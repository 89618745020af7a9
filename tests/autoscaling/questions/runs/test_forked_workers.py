"""A worker is a fork where that is safe, and keeps nothing of its parent that a fresh process would lack."""

import os
import sys
import threading
from contextlib import closing, contextmanager
from functools import partial
from io import StringIO
from multiprocessing import Pipe, active_children

import pytest

from stowplan_autoscaling.base.text.terms import Term, resource_terms
from stowplan_autoscaling.cosim.results.locking import locked
from stowplan_autoscaling.questions.runs.executors import forking, worker
from stowplan_autoscaling.questions.runs.executors.worker import Worker
from stowplan_operator.cli.options.extender_functions import functions_of
from stowplan_operator.cli.output.progress import progress

pytestmark = pytest.mark.skipif(not forking.CAN_FORK, reason="workers fork only on Linux")


@pytest.fixture(autouse=True)
def no_thread_of_other_tests(monkeypatch):
    running, earlier = threading.enumerate, set(threading.enumerate())
    monkeypatch.setattr(threading, "enumerate", lambda: [thread for thread in running() if thread not in earlier])


@contextmanager
def worker_that_calls(function):
    """Yield a worker, and what a function has returned in it."""
    ours, theirs = Pipe()
    started = Worker(lambda: theirs.send(function()))
    theirs.close()
    try:
        with closing(ours):
            yield started, ours.recv()
    finally:
        started.kill()


def test_a_thread_of_the_caller_rules_out_a_fork():
    ended = threading.Event()
    thread = threading.Thread(target=ended.wait)
    thread.start()
    is_safe_beside_it = forking.is_safe_to_fork()
    ended.set()
    thread.join()
    assert (is_safe_beside_it, forking.is_safe_to_fork()) == (False, True)


@pytest.mark.parametrize("is_terminal", [True, False])
def test_the_display_of_progress_does_not(monkeypatch, is_terminal):
    screen = StringIO()
    screen.isatty = lambda: is_terminal
    monkeypatch.setattr(sys, "stderr", screen)
    with progress(quiet=False):
        assert threading.enumerate()
        assert forking.is_safe_to_fork()


def test_a_worker_sees_the_end_of_its_pipe_while_a_later_one_lives():
    with worker_that_calls(int) as (first, _), worker_that_calls(int):
        first.pipe.close()
        first._process.join(60)
        assert first._process.exitcode == 0


def test_a_worker_does_not_keep_the_results_locked(tmp_path):
    lock = locked(tmp_path)
    lock.__enter__()
    with worker_that_calls(int) as (started, _):
        lock.__exit__(None, None, None)
        with locked(tmp_path):
            assert started._process.is_alive()


def test_a_worker_prints_past_the_streams_of_its_parent(capfd, monkeypatch):
    with monkeypatch.context() as patch:
        patch.setattr(sys, "stdout", StringIO())
        patch.setattr(sys, "stderr", StringIO())
        with worker_that_calls(lambda: (print("out"), print("error", file=sys.stderr))):
            pass
    assert capfd.readouterr() == ("out\n", "error\n")


def test_a_worker_does_not_take_over_the_wording_of_its_caller():
    with resource_terms(), worker_that_calls(partial(str, Term.SET)) as (_, word):
        assert word == "--set"


def test_a_worker_loads_the_file_of_an_extender_itself(tmp_path):
    (tmp_path / "extender.py").write_text("import os\nloader = os.getpid()\ndef answer(request): return loader\n")
    [answer] = functions_of([f"{tmp_path}/extender.py:answer"], None).values()
    assert answer(None) == os.getpid()
    with worker_that_calls(partial(answer, None)) as (started, loader):
        assert loader == started._process.pid


def test_a_worker_goes_if_ctrl_c_comes_while_it_starts(monkeypatch):
    started, fork = [], worker._forked

    def interrupted(*arguments):
        started.append(fork(*arguments))
        raise KeyboardInterrupt

    monkeypatch.setattr(worker, "_forked", interrupted)
    with pytest.raises(KeyboardInterrupt) as raised:
        Worker(None)
    started[0].join(60)
    assert raised.traceback, "it keeps the half-made Worker alive, as at the exit of a program"
    assert started[0] not in active_children()
