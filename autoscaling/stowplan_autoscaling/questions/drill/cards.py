"""Tell each cause of harm once for all drills, with the fix that was run for it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from stowplan_autoscaling.base.text.amounts import counted, money
from stowplan_autoscaling.base.text.blocks import FindingCard, LabelledLine
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.templates import named
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.answer.finding_cards import finding_card, untried_line
from stowplan_autoscaling.questions.judge.verdicts.fault_rules import SEVERITY

from .result import DrillReport, DrillResult, Fix
from .wording import times

_Seen = tuple[DrillResult, Finding]
_MOST_FIXES: Final = 2


def harm_cards(report: DrillReport) -> tuple[list[FindingCard], list[FindingCard]]:
    """Return a card for each cause, the gravest first, and then the cards for --details.

    Those are the limits of traffic drills that passed, and a cause's further fixes, which are for other objects.
    """
    groups: dict[tuple[str, str, str], list[_Seen]] = defaultdict(list)
    for drill in sorted(report.drills, key=_gravity):
        for found in drill.findings:
            if not has_trait(found, Trait.HARMLESS):
                groups[found.code, found.cause, found.fix].append((drill, found))
    has_several = len({drill.candidate for drill in report.drills}) > 1
    cards, further = [], []
    for same in groups.values():
        actions: dict[str, LabelledLine] = {}
        for drill, found in same:
            for fix in sorted(drill.fixes, key=lambda fix: not fix.confirmed):
                if fix.text and _is_for(fix, found):
                    actions.setdefault(fix.text, _action(drill, fix, same[0][1]))
        card = _card(same, has_several=has_several)
        steps = list(actions.values())
        # The title names two objects, which may need different fixes.
        count = min(len(same[0][1].objects), _MOST_FIXES) or 1
        own = [replace(card, lines=[*card.lines, *steps[:count]])]
        own += [replace(card, lines=[*card.lines, step]) for step in steps[count:]]
        if not _is_only_a_limit(same):
            cards.append(own.pop(0))
        further += own
    return cards, further


def small_findings(report: DrillReport) -> list[str]:
    """Return a line for what harms nothing: the headroom, lost redundancy, a slow drain, and the cost without spot."""
    has_several = len({drill.candidate for drill in report.drills}) > 1
    drills: dict[str, list[str]] = defaultdict(list)
    for drill in report.drills:
        texts = [_small_text(found) for found in drill.findings if has_trait(found, Trait.HARMLESS)]
        if drill.headroom is not None and drill.status != "not evaluated":
            texts.append(_headroom(drill))
        elif drill.headroom is not None and any(note.code == "assumed-load" for note in report.note_details):
            texts.append(f"if the assumed load is right, {_headroom(drill)}")
        if drill.killed_pods and not any(found.code == "drill-jobs-killed" for found in drill.findings):
            texts.append(f"It kills {counted(drill.killed_pods, 'running job')}")
        if drill.hourly_cost_before and drill.hourly_cost_after and drill.status != "failed":
            old, new = (money(cost, report.currency) for cost in (drill.hourly_cost_before, drill.hourly_cost_after))
            texts.append(f"An hour then costs {new}, and not {old}")
        for text in texts:
            drills[text].append(_name(drill, has_several=has_several))
    return [f"In {_the_drills(names)}: {sentence(text)}" for text, names in drills.items()]


def _small_text(found: Finding) -> str:
    """Return a finding's title, and its cause if it has one."""
    return sentence(finding_card(found).title, *(found.why[:1] if found.cause else ()))


def _the_drills(names: Sequence[str]) -> str:
    quoted = [f'"{name}"' for name in names]
    return f"the {'drill' if len(names) == 1 else 'drills'} {some_of(quoted, 2)}"


def _headroom(drill: DrillResult) -> str:
    text = f"the cluster serves {'at least' if drill.is_at_least else 'up to'} {times(drill.headroom)} times the load"
    if drill.status == "passed" and drill.findings:
        limit = drill.findings[0]
        return " ".join([f"{text}. Beyond that, {finding_card(limit).title}.", *limit.why])
    return text


def _gravity(drill: DrillResult) -> tuple[bool, int, bool, float]:
    is_worse = drill.before is not None and drill.before.is_worse
    longest = max((harm.down_seconds for harm in drill.harms), default=0.0)
    return not is_worse, -SEVERITY[drill.status], not any(fix.confirmed for fix in drill.fixes), -longest


def _is_only_a_limit(same: Sequence[_Seen]) -> bool:
    """Return whether a cause only ends the headroom of a traffic drill that passed."""
    return all(drill.kind == "traffic" and drill.status == "passed" for drill, _ in same)


def _name(drill: DrillResult, *, has_several: bool) -> str:
    return f"{drill.title} of {drill.candidate}" if has_several else drill.title


def _card(same: Sequence[_Seen], *, has_several: bool) -> FindingCard:
    found = same[0][1]
    card = finding_card(found)
    names = list(dict.fromkeys(_name(own, has_several=has_several) for own, _ in same))
    where = [f"In {_the_drills(names)}."]
    if others := list(dict.fromkeys(name for _, other in same for name in other.objects if name not in found.objects)):
        downtimes = (harm.down_seconds for drill, _ in same for harm in drill.harms if harm.workload in others)
        longest = max(downtimes, default=0.0)
        is_longer = found.code == "drill-down" and longest > found.cost.outage_seconds
        where.append(f"Also {named(others)}, for up to {seconds(longest)}." if is_longer else f"Also {named(others)}.")
    where += [sentence(line.text) for line in card.lines if line.label == "Where"]
    lines = [LabelledLine("Where", " ".join(where)), *(line for line in card.lines if line.label == "Why")]
    return replace(card, lines=lines, command="")


def _is_for(fix: Fix, found: Finding) -> bool:
    return not set(fix.objects).isdisjoint(found.objects) if found.objects else not fix.objects


def _action(drill: DrillResult, fix: Fix, found: Finding) -> LabelledLine:
    """Return the line of a fix, whose label says whether it ran and with what result."""
    advice = fix.text
    if not set(found.objects) <= set(fix.objects):
        advice += f". That is for {named(fix.objects)}"
    text = sentence(advice)
    if fix.confirmed:
        others = " and its other fixes" if sum(other.confirmed for other in drill.fixes) > 1 else ""
        if fix.remaining:
            result = f'With that{others}, this no longer happens in the drill "{drill.title}", but {fix.remaining}.'
            return LabelledLine("Fix", f"{text} {result}")
        return LabelledLine("Fix", f'{text} The drill "{drill.title}" passes with that{others}.')
    if fix.has_failed:
        return LabelledLine("", f"This edit was simulated, and did not help: {text} {sentence(fix.why_not)}")
    if fix.change and fix.why_not:
        return LabelledLine("Try", f"{text} {sentence(fix.why_not, fix.remaining)}")
    return untried_line(advice)
