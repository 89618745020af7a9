"""`tune --quick` sizes from usage, runs only what scales, and leaves out what only the whole cluster could clear."""

import json
import re
from functools import cache
from pathlib import Path

import pytest
import yaml

from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.fitting import Settings, write_directory
from stowplan_autoscaling.questions.tune.checks import Harm
from stowplan_autoscaling.questions.tune.containers import csv_of
from stowplan_autoscaling.questions.tune.quick.saving import Saving
from stowplan_autoscaling.questions.tune.quick.search import QuickSearch
from stowplan_autoscaling.questions.tune.wording import NOT_PATCHED, notes
from stowplan_autoscaling.tuning import Budget, Rules
from stowplan_operator.planning import Tuning, tune
from stowplan_operator.planning.fitting import analyze_and_fit
from support.recorded_cluster import hpa
from support.simulations import write
from support.sweeps import EXHAUSTIVE
from support.tuning import Here, deployment, prepared, reported, searched, simulation, usage
from support.varied_clusters import SHAPES, cluster_named

pytestmark = pytest.mark.slow

WEB = "Deployment shop/web"
SMALL_NODES = {"nodeGroups": [{"name": "plain", "count": 2, "capacity": {"cpu": "4", "memory": "8Gi"}, "price": "1"}]}


def quick(folder, source, here=None, budget=None, **rules):
    """Tune a Simulation, given as a document or as a file."""
    file = write(folder, source) if isinstance(source, dict) else source
    tuning = Tuning(file=file, rules=Rules(trials=0, margin=0.15, **rules), quick=True, with_report=False)
    return tune(tuning, str(folder / "out"), executor=here or Here(), budget=budget)


def fitted(folder, shape, edit=lambda objects: objects):
    cluster, history = cluster_named(shape)
    objects = edit(json.loads(json.dumps(cluster.objects)))
    return write_directory(
        str(folder / "fit"), analyze_and_fit(objects, history, None, Settings(catalog=cluster.catalog))
    )


@pytest.fixture(scope="module")
def tuned(tmp_path_factory):
    """Return a function that tunes the cluster of a shape once, and gives its folder and the report."""

    @cache
    def tune_shape(shape):
        folder = tmp_path_factory.mktemp("tuned")
        return folder, quick(folder, fitted(folder, shape))

    return tune_shape


def edits(changes):
    return {(change.subject, edit.field): edit.after for change in changes for edit in change.edits}


def reasons(notes):
    return " ".join(f"{note.subject}: {note.reason}" for note in notes)


def test_without_a_price_the_headline_follows_the_total_requests(tmp_path):
    objects = [deployment("web"), deployment("cache", memory="128Mi")]
    demand = [usage("web", 0.1), usage("cache", 0.4, memoryPerCore="8Gi")]
    report = quick(tmp_path, simulation(objects, demand))
    before, after = report.totals
    assert after.cpu < before.cpu
    assert after.memory > 2 * before.memory
    totals = r"lowers the cluster's CPU requests by \d+%, raises the cluster's memory requests by \d+%"
    pattern = rf"This advice {totals}, and repairs one workload\."
    assert re.fullmatch(pattern, report.headline)


def test_workloads_that_do_not_scale_get_the_whole_searchs_advice_without_a_run(tmp_path):
    objects = [deployment("web"), deployment("cache", memory="128Mi"), deployment("api", limits={"cpu": "500m"})]
    demand = [usage("web", {0: 0.1, 20: 0.4, 30: 0.1}, memoryPerCore="1Gi"), usage("cache", 0.1), usage("api", 1.5)]
    here, document = Here(), simulation(objects, demand)
    report = quick(tmp_path, document, here)
    whole = searched(tmp_path / "whole", document, trials=0)
    assert here.runs == 0
    # A throttled pod of a run also asks for the work that it is behind with.
    expected = edits(whole.changes(whole.confirmed.advice)) | {("Deployment shop/api", "cpu"): "880m"}
    assert edits(report.changes) == expected
    assert edits(report.changes)["Deployment shop/api", "cpu limit"] == "1"
    assert report.unchecked == ("node pools", "scheduler profiles", "drills")
    assert report.saving is None


def test_only_workloads_that_scale_run_and_no_minimum_is_lowered(tmp_path):
    scaler = hpa("web", 40)
    scaler["spec"]["minReplicas"] = 6
    objects = [deployment("web", replicas=6), scaler, deployment("api")]
    report = quick(tmp_path, simulation(objects, [usage("web", 0.5), usage("api", 0.1)]))
    assert (WEB, "cpu") in edits(report.changes)
    assert (WEB, "minReplicas") not in edits(report.changes)
    assert "not tested for the loss" in next(change.reason for change in report.changes if change.subject == WEB)
    tables = [path.read_text() for path in (tmp_path / "out").rglob("series/workloads.csv")]
    assert len(tables) == 4
    assert not any("shop/api" in table for table in tables)


