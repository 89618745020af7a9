"""A verdict claims only what was simulated, and an ordinary release is still evaluated."""

import copy
import json
import random
from dataclasses import replace
from functools import cache
from pathlib import Path

import msgspec
import numpy as np
import pytest
import yaml

from benchmarks.typical_cluster import TypicalCluster
from benchmarks.typical_history import history_of
from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.schema import fields as fields_module
from stowplan_autoscaling.cosim.loading.schema.fields import RULES, use_of
from stowplan_autoscaling.cosim.loading.schema.kinds import KINDS, Role
from stowplan_autoscaling.cosim.loading.typed import TYPES
from stowplan_autoscaling.cosim.loading.validation.api_fields import check_fields
from stowplan_autoscaling.cosim.results.backtest import Backtest, BacktestFigure
from stowplan_autoscaling.experiment import LocalExecutor, compare, plan_of
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.spec.recording import Gap, RecordingSpec
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_autoscaling.questions.fitting import Change, Settings, Signal, write_directory
from stowplan_autoscaling.questions.fitting.timeline.clock import clock_spec
from stowplan_autoscaling.questions.judge.confidence.coverage import changes_of, coverage_of
from stowplan_autoscaling.questions.runs.measures.footprints import Footprint
from stowplan_operator.planning.fitting import analyze_and_fit
from stowplan_operator.sources.snapshot.redaction import redact

WEB = "Deployment team-00/web-000"
CONTAINER = "spec.template.spec.containers.0"
HELM_RELEASE = {"apiVersion": "helm.toolkit.fluxcd.io/v2", "kind": "HelmRelease", "metadata": {"name": "web"}}


@cache
def cluster():
    return TypicalCluster(scale=0.01, from_hour=8, hours=0.2)


def edited(kind, name, edits=(), *, of=None):
    """Return the manifest of an object of the cluster, with values at dotted paths."""
    found = next(each for each in of or cluster().objects if (each["kind"], each["metadata"]["name"]) == (kind, name))
    value = json.loads(json.dumps(found))
    value["metadata"] = {key: part for key, part in value["metadata"].items() if key in {"name", "namespace"}}
    for path, new in dict(edits).items():
        *steps, last = path.split(".")
        inner = value
        for step in steps:
            inner = inner[int(step)] if step.isdigit() else inner.setdefault(step, {})
        inner[last] = new
    return value


def planned(folder, change, *, objects=None, without=None, has_history=True, warnings=(), gaps=()):
    history = history_of(cluster()) if has_history else None
    if without:
        history = replace(history, signals={key: each for key, each in history.signals.items() if key not in without})
    stored = [
        [redact(each) for each in json.loads(json.dumps(some))] for some in (objects or cluster().objects, change)
    ]
    settings = Settings(catalog=cluster().catalog, seeds=1, warnings=warnings, gaps=gaps)
    return plan_of(
        write_directory(str(folder), analyze_and_fit(stored[0], history, Change(files={"c.yaml": stored[1]}), settings))
    )


def blocking(plan, backtest=None, saving=()):
    return {gap.code: gap.reason for gap in coverage_of(plan, changes_of(plan), backtest, saving).gaps_of("proposed")}


def stub(version, kind):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": "web", "namespace": "team-00"}}


def test_every_kind_that_is_simulated_has_rules():
    """A webhook configuration is classed as a whole, since only drills read its fields."""
    without = [row.kind for row in KINDS if row.role not in {Role.SETTING, Role.WEBHOOK} and row.key not in RULES]
    assert without == ["ServiceAccount"], "only its name is read"


