"""Take a question through the stages, and show, gate and store what they find.

The command line, the Python API and the operator all call `answered`, or `advised` for advice. What only a run needs
is imported where it is used, since imports are most of the time of a question that the diff decides.
"""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING

import msgspec

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.plan.concluding import concluded, with_skipped_checks
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport
from stowplan_autoscaling.questions.runs.storage.writing import write_comparison

from .gate import cost_objections, failed_gate, statuses_of, tripped, with_drills
from .inquiry import Inquiry, loaded_plan
from .proposal.change import Proposal
from .question import Answer, Listener, Question, TuningAnswer, TuningOptions
from .stages import STAGES, StageResult
from .without_runs import remove_earlier_question

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.drill.result import DrillReport
    from stowplan_autoscaling.questions.runs.executors.executor import Executor

    from .sources import Inputs


def plan(
    inputs: Inputs,
    results: str,
    proposal: Proposal | None = None,
    *,
    seeds: int | None = None,
    executor: Executor | None = None,
    quick: bool = False,
    replays: bool = True,
) -> ComparisonReport:
    """Do what `stowplan plan --no-report` does, and return the comparison. Raises as `prepared` and `compare` do."""
    from stowplan_scheduler.plugins.registry import load_third_party

    question = Question(
        about=lambda: inputs,
        has_snapshot=inputs.snapshot is not None,
        results=results,
        third_party=load_third_party(),
        proposal=proposal or Proposal(),
        seeds=seeds,
        quick=quick,
        replays=replays,
        executor=None if executor is None else lambda: executor,
    )
    with answered(question) as answer:
        return answer.report


@contextmanager
def answered(question: Question, listener: Listener | None = None) -> Iterator[Answer]:
    """Yield the answer. Its results stay locked until the block ends, since a report is made from the runs on disk.

    Raises as `prepared` and `compare` do. The comparison is incomplete if `question.stop` returned true. The results
    of an interrupted question hold its early answer, if the listener was shown one.
    """
    if isinstance(question.about, str):
        from .simulation_questions import asked_by_file

        question = asked_by_file(question, question.about)
    elif not question.replays and has_change(question.proposal):
        message = "describes the cluster as it is; for a fast answer about a change, use --quick"
        raise InputError("--no-replay", "", "", message)
    with ExitStack() as lock:
        yield _Driver(Inquiry(question, listener or Listener(), lock)).answer()


@contextmanager
def advised(question: Question, options: TuningOptions, listener: Listener | None = None) -> Iterator[TuningAnswer]:
    """Yield the advice for a question's cluster or Simulation. Its results stay locked until the block ends.

    With `question.quick`, the whole cluster does not run. Raises as `answered` does, and RunFailedError.
    """
    from .advice import searched
    from .today import Today
    from .tuning_input import read_for_tuning

    listener, results = listener or Listener(), question.results or "stowplan-tune"
    with ExitStack() as lock:
        with listener.reading() as report:
            read = read_for_tuning(question, options, results, lock, listener, report)
        cluster = None
        if read.present is not None:
            latest = replace(loaded_plan(read.latest, question, listener), by=options.by)
            with listener.running(latest, results) as progress:
                cluster = Today(read.present, question, lock).described(latest, progress)
        if (day := read.day) is not None:
            question = replace(question, about=lambda: day)
        with listener.searching() as progress:
            tuning = searched(read.document, question, options, Path(results), listener, progress)
        yield TuningAnswer(tuning=tuning, results=results, cluster=cluster)


def has_change(proposal: Proposal) -> bool:
    """Return whether anything is proposed."""
    return any((proposal.files, proposal.base, proposal.sets, proposal.patches, proposal.migrate))


def _ends(question: Question, result: StageResult) -> bool:
    """Return whether the report of a stage is the last answer."""
    if result.report is not None and not result.report.is_complete:
        return True
    if result.ends is not None:
        return result.ends
    return question.quick and not result.why_whole


