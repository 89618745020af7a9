"""`plan --quick` ends with a small run where that decides, and otherwise runs the whole cluster and says why."""

import json
from copy import deepcopy

import pytest
import yaml

from benchmarks.typical_cluster import TypicalCluster
from benchmarks.typical_plan import served
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.fitting import Settings, Signal, fit, preparing
from stowplan_autoscaling.questions.plan.small_run.reach import reach_of
from stowplan_operator.planning import Inputs, quick
from stowplan_operator.sources.recording import Contents, write_recording
from stowplan_operator.sources.snapshot.writing import SnapshotResult
from support.before_replay import ending_before_replay
from support.commands import invoke
from support.drill_clusters import Cluster
from support.eks_dump import stored, workload
from support.few_services import few_services
from support.small_run_trial import LEAST_DECIDED, ask
from support.varied_clusters import cluster_named

SERVICE, WEB = "team-3/app-009", "team-2/app-001"
FEW = "few services"


def run_plan(folder, *options, shape="small pods", code=0):
    """Plan on a varied cluster, or on FEW, and return the result of the command."""
    cluster, history = few_services("app-006", "app-009", "app-013") if shape == FEW else cluster_named(shape)
    contents = Contents(
        taken=history.end, objects=cluster.objects, listing=SnapshotResult(), histories=[history], usage=None,
        is_generated=True,
    )  # fmt: skip
    with (folder / "day.stowplan").open("wb") as file:
        write_recording(contents, file)
    (folder / "types.csv").write_bytes(cluster.catalog)
    inputs = "--snapshot", folder / "day.stowplan", "--catalog", folder / "types.csv"
    return invoke("plan", *inputs, "--results", folder / "out", "-j1", *options, code=code)


def stored_comparison(folder):
    return json.loads((folder / "out/comparison.json").read_text())


@pytest.fixture
def plan(tmp_path):
    """Return a function that plans on a small cluster, and returns the output and the comparison."""

    def run(*options, **more):
        return run_plan(tmp_path, *options, **more), stored_comparison(tmp_path)

    return run


def scope_of(folder, *options, shape):
    """Return whether --quick needs the whole cluster, and why. The whole cluster does not run."""
    with ending_before_replay() as reasons:
        run_plan(folder, "--quick", *options, "--no-report", "--seeds=1", shape=shape)
    return {"isWholeCluster": True, "reason": reasons[0]} if reasons else stored_comparison(folder)["scope"]


def added_cost(comparison):
    before, after = (candidate["metrics"]["costPerMonth"]["median"] for candidate in comparison["candidates"])
    return after - before


def on_one_line(text):
    return " ".join(text.split())


@pytest.mark.slow
def test_a_small_run_names_its_workloads_and_leaves_out_what_did_not_run(plan, tmp_path):
    result, comparison = plan("--quick", f"--set=deploy/{SERVICE}:replicas=4")
    assert comparison["scope"] == {
        "isReplayed": True,
        "isWholeCluster": False,
        "workloads": [f"Deployment {SERVICE}"],
        "reason": "",
    }
    assert comparison["seeds"] == [0]
    assert f"Only {SERVICE} ran" in on_one_line(result.stdout)
    metrics = comparison["candidates"][1]["metrics"]
    assert [name for name in metrics if name.startswith(("replicaHours.", "node", "requested", "evictions"))] == [
        "nodeLossRisk",
        f"replicaHours.{SERVICE}",
    ]
    recorded = 14 * 0.384
    assert comparison["candidates"][0]["metrics"]["costPerMonth"]["median"] == pytest.approx(730 * recorded, rel=0.01)
    page = (tmp_path / "out/report.html").read_text()
    assert 'id="time"' in page
    assert 'id="packing"' not in page
    assert not (tmp_path / "out/runs").exists()
    assert "demand" not in (tmp_path / "out/simulation.yaml").read_text()


