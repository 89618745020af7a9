"""Pools that change their machines or are deleted, the zones of new nodes, and DaemonSets that lose nodes."""

import json
from collections import Counter
from copy import deepcopy

import pytest

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.cosim.engine.assembly import Assembly
from stowplan_autoscaling.cosim.engine.observers.loop_reports import loop_reports
from stowplan_autoscaling.cosim.engine.rehearsals.stripping import stripped
from stowplan_autoscaling.cosim.loading.owners import put
from stowplan_autoscaling.cosim.results.sink import NullSink
from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_autoscaling.questions.judge.checks.rebuilt import rebuilt_findings
from stowplan_autoscaling.questions.judge.checks.rollout import Releases
from stowplan_autoscaling.questions.judge.checks.static import static_findings
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_autoscaling.results import Recorder, RunHeader
from support.drill_clusters import ZONE, Cluster
from support.eks_dump import workload
from support.priced_clusters import plan

TYPE, TERMS = "node.kubernetes.io/instance-type", "karpenter.sh/capacity-type"
DELETED = [{"kind": "NodePool", "name": "default"}]
TAINTS = [{"key": "team", "effect": "NoSchedule"}]


def full_pool(**pool):
    """Return three nodes at their pool's limit. The largest pods first would need a fourth."""
    cluster = Cluster(3, karpenter=["on-demand"], limits={"cpu": 12}, **pool)
    for name, cpu in (("big", "1700m"), ("mid", "1200m"), ("small", "900m")):
        cluster.deployment(name, 3, cpu=cpu)
    return cluster


def node_pool(cluster, name="default", *, types=("m5.xlarge",), terms="on-demand", zones="abc", taints=(), **spec):
    pool = deepcopy(cluster.of("NodePool")[0]) | {"metadata": {"name": name}}
    wanted = {TYPE: list(types), TERMS: [terms], ZONE: list(zones)}
    requirements = [{"key": key, "operator": "In", "values": values} for key, values in wanted.items()]
    pool["spec"]["template"]["spec"] |= {"requirements": requirements, "taints": list(taints)}
    return pool | {"spec": pool["spec"] | spec}


def sides(folder, cluster, *objects, spec=None, **change):
    candidates = [{"name": "current"}, {"name": "proposed", "objects": list(objects), **change}]
    return plan_of(cluster.write(folder, recording={}, candidates=candidates, **spec or {})).loaded.values()


def rebuilt(before, after):
    return rebuilt_findings(Releases(before, {}), Releases(after, {}), changes_between(before, after))


def successors(before, after):
    pools = stripped(after, ["default"], before).simulation.pools
    return Counter((pool.name, kind.name, offer.zone) for pool in pools for kind, offer in pool.given.values())


def replayed(loaded, time):
    run = Assembly(loaded, Recorder(RunHeader.of(loaded, loop_reports(loaded)), NullSink()), lambda _: None)
    run.start()
    run.kernel.run(run.world.start + time)
    return list(run.provider.machines.values())


@pytest.mark.parametrize(
    ("pool", "kind"),
    [
        ({"types": ["m6i.xlarge"]}, "m6i.xlarge"),
        ({"types": ["m6i.large", "r6i.xlarge", "m6i.xlarge", "m6i.2xlarge"]}, "m6i.xlarge"),
        ({"terms": "spot"}, "m5.xlarge"),
    ],
)
def test_a_full_pool_may_move_to_other_machines_of_the_same_size(tmp_path, pool, kind):
    cluster = full_pool()
    before, after = sides(tmp_path, cluster, node_pool(cluster, **pool))
    assert successors(before, after) == {("default", kind, zone): 1 for zone in "abc"}
    assert rebuilt(before, after).hanging == []


@pytest.mark.parametrize("kind", ["m6i.large", "m6i.2xlarge"])
def test_a_type_that_is_too_small_or_has_more_cpus_is_left_to_the_autoscaler(tmp_path, kind):
    cluster = full_pool()
    before, after = sides(tmp_path, cluster, node_pool(cluster, types=[kind]))
    assert not successors(before, after)
    assert {finding.cause for finding in rebuilt(before, after).hanging} == {"pool-limit"}


