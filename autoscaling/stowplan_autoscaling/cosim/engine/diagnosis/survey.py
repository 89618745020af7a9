"""Survey a snapshot before any pod has moved: where its pods are, and what keeps each node."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping
from dataclasses import replace
from functools import partial
from typing import TYPE_CHECKING, Final

import msgspec

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.cosim.engine.run import Run
from stowplan_autoscaling.cosim.loading.providers.unknown_nodes import absent_node_gaps, unknown_node_gaps
from stowplan_autoscaling.cosim.results.findings.causes.nodes import USUAL_TIMER
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.sink import NullSink
from stowplan_autoscaling.cosim.results.survey import SurveyedNode
from stowplan_autoscaling.supply.loops.karpenter_loop import KarpenterLoop

from .blockers import rules_of
from .diagnosis import Diagnosis
from .kept_nodes import HOURS_A_MONTH, DrainRound, is_timer
from .node_ages import NodeAges
from .sizes import Sizes
from .what_if import WhatIf

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.node_map import NodeMap
    from stowplan_autoscaling.cosim.results.report import Finding, FindingCost
    from stowplan_autoscaling.supply.machines import Machine

_WARM_UP: Final = 5 * SECOND
"""In this time, budgets get their status and the node autoscaler sees the cluster."""
_ANY_BURST: Final = 1_000_000
"""The controllers get this burst, so that no budget waits for its status behind a rate limit."""


def started_cluster(snapshot: LoadedSimulation, taken: int) -> Assembly:
    """Return a snapshot before its first event. `taken` is its time, which decides the budgets that apply."""
    # No autoscaler removes a node while the cluster settles.
    controllers = snapshot.spec.controllers.model_copy(update={"client_burst": _ANY_BURST})
    spec = snapshot.spec.model_copy(update={"start": taken + MINUTE, "settle": MINUTE, "controllers": controllers})
    # The loader looks for these only in a Simulation with a recording.
    unknown = unknown_node_gaps(snapshot.objects, has_pools=bool(snapshot.pools))
    gaps = (*snapshot.gaps, *unknown, *absent_node_gaps(snapshot.objects))
    settling = replace(snapshot, gaps=gaps, simulation=snapshot.simulation.model_copy(update={"spec": spec}))
    assembly = Run(settling, None, None, NullSink()).assembly
    assembly.start()
    return assembly


def survey(assembly: Assembly, node_map: NodeMap, prices: FindingCost) -> tuple[list[SurveyedNode], list[Finding]]:
    """Return the nodes of the map of a `started_cluster`, and its findings. This runs it for some seconds."""
    diagnosis = Diagnosis(assembly)
    findings = diagnosis.placement_findings(prices)
    assembly.kernel.run(assembly.kernel.now + _WARM_UP)
    findings += diagnosis.setting_findings()
    given = assembly.world.simulation.of("Node")
    deleted = {node.name for node in given if node.value["metadata"].get("deletionTimestamp")}
    nodes = [
        msgspec.structs.replace(node, state="leaving", blockers=(), saving=0.0) if node.name in deleted else node
        for node in _nodes(assembly, node_map)
    ]
    return nodes, findings


def _leading_cause(what_if: WhatIf, new_round: Callable[[], DrainRound]) -> str:
    """Return the cause that frees the most alone if it gets the free room first, or "" for the usual order."""

    def most_freed(lead: str) -> float:
        freed: dict[str, float] = defaultdict(float)
        with what_if.trial():
            for _, hourly, blockers in new_round().savings(lead):
                if len(causes := {blocker.cause for blocker in blockers}) == 1:
                    freed[causes.pop()] += hourly
        return round(max(freed.values(), default=0.0), 6)

    rivals = new_round().sole_causes()
    return max(["", *rivals], key=most_freed) if len(rivals) > 1 else ""


def _nodes(assembly: Assembly, node_map: NodeMap) -> list[SurveyedNode]:
    nodes = _described(node_map)
    if assembly.provider is None:
        return nodes
    if isinstance(assembly.supply, KarpenterLoop):
        _end_short_timers(assembly.supply, assembly.provider.machines, assembly.kernel.now)
    what_if = WhatIf(assembly.world, assembly.book, assembly.stores)
    rules = rules_of(assembly, what_if)
    if rules is None:
        return nodes
    machines = assembly.provider.machines
    new_round = partial(DrainRound, what_if, rules, machines, Sizes(), assembly.kernel.now, most_failures=len(machines))
    lead = _leading_cause(what_if, new_round)
    drains = new_round()
    savings = {name: (hourly, blockers) for name, hourly, blockers in drains.savings(lead)}
    ages = NodeAges(assembly.world.simulation)

    def explained(node: SurveyedNode) -> SurveyedNode:
        if node.state == "not-ready" or node.name not in machines:
            return node
        hourly, found = savings.get(node.name, (0.0, drains.obstacles.get(node.name, [])))
        # A timer of the usual length is no fault.
        blockers = tuple(blocker.stored for blocker in found if not (blocker.is_passing and is_timer(blocker.cause)))
        node = msgspec.structs.replace(node, blockers=blockers)
        saving = round(hourly * HOURS_A_MONTH, 2)
        if what_if.snapshot.get(node.name) is None:
            return msgspec.structs.replace(
                node,
                state="spare",
                saving=saving,
                timer_seconds=rules.longest_wait(machines[node.name]) / SECOND,
                calm_seconds=ages.calm_seconds(node.name),
                spare_seconds=ages.spare_seconds(node.name, is_empty=not what_if.movable[node.name]),
            )
        if blockers and node.name in savings:
            return msgspec.structs.replace(node, state="replaceable", saving=saving)
        return msgspec.structs.replace(node, state="needed")

    return [explained(node) for node in nodes]


def _end_short_timers(loop: KarpenterLoop, machines: Mapping[str, Machine], now: int) -> None:
    """Let Karpenter consider the nodes whose consolidateAfter is of the usual length. A run would start it again."""
    for name, machine in machines.items():
        after, state = loop.node_pools[machine.pool.name].disruption.consolidate_after, loop.state.claim(name)
        if after is not None and after <= USUAL_TIMER and state is not None and state.claim is not None:
            loop.state.update_claim(msgspec.structs.replace(state.claim, consolidatable=now), now)


def _described(node_map: NodeMap) -> list[SurveyedNode]:
    cores: dict[str, float] = defaultdict(float)
    memory: dict[str, int] = defaultdict(int)
    for pod in node_map.pods:
        cores[pod.node] += pod.cpu
        memory[pod.node] += pod.memory
    return [
        SurveyedNode(
            name=node.name,
            pool=node.pool,
            instance_type=node.instance_type,
            capacity_type=node.capacity_type,
            cpu=rounded(cores[node.name] / node.cpu) if node.cpu else 0.0,
            memory=rounded(memory[node.name] / node.memory) if node.memory else 0.0,
            monthly=node.monthly,
            state="not-ready" if node.state == "NotReady" else "unmanaged",
            cores=node.cpu,
            memory_bytes=node.memory,
        )
        for node in sorted(node_map.nodes, key=lambda node: node.name)
    ]
