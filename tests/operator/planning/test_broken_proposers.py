"""Each proposer is broken on a fault that it would repair, and its wrong edit is never called a fix."""

import json
from copy import deepcopy
from functools import partial
from typing import NamedTuple

import numpy as np
import pytest

from autoscaling.cosim.engine import test_gpus
from autoscaling.cosim.engine.diagnosis import test_binding_rules as rules
from autoscaling.cosim.engine.scenes import deployment, scene, steps, visits
from autoscaling.cosim.engine.volume_scenes import claim, storage_class, volume
from autoscaling.questions.drill import test_drills, test_joint_fixes, test_needs
from stowplan_autoscaling.cosim.edits.remedy import Remedy, Setting
from stowplan_autoscaling.cosim.results.findings.codes import CODES, REASONS
from stowplan_autoscaling.cosim.results.findings.edits import Fixes
from stowplan_autoscaling.drills import Rehearsal, Settings
from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.questions.drill.runs import Runs
from stowplan_autoscaling.questions.plan.fixes.trials import with_tried_fixes
from stowplan_autoscaling.questions.plan.short_runs import ShortRuns
from stowplan_autoscaling.questions.runs.executors.executor import Silent
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from support import faults, job_pods, priced_clusters
from support.commands import invoke
from support.drill_clusters import ZONE, Cluster
from support.job_pools import record_spread_jobs
from support.pooled_scenes import pooled
from support.prometheus import serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster, hpa
from support.simulations import write

from . import test_one_fix, test_printed_commands, test_remedies
from .test_recorded_failures import ADDED_AFFINITY, DEFAULT_SPREAD, one_zone_has_room
from .web_dumps import with_web

WEB = "Deployment shop/web"
WRONG = "wait a second"
CURRENT = [{"name": "current"}]


class Fault(NamedTuple):
    """`cause` is a reason or "code/cause", and `proposers` are places in its Fix. `drill` is the kind that finds it."""

    cause: str
    write: object
    proposers: tuple = (0,)
    drill: str = ""

    @property
    def fix(self):
        code, is_code, cause = self.cause.partition("/")
        return (CODES[code].cause_named(cause) if is_code else REASONS[code]).fix


def dump(cluster, duration="12m", **spec):
    return partial(cluster.write, duration=duration, candidates=CURRENT, **spec)


def written(simulation):
    return lambda folder: write(folder, simulation | {"spec": simulation["spec"] | {"candidates": CURRENT}})


def of_plan(cause, proposers=(0,), duration="31m"):
    base, web = test_remedies.OF_PLAN[cause]
    return Fault(cause, dump(with_web(base, "Deployment", **web), duration), proposers)


def of_drill(cause, case):
    _, base, web = test_remedies.OF_DRILLS[case]
    return Fault(cause, with_web(base, "Deployment", **web).write, drill=case.partition("/")[0])


def recorded(code, **incident):
    simulation = scene(rules.web(1, {"resources": {"limits": {"cpu": "1", "memory": "1Gi"}}}), duration="2m")
    simulation["spec"]["recording"] = {"incidents": [{"workload": WEB, "container": "main", **incident}]}
    return Fault(f"{code}/", written(simulation))


def jobs(templates, arrivals, **spec):
    idle = {"objects": [deployment(resources={})]}
    return lambda folder: job_pods.written(folder, templates, arrivals, candidates=CURRENT, workloads=idle, **spec)


def preferring(field, **term):
    """Return a scene in which web has a node of zone a to itself. The other node there is full, and zone b has room."""
    affinity = {field: {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, **term}]}}
    others = [deployment(name, **rules.requesting(cpu=cpu)) for name, cpu in (("api", "3500m"), ("db", "2"))]
    for workload, zone in zip(others, "ab", strict=True):
        workload["spec"]["template"]["spec"]["nodeSelector"] = {ZONE: zone}
    return pooled(*others, rules.web(affinity=affinity), pool={"zones": ["a", "b"]})


