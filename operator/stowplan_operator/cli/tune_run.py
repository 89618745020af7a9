"""This module runs `stowplan tune`: it turns the options into a question, shows the progress and prints the answer."""

from __future__ import annotations

import math
import shlex
import sys
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import ExitStack, contextmanager
from dataclasses import fields, replace
from functools import partial
from pathlib import Path
from typing import Any, Final

import click

from stowplan_autoscaling.base.text.blocks import Answer, Paragraph
from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.cosim.results.directory import COMPARISON_FILE
from stowplan_autoscaling.questions.patches.component import Components
from stowplan_autoscaling.questions.patches.folders import PATCHES_FOLDER, UNDO_FOLDER, files_of
from stowplan_autoscaling.questions.patches.repository.values import Merge
from stowplan_autoscaling.questions.runs.executors.executor import ExecutorError, WorkerLostError
from stowplan_autoscaling.questions.runs.executors.runner import Progress, RunFailedError
from stowplan_autoscaling.questions.runs.measures.run_tables import DamagedTableError
from stowplan_autoscaling.questions.tune.answer import answer_of, provisional_answer
from stowplan_autoscaling.questions.tune.containers import csv_of
from stowplan_autoscaling.questions.tune.merge_answer import merge_answer, step_after
from stowplan_autoscaling.questions.tune.result import TuningReport
from stowplan_autoscaling.questions.tune.rules import Budget, Rules
from stowplan_operator.planning.advice import REPORT_PAGE, write_page
from stowplan_operator.planning.driver import advised
from stowplan_operator.planning.question import DEFAULT_LOOKBACK, Listener, Question, TuningOptions

from .application import Failure, reader_may_leave
from .comparison_run import executor_of
from .configurations import third_party_plugins
from .merge_into import checked_targets, log_merge, merge_advice, warn_of_results
from .output.answer import print_answer
from .output.console import StderrBuffer
from .output.documents import print_document
from .output.progress import FASTER_READING, FASTER_REPLAY, Display, Report, progress, say
from .output.report_page import optional_report
from .plan_run import planning_errors
from .printed_commands import PrintedCommands
from .stopping import Stop, stop_on_signals

_FEWEST_STEPS: Final = 4
"""An answer needs today's run, a validation, another one after advice was dropped, and some slack."""


def run_tune(options: Mapping[str, Any], commands: PrintedCommands, *, has_history: bool, has_budget: bool) -> int:
    """Run the command with its parsed options, and return the exit code. The flags tell which options were given."""
    deadline = math.inf if options["trials"] is not None else time.monotonic() + options["budget"] / 1e9
    executor, root = executor_of(options["executor"], options["jobs"]), Path(options["results"])
    quiet, targets = options["quiet"], checked_targets(options, str(root))

    def left() -> float:
        return deadline - time.monotonic()

    with ExitStack() as lock:
        terminal = _Terminal(lock, left if has_budget else lambda: math.inf, quiet=quiet, is_quick=options["quick"])
        question = Question(
            about=partial(commands.inputs, options) if options["file"] is None else options["file"],
            results=str(root),
            third_party=third_party_plugins(),
            seeds=options["seeds"],
            seed=options["seed"],
            quick=options["quick"],
            executor=lambda: executor,
            stop=terminal.is_stopped,
        )
        tuning = TuningOptions(
            rules=Rules(**{field.name: options[field.name] for field in fields(Rules)}),
            budget=Budget(left=left, bounds_only_search=not has_budget),
            lookback=options["lookback"] or (options["history"] if has_history else DEFAULT_LOOKBACK),
            picks_days=not has_history,
            is_window_chosen=options["lookback"] is not None,
        )
        with _errors(root):
            result = lock.enter_context(advised(question, tuning, terminal)).tuning
        if result.status == "unconfirmed" and not terminal.is_stopped() and terminal.display.pace:
            minutes = math.ceil(_FEWEST_STEPS * terminal.display.pace / 60)
            say(f"at this pace a first answer needs about --budget {minutes}m, or a shorter --history", quiet=quiet)
        if targets and terminal.is_stopped():
            say("the search was stopped, so nothing is merged", quiet=quiet)
        merge = None
        try:
            if targets and not terminal.is_stopped():
                with _errors(root):
                    advice = Components(files_of(root / PATCHES_FOLDER), files_of(root / UNDO_FOLDER))
                merge = merge_advice(advice, targets, options.get("save_edited"), result.doubt)
                if not quiet:
                    warn_of_results(merge, [str(root)])
        finally:
            # The advice is worth reading even if it cannot be merged.
            _print(result, merge, options, commands)
            if not options["no_report"]:
                with _errors(root), optional_report(root / REPORT_PAGE):
                    shared = commands.for_page()
                    write_page(result, root, _page_answer(result, merge, options, shared), _plan_options(shared))
    return terminal.stop.exit_code if terminal.is_stopped() else 0


