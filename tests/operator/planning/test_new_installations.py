"""Manifests alone get a whole price, true causes, and fixes that were put to the test."""

import json
from collections import Counter
from types import SimpleNamespace

import pytest
import yaml

from stowplan_autoscaling.cosim.edits.origins import Origins
from stowplan_autoscaling.cosim.loading.queries.cron_triggers import HOUR
from stowplan_autoscaling.cosim.results.findings.causes.pod_rules import _spread_first
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.drill.peak import held
from stowplan_autoscaling.questions.drill.targets import targets_after_fix
from stowplan_autoscaling.questions.judge.confidence.manifests import manifest_notes
from stowplan_operator.planning import Inputs, prepared
from stowplan_scheduler.timestamps import format_time
from support.commands import invoke

ZONE, HOST = "topology.kubernetes.io/zone", "kubernetes.io/hostname"
QUEUE = {"type": "rabbitmq", "metadata": {"queueName": "q", "mode": "QueueLength", "value": "5"}}
CPU = {"type": "cpu", "metricType": "Utilization", "metadata": {"value": "50"}}
CONTAINERS = [{"name": "app", "image": "app", "resources": {"requests": {"cpu": "500m", "memory": "256Mi"}}}]


def manifest(api_version, kind, name, **spec):
    return {"apiVersion": api_version, "kind": kind, "metadata": {"name": name, "namespace": "shop"}, "spec": spec}


def deployment(name="web", replicas=1, **pod):
    template = {"metadata": {"labels": {"app": name}}, "spec": {"containers": CONTAINERS, **pod}}
    selector = {"matchLabels": {"app": name}}
    return manifest("apps/v1", "Deployment", name, replicas=replicas, selector=selector, template=template)


def scaler(name, *triggers, minimum=1):
    spec = {"scaleTargetRef": {"name": name}, "minReplicaCount": minimum, "triggers": triggers}
    return manifest("keda.sh/v1alpha1", "ScaledObject", name, **spec)


def cron(start="0 * * * *", end="20 * * * *"):
    return {"type": "cron", "metadata": {"timezone": "UTC", "start": start, "end": end, "desiredReplicas": "4"}}


def weekly_job(schedule="0 3 * * 0"):
    job = {"spec": {"template": {"spec": {"containers": CONTAINERS, "restartPolicy": "Never"}}}}
    return manifest("batch/v1", "CronJob", "report", schedule=schedule, jobTemplate=job)


def spread(key, app="web"):
    selector = {"matchLabels": {"app": app}}
    return {"maxSkew": 1, "topologyKey": key, "whenUnsatisfiable": "DoNotSchedule", "labelSelector": selector}


def pool(name, capacity_type, cores):
    requirements = [
        {"key": "karpenter.sh/capacity-type", "operator": "In", "values": [capacity_type]},
        {"key": "node.kubernetes.io/instance-type", "operator": "In", "values": ["m5.large", "m5.24xlarge"]},
    ]
    spec = {"limits": {"cpu": cores}, "template": {"spec": {"requirements": requirements}}}
    return manifest("karpenter.sh/v1", "NodePool", name, **spec) | {"metadata": {"name": name}}


def written(folder, objects):
    (folder / "app.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": objects}))
    return str(folder / "app.json")


def loaded(folder, *objects):
    with prepared(Inputs(snapshot=written(folder, objects)), str(folder / "out")) as found:
        return plan_of(found.source).first


def answer(folder, objects, *words):
    options = "--snapshot", written(folder, objects), "--seeds=1", "-j1", "--no-report", "--results", folder / "out"
    return " ".join(invoke(*words, *options).stdout.split())


