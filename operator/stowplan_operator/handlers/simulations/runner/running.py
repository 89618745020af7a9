"""This module runs one request, from the Simulation directory to the outcome with its report."""

from __future__ import annotations

import gzip
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import msgspec

from stowplan_autoscaling.base.text.terms import resource_terms
from stowplan_autoscaling.inputs.errors import FieldError, InputError, ShortHistoryError
from stowplan_autoscaling.inputs.spec.values import parse_duration
from stowplan_autoscaling.questions.drill.result import DrillReport
from stowplan_autoscaling.questions.fitting.output import duration
from stowplan_autoscaling.questions.judge.plan import Plan
from stowplan_autoscaling.questions.plan.comparing import Failures
from stowplan_autoscaling.questions.runs.executors.executor import ExecutorError, Silent, WorkerLostError
from stowplan_autoscaling.questions.runs.executors.runner import Progress, RunFailedError
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport
from stowplan_autoscaling.questions.tune.result import TuningReport
from stowplan_operator.api.connection import ConnectionSettingsError
from stowplan_operator.planning.driver import advised, answered
from stowplan_operator.planning.question import Listener
from stowplan_operator.planning.sources import Report, silent
from stowplan_operator.planning.steps import Prepared
from stowplan_operator.resources.problems import ProfileError
from stowplan_operator.sources.prometheus import PrometheusError
from stowplan_operator.sources.snapshot.listing import SnapshotError
from stowplan_scheduler.plugins.registry import load_third_party

from .drills import with_drills
from .judging import GateRuns, gate_outcome, gate_runs, outcome_of
from .messages import (
    CLUSTER_UNAVAILABLE,
    EXECUTOR_UNAVAILABLE,
    HISTORY_TOO_SHORT,
    INVALID,
    MAX_PATCH_BYTES,
    MAX_REPORT_BYTES,
    PROMETHEUS_UNAVAILABLE,
    RUN_FAILED,
    Outcome,
    Request,
    RunError,
)
from .patches import pack_patches
from .payback import undo_outcome
from .scenario import Scenario


@resource_terms()
def run_request(request: Request, folder: Path, progress: Progress | None = None) -> Outcome:
    """Run a request in `folder`, reusing the runs that an interrupted attempt left. Raises RunError, MemoryError."""
    progress, trial = progress or Silent(), request.trial
    scenario = Scenario(request, folder, load_third_party())
    listener = _Following(request, scenario, progress)
    if scenario.is_review:
        with _run_errors(request, scenario):
            return _review(request, scenario, listener, progress)
    with _run_errors(request, scenario), answered(scenario.question(), listener) as answer:
        if not answer.report.is_complete:
            raise RunError(RUN_FAILED, "not all runs were finished")
        undo = answer.report.review.undo if answer.report.review else None
        if trial is None and undo is not None:
            outcome = undo_outcome(answer, undo, is_live=request.live is not None)
        elif trial is None:
            outcome = outcome_of(answer, has_change=scenario.has_change, is_live=request.live is not None)
        else:
            assert listener.gate_runs is not None
            outcome = gate_outcome(answer.report, trial, listener.gate_runs, is_live=request.live is not None)
        outcome = with_drills(outcome, answer.drills, is_gate=trial is not None, has_change=scenario.has_change)
        progress.step("writing the report", 0)
        outcome = _with_patches(outcome, answer.results)
        return _with_page(outcome, request.name, answer.report, Path(answer.results), answer.drills)


def _review(request: Request, scenario: Scenario, listener: Listener, progress: Progress) -> Outcome:
    from .review import review_outcome, tuning_options

    options = tuning_options(request)
    with advised(scenario.question(), options, listener) as answer:
        assert answer.cluster is not None
        outcome = _with_patches(review_outcome(answer), answer.results)
        progress.step("writing the report", 0)
        return _with_page(outcome, request.name, answer.cluster, Path(answer.results), None, answer.tuning)