def test_a_successor_has_to_match_the_selectors_of_its_pods(tmp_path):
    cluster = Cluster(3, karpenter=["on-demand"]).deployment("web", 3)
    cluster.of("Deployment")[0]["spec"]["template"]["spec"]["nodeSelector"] = {TYPE: "r6i.xlarge"}
    found = successors(*sides(tmp_path, cluster, node_pool(cluster, types=["m6i.xlarge", "r6i.xlarge"])))
    assert {kind for _, kind, _ in found} == {"r6i.xlarge"}


def test_the_nodes_of_a_deleted_pool_pass_to_the_first_pool_by_weight_that_suits_them(tmp_path):
    cluster = full_pool()
    pools = [
        node_pool(cluster, "tainted", taints=TAINTS, weight=90),
        node_pool(cluster, "zonal", zones="a", weight=50),
        node_pool(cluster, "rest"),
    ]
    before, after = sides(tmp_path, cluster, *pools, delete=DELETED)
    assert [(pool, zone) for pool, _, zone in sorted(successors(before, after))] == [
        ("rest", "b"),
        ("rest", "c"),
        ("zonal", "a"),
    ]
    assert (after.gaps, rebuilt(before, after).hanging) == (before.gaps, [])


def test_the_limit_that_strands_pods_is_that_of_the_new_pool(tmp_path):
    cluster = full_pool()
    found = rebuilt(*sides(tmp_path, cluster, node_pool(cluster, "next", limits={"cpu": 8}), delete=DELETED))
    assert found.hanging
    assert all("NodePool next" in finding.message for finding in found.hanging)


def test_the_only_pool_cannot_be_deleted(tmp_path):
    findings = static_findings(*sides(tmp_path, full_pool(), delete=DELETED))
    assert [finding.check for finding in findings] == ["fit"] * 3


def test_a_deleted_pool_drains_all_nodes_at_once_whatever_its_budgets_say(tmp_path):
    cluster = full_pool(disruption={"budgets": [{"nodes": "0"}]})
    _, after = sides(tmp_path, cluster, node_pool(cluster, "next"), delete=DELETED)
    assert [machine.is_leaving for machine in replayed(after, SECOND) if machine.pool.name == "default"] == [True] * 3


@pytest.mark.slow
@pytest.mark.parametrize("has_budget", [False, True])
def test_only_a_budget_keeps_a_workload_up_while_its_pool_is_replaced(tmp_path, has_budget):
    cluster = Cluster(3, karpenter=["on-demand"]).deployment("web", 3, cpu="3")
    if has_budget:
        cluster.budget("web", maxUnavailable=1)
    candidates = [{"name": "current"}, {"name": "proposed", "objects": [node_pool(cluster, "next")], "delete": DELETED}]
    source = cluster.write(tmp_path, recording={}, candidates=candidates, duration="20m")
    report = compare(plan_of(source, seeds=1), str(tmp_path / "out"), InProcess())
    assert any(ruling.blocks for ruling in report.rulings) != has_budget
    assert ("deleted-pool" in [finding.cause for finding in report.candidates[1].findings]) != has_budget
    assert "zones" in [note.code for note in report.notes]


@pytest.mark.slow
def test_a_deleted_pool_whose_pods_may_not_be_disrupted_needs_caution(tmp_path):
    cluster = Cluster(2, karpenter=["on-demand"]).deployment("web", 2, cpu="3")
    for pod in cluster.of("Pod"):
        pod["metadata"]["annotations"] = {"karpenter.sh/do-not-disrupt": "true"}
    for name, pool in (("old", "default"), ("new", "next")):
        (tmp_path / f"{name}.json").write_text(json.dumps(node_pool(cluster, pool)))
    text = plan(tmp_path, cluster, "--base", tmp_path / "old.json", "-f", tmp_path / "new.json")
    assert "Caution: 2 old nodes could not be drained" in text


def test_a_deletion_is_not_evaluated_where_karpenter_does_not_run(tmp_path):
    _, after = sides(tmp_path, full_pool(), delete=DELETED, spec={"supply": {"none": {}}})
    assert "deletion-not-simulated" in [gap.code for gap in after.gaps]


