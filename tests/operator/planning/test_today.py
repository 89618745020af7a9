"""An answer about today has the cluster's facts, and a run adds only causes and edits."""

import json
from copy import deepcopy

import pytest

from stowplan_autoscaling.cosim.loading.pools.autoscaler_groups import failing_groups
from support.broken_dumps import condition, dumped, pending
from support.broken_dumps import node as dumped_node
from support.drill_clusters import Cluster
from support.eks_dump import stored
from support.priced_clusters import NODE, candidates, grouped, plan

pytestmark = pytest.mark.slow

LONG_AGO = "2026-01-04T09:00:00Z"


def findings(folder, cluster, *options, candidate=0):
    plan(folder, cluster, *options, "-o", "json")
    return {(found["code"], found["cause"]): found for found in candidates(folder)[candidate]["findings"]}


def with_pending_pod(cluster):
    """Add a pod that fits on no present node, and has waited for a day."""
    cluster.deployment("web", 1, "3").deployment("orders", 1, "3")
    pod = cluster.of("Pod")[-1]
    del pod["spec"]["nodeName"]
    pod["metadata"]["creationTimestamp"] = LONG_AGO
    pod["status"] = {"phase": "Pending"}
    return cluster


def in_backoff(cluster):
    (config_map,) = cluster.of("ConfigMap")
    status = json.loads(config_map["data"]["status"])
    status["nodeGroups"][0]["scaleUp"] = {"status": "Backoff", "backoffInfo": {"errorMessage": "no addresses"}}
    config_map["data"]["status"] = json.dumps(status)
    return cluster


def test_the_status_of_an_autoscaler_before_1_30_shows_a_backoff_too():
    times = "               LastProbeTime:      2026-01-05\n               LastTransitionTime: 2026-01-05\n"
    groups = (
        f"  Name:        {name}\n  Health:      Healthy (ready=2)\n{times}  ScaleUp:     {state} (ready=2)\n{times}\n"
        for name, state in (("calm", "NoActivity"), ("spot", "Backoff"), ("growing", "InProgress"))
    )
    assert failing_groups("NodeGroups:\n" + "".join(groups)) == {"spot"}


def one_node_group():
    return grouped([("work", 1, 1, 5)], flags=None)


def with_pod_on_absent_node():
    cluster = Cluster().deployment("web", 3).deployment("disks", 1, nodeSelector={"role": "storage"})
    cluster.of("Pod")[-1]["spec"]["nodeName"] = "storage-7"
    return cluster


def test_a_pod_on_a_node_that_the_dump_lacks_stays_ready(tmp_path):
    assert "the snapshot lacks Node storage-7" in plan(tmp_path, with_pod_on_absent_node())
    assert [found["code"] for found in candidates(tmp_path)[0]["findings"]] == []


def test_no_edit_is_tried_on_a_node_that_the_dump_lacks(tmp_path):
    (found,) = findings(tmp_path, with_pod_on_absent_node(), "--no-replay").values()
    assert (found["code"], found["trial"]) == ("no-spare-replica", "not-run")


def test_a_change_that_needs_the_absent_node_is_not_evaluated(tmp_path):
    cluster = with_pod_on_absent_node()
    assert "Not evaluated" in plan(tmp_path, cluster, "--set=deploy/disks:replicas=2")
    assert [ruling for ruling in rulings(tmp_path) if ruling["kind"] == "harm"] == []
    plan(tmp_path, cluster, "--set=deploy/web:replicas=4", "--fail-on=harm,not-evaluated")


def rulings(folder):
    return json.loads((folder / "out/comparison.json").read_text())["rulings"]


def test_a_group_in_backoff_is_the_cause_and_launches_nothing(tmp_path):
    found = findings(tmp_path, in_backoff(with_pending_pod(one_node_group())), "--no-replay")
    (outage,) = [one for one in found.values() if one["objects"] == ["Deployment shop/orders"]]
    assert outage["evidence"]["reason"] == "scale-up-fails"
    assert not outage["edits"]
    assert "no addresses" in outage["quote"]["text"]
    assert outage["title"].startswith("Deployment shop/orders has had no ready pod for ")
    assert outage["why"][0] == "Its pods were Pending."


@pytest.mark.parametrize(
    ("setting", "is_evaluated"),
    [("deploy/web:replicas=4", False), ("nodegroup/work:min=2", False), ("deploy/web:replicas=2", True)],
)
def test_only_a_change_that_needs_a_node_of_a_failing_group_is_not_evaluated(tmp_path, setting, is_evaluated):
    cluster = in_backoff(one_node_group().deployment("web", 1, "1200m"))
    assert ("Not evaluated" not in plan(tmp_path, cluster, f"--set={setting}")) == is_evaluated
    assert [ruling for ruling in rulings(tmp_path) if ruling["kind"] == "harm"] == []


