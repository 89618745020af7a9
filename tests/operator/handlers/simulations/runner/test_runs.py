"""One run: its verdict, its limits, and what it may not read."""

import asyncio
import json
import os
import sys
import weakref
from copy import deepcopy
from pathlib import Path

import msgspec
import pytest
import yaml

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.results.backtest import Backtest, BacktestFigure
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.plan import comparing
from stowplan_autoscaling.questions.runs.executors import runner
from stowplan_operator.handlers.simulations import child
from stowplan_operator.handlers.simulations.child import run_child
from stowplan_operator.handlers.simulations.runner import running
from stowplan_operator.handlers.simulations.runner.files import OwnFiles
from stowplan_operator.handlers.simulations.runner.messages import Live, Request, RunError, Trial
from stowplan_operator.handlers.simulations.runner.progress import Tracker
from stowplan_operator.planning.simulation_sources import WrittenSources

pytestmark = pytest.mark.slow

PACK = {
    "schedulerName": "packer",
    "scoringStrategy": {"type": "MostAllocated"},
    "plugins": {"score": {"disabled": [{"name": "PodTopologySpread"}, {"name": "NodeResourcesBalancedAllocation"}]}},
}
DEFAULT = {"schedulerName": "packer"}


@pytest.fixture
def scenario(repository):
    return yaml.safe_load((repository / "examples/gate/scenario.yaml").read_text())["spec"]


def stand_in_for_the_cluster(monkeypatch, spec, on_read=lambda: None):
    def sources(name, _spec, _live, folder, third_party, gated, _prices):
        on_read()
        paths = {"files": OwnFiles(), "results": str(folder / "results")}
        return WrittenSources(name=name, spec=spec, third_party=third_party, gated=gated, **paths)

    monkeypatch.setattr("stowplan_operator.handlers.simulations.runner.live.live_sources", sources)


@pytest.fixture
def run(tmp_path, monkeypatch):
    """In this process, and without the page."""
    monkeypatch.setattr(running, "_with_page", lambda outcome, *_: outcome)

    def run(spec, current=None, proposed=None, require="NoWorse"):
        trial = proposed and Trial(current=current, proposed=proposed, require=require, max_backtest_error_percent=25)
        (tmp_path / "run").mkdir()
        try:
            return running.run_request(
                Request(name="x", spec=spec, seconds=60, memory=0, trial=trial), tmp_path / "run"
            )
        except RunError as error:
            return error.outcome

    return run


@pytest.mark.parametrize(
    ("current", "proposed", "require", "goals", "verdict"),
    [
        (PACK, PACK, "NoWorse", None, "Passed"),
        # What the new spec leaves out must not be inherited from the old one.
        (PACK, DEFAULT, "NoWorse", None, "Failed"),
        (PACK, DEFAULT, "NoWorse", [], "Failed"),
        (PACK, DEFAULT, "NoWorse", [{"metric": "cost", "tolerance": "100%"}], "Passed"),
        (PACK, DEFAULT, "WithinLimits", None, "Passed"),
        # The current profile keeps the limit, which says nothing about the proposed one.
        (PACK, DEFAULT, "WithinLimits", [{"metric": "nodes.mean", "limit": 3}], "Failed"),
        (DEFAULT, PACK, "NoWorse", [{"metric": "nodes.mean", "limit": 1}], "Failed"),
    ],
)
def test_a_gate_judges_the_proposed_profile(run, scenario, current, proposed, require, goals, verdict):
    spec = scenario if goals is None else {**scenario, "goals": goals}
    assert run(spec, current, proposed, require).verdict == verdict


def test_a_poor_backtest_passes_nothing(run, scenario, monkeypatch):
    nodes = BacktestFigure(name="nodeHours", title="node-hours", unit="h", recorded=10, predicted=7, error=-0.3)
    backtest = Backtest(start="", duration=600, totals=(nodes,), workloads=(), curves=())
    monkeypatch.setattr("stowplan_autoscaling.questions.plan.comparing.backtest_of", lambda *_: backtest)
    outcome = run(scenario, PACK, PACK)
    assert (outcome.verdict, outcome.backtest_error_percent) == ("Failed", 30)
    assert "maxBacktestErrorPercent" in outcome.message