@pytest.mark.parametrize("zones", ["abc", "bcc", "ccc"])
def test_new_nodes_keep_the_zones_of_today(tmp_path, zones):
    cluster = Cluster(3, karpenter=["on-demand"]).deployment("web", 3, cpu="3")
    for node, zone in zip(cluster.of("Node"), zones, strict=True):
        node["metadata"]["labels"][ZONE] = zone
    _, after = sides(tmp_path, cluster, node_pool(cluster, types=["m6i.xlarge"]))
    found = sorted((machine.type.name, machine.offer.zone) for machine in replayed(after, 15 * MINUTE))
    assert found == [("m6i.xlarge", zone) for zone in zones]


def with_daemon(**pod):
    """Return a pool with the label team=shop, whose Deployment tolerates every taint."""
    cluster = Cluster(3, karpenter=["on-demand"]).deployment("web", 3, cpu="2")
    cluster.of("Deployment")[0]["spec"]["template"]["spec"]["tolerations"] = [{"operator": "Exists"}]
    cluster.of("NodePool")[0]["spec"]["template"]["metadata"] = {"labels": {"team": "shop", "other": "a"}}
    daemons = workload("DaemonSet", "logs", None, cpu="50m")
    daemons["spec"]["template"]["spec"] |= pod
    for node in cluster.of("Node"):
        node["metadata"]["labels"] |= {"team": "shop", "other": "a"}
    cluster.add(daemons)
    return cluster


def daemon_causes(before, after):
    found = rebuilt(before, after)
    return [finding.cause for finding in found.hanging], [finding.cause for finding in found.slowed]


@pytest.mark.parametrize(
    ("pod", "pool", "labels", "causes"),
    [
        ({"nodeSelector": {"team": "shop"}}, {}, {"owner": "shop"}, (["daemon-label"], [])),
        ({"nodeSelector": {"team": "shop"}}, {"types": ["m5.2xlarge"]}, {"team": "b"}, (["daemon-label"], [])),
        ({"nodeSelector": {"team": "shop"}}, {}, {"team": "shop", "other": "b"}, ([], [])),
        ({}, {"taints": TAINTS}, None, (["daemon-untolerated"], [])),
        ({"tolerations": [{"operator": "Exists"}]}, {"taints": TAINTS}, None, ([], [])),
        ({"nodeSelector": {TERMS: "on-demand"}}, {"terms": "spot"}, None, ([], ["daemon-leaves"])),
    ],
    ids=["label", "label-and-larger-nodes", "other-label", "taint", "tolerated", "for-on-demand-nodes"],
)
def test_a_daemon_that_loses_the_nodes_of_an_edited_pool(tmp_path, pod, pool, labels, causes):
    cluster = with_daemon(**pod)
    edited = node_pool(cluster, **pool)
    if labels:
        edited["spec"]["template"]["metadata"]["labels"] = labels
    assert daemon_causes(*sides(tmp_path, cluster, edited)) == causes


@pytest.mark.parametrize(("is_new", "causes"), [(True, (["daemon-label"], [])), (False, ([], ["daemon-leaves"]))])
def test_a_daemon_of_a_deleted_pool_is_missed_only_on_a_new_pool(tmp_path, is_new, causes):
    cluster = with_daemon(nodeSelector={"team": "shop"})
    other = put(node_pool(cluster, "other"), ("spec", "template", "metadata"), {})
    if not is_new:
        cluster.add(other)
    assert daemon_causes(*sides(tmp_path, cluster, other, delete=DELETED)) == causes


def test_a_narrower_selector_of_the_daemon_itself_is_a_side_effect(tmp_path):
    target = {"kind": "DaemonSet", "namespace": "shop", "name": "logs"}
    patch = {"target": target, "patch": {"spec": {"template": {"spec": {"nodeSelector": {ZONE: "a"}}}}}}
    found = rebuilt(*sides(tmp_path, with_daemon(), patches=[patch]))
    assert (found.hanging, [finding.cause for finding in found.slowed]) == ([], ["daemon-leaves"])
    assert found.slowed[0].title == "DaemonSet shop/logs would run on 1 node, and no longer on 2 nodes"


def test_a_deleted_daemon_loses_nothing(tmp_path):
    deleted = [{"kind": "DaemonSet", "namespace": "shop", "name": "logs"}]
    cluster = with_daemon()
    assert daemon_causes(*sides(tmp_path, cluster, node_pool(cluster, taints=TAINTS), delete=deleted)) == ([], [])
