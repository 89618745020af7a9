"""What keeps Karpenter's consolidation from acting, beside that there is nothing to gain.

    Budget         the budgets of a pool let no other node go
    BlockedByPod   a pod says do-not-disrupt, or a budget of pods is used up
    Disabled       consolidateAfter is Never

As upstream's events (pkg/controllers/disruption/events of Karpenter core v1.15.0), it is said of nodes that might go:
whether there is another place for their pods, and at what price, is looked at only when nothing keeps them.
"""

from __future__ import annotations

from collections.abc import Iterable
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import FOREVER, MINUTE
from stowplan_autoscaling.supply.karpenter.labels import DO_NOT_DISRUPT
from stowplan_autoscaling.supply.karpenter.pods import is_disruptable

from .pool_drift import NO_BUDGET

if TYPE_CHECKING:
    from stowplan_autoscaling.supply.karpenter.disruption.candidates import Candidate
    from stowplan_autoscaling.supply.karpenter.disruption.controller import DisruptionController
    from stowplan_autoscaling.supply.karpenter.disruption.simulation import Scene
    from stowplan_autoscaling.supply.karpenter.node_pools import NodePool

    from .base import SupplyLog

CONSOLIDATION: Final = "Consolidation"
LASTING: Final = 2 * MINUTE
"""Nodes that leave use up the budget of their pool, and pods that start use up theirs: for less than this it is
nothing that stops anybody."""

_Key = tuple[str, str]
"""The pool, and the reason."""


class Hindrances:
    """Those of a run: each is said once, until it is gone."""

    def __init__(self, pools: Iterable[NodePool], log: SupplyLog) -> None:
        self._log = log
        self._disabled = {
            pool.name for pool in pools if pool.disruption.consolidate_after is None and pool.replicas is None
        }
        """Pools of which it is still to be said."""
        self._since: dict[_Key, int] = {}
        """When each was first seen."""
        self._said: set[_Key] = set()

    @property
    def next_due(self) -> int:
        """When the first one that is not said yet will have lasted long enough."""
        return min((since + LASTING for key, since in self._since.items() if key not in self._said), default=FOREVER)

    def tell(self, disruption: DisruptionController, scene: Scene, now: int) -> None:
        """Say what there is, after a look that found nothing to do."""
        self._tell_disabled(scene)
        due = {key for key, since in self._since.items() if key not in self._said and now - since >= LASTING}
        if due:
            disruption.look(scene, now)
        kept = disruption.kept_by_pods(scene, now)
        if kept is None and not due:
            # The methods did not look, for nothing has changed.
            return
        found = {(pool, "BlockedByPod"): candidate for pool, candidate in (kept or {}).items()}
        found |= {(pool, "Budget"): candidate for pool, candidate in disruption.kept_by_budgets(scene, now).items()}
        self._since = {key: self._since.get(key, now) for key in found}
        self._said &= found.keys()
        self._said |= found.keys() & due
        for (pool, reason), candidate in found.items():
            if (pool, reason) in due:
                message = NO_BUDGET if reason == "Budget" else f"{candidate.name}: {_blocker(candidate, scene, now)}"
                self._log.stopped(CONSOLIDATION, pool, 0, reason, message)

    def _tell_disabled(self, scene: Scene) -> None:
        """As soon as the pool has a node that takes pods."""
        if not self._disabled:
            return
        for pool in sorted(self._disabled & scene.snapshot.pool_counts().sizes.keys()):
            self._disabled.discard(pool)
            self._log.stopped(CONSOLIDATION, pool, 0, "Disabled", "consolidateAfter is Never")


def _blocker(candidate: Candidate, scene: Scene, now: int) -> str:
    """The first pod of the node that may not be evicted, and why."""
    limits = scene.snapshot.limits
    for known in candidate.node.bound.values():
        if candidate.is_guarded and not is_disruptable(known.pod, now):
            return f"{known.pod.key} has the annotation {DO_NOT_DISRUPT}"
        budgets = limits.blocking(known, now, fully=False)
        if budgets:
            return f"{known.pod.key} may not be evicted, says PodDisruptionBudget {', '.join(budgets)}"
    return "a pod may not be evicted"
