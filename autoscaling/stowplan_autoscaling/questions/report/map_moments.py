"""Choose the moments that the node map shows, and read their maps."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.cosim.results.node_map import NodeMap, read_node_map
from stowplan_autoscaling.cosim.results.records import TABLES, ClusterSample
from stowplan_autoscaling.cosim.results.survey import SurveyedNode
from stowplan_autoscaling.questions.answer.parts import has_manifests_alone
from stowplan_autoscaling.questions.runs.measures.run_maps import maps_of_run, read_checks
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats, Held, number, read_rows, sample_times
from stowplan_autoscaling.questions.runs.measuring import read_measures
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport
from stowplan_scheduler.timestamps import format_time, parse_time

from .harm import Harm, pictured_candidate
from .runs import CandidateRuns, RunFolder

SNAPSHOT: Final = "Snapshot"
PEAK: Final = "Peak"
WORST: Final = "Worst"
_NEAR_AVERAGE: Final = 0.5
"""A difference that is within this share of the average one is typical."""


class Moment(NamedTuple):
    """The maps of one moment by candidate, the baseline first. `when` is a sentence that says which moment it is."""

    title: str
    when: str
    maps: dict[str, NodeMap]
    surveys: dict[str, dict[str, SurveyedNode]]
    """Why each node stays, by candidate and name. A run knows that only at the times of its checks."""


def moments_of(
    comparison: ComparisonReport, folder: Path, runs: Sequence[CandidateRuns], harm: Harm | None
) -> list[Moment]:
    """Return the snapshot, if the answer is about it, and some moments of the baseline and of one candidate."""
    moments = []
    if comparison.nodes and (snapshot := read_node_map(folder)) is not None:
        when, name = "The real nodes and pods, as the snapshot has them.", comparison.baseline
        moments.append(Moment(SNAPSHOT, when, {name: snapshot}, {name: {node.name: node for node in comparison.nodes}}))
    shown = {one.name: one.shown for one in runs if one.shown is not None}
    best = pictured_candidate(comparison)
    # The run of a change whose effect cannot be predicted would pass for a prediction.
    names = [comparison.baseline] if best.is_baseline or best.unknown_metrics else [comparison.baseline, best.name]
    if comparison.scope.is_whole_cluster and all(name in shown for name in names):
        moments += _of_runs(comparison, {name: shown[name] for name in names}, harm)
    return moments


def _of_runs(comparison: ComparisonReport, runs: dict[str, RunFolder], harm: Harm | None) -> list[Moment]:
    """Return nothing for runs that were stored before they described their nodes."""
    nodes = {name: measures.nodes for name, run in runs.items() if (measures := read_measures(str(run.folder)))}
    if not all(nodes.get(name) for name in runs):
        return []
    baseline, *_ = folders = [str(run.folder) for run in runs.values()]
    checks = {name: comparison.real_names.view(read_checks(str(run.folder))) for name, run in runs.items()}
    times = sample_times(baseline)
    is_checked = np.isin(times, list(checks[comparison.baseline]))
    requested = _column(baseline, "cpu_requested").values
    chosen = {
        PEAK: (_middle_of_largest(times, requested, is_checked), "when pods request most CPU"),
        "End": (float(times[-1]), "at the end of the run"),
    }
    pending = _column(folders[-1], "pending").at(times)
    if len(runs) > 1:
        pending -= _column(baseline, "pending").at(times)
        measure, what = ("cost", "cost") if comparison.currency else ("nodes", "number of nodes")
        apart = _column(folders[-1], measure).at(times) - _column(baseline, measure).at(times)
        if apart.any():
            typical = _typical_time(folders, times, apart, is_checked)
            chosen = {"Typical": (typical, f"when the {what} differs roughly as much as on average"), **chosen}
    if harm and harm.excess and len(runs) > 1:
        why = f"when the harm to {harm.workload or 'the cluster'} is greatest"
        chosen[WORST] = _middle_of_largest(times, harm.excess.at(times), is_checked), why
    elif pending.max() > 0:
        why = "when the change adds most Pending pods" if len(runs) > 1 else "when most pods are Pending"
        chosen[WORST] = _middle_of_largest(times, pending, is_checked), why
    for fullest in _fullest_checks(comparison, checks):
        if not any(time in fullest for time, _ in chosen.values()):
            place = np.count_nonzero(times[is_checked] <= fullest[-1])
            chosen[f"Check {place}"] = fullest[-1], "when the cause of a finding keeps most nodes"
    seconds = [time for time, _ in chosen.values()]
    maps = {name: maps_of_run(str(run.folder), nodes[name], seconds) for name, run in runs.items()}
    seeds = " and ".join(dict.fromkeys(str(run.seed) for run in runs.values()))
    caveat = _rebuilt_caveat(comparison, list(runs)[-1])
    moments = []
    for index, (title, (time, why)) in enumerate(chosen.items()):
        clock = format_time(parse_time(comparison.start) + round(time) * 10**9)
        if has_manifests_alone(comparison):
            clock = f"minute {round(time / 60)}"
        when = f"Simulated at {clock}, {why} (seed {seeds}). {caveat}".rstrip()
        surveys = {name: own.get(time, {}) for name, own in checks.items()}
        moments.append(Moment(title, when, {name: own[index] for name, own in maps.items()}, surveys))
    return moments


def _fullest_checks(
    comparison: ComparisonReport, checks: Mapping[str, Mapping[float, Mapping[str, SurveyedNode]]]
) -> Iterator[list[float]]:
    """Yield, for each finding about kept nodes, the checks that found most of them. A snapshot has its own."""
    for candidate in comparison.candidates:
        own = {} if comparison.nodes else checks.get(candidate.name, {})
        for cause in (finding.cause for finding in candidate.findings if finding.code == "node-kept"):
            counts = {time: sum(cause in node.causes for node in survey.values()) for time, survey in own.items()}
            if most := max(counts.values(), default=0):
                yield [time for time, count in counts.items() if count == most]


def _rebuilt_caveat(comparison: ComparisonReport, candidate: str) -> str:
    """Return the sentence for a change that acts only after the run, and whose two maps therefore look the same."""
    rebuilt = comparison.review.rebuilt_of(candidate) if comparison.review else None
    if rebuilt is None or rebuilt.is_replayed:
        return ""
    return "The maps do not show what changes only once pods and nodes are replaced."


def _typical_time(folders: Sequence[str], times: Floats, apart: Floats, is_checked: NDArray[np.bool_]) -> float:
    """Return when the runs differ as on average, among the times with the fewest Pending pods and unready nodes."""
    unrest = np.zeros(len(times))
    for folder in folders:
        pending, nodes, ready = (_column(folder, name).at(times) for name in ("pending", "nodes", "ready"))
        unrest += pending + nodes - ready
    distance = np.abs(apart - apart.mean()).round(6)
    is_near = is_checked & (distance <= _NEAR_AVERAGE * abs(apart.mean()))
    # Only a check says why nodes stay, which is worth more than the very nearest difference.
    fits = is_near if is_near.any() else np.full(len(times), True)
    fits &= unrest == unrest[fits].min()
    return _middle_of_largest(times[fits], -distance[fits], is_checked[fits])


def _column(folder: str, name: str) -> Held:
    rows = read_rows(folder, TABLES[ClusterSample], "seconds", name)
    return Held.of((float(seconds), number(value)) for seconds, value in rows)


def _middle_of_largest(times: Floats, values: Floats, is_checked: NDArray[np.bool_]) -> float:
    """Return a time with the largest value, a check if one has it. At the edge of a plateau, nodes come or go."""
    is_largest = values == values.max()
    largest = times[is_largest & is_checked] if any(is_largest & is_checked) else times[is_largest]
    return float(largest[len(largest) // 2])