def test_a_setting_that_fails_on_held_out_load_is_dropped_as_in_the_whole_search_but_without_more_runs(tmp_path):
    objects = [deployment("web", replicas=6), hpa("web", 40), deployment("api", replicas=6), hpa("api", 40)]
    document = simulation(objects, [usage("web", {0: 1.1, 24: 1.1, 24.1: 3.2, 30: 3.2}), usage("api", 1.1)], seeds=2)
    here, whole = Here(), searched(tmp_path / "whole", document, trials=0)
    report = quick(tmp_path, document, here)
    assert [note.subject for note in report.dropped] == [f"CPU and replica settings of {WEB}"]
    assert edits(report.changes) == edits(whole.changes(whole.confirmed.advice))
    assert here.runs == 4


def test_without_time_for_the_small_run_only_its_workloads_are_left_out(tmp_path):
    objects = [deployment("web"), hpa("web", 40), deployment("api")]
    document = simulation(objects, [usage("web", 0.3), usage("api", 0.1)])
    report = quick(tmp_path, document, budget=Budget(left=lambda: 0.0))
    assert {change.subject for change in report.changes} == {"Deployment shop/api"}
    assert reasons(report.left_out) == f"{WEB}: its simulation did not finish"


@pytest.mark.parametrize(("quota", "objection"), [("1Gi", "quota"), ("2Gi", "rollout"), ("8Gi", "")])
def test_a_repair_is_left_out_if_its_quota_refuses_it_or_its_next_rollout(quota, objection, tmp_path):
    limit = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "team", "namespace": "shop"}}
    objects = [deployment("web", memory="256Mi"), limit | {"spec": {"hard": {"requests.memory": quota}}}]
    report = quick(tmp_path, simulation(objects, [usage("web", 0.8, memory="700Mi")]))
    assert objection in reasons(report.left_out).lower()
    assert bool(report.left_out) == bool(objection)
    assert (tmp_path / "out/patches").exists() == (not objection)


@pytest.mark.parametrize(("replicas", "fits"), [(2, True), (7, False)])
def test_a_repair_needs_room_on_fixed_nodes(replicas, fits, tmp_path):
    objects, demand = [deployment("web", replicas=replicas)], [usage("web", 0.4 * replicas, memory="2Gi")]
    report = quick(tmp_path, simulation(objects, demand, cluster=SMALL_NODES))
    assert ((WEB, "memory") in edits(report.changes)) == fits
    assert ("may not fit" in reasons(report.left_out)) != fits


@pytest.mark.parametrize(("on_peak", "fits"), [(3, True), (7, False)])
def test_a_repair_needs_room_on_the_most_demanding_day_too(on_peak, fits, tmp_path):
    typical, peak = (
        simulation([deployment("web", replicas=count)], [usage("web", 0.4 * count, memory="2Gi")], cluster=SMALL_NODES)
        for count in (2, on_peak)
    )
    peak["spec"]["candidates"] = [{"name": "current"}]
    whole = prepared(tmp_path, typical, peak=peak)
    search = QuickSearch(whole.trials, whole.plan, whole.rules, Budget(), None)
    search.run()
    assert search.effects[WEB].is_change == fits


@pytest.mark.parametrize(("start", "is_advised"), [("20s", True), ("6m", False)])
def test_no_node_is_freed_beside_a_single_replica_that_is_slow_to_start(start, is_advised, tmp_path):
    source = Path(fitted(tmp_path, "tight packing", lambda objects: [*objects, deployment("web", replicas=1)]))
    document = yaml.safe_load(source.read_text())
    document["spec"]["kubelet"]["startups"] = [{"target": {"namespace": "shop", "name": "web"}, "median": start}]
    report = quick(tmp_path, write(source.parent, document))
    assert bool(report.changes) == is_advised
    assert ("is slow to start" in reasons(report.left_out)) != is_advised


REPORT = {"namespace": "shop", "name": "report"}
LONG_TASK = {"target": REPORT | {"kind": "CronJob"}, "runTime": {"median": "20m"}}


