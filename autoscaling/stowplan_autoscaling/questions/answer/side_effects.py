"""Put the side effects of a change into words."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.amounts import counted, money
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.measures import family_of
from stowplan_autoscaling.questions.judge.verdicts.candidate_outcome import candidate_outcome
from stowplan_autoscaling.questions.judge.verdicts.side_effects import rulings_to_list
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import Ruling, SideEffectReport

from .predictions import in_words, prediction

_NAMED_WORKLOADS: Final = 2


class SideEffect(NamedTuple):
    """Something that gets worse without being harm."""

    clause: str
    lasts: bool = True
    why: tuple[str, ...] = ()
    workload: str = ""
    downtime: float = 0.0
    """The seconds for which the workload would be down, if that is the effect."""

    @property
    def text(self) -> str:
        """Return it as sentences."""
        return sentence(self.clause, *self.why)


def side_effects(subject: Subject) -> list[SideEffect]:
    """Return the side effects of a change, the worst first. Its cost is none of them."""
    return list(dict.fromkeys(_worded(subject, effect) for effect in candidate_outcome(subject).side_effects))


def open_rulings(subject: Subject) -> list[Ruling]:
    """Return the undecided losses of a change that are not among its side effects."""
    stated = {effect.ruling.metric for effect in candidate_outcome(subject).side_effects if effect.ruling}
    undecided = rulings_to_list(subject.report.rulings_of(subject.candidate.name, "undecided"))
    return [ruling for ruling in undecided if ruling.metric not in stated]


def _worded(subject: Subject, effect: SideEffectReport) -> SideEffect:
    if (ruling := effect.ruling) is not None:
        clause = prediction(subject.report, ruling, lasts=effect.lasts)
        downtime = ruling.after if family_of(ruling.metric) == "downtime" else None
        return SideEffect(clause, effect.lasts, ruling.why, ruling.workload, downtime or 0.0)
    if effect.kind == "evictions":
        return _evictions(subject, effect)
    if effect.kind == "undrained-nodes":
        why = "Karpenter waits for pods with do-not-disrupt, and for PodDisruptionBudgets that allow no eviction."
        return SideEffect(f"{counted(round(effect.amount), 'old node')} could not be drained", why=(why,))
    more = "another " if subject.reference.unused_commitment else ""
    spend = money(effect.amount, subject.report.currency)
    return SideEffect(f"{more}{spend} a month of your committed spend would go unused")


def _evictions(subject: Subject, effect: SideEffectReport) -> SideEffect:
    count = round(effect.amount)
    why = [_whose_pods(effect.by_workload)] if effect.by_workload else []
    if not effect.lasts:
        return SideEffect(f"about {counted(count, 'pod')} would be evicted once", lasts=False, why=tuple(why))
    verb = "would" if effect.is_decided else "may"
    clause = f"the change {verb} cause about {counted(count, 'more eviction')} in {in_words(subject.report.duration)}"
    transition = subject.candidate.transition
    once = sum(transition.evictions.values()) if transition else 0
    if once and subject.candidate.control is not None and subject.candidate.control.nodes:
        why.append(f"Replacing the nodes would evict about {counted(once, 'pod')} once.")
    elif 0 < once < count:
        why.append(f"Of those evictions, {once:,} would happen once, while nodes are replaced.")
    return SideEffect(clause, why=tuple(why))


def _whose_pods(evictions: Mapping[str, float]) -> str:
    """Return the sentence that names the workloads with the most added evictions."""
    workloads = sorted(evictions, key=lambda workload: (-evictions[workload], workload))
    return f"The evictions would hit {some_of(workloads, _NAMED_WORKLOADS)}."
