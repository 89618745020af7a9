"""This module has the steps of `stowplan tune`: it gets a Simulation, searches it, and writes the answer."""

from __future__ import annotations

import json
import math
import shutil
import time
from collections.abc import Callable, Iterator, Mapping
from contextlib import contextmanager
from dataclasses import asdict, dataclass, field, replace
from functools import partial
from hashlib import sha256
from pathlib import Path
from typing import Any, Final

import msgspec

from stowplan_autoscaling.answers.markdown import markdown
from stowplan_autoscaling.drills.advice import worse_losses
from stowplan_autoscaling.drills.runs import StoppedError
from stowplan_autoscaling.edits.component import Components
from stowplan_autoscaling.edits.folders import PATCHES_FOLDER, UNDO_FOLDER, replace_components
from stowplan_autoscaling.edits.origins import rollouts_of
from stowplan_autoscaling.experiment import ComparisonReport, Executor, LocalExecutor, compare, plan_of
from stowplan_autoscaling.experiment.comparison import COMPARISON_FILE, TABLE_FILE, read_comparison
from stowplan_autoscaling.experiment.directory import claimed
from stowplan_autoscaling.experiment.executor import Silent
from stowplan_autoscaling.experiment.plan import MOST_SEEDS
from stowplan_autoscaling.experiment.runner import Progress
from stowplan_autoscaling.fitting.directory import HEADER, SIMULATION_FILE, claim_directory, write_files
from stowplan_autoscaling.fitting.lookback import lookback_of
from stowplan_autoscaling.fitting.output import timestamp
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.yaml_writer import dumped
from stowplan_autoscaling.loading.load import load_simulation, read_document
from stowplan_autoscaling.loading.manifests import Files
from stowplan_autoscaling.results.folder import replace_file
from stowplan_autoscaling.results.report import report_bytes
from stowplan_autoscaling.spec.candidates import own_changes
from stowplan_autoscaling.tuning import Budget, Rules, Search, Trials, TuningReport, result_of
from stowplan_autoscaling.tuning.answer import answer_of
from stowplan_autoscaling.tuning.changes import TUNED
from stowplan_autoscaling.tuning.component import component_of
from stowplan_autoscaling.tuning.document import relocated
from stowplan_autoscaling.tuning.losses import Loss
from stowplan_autoscaling.tuning.result import TUNING_FILE
from stowplan_autoscaling.tuning.trials import PEAK_FOLDER, TRIALS_FOLDER
from stowplan_autoscaling.tuning.usage import DAY, LOOKBACK_FILE, Lookback
from stowplan_operator.prometheus import PrometheusError
from stowplan_scheduler.plugins.registry import load_third_party

from .predictions import prediction_of
from .sources import DEFAULT_LOOKBACK, Inputs, Report, silent
from .steps import fit_simulation, prepared

REPORT_PAGE: Final = "report.html"

_UNFINISHED: Final = f"{TRIALS_FOLDER}/unfinished"
"""This file holds a digest of the options that the directory's data was read with, until its search is finished."""
_SEEDS: Final = 3
_FOR_WRITING: Final = 0.1
"""The search leaves this share of its time for the comparison, the patches and the report."""


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class Tuning:
    """A Tuning says what to tune: the cluster of `inputs`, or the Simulation in `file`.

    Containers are sized from the last `lookback` seconds. With `picks_days`, a typical day and the most demanding one
    are replayed, and otherwise the history of `inputs`. No more than the lookback is replayed. `seeds` and `seed`
    replace those of the Simulation.
    """

    inputs: Inputs = field(default_factory=Inputs)
    file: str | None = None
    lookback: int = DEFAULT_LOOKBACK
    picks_days: bool = True
    rules: Rules = field(default_factory=Rules)
    seeds: int | None = None
    seed: int | None = None
    with_report: bool = True


def tune(
    tuning: Tuning,
    results: str,
    *,
    budget: Budget | None = None,
    executor: Executor | None = None,
    progress: Progress | None = None,
    report: Report = silent,
) -> TuningReport:
    """Does what `stowplan tune` does, and returns its answer. Without a `budget` it takes as long as it needs.

    `report` gets the progress of reading, and `progress` that of the search, with the warnings. Raises as `prepared`
    and `compare` do, and RunFailedError.
    """
    progress = progress or Silent()
    with opened(tuning, results, progress.note, report) as document:
        return searched(document, tuning, Path(results), budget or Budget(), executor or LocalExecutor(None), progress)


