"""A pool or an autoscaler that is broken today is broken in every run. Each rule has a harmless twin."""

import json
from dataclasses import replace
from datetime import datetime, timedelta

import numpy as np
import pytest

from stowplan_autoscaling.cosim.engine.rehearsals.caps import can_add
from stowplan_autoscaling.cosim.loading.demand.recording import NODES, Recorded
from stowplan_autoscaling.cosim.loading.pools.autoscaler_health import AutoscalerHealth, health_of
from stowplan_autoscaling.cosim.loading.pools.failing_pools import held_pools
from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.fitting.snapshot import Owners
from stowplan_autoscaling.questions.fitting.timeline.rewind import rewound
from stowplan_autoscaling.questions.fitting.usage.incidents import NO_HISTORY
from stowplan_autoscaling.questions.judge.checks.rollout import Releases, rollout_findings
from stowplan_operator.sources.snapshot.redaction import redact
from support.drill_clusters import Cluster
from support.eks_dump import SINCE, stored, workload
from support.evidence import blocking, loaded, manifest_of
from support.priced_clusters import candidates, grouped, plan
from support.symptoms import symptoms_of

GATE = "--fail-on=harm,not-evaluated"
OLD_STATUS = """Cluster-autoscaler status at 2026-01-01 00:00:00.3 +0000 UTC:
Cluster-wide:
  Health:      Unhealthy (ready=2 unready=4)
"""


def ago(minutes):
    return (datetime.fromisoformat(SINCE) - timedelta(minutes=minutes)).strftime("%Y-%m-%dT%H:%M:%SZ")


def with_pool(condition="Ready", status="True", minutes=60, **pool):
    cluster = Cluster(2, ["on-demand"], **pool).deployment("web", 4, "1500m")
    conditions = [{"type": condition, "status": status, "lastTransitionTime": ago(minutes), "message": "no subnets"}]
    cluster.of("NodePool")[0]["status"] = {"conditions": conditions}
    return cluster


def with_karpenter(crashed=0, replicas=2, starting=0, cluster=None):
    cluster = cluster or with_pool()
    karpenter = workload("Deployment", "karpenter", replicas, cpu="10m")
    karpenter["spec"]["template"]["spec"]["containers"][0]["image"] = "public.ecr.aws/karpenter/controller:1.8.0"
    pods = cluster.running(karpenter)
    for pod in pods[: crashed + starting]:
        pod["status"]["conditions"][0]["status"] = "False"
    for pod in pods[:crashed]:
        pod["status"]["containerStatuses"] = [{"name": "app", "state": {"waiting": {"reason": "CrashLoopBackOff"}}}]
    return cluster


def with_status(minutes=0, health="Healthy", flags=None, group="work"):
    cluster = grouped([("work", 2, 1, 5)], flags=flags).deployment("web", 4, "1500m")
    (config_map,) = cluster.of("ConfigMap")
    written = ago(minutes).replace("T", " ").replace("Z", ".25 +0000 UTC")
    config_map["data"]["status"] = (
        f"time: {written}\nclusterWide:\n  health:\n    status: {health}\n"
        f"nodeGroups:\n- name: {group}\n  health:\n    minSize: 1\n    maxSize: 5\n"
    )
    return cluster


def moved_to_karpenter():
    cluster = with_pool()
    cluster.add(with_status(minutes=30_000).of("ConfigMap")[0])
    return cluster


@pytest.mark.parametrize(
    ("cluster", "cause"),
    [
        (with_pool(), None),
        (with_pool(status="False"), "pool"),
        (with_pool(status="False", minutes=2), None),
        (with_pool("NodeRegistrationHealthy", "False"), "pool-unregistered"),
        (with_pool("NodeRegistrationHealthy", "Unknown"), None),
        (with_karpenter(crashed=2), "autoscaler-down"),
        (with_karpenter(replicas=0), "autoscaler-down"),
        (with_karpenter(crashed=1), None),
        (with_karpenter(starting=2), None),
        (with_status(), None),
        (with_status(minutes=30_000), "autoscaler-silent"),
        (with_status(minutes=30_000, flags=["--write-status-configmap=false"]), None),
        (with_status(minutes=30_000, group="deleted"), None),
        (moved_to_karpenter(), None),
        (with_status(health="Unhealthy"), "autoscaler-halted"),
    ],
)
def test_the_runs_and_the_findings_agree_on_what_launches_nothing(tmp_path, cluster, cause):
    faults = loaded(tmp_path, cluster).first.supply_faults
    assert [fault.cause for fault in faults] == ([cause] if cause else [])
    symptoms = symptoms_of([redact(value) for value in json.loads(json.dumps(cluster.items))])
    named = [name for symptom in symptoms for name in symptom.objects]
    assert all(named.count(fault.subject) == 1 for fault in faults)
    assert faults or all(symptom.cause == "crash" for symptom in symptoms)


