"""Check all patches together against the whole cluster, and take back those that only a run of it could clear."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final, NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
from stowplan_autoscaling.cosim.loading.queries.amounts import MEMORY, PODS
from stowplan_autoscaling.cosim.results.review import StaticFinding
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.judge.checks.change_checks import check_change
from stowplan_autoscaling.questions.judge.checks.rollout import Releases, rollout_findings
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.plan.small_run.neighbours import Neighbours
from stowplan_autoscaling.questions.plan.small_run.room import SpareCapacity
from stowplan_autoscaling.questions.runs.measures.footprints import Footprint
from stowplan_autoscaling.questions.tune.holds import joined
from stowplan_autoscaling.questions.tune.result import Edit
from stowplan_autoscaling.questions.tune.rules import Rules
from stowplan_autoscaling.questions.tune.trials import Trial, Trials
from stowplan_autoscaling.questions.tune.validation import REPAIR, SMALLER

from .drains import harmful_drains
from .effects import Effect, changes_in, cluster_with
from .later_pods import may_share_nodes, overcommitting_workloads

_OVERCOMMIT: Final = "{} uses more {} than it requests, so fuller nodes may run out"


class _Objection(NamedTuple):
    """A reason against a workload's advice. With `to_growth`, it is one against its repair too."""

    workload: str
    reason: str
    to_growth: bool = False


class ClusterChecks:
    """After `run`, `effects` have passed, and `left_out` says by subject why the other advice has not.

    `withheld` has its values. `slowed` are the rollouts that the remaining advice makes slower.
    """

    def __init__(
        self, trials: Trials, days: Sequence[RecordedCluster], effects: Mapping[str, Effect], rules: Rules
    ) -> None:
        """`days` has the cluster on each replayed day, the typical one first."""
        self._trials, self._rules = trials, rules
        self._before = cluster_with(days[0], (effect.undone() for effect in effects.values()))
        for day in days[1:]:
            for name in day.requested.keys() & self._before.requested.keys():
                typical = self._before.requested[name]
                self._before.requested[name] = typical._replace(peak=np.maximum(typical.peak, day.requested[name].peak))
        self.effects = dict(effects)
        self.left_out: dict[str, str] = {}
        self.withheld: dict[str, tuple[Edit, ...]] = {}
        self.slowed: list[StaticFinding] = []

    def run(self) -> None:
        """Take back advice until the rest passes. Raises InputError."""
        while objections := self._objections():
            for objection in {objection.workload: objection for objection in reversed(objections)}.values():
                self._take_back(objection)

    def _take_back(self, objection: _Objection) -> None:
        name, effect = objection.workload, self.effects[objection.workload]
        repair = effect.only_repaired()
        if effect.is_saving and not (objection.to_growth and repair.grows):
            part, reason, rest = SMALLER.format(name), objection.reason, repair
        else:
            faults = joined(*effect.subject.sizing.faults)
            part, reason, rest = REPAIR.format(name), f"{faults}, but with more, {objection.reason}", effect.undone()
        self.effects[name], self.left_out[part], self.withheld[part] = rest, reason, effect.edits_beyond(rest)

    def _objections(self) -> list[_Objection]:
        """Return the objections of the first check that has any. The cheap checks come first."""
        self.slowed = []
        if not (changed := {name: effect for name, effect in self.effects.items() if effect.is_change}):
            return []
        after = cluster_with(self._before, changed.values())
        if objections := [*self._tighter_packing(changed, after), *self._lack_of_room(changed, after)]:
            return objections
        tuned = self._trials.load(Trial(changes_in(changed)))
        # Advice edits no scheduler, and comes from no manifest.
        checked = check_change(self._trials.today, tuned, skip=["filters", "manifests", "schedulers"])
        failed = {harm.workload: harm.message for harm in checked.harms}
        failed = failed or self._hanging_rollouts(changed, tuned, after)
        return [
            _Objection(name, message.rstrip("."), to_growth=True)
            for victim, message in failed.items()
            for name in _suspects(changed, victim)
        ]

    def _tighter_packing(self, changed: Mapping[str, Effect], after: RecordedCluster) -> Iterator[_Objection]:
        """Object to savings where fuller nodes may run out of what pods really use, or where drains do harm."""
        savings = [name for name, effect in changed.items() if effect.is_saving]
        drained = harmful_drains(after, self._rules)
        neighbours, later = Neighbours(after), list(overcommitting_workloads(after))
        moved = sum(float(after.requested[name].peak[MEMORY]) for name in changed)
        for name in savings:
            # The pods of all patched workloads are placed again, so a node may get those of the others too.
            requested = after.requested[name]
            pods = max(moved / max(requested.pod[MEMORY], 1.0), requested.peak[PODS])
            if found := neighbours.overcommit(name, pods):
                yield _Objection(name, _OVERCOMMIT.format(found.workload, found.resource))
            elif near := [other for other in later if may_share_nodes(after.placement, other, name)]:
                yield _Objection(name, _OVERCOMMIT.format(near[0], "memory"))
            elif name in drained:
                yield _Objection(name, f"nodes would be drained, and {drained[name]}")

    def _lack_of_room(self, changed: Mapping[str, Effect], after: RecordedCluster) -> Iterator[_Objection]:
        """Object to growth on nodes whose number has a bound, unless all workloads fit there at their peaks."""
        spare = SpareCapacity(after)
        for name, effect in changed.items():
            if not effect.grows:
                continue
            size = after.requested[name].pod
            if place := spare.tight_place(after.placement.pod(name), size, np.zeros_like(size)):
                yield _Objection(name, f"its pods may not fit on {place.name}", to_growth=True)

    def _hanging_rollouts(
        self, changed: Mapping[str, Effect], tuned: LoadedSimulation, after: RecordedCluster
    ) -> dict[str, str]:
        """Return why the next rollout does not finish, by workload."""
        rollouts = rollout_findings(_releases(self._trials.today, self._before), _releases(tuned, after), list(changed))
        self.slowed = rollouts.slowed
        unknown = dict.fromkeys(rollouts.unfinished, "too many pods stay Pending to rehearse the next rollout")
        return unknown | {finding.workload: finding.message for finding in rollouts.hanging}


def _releases(loaded: LoadedSimulation, cluster: RecordedCluster) -> Releases:
    peaks = {name: Footprint(peak_replicas=int(requested.peak[PODS])) for name, requested in cluster.requested.items()}
    return Releases(loaded, peaks)


def _suspects(changed: Mapping[str, Effect], victim: str) -> list[str]:
    """Return the workloads whose advice is the likeliest cause of a failed check. Quotas are by namespace."""
    growing = [name for name, effect in changed.items() if effect.grows]
    if victim in growing:
        return [victim]
    nearby = [name for name in growing if Key.parse(name).namespace == Key.parse(victim).namespace]
    return nearby or growing or ([victim] if victim in changed else list(changed))
