"""What the snapshot shows as broken is a finding, whether or not a run reproduces it."""

import pytest

from stowplan_autoscaling.cosim.results.findings.wording import edit_wording
from support.drill_clusters import Cluster
from support.eks_dump import SINCE, stored
from support.priced_clusters import candidates, plan
from support.symptoms import symptoms_of

LONG_AGO = "2026-01-04T09:00:00Z"


def shop():
    return Cluster().deployment("web", 3).hpa("web", 3, "300m", 10)


def pending(cluster, since=LONG_AGO, **spec):
    pod = cluster.of("Pod")[0]
    del pod["spec"]["nodeName"]
    pod["spec"] |= spec
    pod["metadata"]["creationTimestamp"] = since
    pod["status"] = {"phase": "Pending"}
    return cluster


def waiting(reason):
    cluster = shop()
    cluster.of("Pod")[0]["status"]["containerStatuses"] = [{"name": "web", "state": {"waiting": {"reason": reason}}}]
    return cluster


def with_condition(kind, name, status, reason="", since=LONG_AGO):
    cluster = shop()
    condition = {"type": name, "status": status, "reason": reason, "lastTransitionTime": since}
    cluster.of(kind)[0].setdefault("status", {})["conditions"] = [condition]
    return cluster


@pytest.mark.parametrize(
    ("cluster", "words"),
    [
        (pending(shop()), "Deployment shop/web has 1 pod stuck in Pending"),
        (pending(shop(), schedulerName="pakced"), "the schedulerName pakced"),
        (pending(shop(), schedulingGates=[{"name": "a.io/quota"}]), "the scheduling gate a.io/quota"),
        (waiting("ImagePullBackOff"), "cannot be pulled (container web: ImagePullBackOff)"),
        (waiting("CrashLoopBackOff"), "a failing container (container web: CrashLoopBackOff)"),
        (with_condition("Pod", "Ready", "False"), "without becoming Ready"),
        (with_condition("Node", "Ready", "Unknown"), "ec2.internal: its condition Ready is Unknown"),
        (with_condition("Deployment", "ReplicaFailure", "True"), "refuses the pods of Deployment shop/web"),
        (with_condition("HorizontalPodAutoscaler", "ScalingActive", "False", "FailedGetPodsMetric"), "does not scale"),
    ],
)
def test_a_broken_object_has_one_symptom(cluster, words):
    (symptom,) = symptoms_of(cluster.items)
    assert words in symptom.message


@pytest.mark.parametrize(
    "cluster",
    [
        shop(),
        pending(shop(), since=SINCE),
        pending(shop(), priority=-10),
        pending(shop(), schedulingGates=[{"name": "kueue.x-k8s.io/admission"}], restartPolicy="Never"),
        waiting("ContainerCreating"),
        with_condition("Pod", "Ready", "False", since=SINCE),
        with_condition("Node", "Ready", "False", since=SINCE),
        with_condition("HorizontalPodAutoscaler", "ScalingActive", "False", "ScalingDisabled"),
        with_condition("HorizontalPodAutoscaler", "ScalingLimited", "True", "TooFewReplicas"),
    ],
)
def test_a_state_that_is_new_or_intended_is_no_symptom(cluster):
    assert symptoms_of(cluster.items) == []


def cordoned(*others, healthy=3, desired=3, allowed=0):
    """The first node is cordoned, and has a pod of web, which has a budget, and of each other workload."""
    cluster = Cluster().deployment("web", 3).budget("web", minAvailable=desired)
    for name in others:
        cluster.deployment(name, 3)
    cluster.of("Node")[0]["spec"]["unschedulable"] = True
    counts = {"currentHealthy": healthy, "desiredHealthy": desired, "expectedPods": 3, "disruptionsAllowed": allowed}
    cluster.of("PodDisruptionBudget")[0]["status"] = counts
    return cluster


@pytest.mark.parametrize(
    ("cluster", "cause", "fix"),
    [
        (cordoned(), "drain", "let the budget allow one eviction"),
        (cordoned(healthy=2, desired=2), "drain-unhealthy", "other pods of Deployment shop/web are not ready"),
        (cordoned(desired=2, allowed=1), "cordoned", "kubectl uncordon"),
        (cordoned("api"), "cordoned", "kubectl uncordon"),
    ],
)
def test_a_budget_is_blamed_for_a_cordon_only_if_it_alone_keeps_pods_there(cluster, cause, fix):
    (symptom,) = symptoms_of(cluster.items)
    assert symptom.cause == cause
    assert fix in edit_wording(symptom)


