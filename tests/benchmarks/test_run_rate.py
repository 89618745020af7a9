"""The benchmark of whole simulations: its document, its verdicts, and that it runs."""

from __future__ import annotations

import json
from pathlib import Path

import pytest

from benchmarks.run_features import FEATURES
from benchmarks.run_rate import SIZES, Size, main, measure, ratios, simulation, write
from benchmarks.run_turns import Cost, export
from stowplan_autoscaling.loading.load import parse_simulation

SMALL = Size(services=2, pods=6, cores=(0.5, 1.0), initial=1, period=120)


def test_the_documents_are_valid_and_as_large_as_they_say() -> None:
    """300 services of 100 pods at the peak: 0.53 cores at 60 % are 31.8 requests of 10 ms a second."""
    small, large = (parse_simulation(simulation(SIZES[name])).spec for name in "ab")
    assert (len(small.demand), len(large.demand)) == (50, 300)
    series = large.demand[0].series
    assert series is not None
    assert series.diurnal is not None
    assert series.diurnal.high == 3180


def test_time_and_memory_each_have_a_verdict() -> None:
    before = Cost(seconds=10, engine=8, memory=100)
    line = ratios(Cost(seconds=7, engine=4, memory=111), before, "abc", 0.7)
    assert line.endswith("CPU time 0.70, without start-up 0.50, memory 1.11 (target 0.70 reached, memory 1.10 missed)")
    assert "0.70 missed, memory 1.10 reached" in ratios(Cost(seconds=7.1, engine=4, memory=110), before, "abc", 0.7)
    assert "target" not in ratios(before, before, "abc", None)


def test_a_commit_that_git_does_not_have_is_named(capsys: pytest.CaptureFixture[str]) -> None:
    assert main(["--against", "no-such-commit"]) == 1
    assert "git does not have commit no-such-commit" in capsys.readouterr().err


@pytest.mark.slow
def test_the_ratio_is_to_a_tree_from_git(tmp_path: Path, capsys: pytest.CaptureFixture[str]) -> None:
    """HEAD, since a shallow clone has no other commit. Twenty minutes are three turns."""
    if export("HEAD", tmp_path / "tree") is None:
        pytest.skip("this is no git clone")
    assert main(["--size", "constant", "--scale", "0.1", "--hours", "0.34", "--against", "HEAD"]) == 0
    run, comparison = capsys.readouterr().out.splitlines()
    assert run.startswith("constant: 0.34 h, 13 pods and 1 nodes")
    assert comparison.startswith("  ratio to HEAD")


@pytest.mark.slow
@pytest.mark.parametrize("without", ["cluster-autoscaler", "spread"])
def test_a_small_cluster_runs_with_all_features(tmp_path: Path, without: str) -> None:
    """Nothing of what they add is refused or passed over with a warning; but these two do not go together."""
    measure(write(SMALL, tmp_path, [each for each in FEATURES if each != without]), 0.1, tmp_path)
    summary = json.loads((tmp_path / "results/summary.json").read_text())
    assert (summary["warnings"], len(summary["objectives"])) == ([], 1)


@pytest.mark.slow
def test_a_small_cluster_runs(tmp_path: Path) -> None:
    """Two services from midnight, when their load is lowest; the HPAs sync every 15 s for six minutes."""
    (found,) = measure(write(SMALL, tmp_path), 0.1, tmp_path)
    assert found.syncs == pytest.approx(2 * 24, abs=2)
    assert found.pods >= 2 * 2
    assert found.nodes >= 1
    assert found.bindings <= found.attempts
    assert found.cost.seconds > found.cost.engine > 0
    assert found.unready == 0
