"""Make the findings about the survey's spare nodes. A fix includes the timer that would keep them next."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.base.text.clauses import continued
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.results.findings import merged
from stowplan_autoscaling.cosim.results.findings.causes.nodes import consolidate_after
from stowplan_autoscaling.cosim.results.findings.edits import Fixes
from stowplan_autoscaling.cosim.results.findings.templates import named
from stowplan_autoscaling.cosim.results.kept_charges import KeptCharges, KeptNode
from stowplan_autoscaling.cosim.results.node_map import NodeMap, read_node_map
from stowplan_autoscaling.cosim.results.report import Finding, FindingCost, FixEdit
from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster

from .idle_autoscaler import nodes_of_today
from .merging import restated

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.judge.plan import Plan

_TIMER: Final = "consolidateAfter"
_OFTEN_RESTARTED: Final = 0.25
"""A timer keeps nodes if this many pods come to a node or leave it, on average, while the timer runs."""


def kept_node_findings(plan: Plan, prices: FindingCost) -> list[Finding]:
    """Return a finding for each cause that keeps nodes of the survey, with their price of today and its fix."""
    nodes = [node for node in nodes_of_today(plan) if node.saving and node.blockers]
    if not nodes:
        return []
    node_map = read_node_map(Path(plan.source).parent)
    owners: dict[str, set[str]] = defaultdict(set)
    for pod in node_map.pods if node_map else ():
        if not pod.belongs_to_node:
            owners[pod.node].add(pod.owner)
    charges = KeptCharges()
    charges.add(KeptNode(node.name, node.saving, node.blockers, owners[node.name]) for node in nodes)
    fixes, slow = Fixes(plan.first), _pools_with_restarted_timer(plan.first, node_map) if node_map else set()
    findings = []
    for found in map(fixes.added_to, charges.findings(prices, {node.name for node in nodes})):
        kept = [node for node in nodes if any(blocker.cause == found.cause for blocker in node.blockers)]
        timed = _with_timers(found, sorted({node.pool for node in kept} & slow))
        are_needed = all(node.state == "replaceable" for node in kept)
        findings.append(restated(timed, {**timed.evidence, "are_needed": 1}) if are_needed else timed)
    return findings


def _pools_with_restarted_timer(loaded: LoadedSimulation, node_map: NodeMap) -> set[str]:
    """Return the NodePools in which, by the history, pod churn keeps restarting consolidateAfter."""
    timers = {pool.name: consolidate_after(pool) for pool in loaded.pool_objects if pool.kind == "NodePool"}
    timers = {name: timer for name, timer in timers.items() if MINUTE < timer < np.inf}
    if loaded.recording is None or not timers:
        return set()
    pool_of = {node.name: node.pool for node in node_map.nodes}
    pods: dict[str, Counter[str]] = defaultdict(Counter)
    for pod in node_map.pods:
        if pod.node and not pod.belongs_to_node:
            pods[_group(pod.owner)][pool_of[pod.node]] += 1
    moves: dict[str, float] = defaultdict(float)
    for name, requested in RecordedCluster(Placement(loaded)).requested.items():
        steps, by_pool = float(np.abs(np.diff(requested.pods.values)).sum()), pods[_group(name)]
        for pool, count in by_pool.items():
            moves[pool] += steps * count / by_pool.total()
    sizes = Counter(pool_of.values())
    return {
        name
        for name, timer in timers.items()
        if sizes[name] and moves[name] / sizes[name] * timer / loaded.spec.duration >= _OFTEN_RESTARTED
    }


def _group(workload: str) -> str:
    """Return a workload, or the namespace of pods that run once, since the history has those under other names."""
    key = Key.parse(workload)
    return workload if key.kind in LONG_RUNNING else key.namespace


def _with_timers(found: Finding, pools: Sequence[str]) -> Finding:
    """Return a finding whose edits also shorten consolidateAfter in these pools."""
    edited = {edit.object for edit in found.edits if edit.key == _TIMER}
    names = [f"NodePool {pool}" for pool in pools if f"NodePool {pool}" not in edited]
    if not found.edits or not names:
        return found
    edits = (*found.edits, *(FixEdit(object=name, key=_TIMER, value="1m") for name in names))
    fix = continued(found.fix, f"lower {_TIMER} to 1m in {named(names)}")
    return merged([replace(found, edits=edits, fix=fix, evidence={**found.evidence, "timers": named(names)})])
