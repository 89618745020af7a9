"""The stages of `plan --base` that need the cluster: static checks, renames, deletions and namespaces."""

from dataclasses import replace

import pytest

from stowplan_autoscaling.cosim.loading.admission.pod_security import ENFORCE
from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.inputs.needs import MIN_READY
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_autoscaling.questions.judge.aggregation.reviewing import review_of
from stowplan_autoscaling.questions.judge.confidence.coverage import changes_of
from stowplan_operator.planning import prepared
from support.pull_requests import CHART, CLASS, HPA, workload


def manifest(version, kind, name="one", **spec):
    return {"apiVersion": version, "kind": kind, "metadata": {"name": name}, "spec": spec}


def monthly(cpu="1", **pod):
    template = workload("report", cpu=cpu)["spec"]["template"]
    template["spec"] |= {"restartPolicy": "Never", **pod}
    return manifest(
        "batch/v1", "CronJob", "report", schedule="0 3 20 * *", jobTemplate={"spec": {"template": template}}
    )


def budget(app="web", **spec):
    return manifest("policy/v1", "PodDisruptionBudget", selector={"matchLabels": {"app": app}}, **spec)


def quota(**hard):
    return manifest("v1", "ResourceQuota", hard=hard)


def default_limit(cpu):
    return manifest("v1", "LimitRange", limits=[{"type": "Container", "default": {"cpu": cpu}}])


def planned(arguments):
    with prepared(*arguments) as written:
        return plan_of(written.source)


def gaps(plan):
    change = changes_between(*plan.loaded.values())
    return [gap.code for gap in (*change.gaps(), *plan.loaded["proposed"].gaps) if gap.part == "change"]


WEB = workload(replicas=3)
AGENT = workload("agent", "DaemonSet")
RUNNING = manifest("v1", "Pod", nodeName="n0", **workload(cpu="6")["spec"]["template"]["spec"])
HOOK = manifest("batch/v1", "Job", **monthly("9")["spec"]["jobTemplate"]["spec"]) | {"metadata": {"generateName": "a-"}}
LIMITS = manifest("v1", "LimitRange", limits=[{"type": "Container", "min": {"cpu": "2"}}])
LARGE = {"key": "node.kubernetes.io/instance-type", "operator": "In", "values": ["m5.8xlarge"]}
NODE_CLASS = {"group": "karpenter.k8s.aws", "kind": "EC2NodeClass", "name": "default"}
POOL = manifest("karpenter.sh/v1", "NodePool", template={"spec": {"requirements": [LARGE], "nodeClassRef": NODE_CLASS}})
TAINTED_POOL = put(POOL, ("spec", "template", "spec", "taints"), [{"key": "gpu", "effect": "NoSchedule"}])
CLAIM = manifest(
    "v1", "PersistentVolumeClaim", accessModes=["ReadWriteOnce"], resources={"requests": {"storage": "1Gi"}}
)
USER = monthly(priorityClassName="high", volumes=[{"name": "a", "persistentVolumeClaim": {"claimName": "one"}}])
SERVICE = manifest("v1", "Service", selector={"app": "web"})
DATABASE = put(RUNNING, ("metadata", "labels"), {"app": "db"})
IS_NEAR = {
    "requiredDuringSchedulingIgnoredDuringExecution": [
        {"topologyKey": "node.kubernetes.io/instance-type", "labelSelector": {"matchLabels": {"app": "db"}}}
    ]
}
BY_RACK = {"maxSkew": 1, "topologyKey": "rack", "whenUnsatisfiable": "DoNotSchedule"}
BY_HOST = BY_RACK | {"topologyKey": "kubernetes.io/hostname"}
BOUND = put(CLAIM, ("spec", "volumeName"), "one")
FAR_VOLUME = manifest(
    "v1",
    "PersistentVolume",
    accessModes=["ReadWriteOnce"],
    capacity={"storage": "1Gi"},
    local={"path": "/a"},
    claimRef={"namespace": "default", "name": "one"},
    nodeAffinity={"required": {"nodeSelectorTerms": [{"matchExpressions": [LARGE]}]}},
)


def enforcing(level):
    return put(manifest("v1", "Namespace", "default"), ("metadata", "labels", ENFORCE), level)