def test_an_ordinary_release_is_evaluated_whatever_the_gaps(tmp_path):
    live = copy.deepcopy(cluster().objects)
    spec = next(each["spec"] for each in live if (each["kind"], each["metadata"]["name"]) == ("Deployment", "web-000"))
    spec |= {"revisionHistoryLimit": 10, "strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%"}}}
    spec["template"]["spec"] |= {"restartPolicy": "Always", "terminationGracePeriodSeconds": 30}
    edits = {
        f"{CONTAINER}.image": "web:2",
        f"{CONTAINER}.env": [{"name": "COLOR", "value": "blue"}],
        f"{CONTAINER}.readinessProbe.httpGet.path": "/healthz",
        f"{CONTAINER}.readinessProbe.timeoutSeconds": 1,
        "spec.template.metadata.labels.version": "2",
        "spec.template.metadata.annotations": {"checksum/config": "abc", "prometheus.io/scrape": "true"},
    }
    release = [
        edited("Deployment", "web-000", edits),
        stub("v1", "ConfigMap"),
        stub("v1", "Service") | {"spec": {"selector": {"app": "web-000"}, "ports": [{"port": 80}]}},
        stub("networking.k8s.io/v1", "Ingress"),
        stub("rbac.authorization.k8s.io/v1", "RoleBinding"),
        stub("monitoring.coreos.com/v1", "ServiceMonitor"),
        stub("traefik.containo.us/v1alpha1", "IngressRoute"),
    ]
    plan = planned(tmp_path, release, objects=live, gaps=[Gap(code="partial", reason="partial")])
    assert blocking(plan) == {}
    assert changes_of(plan)["proposed"].affected == {}
    assert changes_of(plan)["proposed"].releases == [WEB]


@pytest.mark.shared
def test_a_public_application_is_evaluated(tmp_path, shared_data):
    objects = [each for each in yaml.safe_load_all(shared_data("manifests/online-boutique.yaml").read_text()) if each]
    assert blocking(planned(tmp_path, objects)) == {}


@pytest.mark.parametrize(
    ("change", "code", "named"),
    [
        (HELM_RELEASE, "kind-not-simulated", "HelmRelease web"),
        (stub("serving.knative.dev/v1", "Service"), "kind-not-simulated", "serving.knative.dev"),
        (
            ("Deployment", "web-000", {"spec.template.spec.activeDeadlineSeconds": 5}),
            "field-not-simulated",
            "activeDead",
        ),
        (
            ("Deployment", "web-000", {"spec.template.metadata.annotations": {"linkerd.io/inject": "enabled"}}),
            "field-not-simulated",
            "linkerd.io/inject",
        ),
        (("EC2NodeClass", "default", {"spec.userData": "#!/bin/sh"}), "field-not-simulated", "spec.userData"),
        (("CronJob", "cron-000", {"spec.schedule": "0 0 1 * *"}), "schedule-not-due", "0 0 1 * *"),
    ],
)
def test_what_the_run_does_not_use_is_named(tmp_path, change, code, named):
    found = blocking(planned(tmp_path, [edited(*change) if isinstance(change, tuple) else change]))
    assert list(found) == [code]
    assert named in found[code]


@pytest.mark.parametrize(
    ("has_history", "path", "amount", "is_blocked"),
    [
        (True, "requests.memory", "100Mi", True),
        (True, "limits.memory", "64Mi", True),
        (True, "requests.cpu", "100m", False),
        (False, "limits.cpu", "1m", True),
        (False, "limits.memory", "8Gi", False),
    ],
)
def test_a_change_needs_the_usage_that_it_limits(tmp_path, has_history, path, amount, is_blocked):
    change = edited("Deployment", "svc-000", {f"{CONTAINER}.resources.{path}": amount})
    kind, resource = path.split(".")
    if kind == "limits" and is_blocked:
        # The requests go, because a limit may not be below them.
        change["spec"]["template"]["spec"]["containers"][0]["resources"] = {"limits": {resource: amount}}
    memory = [each for each in Signal if "MEMORY" in each.name] if has_history else None
    plan = planned(tmp_path, [change], has_history=has_history, without=memory)
    assert ("usage-unknown" in blocking(plan)) == is_blocked


