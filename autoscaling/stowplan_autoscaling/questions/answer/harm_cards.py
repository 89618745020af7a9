"""Tell each harm of a change once, with its cause, whether a check, the replay or the rebuilt cluster found it."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import partial

from stowplan_autoscaling.base.text.blocks import FindingCard, LabelledLine
from stowplan_autoscaling.base.text.clauses import capitalized, sentence
from stowplan_autoscaling.cosim.loading.queries.placeholders import PLACEHOLDER
from stowplan_autoscaling.cosim.results.coverage import GapReport
from stowplan_autoscaling.cosim.results.findings.templates import named
from stowplan_autoscaling.cosim.results.findings.wording import as_predicted
from stowplan_autoscaling.cosim.results.report import Finding as RunFinding
from stowplan_autoscaling.cosim.results.review import StaticFinding
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.measures import family_of, measure_of
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, Finding, Ruling

from .finding_cards import finding_card
from .predictions import SHORTAGES, failed_checks, measured_harms, prediction

CommandOf = Callable[[RunFinding], str]
"""Return the command that plans the change again with a finding's edits, or ""."""


def harm_cards(
    report: ComparisonReport, name: str, causes: Sequence[Finding], command_of: CommandOf, told: Sequence[str] = ()
) -> list[FindingCard]:
    """Return a card for each cause of a candidate's harm, and one for each harmed workload that has no known cause.

    A card does not repeat the harm that the headline has `told`.
    """
    checks, harms = failed_checks(report, name), measured_harms(report, name)
    led_by = partial(_led_by, report, told)
    cards = []
    has_told_placeholder = False
    for found, *alike in _by_fix(causes):
        paths = {_path(owner) for cause in (found, *alike) for owner in cause.objects}
        own_checks = [check for check in checks if _path(check.workload) in paths or _has_shared_fault(found, check)]
        if own_checks and not (found.edits or "reason" in found.evidence):
            # The run shows only a symptom, and the check knows why.
            continue
        paths |= {_path(check.workload) for check in own_checks}
        own_harms = [harm for harm in harms if _path(harm.workload) in {*paths, ""}]
        own_harms.sort(key=lambda harm: _path(harm.workload) not in map(_path, found.objects))
        unrelated = [check for check in own_checks if not _is_same_cause(found, check)]
        card = _with_why(
            finding_card(as_predicted(found), command_of(found)),
            [],
            [_beside(found, check) for check in unrelated[:1]],
        )
        if "preemptedPriority" in found.evidence and not has_told_placeholder:
            card, has_told_placeholder = _with_placeholder_hint(card), True
        harmed = [*(owner for cause in alike for owner in cause.objects), *(check.workload for check in own_checks)]
        cards.append(led_by(own_harms, card, [name for name in harmed if name not in found.objects]))
        harms = [harm for harm in harms if harm not in own_harms]
        checks = [check for check in checks if check not in own_checks]
    for same in _by_cause(checks):
        paths = {_path(check.workload) for check in same}
        own_harms = [harm for harm in harms if _path(harm.workload) in paths]
        others = [check.workload for check in same if check.workload != same[0].workload]
        cards.append(led_by(own_harms, finding_card(same[0].finding, command_of(same[0].finding)), others))
        harms = [harm for harm in harms if harm not in own_harms]
    cards += [led_by(own, FindingCard("", lines=_lines(Next=_advice(own)))) for own in _by_workload(harms)]
    return [card for card in cards if card.title]


def gap_card(gap: GapReport) -> FindingCard:
    """Return what could not be evaluated, and how to have it evaluated."""
    if gap.finding is not None:
        return finding_card(gap.finding)
    return FindingCard(capitalized(gap.reason), lines=_lines(Next=sentence(gap.remedy)))


def of_candidates(cards: Mapping[str, Sequence[FindingCard]]) -> list[FindingCard]:
    """Return each card once, with the names of the candidates that have it unless all do."""
    every = [card for own in cards.values() for card in own]
    shown = []
    for card in (card for place, card in enumerate(every) if card not in every[:place]):
        names = [name for name, own in cards.items() if card in own]
        shown.append(card if len(names) == len(cards) else replace(card, title=f"{some_of(names)}: {card.title}"))
    return shown


def _path(name: str) -> str:
    """Return the namespace and name. An HPA usually has those of its workload."""
    return Key.parse(name).path if name else ""


