"""`plan --base`: a pull request is judged by what it changes, and by the sizes that Git has for those objects."""

import json
from concurrent.futures import ThreadPoolExecutor

import msgspec
import pytest
from click.testing import CliRunner

from stowplan_autoscaling.cosim.results.directory import claim
from stowplan_autoscaling.experiment import LocalExecutor, plan_of
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.inputs.config_maps import FORBIDDEN, SNAPSHOT
from stowplan_autoscaling.inputs.formats.result_files import write_files
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_operator.cli import cli
from stowplan_operator.planning import plan, prepared, statuses_of, tripped
from support.pull_requests import CHART, CLASS, CONFIG, HPA, workload

APP = "spec.template.spec.containers[app]"
CPU = f"{APP}.resources.requests.cpu"
USED = {"name": "cpu", "current": {"averageUtilization": 80, "averageValue": "800m"}}
HPA_STATUS = {"currentReplicas": 2, "desiredReplicas": 2, "currentMetrics": [{"type": "Resource", "resource": USED}]}


def changes(arguments):
    with prepared(*arguments) as written:
        loaded = plan_of(written.source).loaded
    found = changes_between(loaded["current"], loaded["proposed"])
    names = [each.removeprefix("Deployment default/web: ") for each in (*found.simulated, *found.no_bearing)]
    return sorted(names), [gap.code for gap in (*found.gaps(), *loaded["proposed"].gaps) if gap.part == "change"]


ROLLING = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "25%", "maxUnavailable": "25%"}}
DRIFTED = workload(cpu="2", sidecar=True, replicas=3, strategy=ROLLING, labels={"team": "a", "by": "argo"})
BASE = {"replicas": 1, "labels": {"team": "a"}}


@pytest.mark.parametrize(
    ("edit", "changed"),
    [
        ({}, []),
        ({"image": "app:2", "replicas": 2}, ["spec.replicas", f"{APP}.image", CPU]),
        ({"cpu": "500m"}, ["spec.replicas", CPU]),
        ({"cpu": "2"}, ["spec.replicas"]),
        ({"cpu": "2", "replicas": 3}, []),
        ({"labels": None, "replicas": 2}, ["metadata.labels.team", "spec.replicas", CPU]),
        ({"strategy": {"type": "Recreate"}}, ["spec.replicas", "spec.strategy.type", CPU]),
    ],
)
def test_only_the_edited_fields_and_the_sizes_reach_the_cluster(write, edit, changed):
    arguments = write([DRIFTED], [workload(**BASE), CHART], [CHART, workload(**BASE | edit)])
    assert changes(arguments) == (changed, [])


def test_a_field_that_the_pull_request_removes_leaves_the_cluster(write):
    unsized = workload(**BASE)
    del unsized["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"]
    assert changes(write([DRIFTED], [workload(**BASE)], [unsized]))[0] == ["spec.replicas", CPU]


@pytest.mark.parametrize(
    ("deleted", "found"),
    [
        (HPA, (["HorizontalPodAutoscaler default/web"], [])),
        (CONFIG, ([], [])),
        (workload("never-deployed"), ([], [])),
        (CHART, ([], ["kind-not-simulated"])),
        (CLASS, ([], [])),
        ({**CHART, "apiVersion": "stowplan.io/v1alpha1", "kind": "SchedulerProfile"}, ([], ["deletion-not-simulated"])),
    ],
)
def test_a_deletion_is_simulated_or_named(write, deleted, found):
    assert changes(write([workload(), HPA, CLASS], [workload(), deleted], [workload()])) == found


def test_the_schema_of_a_definition_is_not_listed(write):
    crd = {"apiVersion": "apiextensions.k8s.io/v1", "kind": "CustomResourceDefinition", "metadata": {"name": "a.b.io"}}
    old, new = (crd | {"spec": {"versions": [{"name": "v1", "schema": {"description": text}}]}} for text in "ab")
    (change,) = plan(*write([], [old], [new])).review.diff
    assert (change.action, change.bearing, change.fields) == ("changed", "none", ())


def test_deleting_an_autoscaler_s_own_deployment_is_not_simulated(write):
    karpenter = workload("karpenter", image="public.ecr.aws/karpenter/controller:1")
    assert changes(write([workload(), karpenter], [workload(), karpenter], [workload()]))[1] == ["field-not-simulated"]


@pytest.mark.parametrize(
    ("new", "gaps"),
    [
        ([workload("web-v2")], ["load-not-moved"]),
        ([workload(kind="StatefulSet")], ["load-not-moved"]),
        ([workload(replicas=0), workload("green", replicas=2)], ["load-not-moved"]),
        ([workload(), workload("api")], []),
        ([workload("agent", "DaemonSet")], []),
    ],
)
def test_a_workload_that_takes_over_from_another_is_not_evaluated(write, new, gaps):
    old = [workload(), workload("green", replicas=0)]
    assert changes(write(old, old, new))[1] == gaps


def test_a_deployment_that_becomes_a_rollout_is_not_stopped(write):
    rollout = workload(kind="Rollout", replicas=1) | {"apiVersion": "argoproj.io/v1alpha1"}
    with prepared(*write([workload(replicas=4)], [workload(replicas=4)], [rollout])) as written:
        loaded = plan_of(written.source).loaded
    found = changes_between(loaded["current"], loaded["proposed"])
    assert (found.stopped, [gap.code for gap in found.gaps()]) == ([], ["load-not-moved"])
    assert "default/web changes its kind" in next(found.gaps()).reason


