"""Edits of a probe, a grace period, a strategy or a budget get a small run, which clears no harm."""

import json
from copy import deepcopy

import numpy as np
import pytest

from stowplan_operator.sources.recording import Contents, write_recording
from stowplan_operator.sources.snapshot.writing import SnapshotResult
from support.before_replay import ending_before_replay
from support.commands import invoke
from support.few_services import few_services
from support.varied_clusters import cluster_named
from support.weeks import TwoWeeks, on_days, on_weekdays

pytestmark = pytest.mark.slow

# app-009 has three replicas and a budget, app-006 eight and none, and app-003 an HPA and a budget.
SERVICE, UNPROTECTED, SCALED = "app-009", "app-006", "app-003"
HTTP = {"httpGet": {"port": 8080}}


def probe(name, kind="readinessProbe", **fields):
    return "Deployment", name, lambda spec: app(spec).update({kind: HTTP | fields if fields else None})


def grace(name, seconds, *, sleeps=False):
    def edit(spec):
        spec["template"]["spec"]["terminationGracePeriodSeconds"] = seconds
        if sleeps:
            app(spec)["lifecycle"] = {"preStop": {"sleep": {"seconds": seconds}}}

    return "Deployment", name, edit


def strategy(name, **fields):
    return "Deployment", name, lambda spec: spec.update(strategy=fields)


def budget(name, **fields):
    return "PodDisruptionBudget", name, lambda spec: spec.update({"maxUnavailable": None} | fields)


def app(spec):
    return spec["template"]["spec"]["containers"][0]


def run_plan(folder, recorded, edit, *options, today=None, code=0):
    """Plan one edit of a cluster with its history. `today` edits the cluster."""
    cluster, history = recorded
    objects = deepcopy(cluster.objects)
    if today:
        today(objects)
    contents = Contents(
        taken=history.end, objects=objects, listing=SnapshotResult(), histories=[history], usage=None,
        is_generated=True,
    )  # fmt: skip
    with (folder / "day.stowplan").open("wb") as file:
        write_recording(contents, file)
    kind, name, change = edit
    edited = deepcopy(next(value for value in objects if (value["kind"], value["metadata"]["name"]) == (kind, name)))
    edited["metadata"] = {"namespace": edited["metadata"]["namespace"], "name": name}
    change(edited["spec"])
    (folder / "edit.json").write_text(json.dumps(edited))
    (folder / "types.csv").write_bytes(cluster.catalog)
    inputs = "--snapshot", folder / "day.stowplan", "--catalog", folder / "types.csv"
    usual = "-f", folder / "edit.json", "--results", folder / "out", "-j1", "--seeds=1", "--no-report"
    invoke("plan", *inputs, *usual, *options, code=code)


def plan(folder, recorded, edit, *options, **more):
    """Return the scope and the candidate of the answer about one edit."""
    run_plan(folder, recorded, edit, *options, **more)
    comparison = json.loads((folder / "out/comparison.json").read_text())
    return comparison["scope"], comparison["candidates"][1]


def why_whole(folder, edit, today):
    """Return why --quick needs the whole cluster for one edit. The whole cluster does not run."""
    with ending_before_replay() as reasons:
        run_plan(folder, cluster_named("small pods"), edit, "--quick", today=today)
    assert reasons, "the small run has decided"
    return reasons[0]


@pytest.mark.parametrize(
    "edit",
    [
        probe(SERVICE, periodSeconds=4, initialDelaySeconds=12),
        grace(UNPROTECTED, 60),
        strategy(SERVICE, rollingUpdate={"maxSurge": 1, "maxUnavailable": 0}),
        budget("app-013", maxUnavailable=2),
    ],
    ids=["probe", "grace period", "strategy", "budget"],
)
def test_an_everyday_edit_passes_with_a_small_run(tmp_path, edit):
    scope, candidate = plan(tmp_path, cluster_named("small pods"), edit, "--quick", "--fail-on=harm,not-evaluated")
    assert (scope["isWholeCluster"], candidate["outcome"]["word"]) == (False, "No harm found")


