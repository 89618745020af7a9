"""Events start a finding only with an effect, and a deleted node is one once it has outlasted its timer."""

from copy import deepcopy

import pytest

from stowplan_autoscaling.questions.fitting.events import sums
from stowplan_autoscaling.questions.fitting.events.messages import messages_of
from stowplan_operator.sources.snapshot.redaction import redact_dump
from support.broken_dumps import condition, dumped, event, node, pending, workload
from support.symptoms import symptoms_of

READY = {"phase": "Running", "conditions": [condition("Ready", "True")]}


def at(time):
    return f"2026-03-02T{time}:00Z"


def symptoms(*objects):
    """Return the symptoms of a dump, which must also be those of its snapshot."""
    dump = [node(), *objects]
    of_dump, of_snapshot = (
        symptoms_of(version, None, messages_of(version)) for version in (dump, redact_dump(deepcopy(dump)))
    )
    assert of_dump == of_snapshot
    return of_dump


def evictions(count, prefix="api-5d8f7c-", minutes_apart=5, reason="EvictedByVPA", source="vpa-updater"):
    pods = (dumped("Pod", f"{prefix}gone{number}") for number in range(count))
    return [
        event(pod, reason, "evicted", f"11:{59 - number * minutes_apart}", "Normal", source={"component": source})
        for number, pod in enumerate(pods)
    ]


def test_a_workload_that_lost_more_than_twice_its_replicas_has_a_finding():
    (found,) = symptoms(*workload(READY, pods=2), *evictions(5))
    assert found.title == "Deployment shop/api lost 5 pods to evictions in the last 21 min, and has 2 of 2 ready"


@pytest.mark.parametrize(
    ("objects", "events"),
    [
        (workload(READY, pods=2), evictions(4)),
        (workload(READY, pods=2), evictions(4) * 2),
        (workload(READY, pods=2), evictions(9, minutes_apart=1)),
        (workload(READY, pods=2), evictions(9, prefix="api-gateway-7c9d4b-")),
        (workload(READY, priority=-10), evictions(9, reason="Preempted")),
        (workload(READY), evictions(3, reason="Evicted", source="karpenter")),
    ],
    ids=["twice the replicas", "in both APIs", "one burst", "of another workload", "placeholders", "a roll of nodes"],
)
def test_harmless_evictions_are_no_finding(objects, events):
    assert symptoms(*objects, *events) == []


@pytest.mark.parametrize("reason", ["ScaleDown", "TaintManagerEviction", "Preempting"])
def test_evictions_by_the_cluster_autoscaler_a_taint_or_the_kubelet_count(reason):
    (found,) = symptoms(*workload(READY, pods=2), *evictions(5, reason=reason))
    assert found.evidence["pods"] == 5


def test_a_cancelled_deletion_and_an_ordinary_scale_down_are_no_finding():
    cancelled = {"message": "Cancelling deletion of Pod shop/api"}
    assert symptoms(*workload(READY), *(told | cancelled for told in evictions(9, reason="TaintManagerEviction"))) == []
    assert symptoms(*workload(READY), *evictions(3, reason="ScaleDown", source="cluster-autoscaler")) == []


def test_the_pods_of_a_workload_with_a_long_name_find_their_owner():
    name = "a" * 60
    (found,) = symptoms(*workload(READY, name), *evictions(5, prefix=name[:58]))
    assert found.objects == (f"Deployment shop/{name}",)


def test_the_sums_stop_at_their_bound(monkeypatch):
    monkeypatch.setattr(sums, "MOST_SUMMED", 6)
    (found,) = symptoms(*workload(READY), *evictions(9))
    assert found.evidence["pods"] == 6


@pytest.mark.parametrize(
    ("restarts", "began", "ended", "first_event", "causes"),
    [
        (98, "11:20", "11:38", "09:00", ["restarts"]),
        (2, "11:20", "11:38", "09:00", []),
        (98, "09:20", "11:38", "09:00", []),
        (98, "10:20", "10:38", "09:00", []),
        (98, "11:20", "11:38", "11:55", []),
    ],
)
def test_a_ready_pod_has_a_finding_only_while_its_container_keeps_restarting(
    restarts, began, ended, first_event, causes
):
    last_run = {"exitCode": 2, "startedAt": at(began), "finishedAt": at(ended)}
    container = {"name": "app", "ready": True, "restartCount": restarts, "lastState": {"terminated": last_run}}
    *owners, pod = workload(READY | {"containerStatuses": [container]})
    probe = event(pod, "Unhealthy", "Liveness probe failed", count=9000, firstTimestamp=at(first_event))
    assert [found.cause for found in symptoms(*owners, pod, probe)] == causes


def autoscaler(**status):
    metric = {"type": "Resource", "resource": {"name": "cpu", "target": {"averageUtilization": 70}}}
    spec = {"scaleTargetRef": {"kind": "Deployment", "name": "api"}, "maxReplicas": 2, "metrics": [metric]}
    return dumped("HorizontalPodAutoscaler", "api", "autoscaling/v2", spec=spec, status=status)


@pytest.mark.parametrize(
    ("count", "last", "causes"), [(240, "11:58", ["autoscaler-warns"]), (30, "11:58", []), (240, "11:30", [])]
)
def test_an_autoscaler_has_a_finding_only_while_it_warns_once_a_minute(count, last, causes):
    warning = event(autoscaler(), "FailedGetExternalMetric", "timeout", last, count=count, firstTimestamp=at("11:00"))
    assert [found.cause for found in symptoms(*workload(READY), autoscaler(), warning)] == causes