@pytest.mark.parametrize(
    ("current", "proposed", "goals", "verdict"),
    [
        (PACK, DEFAULT, [{"metric": "cost"}], "Failed"),
        (PACK, DEFAULT, [], "Failed"),
        (DEFAULT, PACK, [{"metric": "cost"}], "Passed"),
    ],
)
def test_a_loss_within_the_backtest_error_fails(scenario, tmp_path, monkeypatch, current, proposed, goals, verdict):
    """Otherwise the gate would get more lenient as the backtest gets worse."""
    nodes = BacktestFigure(name="nodeHours", title="node-hours", unit="h", recorded=10, predicted=19, error=0.9)
    backtest = Backtest(start="", duration=600, totals=(nodes,), workloads=(), curves=())
    monkeypatch.setattr("stowplan_autoscaling.questions.plan.comparing.backtest_of", lambda *_: backtest)
    monkeypatch.setattr(running, "_with_page", lambda outcome, *_: outcome)
    spec = {**scenario, "goals": goals, "recording": {"warnings": ["some history is missing"]}}
    trial = Trial(current=current, proposed=proposed, require="NoWorse", max_backtest_error_percent=95)
    outcome = running.run_request(Request(name="x", spec=spec, seconds=60, memory=0, trial=trial), tmp_path)
    assert outcome.verdict == verdict
    assert "inconclusive" in outcome.message.lower()
    assert [each for each in outcome.warnings if "history is missing" in each] == ["Some history is missing."]


def test_a_gate_that_finds_no_difference_says_so_without_listing_every_metric(scenario, tmp_path, monkeypatch):
    monkeypatch.setattr(running, "_with_page", lambda outcome, *_: outcome)
    trial = Trial(current=PACK, proposed=PACK, require="NoWorse", max_backtest_error_percent=95)
    outcome = running.run_request(Request(name="x", spec=scenario, seconds=60, memory=0, trial=trial), tmp_path)
    assert outcome.message.startswith("No difference")


@pytest.mark.parametrize(("allowed", "verdict"), [(False, "Failed"), (True, "Passed")])
def test_a_live_gate_needs_a_backtest_unless_the_profile_opts_out(scenario, tmp_path, monkeypatch, allowed, verdict):
    stand_in_for_the_cluster(monkeypatch, scenario)
    monkeypatch.setattr(running, "_with_page", lambda outcome, *_: outcome)
    trial = Trial(
        current=PACK, proposed=PACK, require="NoWorse", max_backtest_error_percent=5, allow_without_backtest=allowed
    )
    outcome = running.run_request(
        Request(name="x", spec=scenario, seconds=60, memory=0, live=Live(), trial=trial), tmp_path
    )
    assert outcome.verdict == verdict
    assert ("allowWithoutBacktest" in outcome.message) == (not allowed), outcome.message


def test_a_live_run_that_schedules_no_pod_passes_nothing(scenario, tmp_path, monkeypatch):
    stand_in_for_the_cluster(monkeypatch, {**scenario, "settle": "5m"})
    trial = Trial(current=PACK, proposed=PACK, require="NoWorse", max_backtest_error_percent=25)
    with pytest.raises(RunError, match="no pod was scheduled"):
        running.run_request(Request(name="x", spec=scenario, seconds=60, memory=0, live=Live(), trial=trial), tmp_path)


def test_the_pods_that_an_inline_scenario_places_while_it_settles_count(run, scenario):
    assert run({**scenario, "settle": "30s"}, PACK, DEFAULT).verdict == "Failed"


@pytest.mark.parametrize(("live", "settle"), [(None, "0s"), (None, "5m"), (Live(), "0s")])
def test_pods_of_other_schedulers_say_nothing_about_the_profile(scenario, tmp_path, monkeypatch, live, settle):
    scenario["settle"] = settle
    (idle,) = objects = scenario["workloads"]["objects"]
    objects.append(other := deepcopy(idle))
    idle["spec"]["replicas"], other["metadata"]["name"] = 0, "other"
    other["spec"]["selector"]["matchLabels"] = other["spec"]["template"]["metadata"]["labels"] = {"app": "other"}
    del other["spec"]["template"]["spec"]["schedulerName"]
    stand_in_for_the_cluster(monkeypatch, scenario)
    trial = Trial(current=PACK, proposed=DEFAULT, require="NoWorse", max_backtest_error_percent=25)
    with pytest.raises(RunError, match="no pod was scheduled"):
        running.run_request(Request(name="x", spec=scenario, seconds=60, memory=0, live=live, trial=trial), tmp_path)


