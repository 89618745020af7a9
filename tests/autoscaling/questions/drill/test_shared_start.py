"""Faults start from one settled cluster, and give the same bytes as runs from the start."""

import os
import signal
import sys
from io import StringIO
from itertools import count
from random import Random

import pytest

from stowplan_autoscaling.cosim import run
from stowplan_autoscaling.cosim.engine.assembly import Assembly
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.experiment import DaskExecutor, LocalExecutor, WorkerLostError
from stowplan_autoscaling.questions.drill import forks, runs
from stowplan_autoscaling.questions.drill.rehearsal import Rehearsal
from stowplan_autoscaling.questions.drill.settings import Settings
from stowplan_autoscaling.results import NullSink
from support.drill_clusters import Cluster
from support.faults import labelled

needs_fork = pytest.mark.skipif(not runs.CAN_FORK, reason="drills fork only on Linux")
WEB = {"kind": "Deployment", "namespace": "shop", "name": "web"}
JOB = {"spec": {"template": {"spec": {"restartPolicy": "Never", "containers": [{"name": "app", "image": "app"}]}}}}
JOBS = {
    "name": "jobs",
    "series": {"constant": {"value": 0.01}},
    "jobs": {"template": JOB, "runTime": {"median": "20s"}},
}


def files_of(source, results, kinds, executor=None, memory=0):
    settings = Settings(kinds=kinds, tries_fixes=False, factor=1.5)
    report = Rehearsal(runs.Runs(source=source, results=str(results), executor=executor, memory=memory), settings).run()
    return report, {str(path.relative_to(results)): path.read_bytes() for path in results.rglob("*.*")}


def busy(cluster):
    return cluster.deployment("web", 4).hpa("web", 4, "350m", 20).budget("web", maxUnavailable=1).deployment("login", 1)


@needs_fork
@pytest.mark.slow
@pytest.mark.parametrize("supply", ["karpenter", "clusterAutoscaler"])
def test_every_file_is_the_same_with_and_without_fork(tmp_path, monkeypatch, supply):
    if supply == "karpenter":
        fewer = {"name": "fewer", "patches": [{"target": {**WEB, "name": "login"}, "patch": {"spec": {"replicas": 0}}}]}
        source = busy(Cluster(2, ["spot", "on-demand"])).write(tmp_path, candidates=[{"name": "current"}, fewer])
    else:
        cluster = labelled(Cluster(2), {"eks.amazonaws.com/nodegroup": "web"})
        source = busy(cluster).write(tmp_path, supply={supply: {}}, demand=[JOBS])
    forked = files_of(source, tmp_path / "forked", Settings().kinds, LocalExecutor(2))
    monkeypatch.setattr(runs, "CAN_FORK", False)
    assert files_of(source, tmp_path / "afresh", Settings().kinds) == forked


@pytest.mark.slow
@pytest.mark.further_case
def test_every_file_is_the_same_on_dask(tmp_path, monkeypatch):
    distributed = pytest.importorskip("distributed")
    source = busy(Cluster(2, ["on-demand"])).write(tmp_path)
    local = files_of(source, tmp_path / "local", ["zone"])
    monkeypatch.setattr(runs, "_SMALL", 0)
    with distributed.LocalCluster(
        n_workers=1, threads_per_worker=1, host="127.0.0.1", dashboard_address="127.0.0.1:0"
    ) as cluster:
        assert files_of(source, tmp_path / "dask", ["zone"], DaskExecutor(cluster.scheduler_address)) == local


@needs_fork
def test_a_cluster_settles_once_and_not_at_all_for_stored_runs(tmp_path, monkeypatch):
    starts, start = [], Assembly.start
    monkeypatch.setattr(Assembly, "start", lambda assembly: starts.append(start(assembly)))
    source = Cluster(2).deployment("web", 2).write(tmp_path)
    first, second = (files_of(source, tmp_path / "out", ["node", "upgrade"]) for _ in range(2))
    assert (len(starts), len(first[0].drills), second) == (1, 3, first)


@needs_fork
def test_drills_run_from_the_start_if_no_process_can_be_made(tmp_path, monkeypatch):
    def refuse():
        raise BlockingIOError

    source = Cluster().deployment("web", 1).write(tmp_path)
    forked = files_of(source, tmp_path / "forked", ["node"])
    monkeypatch.setattr(os, "fork", refuse)
    assert files_of(source, tmp_path / "afresh", ["node"]) == forked


