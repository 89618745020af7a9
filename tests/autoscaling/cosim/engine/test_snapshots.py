"""A run that begins with a dump goes on where the cluster was."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from autoscaling.cosim.engine.scenes import daemon_set, deployment, hpa, node, play, scene, steps, visits
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.resources import load_simulation
from stowplan_autoscaling.results import NodeRecord, PodRecord
from support.keda_scenes import scaled_object
from support.pooled_scenes import BUDGET, ENGINES, TYPE, job, pooled
from support.simulations import write

OLD, NEW = "2025-12-01T00:00:00Z", "2026-12-01T00:00:00Z"
"""Before and after the start of a run that says nothing of it."""


def dumped(workload: dict[str, Any], on: str = "node-1", since: str = OLD, **spec: Any) -> list[dict[str, Any]]:
    """The workload with one pod that runs."""
    name, template = workload["metadata"]["name"], workload["spec"]["template"]
    workload["metadata"]["uid"] = name
    owner = {"apiVersion": workload["apiVersion"], "kind": workload["kind"], "name": name, "uid": name}
    metadata = {
        "name": f"{name}-0",
        "namespace": "shop",
        "uid": f"{name}-0",
        "labels": {"app": name, "controller-revision-hash": "5c8d7"},
        "creationTimestamp": since,
        "ownerReferences": [{**owner, "controller": True}],
    }
    ready = {"type": "Ready", "status": "True", "lastTransitionTime": since}
    status = {"phase": "Running", "startTime": since, "conditions": [ready]}
    spec = {**template["spec"], "nodeName": on, **spec}
    return [workload, {"apiVersion": "v1", "kind": "Pod", "metadata": metadata, "spec": spec, "status": status}]


def of_kind(kind: str) -> dict[str, Any]:
    return daemon_set("web") if kind == "DaemonSet" else {**deployment(), "kind": kind}


def ends(folder: Path, document: dict[str, Any]) -> list[tuple[str, str]]:
    return [(row.pod, row.end) for row in play(folder, document).rows(PodRecord)]


@pytest.mark.parametrize("since", [OLD, NEW])
def test_the_day_of_a_dump_makes_no_difference(tmp_path: Path, since: str) -> None:
    """Two cores of work at half a core per pod: three pods more, and only they have waited."""
    scaler, demand = hpa(), visits(steps(("0s", 200)))
    scaler["spec"]["scaleTargetRef"]["kind"] = demand["target"]["kind"] = "ReplicaSet"
    played = play(tmp_path, scene(*dumped(of_kind("ReplicaSet"), since=since), scaler, demand=[demand]))
    assert (played.report.workloads[0].ready.final, played.report.waiting.ready.count) == (4, 3)
    assert not any(played.pods("ReplicaSet shop/web")[0].waiting)


@pytest.mark.parametrize("kind", ["DaemonSet", "StatefulSet"])
def test_pods_with_revisions_are_not_rolled_out_again(tmp_path: Path, kind: str) -> None:
    """Unless a candidate changes their template."""
    target = {"kind": kind, "namespace": "shop", "name": "web"}
    document = scene(*dumped(of_kind(kind)), candidates=[{"name": "x", "requests": [{"target": target, "cpu": "2"}]}])
    assert ends(tmp_path, document) == [("shop/web-0", "Running")]
    assert [row.end for row in play(tmp_path, document, "x").rows(PodRecord)] == ["Deleted", "Running"]


def test_a_job_that_is_finished_does_not_run_again(tmp_path: Path) -> None:
    done, pod = dumped(job("1"))
    done["status"], pod["status"] = {"conditions": [{"type": "Complete", "status": "True"}]}, {"phase": "Succeeded"}
    assert ends(tmp_path, scene(done, pod)) == []


def test_a_pod_that_is_being_deleted_is_replaced(tmp_path: Path) -> None:
    workload, pod = dumped(of_kind("ReplicaSet"))
    pod["metadata"]["deletionTimestamp"] = OLD
    assert ends(tmp_path, scene(workload, pod)) == [("shop/web-00001", "Running")]


@pytest.mark.parametrize(("name", "value"), [("gold", 7), ("system-node-critical", 2_000_001_000)])
def test_a_priority_class_that_the_dump_lacks_is_known_by_its_pods(tmp_path: Path, name: str, value: int) -> None:
    objects = dumped(of_kind("ReplicaSet"), priorityClassName=name, priority=value)
    assert ends(tmp_path, scene(*objects)) == [("shop/web-0", "Running")]


def test_pods_without_their_controller_are_a_warning(tmp_path: Path) -> None:
    workload, pod = dumped(of_kind("ReplicaSet"))
    assert not load_simulation(write(tmp_path, scene(workload, pod))).warnings
    (warning,) = load_simulation(write(tmp_path, scene(deployment(), pod))).warnings
    assert "pods without their controller, ReplicaSet shop/web" in warning


def test_a_patch_of_a_dumped_object_cannot_misspell_a_field(tmp_path: Path) -> None:
    patch = {"target": {"kind": "ReplicaSet", "namespace": "shop", "name": "web"}, "patch": {"spec": {"replcas": 9}}}
    document = scene(*dumped(of_kind("ReplicaSet")), candidates=[{"name": "x", "patches": [patch]}])
    with pytest.raises(InputError, match=r"spec\.replcas"):
        play(tmp_path, document, "x")


def members(kind: str) -> list[dict[str, Any]]:
    labels = {"karpenter.sh/nodepool": "general", TYPE: kind, "topology.kubernetes.io/zone": "a"}
    return [*(node(f"ip-{number}", labels) for number in range(3)), *dumped(of_kind("ReplicaSet"), on="ip-1")]


@pytest.mark.parametrize("engine", ENGINES)
def test_nodes_that_name_a_pool_are_its_machines(tmp_path: Path, engine: str) -> None:
    """They count among its initial ones; the two empty ones are given back, and paid for until then."""
    played = play(tmp_path, pooled(*members("m4"), engine=engine, pool={"zones": ["a"], "initial": 2}, duration="1h"))
    rows = played.rows(NodeRecord)
    assert {row.node: row.ended is None for row in rows} == {"ip-0": False, "ip-1": True, "ip-2": False}
    assert played.report.cost is not None
    assert played.report.cost.by_pool == {
        "general": pytest.approx(sum(row.ended or 3600 for row in rows) / 18000, abs=1e-6)
    }
    assert not played.report.warnings


def test_nodes_of_a_type_that_nobody_knows_stay_with_a_warning(tmp_path: Path) -> None:
    report = play(tmp_path, pooled(*members("x9"))).report
    assert "nodes that name general stay as they are (3): x9 on-demand" in report.warnings[0]
    assert report.cluster.nodes.final == 3


@pytest.mark.slow
@pytest.mark.parametrize(
    ("engine", "pool", "left"),
    [
        ("karpenter", {}, ("ip-1", "m4", 0.2)),
        ("karpenter", {"limits": {"cpu": "0"}}, ("ip-1", "m4", 0.2)),
        ("karpenter", {"instanceTypes": ["m8"]}, ("general-1", "m8", 0.36)),
        ("karpenter", {"capacityTypes": ["spot"]}, ("general-1", "m4", 0.1)),
        ("clusterAutoscaler", {"instanceTypes": ["m8"]}, ("ip-1", "m4", 0.2)),
    ],
)
def test_nodes_belong_to_their_pool_though_it_buys_others_now(
    tmp_path: Path, engine: str, pool: dict[str, Any], left: tuple[str, str, float]
) -> None:
    """To Karpenter they have drifted then. A pool that names no zones has theirs."""
    rows = play(tmp_path, pooled(*members("m4"), engine=engine, pool=pool, duration="1h")).rows(NodeRecord)
    assert [(row.node, row.instance_type, row.price) for row in rows if row.ended is None] == [left]


@pytest.mark.parametrize("engine", ENGINES)
def test_new_nodes_have_the_labels_that_the_given_ones_of_their_pool_share(tmp_path: Path, engine: str) -> None:
    shared = {"eks.amazonaws.com/nodegroup": "general", "team": "shop"}
    web = deployment(replicas=10)
    web["spec"]["template"]["spec"]["nodeSelector"] = shared
    nodes = [node(name, {**shared, TYPE: "m4", "rack": name, "karpenter.k8s.aws/instance-cpu": "4"}) for name in "ab"]
    played = play(tmp_path, pooled(*nodes, web, engine=engine))
    assert (len(played.rows(NodeRecord)), played.report.workloads[0].ready.final) == (3, 10)
    assert played.run.assembly.world.simulation.pools[0].spec.labels == shared


def test_a_node_group_stays_as_it_is_whatever_its_labels_name(tmp_path: Path) -> None:
    document = pooled()
    labels = {"eks.amazonaws.com/nodegroup": "general"}
    group = {"name": "fixed", "count": 2, "capacity": {"cpu": "4"}, "instanceType": "m4", "labels": labels}
    document["spec"]["cluster"] = {"nodeGroups": [group]}
    assert play(tmp_path, document).report.cluster.nodes.final == 2


def warnings_of(folder: Path, *objects: dict[str, Any]) -> str:
    return "\n".join(load_simulation(write(folder, scene(*objects))).warnings)


def test_what_a_run_cannot_carry_on_is_a_warning(tmp_path: Path) -> None:
    workload, pod = dumped(of_kind("ReplicaSet"))
    pod["spec"]["containers"] = [*pod["spec"]["containers"], {"name": "proxy", "image": "proxy"}]
    assert "pods of ReplicaSet shop/web have containers that their template lacks" in warnings_of(
        tmp_path, workload, pod
    )
    pod["metadata"]["ownerReferences"][0]["kind"] = "Cluster"
    assert "without their controller, Cluster shop/web" in warnings_of(tmp_path, pod)
    pod["metadata"]["ownerReferences"][0]["kind"] = "Node"
    assert not warnings_of(tmp_path, pod)
    broken = node("broken")
    broken["metadata"]["uid"], broken["status"]["conditions"][0]["status"] = "broken", "False"
    assert "not ready stay so, Node broken" in warnings_of(tmp_path, broken)
    assert "Karpenter" not in warnings_of(tmp_path, broken)
    broken["metadata"]["labels"]["karpenter.sh/nodepool"] = "default"
    assert "they use up Karpenter's disruption budgets" in warnings_of(tmp_path, broken)
    assert "without a known run time in spec.workloads.tasks, Job shop/job" in warnings_of(tmp_path, *dumped(job("1")))


def test_dumped_autoscalers_are_read_unless_they_are_kedas_or_scale_what_is_not_simulated(tmp_path: Path) -> None:
    status = {
        "conditions": [{"type": "AbleToScale", "status": "True", "lastTransitionTime": OLD}],
        "lastScaleTime": OLD,
    }
    scalers: list[dict[str, Any]] = [{**hpa(name), "status": status} for name in ("web", "keda", "rollout")]
    for each in scalers:
        each["metadata"]["uid"] = each["metadata"]["name"]
    scalers[1]["metadata"]["ownerReferences"] = [{"kind": "ScaledObject", "name": "keda", "controller": True}]
    scalers[2]["spec"]["scaleTargetRef"]["kind"] = "Rollout"
    trigger = {"type": "cpu", "metricType": "Utilization", "metadata": {"value": "50"}}
    scaled = {
        "apiVersion": "keda.sh/v1alpha1",
        "kind": "ScaledObject",
        "metadata": {"name": "keda", "namespace": "shop", "uid": "s"},
        "spec": {"scaleTargetRef": {"name": "keda"}, "minReplicaCount": 1, "triggers": [trigger]},
        "status": status,
    }
    report = play(tmp_path, scene(deployment(), deployment("keda"), *scalers, scaled)).report
    assert [each.autoscaler for each in report.autoscalers] == ["shop/keda-hpa-keda", "shop/web"]
    assert "HorizontalPodAutoscaler shop/rollout" in report.warnings[0]


def test_a_job_under_way_keeps_what_it_has_done_and_holds_its_cron_job_back(tmp_path: Path) -> None:
    """Three of four completions are done; the last one takes five minutes, in which no other Job may begin."""
    spec = {"schedule": "1 * * * *", "concurrencyPolicy": "Forbid", "startingDeadlineSeconds": 30}
    cron = {**job("1"), "kind": "CronJob", "spec": {**spec, "jobTemplate": {"spec": job("1")["spec"]}}}
    cron["metadata"]["uid"] = "c"
    cron["status"] = {"active": [{"name": "job", "uid": "job"}], "lastScheduleTime": OLD}
    running, pod = dumped(job("1"))
    running["metadata"]["ownerReferences"] = [
        {"apiVersion": "batch/v1", "kind": "CronJob", "name": "job", "uid": "c", "controller": True}
    ]
    running["spec"]["completions"], running["status"] = 4, {"succeeded": 3, "active": 1, "startTime": OLD}
    pod["metadata"]["finalizers"] = ["batch.kubernetes.io/job-tracking"]
    document = scene(cron, running, pod)
    target = {"kind": "CronJob", "namespace": "shop", "name": "job"}
    document["spec"]["workloads"]["tasks"] = [{"target": target, "runTime": {"median": "5m"}}]
    assert ends(tmp_path, document) == [("shop/job-0", "Succeeded")]


def test_a_pod_keeps_its_priority_though_there_is_a_default_class_now(tmp_path: Path) -> None:
    default = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "usual"}}
    objects = {**default, "value": 5, "globalDefault": True}, *dumped(of_kind("ReplicaSet"), priority=0)
    assert ends(tmp_path, scene(*objects)) == [("shop/web-0", "Running")]


@pytest.mark.parametrize("status", ["x", {"conditions": [None]}, {"succeeded": "many"}])
def test_a_status_that_is_none_is_an_error(tmp_path: Path, status: Any) -> None:
    with pytest.raises(InputError, match="Job shop/job: status"):
        warnings_of(tmp_path, {**dumped(job("1"))[0], "status": status})


def test_a_time_that_is_none_is_an_error(tmp_path: Path) -> None:
    _, pod = dumped(of_kind("ReplicaSet"))
    pod["metadata"]["creationTimestamp"] = "yesterday"
    with pytest.raises(InputError, match=r"metadata\.creationTimestamp"):
        warnings_of(tmp_path, pod)


@pytest.mark.parametrize("others", [0, 60])
def test_a_budget_that_allows_an_eviction_does_so_in_the_first_scan(tmp_path: Path, others: int) -> None:
    """Without a status it allows none, and a node that is blocked is not looked at for five minutes."""
    spec = {"minAvailable": 0, "selector": {"matchLabels": {"app": "web"}}}
    before = [{**BUDGET, "metadata": {"name": f"b{number}", "namespace": "a"}} for number in range(others)]
    objects = *members("m4"), node("own"), *before, {**BUDGET, "spec": spec}
    played = play(tmp_path, pooled(*objects, engine="clusterAutoscaler", duration="12m"))
    assert played.report.cluster.nodes.final == 1


@pytest.mark.parametrize("day", [OLD[:10], NEW[:10]])
@pytest.mark.parametrize(("made", "left"), [("11:20", 1200), ("08:10", 600)], ids=["in time", "overdue"])
def test_a_node_expires_by_the_age_that_it_has_in_the_dump(tmp_path: Path, day: str, made: str, left: int) -> None:
    """The dump is of noon, and nodes last for an hour."""
    old = members("m4")[1]
    old["metadata"].update(uid="old", creationTimestamp=f"{day}T{made}:00Z")
    old["status"]["conditions"][0]["lastHeartbeatTime"] = f"{day}T12:00:00Z"
    played = play(tmp_path, pooled(old, deployment(), pool={"disruption": {"expireAfter": "1h"}}, duration="30m"))
    first = played.rows(NodeRecord)[0]
    assert first.end == "Expired"
    assert first.ended == pytest.approx(left + 35, abs=10)


@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("key", ["node-role.kubernetes.io/worker", "node.kubernetes.io/lifecycle"])
def test_new_nodes_have_the_role_of_the_given_ones(tmp_path: Path, engine: str, key: str) -> None:
    given, web = members("m4")[0], deployment(replicas=6)
    given["metadata"]["labels"] |= {key: "x", "kubernetes.io/hostname": "ip", "beta.kubernetes.io/instance-type": "m4"}
    web["spec"]["template"]["spec"]["nodeSelector"] = {key: "x"}
    played = play(tmp_path, pooled(given, web, engine=engine))
    assert (len(played.rows(NodeRecord)), played.report.workloads[0].ready.final) == (2, 6)
    assert played.run.assembly.world.simulation.pools[0].spec.labels == {key: "x"}


def test_karpenter_takes_back_the_taint_of_a_disruption_that_the_dump_caught(tmp_path: Path) -> None:
    caught = {**members("m4")[0], "spec": {"taints": [{"key": "karpenter.sh/disrupted", "effect": "NoSchedule"}]}}
    assert [row.node for row in play(tmp_path, pooled(caught, deployment())).rows(NodeRecord)] == ["ip-0"]


def test_a_dumped_scaled_object_of_what_is_not_simulated_is_left_out(tmp_path: Path) -> None:
    scaled = scaled_object()
    scaled["metadata"]["uid"], scaled["spec"]["scaleTargetRef"]["kind"] = "s", "Rollout"
    assert "are left out, ScaledObject shop/web" in warnings_of(tmp_path, scaled)
