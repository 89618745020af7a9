"""Sort what a change makes worse, without harm, into what lasts and what ends once pods and nodes are replaced."""

from __future__ import annotations

from math import ceil
from typing import Final, NamedTuple

from stowplan_autoscaling.experiment.amounts import counted, money
from stowplan_autoscaling.experiment.comparison import Ruling
from stowplan_autoscaling.results.releases import RELEASES
from stowplan_autoscaling.spec.measures import LOSS_RISKS, family_of
from stowplan_autoscaling.text.clauses import sentence

from .predictions import in_words, prediction, rulings_to_list
from .subject import Subject

_OF_EVICTIONS: Final = frozenset({"downtime", "unserved", "capacityWait", "workRepeated"})
"""An eviction can cause these, so they end when the evictions do."""
_NOTABLE_SPEND: Final = 0.01


class SideEffect(NamedTuple):
    """Something that gets worse without being harm."""

    clause: str
    lasts: bool = True
    why: tuple[str, ...] = ()
    workload: str = ""

    @property
    def text(self) -> str:
        """Return it as sentences."""
        return sentence(self.clause, *self.why)


def side_effects(subject: Subject) -> list[SideEffect]:
    """Return the side effects of a change, the worst first. Its cost is none of them."""
    report = subject.report
    rulings = rulings_to_list(report.rulings_of(subject.candidate.name, "price"))
    # The replay and the rehearsed releases may both show that a workload loses its redundancy.
    at_risk = {ruling.workload for ruling in rulings if family_of(ruling.metric) in LOSS_RISKS}
    rulings = [ruling for ruling in rulings if ruling.check != RELEASES or ruling.workload not in at_risk]
    rulings.sort(key=lambda ruling: not subject.is_about(ruling))
    ruled = []
    for ruling in rulings:
        lasts = _lasts(subject, ruling)
        ruled.append(SideEffect(prediction(report, ruling, lasts=lasts), lasts, ruling.why, ruling.workload))
    effects = [_unused_commitment(subject), *ruled, _unfinished_deletion(subject), more_evictions(subject)]
    return list(dict.fromkeys(filter(None, effects)))


def more_evictions(subject: Subject) -> SideEffect | None:
    """Return the evictions that a change adds, if they are beyond noise."""
    evictions = subject.difference("evictions")
    if evictions is None or evictions.is_noise or evictions.median <= evictions.tolerance:
        return None
    later, count = _later_evictions(subject), counted(ceil(evictions.median), "more eviction")
    if later is not None and sum(later.values()) <= subject.baseline.metrics["evictions"].high:
        return SideEffect(f"about {counted(ceil(evictions.median), 'pod')} would be evicted once", lasts=False)
    clause = f"the change would cause about {count} in {in_words(subject.report.duration)}"
    transition = subject.candidate.transition
    once = sum(transition.evictions.values()) if transition else 0
    if 0 < once < evictions.median:
        return SideEffect(clause, why=(f"Of those evictions, {once:,} would happen once, while nodes are replaced.",))
    return SideEffect(clause)


def _lasts(subject: Subject, ruling: Ruling) -> bool:
    review = subject.report.review
    if review and ruling.check == "rollout":
        # A rollout that waits for room keeps its pods, but one that stops them all does so at every release.
        own = (slow for slow in review.slowed if (slow.candidate, slow.check) == (ruling.candidate, ruling.check))
        return any(slow.is_downtime for slow in own if slow.workload == ruling.workload)
    later, transition = _later_evictions(subject), subject.candidate.transition
    if later is None or transition is None or family_of(ruling.metric) not in _OF_EVICTIONS:
        return True
    if not ruling.workload:
        return bool(later) or not transition.evictions
    return ruling.workload in later or ruling.workload not in transition.evictions


def _later_evictions(subject: Subject) -> dict[str, int] | None:
    """Return the evictions that are no part of the change's transition, or None if no transition evicts a pod."""
    transition = subject.candidate.transition
    return transition.later_evictions if transition and transition.evictions else None


def _unfinished_deletion(subject: Subject) -> SideEffect | None:
    """Return that a change which deletes a NodePool leaves old nodes, as a pod with do-not-disrupt makes it do."""
    review, transition = subject.report.review, subject.candidate.transition
    if review is None or transition is None or not transition.remaining_nodes:
        return None
    changes = review.diff_of(subject.candidate.name)
    if not any(change.kind == "NodePool" and change.action == "deleted" for change in changes):
        return None
    nodes = counted(len(transition.remaining_nodes), "old node")
    why = "Karpenter waits for pods with do-not-disrupt, and for PodDisruptionBudgets that allow no eviction."
    return SideEffect(f"{nodes} could not be drained", why=(why,))


def _unused_commitment(subject: Subject) -> SideEffect | None:
    cost = subject.baseline.metrics.get("costPerMonth")
    unused = subject.candidate.unused_commitment - subject.baseline.unused_commitment
    if cost is None or unused < max(_NOTABLE_SPEND * cost.median, 1):
        return None
    more = "another " if subject.baseline.unused_commitment else ""
    return SideEffect(f"{more}{money(unused, subject.report.currency)} a month of your committed spend would go unused")