def with_quota_for_a_surge(objects):
    with_full_quota(objects, room=1)


def with_full_quota(objects, room=0):
    """Give the namespace of SERVICE a quota with room for some pods, and that service a surge of as many."""
    pods = sum(value["kind"] == "Pod" and value["metadata"]["namespace"] == "team-3" for value in objects)
    metadata = {"namespace": "team-3", "name": "team", "uid": "quota"}
    objects.append(
        {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": {"hard": {"pods": pods + room}}}
    )
    service = next(value for value in objects if (value["kind"], value["metadata"]["name"]) == ("Deployment", SERVICE))
    service["spec"]["strategy"] = {"rollingUpdate": {"maxSurge": room, "maxUnavailable": 1 - room}}


@pytest.mark.parametrize(
    ("edit", "today", "word"),
    [
        pytest.param(probe(SERVICE, initialDelaySeconds=3600), None, "Harm", id="never ready"),
        pytest.param(probe(SCALED, initialDelaySeconds=400), None, "Harm", id="late scale-up"),
        pytest.param(
            probe(SERVICE, "livenessProbe", periodSeconds=1, failureThreshold=1), None, "Harm", id="killed"
        ),
        pytest.param(grace(SERVICE, 1800, sleeps=True), with_quota_for_a_surge, "Harm", id="old pods hold the quota"),
        pytest.param(strategy(SERVICE, type="Recreate"), None, "Caution", id="Recreate"),
        pytest.param(
            strategy(SERVICE, rollingUpdate={"maxSurge": 1, "maxUnavailable": 0}), with_full_quota, "Harm", id="surge"
        ),
        pytest.param(budget(SERVICE, minAvailable=3), None, "Harm", id="no eviction"),
    ],
)  # fmt: skip
def test_a_harmful_edit_has_the_same_verdict_with_and_without_quick(tmp_path, edit, today, word):
    _, name, _ = edit
    few = few_services(name, UNPROTECTED, "app-013")
    small, quick = plan(tmp_path, few, edit, "--quick", "--fail-on=harm", code=3 if word == "Harm" else 0, today=today)
    assert small["reason"] == ""
    scope, whole = plan(tmp_path, few, edit, today=today)
    assert scope["isWholeCluster"]
    assert quick["outcome"]["word"] == whole["outcome"]["word"] == word


def with_priority_of_one_pod(objects):
    priority = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "value": 1000}
    objects.append(priority | {"metadata": {"name": "apps", "uid": "apps"}})
    pod = next(value for value in objects if value["kind"] == "Pod" and value["metadata"]["name"].startswith(SERVICE))
    pod["spec"] = pod["spec"] | {"priorityClassName": "apps", "priority": 1000}


def test_only_the_whole_cluster_shows_whether_pods_of_an_unknown_priority_find_room(tmp_path):
    edit = "Deployment", SERVICE, lambda spec: spec.update(replicas=4)
    assert "differ in their priority" in why_whole(tmp_path, edit, with_priority_of_one_pod)


def with_stated_need(objects):
    service = next(value for value in objects if (value["kind"], value["metadata"]["name"]) == ("Deployment", SERVICE))
    service["metadata"]["annotations"] = {"stowplan.io/min-ready": "3"}


def with_own_period(objects):
    for value in objects:
        if value["kind"] in {"Deployment", "ReplicaSet"} and value["metadata"]["name"].startswith(UNPROTECTED):
            app(value["spec"])["readinessProbe"]["periodSeconds"] = 5


def with_second_budget(objects):
    first = next(
        value for value in objects if value["kind"] == "PodDisruptionBudget" and value["metadata"]["name"] == SERVICE
    )
    objects.append(first | {"metadata": first["metadata"] | {"name": "second", "uid": "second"}})