@pytest.mark.parametrize(
    ("trigger", "hours", "start"),
    [
        (CPU, 1, "05T00:00"),
        (cron(), 1, "05T00:10"),
        (cron("0 5 * * *", "0 23 * * *"), 24, "05T05:30"),
        (cron("0 8 * * 6", "0 18 * * 6"), 168, "10T08:30"),
        (cron("0 0 20 * *", "0 0 21 * *"), 168, "05T00:30"),
    ],
)
def test_only_a_cron_trigger_sets_the_clock(tmp_path, trigger, hours, start):
    spec = loaded(tmp_path, deployment(), scaler("web", trigger), weekly_job()).spec
    assert (spec.duration / HOUR, format_time(spec.start)) == (hours, f"2026-01-{start}:00Z")


def test_a_drill_of_a_weekly_schedule_has_the_usual_sync_period(tmp_path):
    week = loaded(tmp_path, deployment(), scaler("web", cron("0 8 * * 6", "0 18 * * 6")))
    document = yaml.safe_load((tmp_path / "out/simulation.yaml").read_text())
    assert "syncPeriod" in str(document)
    assert "syncPeriod" not in str(held(document, {"name": "current"}, week, 0))


def test_what_may_make_other_pods_is_named(tmp_path):
    custom = [manifest("monitoring.coreos.com/v1", kind, "metrics") for kind in ("Prometheus", "ServiceMonitor")]
    notes = manifest_notes(loaded(tmp_path, deployment(), weekly_job(), manifest("v1", "Secret", "key"), *custom))
    (missing,) = (note.text for note in notes if note.code == "missing-pods")
    assert missing.startswith("Any pods of CronJob shop/report, Prometheus shop/metrics are not simulated")


@pytest.mark.parametrize(("schedule", "is_named"), [("15 0 * * 1", True), ("15 * * * *", False), ("0 3 * * 0", False)])
def test_a_rare_job_that_is_due_in_the_run_is_named_as_overcounted(tmp_path, schedule, is_named):
    notes = manifest_notes(loaded(tmp_path, deployment(), weekly_job(schedule)))
    assert ("overcounted-jobs" in {note.code for note in notes}) == is_named


@pytest.mark.parametrize(("fields", "replicas"), [({}, 3), ({"idleReplicaCount": 0}, 0)])
def test_keda_raises_zero_replicas_to_its_minimum(tmp_path, fields, replicas):
    queue = scaler("web", QUEUE, minimum=3)
    queue["spec"] |= fields
    (web,) = loaded(tmp_path, deployment(replicas=0), queue).of("Deployment")
    assert web.value["spec"]["replicas"] == replicas


@pytest.mark.parametrize("advanced", [{}, {"scalingModifiers": {"formula": "queue + clock", "target": "1"}}])
def test_a_cron_trigger_in_a_formula_with_an_unknown_metric_is_named(tmp_path, advanced):
    mixed = scaler("web", QUEUE | {"name": "queue"}, cron() | {"name": "clock"})
    mixed["spec"]["advanced"] = advanced
    notes = manifest_notes(loaded(tmp_path, deployment(), mixed))
    assert ("missing-pods" in {note.code for note in notes}) == bool(advanced)


@pytest.mark.slow
def test_what_a_change_adds_without_its_pods_is_named(tmp_path):
    (tmp_path / "job.json").write_text(json.dumps(weekly_job()))
    text = answer(tmp_path, [deployment()], "plan", "-f", tmp_path / "job.json")
    assert "pods of CronJob shop/report are not simulated" in text


@pytest.mark.parametrize("is_pinned", [True, False])
def test_a_workload_that_can_use_one_zone_gets_no_min_domains(tmp_path, is_pinned):
    zone = loaded(tmp_path, deployment()).pools[0].types[0].offers[0].zone
    found = loaded(tmp_path, deployment(replicas=3, nodeSelector={ZONE: zone} if is_pinned else {}))
    remedy = _spread_first(ZONE, SimpleNamespace(objects=list(found.of("Deployment")), origins=Origins(found)))
    assert ("minDomains" in remedy.text) != is_pinned