@pytest.mark.parametrize(
    ("edits", "missing"),
    [
        ({"spec.replicas": 1}, "CPU"),
        ({"spec.replicas": 0}, None),
        ({"spec.replicas": 9, f"{CONTAINER}.resources.requests.cpu": "900m"}, None),
        ({f"{CONTAINER}.resources.requests.memory": "1Mi"}, "memory"),
        ({f"{CONTAINER}.resources": {"requests": {"cpu": "8"}, "limits": {"memory": "16Gi"}}}, None),
        ({f"{CONTAINER}.resources": {"requests": {"memory": "512Mi"}}}, "CPU"),
    ],
)
def test_without_history_no_cut_is_called_harmless(tmp_path, edits, missing):
    found = blocking(planned(tmp_path, [edited("Deployment", "fixed-000", edits)], has_history=False))
    assert [reason.split()[1] for reason in found.values()] == [missing] * bool(missing)


def test_a_saving_needs_a_backtest_of_the_nodes(tmp_path):
    plan = planned(tmp_path, [edited("Deployment", "fixed-000", {"spec.replicas": 2})])

    def backtest(error):
        nodes = BacktestFigure(name="nodeHours", title="n", unit="h", recorded=1, predicted=1 + error, error=error)
        return Backtest(start="", duration=1, totals=(nodes,), workloads=(), curves=())

    assert list(blocking(plan, backtest(0.41), ["proposed"])) == ["poor-backtest"]
    assert blocking(plan, backtest(0.15), ["proposed"]) == blocking(plan, backtest(0.41)) == {}


@pytest.mark.parametrize(("allowed", "can_hold_nodes"), [(2, False), ("0%", True)])
def test_a_budget_is_a_change_of_the_workloads_that_it_selects(tmp_path, allowed, can_hold_nodes):
    plan = planned(tmp_path, [edited("PodDisruptionBudget", "web-000", {"spec.maxUnavailable": allowed})])
    found = changes_of(plan)["proposed"]
    assert (list(found.affected), found.exposed, bool(found.constrained)) == ([WEB], {WEB}, can_hold_nodes)


def test_fewer_replicas_of_a_workload_that_the_history_missed_are_not_evaluated(tmp_path):
    plan = planned(tmp_path, [edited("Deployment", "fixed-000", {"spec.replicas": 1})])
    loaded = plan.loaded["proposed"]
    spec = loaded.spec.model_copy(update={"demand": ()})
    blind = replace(loaded, simulation=loaded.simulation.model_copy(update={"spec": spec}))
    assert blocking(plan) == {}
    (gap,) = coverage_of(replace(plan, loaded={**plan.loaded, "proposed": blind}), changes_of(plan), None).gaps_of(
        "proposed"
    )
    assert gap.reason.startswith("no CPU usage was recorded for Deployment team-00/fixed-000")


@pytest.mark.parametrize(
    ("error", "after", "is_blocked"),
    [
        pytest.param(-0.15, {}, False, id="far smaller than the saving"),
        pytest.param(-0.4, {}, True, id="the model is wrong"),
        pytest.param(-0.15, {"cpu_requested": 9}, True, id="as large as the saving"),
        pytest.param(-0.15, {"peak_replicas": 28}, True, id="the real load may reach maxReplicas"),
        pytest.param(0.15, {"peak_replicas": 28}, False, id="the real load is lower"),
        pytest.param(-0.15, {"cpu_used": 4}, True, id="the real load may fill the requests"),
    ],
)
def test_a_misfit_blocks_only_a_verdict_that_it_could_change(tmp_path, error, after, is_blocked):
    plan = planned(tmp_path, [edited("HorizontalPodAutoscaler", "web-000", {"spec.maxReplicas": 30})])
    figure = BacktestFigure(name=WEB, title=WEB, unit="h", recorded=1, predicted=1 + error, error=error)
    backtest = Backtest(start="", duration=1, totals=(), workloads=(figure,), curves=())
    today = {"cpu_requested": 10, "cpu_used": 3, "peak_replicas": 20}
    sizes = {"current": today, "proposed": today | {"cpu_requested": 5} | after}
    footprints = {name: [{WEB: Footprint(**size)}] for name, size in sizes.items()}
    gaps = coverage_of(plan, changes_of(plan), backtest, footprints=footprints).gaps_of("proposed")
    assert any(gap.code == "poor-backtest" for gap in gaps) == is_blocked