@pytest.mark.parametrize(
    ("edit", "today", "reason"),
    [
        (grace(SERVICE, 600), None, "may hold a node for minutes"),
        (probe(SERVICE, periodSeconds=4), with_stated_need, "has no spare replica"),
        (budget(SERVICE, maxUnavailable=3), None, "over a third of the pods"),
        (probe(UNPROTECTED, initialDelaySeconds=50), None, "become ready much later"),
        (probe(UNPROTECTED), with_own_period, "count as ready before they are"),
        (probe(SCALED, "livenessProbe", initialDelaySeconds=40), None, "may kill"),
        (budget(SERVICE, maxUnavailable="10%"), with_second_budget, "may block drains"),
    ],
)
def test_the_whole_cluster_runs_where_drains_matter(tmp_path, edit, today, reason):
    assert reason in why_whole(tmp_path, edit, today)


def preempting_neighbour(load, replicas=1):
    """Return two fixed nodes on which a third pod of api preempts one of web, which then fits on the other node."""
    weeks = TwoWeeks(2).app("web", 0.2, pods=replicas).app("db", 0.2, pods=1)
    weeks.app("api", load, scaler={"maxReplicas": 3}, replicas=lambda times: np.ceil(load(times)))
    weeks.cluster.add(
        {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 1000}
    )
    for value in weeks.cluster.objects:
        name = value["metadata"]["name"].split("-")[0]
        if value["kind"] not in {"Deployment", "ReplicaSet", "Pod"}:
            continue
        spec = value["spec"] if value["kind"] == "Pod" else value["spec"]["template"]["spec"]
        (container,) = spec["containers"]
        container["readinessProbe"] = HTTP
        container["resources"]["requests"]["cpu"] = {"api": "2", "db": "1", "web": f"{600 // replicas}m"}[name]
        if name != "web":
            spec |= {"priorityClassName": "high", "priority": 1000}
        if name == "db" and value["kind"] == "Pod":
            spec["nodeName"] = "node-1"
    return weeks


def plan_delay(folder, weeks, seconds, *options, code):
    """Plan a later readiness probe for web, and return the result of the command."""
    container = {"name": "app", "readinessProbe": {"initialDelaySeconds": seconds}}
    patch = {"apiVersion": "apps/v1", "kind": "Deployment", "metadata": {"namespace": "shop", "name": "web"}}
    (folder / "patch.json").write_text(
        json.dumps(patch | {"spec": {"template": {"spec": {"containers": [container]}}}})
    )
    inputs = "--snapshot", weeks.write(folder / "day.stowplan"), "--patch", folder / "patch.json"
    usual = "--results", folder / "out", "-j1", "--seeds=1", "--no-report", "--fail-on=harm,not-evaluated"
    return invoke("plan", *inputs, *usual, *options, code=code)


@pytest.mark.parametrize(
    ("load", "options"),
    [
        pytest.param(on_weekdays(2.8, 1.6), ["--quick"], id="weekdays, quick"),
        pytest.param(on_weekdays(2.8, 1.6), [], id="weekdays"),
        pytest.param(on_days(range(14), 2.8, 1.6, hours=(20, 22)), ["--quick", "--no-peak"], id="in the window"),
    ],
)
def test_a_later_probe_harms_a_service_that_the_peak_of_a_neighbour_preempts(tmp_path, load, options):
    result = plan_delay(tmp_path, preempting_neighbour(load), 400, *options, code=3)
    assert result.stdout.startswith("Harm: Deployment shop/web")


def test_a_slight_delay_of_a_service_with_spare_replicas_needs_no_peak_of_its_neighbours(tmp_path):
    result = plan_delay(tmp_path, preempting_neighbour(on_weekdays(2.8, 1.6), replicas=4), 12, "--quick", code=0)
    assert "replaying the usual peak" not in result.stderr
    assert "the whole cluster runs" not in result.stderr