@pytest.mark.slow
def test_each_autoscaler_is_simulated_or_keeps_the_written_replicas(tmp_path):
    scalers = {
        "memory": scaler("memory", CPU | {"type": "memory"}),
        "queue": scaler("queue", QUEUE, minimum=0),
        "mixed": scaler("mixed", QUEUE, cron(), minimum=0),
        "large": scaler("large", CPU, minimum=6),
        "sleepy": scaler("sleepy", CPU, cron(), minimum=0),
    }
    text = answer(tmp_path, [*(deployment(name, 2) for name in scalers), *scalers.values()], "plan")
    summary = json.loads((tmp_path / "out/runs/current/seed-0/summary.json").read_text())
    replicas = {found["workload"].partition("/")[2]: found["replicas"] for found in summary["workloads"]}
    ranges = {name: (level["minimum"], level["maximum"]) for name, level in replicas.items()}
    assert ranges == {"memory": (2, 2), "queue": (2, 2), "mixed": (2, 4), "large": (6, 6), "sleepy": (0, 4)}
    assert "arrived while it was scaled to zero" in text


@pytest.mark.slow
def test_a_wrong_selector_is_mended_everywhere_and_each_command_names_a_source(tmp_path):
    rules = [spread(ZONE, "typo"), spread(HOST, "typo"), spread("kubernetes.io/arch")]
    text = answer(tmp_path, [deployment(replicas=2, topologySpreadConstraints=rules)], "plan")
    assert "NodePool assumed has 1 node" in text
    assert f"stowplan drill --snapshot {tmp_path}" in text
    again = invoke("compare", "-f", tmp_path / "out/simulation.yaml", "--no-report", "--results", tmp_path / "out")
    (report,) = json.loads((tmp_path / "out/comparison.json").read_text())["candidates"]
    (found,) = (found for found in report["findings"] if found["cause"] == "spread-selector")
    assert [edit["key"].partition("[")[2] for edit in found["edits"]] == [
        "0].labelSelector",
        "0].minDomains",
        "1].labelSelector",
    ]
    assert "stowplan plan --snapshot MANIFESTS --" in again.stdout


@pytest.mark.slow
def test_a_change_compares_new_installations_and_patches_no_cluster(tmp_path):
    text = answer(tmp_path, [deployment()], "plan", "--set=deploy/web:replicas=5")
    assert "This compares new installations." in text[:150]
    assert "kubectl" not in text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("others", "cause", "edited"),
    [([], "spot-only", "cheap"), ([pool("steady", "on-demand", "1")], "pool-limit", "steady")],
)
def test_sold_out_spot_is_no_limit_but_a_full_pool_is(tmp_path, others, cause, edited):
    objects = [deployment(replicas=2), pool("cheap", "spot", "50"), *others]
    (drill,) = json.loads(answer(tmp_path, objects, "drill", "spot", "--no-confirm", "-o", "json"))["drills"]
    assert [found["cause"] for found in drill["findings"]] == [cause]
    assert {edit["object"] for fix in drill["fixes"] for edit in fix["edits"]} == {f"NodePool {edited}"}


@pytest.mark.parametrize(
    ("pods", "targets"),
    [
        ({"a": {"web": 1, "api": 1}, "b": {"web": 1, "api": 1}}, ["a"]),
        ({"a": {"api": 1}, "b": {"web": 2}}, ["a", "b"]),
        ({"b": {"web": 1}, "c": {"web": 1, "api": 2}}, ["c"]),
        ({"a": {}}, []),
    ],
)
def test_the_fault_follows_the_pods_that_a_fix_has_moved(pods, targets):
    placed = {target: Counter(counts) for target, counts in pods.items()}
    assert targets_after_fix(["web", "api"], "a", Counter(web=1, api=1), placed) == targets


@pytest.mark.slow
def test_a_spread_under_karpenter_gets_min_domains_and_says_what_that_costs(tmp_path):
    text = answer(tmp_path, [deployment()], "drill", "zone")
    assert "can keep a replacement Pending while a zone is down" in text
    assert "minDomains: 2" in (tmp_path / "out/patches/deployment_shop_web.yaml").read_text()