@pytest.mark.parametrize(
    ("same", "old", "new", "check", "words"),
    [
        ([], [monthly()], [monthly("8")], None, ""),
        ([AGENT], [monthly()], [monthly("8")], "fit", "8 cpu, and the largest node that it could use has 7"),
        ([], [monthly("9")], [monthly("10")], None, ""),
        ([], [], [monthly(nodeSelector={"disk": "ssd"})], "fit", "label disk=ssd of its nodeSelector"),
        ([TAINTED_POOL], [], [monthly(nodeSelector={"karpenter.sh/nodepool": "one"})], "fit", "taint gpu:NoSchedule"),
        ([], [AGENT], [workload("agent", "DaemonSet", cpu="9")], "fit", "node n0"),
        ([RUNNING], [monthly()], [monthly("3")], "fit", "has 2 free"),
        ([RUNNING], [monthly("3")], [monthly("9")], "fit", "has 8"),
        ([], [], [HOOK], "fit", "Job default/a"),
        ([POOL], [], [monthly("20")], None, ""),
        ([POOL], [], [monthly("40")], "fit", "40 cpu"),
        ([monthly("20")], [POOL], [], "fit", "20 cpu"),
        ([monthly("20")], [POOL], [put(POOL, ("spec", "limits"), {"cpu": "16"})], "fit", "limit of cpu 16"),
        ([], [], [monthly(priorityClassName="absent")], "admission", "absent"),
        ([WEB], [], [LIMITS], "admission", "minimum cpu"),
        ([WEB, quota(cpu="4")], [], [monthly()], None, ""),
        ([WEB, quota(cpu="4")], [], [monthly("2")], "admission", "allows 4 of cpu, and 5 is needed"),
        ([WEB], [], [quota(memory="9Gi")], "admission", "must specify memory"),
        ([WEB], [], [budget(minAvailable="60%")], None, ""),
        ([WEB], [], [budget(minAvailable="70%")], "eviction", "3 replicas"),
        ([WEB], [], [budget(maxUnavailable=0)], "eviction", "no eviction"),
        ([budget(minAvailable=2)], [WEB], [workload(replicas=2)], "eviction", "2 replicas"),
        ([budget(minAvailable=2)], [WEB], [workload(replicas=0)], None, ""),
        ([WEB, budget(minAvailable=1)], [put(HPA, ("spec", "minReplicas"), 2)], [HPA], "eviction", "1 replica"),
        ([WEB, budget(minAvailable=1)], [], [budget(name="two", minAvailable=1)], "eviction", "same pods"),
        ([budget(minAvailable=2)], [WEB], [workload()], "eviction", "1 replica"),
        ([budget(minAvailable=2), put(HPA, ("spec", "minReplicas"), 3)], [WEB], [workload()], None, ""),
        ([WEB], [enforcing("privileged")], [enforcing("baseline")], None, ""),
        ([WEB], [enforcing("baseline")], [enforcing("restricted")], "admission", "level restricted"),
        ([enforcing("baseline")], [monthly()], [monthly(hostPID=True)], "admission", "level baseline"),
        ([enforcing("restricted"), WEB], [], [LIMITS], "admission", "minimum cpu"),
        ([CLASS, CLAIM], [], [USER], None, ""),
        ([CLASS, put(CLAIM, ("metadata", "name"), "two")], [], [USER], "fit", "default/one does not exist"),
        ([CLASS, BOUND, FAR_VOLUME], [], [USER], "fit", "its volume"),
        ([DATABASE], [], [monthly(affinity={"podAffinity": IS_NEAR})], None, ""),
        ([RUNNING], [], [monthly(affinity={"podAffinity": IS_NEAR})], "fit", "pod affinity"),
        ([RUNNING], [], [monthly(affinity={"podAntiAffinity": IS_NEAR})], None, ""),
        ([DATABASE], [], [monthly(affinity={"podAntiAffinity": IS_NEAR})], "fit", "anti-affinity"),
        ([], [], [monthly(topologySpreadConstraints=[BY_RACK])], "fit", "topology spread"),
        ([POOL], [], [monthly("20", topologySpreadConstraints=[BY_HOST])], None, ""),
        ([WEB], [SERVICE], [put(SERVICE, ("spec", "selector", "app"), "wbe")], "reference", "loses Service"),
        ([WEB, AGENT], [SERVICE], [put(SERVICE, ("spec", "selector", "app"), "agent")], None, ""),
        ([SERVICE, AGENT], [WEB], [], "reference", "is deleted and leaves Service default/one without an endpoint"),
        ([AGENT], [WEB, SERVICE], [], None, ""),
        ([SERVICE], [WEB], [workload(replicas=0)], "reference", "without an endpoint"),
        ([SERVICE], [WEB], [put(workload(replicas=0), ("metadata", "annotations", MIN_READY), "0")], None, ""),
        ([WEB], [], [default_limit("500m")], "admission", "default limit is 500m"),
        ([WEB], [], [default_limit("1")], None, ""),
        (
            [],
            [WEB, SERVICE],
            [workload("shop", replicas=3), manifest("v1", "Service", selector={"app": "shop"})],
            None,
            "",
        ),
        (
            [],
            [WEB, SERVICE],
            [workload("shop", replicas=3), manifest("v1", "Service", "two", selector={"app": "shop"})],
            None,
            "",
        ),
        ([WEB], [budget(minAvailable=1)], [budget("wbe", minAvailable=1)], "reference", "selects no pod"),
        ([WEB], [HPA], [put(HPA, ("spec", "scaleTargetRef", "name"), "wbe")], "reference", "default/wbe"),
    ],
)
def test_static_checks_report_what_the_change_breaks(write, same, old, new, check, words):
    plan = planned(write([*same, *old], [*same, *old], [*same, *new]))
    findings = review_of(plan, changes_of(plan)).findings
    assert [each.check for each in findings] == ([check] if check else [])
    assert all(words in each.message for each in findings), [each.message for each in findings]
    assert gaps(plan) == []


