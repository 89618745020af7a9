"""Decide whether the cost of a rebuilt cluster says more than that of the replay."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from statistics import fmean
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import counted, money, share_of
from stowplan_autoscaling.cosim.results.review import REBUILT, RebuiltComparison
from stowplan_autoscaling.questions.runs.storage.comparison import Ruling

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.runs.measuring import Measures

_TOLERANCE: Final = 0.01
"""The judge takes a smaller change of the cost for none in a replay, too."""


def beside_replay(
    rebuilt: RebuiltComparison, before: Sequence[Measures], after: Sequence[Measures]
) -> RebuiltComparison:
    """Return the comparison with `has_other_cost`, given the runs of the baseline and of the candidate."""
    if any(run.transition and run.transition.remaining_nodes for run in after):
        rebuilt = replace(rebuilt, is_replayed=False)
    if rebuilt.is_replayed or rebuilt.after.missing_pods > rebuilt.before.missing_pods:
        return rebuilt
    if rebuilt.share is None:
        return replace(rebuilt, has_other_cost=True)
    metric = "nodeHours" if rebuilt.rise is None else "costPerMonth"
    old, new = (fmean(run.values.get(metric, 0.0) for run in runs) for runs in (before, after))
    replayed = new / old - 1 if old else 0.0
    costs_more = rebuilt.share > max(replayed, 0.0) + _TOLERANCE
    saves_more = rebuilt.share < min(replayed, 0.0) - _TOLERANCE
    return replace(rebuilt, has_other_cost=costs_more or saves_more)


def cost_rulings(comparisons: Iterable[RebuiltComparison]) -> Iterator[Ruling]:
    """Yield a price for each candidate that costs more once pods and nodes are replaced."""
    for rebuilt in comparisons:
        if rebuilt.costs_more:
            yield Ruling(candidate=rebuilt.candidate, kind="price", text=later_cost(rebuilt), check=REBUILT)


def later_cost(rebuilt: RebuiltComparison) -> str:
    """Return what a candidate that costs more needs once pods and nodes are replaced, as a clause after "it"."""
    if rebuilt.rise is None:
        cost = f"needs {counted(rebuilt.after.nodes - rebuilt.before.nodes, 'more node')}"
    else:
        share = "" if rebuilt.share is None else f" ({share_of(rebuilt.share)})"
        about = "about " if rebuilt.is_approximate else ""
        cost = f"costs {about}{money(rebuilt.rise, rebuilt.currency)} a month{share} more"
    return f"{cost} once pods and nodes are replaced"
