"""Build the answer of `stowplan drill`."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.base.text.blocks import (
    Answer,
    Block,
    Cell,
    Column,
    FindingCard,
    FindingList,
    Listing,
    Paragraph,
    Table,
    Tone,
)
from stowplan_autoscaling.base.text.clauses import capitalized, sentence
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.results.report import FindingAction, WorkloadHarm
from stowplan_autoscaling.cosim.results.review import StaticFinding
from stowplan_autoscaling.cosim.results.usual_peak import day_and_time
from stowplan_autoscaling.inputs.ecosystem.real_names import RealNames
from stowplan_autoscaling.inputs.spec.option_terms import WRITTEN_NAME
from stowplan_autoscaling.questions.answer.finding_cards import finding_card
from stowplan_autoscaling.questions.answer.harm_cards import gap_card
from stowplan_autoscaling.questions.judge.verdicts.fault_rules import SEVERITY
from stowplan_scheduler.timestamps import parse_time

from .cards import harm_cards, small_findings
from .headline import headline
from .next_step import Asked, next_step
from .result import DrillReport, DrillResult
from .wording import losing_time, short_target, times

_TONES: Final[Mapping[str, Tone]] = {
    "passed": "good",
    "not evaluated": "doubtful",
    "degraded": "doubtful",
    "failed": "bad",
}
_OF_TARGETS: Final = ("node", "zone")
_OTHER_CLUSTER: Final = "This example is another cluster than that of `stowplan plan --example`."
_CARDS: Final = 2
_LINES: Final = 40


def answer_of(report: DrillReport, asked: Asked | None = None) -> Answer:
    """Return the verdict, a row for each drill, the harm with its fixes, and with `asked` the next step."""
    report = RealNames(report.rollouts).view(report)
    worst = max((drill.status for drill in report.drills), key=lambda status: SEVERITY[status], default="not evaluated")
    gaps = {gap.text: gap_card(gap) for drill in report.drills for gap in drill.gaps}
    cards, further = harm_cards(report)
    blocks: list[Block] = [
        Paragraph(headline(report), "headline", badge=Cell(worst, _TONES.get(worst, ""))),
        Paragraph(_OTHER_CLUSTER if asked and asked.is_own_example else "", "note"),
        *_tables(report),
        Paragraph(_peak_sentence(report), is_apart=True),
        FindingList([*map(_check_card, report.failed_checks), *cards], most=_CARDS),
        Listing("Side effects", _side_effects(report), most=3),
        FindingList(list(gaps.values()), title="Not evaluated", most=_CARDS),
        Listing("Smaller findings", small_findings(report), most=3),
        *_patches(report),
        Listing("Not certain", [note.sentences for note in report.note_details if note.is_decisive], most=4, least=2),
        FindingList(further, title="Other fixes and limits", is_folded=True),
        Listing("Assumptions", _assumptions(report), is_folded=True),
        Listing("Warnings", report.warnings, is_folded=True),
        next_step(report, asked) if asked else Paragraph(""),
    ]
    return Answer("drills" if report.name == WRITTEN_NAME else f"drills of {report.name}", blocks, lines=_LINES)


def _side_effects(report: DrillReport) -> list[str]:
    """Return a line for each side effect, without the title that the headline has."""
    lines = [" ".join([sentence(effect.title), *effect.why]) for effect in report.side_effects]
    if lines and {"harm", "not evaluated"}.isdisjoint(report.statuses()):
        lines[0] = " ".join(report.side_effects[0].why)
    return lines


def _check_card(check: StaticFinding) -> FindingCard:
    action = FindingAction(label="Next", text=sentence(check.fix)) if check.fix else None
    return finding_card(replace(check, title=capitalized(check.title), action=action))


def _peak_sentence(report: DrillReport) -> str:
    if not report.is_usual_peak:
        return ""
    return f"The load is the usual peak, as on {day_and_time(parse_time(report.start) // SECOND)}."


def _assumptions(report: DrillReport) -> list[str]:
    """Return the notes that decide nothing, the load of the drills, and why some do not apply."""
    notes = [note.sentences for note in report.note_details if not note.is_decisive]
    load = f"the load of the busiest moment ({report.start})" if report.is_peak else "the present load"
    skipped = (drill for drill in report.drills if drill.status == "not applicable")
    reasons = dict.fromkeys(f"The drill {drill.title} does not apply: {drill.summary}." for drill in skipped)
    return [*notes, f"The drills ran at {load}.", *reasons]


def _patches(report: DrillReport) -> list[Listing]:
    """Return the exact edits with which the fixes were confirmed."""
    listings = []
    for written in report.patches:
        title = f"Confirmed edits, in {written.folder}/ (undo in {written.undo}/)"
        listings.append(Listing(title, written.outline))
        listings.append(Listing("Their exact values", written.edits, is_folded=True))
        listings.append(Listing("Do this by hand", list(map(sentence, written.by_hand))))
    return listings


def _tables(report: DrillReport) -> list[Table]:
    """Return one table, or one for each alternative under its name."""
    names = list(dict.fromkeys(drill.candidate for drill in report.drills))
    tables = []
    for name in names:
        own = replace(report, drills=tuple(drill for drill in report.drills if drill.candidate == name))
        tables.append(_table(name if len(names) > 1 else "", own))
    return tables


def _table(title: str, report: DrillReport) -> Table:
    """Return a row for each drill. A column without a figure is left out."""
    drills, rows = report.drills, [[name, status] for name, status in rows_of(report)]
    columns = [Column("Drill", "name"), Column("Result", "status")]
    kind = drills[0].kind
    if kind in _OF_TARGETS and all(drill.kind == kind and drill.target for drill in drills):
        columns[0] = Column(kind.capitalize(), "name")
        rows = [[Cell(short_target(drill)), _status(drill)] for drill in drills]
    waiting = "Pods that wait for a new node" if _is_narrow(rows) else "Pods without a node"
    losing = [_worst_loss(drill) for drill in drills]
    figures = {
        Column("Downtime", "figure"): [_downtime(drill) for drill in drills],
        Column("Load not served", "figure"): [_unserved_share(harm) for harm in losing],
        Column("For", "figure"): [losing_time(harm) if harm else "" for harm in losing],
        Column("Back to normal", "figure"): [_time_to_normal(drill) for drill in drills],
        Column(waiting, "figure"): [f"{drill.waiting_pods:,}" if drill.waiting_pods else "" for drill in drills],
    }
    for column, texts in figures.items():
        if any(texts):
            columns.append(column)
            rows = [[*row, Cell(text or "-")] for row, text in zip(rows, texts, strict=True)]
    return Table(title, columns, rows, is_plain=True)


def _is_narrow(rows: Sequence[Sequence[Cell]]) -> bool:
    """Return whether the names and results leave room for the longest heading."""
    return sum(max(len(cell.text) for cell in cells) for cells in zip(*rows, strict=True)) <= 17


def _downtime(drill: DrillResult) -> str:
    if any(harm.is_down for harm in drill.harms):
        return "stays down"
    if drill.loses_control_plane:
        return "not known"
    if any(gap.code == "already-down" for gap in drill.gaps):
        return "down before"
    if longest := max((harm.down_seconds for harm in drill.harms), default=0.0):
        return seconds(longest)
    return "none" if drill.timeline and drill.kind != "traffic" else ""


def _worst_loss(drill: DrillResult) -> WorkloadHarm | None:
    """Return the workload that loses most in a traffic drill. One that passed has only the harm beyond its headroom."""
    if drill.kind != "traffic" or drill.status == "passed":
        return None
    harms = (harm for harm in drill.harms if harm.lost_load)
    return max(harms, key=lambda harm: (harm.is_losing, harm.lost_seconds), default=None)


def _unserved_share(harm: WorkloadHarm | None) -> str:
    lost = harm and harm.lost_load
    return f"{lost.share:.0%} ({lost.peak_share:.0%} at the peak)" if lost else ""


def _time_to_normal(drill: DrillResult) -> str:
    if any(harm.missing for harm in drill.harms):
        return "never"
    if any(gap.code in {"control-plane-lost", "already-down"} for gap in drill.gaps):
        return "not known"
    if drill.weakened:
        missing = sum(harm.missing for harm in drill.weakened)
        return f"{counted(missing, 'replica')} {'stays' if missing == 1 else 'stay'} missing"
    if any(found.code in {"upgrade-blocked", "upgrade-timed-out"} for found in drill.findings):
        return "never"
    length = drill.recovery_seconds if drill.duration_seconds is None else drill.duration_seconds
    if length and drill.is_at_least:
        return f"at least {seconds(length)}"
    return "" if length is None else seconds(length) if length else "at once"


def rows_of(report: DrillReport) -> list[tuple[Cell, Cell]]:
    """Return the name and the status of each drill."""
    has_several = len({drill.candidate for drill in report.drills}) > 1
    rows = []
    for drill in report.drills:
        name = f"{drill.kind} {short_target(drill)}".strip()
        rows.append((Cell(f"{drill.candidate}: {name}" if has_several else name), _status(drill)))
    return rows


def _status(drill: DrillResult) -> Cell:
    """Return the status. With a change, it says what it was before."""
    status, before = str(drill.status), drill.before
    if before is not None and before.was_drilled and before.status != drill.status:
        status += f" (was {before.status})"
    elif before is not None and before.headroom and drill.headroom and before.headroom != drill.headroom:
        bound = "at least" if drill.is_at_least else "up to"
        status += f", {bound} {times(drill.headroom)}x (was {times(before.headroom)}x)"
    elif before is not None and before.is_worse:
        status += " (worse)"
    return Cell(status, _TONES.get(drill.status, ""))