@pytest.mark.parametrize(
    ("most", "peak", "is_blocked"),
    [
        pytest.param(11, 10, True, id="below the recorded peak"),
        pytest.param(16, 10, False, id="at the recorded peak"),
        pytest.param(11, 5, False, id="with pods of twice the size"),
    ],
)
def test_a_peak_that_the_replay_misses_does_not_clear_a_lower_maximum(tmp_path, most, peak, is_blocked):
    plan = planned(tmp_path, [edited("HorizontalPodAutoscaler", "web-000", {"spec.maxReplicas": most})])
    recorded = plan.first.recording.columns
    recorded[WEB] = np.linspace(16, 10, len(recorded[WEB]))
    footprints = {"current": [{WEB: Footprint(peak_replicas=10)}], "proposed": [{WEB: Footprint(peak_replicas=peak)}]}
    gaps = coverage_of(plan, changes_of(plan), None, footprints=footprints).gaps_of("proposed")
    assert any(gap.code == "poor-backtest" for gap in gaps) == is_blocked


def test_a_gap_blocks_only_the_changes_that_it_bears_on(tmp_path):
    gaps = [
        Gap(code="own", reason="r", workloads=(WEB,)),
        Gap(code="elsewhere", reason="r", workloads=("Deployment team-00/svc-000",)),
        Gap(code="memory", reason="r", bears_on="Memory"),
        Gap(code="nodes", reason="r", bears_on="Nodes"),
    ]
    change = [edited("HorizontalPodAutoscaler", "web-000", {"spec.minReplicas": 1})]
    plan = planned(tmp_path, change, gaps=gaps)
    assert list(blocking(plan)) == ["own", "nodes"]

    def backtest(name, error):
        figure = BacktestFigure(name=name, title=name, unit="h", recorded=1, predicted=1 + error, error=error)
        return Backtest(start="", duration=1, totals=(), workloads=(figure,), curves=())

    assert "poor-backtest" in blocking(plan, backtest(WEB, 0.41))
    assert "poor-backtest" not in blocking(plan, backtest(WEB, 0.09))
    assert "poor-backtest" not in blocking(plan, backtest("Deployment team-00/svc-000", 0.41))


@pytest.mark.parametrize(("percent", "gaps"), [(89, ["load-not-replayed"]), (90, [])])
def test_a_verdict_about_nodes_needs_most_of_the_recorded_requests(tmp_path, percent, gaps):
    plan = planned(tmp_path, [edited("HorizontalPodAutoscaler", "web-000", {"spec.minReplicas": 1})])
    recording = RecordingSpec.model_validate({"replayed": {"requestsPercent": percent}})
    spec = plan.first.spec.model_copy(update={"recording": recording})
    partial = replace(plan.first, simulation=plan.first.simulation.model_copy(update={"spec": spec}))
    assert list(blocking(replace(plan, loaded={**plan.loaded, plan.baseline: partial}))) == gaps


def with_unrecorded_metric(maximum):
    """Return the cluster's objects, with an HPA that freezes WEB."""
    live = copy.deepcopy(cluster().objects)
    hpa = next(
        value for value in live if (value["kind"], value["metadata"]["name"]) == ("HorizontalPodAutoscaler", "web-000")
    )
    target = {"type": "AverageValue", "averageValue": "5"}
    unrecorded = {"type": "External", "external": {"metric": {"name": "sessions"}, "target": target}}
    hpa["spec"] |= {"minReplicas": 2, "maxReplicas": maximum, "metrics": [unrecorded]}
    return live


