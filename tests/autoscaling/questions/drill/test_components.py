"""Webhooks, node autoscalers and Stowplan's workers act only while they have a ready pod."""

import json

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.drills import Settings
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_operator import planning
from stowplan_operator.planning import Inputs, Proposal
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from stowplan_operator.sources.snapshot.redaction import redact
from support.drill_clusters import ZONE, Cluster
from support.eks_dump import stored, workload
from support.faults import controller, labelled, play

ZONE_B = {"zoneLost": {"zone": "b"}}
GKE = {"cloud.google.com/gke-nodepool": "web"}
RULE = {"apiGroups": [""], "apiVersions": ["v1"], "operations": ["CREATE"], "resources": ["pods"]}


def without(key, value):
    return {"matchExpressions": [{"key": key, "operator": "NotIn", "values": [value]}]}


def guarded(replicas=1, ready_after=0, **fields):
    """The webhook's first pod is in zone b."""
    cluster = Cluster().deployment("policy", replicas, ready_after=ready_after).deployment("web", 3)
    service = {"namespace": "shop", "name": "policy"}
    webhook = {"name": "pods.example.com", "clientConfig": {"service": service}, "rules": [RULE], **fields}
    head = {"apiVersion": "admissionregistration.k8s.io/v1", "kind": "MutatingWebhookConfiguration"}
    cluster.add({**head, "metadata": {"name": "policy", "uid": "policy"}, "webhooks": [webhook]})
    cluster.add(stored("Service", "policy", {"selector": {"app": "policy"}}) | {"apiVersion": "v1"})
    return cluster


def zone_drills(folder, proposal=None):
    inputs = Inputs(snapshot=str(folder / "cluster.json"), no_prometheus=True)
    return planning.drill(inputs, str(folder / "out"), proposal, settings=Settings(kinds=["zone"], tries_fixes=False))


def missing(drill):
    return {each.workload.rpartition("/")[2]: each.cause for each in drill.harms if each.missing}


@pytest.mark.parametrize(
    ("fields", "lost"),
    [
        ({}, ["policy", "web"]),
        ({"rules": [{name: ["*"] for name in RULE}]}, ["policy", "web"]),
        ({"objectSelector": without("app", "web")}, ["policy"]),
        ({"objectSelector": without("app", "policy")}, []),
        ({"objectSelector": without("app", "policy"), "ready_after": 700}, []),
        ({"namespaceSelector": without("kubernetes.io/metadata.name", "shop")}, []),
        ({"replicas": 2}, []),
        ({"failurePolicy": "Ignore"}, []),
        ({"rules": [{**RULE, "resources": ["pods/exec"]}, {**RULE, "operations": ["UPDATE"]}]}, []),
        ({"clientConfig": {"url": "https://policy.example.com"}}, []),
    ],
)
def test_a_webhook_without_a_pod_refuses_what_it_matches(tmp_path, fields, lost):
    """After 700 s of refusals, the ReplicaSet controller backs off for longer than a drill otherwise waits."""
    drill = play(tmp_path, guarded(**fields), ZONE_B)
    assert (missing(drill), drill.gaps) == (dict.fromkeys(lost, "webhook-down"), ())


@pytest.mark.parametrize(
    "fields",
    [
        {"matchConditions": [{"name": "some", "expression": "true"}]},
        {"namespaceSelector": without("policy", "off")},
        {"clientConfig": {"service": {"namespace": "shop", "name": "absent"}}},
    ],
)
def test_a_webhook_that_may_refuse_a_pod_is_a_gap(tmp_path, fields):
    drill = play(tmp_path, guarded(**fields), ZONE_B)
    assert (missing(drill), [each.code for each in drill.gaps]) == ({}, ["webhook-unknown"])


