"""Choose the next step of a Simulation's report. Its reader gets the patches with `stowplan report`."""

from __future__ import annotations

import shlex
from pathlib import Path

from stowplan_autoscaling.base.text.kubectl import UNKNOWN_CONTEXT
from stowplan_autoscaling.questions.answer.patch_texts import candidate_to_apply, read_patches
from stowplan_autoscaling.questions.answer.repeating import Asked, WrittenPatches
from stowplan_autoscaling.questions.patches.folders import PATCHES_FOLDER, UNDO_FOLDER, named_components
from stowplan_autoscaling.questions.report.steps import Steps
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport
from stowplan_autoscaling.questions.tune.answer import answer_of
from stowplan_autoscaling.questions.tune.result import TuningReport


def page_steps(name: str, report: ComparisonReport, results: Path, advice: TuningReport | None) -> Steps:
    """Return the steps for the Simulation of this name."""
    command = shlex.join(["stowplan", "report", name, *UNKNOWN_CONTEXT])
    if advice is not None:
        plan = shlex.join(["stowplan", "plan", *UNKNOWN_CONTEXT, "--quick"])
        offers_merge = (results / PATCHES_FOLDER).exists()
        return Steps(advice=answer_of(advice, command, offers_merge=offers_merge, plan_command=plan))
    written = {}
    for candidate in sorted(named_components(str(results))):
        folder, undo = (f"stowplan-{name}/{root}/{candidate}" for root in (PATCHES_FOLDER, UNDO_FOLDER))
        written[candidate] = WrittenPatches(folder, undo, command)
    if not written:
        return Steps()
    chosen = candidate_to_apply(report)
    patches = [read_patches(results, f"{PATCHES_FOLDER}/{chosen}")] if chosen in written else []
    return Steps(asked=Asked(UNKNOWN_CONTEXT, patches=written), patches=patches)