@contextmanager
def opened(tuning: Tuning, results: str, note: Callable[[str], None], report: Report) -> Iterator[dict[str, Any]]:
    """Yields the Simulation to tune, whose data is in `results`. That stays locked until the block ends."""
    document = None if tuning.file is None else _of_file(tuning.file, results, note)
    with claimed(results):
        claim_directory(results)
        yield document or _of_cluster(tuning, results, note, report)


def _of_file(source: str, results: str, note: Callable[[str], None]) -> dict[str, Any]:
    if Path(source).resolve() == Path(results, SIMULATION_FILE).resolve():
        raise InputError("--results", "", "", f"would replace {source}: name another directory")
    spec = load_simulation(source, third_party=load_third_party()).spec
    baseline = next((each for each in spec.candidates if spec.baseline in {"", each.name}), None)
    if baseline is not None and (baseline.spec or own_changes(baseline)):
        note(f"warning: {source}: is tuned as it stands, without the changes of its baseline {baseline.name}")
    return relocated(read_document(source, Files(source)), source, results)


def _of_cluster(tuning: Tuning, results: str, note: Callable[[str], None], report: Report) -> dict[str, Any]:
    """Return the cluster's Simulation. An unfinished search resumes with its data, as a cluster keeps changing."""
    inputs, source, marker = tuning.inputs, str(Path(results, SIMULATION_FILE)), Path(results, _UNFINISHED)
    connection = inputs.connection() if inputs.snapshot is None else None
    local = [Path(path) for path in (inputs.snapshot, inputs.prices, inputs.catalog) if path]
    stamps = [path.stat().st_mtime_ns for path in local if path.exists()]
    options = [asdict(inputs), tuning.lookback, tuning.picks_days, connection and connection.server, stamps]
    key = sha256(json.dumps(options, sort_keys=True).encode()).hexdigest().encode()
    age = time.time() - marker.stat().st_mtime if marker.exists() and Path(source).exists() else math.inf
    if age < DAY and marker.read_bytes() == key:
        note(f"resuming with the data of {age / 60:.0f} min ago; remove {marker} to read it again")
    else:
        marker.unlink(missing_ok=True)
        write_files(Path(results), {**_read(tuning, results, report), _UNFINISHED: key})
    document = relocated(read_document(source, Files(source)), source, results)
    # The search that is resumed has written its own seeds into the file.
    return {**document, "spec": {**document["spec"], "seed": 0, "seeds": _SEEDS}}


def _read(tuning: Tuning, results: str, report: Report) -> dict[str, bytes]:
    """Writes the Simulation that is searched, and returns the files of the lookback and of the most demanding day."""
    inputs, sources = tuning.inputs, tuning.inputs.connect()
    report("reading history", 0, 0)
    days = sources.read_days(tuning.lookback, picks=tuning.picks_days)
    end, peak = sources.end, days.peak
    replayed = replace(inputs, end=days.typical, history=min(sources.end - sources.start, tuning.lookback))
    with _naming("typical", days.typical, end), prepared(replayed, results, seeds=_SEEDS, report=report) as day:
        window = day.history.rate_window if day.history else 0
    history = sources.read_long_history(days.first, report, window)
    files = {LOOKBACK_FILE: report_bytes(lookback_of(day.cluster.objects, history, window))}
    if peak is not None:
        sources = replace(day.sources, start=peak - DAY, end=peak)
        with _naming("most demanding", peak, end):
            peak_day = sources.read_history(report, day.cluster.objects)
            fitted = fit_simulation(sources, day.cluster, peak_day, None, day.settings, report)
        files |= {f"{PEAK_FOLDER}/{name}": data for name, data in fitted.items()}
    return files


@contextmanager
def _naming(title: str, day_end: int, end: int) -> Iterator[None]:
    """Name the day in an error about an earlier day's history, because the user did not choose that day."""
    try:
        yield
    except (InputError, PrometheusError) as error:
        if day_end == end or (isinstance(error, InputError) and error.source != "history"):
            raise
        remedy = f"--lookback {(end - day_end) // DAY}d leaves it out"
        text = f"{error} (this is about the {title} day, which ends at {timestamp(day_end)}; {remedy})"
        raise (InputError("", "", "", text) if isinstance(error, InputError) else PrometheusError(text)) from None


def _write_simulation(source: Path, document: Mapping[str, Any]) -> None:
    replace_file(source, HEADER + dumped(document, compact=True))