def test_a_pod_that_a_run_gets_a_node_for_shows_that_the_autoscaler_does_not_act(tmp_path):
    found = findings(tmp_path, with_pending_pod(one_node_group()), "--no-replay")
    assert found["broken-in-snapshot", "no-scale-up"]["objects"] == ["Deployment shop/orders"]
    assert all(one["trial"] != "fixed" for one in found.values())
    costs = {share["name"]: share["monthly"] for share in candidates(tmp_path)[0]["allocation"]["byWorkload"]}
    assert (costs.get("Deployment shop/orders", 0), costs["Deployment shop/web"] > 0) == (0, True)


@pytest.mark.parametrize(("budget", "is_used_up"), [(None, True), ("1", True), ("2", False)])
def test_a_node_that_is_not_ready_uses_up_the_budget(tmp_path, budget, is_used_up):
    budgets = {"budgets": [{"nodes": budget}]} if budget else {}
    cluster = Cluster(4, karpenter=["on-demand"], disruption={"consolidateAfter": "30s", **budgets})
    for node in cluster.of("Node"):
        node["metadata"]["labels"]["karpenter.sh/initialized"] = "true"
    cluster.of("Node")[-1]["status"]["conditions"][0]["status"] = "Unknown"
    kept = findings(tmp_path, cluster, "--no-replay").get(("node-kept", "budget-used-up"))
    assert (kept is not None) == is_used_up
    if kept:
        assert (kept["evidence"]["nodes"], kept["cost"]["monthly"], kept["trial"]) == (3, 3 * NODE, "fixed")


@pytest.mark.parametrize(("last_event", "is_idle"), [(LONG_AGO, True), (None, False)])
def test_an_empty_node_waits_for_timers_only_while_one_can_be_running(tmp_path, last_event, is_idle):
    cluster = Cluster(2, karpenter=["on-demand"]).deployment("web", 1)
    empty = cluster.of("Node")[0]
    empty["metadata"]["creationTimestamp"] = LONG_AGO
    claim = stored("NodeClaim", "claim", {}, namespace="") | {"apiVersion": "karpenter.sh/v1"}
    claim["metadata"]["labels"] = empty["metadata"]["labels"]
    cluster.add(claim | {"status": {"nodeName": empty["metadata"]["name"], "lastPodEventTime": last_event}})
    assert (("node-kept", "autoscaler-idle") in findings(tmp_path, cluster, "--no-replay")) == is_idle


@pytest.mark.parametrize(("target", "used", "key"), [(5, "75m", "target@cpu"), (50, "450m", "max")])
def test_the_fix_for_an_hpa_at_its_maximum_depends_on_its_target(tmp_path, target, used, key):
    cluster = Cluster().deployment("web", 3).hpa("web", 3, used, 3)
    (hpa,) = cluster.of("HorizontalPodAutoscaler")
    hpa["spec"]["minReplicas"] = 1
    hpa["spec"]["metrics"][0]["resource"]["target"] = {"type": "Utilization", "averageUtilization": target}
    (found,) = [one for (code, _), one in findings(tmp_path, cluster, "--no-replay").items() if code == "hpa-at-max"]
    assert ([edit["key"] for edit in found["edits"]], found["trial"]) == ([key], "fixed")


def test_a_replica_more_is_an_edit_that_has_run(tmp_path):
    found = findings(tmp_path, Cluster().deployment("web", 1), "--no-replay")["no-spare-replica", ""]
    assert (found["edits"], found["trial"]) == (
        [{"object": "Deployment shop/web", "key": "replicas", "value": "2"}],
        "fixed",
    )


def test_the_node_hours_of_the_pools_add_up_without_a_replay(tmp_path):
    plan(tmp_path, grouped([("work", 2, 2, 5), ("batch", 1, 1, 5)], flags=None).deployment("web", 3), "--no-replay")
    hours = {name: band["median"] for name, band in candidates(tmp_path)[0]["metrics"].items() if "nodeHours" in name}
    assert hours == {"nodeHours": 3, "nodeHours.work": 2, "nodeHours.batch": 1}


def test_a_pool_that_loses_by_its_weight_is_named(tmp_path):
    cluster = Cluster(
        karpenter=["on-demand"], weight=50, disruption={"consolidationPolicy": "WhenEmptyOrUnderutilized"}
    )
    cheap = cluster.add(deepcopy(cluster.of("NodePool")[0]))
    cheap["metadata"] |= {"name": "cheap", "uid": "cheap"}
    cheap["spec"]["weight"] = 10
    cheap["spec"]["template"]["spec"]["requirements"][0]["values"] = ["m6a.xlarge"]
    found = findings(tmp_path, cluster.deployment("web", 3, "3"), "--no-replay")["node-kept", "pool-weight"]
    assert (found["objects"], found["cost"]["monthly"]) == (["NodePool cheap"], pytest.approx(3 * NODE / 4))


