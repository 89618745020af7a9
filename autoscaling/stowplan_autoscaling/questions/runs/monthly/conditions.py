"""Tell from a simulation's inputs whether a transition can be told apart from its load, and how long to wait."""

from __future__ import annotations

from collections.abc import Iterator
from itertools import pairwise
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.spec.node_pools import duration_of
from stowplan_autoscaling.inputs.spec.timeline import Scale
from stowplan_scheduler.quantity import parse_quantity

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.demand.load.series import Series

_STEADY: Final = 0.1
"""A load is steady if its means over `_STEP` seconds differ by at most this share, which is the HPA's tolerance."""
_STEP: Final = 300
_MARGIN: Final = 600
"""The seconds that an autoscaler may need, after its timer, to look at a node again and drain it."""
_LARGER: Final = 1.2
_LONGEST_TIMER: Final = 3 * 3600
_LONGEST_WAIT: Final = 24 * 3600


def can_settle(loaded: LoadedSimulation) -> bool:
    """Return whether a simulation starts from a real cluster's nodes, and scripts no events of its own."""
    spec = loaded.spec
    is_scripted = (
        spec.faults
        or spec.drill is not None
        or spec.provider.stock_outs
        or spec.metrics.outages
        or loaded.timeline.plays_edits
        or any(pool.changes for pool in loaded.pools)
        or any(load.trace is not None or load.arrivals is not None for load in loaded.loads.values())
    )
    return bool(loaded.pools) and not is_scripted and any(node.dumped for node in loaded.of("Node"))


def has_steady_load(loaded: LoadedSimulation) -> bool:
    """Return whether nothing but schedules changes the load during the window."""
    if not all(isinstance(change, Scale) and change.at <= 0 for change in loaded.timeline.changes):
        return False
    window = loaded.spec.duration / SECOND
    curves = (curve for load in loaded.loads.values() for curve in (load.curve, *load.metrics.values()))
    return all(_is_steady(curve, window) for curve in curves if curve is not None)


def _is_steady(curve: Series, window: float) -> bool:
    edges = np.linspace(0.0, window, max(int(window // _STEP), 2) + 1).tolist()
    amounts = [curve.integral(begin, end) for begin, end in pairwise(edges)]
    return min(amounts) >= (1 - _STEADY) * max(amounts)


def gets_larger_nodes(loaded: LoadedSimulation) -> bool:
    """Return whether a node group replaces its nodes one for one by larger ones, which leaves some to scale down."""
    if loaded.spec.supply.cluster_autoscaler is None:
        return False
    pairs = [(pool.given[name][0], pool.types[0]) for pool in loaded.pools for name in pool.drifted]
    return any(
        parse_quantity(new.capacity.get(resource, 0)) > _LARGER * parse_quantity(old.capacity.get(resource, 0))
        for old, new in pairs
        for resource in ("cpu", "memory")
    )


def patience_of(loaded: LoadedSimulation) -> float:
    """Return the seconds without a change after which no autoscaler is still waiting to scale down."""
    return _MARGIN + max((timer for timer in _timers(loaded) if timer <= _LONGEST_TIMER), default=0.0)


def scale_down_wait(loaded: LoadedSimulation) -> float:
    """Return the longest time in seconds for which the node autoscaler keeps a spare node, and at most a day."""
    return min(max(_node_timers(loaded), default=0.0), _LONGEST_WAIT)


def _node_timers(loaded: LoadedSimulation) -> Iterator[float]:
    for pool in loaded.pools:
        if (timing := pool.spec.autoscaling or loaded.spec.supply.cluster_autoscaler) is not None:
            yield max(timing.scale_down_unneeded_time, timing.scale_down_delay_after_add) / SECOND
        else:
            yield (duration_of(pool.spec.disruption.consolidate_after) or 0) / SECOND


def _timers(loaded: LoadedSimulation) -> Iterator[float]:
    yield loaded.spec.controllers.hpa.downscale_stabilization / SECOND
    yield from _node_timers(loaded)
    for scaler in loaded.of("HorizontalPodAutoscaler", "ScaledObject"):
        settings = at(scaler.value, "spec")
        hpa = at(settings, "advanced", "horizontalPodAutoscalerConfig") or settings
        yield settings.get("cooldownPeriod") or 0
        yield at(hpa, "behavior", "scaleDown").get("stabilizationWindowSeconds") or 0