def searched(
    document: dict[str, Any], tuning: Tuning, root: Path, budget: Budget, executor: Executor, progress: Progress
) -> TuningReport:
    """Searches the Simulation that `opened` gave, and writes the answer into its directory."""
    source, third_party = root / SIMULATION_FILE, load_third_party()
    seeds = {name: number for name, number in (("seeds", tuning.seeds), ("seed", tuning.seed)) if number is not None}
    document = {**document, "spec": {**document["spec"], **seeds}}
    lookback, peak = None, root / PEAK_FOLDER / SIMULATION_FILE
    if tuning.file is None:
        lookback = msgspec.json.decode((root / LOOKBACK_FILE).read_bytes(), type=Lookback)
    else:
        (root / _UNFINISHED).unlink(missing_ok=True)
    _write_simulation(source, document)
    plan = plan_of(str(source), third_party=third_party, most_seeds=tuning.seeds or MOST_SEEDS)
    for warning in plan.first.warnings:
        progress.note(f"warning: {tuning.file or source}: {warning}")
    peak_source = str(peak) if lookback and peak.exists() else None
    trials = Trials(str(source), document, executor, progress, third_party, peak_source, plan.first)
    drill = partial(_losses, source, executor, progress)
    search = Search(trials, plan, tuning.rules, _for_searching(budget), lookback, drill)
    # An earlier answer must not pass for that of a search that fails or finds nothing. Bad input does not remove it.
    _remove_patches(root)
    for name in (TUNING_FILE, COMPARISON_FILE, TABLE_FILE, REPORT_PAGE):
        (root / name).unlink(missing_ok=True)
    search.run()
    result = _write_answer(search, root, executor)
    if tuning.with_report:
        write_page(result, root)
    if not search.unfinished:
        (root / _UNFINISHED).unlink(missing_ok=True)
        trials.prune()
    return result


def _remove_patches(root: Path) -> None:
    """Remove the patches and the undo of an earlier search. Raises InputError if a user has taken them over."""
    if (root / TUNING_FILE).exists() and not (root / UNDO_FOLDER).exists():
        # Version 0.4 wrote no undo, and did not mark its patches as replaceable.
        shutil.rmtree(root / PATCHES_FOLDER, ignore_errors=True)
    replace_components(str(root), {"": Components({}, {})})


def _for_searching(budget: Budget) -> Budget:
    kept = _FOR_WRITING * budget.left()
    return replace(budget, left=lambda: budget.left() - kept) if math.isfinite(kept) else budget


def _losses(
    source: Path, executor: Executor, progress: Progress, document: Mapping[str, Any], stop: Callable[[], bool]
) -> list[Loss] | None:
    """Drill the advice. The search cannot do that itself, because drills are a layer above it."""
    folder, plugins = str(source.with_name(TRIALS_FOLDER)), load_third_party()
    try:
        found = worse_losses(
            str(source),
            folder,
            TUNED,
            document=document,
            executor=executor,
            stop=stop,
            third_party=plugins,
            progress=progress,
        )
    except StoppedError:
        return None
    return [Loss(each.drill, each.workloads) for each in found]


def _write_answer(search: Search, root: Path, executor: Executor) -> TuningReport:
    confirmed = search.confirmed
    changes = search.changes(confirmed.advice) if confirmed else []
    todays = confirmed.todays if confirmed else [search.today] if search.today and search.backtest else []
    search.trials.publish([*todays, *(confirmed.runs if confirmed else ())], search.backtest)
    comparison: ComparisonReport | None = None
    if todays:
        document = search.trials.document_with(changes)
        _write_simulation(root / SIMULATION_FILE, {**document, "spec": {**document["spec"], "seeds": len(todays)}})
        plan = plan_of(search.trials.source, third_party=load_third_party())
        comparison = compare(replace(plan, rehearsed=search.plan.rehearsed), str(root), executor)
    result = msgspec.structs.replace(result_of(search, comparison), rollouts=rollouts_of([search.trials.today]))
    if changes:
        prediction = prediction_of(comparison, TUNED) if comparison else None
        components = component_of(changes, result, search.inventory.objects, prediction)
        components.patches["README.md"] = markdown(answer_of(result)).encode()
        replace_components(str(root), {"": components})
    replace_file(root / TUNING_FILE, report_bytes(result))
    return result


def write_page(result: TuningReport, root: Path) -> None:
    """Write the HTML report of a search, unless it ended before there was a comparison."""
    from stowplan_autoscaling.report import write_report

    if (path := root / COMPARISON_FILE).exists():
        comparison = read_comparison(path.read_bytes())
        write_report(comparison, str(root), str(root / REPORT_PAGE), result)
