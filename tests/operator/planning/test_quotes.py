"""A finding quotes what explains it, and nothing else that the cluster says about its object."""

import json

import pytest

from autoscaling.cosim.loading.pools.objects import node_class, node_pool
from support.broken_dumps import MORNING, condition, dumped, event, failing, node, pending, workload
from support.commands import invoke

pytestmark = pytest.mark.slow

READY = {"phase": "Running", "conditions": [condition("Ready", "True")]}
IN_POOL = {"karpenter.sh/nodepool": "general"}


def crashing():
    """Return a workload with two pods that crash, one that cannot pull its image, and one that was evicted."""
    *owners, first, second, third, fourth = workload(failing(), pods=4)
    third["status"] = failing("ImagePullBackOff", "Pending", restarts=0)
    fourth["status"] = {"phase": "Failed", "reason": "Evicted", "message": "The node was low on resource: memory."}
    events = [event(pod, "Unhealthy", "Liveness probe failed") for pod in (first, second)]
    return [*owners, first, second, third, fourth, *events, event(third, "Failed", "Failed to pull image", "11:59")]


def with_a_pool():
    """Return a pool whose launch fails, a pod that waits for it, and an empty node that its budget keeps."""
    pool, its_class = node_pool(name="general"), node_class()
    pool["spec"]["disruption"] = {"consolidateAfter": "1m", "budgets": [{"nodes": "0"}]}
    for value in (pool, its_class):
        value["metadata"] |= {"uid": value["kind"], "creationTimestamp": MORNING}
    status = {"conditions": [condition("Launched", "Unknown", "LaunchFailed", "not authorized to pass a role")]}
    spec = {"requirements": [], "nodeClassRef": pool["spec"]["template"]["spec"]["nodeClassRef"]}
    claim = dumped("NodeClaim", "general-x", "karpenter.sh/v1", "", labels=IN_POOL, spec=spec, status=status)
    waiting = workload(pending("0/2 nodes are available"), "large", "", nodeSelector=IN_POOL)
    waiting[0]["spec"]["template"]["spec"]["containers"][0]["resources"]["requests"]["cpu"] = "6"
    labels = {"node.kubernetes.io/instance-type": "m5.xlarge", "karpenter.sh/capacity-type": "on-demand"}
    empty = node("empty", IN_POOL | labels | {"karpenter.sh/initialized": "true", "karpenter.sh/registered": "true"})
    blocked = event(pool, "DisruptionBlocked", "No allowed disruptions due to blocking budget", kind="Normal")
    return [pool, its_class, claim, empty, blocked, *waiting]


def quoted_reasons(folder, items):
    """Return the reason that each finding quotes, by its code and its first object."""
    (path := folder / "cluster.json").write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": items}))
    arguments = ("--no-replay", "--snapshot", path, "-j1", "--no-report", "--results", folder / "out", "-o", "json")
    findings = json.loads(invoke("plan", *arguments).stdout)["candidates"][0]["findings"]
    return {(found["code"], found["objects"][0]): (found["quote"] or {}).get("reason") for found in findings}


@pytest.fixture(scope="module")
def quotes(tmp_path_factory):
    *owners, single = workload(READY, "single")
    healthy = [*owners, single, event(single, "Unhealthy", "Readiness probe failed", "11:10")]
    return quoted_reasons(tmp_path_factory.mktemp("quotes"), [node(), *crashing(), *healthy, *with_a_pool()])


def test_a_crash_quotes_a_pod_that_crashes(quotes):
    assert quotes["broken-in-snapshot", "Deployment shop/api"] == "Unhealthy"


def test_pods_that_get_no_node_quote_the_failed_launch(quotes):
    assert quotes["broken-in-snapshot", "Deployment shop/large"] == "LaunchFailed"


def test_a_kept_node_quotes_the_autoscaler(quotes):
    assert quotes["node-kept", "NodePool general"] == "DisruptionBlocked"


def test_a_risk_quotes_nothing(quotes):
    assert {reason for (code, _), reason in quotes.items() if code in {"no-spare-replica", "replicas-not-spread"}} == {
        None
    }


def test_a_stalled_rollout_does_not_hide_why_its_pod_is_stuck(tmp_path):
    deployment, old_set, old_pod = workload(READY)
    *_, new_set, new_pod = workload(failing("ContainerCreating", "Pending", restarts=0))
    new_set["metadata"] |= {"name": "api-new", "uid": "new", "annotations": {"deployment.kubernetes.io/revision": "2"}}
    new_set["spec"]["template"]["spec"]["containers"][0]["image"] = "api:2"
    deployment["spec"] = new_set["spec"] | {"progressDeadlineSeconds": 60}
    deployment["status"] = {"conditions": [condition("Progressing", "False", "ProgressDeadlineExceeded", "timed out")]}
    new_pod = dumped(
        "Pod", "api-new-x", owner=new_set, labels={"app": "api"}, spec=new_pod["spec"], status=new_pod["status"]
    )
    items = [node(), deployment, old_set, old_pod, new_set, new_pod, event(new_pod, "FailedMount", "no such secret")]
    found = quoted_reasons(tmp_path, items)
    assert found["broken-in-snapshot", "Deployment shop/api"] == "FailedMount"
    assert ("rollout-stalled", "Deployment shop/api") not in found