@pytest.mark.slow
def test_a_small_run_states_no_wait_for_a_node(plan):
    _, comparison = plan("--quick", f"--set=hpa/{WEB}:spec.behavior.scaleUp.stabilizationWindowSeconds=120")
    assert not comparison["scope"]["isWholeCluster"]
    assert comparison["candidates"][1]["wait"]["after"]["node"] is None


@pytest.mark.slow
@pytest.mark.shares_runs
def test_both_scopes_fail_a_cost_gate_and_the_whole_run_shows_the_small_one_first(plan):
    options = f"--set=deploy/{SERVICE}:replicas=4", "--max-cost-increase=1", "--no-report", "--seeds=1"
    _, small = plan("--quick", *options, code=3)
    result, whole = plan(*options, code=3)
    assert added_cost(small) == pytest.approx(added_cost(whole), rel=0.25)
    assert whole["scope"] == {"isReplayed": True, "isWholeCluster": True, "workloads": [], "reason": ""}
    assert "nodeHours" in whole["candidates"][1]["metrics"]
    assert "No harm found. Costs " in result.stderr.partition("--quick would stop at it")[2]
    assert "--quick would stop at it" in result.stderr
    assert "Only" not in result.stdout


@pytest.mark.slow
def test_no_hint_promises_that_quick_would_stop_where_it_would_go_on(tmp_path):
    with ending_before_replay() as reasons:
        result = run_plan(tmp_path, f"--set=deploy/{SERVICE}:replicas=4", "--fail-on=inconclusive", "--seeds=1")
    assert reasons == ["only it can tell whether the result is inconclusive"]
    assert "--quick would stop" not in result.stderr


@pytest.mark.slow
def test_harm_ends_the_question(plan):
    lower = f"--set=deploy/{SERVICE}:memory@app=10Mi", f"--set=deploy/{SERVICE}:memoryLimit@app=10Mi"
    _, comparison = plan("--quick", *lower, "--fail-on=harm", "--no-report", "--details", code=3)
    assert not comparison["scope"]["isWholeCluster"]
    assert comparison["seeds"] == [0, 1]
    [limit] = next(found["edits"] for found in comparison["candidates"][1]["findings"] if found["edits"])
    fix = f"--set=deploy/{SERVICE}:{limit['key']}={limit['value']}"
    plan("--quick", fix, "--fail-on=harm,not-evaluated", "--no-report", "--seeds=1")


@pytest.mark.slow
@pytest.mark.shares_runs
def test_a_doubt_about_the_price_does_not_delay_the_answer_about_harm(plan):
    result, comparison = plan("--quick", f"--set=hpa/{WEB}:target=35", "--no-report", "--seeds=1")
    assert "The cost needs the whole replay." in on_one_line(result.stderr)
    assert "Next: let the whole replay finish" in result.stderr
    assert "would stop at it" not in result.stderr
    assert "move by more than 5%" in comparison["scope"]["reason"]
    assert added_cost(comparison) > 0


@pytest.mark.slow
def test_the_replay_and_the_short_run_of_today_share_one_load_of_the_snapshot(plan, monkeypatch):
    calls, load = [], preparing.load_snapshot
    monkeypatch.setattr(preparing, "load_snapshot", lambda *arguments: calls.append(arguments) or load(*arguments))
    monkeypatch.setattr("stowplan_operator.planning.inquiry._LONG_REPLAY", 0)
    result, _ = plan("--details", "--no-report", "--seeds=1", shape=FEW)
    assert "simulating some minutes of today's state" in result.stderr
    assert len(calls) == 1


@pytest.mark.slow
def test_without_a_change_quick_needs_no_replay(plan):
    _, comparison = plan("--quick", "--no-report")
    assert not comparison["scope"]["isReplayed"]


