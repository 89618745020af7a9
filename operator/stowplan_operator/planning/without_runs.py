"""Write the answer to a change that needs no run. Nothing here may import the simulation engine."""

from __future__ import annotations

import shutil
from contextlib import ExitStack
from pathlib import Path

from msgspec.structs import replace

from stowplan_autoscaling.experiment.aggregation.reviewing import without_runs
from stowplan_autoscaling.experiment.comparison import COMPARISON_FILE, RUNS_FOLDER, TABLE_FILE, ComparisonReport
from stowplan_autoscaling.experiment.concluding import concluded
from stowplan_autoscaling.experiment.storage.directory import claimed
from stowplan_autoscaling.experiment.storage.writing import write_comparison
from stowplan_autoscaling.fitting.directory import CURRENT, PROPOSED, SIMULATION_FILE, claim_directory
from stowplan_autoscaling.fitting.output import DATA
from stowplan_autoscaling.results.notes import note
from stowplan_autoscaling.results.review import Review
from stowplan_autoscaling.spec.option_terms import WRITTEN_NAME

from .proposal.change import ProposedChange


def answer_from(proposed: ProposedChange, review: Review) -> ComparisonReport:
    """Return the comparison that a review decides."""
    report = without_runs(
        review, proposed.gaps, proposed.warnings, name=WRITTEN_NAME, baseline=CURRENT, candidate=PROPOSED
    )
    if proposed.base_warning and review.stage == "static":
        report = replace(report, notes=(note("input-warning", proposed.base_warning, is_decisive=True),))
    return concluded(replace(report, rollouts=proposed.rollouts))


def write_answer(proposed: ProposedChange, review: Review, results: str, lock: ExitStack) -> ComparisonReport:
    """Replace the results by the answer of a review, and keep them locked with `lock`. Raises InputError, OSError."""
    answer = answer_from(proposed, review)
    lock.enter_context(claimed(results))
    claim_directory(results)
    proposed.write_patches(results)
    remove_earlier_question(Path(results))
    write_comparison(answer, results)
    return answer


def remove_earlier_question(root: Path) -> None:
    """Remove the answer and the Simulation of an earlier question. The runs of the unchanged cluster stay."""
    remove_answer(root, 0)
    shutil.rmtree(root / DATA, ignore_errors=True)
    (root / SIMULATION_FILE).unlink(missing_ok=True)


def remove_answer(root: Path, seeds: int) -> None:
    """Remove earlier results that could pass for this change's answer, and the runs that it will not replace."""
    for name in (COMPARISON_FILE, TABLE_FILE, "drills.json", "report.html"):
        (root / name).unlink(missing_ok=True)
    replaced = {f"seed-{seed}" for seed in range(seeds)}
    for run in (root / RUNS_FOLDER / PROPOSED).glob("seed-*"):
        if run.name not in replaced:
            shutil.rmtree(run, ignore_errors=True)