def test_the_stored_simulation_keeps_the_diff_and_its_gaps(write):
    plan = planned(write([WEB], [WEB], [workload(replicas=4), CHART]))
    assert [(each.name, each.bearing) for each in review_of(plan, changes_of(plan)).diff] == [
        ("db", "unknown"),
        ("web", "capacity"),
    ]
    assert gaps(plan) == ["kind-not-simulated"]


def test_a_renamed_workload_is_simulated_under_its_old_name(write):
    old = [WEB, HPA, budget(maxUnavailable=1)]
    scaler = put(HPA, ("spec", "scaleTargetRef", "name"), "shop")
    plan = planned(write(old, old, [workload("shop", cpu="2", replicas=3), scaler, budget("shop", maxUnavailable=1)]))
    changed = changes_between(*plan.loaded.values()).simulated
    assert changed == ["Deployment default/web: spec.template.spec.containers[app].resources.requests.cpu"]
    assert gaps(plan) == []


@pytest.mark.parametrize("left", [HPA, SERVICE, budget(maxUnavailable=1)])
def test_a_rename_that_leaves_something_behind_is_not_evaluated(write, left):
    assert gaps(planned(write([WEB, left], [WEB], [workload("shop", replicas=3)]))) == ["load-not-moved"]


def test_an_unrelated_workload_takes_over_nothing(write):
    assert gaps(planned(write([WEB], [WEB], [workload("shop", image="other:1")]))) == []


@pytest.mark.parametrize("deleted", [CLASS, CLAIM])
def test_an_object_may_be_deleted_together_with_its_last_user(write, deleted):
    cluster, base = [WEB, CLASS, CLAIM, USER], [WEB, USER, deleted]
    assert gaps(planned(write(cluster, base, [WEB]))) == []
    assert gaps(planned(write(cluster, base, [WEB, USER]))) == ["deletion-not-simulated"]


def test_a_claim_may_be_restored_from_a_backup_and_may_grow(write):
    restored = put(CLAIM, ("spec", "dataSourceRef"), {"apiGroup": "example.com", "kind": "Backup", "name": "a"})
    larger = put(restored, ("spec", "resources", "requests", "storage"), "5Gi")
    assert gaps(planned(write([WEB], [WEB], [WEB, restored]))) == []
    assert gaps(planned(write([CLASS, USER, restored], [restored], [larger]))) == []


def test_the_runs_of_the_unchanged_cluster_do_not_depend_on_the_change(write):
    changes = [workload(replicas=4)], [workload(replicas=5), CHART]
    assert len({planned(write(inside("shop", WEB), [WEB], each)).first.digest for each in changes}) == 1


def inside(namespace, *objects):
    return [put(each, ("metadata", "namespace"), namespace) for each in objects]


def test_a_new_object_joins_its_chart_and_not_a_namesake(write):
    api, cache = workload("api"), workload("cache")
    cluster = [*inside("shop", WEB, api), *inside("blog", WEB, cache)]
    plan = planned(write(cluster, [WEB, api], [workload(replicas=4), api, cache]))
    assert changes_between(*plan.loaded.values()).workloads == ["Deployment shop/web", "Deployment shop/cache"]


def test_an_ambiguous_name_needs_the_namespace_option(write):
    inputs, results, proposal = write([*inside("shop", WEB), *inside("blog", WEB)], [WEB], [workload(replicas=4)])
    with pytest.raises(InputError, match=r"blog.*shop; pass --namespace"):
        planned((inputs, results, proposal))
    plan = planned((inputs, results, replace(proposal, namespace="blog")))
    assert changes_between(*plan.loaded.values()).workloads == ["Deployment blog/web"]