@needs_fork
@pytest.mark.parametrize("error", [WorkerLostError, MemoryError])
def test_a_fork_that_fails_raises_in_its_parent(tmp_path, monkeypatch, error):
    def fail(*_, **__):
        if error is WorkerLostError:
            os.kill(os.getpid(), signal.SIGKILL)
        raise error

    monkeypatch.setattr(forks, "run_cell", fail)
    with pytest.raises(error):
        files_of(Cluster().deployment("web", 1).write(tmp_path), tmp_path / "out", ["node"])


@needs_fork
def test_an_error_that_cannot_be_pickled_does_not_pass_for_a_lack_of_memory(tmp_path, monkeypatch):
    def fail(*_, **__):
        raise ValueError("broken", lambda: None)

    monkeypatch.setattr(forks, "run_cell", fail)
    with pytest.raises(RuntimeError, match=r"ValueError.*broken"):
        files_of(Cluster().deployment("web", 1).write(tmp_path), tmp_path / "out", ["node"])


@needs_fork
def test_a_fork_writes_to_no_stream_of_its_parent(tmp_path, monkeypatch, capfd):
    run_cell = forks.run_cell

    def noisy(*arguments, **options):
        sys.stderr.write("a warning")
        return run_cell(*arguments, **options)

    with monkeypatch.context() as patch:
        patch.setattr(forks, "run_cell", noisy)
        patch.setattr(sys, "stderr", StringIO())
        files_of(Cluster(1).deployment("web", 1).write(tmp_path), tmp_path / "out", ["node"])
    assert "a warning" in capfd.readouterr().err


@needs_fork
@pytest.mark.slow
@pytest.mark.parametrize(
    ("times_own_size", "fate", "settlings"), [(4, "fits", 1), (1.5, "fits", 4), (4, "grows", 3), (4, "is killed", 3)]
)
def test_drills_do_without_forks_that_exceed_the_memory_limit(tmp_path, monkeypatch, times_own_size, fate, settlings):
    source = Cluster(2).deployment("web", 2).write(tmp_path)
    unlimited = files_of(source, tmp_path / "unlimited", ["node"])
    size, run_cell, starts, start = forks._data_bytes(), forks.run_cell, [], Assembly.start

    def in_fork(loaded, *arguments, **options):
        if loaded.spec.faults and fate == "grows":
            # This would fit the limit if the parent did not count.
            bytes(int(2.7 * size))
        if loaded.spec.faults and fate == "is killed":
            os.kill(os.getpid(), signal.SIGKILL)
        return run_cell(loaded, *arguments, **options)

    monkeypatch.setattr(forks, "run_cell", in_fork)
    monkeypatch.setattr(Assembly, "start", lambda assembly: starts.append(start(assembly)))
    assert files_of(source, tmp_path / "limited", ["node"], memory=int(times_own_size * size)) == unlimited
    assert len(starts) == settlings


def test_traffic_that_is_added_to_a_drill_equals_traffic_that_was_known_from_the_start(tmp_path):
    demand = [{"name": "web", "target": WEB, "series": {"constant": {"value": 1}}, "usage": {}}, JOBS]
    spec = {"duration": "15m", "demand": demand, "faults": [{"at": "200s", "traffic": {"factor": 3, "ramp": "100s"}}]}
    known, added = (
        run(load_simulation(Cluster().deployment("web", 4).write(tmp_path, **spec, drill=drill)), sink=NullSink())
        for drill in (None, {"until": "Duration"})
    )
    assert added.services == known.services
    assert added.services[0].offered == pytest.approx(200 + 200 + 3 * 600)


@pytest.mark.slow
def test_a_drill_can_stop_between_any_two_events(tmp_path):
    """Pods of the last sample may be gone by then."""
    faults = [{"at": "1m", "zoneLost": {"zone": "b"}}]
    loaded = load_simulation(busy(Cluster(3, ["on-demand"])).write(tmp_path, drill={}, faults=faults, settle="30s"))

    def stopped_after(events):
        asked = count()
        return run(loaded, stop=lambda: next(asked) >= events, sink=NullSink())

    for events in Random(0).sample(range(70), 40):
        assert stopped_after(events).stopped == "interrupted"