def test_when_empty_keeps_nodes_that_the_preferred_pool_has_cheaper(tmp_path):
    cluster = Cluster(karpenter=["on-demand"], weight=10, disruption={"consolidationPolicy": "WhenEmpty"})
    preferred = cluster.add(deepcopy(cluster.of("NodePool")[0]))
    preferred["metadata"] |= {"name": "cheap", "uid": "cheap"}
    preferred["spec"]["weight"] = 50
    preferred["spec"]["template"]["spec"]["requirements"][0]["values"] = ["m6a.xlarge"]
    found = findings(tmp_path, cluster.deployment("web", 3, "3"), "--no-replay")["node-kept", "when-empty"]
    assert found["cost"]["monthly"] == pytest.approx(3 * NODE / 4)
    assert "cheaper on-demand nodes of NodePool cheap" in found["message"]


def test_when_empty_keeps_on_demand_nodes_of_a_pool_that_allows_spot(tmp_path):
    cluster = Cluster(karpenter=["on-demand"], disruption={"consolidationPolicy": "WhenEmpty"})
    requirements = cluster.of("NodePool")[0]["spec"]["template"]["spec"]["requirements"]
    next(rule for rule in requirements if rule["key"].endswith("capacity-type"))["values"] = ["spot", "on-demand"]
    found = findings(tmp_path, cluster.deployment("web", 3, "3"), "--no-replay")["node-kept", "when-empty"]
    assert "cheaper spot nodes" in found["message"]


def test_a_higher_limit_ends_the_kills_of_an_init_container(tmp_path):
    init = {"name": "wait", "image": "wait:1", "resources": {"limits": {"memory": "200Mi"}}}
    cluster = Cluster().deployment("web", 1, initContainers=[init])
    killed = {"name": "wait", "lastState": {"terminated": {"reason": "OOMKilled"}}}
    cluster.of("Pod")[0]["status"]["initContainerStatuses"] = [killed]
    assert findings(tmp_path, cluster, "--set=deploy/web:memoryLimit@wait=512Mi", candidate=1) == {}
    (kills,) = candidates(tmp_path)[0]["findings"]
    assert [(edit["key"], edit["value"]) for edit in kills["edits"]] == [("memoryLimit@wait", "300Mi")]


@pytest.mark.parametrize(("memory", "keys"), [("1024Mi", ["memoryLimit", "memory"]), ("512Mi", ["memoryLimit"])])
def test_the_fix_for_a_kill_keeps_a_memory_request_equal_to_its_limit(tmp_path, memory, keys):
    resources = {"requests": {"memory": memory}, "limits": {"memory": "1Gi"}}
    cluster = Cluster().deployment("web", 1, initContainers=[{"name": "wait", "image": "a", "resources": resources}])
    killed = {"name": "wait", "lastState": {"terminated": {"reason": "OOMKilled"}}}
    cluster.of("Pod")[0]["status"]["initContainerStatuses"] = [killed]
    found = findings(tmp_path, cluster, "--no-replay")
    (kills,) = (finding for (code, _), finding in found.items() if code == "recorded-oom-kills")
    assert {edit["key"]: edit["value"] for edit in kills["edits"]} == {f"{key}@wait": "1536Mi" for key in keys}


@pytest.mark.parametrize(("memory", "is_held"), [(85, True), (40, False)])
def test_idle_replicas_are_a_finding_if_memory_holds_them(tmp_path, memory, is_held):
    cluster = Cluster().deployment("web", 9).hpa("web", 9, "5m", 20)
    (hpa,) = cluster.of("HorizontalPodAutoscaler")
    hpa["spec"]["minReplicas"] = 1
    target = {"type": "Utilization", "averageUtilization": 80}
    hpa["spec"]["metrics"].append({"type": "Resource", "resource": {"name": "memory", "target": target}})
    reading = {"name": "memory", "current": {"averageUtilization": memory}}
    hpa["status"]["currentMetrics"].append({"type": "Resource", "resource": reading})
    assert (("hpa-held-by-memory", "") in findings(tmp_path, cluster, "--no-replay")) == is_held


def test_a_daemon_whose_host_port_is_taken_names_the_holder_and_no_figure_of_the_run(tmp_path):
    spec = {"containers": [{"name": "main", "image": "a:1", "ports": [{"containerPort": 9100, "hostPort": 9100}]}]}
    term = {"matchFields": [{"key": "metadata.name", "operator": "In", "values": ["a"]}]}
    pinned = {"nodeAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": [term]}}}
    running = {"phase": "Running", "conditions": [condition("Ready", "True")]}
    cluster = Cluster(0)
    cluster.add(dumped_node())
    for name, place, status in (("old", {"nodeName": "a"}, running), ("new", {"affinity": pinned}, pending())):
        labels = {"app": name}
        shape = {"selector": {"matchLabels": labels}, "template": {"metadata": {"labels": labels}, "spec": spec}}
        daemon = dumped("DaemonSet", name, "apps/v1", spec=shape)
        cluster.add(daemon)
        cluster.add(dumped("Pod", f"{name}-a", owner=daemon, labels=labels, spec=spec | place, status=status))
    found = findings(tmp_path, cluster, "--no-replay")["replicas-not-ready", ""]
    assert found["title"] == "DaemonSet shop/new has had no ready pod for 4 h"
    assert found["why"] == ["Its hostPort 9100 is taken on its nodes by DaemonSet shop/old."]