@pytest.mark.slow
@pytest.mark.shares_runs
@pytest.mark.parametrize(
    ("shape", "options", "reason"),
    [
        (FEW, ["--set=nodepool/general:consolidateAfter=5m"], "can affect other pods"),
        ("small pods", [f"--set=deploy/{SERVICE}:replicas=1"], "without a spare replica"),
        ("small pods", [f"--set=deploy/{SERVICE}:replicas=4", "--fail-on=inconclusive"], "only it can tell"),
        (FEW, [f"--set=deploy/{SERVICE}:replicas=4", "--no-prometheus"], "no history"),
    ],
)
def test_the_whole_cluster_runs_where_it_matters_and_the_answer_says_why(plan, shape, options, reason):
    result, comparison = plan("--quick", *options, "--no-report", "--seeds=1", shape=shape)
    assert comparison["scope"]["isWholeCluster"]
    assert reason in comparison["scope"]["reason"]
    assert f"The whole cluster ran, because {comparison['scope']['reason']}." in on_one_line(result.stdout)
    assert "nodeHours" in comparison["candidates"][1]["metrics"]


@pytest.mark.slow
@pytest.mark.parametrize(
    ("shape", "options", "reason"),
    [
        ("overcommitted memory", ["--set=deploy/team-3/app-012:replicas=10"], "team-4/cache uses more memory"),
        ("limit of cores", ["--set=deploy/team-5/app-008:replicas=6"], "may not fit the room"),
        ("steady small pods", ["--set=deploy/team-2/app-007:replicas=16"], "rarely scales up or down"),
        (
            "steady small pods",
            ["--set=deploy/team-2/app-007:replicas=18", "--max-cost-increase=100"],
            "the gate allows",
        ),
        ("steady small pods", ["--set=deploy/team-2/app-007:replicas=18", "--max-cost-increase=700"], ""),
        ("small pods", ["--set=deploy/app-010:cpu=-15%"], "too small for another pod"),
        (
            "steady small pods",
            ["--set=deploy/app-010:memory=+10%", "--set=deploy/app-010:memoryLimit=+10%", "--max-cost-increase=5"],
            "the gate allows",
        ),
        ("tight packing", ["--set=deploy/app-001:load=1.1x"], ""),
        ("group at its minimum", ["--set=deploy/app-010:cpu=+10%"], ""),
    ],
)
def test_a_small_run_declines_only_where_it_cannot_know(tmp_path, shape, options, reason):
    scope = scope_of(tmp_path, *options, shape=shape)
    assert reason in scope["reason"]
    assert scope["isWholeCluster"] == bool(reason), scope


@pytest.mark.slow
@pytest.mark.parametrize(("limit", "is_whole"), [(100, True), (700, False)])
def test_a_gap_that_a_reviewer_may_accept_does_not_decide_the_cost_gate(tmp_path, monkeypatch, limit, is_whole):
    statuses_of = quick.statuses_of
    monkeypatch.setattr(quick, "statuses_of", lambda report: [*statuses_of(report), "not evaluated"])
    gate = "--fail-on=harm,not-evaluated", f"--max-cost-increase={limit}"
    change = "--set=deploy/team-2/app-007:replicas=18"
    assert scope_of(tmp_path, change, *gate, shape="steady small pods")["isWholeCluster"] == is_whole


@pytest.mark.slow
def test_among_many_nodes_a_price_of_under_half_a_node_needs_no_whole_run(plan):
    """Among the 14 nodes of "small pods", the same edit does need one."""
    result, comparison = plan("--quick", "--set=deploy/app-010:cpu=-15%", "--no-report", shape="sixty nodes")
    assert not comparison["scope"]["isWholeCluster"]
    assert result.stdout.startswith("No harm found. May save")
    assert -140 < added_cost(comparison) < 0
    assert "may add or remove no node" in on_one_line(result.stdout)


@pytest.mark.slow
def test_harm_outside_a_fluid_pool_fails_the_gate_without_a_price(plan):
    lower = "--set=deploy/app-010:memory@app=10Mi", "--set=deploy/app-010:memoryLimit@app=10Mi"
    result, comparison = plan("--quick", *lower, "--fail-on=harm", "--details", shape="tight packing", code=3)
    assert "costPerMonth" not in comparison["candidates"][1]["metrics"]
    assert "shows the harm but not the cost" in on_one_line(result.stdout)


