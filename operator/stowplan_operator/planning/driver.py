"""Take a question to its answer: the diff, the static checks, the runs, the drills and the gates.

The command line, the Python API and the operator all call `answered`, or `advised` for advice. What only a run needs
is imported where it is used, since imports are most of the time of a question that the diff decides.
"""

from __future__ import annotations

from collections.abc import Collection, Iterator
from contextlib import ExitStack, contextmanager, suppress
from dataclasses import dataclass, field, replace
from functools import partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Final

import msgspec

from stowplan_autoscaling.experiment.aggregation.reviewing import with_figures
from stowplan_autoscaling.experiment.comparison import ComparisonReport, Scope
from stowplan_autoscaling.experiment.concluding import concluded
from stowplan_autoscaling.experiment.storage.directory import claimed
from stowplan_autoscaling.experiment.storage.writing import write_comparison
from stowplan_autoscaling.inputs.errors import InputError

from .gate import cost_objections, failed_gate, statuses_of, tripped, with_drills
from .proposal.change import Proposal, ProposedChange
from .question import Answer, Listener, Question, TuningAnswer, TuningOptions
from .without_runs import remove_earlier_question, write_answer

if TYPE_CHECKING:
    from stowplan_autoscaling.drills import DrillReport
    from stowplan_autoscaling.experiment import Executor, Plan
    from stowplan_autoscaling.experiment.executors.runner import Progress
    from stowplan_autoscaling.experiment.short_runs import ShortRuns

    from .present import Present
    from .sources import Inputs
    from .steps import Prepared, Steps

_LONG_REPLAY: Final = 3600
"""A replay of fewer seconds is over about as soon as an answer without it, which is then not shown first."""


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
    with ExitStack() as lock:
        yield _Driver(question, listener or Listener(), lock).answer()


@contextmanager
def advised(question: Question, options: TuningOptions, listener: Listener | None = None) -> Iterator[TuningAnswer]:
    """Yield the advice for a question's cluster or Simulation. Its results stay locked until the block ends.

    With `question.quick`, the whole cluster does not run. Raises as `answered` does, and RunFailedError.
    """
    from .advice import searched
    from .tuning_input import read_for_tuning

    listener, results = listener or Listener(), question.results or "stowplan-tune"
    with ExitStack() as lock:
        with listener.reading() as report:
            read = read_for_tuning(question, options, results, lock, listener, report)
        cluster = None
        if read.present is not None:
            driver = _Driver(question, listener, lock)
            cluster = driver.without_replay(driver.loaded(read.latest), read.present)
        with listener.searching() as progress:
            tuning = searched(read.document, question, options, Path(results), listener, progress)
        yield TuningAnswer(tuning=tuning, results=results, cluster=cluster)


@dataclass(frozen=True, slots=True)
class _Written:
    """A Simulation to run. It holds neither the cluster nor its history, whose memory the runs need."""

    source: str
    originals: dict[str, str] = field(default_factory=dict)
    decided: ComparisonReport | None = None


def has_change(proposal: Proposal) -> bool:
    """Return whether anything is proposed."""
    return any((proposal.files, proposal.base, proposal.sets, proposal.patches, proposal.migrate))


