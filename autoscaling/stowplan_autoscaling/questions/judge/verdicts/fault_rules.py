"""The judge's rules for a run with a fault: what is harm, and when it got worse.

docs/reference/rules/drills.md states them.
"""

from __future__ import annotations

import math
from collections.abc import Sequence
from typing import Final, Literal, NamedTuple

from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import shortage_has
from stowplan_autoscaling.cosim.results.report import WorkloadHarm

from .judge import is_longer_down

Status = Literal["passed", "degraded", "failed", "not applicable", "not evaluated"]

SEVERITY: Final[dict[Status, int]] = {"not applicable": 0, "passed": 0, "not evaluated": 1, "degraded": 2, "failed": 3}
_LESS_HEADROOM: Final = 0.85
"""The search finds the headroom only to within 8%, so a smaller loss than this may be an artifact of it."""


class Damage(NamedTuple):
    """What one fault did, with the fields of a `DrillResult`. `blockers` are the objects that stop an upgrade."""

    kind: str
    target: str
    status: Status
    workloads: Sequence[str]
    harms: Sequence[WorkloadHarm]
    exposed: Sequence[str]
    blockers: Sequence[str]
    headroom: float | None
    has_only_old_gaps: bool = False
    is_only_zone: bool = False


def is_redundant(kind: str, harm: WorkloadHarm) -> bool:
    """Return whether a workload can do without the replicas that did not come back.

    An upgrade has to bring all of them back. So does a service whose load is not known, if they only lack capacity.
    """
    if not harm.missing or harm.is_down or harm.is_losing or kind == "upgrade":
        return False
    is_need_known = harm.has_load or harm.elects_leader or harm.need.source != "default" or bool(harm.need.operator)
    lacks_capacity = shortage_has(harm.cause, Trait.LACKS_CAPACITY)
    return shortage_has(harm.cause, Trait.OWN_DESIGN) or (lacks_capacity and is_need_known)


def is_harm(kind: str, harm: WorkloadHarm) -> bool:
    """Return whether a workload was harmed. A drain can wait for a running job, whereas a failing node cannot."""
    return bool(harm.missing or harm.down_seconds or harm.lost_seconds or (harm.killed and kind == "upgrade"))


def status_of(
    harms: Sequence[WorkloadHarm], *, has_gaps: bool, is_blocked: bool = False, is_forced: bool = False
) -> Status:
    """Return the status of a drill. An upgrade `is_forced` if it deleted pods against their budget."""
    if is_blocked or any(map(_lasts, harms)):
        return "failed"
    if harms or is_forced:
        return "degraded"
    return "not evaluated" if has_gaps else "passed"


def is_worse(after: Damage, before: Damage, baseline: Sequence[Damage], siblings: Sequence[Damage]) -> bool:
    """Return whether a change makes a drill worse. `before` is its counterpart; the rest is as for `worse_off`."""
    if after.kind == "traffic":
        if SEVERITY[after.status] > SEVERITY[before.status]:
            return True
        if before.headroom is None or after.headroom is None:
            return False
        return after.headroom < _LESS_HEADROOM * before.headroom
    if _is_only_zone(after, baseline):
        return False
    # A pod that merely moved takes its harm to another node or zone, so all drills of the kind are compared.
    is_graver = after.kind != "node" and SEVERITY[after.status] > max(SEVERITY[each.status] for each in baseline)
    is_unknown = after.status == "not evaluated" and before.status == "passed" and not after.has_only_old_gaps
    return is_graver or is_unknown or bool(worse_off(after, baseline, siblings))


def worse_off(after: Damage, baseline: Sequence[Damage], siblings: Sequence[Damage]) -> tuple[str, ...]:
    """Return the objects that fare worse in a drill than in any of `baseline`, or that more zones harm.

    `baseline` and `siblings` are all drills of its kind, without and with the change.
    """
    if _is_only_zone(after, baseline):
        return ()
    names = {name for name, _ in _harmed(after).difference(*map(_harmed, baseline))}
    for harm in after.harms:
        if is_longer_down(_longest_down(harm.workload, baseline), harm.down_seconds):
            names.add(harm.workload)
        old_targets = [each.target for each in baseline if harm.workload in each.workloads]
        new_targets = [each.target for each in siblings if harm.workload in each.workloads]
        if after.kind == "zone" and after.target not in old_targets and len(new_targets) > len(old_targets):
            names.add(harm.workload)
    return tuple(sorted(names))


def _is_only_zone(after: Damage, baseline: Sequence[Damage]) -> bool:
    """Return whether a drill loses the only zone of the unchanged cluster, which does not survive that either."""
    return any(drill.is_only_zone and drill.target == after.target and drill.status == "failed" for drill in baseline)


def _lasts(harm: WorkloadHarm) -> bool:
    return harm.missing > 0 or harm.is_losing


def _longest_down(workload: str, drills: Sequence[Damage]) -> float:
    """Return a workload's longest downtime in these drills, or infinity if it has no end or was not measured."""
    harms = [each for drill in drills for each in drill.harms if each.workload == workload]
    if not harms and any(workload in each.exposed for each in drills):
        return math.inf
    return max((math.inf if each.is_down else each.down_seconds for each in harms), default=0.0)


def _harmed(drill: Damage) -> set[tuple[str, bool]]:
    """Return pairs of an object and whether its harm lasts. Lasting harm also counts as temporary harm."""
    lasting = [*(each.workload for each in drill.harms if _lasts(each)), *drill.blockers]
    return {(name, False) for name in (*drill.workloads, *drill.exposed)} | {(name, True) for name in lasting}