def _by_fix(causes: Sequence[Finding]) -> list[list[Finding]]:
    """Group the findings that the same edits would end."""
    groups: dict[object, list[Finding]] = defaultdict(list)
    for place, found in enumerate(causes):
        groups[found.edits or place].append(found)
    return list(groups.values())


def _has_shared_fault(found: Finding, check: StaticFinding) -> bool:
    """Return whether a run and a check find the same fault in an object that workloads share, such as a pool."""
    return check.edits == found.edits and any(edit.object not in found.objects for edit in found.edits)


def _beside(found: Finding, check: StaticFinding) -> str:
    """Return the sentences of a failed check, without the reasons that a finding gives too."""
    return sentence(check.title, *(reason for reason in check.why if reason not in found.why))


def _is_same_cause(found: Finding, check: StaticFinding) -> bool:
    return _has_shared_fault(found, check) or check.cause in {found.cause, found.evidence.get("reason")}


def _led_by(
    report: ComparisonReport,
    told: Sequence[str],
    harms: Sequence[Ruling],
    cause: FindingCard,
    others: Sequence[str] = (),
) -> FindingCard:
    """Return a card whose title is the first harm, and whose `Why` is the cause. It also harms the `others`."""
    card = cause
    if harms:
        first, *rest = harms
        more = [harm for harm in rest if harm.workload == first.workload and family_of(harm.metric) not in SHORTAGES]
        # Each harm at a peak would repeat its day and time.
        more = [harm for harm in more if harm.check != "peak"]
        title, also = prediction(report, first), [sentence(prediction(report, harm)) for harm in more[:1]]
        if first.check == "drill" or (first.check == "peak" and title not in told):
            also += first.why
        if title in told and (cause.title or not (also or cause.lines)):
            card = replace(_with_why(cause, [], also), amount="")
        else:
            card = replace(_with_why(cause, [sentence(cause.title)], also), title=capitalized(title), amount="")
        others = [name for name in (*others, *(harm.workload for harm in rest)) if name not in {"", first.workload}]
    if others and not any(line.label == "Where" for line in card.lines):
        card = replace(card, lines=[LabelledLine("Where", f"Also {named(list(dict.fromkeys(others)))}."), *card.lines])
    return card


def _with_why(card: FindingCard, before: Sequence[str], after: Sequence[str]) -> FindingCard:
    where = [line for line in card.lines if line.label == "Where"]
    why = [line.text for line in card.lines if line.label == "Why"]
    others = [line for line in card.lines if line.label not in {"Where", "Why"}]
    return replace(card, lines=[*where, *_lines(Why=" ".join(filter(None, [*before, *why, *after]))), *others])


def _with_placeholder_hint(card: FindingCard) -> FindingCard:
    """Return a card that says how to mark a workload which is meant to be preempted."""
    hint = f'If it only reserves room, annotate it with {PLACEHOLDER}: "true".'
    if card.lines and card.lines[-1].label == "Next":
        *lines, last = card.lines
        return replace(card, lines=[*lines, LabelledLine("Next", f"{last.text} {hint}")])
    return _with_why(card, [], [hint])


def _by_cause(checks: Sequence[StaticFinding]) -> list[list[StaticFinding]]:
    """Group the checks that fail for the same fault of the same object, such as one quota that is too low."""
    groups: dict[object, list[StaticFinding]] = defaultdict(list)
    for check in checks:
        # Without edits, a fix such as one for Pod Security follows from what was said about each workload.
        said = check.evidence.get("said") if check.fix else None
        faulty = check.edits or (check.evidence.get("by"), said)
        groups[check.check, check.cause or check.workload, faulty].append(check)
    return list(groups.values())


def _by_workload(harms: Sequence[Ruling]) -> list[list[Ruling]]:
    groups: dict[str, list[Ruling]] = defaultdict(list)
    for harm in harms:
        groups[harm.workload].append(harm)
    return list(groups.values())


def _advice(harms: Sequence[Ruling]) -> str:
    measures = filter(None, (measure_of(harm.metric) for harm in harms))
    return next((measure.advice for measure in measures if measure.advice), "")


def _lines(**texts: str) -> list[LabelledLine]:
    return [LabelledLine(label, text) for label, text in texts.items() if text]
