"""Live node pools on a real control plane with kwok. The operator has only the documented RBAC permissions."""

from __future__ import annotations

from collections.abc import Iterator
from pathlib import Path

import pytest

from integration.cluster_api import DELETE_MACHINE, FLEET, MachineDeployment, install_cluster_api
from integration.kube_api import sure
from integration.operator_process import NAMESPACE, OperatorProcess
from integration.pool_bench import PoolBench, grant, pool_bench, pool_manifest
from integration.scaled_pools import SCALE, cordoned, pods, run, target, wait_for_scans
from stowplan_operator.api.pool_rights import scale_rights

pytestmark = [pytest.mark.rig, pytest.mark.slow]


@pytest.fixture(scope="module")
def bench(rig: Path, kwok: Path, repository: Path, tmp_path_factory: pytest.TempPathFactory) -> Iterator[PoolBench]:
    with pool_bench(rig, kwok, repository, tmp_path_factory.mktemp("pools")) as made:
        install_cluster_api(made.api)
        for name in ("md", "absent"):
            grant(
                made.api, f"scale-{name}", scale_rights("cluster.x-k8s.io", "machinedeployments", name, machines=True)
            )
        yield made


@pytest.fixture(scope="module")
def operator(bench: PoolBench, tmp_path_factory: pytest.TempPathFactory) -> Iterator[OperatorProcess]:
    options = ("--no-leader-election", "--allow-scale-target", f"{SCALE}/{FLEET}/*")
    with bench.operator(tmp_path_factory.mktemp("operator"), options=options) as made:
        made.wait_acting()
        yield made
        assert "Traceback" not in made.log.read_text(encoding="utf-8")


def test_a_kwok_pool_grows_to_its_maximum_and_shrinks_to_its_minimum(bench, operator):
    bench.pools.create("web", mode="Kwok", min=1, max=3, labels={"team": "web"}, zones=["a", "b"])
    bench.wait_figures(operator, "web", readyNodes=1)
    run(bench, "web", 8)
    bench.wait_figures(operator, "web", readyNodes=3, pendingPods=2, costPerHour="0.60")
    zones = [each["metadata"]["labels"]["topology.kubernetes.io/zone"] for each in bench.pools.nodes("web")]
    assert sorted(zones) == ["a", "a", "b"]
    header, row = bench.kubectl("get", "spnp", "web").splitlines()
    assert header.split()[:8] == ["NAME", "MODE", "NODES", "DESIRED", "PENDING", "COST/H", "SAVINGS/H", "READY"]
    cells = [row[header.index(name) :].partition(" ")[0] for name in ("MODE", "NODES", "PENDING", "COST/H", "READY")]
    assert cells == ["Kwok", "3", "2", "0.60", "True"]

    run(bench, "web", 0)
    bench.wait_figures(operator, "web", nodes=1, readyNodes=1, pendingPods=0)
    page = operator.get("/metrics").text
    assert 'stowplan_pool_scaled_nodes_total{direction="up",pool="web"} 3.0' in page
    assert 'stowplan_pool_scaled_nodes_total{direction="down",pool="web"} 2.0' in page
    operator.until(lambda: {"ScaledUp", "ScaledDown"} <= dict(bench.pools.events("web")).keys(), "events are written")


def test_a_pool_without_a_mode_only_recommends(bench, operator):
    MachineDeployment(bench.api, "idle", {"team": "idle"}).add_machine("idle-0")
    bench.pools.create("idle", nodeSelector={"team": "idle"})
    removal = {"add": 0, "remove": 1, "nodes": ["idle-0"], "savingsPerHour": "0.20", "kept": []}
    bench.wait_figures(operator, "idle", nodes=1, desiredNodes=0, recommendation=removal)
    bench.wait(operator, "idle", Ready="True Recommending", Degraded="False")
    run(bench, "idle", 5)
    addition = {"add": 2, "remove": 0, "nodes": [], "savingsPerHour": "-0.40"}
    bench.wait_figures(operator, "idle", nodes=1, pendingPods=3)
    operator.until(lambda: addition.items() <= bench.pools.status("idle")["recommendation"].items(), "it would add two")
    (node,) = sure(bench.api.request("GET", "/api/v1/nodes?labelSelector=team=idle"))["items"]
    assert all(each["manager"] != "stowplan" for each in node["metadata"]["managedFields"])
    run(bench, "idle", 0)