@pytest.mark.parametrize("has_history", [False, True])
@pytest.mark.parametrize(
    ("maximum", "edits", "is_evaluated"),
    [
        (100, {"spec.maxReplicas": 200}, True),
        (100, {"spec.maxReplicas": 50}, False),
        (100, {"spec.maxReplicas": 200, "spec.minReplicas": 1}, False),
        (2, {"spec.maxReplicas": 200}, False),
    ],
)
def test_a_frozen_workload_is_evaluated_only_for_raising_a_maximum_that_it_never_reached(
    tmp_path, has_history, maximum, edits, is_evaluated
):
    live = with_unrecorded_metric(maximum)
    change = [edited("HorizontalPodAutoscaler", "web-000", edits, of=live)]
    gaps = blocking(planned(tmp_path, change, objects=live, has_history=has_history))
    if is_evaluated:
        assert gaps == {}
    else:
        assert WEB in gaps["workload-frozen"]


@pytest.mark.parametrize("written", [{"recording": None}, {"load_factors": {WEB: 50.0}}])
def test_past_replicas_do_not_bound_a_frozen_workload_under_a_written_load(tmp_path, written):
    live = with_unrecorded_metric(100)
    change = [edited("HorizontalPodAutoscaler", "web-000", {"spec.maxReplicas": 200}, of=live)]
    plan = planned(tmp_path, change, objects=live, has_history=False)
    simulation = plan.first.simulation.model_copy(update={"spec": plan.first.spec.model_copy(update=written)})
    plan_with_load = replace(plan, loaded={**plan.loaded, plan.baseline: replace(plan.first, simulation=simulation)})
    gaps = coverage_of(plan_with_load, changes_of(plan), None).gaps_of("proposed")
    assert "workload-frozen" in [gap.code for gap in gaps]


@pytest.mark.parametrize("has_schedule", [False, True])
def test_a_snapshot_does_not_bound_a_frozen_workload_that_scales_on_a_schedule(tmp_path, has_schedule):
    hourly = {"timezone": "UTC", "start": "10 * * * *", "end": "20 * * * *", "desiredReplicas": "150"}
    query = {"serverAddress": "http://prometheus", "query": "sessions", "threshold": "5"}
    triggers = [{"type": "prometheus", "metadata": query}]
    if has_schedule:
        triggers.append({"type": "cron", "metadata": hourly})
    scaled = stub("keda.sh/v1alpha1", "ScaledObject")
    scaled["metadata"]["uid"] = "1"
    scaled["spec"] = {"scaleTargetRef": {"name": "web-000"}, "maxReplicaCount": 100, "triggers": triggers}
    hpa = ("HorizontalPodAutoscaler", "web-000")
    live = [scaled, *(value for value in cluster().objects if (value["kind"], value["metadata"]["name"]) != hpa)]
    change = [edited("ScaledObject", "web", {"spec.maxReplicaCount": 200}, of=live)]
    gaps = blocking(planned(tmp_path, change, objects=live, has_history=False))
    assert ("workload-frozen" in gaps) == has_schedule


@pytest.mark.slow
@pytest.mark.parametrize(
    ("edits", "has_gap", "status"),
    [
        ({"spec.replicas": 0}, True, "not evaluated"),
        ({"spec.replicas": 0}, False, "recommended"),
        ({"spec.template.spec.nodeSelector": {"no": "such"}, "spec.replicas": 9}, True, "pods missing"),
    ],
)
def test_a_gap_hides_a_saving_and_excuses_no_harm(tmp_path, edits, has_gap, status):
    plan = planned(tmp_path, [edited("Deployment", "fixed-000", edits), *[HELM_RELEASE] * has_gap])
    report = compare(plan, str(tmp_path / "results"), LocalExecutor(1))
    assert {each.candidate: each.status for each in report.verdict.ranking}["proposed"] == status
    assert report.verdict.summary.startswith("Not evaluated: HelmRelease") == (status == "not evaluated")
    assert ("HelmRelease" in markdown(answer_of(report)).partition("<details>")[0]) == has_gap