def test_a_profile_that_no_workload_names_is_given_the_workloads(run, scenario):
    del scenario["workloads"]["objects"][0]["spec"]["template"]["spec"]["schedulerName"]
    assert run(scenario, PACK, DEFAULT).verdict == "Failed"


@pytest.mark.parametrize(
    ("change", "require", "text"),
    [({"workloads": {}}, "NoWorse", "no workload"), ({"goals": []}, "WithinLimits", "needs a goal with a limit")],
)
def test_a_scenario_that_would_pass_any_profile_is_refused(run, scenario, change, require, text):
    outcome = run({**scenario, **change}, PACK, DEFAULT, require)
    assert (outcome.reason, outcome.verdict) == ("Invalid", "")
    assert text in outcome.message


@pytest.mark.parametrize(
    "change",
    [
        lambda path: {"recording": {"file": path}},
        lambda path: {"candidates": [{"name": "a", "files": [path]}]},
        lambda path: {"candidates": [{"name": "a", "files": ["../*"]}]},
        lambda path: {"candidates": [{"name": "a", "spec": {"cluster": {"snapshot": path}}}]},
        lambda path: {"candidates": [{"name": "a", "spec": {"prices": {"file": path}}}]},
        lambda path: {"candidates": [{"name": "a", "spec": {"instanceTypesFile": path}}]},
        lambda path: {"candidates": [{"name": "a", "spec": {"schedulerProfiles": {"file": path}}}]},
    ],
)
def test_a_simulation_reads_no_file(run, scenario, tmp_path, change):
    (tmp_path / "token").write_text("kind: private-text\n")
    outcome = run({**scenario, **change(str(tmp_path / "token"))})
    assert outcome.reason == "Invalid"
    assert "a Simulation in a cluster has no files" in outcome.message
    assert "private-text" not in outcome.message


def test_a_simulation_calls_no_extender(run, scenario):
    configuration = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "extenders": [{"urlPrefix": "http://extender.invalid", "filterVerb": "filter"}],
    }
    outcome = run({**scenario, "schedulerProfiles": {"configuration": configuration}})
    assert outcome.reason in {"Invalid", "NotAllowed"}
    assert "extenders" in outcome.message


def test_the_command_line_ignores_how_the_operator_runs_it_but_not_a_live_source(scenario, tmp_path):
    def digest(**more):
        head = {"apiVersion": "stowplan.io/v1alpha1", "kind": "Simulation", "metadata": {"name": "x"}}
        (tmp_path / "x.json").write_text(json.dumps({**head, "spec": {**scenario, **more}}))
        return load_simulation(str(tmp_path / "x.json")).digest

    assert digest(run={"timeout": "1m"}, ttlSecondsAfterFinished=5) == digest()
    with pytest.raises(InputError, match=r"spec\.run\.live: .* use stowplan plan"):
        digest(run={"live": {}})


HUGE = {"cluster": {"nodeGroups": [{"name": "g", "count": 99_000, "capacity": {"cpu": "4", "memory": "8Gi"}}]}}


@pytest.mark.parametrize(
    ("change", "seconds", "disk", "text"),
    [
        ({"seeds": 1000}, 1, 1 << 30, "time limit of 1s"),
        (HUGE, 300, 1 << 30, "memory limit of 256Mi"),
        ({"seeds": 1000}, 300, 0, "wrote more than 0Mi"),
    ],
)
def test_a_run_over_a_limit_ends_and_leaves_nothing(scenario, tmp_path, monkeypatch, change, seconds, disk, text):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    request = Request(name="x", spec={**scenario, **change}, seconds=seconds, memory=256 << 20)
    try:
        outcome = asyncio.run(run_child(request, disk))
    except RunError as error:
        outcome = error.outcome
    assert outcome.reason == "LimitExceeded"
    assert text in outcome.message
    assert list(tmp_path.iterdir()) == []


@pytest.mark.parametrize(
    ("error", "reason"),
    [("MemoryError()", "LimitExceeded"), ("SystemError('error return without exception set')", "LimitExceeded"),
     ("KeyError('pod')", "RunFailed")],
)  # fmt: skip
def test_only_the_errors_of_a_full_memory_count_as_the_limit(scenario, tmp_path, monkeypatch, error, reason):
    (tmp_path / "failing_run.py").write_text(
        "from stowplan_operator.handlers.simulations.runner import __main__, running\n"
        f"def fail(*_): raise {error}\n"
        "running.run_request = fail\n"
        "__main__.main()\n"
    )
    monkeypatch.setenv("PYTHONPATH", str(tmp_path), prepend=os.pathsep)
    monkeypatch.setattr(child, "MODULE", "failing_run")
    try:
        outcome = asyncio.run(run_child(Request(name="x", spec=scenario, seconds=300, memory=1 << 30)))
    except RunError as raised:
        outcome = raised.outcome
    assert outcome.reason == reason