@pytest.mark.parametrize(
    ("label", "reading", "cause"), [("api", 43, "shared-selector"), ("api", 95, "at-max"), ("worker", 43, "at-max")]
)
def test_an_hpa_at_its_maximum_below_its_target_names_the_workload_that_shares_its_selector(label, reading, cause):
    *owners, worker = workload(READY, "worker")
    worker["metadata"]["labels"] = {"app": label}
    hpa = autoscaler(
        conditions=[condition("ScalingLimited", "True", "TooManyReplicas")],
        currentMetrics=[{"type": "Resource", "resource": {"name": "cpu", "current": {"averageUtilization": reading}}}],
    )
    (found,) = symptoms(*workload(READY, pods=2), *owners, worker, hpa)
    assert found.cause == cause
    assert ("Deployment shop/worker" in found.message) == (cause == "shared-selector")


@pytest.mark.parametrize(
    ("deleted", "grace", "allowed", "causes"),
    [
        ("09:00", 30, 0, ["deleting-budget"]),
        ("09:00", 30, 1, ["deleting"]),
        ("11:55", 30, 0, []),
        ("09:00", 4 * 3600, 1, []),
    ],
)
def test_a_deleted_node_is_a_finding_once_its_pods_have_had_their_time(deleted, grace, allowed, causes):
    old = node("old")
    old["metadata"]["deletionTimestamp"] = at(deleted)
    status = {"disruptionsAllowed": allowed, "currentHealthy": 1, "expectedPods": 1}
    spec = {"selector": {"matchLabels": {"app": "api"}}}
    budget = dumped("PodDisruptionBudget", "api", "policy/v1", spec=spec, status=status)
    found = symptoms(old, budget, *workload(READY, node_name="old", terminationGracePeriodSeconds=grace))
    assert [symptom.cause for symptom in found] == causes
    assert all("Node old" in symptom.objects for symptom in found)


def test_a_deleted_node_has_the_grace_period_of_its_claim_or_else_its_pool():
    old = node("old", {"karpenter.sh/nodepool": "jobs"})
    old["metadata"]["deletionTimestamp"] = at("09:00")
    spec = {"template": {"spec": {"terminationGracePeriod": "48h"}}}
    pool = dumped("NodePool", "jobs", "karpenter.sh/v1", "", spec=spec)
    assert symptoms(old, pool) == []
    claim = dumped("NodeClaim", "a", "karpenter.sh/v1", "", spec={"expireAfter": "720h"}, status={"nodeName": "old"})
    assert [found.cause for found in symptoms(old, pool, claim)] == ["deleting"]


def test_a_dead_node_is_the_fault_although_its_deletion_has_begun():
    old = node("old")
    old["metadata"]["deletionTimestamp"] = at("11:56")
    old["status"]["conditions"] = [condition("Ready", "Unknown")]
    unready = {"phase": "Running", "conditions": [condition("Ready", "False")]}
    assert [found.objects for found in symptoms(old, *workload(unready, node_name="old"))] == [("Node old",)]


def test_an_init_container_that_has_completed_is_no_finding():
    last_run = {"exitCode": 1, "startedAt": at("11:20"), "finishedAt": at("11:21")}
    states = {"state": {"terminated": {"exitCode": 0}}, "lastState": {"terminated": last_run}}
    *owners, pod = workload(READY | {"initContainerStatuses": [{"name": "wait", "restartCount": 7, **states}]})
    assert symptoms(*owners, pod, event(pod, "BackOff", "again", "11:21", firstTimestamp=at("11:05"))) == []


def test_the_consolidation_after_a_peak_is_no_finding():
    hpa, evicted = autoscaler(), evictions(6, reason="Evicted", source="karpenter")
    assert [found.cause for found in symptoms(*workload(READY), hpa, *evicted)] == ["evictions"]
    hpa["spec"]["maxReplicas"] = 30
    assert symptoms(*workload(READY), hpa, *evicted) == []


def test_a_deployment_that_has_long_had_no_pods_is_down():
    deployment, replica_set, _ = workload(READY)
    deployment["status"] = {"conditions": [condition("Available", "False", "MinimumReplicasUnavailable")]}
    (found,) = symptoms(deployment, replica_set)
    assert found.title == "Deployment shop/api has had no ready pod for 4 h"


@pytest.mark.parametrize(
    ("created", "status", "causes"),
    [
        ("11:57", {"phase": "Pending"}, ["scheduler"]),
        ("11:59", {"phase": "Pending"}, []),
        ("11:57", pending(), []),
        ("11:57", {"phase": "Pending", "nominatedNodeName": "starting"}, []),
    ],
)
def test_a_pod_that_its_scheduler_has_not_tried_is_named_after_two_minutes(created, status, causes):
    objects = workload(status, node_name=None, schedulerName="packer")
    objects[-1]["metadata"]["creationTimestamp"] = at(created)
    assert [found.cause for found in symptoms(*objects)] == causes


@pytest.mark.parametrize(
    ("replaced", "moves", "causes"), [(1, 3, ["evictions"]), (1, 2, []), (3, 4, []), (3, 6, [])], ids=str
)
def test_one_member_that_keeps_being_moved_is_a_finding_and_a_roll_of_all_is_none(replaced, moves, causes):
    deployment, _, pod = workload(READY)
    members = dumped("StatefulSet", "db", "apps/v1", spec=deployment["spec"] | {"replicas": 3})
    pods = [dumped("Pod", f"db-{number}", owner=members, spec=pod["spec"], status=READY) for number in range(3)]
    for member in pods[:replaced]:
        member["metadata"]["creationTimestamp"] = at("11:59")
    events = evictions(moves, reason="Evicted", source="karpenter")
    for number, told in enumerate(events):
        told["involvedObject"]["name"] = f"db-{number % replaced}"
    assert [found.cause for found in symptoms(members, *pods, *events)] == causes