class _Driver:
    def __init__(self, question: Question, listener: Listener, lock: ExitStack) -> None:
        self._question, self._listener, self._lock = question, listener, lock
        self._results = question.results or ""
        self._why_whole = ""
        """Why the small run could not decide, once it has been tried."""
        self._present: Present | None = None
        """Today's state of a real cluster, on which fixes are tried."""
        self._short_runs: ShortRuns | None = None
        self._shows_present_first = False
        """Whether the answer without a replay is shown before the replay."""
        self._unwritten: ProposedChange | None = None
        """The change whose patches wait for the loader, so that a refused one leaves the earlier patches alone."""
        self._proposed: ProposedChange | None = None
        self._early: ComparisonReport | None = None
        """The answer that was shown before the replay, until the replay is complete."""
        self._has_simulation = False
        """Whether the Simulation in the results is that of this question."""

    def answer(self) -> Answer:
        is_interrupted = False
        try:
            return self._answer()
        except KeyboardInterrupt:
            is_interrupted = True
            raise
        finally:
            if self._early is not None and (is_interrupted or self._question.stop()):
                if not self._has_simulation:
                    remove_earlier_question(Path(self._results))
                write_comparison(self._early, self._results)
                self._listener.kept_early_answer()

    def _answer(self) -> Answer:
        question = self._question
        if isinstance(question.about, str):
            return self._simulated(_Written(question.about))
        if not question.replays and has_change(question.proposal):
            message = "describes the cluster as it is; for a fast answer about a change, use --quick"
            raise InputError("--no-replay", "", "", message)
        proposed = ProposedChange(question.proposal, question.third_party, question.texts, self._results)
        if proposed.ends_at_diff and question.drills is None:
            return self._judged(write_answer(proposed, proposed.review("diff"), self._results, self._lock))
        self._proposed = self._unwritten = proposed
        with self._listener.reading() as report:
            from .steps import Steps

            steps = Steps(
                question.about(), self._results, proposed, self._lock, seeds=question.seeds,
                third_party=question.third_party, report=report, all_rows=question.all_rows,
                early=self._listener.note if self._listener.shows_early_figures else None, only=question.only,
            )  # fmt: skip
            prepared = steps.answer_or_write(
                ends_at_harm=not {"harm", "worse"}.isdisjoint(question.fail_on),
                needs_figures=question.needs_figures and not question.quick,
                has_drills=question.drills is not None,
                keeps_recording=question.keeps_recording,
                narrows=question.quick,
                on_decided=partial(self._show_review, steps) if self._listener.shows_early_figures else None,
            )
        if isinstance(prepared, ComparisonReport):
            return self._with_predictions(self._judged(prepared), proposed)
        if prepared.namespaces:
            if small := self._of_narrow(prepared):
                steps.remove_simulation()
                return self._with_predictions(self._judged(small), proposed)
            with self._listener.reading() as report:
                prepared = steps.write_whole(report, keeps_recording=question.keeps_recording)
        self._has_simulation = True
        self._listener.written(prepared)
        written = _Written(prepared.source, prepared.originals, prepared.decided)
        self._keep_present(prepared)
        del steps, prepared
        if self._present is not None and not question.replays:
            return self._answer_without_replay(written.source, self._present)
        return self._with_predictions(self._simulated(written), proposed)

    def _answer_without_replay(self, source: str, present: Present) -> Answer:
        from stowplan_autoscaling.experiment.fixes.patches import write_fix_patches

        loaded = self.loaded(source)
        if loaded.first.spec.has_manifests_alone:
            # Only a run launches their nodes.
            return self._simulated(_Written(source))
        report = self.without_replay(loaded, present)
        write_fix_patches(report, loaded.first, self._results)
        return self._judged(report)

    def without_replay(self, loaded: Plan, present: Present) -> ComparisonReport:
        """Return the answer about the cluster of a written Simulation, which does not run."""
        with self._listener.running(loaded, self._results) as progress:
            self._present = present
            report = self._described(loaded, present, progress)
            return self._with_tried_fixes(loaded, report, progress) if report.is_complete else report

    def _keep_present(self, prepared: Prepared) -> None:
        """Keep today's state for the short runs, and decide whether the answer without a replay is shown first."""
        from .present import Present

        history = prepared.history
        is_long = history is None or history.end - history.start >= _LONG_REPLAY
        self._shows_present_first = self._listener.shows_early_figures and prepared.change is None and is_long
        with self._listener.loading():
            try:
                self._present = Present.of(prepared, is_kept_long=self._question.replays)
            except InputError:
                # A replay answers without it, and tries no fix.
                if not self._question.replays:
                    raise

    def _runs_of(self, loaded: Plan, present: Present, *, needs_load: bool = True) -> ShortRuns:
        """Return the short runs. The first call decides whether they have the recorded load."""
        if self._short_runs is None:
            folder = self._lock.enter_context(TemporaryDirectory(prefix="stowplan-"))
            self._short_runs = present.short_runs(loaded, folder, self._question.stop, needs_load=needs_load)
        return self._short_runs

    def _described(self, loaded: Plan, present: Present, progress: Progress | None = None) -> ComparisonReport:
        """Return the answer about today. It has a short run only if a finding needs one, or for the details."""
        from stowplan_autoscaling.experiment.today.short_run import Suspects
        from stowplan_autoscaling.experiment.without_replay import describe_cluster, running_sentence

        question, suspects = self._question, Suspects(loaded.first)
        is_detailed = question.tries_small_edits or bool(question.only)
        # The fixes for the findings of a replay are tried on the same runs.
        runs = self._runs_of(loaded, present, needs_load=is_detailed or question.replays or suspects.need_load)
        if not (is_detailed or suspects.need_run):
            return describe_cluster(loaded, suspects, None, present.capacities)
        if progress is not None:
            progress.step(running_sentence(loaded.first, suspects), 0)
        return describe_cluster(loaded, suspects, runs, present.capacities)

    def _with_tried_fixes(self, loaded: Plan, report: ComparisonReport, progress: Progress) -> ComparisonReport:
        from stowplan_autoscaling.experiment.fixes.trials import with_tried_fixes
        from stowplan_autoscaling.experiment.wording.finding_order import without_small_edits

        if self._present is None:
            return report
        if not self._question.tries_small_edits:
            report = without_small_edits(report)
        return with_tried_fixes(report, self._runs_of(loaded, self._present), progress)

    def _with_predictions(self, answer: Answer, proposed: ProposedChange) -> Answer:
        if answer.report.is_complete:
            proposed.record_predictions(answer.report, self._results)
            if folder := proposed.write_undo(answer.report, self._results):
                self._listener.wrote_undo(folder)
        if proposed.route_arguments:
            self._listener.needs_scheduler_name(proposed.route_arguments)
        return answer

    def _of_narrow(self, prepared: Prepared) -> ComparisonReport | None:
        """Return the answer of the small run of a Simulation in which only some namespaces have a load, or None."""
        try:
            loaded = self.loaded(prepared.source)
        except InputError:
            # If the whole cluster has this flaw too, it is reported with the files that the user can look at.
            return None
        self._write_patches()
        return self._before_replay(loaded, self._executor(), prepared.namespaces)

    def _write_patches(self) -> None:
        from stowplan_autoscaling.edits.folders import PATCHES_FOLDER

        proposed, self._unwritten = self._unwritten, None
        if proposed is not None:
            proposed.write_patches(self._results)
            if proposed.has_patches:
                self._listener.wrote_patches(str(Path(self._results, PATCHES_FOLDER)))

    def _simulated(self, written: _Written) -> Answer:
        try:
            report = self._compared(written.source)
            if not report.is_complete:
                return self._judged(report)
            self._early = None
            if written.decided is not None:
                report = concluded(with_figures(written.decided, report))
                write_comparison(report, self._results)
            return self._judged(report, self._drilled(written.source))
        except InputError as error:
            raise error.naming(written.originals) from None

    def _executor(self) -> Executor:
        from stowplan_autoscaling.experiment import LocalExecutor

        return LocalExecutor(None) if self._question.executor is None else self._question.executor()

    def loaded(self, source: str) -> Plan:
        """Return the plan of a Simulation, with the question's options."""
        from stowplan_autoscaling.experiment import plan_of
        from stowplan_autoscaling.experiment.plan import MOST_SEEDS

        question = self._question
        with self._listener.loading():
            loaded = plan_of(
                source,
                seeds=question.seeds,
                seed=question.seed,
                duration=question.duration,
                third_party=question.third_party,
                extenders=question.extenders,
                by=question.by,
                only=question.only,
                most_seeds=0 if question.needs_more_seeds else question.seeds or MOST_SEEDS,
            )
        if question.quick and not question.always_rehearses:
            loaded = replace(loaded, release_rehearsals="none")
        if question.check_plan is not None:
            question.check_plan(loaded)
        return loaded

    def _compared(self, source: str) -> ComparisonReport:
        from stowplan_autoscaling.experiment.plan import MOST_SEEDS

        question, loaded, executor = self._question, self.loaded(source), self._executor()
        self._results = self._results or f"{loaded.name}-comparison"
        self._write_patches()
        is_shown = self._listener.shows_early_figures and self._proposed is not None and len(loaded.loaded) > 1
        is_tried = bool(self._why_whole) or self._early is not None
        if self._present is not None and self._shows_present_first and not loaded.first.spec.has_manifests_alone:
            self._show_cluster(loaded, self._present)
        if (question.quick or is_shown) and not is_tried and (report := self._before_replay(loaded, executor)):
            return report
        while True:
            with self._listener.running(loaded, self._results) as progress:
                report = self._run(loaded, executor, progress)
            can_grow = replace(loaded, most_seeds=MOST_SEEDS).can_grow
            if question.quick:
                report = msgspec.structs.replace(report, scope=Scope(reason=self._why_whole))
                write_comparison(report, self._results)
            if question.needs_more_seeds is None or not can_grow or not question.needs_more_seeds(report):
                return report
            loaded = loaded.with_another_seed()

    def _before_replay(
        self, loaded: Plan, executor: Executor, namespaces: Collection[str] = ()
    ) -> ComparisonReport | None:
        """Return the answer if the question ends without the whole cluster. Otherwise show what is known so far."""
        from .first_answer import first_answer

        question, is_shown = self._question, self._listener.shows_early_figures
        with self._listener.running(loaded, self._results) as progress:
            self._lock.enter_context(claimed(self._results))
            report, self._why_whole = first_answer(
                question, loaded, self._results, executor, progress, namespaces, is_shown=is_shown
            )
            if report is not None and not report.is_complete:
                write_comparison(report, self._results)
                return report
            if question.quick and not self._why_whole:
                return report
            if question.quick and is_shown and not question.stop():
                self._listener.note(f"the whole cluster runs, because {self._why_whole}")
            if report is not None and is_shown:
                scope = msgspec.structs.replace(report.scope, reason=self._why_whole)
                self._show_early(msgspec.structs.replace(report, scope=scope), self._replay_seconds(loaded))
        return None

    def _show_review(self, steps: Steps, report: ComparisonReport) -> None:
        """Show the answer of the review, before the history is read."""
        from stowplan_autoscaling.experiment.plan import FIRST_SEEDS

        from .first_answer import replay_seconds

        self._write_patches()
        runs = len(report.candidates) * (self._question.seeds or FIRST_SEEDS)
        self._show_early(report, replay_seconds(*steps.replay_size(), runs, self._executor()))

    def _show_cluster(self, loaded: Plan, present: Present) -> None:
        """Show the answer without a replay. If its run fails, the replay says why."""
        from stowplan_autoscaling.experiment.executors.runner import RunFailedError
        from stowplan_autoscaling.experiment.fixes.patches import write_fix_patches

        with self._listener.running(loaded, self._results) as progress, suppress(RunFailedError, InputError):
            progress.step("describing the cluster", 0)
            report = self._described(loaded, present, progress)
            if report.is_complete:
                report = self._with_tried_fixes(loaded, report, progress)
                write_fix_patches(report, loaded.first, self._results)
                self._show_early(report, self._replay_seconds(loaded))

    def _replay_seconds(self, loaded: Plan) -> float:
        from stowplan_autoscaling.experiment.executors.runner import Runner

        from .first_answer import replay_seconds

        runs = Runner(self._results, loaded.load, self._question.stop).missing(loaded.runs)
        pods, window = len(loaded.first.of("Pod")), loaded.first.spec.duration / 1e9
        return replay_seconds(pods, window, len(runs), self._executor())

    def _show_early(self, report: ComparisonReport, replay_seconds: float) -> None:
        """Show an answer as if it were the last, and write the files that it names."""
        if report.scope.reason or not report.scope.is_replayed:
            # The gates need the replay.
            answer = Answer(report=concluded(report), results=self._results)
        else:
            answer = self._with_gates(report)
        if self._proposed is not None:
            self._with_predictions(answer, self._proposed)
        self._early = answer.report
        self._listener.early_answer(answer.report)
        self._listener.replay_follows(replay_seconds)

    def _run(self, loaded: Plan, executor: Executor, progress: Progress) -> ComparisonReport:
        from stowplan_autoscaling.experiment import compare

        from .migration import migration_check

        results, stop = self._results, self._question.stop
        self._lock.enter_context(claimed(results))
        # Only the Simulations of real clusters, which have a recording, get provisional figures.
        is_early = self._listener.shows_early_figures and loaded.first.spec.recording is not None
        return compare(
            loaded, results, executor, stop=stop, listener=progress, early=self._listener.note if is_early else None,
            more_rulings=migration_check(loaded, results, executor, stop),
            try_fixes=lambda report: self._with_tried_fixes(loaded, report, progress),
        )  # fmt: skip

    def _drilled(self, source: str) -> DrillReport | None:
        """Run the drills one at a time, and so within the limits of this process."""
        question = self._question
        if question.drills is None:
            return None
        from stowplan_autoscaling.drills import Rehearsal
        from stowplan_autoscaling.drills.runs import Runs

        with self._listener.drilling() as progress:
            runs = Runs(
                source=source, results=self._results, third_party=question.third_party, progress=progress,
                memory=question.drill_memory, stop=question.stop,
            )  # fmt: skip
            return Rehearsal(runs, question.drills).run()

    def _judged(self, report: ComparisonReport, drills: DrillReport | None = None) -> Answer:
        """Store the final comparison with its outcomes and with what its gates hold against it, and return both."""
        answer = self._with_gates(report, drills)
        if report.is_complete:
            write_comparison(answer.report, self._results)
        return answer

    def _with_gates(self, report: ComparisonReport, drills: DrillReport | None = None) -> Answer:
        report = concluded(with_drills(report, drills))
        statuses, limit = statuses_of(report), self._question.cost_limit
        if drills is not None:
            statuses += drills.statuses()
        met = tripped(statuses, self._question.fail_on)
        if report.is_complete:
            report = msgspec.structs.replace(report, failed_gate=failed_gate(report, met, limit))
        return Answer(
            report=report,
            results=self._results,
            drills=drills,
            met=met,
            cost_objections=() if limit is None else cost_objections(report, limit.value, is_percent=limit.is_percent),
        )