def test_the_directories_of_a_killed_operator_are_removed_and_those_of_a_running_one_stay(tmp_path, monkeypatch):
    monkeypatch.setattr("tempfile.tempdir", str(tmp_path))
    for name in ("stowplan-run-old", "mine"):
        (tmp_path / name / "results").mkdir(parents=True)
    (tmp_path / "stowplan-run-link").symlink_to(tmp_path / "mine")

    async def start_another_operator(request, folder, *_):
        await asyncio.to_thread(child.remove_abandoned_runs)
        return {path.name for path in tmp_path.iterdir()} ^ {Path(folder).name}

    monkeypatch.setattr(child, "_run", start_another_operator)
    assert asyncio.run(run_child(None)) == {"mine", "stowplan-run-link"}
    assert (tmp_path / "mine/results").exists()


@pytest.mark.parametrize(
    ("proposed", "decided_at", "seeds", "verdict"),
    [(DEFAULT, 2, 2, "Failed"), (DEFAULT, 9, 3, "Failed"), (PACK, 9, 1, "Passed")],
)
def test_a_failing_gate_adds_seeds_while_undecided(run, scenario, monkeypatch, proposed, decided_at, seeds, verdict):
    """The runs are real; only the number of seeds that the judge asks for is set here."""
    compare, counts = comparing.compare, []

    def undecided(plan, *arguments, **options):
        report = compare(plan, *arguments, **options)
        counts.append(len(report.seeds))
        return msgspec.structs.replace(report, needs_more_seeds=len(plan.seeds) < decided_at)

    monkeypatch.setattr(comparing, "compare", undecided)
    monkeypatch.setattr("stowplan_autoscaling.questions.judge.plan.MOST_SEEDS", 3)
    assert run({**scenario, "seeds": 1}, PACK, proposed).verdict == verdict
    assert counts == list(range(1, seeds + 1))


def test_an_error_names_the_place_in_the_resource_and_no_file(run, scenario):
    scenario["workloads"]["objects"][0]["spec"]["replicas"] = "many"
    assert run(scenario).message.startswith("spec.workloads.objects[0]: Deployment ")


@pytest.mark.parametrize(
    ("live", "is_old", "expected"),
    [
        (Live(token="rotated"), False, ["seed-1"]),
        (Live(), True, ["snapshot", "seed-0", "seed-1"]),
        (Live(labels={"cluster": "other"}), False, ["snapshot", "seed-0", "seed-1"]),
    ],
)
def test_only_the_same_recent_request_resumes_its_runs(scenario, tmp_path, monkeypatch, live, is_old, expected):
    work, run_cell = [], runner.run_cell

    def interrupted_once(loaded, folder, **options):
        work.append(Path(folder).name)
        if len(work) == 3:
            options["progress"] = sys.exit
        return run_cell(loaded, folder, **options)

    del scenario["workloads"]["objects"][0]["spec"]["template"]["spec"]["schedulerName"]
    stand_in_for_the_cluster(monkeypatch, scenario, lambda: work.append("snapshot"))
    monkeypatch.setattr(runner, "run_cell", interrupted_once)
    monkeypatch.setattr(running, "_with_page", lambda outcome, *_: outcome)
    request = Request(name="x", spec=scenario, seconds=3600, memory=0, live=Live())
    with pytest.raises(SystemExit):
        running.run_request(request, tmp_path)
    if is_old:
        os.utime(tmp_path / "request.sha256", (0, 0))
    assert running.run_request(msgspec.structs.replace(request, live=live), tmp_path).reason == "Completed"
    assert work[3:] == expected


def test_progress_is_reported_every_ten_seconds_and_a_finished_run_is_freed():
    class Cluster:
        def __init__(self):
            self.cycle = self

    lines, cluster = [], Cluster()
    tracker = Tracker(lines.append, iter([0, 5, 10]).__next__)
    tracker.step("zone", 2)
    alive = weakref.ref(cluster)
    del cluster
    tracker.progress("a", 1.0)
    tracker.progress("b", 0.5)
    assert (lines, alive()) == (["zone, 0/2 runs, 0%", "zone, 1/2 runs, 75%"], None)