@pytest.mark.slow
@pytest.mark.parametrize(
    ("old", "new", "statuses"),
    [
        ("Ignore", "Fail", ("degraded", "failed")),
        ("Fail", "Ignore", ("failed", "degraded")),
        ("Fail", None, ("failed", "degraded")),
    ],
)
def test_a_changed_or_deleted_webhook_is_drilled(tmp_path, old, new, statuses):
    cluster = guarded(failurePolicy=old)
    configuration = cluster.items[-2]
    configuration["kind"] = "ValidatingWebhookConfiguration"
    cluster.write(tmp_path)
    for name, policy in (("old.json", old), ("new.json", new)):
        items = [{"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "other"}}]
        if policy:
            webhook = {**configuration["webhooks"][0], "failurePolicy": policy}
            items.append({**configuration, "metadata": {"name": "policy"}, "webhooks": [webhook]})
        (tmp_path / name).write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    found = zone_drills(
        tmp_path, Proposal(files=[str(tmp_path / "new.json")], base=[str(tmp_path / "old.json")])
    ).drills[1]
    assert (found.before.status, found.status, found.is_harm, found.gaps) == (*statuses, new == "Fail", ())


@pytest.mark.slow
@pytest.mark.parametrize(("replicas", "is_listed", "is_said"), [(1, False, True), (1, True, False), (2, False, False)])
def test_a_dump_without_webhooks_is_named_if_a_backend_may_be_down(tmp_path, replicas, is_listed, is_said):
    cluster = guarded(replicas, failurePolicy="Ignore")
    if not is_listed:
        del cluster.items[-2]
    cluster.write(tmp_path)
    assert ("no webhook configurations" in str(zone_drills(tmp_path).notes)) == is_said


def test_an_anonymized_snapshot_keeps_the_webhook(tmp_path):
    cluster, anonymizer = guarded(), Anonymizer()
    cluster.items = [anonymizer.object(redact(each)) for each in cluster.items]
    assert "example.com" not in json.dumps(cluster.items)
    assert list(missing(play(tmp_path, cluster, ZONE_B)).values()) == ["webhook-down"] * 2


@pytest.mark.parametrize(
    "fields",
    [{"failurePolicy": "fail"}, {"rules": "pods"}, {"objectSelector": {"matchExpressions": [{"key": "a"}]}}],
)
def test_a_malformed_webhook_is_named(tmp_path, fields):
    with pytest.raises(InputError, match=r"MutatingWebhookConfiguration policy.*webhooks\[0\]"):
        load_simulation(guarded(**fields).write(tmp_path))


@pytest.mark.parametrize("image", ["karpenter/controller:1", "cluster-autoscaler:1"])
@pytest.mark.parametrize("is_pinned", [True, False])
def test_a_node_autoscaler_launches_nodes_only_once_it_is_back(tmp_path, image, is_pinned):
    cluster = Cluster(3, ["on-demand"]) if "karpenter" in image else labelled(Cluster(), GKE)
    cluster.running(controller(image, nodeSelector={ZONE: "b"} if is_pinned else {}))
    drill = play(tmp_path, cluster.deployment("web", 6, "1500m"), ZONE_B)
    assert missing(drill).get("web") == ("autoscaler-down" if is_pinned else None)


@pytest.mark.parametrize(
    ("labels", "own_scheduler", "cause"),
    [
        ({"stowplan.io/worker-group": "fast"}, "packed", "scheduler-down"),
        ({"app.kubernetes.io/name": "stowplan-operator"}, "packed", "scheduler-down"),
        ({"stowplan.io/worker-group": "fast"}, "default-scheduler", None),
        ({"stowplan.io/worker-group": "other"}, "packed", None),
    ],
)
def test_a_worker_that_schedules_its_own_pod_does_not_come_back(tmp_path, labels, own_scheduler, cause):
    cluster, worker = Cluster(), workload("Deployment", "worker", 1, schedulerName=own_scheduler)
    worker["spec"]["template"]["metadata"]["labels"] |= labels
    cluster.running(worker)
    configuration = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"schedulerName": "default-scheduler"}, {"schedulerName": "packed"}],
    }
    data = {"schedulerConfiguration": json.dumps(configuration), "workerGroups": '{"packed": "fast"}'}
    cluster.add({"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "stowplan-snapshot"}, "data": data})
    cluster.deployment("web", 3, schedulerName="packed").deployment("other", 3)
    assert missing(play(tmp_path, cluster, ZONE_B)) == ({"web": cause, "worker": cause} if cause else {})
