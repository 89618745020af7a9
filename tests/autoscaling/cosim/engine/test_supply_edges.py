"""Nodes that come and go where pools meet the rest of a cluster: labels, DaemonSets, faults, other nodes."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from autoscaling.cosim.engine.scenes import daemon_set, deployment, node, play, scene
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.results import NodeRecord
from support.pooled_scenes import ENGINES, TYPES, WEB, pooled

ZONE = "topology.kubernetes.io/zone"


def asking(workload: dict[str, Any], **fields: Any) -> dict[str, Any]:
    workload["spec"]["template"]["spec"].update(fields)
    return workload


def with_disks(*objects: dict[str, Any], **pool: Any) -> dict[str, Any]:
    """Only the dearer type has the label."""
    document = pooled(*objects, pool={"instanceTypes": ["m4", "m8"], **pool})
    document["spec"]["instanceTypes"] = [TYPES[0], {**TYPES[1], "labels": {"disk": "ssd"}}]
    return document


@pytest.mark.parametrize(
    ("selector", "of_pool", "bought"),
    [
        ({"disk": "ssd"}, {}, ["m8"]),
        ({"disk": "ssd"}, {"disk": "ssd"}, ["m4"]),
        ({}, {}, ["m4"]),
        ({"karpenter.sh/nodepool": "general"}, {}, ["m4"]),
        ({"topology.kubernetes.io/region": "north"}, {}, []),
    ],
)
def test_karpenter_buys_no_machine_that_lacks_a_label_which_the_pod_selects(
    tmp_path: Path, selector: dict[str, str], of_pool: dict[str, str], bought: list[str]
) -> None:
    played = play(tmp_path, with_disks(asking(deployment(), nodeSelector=selector), labels=of_pool))
    assert [each.instance_type for each in played.rows(NodeRecord)] == bought


def test_a_daemon_takes_no_room_on_types_without_its_label(tmp_path: Path) -> None:
    played = play(tmp_path, with_disks(deployment(replicas=4), asking(daemon_set(), nodeSelector={"disk": "ssd"})))
    assert [each.instance_type for each in played.rows(NodeRecord)] == ["m4"]


def test_karpenter_learns_what_a_daemon_really_requests_from_its_pod(tmp_path: Path) -> None:
    """A LimitRange gives it half a core, which leaves no room for 3.8 on four."""
    limits = {
        "apiVersion": "v1",
        "kind": "LimitRange",
        "metadata": {"name": "defaults", "namespace": "shop"},
        "spec": {"limits": [{"type": "Container", "defaultRequest": {"cpu": "500m"}}]},
    }
    daemon = asking(daemon_set(resources={}), priorityClassName="system-node-critical")
    played = play(tmp_path, with_disks(deployment(resources={"requests": {"cpu": "3800m"}}), daemon, limits))
    assert played.pods(WEB)[-1].end == "Running"
    assert [each.instance_type for each in played.rows(NodeRecord) if each.ended is None] == ["m8"]
    assert len(played.rows(NodeRecord)) <= 4


@pytest.mark.slow
@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize("at", [15, 120], ids=["while a machine boots there", "later"])
def test_no_node_comes_up_in_a_zone_that_is_lost(tmp_path: Path, engine: str, at: int) -> None:
    faults = [{"at": f"{at}s", "zoneLost": {"zone": "a"}}]
    pool = {"zones": ["a", "b"], "initial": 2 * (at > 15)}
    document = pooled(deployment(replicas=8), engine=engine, pool=pool, faults=faults, duration="45m")
    played = play(tmp_path, document)
    assert {each.zone for each in played.rows(NodeRecord) if (each.registered or 0) > at} == {"b"}
    assert played.report.workloads[0].ready.final == 8


def test_a_zone_that_is_back_has_machines_again(tmp_path: Path) -> None:
    faults = [{"at": "0s", "duration": "2m", "zoneLost": {"zone": "a"}}]
    played = play(tmp_path, pooled(deployment(), pool={"zones": ["a"]}, faults=faults))
    (machine,) = played.rows(NodeRecord)
    assert machine.requested > 120
    assert "no-capacity" in played.codes


@pytest.mark.parametrize("initial", [0, 1])
def test_a_machine_does_not_take_the_name_of_another_node(tmp_path: Path, initial: int) -> None:
    played = play(tmp_path, pooled(deployment(replicas=8), node("general-1"), pool={"initial": initial}))
    assert {pod.node for pod in played.pods(WEB)} == {"general-1", "general-2"}


def test_a_group_comes_back_to_its_minimum_after_a_stock_out(tmp_path: Path) -> None:
    """Spot machines live for some twenty minutes, and for two hours none can be had."""
    provider = {"spot": {"interruptionsPerHour": "3"}, "stockOuts": [{"at": "0s", "duration": "2h"}]}
    pool = {"min": 3, "capacityTypes": ["spot"]}
    played = play(tmp_path, pooled(engine="clusterAutoscaler", pool=pool, provider=provider, duration="125m"))
    assert played.report.pools[0].nodes.minimum == 0
    assert sum(each.ended is None for each in played.rows(NodeRecord)) == 3


def test_limits_below_every_machine_are_refused(tmp_path: Path) -> None:
    with pytest.raises(InputError, match=r"spec.nodePools\[0\].limits: the pool can never have a node: m4 has cpu 4"):
        play(tmp_path, with_disks(deployment(), limits={"cpu": "3"}))
    assert len(play(tmp_path, with_disks(deployment(), limits={"cpu": "4"})).rows(NodeRecord)) == 1


WEB_IN_ZONE = {"topologyKey": ZONE, "labelSelector": {"matchLabels": {"app": "web"}}}
IN_B = {"nodeSelectorTerms": [{"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["b"]}]}]}
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"


@pytest.mark.slow
@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize(
    ("rule", "minds"),
    [
        ({"nodeSelector": {ZONE: "b"}}, True),
        ({"affinity": {"nodeAffinity": {REQUIRED: IN_B}}}, True),
        ({"affinity": {"podAntiAffinity": {REQUIRED: [WEB_IN_ZONE]}}}, True),
        ({"topologySpreadConstraints": [{**WEB_IN_ZONE, "maxSkew": 1, "whenUnsatisfiable": "DoNotSchedule"}]}, True),
        ({"topologySpreadConstraints": [{**WEB_IN_ZONE, "maxSkew": 1, "whenUnsatisfiable": "ScheduleAnyway"}]}, False),
    ],
)
def test_a_group_over_zones_is_a_warning_where_pods_mind_the_zone(
    tmp_path: Path, engine: str, rule: dict[str, Any], minds: bool
) -> None:
    picky = asking(deployment(), **rule)
    warnings = play(tmp_path, pooled(picky, engine=engine, pool={"zones": ["a", "b"]})).report.warnings
    assert any("a pool for each zone" in each for each in warnings) == (minds and engine == "clusterAutoscaler")
    assert not play(tmp_path, pooled(picky, engine=engine, pool={"zones": ["b"]})).report.warnings


@pytest.mark.parametrize("engine", ENGINES)
def test_pods_that_wait_to_the_end_are_a_finding_whatever_the_reason(tmp_path: Path, engine: str) -> None:
    """Here a daemon leaves three of four cores."""
    large = deployment(replicas=2, resources={"requests": {"cpu": "3500m"}})
    played = play(tmp_path, pooled(large, daemon_set(), engine=engine, duration="20m"))
    (finding,) = played.report.findings
    assert finding.startswith(f"{WEB} had no ready pod for 20 min (1 outage): its pods were Pending")


def test_a_candidate_can_add_the_first_pool_by_its_name(tmp_path: Path) -> None:
    candidates = [{"name": "x", "spec": {"nodePools": {"more": {"instanceTypes": ["m4"]}}}}]
    document = pooled(deployment(replicas=5), node("own"), candidates=candidates)
    del document["spec"]["nodePools"]
    assert [each.node for each in play(tmp_path, document, "x").rows(NodeRecord)] == ["more-1"]


def test_nodes_have_the_old_labels_that_kubelet_still_sets(tmp_path: Path) -> None:
    old = asking(deployment(), nodeSelector={"beta.kubernetes.io/os": "linux", "beta.kubernetes.io/arch": "amd64"})
    for document in (scene(old), pooled(old)):
        assert play(tmp_path, document).pods(WEB)[0].end == "Running"


def test_an_initial_node_that_is_lost_early_is_not_taken_for_one_that_starts(tmp_path: Path) -> None:
    """The Cluster Autoscaler gives new nodes fifteen minutes before it counts them as unready."""
    lasted = []
    for at in (60, 1260):
        faults = [{"at": f"{at}s", "nodeLost": {"nodePool": "general"}}]
        web = deployment(replicas=8)
        document = pooled(web, engine="clusterAutoscaler", pool={"initial": 2}, faults=faults, duration="1h")
        lasted.append((play(tmp_path, document).rows(NodeRecord)[0].ended or 0) - at)
    assert lasted[0] == pytest.approx(lasted[1], abs=15)


def test_a_second_fault_of_a_pool_does_not_hit_the_node_that_is_lost_already(tmp_path: Path) -> None:
    """A candidate that leaves dead nodes standing would be spared."""
    faults = [{"at": at, "nodeLost": {"nodePool": "general"}} for at in ("1m", "3m")]
    assert play(tmp_path, pooled(engine="none", pool={"initial": 3}, faults=faults)).times("NodeLost") == [60, 180]
