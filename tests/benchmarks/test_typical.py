"""The shortcuts that make a typical cluster quick change no decision, and its benchmark runs."""

from pathlib import Path

import msgspec
import numpy as np
import pytest
import yaml

from benchmarks.typical_cluster import TypicalCluster
from benchmarks.typical_history import needed_nodes, write_simulation
from benchmarks.typical_plan import main
from stowplan_autoscaling.cosim.engine.autoscalers.readers import Readers
from stowplan_autoscaling.cosim.engine.load.engine import LoadEngine
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.report.curves import read_series
from stowplan_autoscaling.questions.runs.executors.cell import run_cell
from stowplan_autoscaling.questions.runs.measuring import read_measures
from stowplan_autoscaling.results import ServiceSample, WorkloadSample, read_summary
from stowplan_autoscaling.supply.karpenter.budget_limits import BudgetLimits
from stowplan_autoscaling.supply.karpenter.disruption.simulation import Scene
from support.prometheus import program


def troubled(seed, folder):
    """A small typical cluster in which three workloads outgrow their nodes' CPU, a CPU limit and a memory limit."""
    cluster = TypicalCluster(scale=0.06, from_hour=8, hours=0.4, seed=seed, cores="2,4,8")
    source = write_simulation(cluster, folder)
    document = yaml.safe_load(Path(source).read_text())
    demands = {each["target"]["name"]: each for each in document["spec"]["demand"] if "target" in each}
    for has_limit in (False, True):
        hungry = next(each.name for each in cluster.workloads if each.has_limit == has_limit)
        demands[hungry]["series"]["spikes"] = [{"at": "7m10s", "duration": "100s", "height": 40}]
    growth = [{"at": "0s", "value": 2**26}, {"at": "12m", "value": 2**32}, {"at": "13m", "value": 2**26}]
    demands["db-000"]["usage"]["memorySeries"] = {"steps": {"points": growth}}
    return source, document


@pytest.mark.slow
@pytest.mark.parametrize("seed", [1, pytest.param(2, marks=pytest.mark.exhaustive)])
def test_pods_nodes_and_events_are_the_same_with_and_without_shortcuts(seed, tmp_path, monkeypatch):
    """So are the figures of a comparison, and the replica counts that the report draws."""
    source, document = troubled(seed, tmp_path / "simulation")
    quick, plain = tmp_path / "quick", tmp_path / "plain"
    document["spec"]["sampling"] = {"fullPeriod": "5m"}
    assert run_cell(load_simulation(source, document=document), str(quick)).state == "complete"
    del document["spec"]["sampling"]
    monkeypatch.setattr(Scene, "are_hopeless", lambda _, lots, now: [False] * len(lots))
    monkeypatch.setattr(Scene, "lacks_hosts", lambda *_: False)
    monkeypatch.setattr(BudgetLimits, "may_block_any", lambda *_, fully: True)
    monkeypatch.setattr(Readers, "may_read", lambda *_: True)
    monkeypatch.setattr(LoadEngine, "_spare", lambda *_: 0.0)
    monkeypatch.setattr(Scene, "replacements", lambda scene, *_: scene.catalogue.templates)
    assert run_cell(load_simulation(source, document=document), str(plain)).state == "complete"

    for name in ("pods.csv", "nodes.csv", "events.jsonl", "supply.csv", "series/autoscalers.csv"):
        assert (quick / name).read_bytes() == (plain / name).read_bytes(), name
    quick_rows, plain_rows = (
        np.genfromtxt(folder / "series/cluster.csv", delimiter=",", names=True) for folder in (quick, plain)
    )
    for column in plain_rows.dtype.names:
        # Usage that is computed ahead may round to another microcore.
        tolerance = 2e-6 if column == "cpu_used" else 0
        np.testing.assert_allclose(quick_rows[column], plain_rows[column], rtol=0, atol=tolerance, err_msg=column)
    ours, theirs = read_summary(str(quick)), read_summary(str(plain))
    assert ours.contention.oom_kills > 0
    assert ours.contention.throttled_core_seconds > 0
    assert sum(each.failed > 100 for each in ours.services) >= 2
    assert sum(pool.ended for pool in ours.pools) > 0
    assert ours.findings == theirs.findings
    for one, other in zip(ours.workloads, theirs.workloads, strict=True):
        assert one.curve == pytest.approx(other.curve, abs=2e-6)
        assert msgspec.structs.replace(one, curve=()) == msgspec.structs.replace(other, curve=())
    assert read_measures(str(quick)).values == pytest.approx(read_measures(str(plain)).values, abs=2e-6)
    for kind, key, column in ((WorkloadSample, "workload", "ready"), (ServiceSample, "demand", "failed")):
        one, other = (
            read_series(each, kind, key, {column: "mean"}, ours.duration, since_before=kind is ServiceSample)
            for each in (quick, plain)
        )
        np.testing.assert_allclose(one.columns[column], other.columns[column], atol=2e-6)
    for name in ("series/workloads.csv", "series/services.csv"):
        assert (quick / name).stat().st_size < (plain / name).stat().st_size / 3


@pytest.mark.slow
def test_a_second_push_reuses_the_runs_of_the_unchanged_cluster(tmp_path, capsys, monkeypatch):
    """The benchmark itself, under the Cluster Autoscaler. The first push has printed figures before its verdict."""
    program("promtool")
    monkeypatch.delenv("STOWPLAN_DATA", raising=False)
    small = ["--scale", "0.04", "--from-hour", "8", "--hours", "0.2", "--autoscaler", "cluster-autoscaler"]
    small += ["--only", "plan", "--only", "second-plan"]
    assert (
        main([*small, "--baseline", "none", "--keep", str(tmp_path), "--", "--seeds", "2", "-j", "1", "--no-report"])
        == 0
    )
    lines = capsys.readouterr().out.splitlines()
    rows = [line.split(" | ") for line in lines[-2:]]
    assert [row[0] for row in rows] == ["| typical: a whole plan", "| typical: a whole second plan"]
    assert all(float(row[1]) > 0 and float(row[4]) > 0 for row in rows)
    log = (tmp_path / "ours/plan.log").read_text()
    assert log.index("a month at today's") < log.index("reusing the load")
    assert "reusing 2 of 4 runs, with the same input: current\n" in log
    assert log.index("proposed (seed 0): finished") < log.index("so far, 1 of 2 seeds: proposed against current: ")
    assert log.index("Harm and coverage are not judged yet") < log.index("proposed (seed 1): finished")


def test_the_recorded_nodes_follow_the_load():
    cluster = TypicalCluster(scale=0.3, from_hour=3, hours=12)
    night, day = needed_nodes(cluster, np.array([cluster.start, cluster.end]))
    assert len(cluster.nodes) == night < day


def test_the_last_bit_of_a_sum_from_prometheus_changes_no_file():
    """The same query gave 0.93867 in one push and 0.93868 in the next, which made the runs of the first useless."""
    files = []
    for error in (-1e-15, 1e-15):
        out = Output()
        out.series("cpu", np.array([0.0, 60.0]), np.array([1.0, 0.938675 + error]))
        files.append(out.files)
    assert files[0] == files[1] != {}


def test_a_commit_that_git_does_not_have_is_named(capsys):
    assert main(["--scale", "0.02", "--against", "no-such-commit"]) == 1
    assert "git does not have commit no-such-commit" in capsys.readouterr().err