@pytest.mark.parametrize(
    ("status", "health"),
    [
        (
            OLD_STATUS,
            (1767225600, True),
        ),
        ("time: 2026-01-01 01:00:00.3 +0100 CET\nautoscalerStatus: Running", (1767225600, False)),
        ("time: 0001-01-01 00:00:00 +0000 UTC", (None, False)),
        ("{not yaml", (None, False)),
    ],
)
def test_both_forms_of_the_status_say_when_it_was_written(status, health):
    assert health_of(status) == health
    assert health_of(json.dumps(AutoscalerHealth(*health).as_status())) == health


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cluster", "words"),
    [
        (with_pool(status="False"), "no subnets"),
        (with_karpenter(crashed=2), "has no working replica"),
        (with_status(minutes=30_000), "no longer writes its status"),
    ],
)
def test_a_change_that_needs_a_node_of_a_broken_supply_is_not_evaluated(tmp_path, cluster, words):
    text = plan(tmp_path, cluster, "--set=deploy/web:replicas=6", GATE, code=3)
    assert "Not evaluated" in text
    assert words in text


@pytest.mark.slow
@pytest.mark.parametrize(
    ("cluster", "path", "title"),
    [
        (with_pool(status="False"), "spec template metadata labels team", "cannot launch nodes"),
        (with_karpenter(crashed=2), "spec disruption consolidateAfter", "Deployment shop/karpenter has"),
    ],
)
def test_an_edit_that_a_broken_supply_cannot_carry_out_is_not_evaluated(tmp_path, cluster, path, title):
    (tmp_path / "new.json").write_text(json.dumps(manifest_of(cluster, "NodePool", "default", {path: "1m"})))
    text = plan(tmp_path, cluster, "-f", tmp_path / "new.json", GATE, code=3)
    assert title in text.partition("Not evaluated")[2]
    assert "Already a problem" not in text


@pytest.mark.slow
def test_a_dead_autoscaler_removes_no_node_and_blocks_no_pod_that_fits(tmp_path):
    cluster = with_karpenter(crashed=2, cluster=Cluster(3, ["on-demand"]).deployment("web", 2))
    cluster.of("NodePool")[0]["spec"]["disruption"]["consolidationPolicy"] = "WhenEmptyOrUnderutilized"
    plan(tmp_path, cluster, "--set=deploy/web:replicas=3", GATE)
    assert [side["metrics"]["nodes.mean"]["median"] for side in candidates(tmp_path)] == [3, 3]


@pytest.mark.parametrize(
    ("cluster", "causes"),
    [
        (with_pool(status="False", minutes=25), ["pool"]),
        (with_pool(status="False", minutes=2), []),
        (with_status(minutes=25), ["autoscaler-silent"]),
        (with_status(), []),
    ],
)
def test_a_fault_that_began_within_the_history_counts(tmp_path, cluster, causes):
    start = int(datetime.fromisoformat(ago(60)).timestamp())
    at_start = Cluster(0)
    at_start.items = rewound(cluster.items, cluster.of("Node"), {}, Owners(cluster.items, NO_HISTORY), start, 0)
    faults = plan_of(at_start.write(tmp_path, recording={}, candidates=[{"name": "current"}])).first.supply_faults
    assert [fault.cause for fault in faults] == causes


@pytest.mark.parametrize(("crashed", "on_young_node", "causes"), [(2, 2, ["autoscaler-down"]), (1, 1, []), (0, 2, [])])
def test_an_autoscaler_is_judged_by_all_its_pods_if_their_node_is_younger_than_the_history(
    tmp_path, crashed, on_young_node, causes
):
    cluster = with_karpenter(crashed=crashed)
    old, young = cluster.of("Node")
    pods = [pod for pod in cluster.of("Pod") if pod["metadata"]["name"].startswith("karpenter")]
    for place, pod in enumerate(reversed(pods)):
        pod["spec"] = pod["spec"] | {"nodeName": (young if place < on_young_node else old)["metadata"]["name"]}
    start = int(datetime.fromisoformat(ago(60)).timestamp())
    at_start = Cluster(0)
    at_start.items = rewound(cluster.items, [old], {}, Owners(cluster.items, NO_HISTORY), start, 0)
    faults = plan_of(at_start.write(tmp_path, recording={}, candidates=[{"name": "current"}])).first.supply_faults
    assert [fault.cause for fault in faults] == causes