def test_scale_mode_drains_by_eviction_and_marks_the_machine(bench, operator):
    """A budget without room keeps both nodes; a kill in the middle of the drain leaves no cordon behind."""
    deployment = MachineDeployment(bench.api, "md", {"team": "md", "stowplan.io/node-pool": "md"})
    budget = {
        "apiVersion": "policy/v1",
        "kind": "PodDisruptionBudget",
        "metadata": {"namespace": "default", "name": "md"},
    }
    sure(bench.api.create({**budget, "spec": {"maxUnavailable": 0, "selector": {"matchLabels": {"app": "md"}}}}))
    never = {"consolidateAfter": "Never"}
    deployment.pause("")
    bench.pools.create("md", mode="Scale", target=target("md"), min=2, labels={"team": "md"}, disruption=never)
    bench.wait(operator, "md", Paused="True", Ready="False Paused")
    assert deployment.replicas == 0
    deployment.pause(None)
    operator.until(lambda: deployment.reconcile() == 2, "the minimum is ordered")
    bench.wait_figures(operator, "md", readyNodes=2)
    run(bench, "md", 2, cpu="1")
    operator.until(lambda: [each["status"]["phase"] for each in pods(bench, "md")] == ["Running"] * 2, "pods run")
    assert len({each["spec"]["nodeName"] for each in pods(bench, "md")}) == 2

    bench.pools.edit("md", min=1, disruption={"consolidateAfter": "0s"})
    wait_for_scans(operator, 4)
    assert cordoned(bench, "md") == []

    # The engine remembers a blocked node for five minutes; a new operator does not.
    operator.kill()
    sure(bench.api.patch(budget, {"spec": {"maxUnavailable": 1}}))
    # The Eviction API refuses pods with two budgets, so the drain cannot finish before the kill.
    second = {**budget, "metadata": {"namespace": "default", "name": "second"}}
    sure(bench.api.create({**second, "spec": {"maxUnavailable": 1, "selector": {"matchLabels": {"app": "md"}}}}))
    bench.kubectl("wait", "pdb/md", "pdb/second", "--for=jsonpath={.status.disruptionsAllowed}=1", "--timeout=50s")
    operator.start()
    operator.until(lambda: cordoned(bench, "md"), "a drain has begun")
    operator.kill()
    switch = {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"namespace": NAMESPACE, "name": "stowplan-pools"}}
    sure(bench.api.create({**switch, "data": {"paused": "true"}}))
    operator.start()
    bench.wait(operator, "md", Paused="True", Ready="False Paused")
    operator.until(lambda: not cordoned(bench, "md"), "the cordon is undone")

    sure(bench.api.delete(second))
    sure(bench.api.delete(switch))
    operator.until(lambda: deployment.replicas == 1, "the replicas are lowered")
    (drained,) = cordoned(bench, "md")
    assert all(each["spec"].get("nodeName") != drained for each in pods(bench, "md"))
    deployment.reconcile()
    (machine,) = deployment.deleted
    assert machine["status"]["nodeRef"]["name"] == drained
    assert DELETE_MACHINE in machine["metadata"]["annotations"]
    bench.wait_figures(operator, "md", nodes=1, desiredNodes=1)


def test_each_bad_pool_gets_one_condition_that_names_the_cause(bench, operator):
    other = MachineDeployment(bench.api, "other", {})
    coredns = {"apiVersion": "apps/v1", "kind": "Deployment", "namespace": "kube-system", "name": "coredns"}
    cases = {
        "a-absent": ({"target": target("absent")}, "Degraded", "True TargetNotFound", "fleet/absent does not exist"),
        "b-second": ({"target": target("absent")}, "Accepted", "False TargetConflict", "a-absent"),
        "c-foreign": ({"target": coredns}, "Accepted", "False TargetNotAllowed", "--allow-scale-target"),
        "d-no-rbac": ({"target": target("other")}, "Degraded", "True Forbidden", "machinedeployments"),
        "e-kind": ({"target": {**target("md"), "kind": "Machine"}}, "Accepted", "False TargetNotAllowed", "Machine"),
        "f-label": ({"mode": "Kwok", "labels": {"node-role.kubernetes.io/x": ""}}, "Accepted", "False Invalid", "role"),
    }
    for name, (spec, *_) in cases.items():
        bench.pools.create(name, **{"mode": "Scale", "min": 1, **spec})
    for name, (_, type, state, text) in cases.items():
        bench.wait(operator, name, Ready=f"False {state.split()[1]}", **{type: state})
        assert text in bench.pools.conditions(name)[type]["message"]

    assert other.replicas == 0
    assert "target is required" in bench.api.create(pool_manifest("g", mode="Scale")).message
