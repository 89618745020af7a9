"""Sort what a change makes worse, without harm, into what lasts and what ends once pods and nodes are replaced."""

from __future__ import annotations

from collections.abc import Sequence
from math import ceil
from typing import Final

from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.releases import RELEASES
from stowplan_autoscaling.cosim.results.review import FILTER, REBUILT
from stowplan_autoscaling.inputs.spec.measures import LOSS_RISKS, family_of
from stowplan_autoscaling.questions.runs.storage.comparison import Difference, Ruling, SideEffectReport

from .outcomes import COSTS, FOOTPRINT
from .subject import Subject

_OF_EVICTIONS: Final = frozenset({"downtime", "unserved", "capacityWait", "workRepeated"})
"""An eviction can cause these, so they end when the evictions do."""
_NOTABLE_SPEND: Final = 0.01


def side_effects_of(subject: Subject) -> tuple[SideEffectReport, ...]:
    """Return the side effects of a change, the worst first. Its cost is none of them."""
    rulings = rulings_to_list(subject.report.rulings_of(subject.candidate.name, "price", "undecided"))
    rulings = [ruling for ruling in rulings if ruling.kind == "price" or _is_likely(subject, ruling)]
    # The replay and the rehearsed releases may both show that a workload loses its redundancy.
    at_risk = {
        ruling.workload for ruling in rulings if ruling.kind == "price" and family_of(ruling.metric) in LOSS_RISKS
    }
    rulings = [ruling for ruling in rulings if ruling.check != RELEASES or ruling.workload not in at_risk]
    rulings.sort(key=lambda ruling: (ruling.kind != "price", ruling.check != FILTER, not subject.is_about(ruling)))
    ruled = [
        SideEffectReport(kind="ruling", lasts=_lasts(subject, ruling), is_decided=ruling.kind == "price", ruling=ruling)
        for ruling in rulings
    ]
    evictions = _more_evictions(subject) or _evictions_of_restarts(subject)
    effects = _unused_commitment(subject), *ruled, _unfinished_deletion(subject), evictions
    if subject.report.review and subject.report.review.is_migration:
        # The runs of a move lack its drains. What happens once in them only leads to the nodes that Karpenter buys.
        return tuple(effect for effect in (*effects, _unfinished_move(subject)) if effect is not None and effect.lasts)
    return tuple(effect for effect in effects if effect is not None)


def is_about_cost(ruling: Ruling) -> bool:
    """Return whether a ruling is on the cost or the replicas, which an answer gives as figures."""
    is_later_cost = ruling.kind == "price" and ruling.check == REBUILT and not ruling.workload
    return is_later_cost or ruling.metric in {*COSTS, FOOTPRINT}


def rulings_to_list(rulings: Sequence[Ruling]) -> list[Ruling]:
    """Return the other rulings."""
    return [ruling for ruling in rulings if not is_about_cost(ruling)]


def _is_likely(subject: Subject, ruling: Ruling) -> bool:
    """Return whether an undecided loss, which would be no harm, hits a changed workload in every seed."""
    difference = subject.difference(ruling.metric)
    if ruling.blocks or subject.is_chance(ruling) or difference is None:
        return False
    return difference.worse == difference.seeds


def _more_evictions(subject: Subject) -> SideEffectReport | None:
    """Return the evictions that a change adds, unless chance explains them."""
    evictions = subject.difference("evictions")
    if evictions is None or evictions.is_noise or evictions.median <= evictions.tolerance:
        return None
    later = _later_evictions(subject)
    lasts = later is None or sum(later.values()) > subject.baseline.metrics["evictions"].high
    if not lasts and subject.candidate.control is not None:
        return None
    is_decided = not evictions.is_indicative or not lasts
    if not is_decided and _may_be_chance(subject, evictions):
        return None
    return SideEffectReport(
        kind="evictions",
        lasts=lasts,
        is_decided=is_decided,
        amount=ceil(evictions.median),
        by_workload=_added_evictions(subject),
    )


