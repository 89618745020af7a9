"""Word the wait for new replicas."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.base.text.blocks import Listing, Table
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.runs.storage.comparison import (
    CandidateReport,
    ComparisonReport,
    WaitEffect,
    WaitStage,
)

from .outcome_rows import Row, outcome_table
from .parts import by_candidate

_TITLE: Final = "Mean wait for a new replica"
_NOTABLE_SHARE: Final = 0.25
_STAGES: Final[dict[WaitStage, str]] = {
    "autoscaler": "for the HPA's scale-up rules",
    "node": "for a node",
    "start": "for the pod to start",
}


def wait_sentence(candidate: CandidateReport) -> str:
    """Return the sentence on the wait, or "" unless it clearly moves."""
    wait = candidate.wait
    if wait is None or not wait.is_clear:
        return ""
    before, after = _rough(wait.before.total), _rough(wait.after.total)
    if not wait.after.total:
        return f"The replicas of {_whose(wait)} would be ready when needed, instead of {before} later."
    room = ", if the nodes have room" if wait.after.node is None else ""
    return f"New replicas of {_whose(wait)} would wait about {after}, instead of {before}{room}."


def wait_rows(candidate: CandidateReport) -> list[Row]:
    """Return the rows of the wait and of the stage that moves most, if the wait clearly moves."""
    wait = candidate.wait
    if wait is None or not wait.is_clear:
        return []
    before, after = wait.before.stages[wait.stage], wait.after.stages[wait.stage]
    rows = [
        Row(_TITLE, _rough(wait.before.total), _rough(wait.after.total)),
        Row(f"Of that, {_STAGES[wait.stage]}", _rough(before), _rough(after)),
    ]
    # Without this row, a higher minimum would seem to make each pod start faster.
    old_share, new_share = wait.before.present_share, wait.after.present_share
    if wait.stage == "start" and abs(new_share - old_share) >= _NOTABLE_SHARE:
        rows.append(Row("Needed replicas that already run", f"{old_share:.0%}", f"{new_share:.0%}"))
    return rows


def wait_listing(report: ComparisonReport) -> Listing:
    """Return the sentence of each alternative whose wait clearly moves."""
    sentences = {side.name: [wait_sentence(side)] for side in report.candidates if not side.is_baseline}
    return Listing("The wait for new replicas", by_candidate(sentences))


def wait_table(report: ComparisonReport) -> Table:
    """Return the folded table with all stages of every candidate's wait, whether it moves or not."""
    rows = []
    for candidate in report.candidates:
        if (wait := candidate.wait) is None:
            continue
        name = f"{candidate.name}: {_whose(wait)}" if len(report.candidates) > 2 else _whose(wait)
        rows.append((name, wait.before.total, wait.after.total))
        for stage, before in wait.before.stages.items():
            rows.append((f"Of that, {_STAGES[stage]}", before, wait.after.stages[stage]))
    figures = [Row(title, f"{before:,.0f}", f"{after:,.0f}") for title, before, after in rows]
    return outcome_table("Mean seconds until a new replica is ready", figures, is_folded=True)


def _whose(wait: WaitEffect) -> str:
    return Key.parse(wait.workloads[0]).path if len(wait.workloads) == 1 else counted(len(wait.workloads), "workload")


def _rough(wait: float) -> str:
    """Return seconds as text, to 5 s from 10 s upwards, and to 30 s from two minutes."""
    if wait < 10:
        return seconds(round(wait))
    step = 5 if wait < 120 else 30
    return seconds(step * round(wait / step))