class _Terminal(Listener):
    """Shows each step on standard error. From the search on, and until `lock` ends, a signal only asks to stop."""

    display: Display

    def __init__(self, lock: ExitStack, left: Callable[[], float], *, quiet: bool, is_quick: bool) -> None:
        self._lock, self._left, self._quiet, self._is_quick = lock, left, quiet, is_quick
        self.shows_early_figures = not quiet
        self.stop = Stop()

    def is_stopped(self) -> bool:
        """Return whether a signal has asked the search to stop."""
        return self.stop()

    @contextmanager
    def reading(self) -> Iterator[Report]:
        with progress(quiet=self._quiet, faster=FASTER_READING) as self.display:
            yield self.display

    def warning(self, line: str) -> None:
        say(line, quiet=self._quiet)

    @contextmanager
    def searching(self) -> Iterator[Progress]:
        self.stop = self._lock.enter_context(stop_on_signals())
        with progress(quiet=self._quiet, left=self._left, faster=FASTER_REPLAY) as self.display:
            yield self.display

    def early_advice(self, report: TuningReport) -> None:
        text = StderrBuffer()
        print_answer(provisional_answer(report), text, {})
        self.display.note("so far: this advice is from the recorded usage, and is not checked yet")
        self.display.show(text.getvalue().rstrip())
        if not self._is_quick:
            self.display.note("the whole cluster runs now, and decides. --quick would check this advice without that")


@contextmanager
def _errors(root: Path) -> Iterator[None]:
    """Turn the errors of a search into BadInput and Failure."""
    try:
        with planning_errors(str(root)):
            yield
    except (RunFailedError, WorkerLostError) as error:
        raise Failure(f"{error}; finished runs are kept in {root}, the same command resumes") from None
    except DamagedTableError as error:
        raise Failure(f"{error}; without that directory the same command runs it again") from None
    except ExecutorError as error:
        raise Failure(f"--executor: {error}") from None


def _plan_options(commands: PrintedCommands) -> list[str]:
    return [*commands.source_options("plan"), "--quick"]


def _advice(result: TuningReport, options: Mapping[str, Any], commands: PrintedCommands) -> Answer:
    """Return the advice with the commands that merge it, and that plan what its patches lack."""
    words = ["stowplan", "tune", *commands.source_options("tune"), *options["repeated_options"]]
    if result.is_quick:
        words.append("--quick")
    offers_merge = Path(options["results"], PATCHES_FOLDER).exists() and not options.get("merge_into")
    plan = shlex.join(["stowplan", "plan", *_plan_options(commands)])
    return answer_of(result, shlex.join(words), offers_merge=offers_merge, plan_command=plan)


def _page_answer(
    result: TuningReport, merge: Merge | None, options: Mapping[str, Any], commands: PrintedCommands
) -> Answer:
    """Return the advice for the report, with the step that follows a merge, and the folders of its patches."""
    answer = _advice(result, options, commands)
    blocks = list(answer.blocks)
    if merge is not None:
        blocks.append(step_after(merge))
    patches, undo = (Path(options["results"], folder) for folder in (PATCHES_FOLDER, UNDO_FOLDER))
    if patches.exists():
        blocks.append(Paragraph(f"The patches are in {patches}, and their undo is in {undo}."))
    return replace(answer, blocks=blocks)


def _print(result: TuningReport, merge: Merge | None, options: Mapping[str, Any], commands: PrintedCommands) -> None:
    root = Path(options["results"])
    with reader_may_leave():
        if options["output"] == "table":
            has_patches = (root / PATCHES_FOLDER).exists()
            paths = {"patches": str(root / PATCHES_FOLDER)} if has_patches else {"results": str(root)}
            if (root / COMPARISON_FILE).exists() and not options["no_report"]:
                paths["report"] = str(root / REPORT_PAGE)
            if merge is not None and (has_patches or merge.changed):
                answer = merge_answer(merge, result)
            else:
                answer = _advice(result, options, commands)
            print_answer(answer, sys.stdout, paths, details=options["details"], commands=commands)
        elif options["output"] == "markdown":
            click.echo(markdown(answer_of(result)).encode(), nl=False)
        elif options["output"] == "csv":
            say(result.summary, quiet=options["quiet"])
            click.echo(csv_of(result).encode(), nl=False)
        else:
            print_document(result, options["output"])
    if merge is not None and options["output"] != "table":
        log_merge(merge, details=options["details"], quiet=options["quiet"])