def waiting_for_its_volume():
    """Return a cluster in which the new pod of a rollout starts on another node than the old one."""
    volumes = [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]
    cluster = Cluster().deployment("web", 1, "3", volumes=volumes)
    cluster.of("Deployment")[0]["spec"]["template"]["metadata"]["annotations"] = {"release": "2"}
    cluster.items += [storage_class(), volume("data", {}), claim("data", volumeName="data")]
    return cluster


def with_killed_sidecar():
    sidecar = {"name": "proxy", "image": "proxy:1", "restartPolicy": "Always", **rules.limited_to("100Mi")}
    simulation = rules.using("1Gi", rules.web(1, rules.limited_to("1Gi"), initContainers=[sidecar]))
    simulation["spec"]["demand"][0]["web"]["sidecars"] = [{"name": "proxy", "memory": "200Mi"}]
    return simulation


def with_crashing_pods():
    cluster = Cluster().deployment("web", 2).budget("web", maxUnavailable=1)
    for pod in cluster.of("Pod"):
        test_needs.broken(pod)
    return cluster


def churning():
    cluster = test_printed_commands.grouped([("work", 2, 2, 5)], flags=FAST_SCALE_DOWN).deployment("web", 2, "3")
    cluster.items += test_printed_commands.with_cron_job().of("CronJob")
    return cluster


def overloaded():
    """Return a scene in which one pod with ten threads serves 100 of 180 requests a second, and has CPU to spare."""
    demand = visits(steps(("0s", 180)), cpuPerRequest="1m", waitPerRequest="99ms", threads=10, timeout="1s")
    return scene(deployment(), demand=[demand], settle="1m", duration="3m")


def with_low_target():
    cluster = Cluster().deployment("web", 3).hpa("web", 3, "75m", 3)
    cluster.of("HorizontalPodAutoscaler")[0]["spec"]["metrics"][0]["resource"]["target"]["averageUtilization"] = 5
    return cluster


def with_unready_node():
    """Return a cluster with two empty nodes, and a NotReady one that uses up the default budget of 10%."""
    cluster = Cluster(4, karpenter=["on-demand"], disruption={"consolidateAfter": "30s"}).deployment("web", 1)
    for node in cluster.of("Node"):
        node["metadata"]["labels"]["karpenter.sh/initialized"] = "true"
    cluster.of("Node")[-1]["status"]["conditions"][0]["status"] = "Unknown"
    return cluster


def with_cheaper_pool():
    disruption = {"consolidationPolicy": "WhenEmptyOrUnderutilized", "consolidateAfter": "30s"}
    cluster = Cluster(karpenter=["on-demand"], weight=50, disruption=disruption)
    cheap = cluster.add(deepcopy(cluster.of("NodePool")[0]))
    cheap["metadata"] |= {"name": "cheap", "uid": "cheap"}
    cheap["spec"]["weight"] = 10
    cheap["spec"]["template"]["spec"]["requirements"][0]["values"] = ["m6a.xlarge"]
    return cluster.deployment("web", 3, "3")


def skewed():
    """Return a cluster whose pods are on two nodes of three, against their topology spread constraint."""
    rule = {"maxSkew": 1, "topologyKey": ZONE, "whenUnsatisfiable": "DoNotSchedule"}
    rule["labelSelector"] = test_one_fix.SELECTOR
    cluster = Cluster().deployment("web", 4, topologySpreadConstraints=[rule])
    for number, pod in enumerate(cluster.of("Pod")):
        pod["spec"]["nodeName"] = cluster.nodes[number % 2]
    return cluster


def with_full_fixed_group():
    cluster = test_one_fix.labelled(Cluster(), {priced_clusters.EKS: "work"})
    return cluster.deployment("web", 3, "3")


def with_few_pod_slots():
    cluster = priced_clusters.grouped([("work", 2, 2, 5)]).deployment("web", 9, "10m")
    for node in cluster.of("Node"):
        for part in ("capacity", "allocatable"):
            node["status"][part] = {**node["status"][part], "pods": "5"}
    return cluster


def with_crowded_autoscaler():
    cluster = faults.labelled(Cluster(), {"cloud.google.com/gke-nodepool": "web"})
    cluster.running(faults.controller("cluster-autoscaler:1", {"resources": {"requests": {"cpu": "500m"}}}))
    return cluster.deployment("web", 2, "3800m")