def _evictions_of_restarts(subject: Subject) -> SideEffectReport | None:
    """Return the evictions that happen once, which the difference against a control leaves out."""
    untouched, changed = (side.metrics.get("evictions") for side in (subject.baseline, subject.candidate))
    if subject.candidate.control is None or untouched is None or changed is None or changed.low <= untouched.high:
        return None
    # Evictions beyond those of the control or of the transition are not known to end.
    transition = subject.candidate.transition
    of_transition = sum(transition.evictions.values()) if transition else 0
    of_restarts = subject.restarted.metrics["evictions"].median - untouched.median
    amount = ceil(min(changed.median - untouched.median, max(of_restarts, of_transition)))
    if amount <= 0:
        return None
    return SideEffectReport(kind="evictions", lasts=False, amount=amount, by_workload=_added_evictions(subject))


def _added_evictions(subject: Subject) -> dict[str, float]:
    usual = subject.baseline.evictions
    added = {name: rounded(count - usual.get(name, 0.0)) for name, count in subject.candidate.evictions.items()}
    return {name: count for name, count in added.items() if count > 0}


def _may_be_chance(subject: Subject, evictions: Difference) -> bool:
    """Return whether some seed shows no rise, or only workloads change and the evictions less than double."""
    if evictions.worse < evictions.seeds:
        return True
    return not subject.is_cluster_wide and evictions.share is not None and evictions.share < 1


def _lasts(subject: Subject, ruling: Ruling) -> bool:
    review = subject.report.review
    if review and ruling.check == "rollout":
        # A rollout that waits for room keeps its pods, but one that stops them all does so at every release.
        own = (slow for slow in review.slowed if (slow.candidate, slow.check) == (ruling.candidate, ruling.check))
        return any(slow.is_downtime for slow in own if slow.workload == ruling.workload)
    if _is_of_own_rollout(subject, ruling):
        return False
    later, transition = _later_evictions(subject), subject.candidate.transition
    if later is None or transition is None or family_of(ruling.metric) not in _OF_EVICTIONS:
        return True
    if not ruling.workload:
        return bool(later) or not transition.evictions
    if ruling.workload in later or ruling.workload not in transition.evictions:
        return True
    # A workload that is cut to one replica is down again at each later drain.
    effects = (effect for effect in subject.candidate.workloads if effect.workload == ruling.workload)
    return any(round(effect.before.replicas) > round(effect.after.replicas) == 1 for effect in effects)


def _is_of_own_rollout(subject: Subject, ruling: Ruling) -> bool:
    """Return whether a brief outage has no other cause than the one rollout that applies the change."""
    candidate = subject.candidate
    if family_of(ruling.metric) not in {"downtime", "unserved"} or ruling.before:
        return False
    return ruling.workload in candidate.rolled_out and ruling.workload not in candidate.evictions


def _later_evictions(subject: Subject) -> dict[str, int] | None:
    """Return the evictions that are no part of the change's transition, or None if no transition evicts a pod."""
    transition = subject.candidate.transition
    return transition.later_evictions if transition and transition.evictions else None


def _unfinished_deletion(subject: Subject) -> SideEffectReport | None:
    """Return that a change which removes a pool leaves old nodes, as a pod with do-not-disrupt makes it do."""
    review, transition = subject.report.review, subject.candidate.transition
    if review is None or transition is None or not transition.remaining_nodes:
        return None
    changes = review.diff_of(subject.candidate.name)
    deletes_pool = any(change.kind == "NodePool" and change.action == "deleted" for change in changes)
    if not deletes_pool and not review.is_migration:
        return None
    return SideEffectReport(kind="undrained-nodes", amount=len(transition.remaining_nodes))


def _unfinished_move(subject: Subject) -> SideEffectReport | None:
    """Return that the run ends before Karpenter has bought its own nodes, so that harm on those would not show."""
    transition = subject.candidate.transition
    if transition is None or (transition.seconds or 0) <= subject.report.duration:
        return None
    ruling = Ruling(
        candidate=subject.candidate.name,
        kind="price",
        text="is checked on only some of Karpenter's nodes",
        why=("Karpenter still replaces nodes when the run ends. Plan with a longer history.",),
    )
    return SideEffectReport(kind="ruling", ruling=ruling)


def _unused_commitment(subject: Subject) -> SideEffectReport | None:
    cost = subject.baseline.metrics.get("costPerMonth")
    unused = subject.candidate.unused_commitment - subject.reference.unused_commitment
    if cost is None or unused < max(_NOTABLE_SPEND * cost.median, 1):
        return None
    return SideEffectReport(kind="unused-commitment", amount=rounded(unused))