def cron_job(retries, annotations):
    pod = deployment("report")["spec"]["template"]
    pod["metadata"]["annotations"], pod["spec"]["restartPolicy"] = annotations, "Never"
    spec = {"schedule": "5 * * * *", "jobTemplate": {"spec": {"backoffLimit": retries, "template": pod}}}
    return {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": dict(REPORT), "spec": spec}


@pytest.mark.parametrize(("retries", "is_advised"), [(0, False), (2, True)])
def test_no_node_is_freed_beside_a_job_that_is_not_retried(retries, is_advised, tmp_path):
    source = Path(fitted(tmp_path, "tight packing", lambda objects: [*objects, cron_job(retries, {})]))
    document = yaml.safe_load(source.read_text())
    document["spec"].setdefault("workloads", {})["tasks"] = [LONG_TASK]
    report = quick(tmp_path, write(source.parent, document), skip=["shop/report"])
    assert bool(report.changes) == is_advised
    assert ("CronJob shop/report is not retried" in reasons(report.left_out)) != is_advised


@pytest.mark.parametrize(
    ("retries", "annotations", "policy", "is_advised"),
    [
        (0, {}, "WhenEmptyOrUnderutilized", False),
        (2, {}, "WhenEmptyOrUnderutilized", True),
        (0, {"karpenter.sh/do-not-disrupt": "true"}, "WhenEmptyOrUnderutilized", True),
        (0, {}, "WhenEmpty", True),
    ],
)
def test_a_pool_that_begins_without_nodes_drains_such_a_job_too(retries, annotations, policy, is_advised, tmp_path):
    document = simulation(
        [deployment("web"), cron_job(retries, annotations)],
        [usage("web", 0.1)],
        cluster={},
        instanceTypes=[{"name": "small", "capacity": {"cpu": "4", "memory": "8Gi"}, "price": "1"}],
        nodePools=[{"name": "apps", "instanceTypes": ["small"], "disruption": {"consolidationPolicy": policy}}],
        supply={"karpenter": {}},
    )
    document["spec"]["workloads"]["tasks"] = [LONG_TASK]
    report = quick(tmp_path, document, skip=["shop/report"])
    assert bool(report.changes) == is_advised
    assert ("CronJob shop/report is not retried" in reasons(report.left_out)) != is_advised
    assert ('karpenter.sh/do-not-disrupt: "true"' in reasons(report.left_out)) != is_advised
    values = [] if is_advised else ["shop/web: cpu 500m -> 70m, memory 1Gi -> 240Mi."]
    assert dict(notes(report)).get(NOT_PATCHED, []) == values
    assert ("(cpu 500m -> 70m, memory 1Gi -> 240Mi): nodes would be drained" in csv_of(report)) != is_advised


KAFKA = {"apiVersion": "kafka.strimzi.io/v1beta2", "kind": "Kafka", "name": "main", "uid": "u"}


@pytest.mark.parametrize(
    ("metadata", "owner"),
    [
        ({"ownerReferences": [KAFKA | {"controller": True}]}, "Kafka main"),
        ({"ownerReferences": [KAFKA | {"controller": False}]}, "Kafka main"),
    ],
)
def test_a_workload_whose_owner_would_undo_a_patch_gets_none(metadata, owner, tmp_path):
    owned = deployment("api")
    owned["metadata"] |= metadata
    report = quick(tmp_path, simulation([deployment("web"), owned], [usage("web", 0.1), usage("api", 0.1)]))
    assert {change.subject for change in report.changes} == {WEB}
    assert owner in reasons(report.left_alone)


def test_the_cost_is_not_said_to_stay_where_the_provider_creates_the_nodes(tmp_path):
    gap = {"code": "nodes-on-demand", "reason": "CAST AI creates nodes", "bearsOn": "Nothing"}
    document = simulation([deployment("web")], [usage("web", 0.1)], recording={"gaps": [gap]})
    whole, _ = reported(searched(tmp_path / "whole", document, trials=0), tmp_path / "whole")
    for report in (quick(tmp_path, document), whole):
        assert "The cost stays" not in report.summary
        assert "CAST AI" in report.summary


@pytest.mark.parametrize(("used", "is_advised"), [("200Mi", True), ("1800Mi", False)])
def test_a_neighbour_above_its_request_counts_before_it_has_a_node(used, is_advised, tmp_path):
    objects = [deployment("web", replicas=6, memory="2Gi"), deployment("cache", memory="128Mi")]
    demand = [usage("web", 0.3, memory="1200Mi"), usage("cache", 0.1, memory=used)]
    report = quick(tmp_path, simulation(objects, demand, cluster=SMALL_NODES), skip=["shop/cache"])
    assert bool(report.changes) == is_advised
    assert ("shop/cache uses more memory" in reasons(report.left_out)) != is_advised


def test_a_simulation_with_goals_of_its_own_is_refused(tmp_path):
    document = simulation([deployment("web")], [usage("web", 0.1)], goals=[{"metric": "cost"}])
    with pytest.raises(InputError, match=r"spec\.goals: needs runs of the whole cluster"):
        quick(tmp_path, document)


def test_requests_stay_beside_a_neighbour_that_keeps_using_more_memory_than_it_requests(tmp_path, tuned):
    source = fitted(tmp_path, "overcommitted memory")
    report = quick(tmp_path, source, repairs=False)
    assert not report.changes
    assert "cache uses more memory than it requests" in reasons(report.left_out)
    _, repaired = tuned("overcommitted memory")
    assert not repaired.left_out


@pytest.mark.parametrize(
    ("shape", "saves"), [("tight packing", True), ("pod limit", False), ("one pod for each node", False)]
)
def test_lower_requests_save_only_where_they_hold_the_pool(shape, saves, tmp_path):
    report = quick(tmp_path, fitted(tmp_path, shape))
    assert report.status == "tuned"
    assert (report.saving is not None) == saves
    assert ("saves an estimated" in report.summary) == saves
    assert ("The saving is from one run of 40 min." in report.summary) == saves


def test_a_larger_cluster_gets_no_figure_but_the_command_that_measures_it(tmp_path):
    here = Here()
    report = quick(tmp_path, fitted(tmp_path, "steady small pods"), here)
    assert (report.status, report.saving) == ("tuned", None)
    assert "`stowplan plan --patch`" in report.summary
    assert "pricing the advice" not in here.steps


def test_a_small_cut_in_a_fluid_pool_is_priced_by_its_requests_without_a_run(tmp_path):
    here = Here()
    report = quick(tmp_path, fitted(tmp_path, "steady small pods"), here, only=("team-2/app-007",))
    assert [change.subject for change in report.changes] == ["Deployment team-2/app-007"]
    assert "(1.3%). In total: replica-hours +0.0%, CPU requests -1.3%" in report.summary
    assert report.cost_basis == "The saving is from the requests."
    assert "pricing the advice" not in here.steps


@pytest.mark.parametrize("harmed", [WEB, "Deployment shop/neighbour", ""])
def test_harm_in_the_pricing_run_takes_back_all_cuts(harmed, tmp_path, monkeypatch):
    saving = Saving(doubt="one run showed harm", harms=[Harm(harmed, "downtime got worse")])
    monkeypatch.setattr("stowplan_autoscaling.questions.tune.quick.search.saving_of", lambda *_: saving)
    objects = [deployment("web"), deployment("api"), deployment("neighbour")]
    report = quick(tmp_path, simulation(objects, [usage("web", 0.1), usage("api", 0.1)]))
    assert not report.changes
    assert "may do harm. The savings are left out, since one run showed harm." in report.summary
    assert "in one run, downtime got worse" in reasons(report.left_out)
    assert "Deployment shop/api" in [note.workload for note in report.left_out if note.edits]


def test_a_bound_on_downtime_keeps_the_requests_where_a_single_replica_would_be_drained(tmp_path):
    source = fitted(tmp_path, "tight packing", lambda objects: [*objects, deployment("web", replicas=1)])
    assert "1 workload without a spare replica (shop/web)" in quick(tmp_path, source).summary
    report = quick(tmp_path, source, allowed={"downtime": "0s"})
    assert not report.changes
    assert f"{WEB} has no spare replica" in reasons(report.left_out)


@pytest.mark.parametrize("shape", [shape.name for shape in (SHAPES if EXHAUSTIVE else SHAPES[5::5])])
def test_whole_runs_find_no_harm_in_the_advice_and_save_at_least_its_estimate(shape, tmp_path, tuned):
    folder, report = tuned(shape)
    assert report.status == "tuned"
    whole = compare(plan_of(str(folder / "out/simulation.yaml"), seeds=2), str(tmp_path / "whole"), Here())
    before, after = (candidate.metrics["costPerMonth"].median for candidate in whole.candidates)
    assert [ruling.text for ruling in whole.rulings if ruling.blocks] == []
    if report.saving is not None:
        # The nodes take a part of the 40 minutes to go, and the estimate is a rate.
        costs = [next(curve for curve in side.curves if curve.name == "cost").median[-1] for side in whole.candidates]
        assert report.saving <= 1.1 * max(before - after, 730 * (costs[0] - costs[1]))
