"""Infer that one-off pods were protected from consolidation, where no series and no object says so."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.inputs.spec.values import parse_duration
from stowplan_autoscaling.questions.fitting.history import History, Signal
from stowplan_autoscaling.supply.pools import Pool

from .pod_runs import PodRun
from .pod_traits import EVICTION_ANNOTATIONS

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

PROTECTION: Final = dict(zip(EVICTION_ANNOTATIONS, ("true", "false"), strict=True))

_FEWEST_SPARED: Final = 10
_MOST_DRAINED: Final = 0.1
"""This share of the nodes may go with pods on them for other reasons, such as spot interruptions."""


def spared_kinds(
    runs: Sequence[PodRun], like: Mapping[str, str], history: History, loaded: LoadedSimulation
) -> set[tuple[str, ...]]:
    """Return each `PodRun.kin` whose nodes an autoscaler that may evict pods removed only once they were empty.

    `like` names the snapshot's node that stands for each recorded one.
    """
    delays = {name: _eviction_delay(pool, loaded) for pool in loaded.pools for name in pool.given}
    removals = {node.label("node"): float(node.times[-1]) for node in history.of(Signal.NODES)}
    last_sample = max(removals.values(), default=0.0)
    removals = {name: time for name, time in removals.items() if time < last_sample}
    for taint in history.of(Signal.NODE_TAINTS):
        if (name := taint.label("node")) in removals:
            removals[name] = min(removals[name], float(taint.times[0]))
    exposed: dict[tuple[str, ...], list[PodRun]] = defaultdict(list)
    for run in runs:
        if run.node in removals and run.seconds_in(history) > delays.get(like.get(run.node, ""), math.inf):
            exposed[run.kin].append(run)
    spared = set()
    for kin, pods in exposed.items():
        drained = {run.node for run in pods if run.ended >= removals[run.node] - history.step}
        if len(pods) >= _FEWEST_SPARED and len(drained) <= _MOST_DRAINED * len({run.node for run in pods}):
            spared.add(kin)
    return spared


def _eviction_delay(pool: Pool, loaded: LoadedSimulation) -> float:
    """Return the seconds after which a pool's autoscaler may drain an underused node."""
    if autoscaler := loaded.spec.supply.cluster_autoscaler:
        return autoscaler.scale_down_unneeded_time / 1e9
    disruption = pool.spec.disruption
    if disruption.consolidation_policy == "WhenEmpty" or disruption.consolidate_after == "Never":
        return math.inf
    return parse_duration(disruption.consolidate_after) / 1e9