@pytest.mark.parametrize("recorded_nodes", [(2, 2), (1, 2)], ids=["steady", "grown"])
@pytest.mark.parametrize("ready", ["False", "True"])
def test_a_rollout_gets_no_node_of_a_broken_pool_whatever_the_history_shows(tmp_path, ready, recorded_nodes):
    cluster = with_pool(status=ready)
    strategy = {"spec strategy": {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}}
    sides = loaded(tmp_path, cluster, manifest_of(cluster, "Deployment", "web", strategy)).loaded.values()
    history = Recorded(seconds=np.array([0.0, 600.0]), columns={NODES: np.array(recorded_nodes, dtype=float)})
    before, after = (Releases(replace(side, recording=history), {}) for side in sides)
    gaps = rollout_findings(before, after, ["Deployment shop/web"]).gaps
    reason = "the next rollout of Deployment shop/web needs another node, and NodePool default is not ready"
    assert [gap.reason for gap in gaps] == ([reason] if ready == "False" else [])
    # Only the replay needs the nodes that the history gained.
    assert bool(held_pools(after.loaded)) == (ready == "False" and recorded_nodes == (2, 2))


@pytest.mark.parametrize(
    ("edits", "is_blocked"),
    [
        ({"spec template spec containers 0 resources requests memory": "2Gi"}, True),
        ({"spec minReadySeconds": 5}, False),
    ],
)
def test_a_rollout_that_hangs_today_blocks_only_a_change_that_starts_one(tmp_path, edits, is_blocked):
    cluster = with_pool(status="False")
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    cluster.of("Deployment")[0]["spec"]["strategy"] = strategy
    sides = loaded(tmp_path, cluster, manifest_of(cluster, "Deployment", "web", edits)).loaded.values()
    before, after = (Releases(side, {}) for side in sides)
    assert bool(rollout_findings(before, after, ["Deployment shop/web"]).gaps) == is_blocked


@pytest.mark.parametrize("ready", ["False", "True"])
def test_a_broken_pool_has_no_room_to_grow(tmp_path, ready):
    assert can_add(loaded(tmp_path, with_pool(status=ready)).first, {}) == (ready == "True")


@pytest.mark.parametrize(
    ("cluster", "failing"), [(with_karpenter(crashed=2), {"default", "next"}), (with_pool(status="False"), {"default"})]
)
def test_a_new_pool_launches_nothing_only_if_karpenter_is_down(tmp_path, cluster, failing):
    added = manifest_of(cluster, "NodePool", "default", {"metadata name": "next"})
    assert loaded(tmp_path, cluster, added).loaded["proposed"].failing_pools == failing


def test_a_pool_that_the_change_edits_stays_broken(tmp_path):
    cluster = with_pool(status="False")
    edited = manifest_of(cluster, "NodePool", "default", {"spec weight": 5})
    assert loaded(tmp_path, cluster, edited).loaded["proposed"].failing_pools == {"default"}


@pytest.mark.parametrize(
    ("key", "image", "tolerations", "is_removed"),
    [
        ("node.cilium.io/agent-not-ready", "fluent-bit:3", [{"operator": "Exists"}], False),
        ("node.cilium.io/agent-not-ready", "quay.io/cilium/cilium:v1.18", [{"operator": "Exists"}], True),
        ("ebs.csi.aws.com/agent-not-ready", "eks/aws-ebs-csi-driver:v1", [{"operator": "Exists"}], True),
        ("ebs.csi.aws.com/agent-not-ready", "eks/aws-ebs-csi-driver:v1", [], False),
        ("node.cilium.io/agent-not-ready", "quay.io/cilium/tetragon:v1.5", [{"operator": "Exists"}], False),
        ("disk.csi.azure.com/agent-not-ready", "csi/azuredisk-csi:v1", [{"operator": "Exists"}], True),
        ("example.com/warming", "warmer:1", [{"operator": "Exists"}], False),
    ],
)
def test_a_new_startup_taint_needs_an_agent_that_removes_it(tmp_path, key, image, tolerations, is_removed):
    cluster = with_pool()
    cluster.daemons("agent")
    spec = cluster.of("DaemonSet")[0]["spec"]["template"]["spec"]
    spec["containers"][0]["image"], spec["tolerations"] = image, tolerations
    edits = {"spec template spec startupTaints": [{"key": key, "effect": "NoExecute"}]}
    gaps = blocking(loaded(tmp_path, cluster, manifest_of(cluster, "NodePool", "default", edits)))
    assert (f"startup taint {key}" not in gaps) == is_removed