def planned(cluster):
    """Return a function that gives the findings of `stowplan plan` on a dump."""

    def findings(folder):
        priced_clusters.plan(folder, cluster, "--no-replay", "-o", "json")
        return priced_clusters.candidates(folder)[0]["findings"]

    return findings


def planned_with_spread_jobs(folder):
    record_spread_jobs(folder)
    inputs = "--snapshot", folder / "hour.stowplan", "--prices", folder / "prices.csv", "--results", folder / "out"
    result = invoke("plan", *inputs, "--no-replay", "--no-report", "-o", "json")
    return json.loads(result.stdout)["candidates"][0]["findings"]


def planned_after_release(folder):
    """Return the findings of an hour of flat load, in which the new pods of a release burn CPU for five minutes."""
    cluster = RecordedCluster(3600)
    cluster.node("node-0", cpu=16)
    old, new, extra = Life(deleted=1230), Life(1200, 1230), Life(1290, 1320, 1830)
    lives = [old] * 3 + [new] * 3 + [extra] * 6
    cluster.workload("web", lives, lambda seconds: np.where((seconds >= 1230) & (seconds < 1500), 6, 0.9))
    for name in ("web-abc-0", "web-abc-1", "web-abc-2"):
        cluster.lines = [text.replace("web-abc", "web-old") if f'"{name}"' in text else text for text in cluster.lines]
    owner = {"owner_kind": "Deployment", "owner_name": "web"}
    cluster.series("kube_replicaset_owner", 1, namespace=NAMESPACE, replicaset="web-old", **owner)
    cluster.add(hpa("web", 80, minReplicas=3, maxReplicas=9))
    objects, history = cluster.write(folder)
    options = [*cluster.window, "--no-replay", "--no-report", "--results", folder / "out", "-o", "json"]
    with serving(history, folder / "prometheus") as url:
        result = invoke("plan", "--snapshot", objects, "--prometheus-url", url, *options)
    return json.loads(result.stdout)["candidates"][0]["findings"]