class _Following(Listener):
    """Reports the steps, and keeps what a gate needs of its runs, since the drills need their memory."""

    def __init__(self, request: Request, scenario: Scenario, progress: Progress) -> None:
        self._request, self._scenario, self._progress = request, scenario, progress
        self.gate_runs: GateRuns | None = None

    @contextmanager
    def reading(self) -> Iterator[Report]:
        self._progress.step("loading" if self._request.live is None else "reading the cluster and its history", 0)
        yield silent

    def written(self, written: Prepared) -> None:
        # An attempt that resumes would not know the verdict of the review.
        if written.decided is None:
            self._scenario.mark_written()

    @contextmanager
    def running(self, plan: Plan, results: str) -> Iterator[Progress]:
        self._progress.step("comparing", len(plan.runs))
        yield self._progress
        if (trial := self._request.trial) is not None:
            self.gate_runs = gate_runs(plan, Path(results), trial, is_live=self._request.live is not None)

    @contextmanager
    def searching(self) -> Iterator[Progress]:
        yield self._progress

    @contextmanager
    def drilling(self) -> Iterator[Progress]:
        yield self._progress


@contextmanager
def _run_errors(request: Request, scenario: Scenario) -> Iterator[None]:
    """Turn the errors of a question into RunError."""
    try:
        yield
    except InputError as error:
        if isinstance(error, ShortHistoryError) and _will_have_history(request, error.needed):
            raise _too_short(error, is_review=scenario.is_review) from None
        raise RunError(INVALID, str(scenario.about_resource(error))) from None
    except (FieldError, ProfileError) as error:
        raise RunError(INVALID, str(error)) from None
    except RecursionError:
        raise RunError(INVALID, "spec: nests too deep") from None
    except PrometheusError as error:
        message = f"{error.problem}: {error.chart_advice}" if error.chart_advice else error.problem
        raise RunError(PROMETHEUS_UNAVAILABLE, message) from None
    except (ConnectionSettingsError, SnapshotError) as error:
        raise RunError(CLUSTER_UNAVAILABLE, str(error)) from None
    except Failures as failures:
        raise RunError(RUN_FAILED, failures.lines[0]) from None
    except RunFailedError as error:
        raise RunError(RUN_FAILED, str(error)) from None
    except (ExecutorError, WorkerLostError) as error:
        raise RunError(EXECUTOR_UNAVAILABLE, str(error)) from None


def _too_short(error: ShortHistoryError, *, is_review: bool) -> RunError:
    """Return the error of a run that waits for a new Prometheus to collect history."""
    from stowplan_autoscaling.questions.tune.trials import SHORTEST

    # The fit fails first, and needs less than the review does.
    needed = max(error.needed, SHORTEST) if is_review else error.needed
    amounts = f"Prometheus has {duration(error.found)} so far, and {duration(needed)} are needed"
    return RunError(HISTORY_TOO_SHORT, f"the history is too short: {amounts}")


def _will_have_history(request: Request, seconds: int) -> bool:
    """Return whether waiting can bring this much history. It cannot if spec.duration is shorter."""
    window = request.spec.get("duration")
    return request.live is not None and (window is None or parse_duration(window) >= seconds * 10**9)


def _with_patches(outcome: Outcome, results: str) -> Outcome:
    patches = pack_patches(results)
    if len(patches) <= MAX_PATCH_BYTES:
        return msgspec.structs.replace(outcome, patches=patches)
    warning = f"the patches are not kept: they have more than {MAX_PATCH_BYTES >> 20}Mi compressed"
    return msgspec.structs.replace(outcome, warnings=[warning, *outcome.warnings])


def _with_page(
    outcome: Outcome,
    name: str,
    report: ComparisonReport,
    results: Path,
    drills: DrillReport | None = None,
    advice: TuningReport | None = None,
) -> Outcome:
    from stowplan_autoscaling.questions.report.write import render

    from .page_steps import page_steps

    text = render(report, results, advice, drills, steps=page_steps(name, report, results, advice))
    page = gzip.compress(text.encode(), compresslevel=6, mtime=0)
    if len(page) <= MAX_REPORT_BYTES:
        return msgspec.structs.replace(outcome, report=page)
    warning = f"the report is not kept: it has more than {MAX_REPORT_BYTES >> 20}Mi compressed"
    return msgspec.structs.replace(outcome, warnings=[warning, *outcome.warnings])