@pytest.mark.parametrize("is_lost_elsewhere", [True, False])
@pytest.mark.parametrize(
    ("selector", "taints", "is_removed"),
    [
        ({"kubernetes.io/os": "linux"}, [], True),
        ({"kubernetes.azure.com/cluster": "shop"}, [], True),
        ({"karpenter.sh/nodepool": "default"}, [], False),
        ({}, [{"key": "dedicated", "effect": "NoSchedule"}], False),
    ],
)
def test_an_agent_removes_a_startup_taint_only_where_it_runs(tmp_path, selector, taints, is_removed, is_lost_elsewhere):
    startup = [{"key": "efs.csi.aws.com/agent-not-ready", "effect": "NoExecute"}]
    cluster = with_pool()
    cluster.daemons("agent")
    spec = cluster.of("DaemonSet")[0]["spec"]["template"]["spec"]
    spec["containers"][0]["image"] = "amazon/aws-efs-csi-driver:v2"
    spec.update(nodeSelector=selector, tolerations=startup)
    for node in cluster.of("Node"):
        node["metadata"]["labels"]["kubernetes.azure.com/cluster"] = "shop"
    if is_lost_elsewhere:
        cluster.of("NodePool")[0]["spec"]["template"]["spec"]["startupTaints"] = startup
    edits = {"spec template spec startupTaints": startup, "spec template spec taints": taints}
    second = manifest_of(cluster, "NodePool", "default", {"metadata name": "second", **edits})
    assert ("startup taint" not in blocking(loaded(tmp_path, cluster, second))) == is_removed


@pytest.mark.parametrize(
    ("key", "effect", "is_removed"),
    [
        ("karpenter.sh/unregistered", "NoExecute", True),
        ("karpenter.sh/unregistered", "NoSchedule", False),
        ("node.kubernetes.io/network-unavailable", "NoSchedule", True),
        ("node.kubernetes.io/network-unavailable", "NoExecute", False),
    ],
)
def test_the_control_plane_removes_a_startup_taint_only_with_its_own_effect(tmp_path, key, effect, is_removed):
    cluster = with_pool()
    edits = {"spec template spec startupTaints": [{"key": key, "effect": effect}]}
    gaps = blocking(loaded(tmp_path, cluster, manifest_of(cluster, "NodePool", "default", edits)))
    assert ("startup taint" not in gaps) == is_removed


def test_a_startup_taint_that_another_pool_loses_is_removed(tmp_path):
    cluster = with_pool()
    cluster.of("NodePool")[0]["spec"]["template"]["spec"]["startupTaints"] = [{"key": "warming", "effect": "NoExecute"}]
    second = manifest_of(cluster, "NodePool", "default", {"metadata name": "second"})
    assert "startup taint" not in blocking(loaded(tmp_path, cluster, second))


@pytest.mark.parametrize(("key", "is_removed"), [("example.com/no-network", True), ("example.com/warming", False)])
def test_cilium_removes_the_startup_taint_that_its_settings_name(tmp_path, key, is_removed):
    cluster = with_pool()
    cluster.daemons("cilium")
    spec = cluster.of("DaemonSet")[0]["spec"]["template"]["spec"]
    spec["containers"][0]["name"], spec["tolerations"] = "cilium-agent", [{"operator": "Exists"}]
    metadata = stored("Pod", "cilium-config", {}, namespace="kube-system")["metadata"]
    settings = {"set-cilium-node-taints": "true", "agent-not-ready-taint-key": "example.com/no-network"}
    cluster.add({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": settings})
    edits = {"spec template spec startupTaints": [{"key": key, "effect": "NoExecute"}]}
    gaps = blocking(loaded(tmp_path, cluster, manifest_of(cluster, "NodePool", "default", edits)))
    assert (f"startup taint {key}" not in gaps) == is_removed