class _Driver:
    def __init__(self, inquiry: Inquiry) -> None:
        self._inquiry, self._question, self._listener = inquiry, inquiry.question, inquiry.listener
        self._early: ComparisonReport | None = None
        """The answer that was shown before the replay, until the replay is complete."""

    def answer(self) -> Answer:
        inquiry, is_interrupted = self._inquiry, False
        try:
            return self._through_stages()
        except InputError as error:
            if inquiry.written is None:
                raise
            raise error.naming(inquiry.written.originals) from None
        except KeyboardInterrupt:
            is_interrupted = True
            raise
        finally:
            if self._early is not None and (is_interrupted or self._question.stop()):
                if inquiry.written is None:
                    remove_earlier_question(Path(inquiry.results), inquiry.paths)
                write_comparison(self._early, inquiry.results)
                self._listener.kept_early_answer()

    def _through_stages(self) -> Answer:
        for stage in STAGES:
            result = stage(self._inquiry)
            if result is None:
                continue
            if result.report is not None and _ends(self._question, result):
                return self._stored(result.report)
            self._inquiry.why_whole = result.why_whole
            if self._listener.shows_early_figures:
                self._show_early(result)
        raise AssertionError("the replay ends every question")

    def _stored(self, report: ComparisonReport) -> Answer:
        """Run the drills, and store the last answer with what its gates hold against it."""
        inquiry, drills = self._inquiry, None
        if inquiry.steps is not None:
            inquiry.steps.remove_simulation()
        if report.is_complete:
            self._early = None
            drills = self._drilled()
        answer = self._with_gates(report, drills)
        if report.is_complete or report.scope.is_replayed:
            write_comparison(answer.report, inquiry.results)
        self._write_predictions(answer.report)
        return answer

    def _show_early(self, result: StageResult) -> None:
        """Show an answer as if it were the last, and write the files that it names."""
        from .first_answer import replay_seconds

        if self._question.quick and result.why_whole and not self._question.stop():
            self._listener.note(f"the whole cluster runs, because {result.why_whole}")
        if result.report is None:
            return
        scope = msgspec.structs.replace(result.report.scope, reason=result.why_whole)
        report = msgspec.structs.replace(result.report, scope=scope)
        gates_need_replay = scope.reason or not scope.is_replayed
        report = concluded(report) if gates_need_replay else self._with_gates(report).report
        self._write_predictions(report)
        self._early = report
        self._listener.early_answer(report)
        self._listener.replay_follows(replay_seconds(self._inquiry))

    def _write_predictions(self, report: ComparisonReport) -> None:
        proposed, results = self._inquiry.proposed, self._inquiry.results
        if proposed is None:
            return
        if report.is_complete:
            proposed.record_predictions(report, results)
            if folder := proposed.write_undo(report, results):
                self._listener.wrote_undo(folder)
        if proposed.has_talos:
            self._listener.read_talos()
        if proposed.route_arguments:
            self._listener.needs_scheduler_name(proposed.route_arguments)

    def _drilled(self) -> DrillReport | None:
        """Run the drills one at a time, and so within the limits of this process."""
        question = self._question
        if question.drills is None:
            return None
        from stowplan_autoscaling.questions.drill.rehearsal import Rehearsal
        from stowplan_autoscaling.questions.drill.runs import Runs

        with self._listener.drilling() as progress:
            runs = Runs(
                source=self._inquiry.whole().source, results=self._inquiry.results, third_party=question.third_party,
                progress=progress, memory=question.drill_memory, stop=question.stop,
            )  # fmt: skip
            return Rehearsal(runs, question.drills).run()

    def _with_gates(self, report: ComparisonReport, drills: DrillReport | None = None) -> Answer:
        report = concluded(with_drills(with_skipped_checks(report), drills))
        statuses, limit = statuses_of(report), self._question.cost_limit
        if drills is not None:
            statuses += drills.statuses()
        met = tripped(statuses, self._question.fail_on)
        if report.is_complete:
            report = msgspec.structs.replace(report, failed_gate=failed_gate(report, met, limit))
        return Answer(
            report=report,
            results=self._inquiry.results,
            drills=drills,
            met=met,
            cost_objections=() if limit is None else cost_objections(report, limit.value, is_percent=limit.is_percent),
        )
