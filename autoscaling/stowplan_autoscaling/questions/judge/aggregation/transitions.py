"""Sum up the transitions of a candidate's runs."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from msgspec.structs import asdict, replace

from stowplan_autoscaling.base.text.amounts import counted, money
from stowplan_autoscaling.cosim.results.findings import finding, sentence
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.runs.storage.comparison import Finding

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.transition import Transition
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.questions.runs.executors.cell import Cell
    from stowplan_autoscaling.questions.runs.measuring import Measures

_NOTICEABLE: Final = 0.01


def median_transition(runs: Sequence[Measures]) -> Transition | None:
    """Return the transition of the run with the median monthly cost, with the most later evictions of any run."""
    ordered = sorted(runs, key=lambda run: run.values.get("costPerMonth", 0.0))
    median = ordered[(len(ordered) - 1) // 2].transition if ordered else None
    later: Counter[str] = Counter()
    for run in runs:
        later |= Counter(run.transition.later_evictions if run.transition else {})
    return median and replace(median, later_evictions=dict(sorted(later.items())))


def with_settled_nodes(runs: Mapping[Cell, Measures]) -> Mapping[Cell, Measures]:
    """Return the runs with the metric nodes.settled, if any of them has a transition."""
    if not any(run.transition for run in runs.values()):
        return runs
    return {cell: replace(run, values=run.values | {"nodes.settled": settled_nodes(run)}) for cell, run in runs.items()}


def settled_nodes(run: Measures) -> float:
    """Return the mean number of a run's nodes, after any transition."""
    return run.transition.nodes_after if run.transition else run.values["nodes.mean"]


def transition_gaps(loaded: LoadedSimulation, runs: Sequence[Measures], baseline: Sequence[Measures]) -> Iterator[Gap]:
    """Yield a gap if a candidate's transition gets stuck, or strands pods where no run looks for harm."""
    transition, usual = median_transition(runs), median_transition(baseline)
    if transition is None:
        return
    # Karpenter keeps a drifted node for as long as it must. A provider fails the update, or deletes the pods.
    if transition.remaining_nodes and loaded.spec.supply.cluster_autoscaler is not None:
        reason = f"the old nodes were not all drained, which leaves {some_of(transition.remaining_nodes, 2)}"
        remedy = "check that PodDisruptionBudgets allow an eviction, and that the pods fit on other nodes"
        yield new_gap("transition-unfinished", reason, remedy=remedy)
    elif transition.pending_later > (usual.pending_later if usual else 0):
        reason = f"replacing nodes outlasts the run, and then leaves {counted(transition.pending_later, 'pod')} Pending"
        yield new_gap("transition-unfinished", reason)


def shrinkage(runs: Mapping[int, Measures]) -> list[Finding]:
    """Return a finding if the runs of an unchanged cluster, by seed, settle on cheaper nodes than it has."""
    cheaper = {seed: run for seed, run in runs.items() if run.transition and _is_cheaper(run.transition)}
    transition = median_transition(list(cheaper.values()))
    if transition is None:
        return []
    currency = next(iter(cheaper.values())).currency
    found = finding(
        "cluster-shrinks",
        [],
        before=money(transition.hourly_before * HOURS_PER_MONTH, currency),
        after=money(transition.hourly_after * HOURS_PER_MONTH, currency),
        seconds=transition.seconds,
    )
    return [Finding(**asdict(found), text=sentence(found), seeds=tuple(cheaper))]


def _is_cheaper(transition: Transition) -> bool:
    return transition.seconds > 0 and transition.hourly_after < (1 - _NOTICEABLE) * transition.hourly_before