def test_without_history_the_run_has_the_time_of_the_snapshot_and_a_day_for_a_schedule():
    node = {"kind": "Node", "metadata": {"name": "n", "creationTimestamp": "2026-01-01T00:00:00Z"}}
    node["status"] = {"conditions": [{"lastHeartbeatTime": "2026-01-07T11:00:00Z"}]}
    scaler = stub("keda.sh/v1alpha1", "ScaledObject")
    scaler["spec"] = {"scaleTargetRef": {"name": "web"}, "triggers": [{"type": "cron", "metadata": {}}]}
    assert clock_spec([node, scaler], []) == {"start": "2026-01-07T11:00:00Z", "duration": "1h"}
    assert clock_spec([node, scaler], [stub("apps/v1", "Deployment")])["duration"] in {"24h", "1d"}


# ---- any field, any kind ---------------------------------------------------------------------------------------------

API = json.loads((Path(fields_module.__file__).parents[1] / "validation/api_fields.json").read_text())


def random_path(rng, kind):
    """Return the path of a field of the Kubernetes API, or of one that it may get."""
    path, name = ["spec"], API[f"V1{kind}"]["spec"]
    while name:
        path.append(rng.choice([*sorted(API[name]), "futureField"]))
        name = API[name].get(path[-1])
    return path


def is_read(kind, path):
    """Return whether the type that a run decodes the object into has the field. The kubelet reads probes by itself."""
    info = msgspec.inspect.type_info(TYPES[kind])
    for step in path:
        while not isinstance(info, msgspec.inspect.StructType):
            if not hasattr(info, "types") and not hasattr(info, "item_type"):
                return True
            info = info.types[0] if hasattr(info, "types") else info.item_type
        info = next((each.type for each in info.fields if each.encode_name == step), None)
        if info is None:
            return step.endswith("Probe")
    return True


@pytest.mark.slow
def test_any_change_is_used_or_declared_irrelevant_or_named(tmp_path):
    loaded, rng = planned(tmp_path, [HELM_RELEASE], has_history=False).first, random.Random(27)
    rows = [row for row in KINDS if row.kind in TYPES and row.kind != "Node"]
    for _ in range(600):
        row = rng.choice(rows)
        old = stub(row.api_version(row.versions[0]), row.kind)
        path, part = random_path(rng, row.kind), "new"
        for step in reversed(path):
            part = {step: part}
        if is_new_kind := rng.random() < 0.1:
            old = stub(f"group{rng.randrange(99)}.example.com/v1", rng.choice([row.kind, "Widget"]))
        before, after = (
            Manifest(
                kind=old["kind"],
                api_version=old["apiVersion"],
                namespace="team-00",
                name="web",
                value=redact(value),
                place=place,
            )
            for value, place in ((copy.deepcopy(old), "cluster"), (copy.deepcopy(old) | part, "change"))
        )
        found = changes_between(replace(loaded, written=(before,)), replace(loaded, written=(after,)))
        if is_new_kind or found.not_simulated:
            assert [after.described in gap.reason for gap in found.gaps()] == [True], path
        elif found.affected:
            assert "futureField" not in path or is_refused(row.kind, after), path
            assert is_read(row.kind, path) or "futureField" in path, (row.kind, path)
        elif not {"metadata", "status"} & set(path):
            assert use_of(RULES[row.key], ".".join(path)).name in {"NO_BEARING", "ROLLOUT"}, (row.kind, path)


def is_refused(kind, manifest):
    try:
        check_fields(kind, manifest.value)
    except FieldError:
        return True
    return False
