"""Findings over seeds: those with the same code, cause and objects become one, with the range of each number."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping

from msgspec.structs import asdict

from stowplan_autoscaling.cosim.results import report
from stowplan_autoscaling.cosim.results.findings import identity, merged, rank, sentence
from stowplan_autoscaling.questions.runs.measuring import Measures
from stowplan_autoscaling.questions.runs.storage.comparison import Finding


def findings_of(runs: Mapping[int, Measures]) -> tuple[Finding, ...]:
    """The findings of the runs of one candidate, by seed: each once, with its seeds, the costliest first."""
    groups: dict[tuple[str, ...], list[tuple[int, report.Finding]]] = defaultdict(list)
    for seed, run in runs.items():
        for each in run.finding_details:
            groups[identity(each)].append((seed, each))
    found = []
    for group in groups.values():
        one = merged([each for _, each in group])
        found.append(Finding(**asdict(one), text=sentence(one), seeds=tuple(dict.fromkeys(seed for seed, _ in group))))
    return tuple(sorted(found, key=rank))


def explanations_of(runs: Mapping[int, Measures]) -> tuple[Finding, ...]:
    """Return the explanations of a candidate's first run. Their figures add up only within one run."""
    if not runs:
        return ()
    seed = min(runs)
    return tuple(
        Finding(**asdict(explanation), text=explanation.message, seeds=(seed,))
        for explanation in runs[seed].explanations
    )
