"""This module simulates where the pods of candidate nodes would go if these nodes were removed.

It follows SimulateScheduling of pkg/controllers/disruption/helpers.go, Karpenter core v1.15.0.
"""

from __future__ import annotations

from collections.abc import Sequence
from typing import NamedTuple

from stowplan_autoscaling.supply.karpenter.budget_limits import BudgetLimits
from stowplan_autoscaling.supply.karpenter.cluster_state import ClusterState
from stowplan_autoscaling.supply.karpenter.instance_types import ONLY_RESERVED
from stowplan_autoscaling.supply.karpenter.labels import CAPACITY_TYPE, RESERVED, SPOT
from stowplan_autoscaling.supply.karpenter.provisioner import leaving_pods
from stowplan_autoscaling.supply.karpenter.scheduler import Catalogue, Engine, Results, Scheduler
from stowplan_autoscaling.supply.karpenter.snapshot import Snapshot
from stowplan_autoscaling.supply.karpenter.state_nodes import KnownPod
from stowplan_autoscaling.supply.karpenter.templates import Template

from .bounds import Removal, are_hopeless
from .candidates import Candidate, total_price
from .crowding import Crowding
from .loads import PodLoad, load_of, others_load, together

UNINITIALIZED = "would schedule against an uninitialized node"


class _Others(NamedTuple):
    """These are the pods to place besides those of candidates. `load` counts those that every useful round places."""

    snapshot: Snapshot
    now: int
    leaving: list[KnownPod]
    load: PodLoad
    may_avoid_spot: bool
    crowding: Crowding


class Scene:
    """A Scene is the input of the disruption methods at one moment: the engine, the catalogue and the cluster."""

    def __init__(self, engine: Engine, catalogue: Catalogue, state: ClusterState) -> None:
        self.engine = engine
        self.catalogue = catalogue
        self.state = state
        self._others: _Others | None = None

    @property
    def snapshot(self) -> Snapshot:
        """Return a snapshot of the cluster's current state."""
        return self.engine.snapshot(self.state, self.catalogue)

    @property
    def undefined(self) -> frozenset[str]:
        """Return the well-known labels, which an instance may get although its NodePool does not define them."""
        return self.engine.options.well_known

    def moving(self, candidates: Sequence[Candidate], now: int) -> list[KnownPod]:
        """Return the pods of candidates that will leave, and so need another node."""
        limits = self.snapshot.limits
        moving: list[KnownPod] = []
        for candidate in candidates:
            if _all_move(candidate, limits, now):
                moving.extend(candidate.pods)
            else:
                moving += [known for known in candidate.pods if limits.is_currently_reschedulable(known, now)]
        return moving

    def _load(self, candidates: Sequence[Candidate], now: int) -> PodLoad:
        """Return the demand of the pods that `moving` returns."""
        limits = self.snapshot.limits
        if all(_all_move(candidate, limits, now) for candidate in candidates):
            return together([candidate.load for candidate in candidates])
        return load_of(self.moving(candidates, now))

    def _beside(self, now: int) -> _Others:
        snapshot, known = self.snapshot, self._others
        if known is None or known.snapshot is not snapshot or known.now != now:
            leaving = leaving_pods(snapshot, now)
            load = others_load(self.engine, self.catalogue, snapshot, leaving)
            shapes = (*(each.shape for each in (*leaving, *snapshot.pending)), *snapshot.holders())
            may_avoid_spot = any(each.may_avoid_spot for each in shapes)
            crowding = Crowding(self.engine, self.catalogue, self.state, snapshot, leaving, now)
            known = self._others = _Others(snapshot, now, leaving, load, may_avoid_spot, crowding)
        return known

    def replacements(self, candidates: Sequence[Candidate], now: int) -> Sequence[Template]:
        """Return the templates whose claims may replace the candidates: spot replaces spot only behind a gate."""
        templates = self.catalogue.templates
        if self.engine.options.spot_to_spot or any(each.capacity_type != SPOT for each in candidates):
            return templates
        may_avoid_spot = self._beside(now).may_avoid_spot or any(
            known.shape.may_avoid_spot for each in candidates for known in each.pods
        )
        return [each for each in templates if not _stays_spot(each, may_avoid_spot=may_avoid_spot)]

    def are_hopeless_alone(self, candidates: Sequence[Candidate], now: int) -> list[bool]:
        """Return, for each candidate, whether consolidating it alone is certain to fail."""
        return self.are_hopeless([(each,) for each in candidates], now)

    def are_hopeless(self, lots: Sequence[Sequence[Candidate]], now: int) -> list[bool]:
        """Return, for each lot of candidates, whether consolidating it is certain to fail."""
        if not lots:
            return []
        rows, replacements = self.snapshot.rows, self.replacements
        removals = [
            Removal([rows[each.name] for each in lot], self._load(lot, now), total_price(lot), replacements(lot, now))
            for lot in lots
        ]
        return are_hopeless(self.snapshot.table, self.engine.shapes.kinds, removals, self._beside(now).load, now)

    def lacks_hosts(self, candidates: Sequence[Candidate], templates: Sequence[Template], now: int) -> bool:
        """Return whether anti-affinity on the host name is certain to defeat the consolidation of the candidates."""
        others = self._beside(now)
        gone = [others.snapshot.rows.get(each.name, -1) for each in candidates]
        return others.crowding.rules_out(self.moving(candidates, now), gone, templates)

    def without(
        self, candidates: Sequence[Candidate], now: int, *, consolidating: bool,
        templates: Sequence[Template] | None = None,
    ) -> Results | None:  # fmt: skip
        """Return the scheduling round without the candidates, or None if one of them is already being deleted.

        The result is also None where the round cannot succeed: one of their pods would rely on a node that is not
        initialized yet (pending pods that do count as not placed); or, with `consolidating`, more than one new instance
        is needed, or one that is not cheaper or not of `templates`.
        """
        snapshot = self.snapshot
        gone = [candidate.name for candidate in candidates]
        if not snapshot.deleting_names.isdisjoint(gone):
            return None
        leaving = self._beside(now).leaving
        moving = self.moving(candidates, now)
        round_ = Scheduler(
            self.engine, self.catalogue, self.state, snapshot, now, [*moving, *leaving], gone,
            consolidating=consolidating,
        )  # fmt: skip
        price = total_price(candidates) if consolidating else None
        results = round_.solve_if_of_use(price, self.catalogue.templates if templates is None else templates)
        if results is None:
            return None
        left = {known.key for known in leaving}
        for node, placed in results.existing:
            if not node.is_initialized:
                for pod in placed:
                    if pod.key not in left:
                        results.fail(pod, UNINITIALIZED)
        return results


def _stays_spot(template: Template, *, may_avoid_spot: bool) -> bool:
    """Return whether a claim of the template is certain to come out of a round with spot still allowed."""
    allowed = template.requirements.get(CAPACITY_TYPE)
    if template.requirements.has_min_values:
        # The round may drop such a claim in the end, and succeed without it.
        return False
    if allowed.has(RESERVED) and template.table.offers(ONLY_RESERVED).any():
        # A claim that can have a reservation is pinned to it after the round.
        return False
    return allowed.single == SPOT or (allowed.has(SPOT) and not may_avoid_spot)


def _all_move(candidate: Candidate, limits: BudgetLimits, now: int) -> bool:
    """Return whether all pods of the candidate that need another node will leave."""
    if candidate.is_guarded:
        return False
    return not limits.may_block_any(candidate.shapes, fully=True) or limits.all_can_go(candidate.pods, now)
