"""Read from the tables of a run which pod was on which node at a moment, and what each namespace cost over time."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final, cast

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.cosim.engine.observers.node_pools import pool_name
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.pools.members import offering_of
from stowplan_autoscaling.cosim.loading.queries.amounts import amounts_of
from stowplan_autoscaling.cosim.results.allocation import COST_POINTS, with_unallocated
from stowplan_autoscaling.cosim.results.node_map import MapNode, MapPod, NodeMap, Usage, with_usage
from stowplan_autoscaling.cosim.results.records import (
    TABLES,
    AttemptRecord,
    NodeCheck,
    NodeRecord,
    NodeSample,
    PodRecord,
    WorkloadSample,
)
from stowplan_autoscaling.cosim.results.survey import NodeBlocker, NodeState, SurveyedNode
from stowplan_autoscaling.inputs.ecosystem.clouds import group_of
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.prices.shares import price_share

from .run_tables import DamagedTableError, Held, number, read_rows

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.report import RunReport

_REQUESTS: Final = ("cpu_requested", "memory_requested", "gpus_requested")


def nodes_of_run(folder: str, loaded: LoadedSimulation) -> tuple[MapNode, ...]:
    """Return the nodes that a run began with, and those that its pools launched."""
    nodes = {}
    for manifest in loaded.of("Node"):
        labels, offer = labels_of_node(manifest), loaded.node_offers.get(manifest.name)
        offering = offering_of(labels)
        node = MapNode(
            name=manifest.name,
            pool=pool_name(labels) or group_of(labels),
            zone=offering.zone,
            instance_type=offering.instance_type,
            capacity_type=offering.capacity_type,
            monthly=offer.price * HOURS_PER_MONTH if offer else None,
        )
        nodes[node.name] = _sized(node, at(manifest.value, "status", "allocatable"))
    types = {(pool.name, machine.name): machine for pool in loaded.pools for machine in pool.types}
    columns = "node", "pool", "zone", "instance_type", "capacity_type", "price"
    for name, pool, zone, instance_type, capacity_type, price in read_rows(folder, TABLES[NodeRecord], *columns):
        node = nodes.get(name) or MapNode(
            name=name, zone=zone, instance_type=instance_type, capacity_type=capacity_type
        )
        if name not in nodes and (pool, instance_type) in types:
            node = _sized(node, types[pool, instance_type].allocatable)
        nodes[name] = replace(node, pool=pool, monthly=number(price) * HOURS_PER_MONTH if loaded.has_prices else None)
    return tuple(nodes.values())


def _sized(node: MapNode, allocatable: Mapping[str, object]) -> MapNode:
    cpu, memory, gpus, pods = amounts_of(allocatable).tolist()
    return replace(node, cpu=cpu, memory=round(memory), gpus=round(gpus), pods=round(pods))


def namespace_costs(folder: str, report: RunReport, nodes: Sequence[MapNode]) -> dict[str, tuple[float, ...]]:
    """Return what each namespace and the unallocated room cost over a run, as monthly rates. Empty without prices."""
    if report.cost is None or not report.reached or not (listed := report.cost.total - report.cost.commitments):
        return {}
    end, by_name = report.reached, {node.name: node for node in nodes}
    # Commitments make all nodes cheaper, or more expensive, by the same factor.
    billed = report.cost.total / listed
    steps: dict[str, list[tuple[float, float]]] = defaultdict(list)
    try:
        rows = list(read_rows(folder, TABLES[PodRecord], "pod", "node", "scheduled", "ended", *_REQUESTS))
    except DamagedTableError:
        # Before version 0.8, the table had no requests.
        return {}
    for pod, host, scheduled, ended, cpu, memory, gpus in rows:
        node = by_name.get(host)
        began, left = max(number(scheduled), 0.0), float(ended) if ended else end
        if node is None or not node.monthly or left <= began:
            continue
        share = price_share((node.cpu, node.memory, node.gpus), (float(cpu), float(memory), float(gpus)))
        rate = node.monthly * billed * share
        steps[pod.partition("/")[0]] += [(began, rate), (left, -rate)]
    curves = {}
    for namespace, own in sorted(steps.items()):
        changes = Held.of([(0.0, 0.0), *sorted(own)])
        curves[namespace] = Held(changes.times, np.cumsum(changes.values)).curve(end, COST_POINTS)
    hourly = Held.of(
        (float(time), number(cost)) for time, cost in read_rows(folder, "series/cluster.csv", "seconds", "cost")
    )
    return with_unallocated(curves, np.array(hourly.curve(end, COST_POINTS)) * HOURS_PER_MONTH)


def maps_of_run(folder: str, nodes: Sequence[MapNode], moments: Sequence[float]) -> list[NodeMap]:
    """Return the map at each of some sample times. `nodes` are those of `nodes_of_run`. Raises DamagedTableError."""
    known = {node.name: node for node in nodes}
    sizes = list(
        read_rows(folder, TABLES[NodeSample], "seconds", "node", "state", "cpu_allocatable", "memory_allocatable")
    )
    lives = list(
        read_rows(folder, TABLES[PodRecord], "pod", "workload", "node", "created", "scheduled", "ended", *_REQUESTS)
    )
    maps = []
    for moment, usage in zip(moments, _usage_at(folder, moments), strict=True):
        present = {}
        for seconds, name, state, cpu, memory in sizes:
            if float(seconds) > moment:
                break
            present[name] = replace(
                known.get(name) or MapNode(name=name), state=state, cpu=float(cpu), memory=round(float(memory))
            )
        present = {name: node for name, node in present.items() if node.state != "Gone"}
        pods = []
        for name, workload, host, created, scheduled, ended, cpu, memory, gpus in lives:
            is_placed = bool(scheduled) and float(scheduled) <= moment
            if float(created) > moment or (ended and float(ended) <= moment) or (is_placed and host not in present):
                continue
            pods.append(
                MapPod(
                    name=name,
                    workload=workload,
                    node=host if is_placed else "",
                    cpu=float(cpu),
                    memory=int(memory),
                    gpus=int(gpus),
                )
            )
        pods = _with_reasons(folder, with_usage(pods, usage), moment)
        maps.append(NodeMap(nodes=tuple(present.values()), pods=tuple(pods)))
    return maps


def read_checks(folder: str) -> dict[float, dict[str, SurveyedNode]]:
    """Return each node's state and blockers, by the time of each of a run's checks."""
    checks: dict[float, dict[str, SurveyedNode]] = {}
    for seconds, name, state, cause, about, detail in read_rows(folder, TABLES[NodeCheck], *NodeCheck._fields):
        nodes = checks.setdefault(float(seconds), {})
        node = nodes.get(name) or SurveyedNode(
            name=name, pool="", instance_type="", capacity_type="", cpu=0, memory=0, monthly=None,
            state=cast(NodeState, state),
        )  # fmt: skip
        blockers = (*node.blockers, NodeBlocker(cause=cause, object=about, detail=detail)) if cause else ()
        nodes[name] = replace(node, blockers=blockers)
    return checks


def _usage_at(folder: str, moments: Sequence[float]) -> list[dict[str, Usage]]:
    """Return each workload's last sample up to each moment. A run has zero for usage that it does not know."""
    found: list[dict[str, Usage]] = [{} for _ in moments]
    for seconds, workload, cpu, memory in read_rows(
        folder, TABLES[WorkloadSample], "seconds", "workload", "cpu_used", "memory_used"
    ):
        for moment, usage in zip(moments, found, strict=True):
            if float(seconds) <= moment:
                usage[workload] = Usage(number(cpu) or None, number(memory) or None)
    return found


def _with_reasons(folder: str, pods: list[MapPod], moment: float) -> list[MapPod]:
    """Give each Pending pod the message of its last scheduling attempt."""
    pending = {pod.name: "" for pod in pods if not pod.node}
    if not pending:
        return pods
    for seconds, name, message in read_rows(folder, TABLES[AttemptRecord], "seconds", "pod", "message"):
        if float(seconds) > moment:
            break
        if name in pending:
            pending[name] = message
    return [pod if pod.node else replace(pod, why=pending[pod.name]) for pod in pods]
