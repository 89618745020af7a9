"""Sum up, for the answer about a cluster, why each pool of its snapshot has as many nodes as it does."""

from __future__ import annotations

from math import ceil
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.results.survey import PoolSize
from stowplan_autoscaling.questions.judge.pricing.holds import Constraint, PoolHold, pool_holds
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_FLOORS: Final = ("minimum", "fixed", "kept")
"""These constraints hold whatever the pods request. The survey of the nodes has tried which are really kept."""


def pool_sizes(snapshot: LoadedSimulation) -> list[PoolSize]:
    """Return what holds each pool of a snapshot, the largest pool first."""
    holds = pool_holds(RecordedCluster(Placement(snapshot)))
    return sorted(map(_size, holds), key=lambda size: -len(size.nodes))


def _size(hold: PoolHold) -> PoolSize:
    forced = {constraint: round(float(nodes.mean()), 3) for constraint, nodes in hold.forced.items()}
    largest = max((constraint for constraint in forced if constraint.kind not in _FLOORS), key=forced.__getitem__)
    fixed = ceil(forced.get(Constraint("fixed"), 0))
    return PoolSize(
        pools=tuple(filter(None, hold.pools)),
        nodes=hold.nodes,
        constraint=largest.kind,
        subject=largest.subject,
        needed=ceil(forced[largest]),
        fixed=fixed,
        minimum=ceil(forced.get(Constraint("minimum"), fixed)) - fixed,
    )