def sharing(mode, *names):
    """The first and the last pod are on different nodes and use one claim. The last has not started."""
    cluster = Cluster()
    for name in names:
        cluster.deployment(name, 2, volumes=[{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}])
    cluster.add(stored("Pod", "data", {"accessModes": [mode]}) | {"kind": "PersistentVolumeClaim"})
    cluster.of("Pod")[-1]["status"] = {"phase": "Pending"}
    cluster.of("Pod")[-1]["metadata"]["creationTimestamp"] = LONG_AGO
    return cluster


def test_a_pod_that_waits_for_a_volume_names_the_workload_that_has_it():
    (symptom,) = symptoms_of(sharing("ReadWriteOnce", "api", "web").items)
    assert "volume of shop/data: a pod of Deployment shop/api has that volume on another node" in symptom.message
    assert symptoms_of(sharing("ReadWriteMany", "web").items) == []


def test_a_failing_hpa_names_the_sidecar_without_a_request():
    cluster = with_condition("HorizontalPodAutoscaler", "ScalingActive", "False", "FailedGetResourceMetric")
    assert symptoms_of(cluster.items)[0].cause == "autoscaler"
    cluster.of("Pod")[0]["spec"]["containers"].append({"name": "proxy"})
    assert "the container proxy has no cpu request" in symptoms_of(cluster.items)[0].message


@pytest.mark.slow
def test_a_symptom_comes_before_the_cost_and_no_change_is_said_to_fix_it(tmp_path):
    text = plan(tmp_path, pending(shop()), "--quiet")
    assert text.index("Deployment shop/web has 1 pod stuck in Pending.") < text.index("This cluster costs")
    assert "1. Deployment shop/web has 1 pod stuck in Pending" in text
    text = plan(tmp_path, pending(shop()), "--set", "hpa/web:max=12")
    assert "Deployment shop/web has 1 pod stuck in Pending" in text.partition("Already a problem")[2]
    assert "Fixed" not in text


@pytest.mark.slow
def test_a_symptom_that_the_run_explains_is_told_once(tmp_path):
    plan(tmp_path, pending(Cluster().deployment("web", 1, nodeSelector={"disk": "ssd"})))
    codes = {found["code"] for found in candidates(tmp_path)[0]["findings"]}
    assert codes & {"pods-pending", "no-ready-pod"}
    assert "broken-in-snapshot" not in codes


@pytest.mark.slow
@pytest.mark.parametrize("wrong", [{"name": "wbe"}, {"kind": "StatefulSet"}])
def test_the_fix_of_an_hpa_without_a_target_ends_the_finding(tmp_path, wrong):
    cluster = with_condition("HorizontalPodAutoscaler", "AbleToScale", "False", "FailedGetScale")
    cluster.of("HorizontalPodAutoscaler")[0]["spec"]["scaleTargetRef"] |= wrong
    assert "scales nothing" in plan(tmp_path, cluster, "--only", "shop/web")
    (found,) = candidates(tmp_path)[0]["findings"]
    plan(tmp_path, cluster, *(f"--set=hpa/web:{edit['key']}={edit['value']}" for edit in found["edits"]))
    assert candidates(tmp_path)[1]["findings"] == []


@pytest.mark.slow
def test_a_workload_with_a_similar_name_is_mentioned_and_never_becomes_the_target(tmp_path):
    cluster = with_condition("HorizontalPodAutoscaler", "AbleToScale", "False", "FailedGetScale")
    cluster.of("HorizontalPodAutoscaler")[0]["metadata"]["name"] = "second"
    cluster.of("HorizontalPodAutoscaler")[0]["spec"]["scaleTargetRef"]["name"] = "web2"
    assert "Deployment shop/web has a similar name" in plan(tmp_path, cluster)
    assert [found["edits"] for found in candidates(tmp_path)[0]["findings"] if found["cause"] == "similar"] == [[]]


@pytest.mark.slow
@pytest.mark.parametrize(("pods", "is_refused"), [("2", True), ("4", False)])
def test_a_quota_holds_from_the_first_moment_of_a_run(tmp_path, pods, is_refused):
    cluster = Cluster().stateful_set("db", nodes=(0, 1))
    cluster.of("StatefulSet")[0]["spec"] |= {"replicas": 4, "podManagementPolicy": "Parallel"}
    quota = stored("Pod", "share", {"hard": {"pods": pods}}, status={"hard": {"pods": pods}, "used": {"pods": "2"}})
    cluster.add(quota | {"kind": "ResourceQuota"})
    plan(tmp_path, cluster)
    assert any(found["code"] == "replicas-not-created" for found in candidates(tmp_path)[0]["findings"]) == is_refused
