"""Choose the one step that ends the answer of `stowplan drill`."""

from __future__ import annotations

import shlex
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from stowplan_autoscaling.base.text.blocks import Paragraph, PatchTexts
from stowplan_autoscaling.cosim.results.findings.edits import set_argument
from stowplan_autoscaling.cosim.results.first_fixes import first_fixes
from stowplan_autoscaling.cosim.results.notes import APPLY_STEPS
from stowplan_autoscaling.questions.answer.repeating import set_options_beside

from .result import DrillReport


class Asked(NamedTuple):
    """How the drills were asked for. `arguments` repeat them, but for the values of --set, which are in `sets`."""

    results: str
    arguments: Sequence[str] | None = None
    """None if no command can add a patch, as for a Simulation of the user's."""
    sets: Sequence[str] = ()
    fails_gate: bool = False
    multiplies_load: bool = False
    is_own_example: bool = False
    """The drills ran on their own example, which `plan` does not know."""
    routes_workloads: bool = False
    given: Sequence[PatchTexts] = ()
    """The files of -f and --patch, for the report."""


def next_step(report: DrillReport, asked: Asked) -> Paragraph:
    """Return the last line of the answer. Its command is never `plan`, which may have sent the user here."""
    if report.is_interrupted:
        return _step("run the same command again, which resumes.")
    if report.baseline and not asked.multiplies_load:
        return _for_change(report, asked)
    statuses = set(report.statuses()) - {"not applicable"}
    if report.patches:
        return _with_fixes(report, asked, "simulate all fixes together. If no drill gets worse, apply the patches.")
    if confirmed := [fix for drill in report.drills for fix in drill.fixes if fix.confirmed]:
        if asked.arguments is None or not confirmed[0].edits:
            return _step(f"{confirmed[0].text}, and drill again.")
        text = "simulate the fix in all drills. If none gets worse, make that change by hand."
        return _step(text, _command(report, asked))
    if not statuses.isdisjoint({"failed", "degraded"}):
        return _step("accept the risk, or remove the cause of finding 1 and drill again.")
    if any(drill.gaps for drill in report.drills):
        return _step('close the gaps under "Not evaluated", and drill again.')
    if not statuses:
        return _step("choose another drill, such as `stowplan drill node`.")
    if any(drill.waiting_pods for drill in report.drills):
        return _step("check that your cloud quota has room for a new node. The drills assume that.")
    return _step("nothing needs a fix.")


def _for_change(report: DrillReport, asked: Asked) -> Paragraph:
    statuses = report.statuses()
    is_alone = len({drill.candidate for drill in report.drills}) == 1
    if "harm" in statuses:
        if not is_alone:
            return _step("do not apply an alternative that makes a drill worse.")
        if report.failed_checks:
            return _step("do not apply it as it is. Remove the cause of finding 1, and drill again.")
        if report.patches:
            return _with_fixes(
                report,
                asked,
                "do not apply it as it is. Add its fixes, and drill again. If no drill gets worse, apply both.",
            )
        return _step("do not apply it.")
    if "not evaluated" in statuses:
        return _step('close the gaps under "Not evaluated", and drill again.')
    if asked.fails_gate:
        return _step("remove the cause of finding 1. It fails --fail-on, although the change does not make it worse.")
    if set(statuses) == {"not applicable"}:
        return _step("choose another drill, such as `stowplan drill node`.")
    if fixes := first_fixes(report.side_effects):
        return _step(f"{fixes}. Then drill again.")
    text = "apply it." if is_alone else "apply the alternative that you prefer."
    for note in report.note_details:
        if note.code == APPLY_STEPS:
            text = f"{note.remedy}."
    if asked.routes_workloads:
        text += " The profile gets no pod until the workloads of --scheduler-for have its schedulerName."
    if not asked.is_own_example:
        text += " If you have not planned it yet, first see its cost and its effect under load with `stowplan plan`."
    return _step(text)


def _with_fixes(report: DrillReport, asked: Asked, text: str) -> Paragraph:
    folder = str(Path(asked.results, report.patches[0].folder))
    if asked.arguments is None:
        return _step(f"{text} The patches are in {folder}.")
    return _step(text, _command(report, asked, "--patch", folder))


def _command(report: DrillReport, asked: Asked, *options: str) -> str:
    """Return the command that drills with the confirmed fixes. It has a --set for each edit that no patch makes."""
    confirmed = [fix for drill in report.drills for fix in drill.fixes if fix.confirmed]
    edits = [edit for fix in confirmed for edit in fix.edits]
    unpatched = [edit for fix in confirmed if not fix.change["patches"] for edit in fix.edits]
    sets = [word for value in dict.fromkeys(map(set_argument, unpatched)) for word in ("--set", value)]
    kept = set_options_beside(edits, asked.sets)
    return shlex.join(["stowplan", "drill", *(asked.arguments or ()), *kept, *sets, *options])


def _step(text: str, command: str = "") -> Paragraph:
    return Paragraph(f"Next: {text}", is_apart=True, command=command)