@pytest.mark.slow
def test_a_new_workload_does_not_fail_the_gate_for_the_lack_of_a_backtest(plan, tmp_path):
    new = stored("Deployment", "new", workload("Deployment", "new", 3)["spec"], namespace="team-0")
    new["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "50m", "memory": "64Mi"}}
    (tmp_path / "new.json").write_text(json.dumps(new))
    options = "-f", tmp_path / "new.json", "--fail-on=no-backtest", "--no-report", "--seeds=1"
    _, comparison = plan("--quick", *options, shape="roomy fixed nodes")
    assert "asks for a backtest" in comparison["scope"]["reason"]


@pytest.mark.slow
def test_prometheus_is_asked_only_about_the_pods_of_the_change_and_that_history_is_not_kept(tmp_path):
    cluster = TypicalCluster(scale=0.1, from_hour=9, hours=0.25, seed=0, cores="8")
    (tmp_path / "types.csv").write_bytes(cluster.catalog)
    with served(cluster, tmp_path) as (url, source):
        change = "--set=hpa/team-00/web-001:max=40", "--catalog", tmp_path / "types.csv"
        invoke("plan", "--quick", *source, *change, "--results", tmp_path / "out", "-j1", "--no-report", "--seeds=1")
        sources = Inputs(snapshot="cluster.json", prometheus_url=url, history=900, end=cluster.end).connect()
        whole, narrow = (sources.read_history(namespaces=namespaces) for namespaces in ((), ("team-00",)))
    assert not json.loads((tmp_path / "out/comparison.json").read_text())["scope"]["isWholeCluster"]
    assert not list((tmp_path / "out").glob("*.stowplan"))
    assert {series.label("namespace") for series in narrow.of(Signal.LARGEST_MEMORY)} == {"team-00"}

    def fitted(history):
        spec = yaml.safe_load(
            fit(cluster.objects, history, None, Settings(catalog=cluster.catalog))["simulation.yaml"]
        )["spec"]
        return spec["demand"], spec["recording"]["replayed"], spec["recording"]["warnings"]

    demand, *coverage = fitted(whole)
    assert fitted(narrow) == ([entry for entry in demand if entry["target"]["namespace"] == "team-00"], *coverage)


def anti_affinity(app):
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": app}}}
    return {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}


def test_the_reach_follows_budgets_and_hard_placement_rules_in_both_directions(tmp_path):
    cluster = Cluster(4).deployment("web", 2).deployment("api", 2).deployment("other", 2)
    cluster.deployment("shy", 1, affinity=anti_affinity("api"))
    both = {"matchExpressions": [{"key": "app", "operator": "In", "values": ["web", "api"]}]}
    cluster.add(stored("PodDisruptionBudget", "both", {"selector": both, "maxUnavailable": 1}))
    shared = deepcopy(cluster)
    shared.add(stored("ResourceQuota", "team", {"hard": {"pods": "20"}}))

    def reach(of, name):
        side = Placement(plan_of(of.write(tmp_path, candidates=[{"name": "today"}])).first)
        return {found.removeprefix("Deployment shop/") for found in reach_of([f"Deployment shop/{name}"], [side])}

    assert reach(cluster, "web") == reach(cluster, "shy") == {"web", "api", "shy"}
    assert reach(cluster, "other") == {"other"}
    assert reach(shared, "other") == {"web", "api", "shy", "other"}


@pytest.mark.slow
@pytest.mark.further_case
def test_a_small_run_decides_its_share_and_passes_no_gate_that_the_nodes_fail(tmp_path):
    """`make test-small-run` asks 200 such cases. These are of the clusters that run fastest."""
    results = [ask(case, tmp_path) for case in (12, 15, 22, 35, 42, 51, 72, 114)]
    assert [result for result in results if result.faults] == []
    assert sum(not result.reason for result in results) >= LEAST_DECIDED * len(results)