FAST_SCALE_DOWN = ["--scale-down-unneeded-time=30s", "--scale-down-delay-after-add=30s"]
COMMANDS, PENDING = test_printed_commands.FAULTS, test_one_fix.PENDING
IN_ZONE_A = {"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["a"]}]}
RUNNERS = [job_pods.arrival("linux", at, seconds) for at in (0, 120) for seconds in (300, 1200)]
NEAR_API = {"topologyKey": ZONE, "labelSelector": {"matchLabels": {"app": "api"}}}
BUSY = [{"name": "web", "target": test_drills.WEB, "series": {"constant": {"value": 1.3}}, "usage": {}}]
OVERLOAD = Fault("requests-failed/overloaded", written(overloaded()))
OF_SCHEDULERS = [
    Fault(cause, dump(one_zone_has_room(), schedulerProfiles={"configuration": configuration}))
    for cause, configuration in (("added-affinity", ADDED_AFFINITY), ("default-spread", DEFAULT_SPREAD))
]

FAULTS = [
    *(Fault(cause, written(simulation)) for cause, simulation in rules.REPAIRED.items() if cause != "oom-killed/"),
    *(of_plan(cause) for cause in test_remedies.OF_PLAN if cause != "node-kept/local-storage"),
    of_plan("node-kept/local-storage", (0, 1)),
    Fault("node-kept/kube-system-pod", dump(COMMANDS["--skip-nodes-with-system-pods"])),
    Fault("node-kept/preferred-affinity", written(preferring("podAffinity", podAffinityTerm=NEAR_API))),
    Fault("node-kept/preferred-node-affinity", written(preferring("nodeAffinity", preference=IN_ZONE_A))),
    Fault("node-churn/", dump(churning(), "1h")),
    Fault("node-churn/", dump(COMMANDS["consolidateAfter from 0s to 30m"], "1h"), (1,)),
    Fault("single-replica-moved/", dump(COMMANDS["run at least 2 replicas"])),
    *(
        Fault(cause, written(rules.PENDING[cause][0]))
        for cause in ("node-selector", "taint", "spread-label", "too-large")
    ),
    Fault("spread-taints", written(rules.PENDING["spread-taints"][0]), (0, 1)),
    Fault("spread", dump(COMMANDS["minDomains"]), (0, 1)),
    Fault("pod-affinity", dump(COMMANDS["make the pod affinity preferred"]), (1,)),
    Fault("anti-affinity", dump(PENDING["lower replicas from 5 to 3"]), (1, -1)),
    Fault("no-room", dump(PENDING["grow NodePool main from 3 to 5 nodes"]), (1,)),
    Fault("pool-label", dump(PENDING["add the label class=apps to NodePool default"])),
    Fault("pool-limit", dump(COMMANDS["--cores-total from 4:12 to 4:24"])),
    Fault("pool-limit", dump(PENDING["raise the maximum size from 2 to 4"]), (-1,)),
    Fault("quota", dump(PENDING["raise memory from"])),
    Fault("volume-in-use", dump(waiting_for_its_volume(), "15m")),
    Fault("over-limit", written(rules.REPAIRED["oom-killed/"])),
    Fault("sidecar-over-limit", written(with_killed_sidecar())),
    Fault("over-request", written(rules.using("3Gi", rules.web(3, rules.requesting(memory="100Mi"))))),
    OVERLOAD,
    *OF_SCHEDULERS,
    recorded("recorded-oom-kills", oomKills=3),
    recorded("recorded-throttling", throttled="0.5"),
    recorded("recorded-evictions", evictions=2, largest="main", peakMemory="900Mi"),
    Fault("pods-killed/eviction", jobs({"linux": job_pods.template()}, RUNNERS, **job_pods.KARPENTER)),
    Fault("gpus-fragmented/spread", jobs(test_gpus.SIZES, test_gpus.ARRIVALS, cluster=job_pods.nodes(2, 32, 8))),
    of_drill("drill-down/not-spread", "node/not-spread"),
    of_drill("drill-not-recovered/spot-only", "spot/spot-only"),
    of_drill("upgrade-blocked/disruption-budget", "upgrade/disruption-budget"),
    Fault("upgrade-blocked/pdb-unhealthy", with_crashing_pods().write, drill="upgrade"),
    Fault("spread-sold-out", test_joint_fixes.spread_over(ZONE).write, drill="zone"),
    Fault("drill-not-recovered/no-room", Cluster().deployment("web", 6, "1500m").write, drill="zone"),
    Fault("drill-not-recovered/autoscaler-no-room", with_crowded_autoscaler().write, drill="zone"),
    Fault("drill-load-lost/too-few-left", partial(Cluster().deployment("web", 3).write, demand=BUSY), drill="node"),
]

# Here `write` also runs `stowplan plan`, and returns its findings. Each fault has the result of its real edit.
OF_SNAPSHOTS = {
    Fault("hpa-at-max/low-target", planned(with_low_target())): "fixed",
    Fault("hpa-inflated/release", planned_after_release): "harmless",
    Fault("node-kept/budget-used-up", planned(with_unready_node())): "fixed",
    Fault("node-kept/pool-weight", planned(with_cheaper_pool())): "fixed",
    Fault("node-kept/pods-spread", planned_with_spread_jobs): "not-run",
    Fault("pod-limit/", planned(with_few_pod_slots())): "fixed",
    Fault("spread-violated/", planned(skewed())): "fixed",
    Fault("no-spare-replica/", planned(Cluster().deployment("web", 1))): "fixed",
    Fault("no-room-after-loss/node", planned(with_full_fixed_group())): "fixed",
}


def function_of(proposer):
    """Return one value for the proposers that differ only in an amount, such as two or three more nodes."""
    return proposer.func if isinstance(proposer, partial) else proposer


def test_every_proposer_has_a_fault():
    causes = [*REASONS.values(), *(code.cause_named(name) for code in CODES.values() for name in code.causes or [""])]
    broken = {
        function_of(fault.fix.proposers[place]) for fault in [*FAULTS, *OF_SNAPSHOTS] for place in fault.proposers
    }
    assert {
        cause.fix.advice for cause in causes if not broken.issuperset(map(function_of, cause.fix.proposers))
    } == set()


def break_proposers(monkeypatch, fault):
    """Replace the edits of the fault's proposers with an idle one, and let the scheduler's check approve of it."""
    proposers = [fault.fix.proposers[place] for place in fault.proposers]

    def broken(problem):
        remedies = [propose(problem) for propose in proposers]
        if not all(remedy.settings or remedy.added or remedy.spec for remedy in remedies):
            return Remedy()
        workload = next(name for name in problem.origins.objects if name.startswith("Deployment "))
        return Remedy(settings=[Setting(workload, "spec.minReadySeconds", "1")], text=WRONG)

    monkeypatch.setattr(fault.fix, "proposers", (broken,))
    monkeypatch.setattr(Fixes, "_passes", lambda *_: True)


def before_and_after_trial(folder, fault):
    """Return each finding of a fault twice: as it was proposed, and after its edit has run."""
    plan = plan_of(fault.write(folder), seeds=1)
    report = compare(plan, str(folder / "out"), InProcess())
    tried = with_tried_fixes(report, ShortRuns(plan, lambda: "", str(folder), lambda: False), Silent())
    return list(zip(report.candidates[0].findings, tried.candidates[0].findings, strict=True))


def finding_of_plan(folder, fault):
    findings = {f"{found['code']}/{found['cause']}": found for found in fault.write(folder)}
    assert fault.cause in findings, [found["text"] for found in findings.values()]
    return findings[fault.cause]


@pytest.mark.slow
@pytest.mark.parametrize("fault", [fault for fault in FAULTS if not fault.drill], ids=lambda fault: fault.cause)
def test_the_edit_of_a_broken_proposer_is_not_called_a_fix(tmp_path, monkeypatch, fault):
    break_proposers(monkeypatch, fault)
    pairs = before_and_after_trial(tmp_path, fault)
    trials = {after.trial for before, after in pairs if before.fix == WRONG}
    assert trials, [before.text for before, _ in pairs]
    assert trials <= {"failed", "harmless"}


@pytest.mark.slow
@pytest.mark.parametrize("fault", [fault for fault in FAULTS if fault.drill], ids=lambda fault: fault.cause)
def test_a_drill_does_not_confirm_the_edit_of_a_broken_proposer(tmp_path, monkeypatch, fault):
    break_proposers(monkeypatch, fault)
    runs = Runs(source=fault.write(tmp_path), results=str(tmp_path / "out"))
    drills = Rehearsal(runs, Settings(kinds=[fault.drill])).run().drills
    assert {fix.confirmed for drill in drills for fix in drill.fixes if fix.text == WRONG} == {False}


@pytest.mark.slow
@pytest.mark.parametrize("fault", OF_SNAPSHOTS, ids=lambda fault: fault.cause)
def test_plan_does_not_call_the_edit_of_a_broken_proposer_a_fix(tmp_path, monkeypatch, fault):
    break_proposers(monkeypatch, fault)
    found = finding_of_plan(tmp_path, fault)
    assert (found["trial"], found["fix"] == WRONG) in {("failed", False), ("harmless", True)}, found["text"]


@pytest.mark.slow
@pytest.mark.parametrize("fault", OF_SNAPSHOTS, ids=lambda fault: fault.cause)
def test_plan_offers_the_edit_of_an_intact_proposer(tmp_path, fault):
    found = finding_of_plan(tmp_path, fault)
    assert found["edits"], found["text"]
    assert found["trial"] == OF_SNAPSHOTS[fault], found["text"]


@pytest.mark.slow
def test_the_replicas_of_an_intact_proposer_end_an_overload(tmp_path):
    ((_, found),) = before_and_after_trial(tmp_path, OVERLOAD)
    assert (found.cause, found.trial) == ("overloaded", "fixed")
    assert [(edit.key, edit.value) for edit in found.edits] == [("replicas", "2")]


@pytest.mark.slow
@pytest.mark.parametrize("fault", OF_SCHEDULERS, ids=lambda fault: fault.cause)
def test_a_pod_that_repeats_its_schedulers_rule_gets_a_node(tmp_path, fault):
    pairs = before_and_after_trial(tmp_path, fault)
    assert [found.trial for _, found in pairs if "default-scheduler" in found.text] == ["fixed"], pairs