def test_no_credential_of_an_extender_or_a_trigger_is_stored(write, tmp_path):
    extender = {"urlPrefix": "https://me:hunter2@ext/a", "filterVerb": "f", "tlsConfig": {"keyData": "hunter2A"}}
    scheduler = {"apiVersion": "kubescheduler.config.k8s.io/v1", "kind": "KubeSchedulerConfiguration"}
    trigger = {"type": "mssql", "metadata": {"host": "db;Password=hunter2", "targetValue": "5"}}
    scaler = {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "metadata": {"name": "web"}}
    scaler["spec"] = {"scaleTargetRef": {"name": "web"}, "triggers": [trigger]}
    with prepared(*write([workload()], [CONFIG], [scheduler | {"extenders": [extender]}, scaler])):
        stored = b"".join(path.read_bytes() for path in (tmp_path / "out").rglob("*") if path.is_file())
    assert b"https://ext/a" in stored
    assert b"hunter2" not in stored


def test_deleted_workloads_lose_their_pods_and_that_is_no_outage(write):
    stays, gone = workload("api", replicas=1), [workload(replicas=2), workload("agent", "DaemonSet")]
    report = plan(
        *write([stays, *gone, HPA | {"status": HPA_STATUS}], [stays, *gone], [stays]),
        seeds=1,
        executor=LocalExecutor(1),
    )
    current, proposed = (each.metrics["requested.cpu"].median for each in report.candidates)
    assert proposed == pytest.approx(current / 4)
    assert tripped(statuses_of(report), ["worse", "trade-off", "not-evaluated"]) == []


@pytest.mark.parametrize(
    ("new", "fail_on", "code"),
    [
        ([workload(), CHART], "worse,trade-off,not-evaluated", 0),
        ([workload(cpu="64"), CHART], "worse", 3),
        ([workload(), {**CHART, "spec": {"a": 2}}], "worse", 0),
        ([workload(cpu="64"), {**CHART, "spec": {"a": 2}}], "not-evaluated", 3),
        ([workload(), CHART], "worse,wrose", 2),
        ([], "worse", 2),
    ],
)
def test_the_exit_code_of_a_pull_request(write, new, fail_on, code):
    write([workload()], [workload(), CHART], new)
    command = "plan --snapshot cluster.yaml --base base.yaml -f new.yaml --seeds 1 -j 1 --no-report -o json --fail-on"
    result = CliRunner().invoke(cli, [*command.split(), fail_on], catch_exceptions=False)
    assert result.exit_code == code, result.output
    assert ("gate failed" in result.stderr) == (code == 3)
    assert code == 2 or json.loads(result.stdout)["isComplete"]


def test_a_directory_holds_one_change_at_a_time(write, tmp_path):
    """Neither an earlier answer nor a second plan may be taken for this one's."""
    arguments = write([workload()], [workload()], [workload(cpu="2")])
    claim("out")
    earlier = [
        "comparison.json",
        "report.html",
        "runs/proposed/seed-1/a",
        "runs/proposed/seed-0/a",
        "runs/current/seed-1/a",
    ]
    write_files(tmp_path / "out", dict.fromkeys(earlier, b""))
    with prepared(*arguments, seeds=1), ThreadPoolExecutor() as other:
        assert [name for name in earlier if (tmp_path / "out" / name).exists()] == earlier[3:]
        with pytest.raises(InputError, match="in use"):
            other.submit(plan, *arguments).result()


@pytest.mark.parametrize(
    ("resource", "bears_on"),
    [
        ("horizontalpodautoscalers.autoscaling", ["Any"]),
        ("csinodes,resourcequotas", ["Any", "Nothing"]),
        ("csinodes", ["Nothing"]),
    ],
)
def test_a_forbidden_kind_is_a_gap_that_blocks_if_it_could_hide_harm(write, resource, bears_on):
    note = {**CONFIG, "metadata": {"name": SNAPSHOT}, "data": {FORBIDDEN: resource}}
    with prepared(*write([workload(), note], [], [workload(cpu="2")])) as written:
        gaps = plan_of(written.source).first.gaps
    assert [gap.bears_on for gap in gaps if gap.code == "kind-forbidden"] == bears_on


def test_a_misspelt_condition_passes_nothing():
    with pytest.raises(ValueError, match="wrose"):
        tripped(["worse"], ["wrose"])


@pytest.mark.parametrize(
    ("status", "condition"),
    [
        ("pods missing", "worse"),
        ("misses a limit", "worse"),
        ("unknown", "not-evaluated"),
        ("no results", "not-evaluated"),
        ("failed", "degraded"),
    ],
)
def test_a_condition_also_stops_a_worse_status(status, condition):
    assert tripped([status], [condition]) == [condition]


def test_a_gate_passes_no_comparison_that_is_unfinished_or_has_only_a_baseline(write):
    report = plan(*write([workload()], [workload()], [workload(image="app:2")]), seeds=1, executor=LocalExecutor(1))
    edits = {}, {"is_complete": False}, {"candidates": report.candidates[:1]}
    found = ["not-evaluated" in statuses_of(msgspec.structs.replace(report, **each)) for each in edits]
    assert found == [False, True, True]
