"""A run that begins with a dump goes on where the cluster was."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from autoscaling.cosim.scenes import daemon_set, deployment, hpa, node, play, scene, steps, visits
from autoscaling.cosim.test_accounts import TYPE, job
from autoscaling.cosim.test_supply import ENGINES, pooled
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.resources import load_simulation
from stowplan_autoscaling.results import NodeRecord, PodRecord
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
    assert "ReplicaSet shop/web" in warning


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


def test_nodes_that_their_pool_could_not_have_bought_stay_with_a_warning(tmp_path: Path) -> None:
    report = play(tmp_path, pooled(*members("m8"), pool={"zones": ["a"]})).report
    (warning,) = report.warnings
    assert "general has no m8 on-demand in a" in warning
    assert report.cluster.nodes.final == 3
