"""Decide whether a change clearly moves the wait for new replicas. That changes no verdict."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from statistics import fmean, stdev
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.inputs.spec.measures import NOTABLE_WAIT
from stowplan_autoscaling.questions.runs.measures.scale_ups import ScaleUps, added_up
from stowplan_autoscaling.questions.runs.storage.comparison import ReplicaWait, WaitEffect

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.runs.measuring import Measures

_FEWEST_PODS: Final = 3
_FACTOR: Final = 1.5
_NODE_FACTOR: Final = 3
"""Chance decides how long a node boots and which workload gets the free room, and that alone gave a factor of 2.7."""
_MANY_PRESENT: Final = 1 - 1 / _FACTOR
"""If this share of the replicas already runs, that alone moves the wait, however long the nodes take."""
_MOST_OF_IT: Final = 0.8
"""One workload is named only if it has this share of the difference. Otherwise chance would choose it."""


class _Sides(NamedTuple):
    """The scale-ups of each seed, without a change and with it."""

    before: list[ScaleUps]
    after: list[ScaleUps]

    @property
    def added_seconds(self) -> float:
        return added_up(self.after).seconds - added_up(self.before).seconds


def wait_effect(
    before: Sequence[Measures], after: Sequence[Measures], changed: Collection[str], *, has_nodes: bool = True
) -> WaitEffect | None:
    """Return the wait of the changed workloads, or that of all if only theirs clearly moves.

    The runs are paired by seed. They tell the wait for a node only if they had the cluster's nodes.
    """
    names = sorted({name for run in (*before, *after) for name in run.scale_ups})
    sides = {name: own for name in names if (own := _sides_of(name, before, after, has_nodes=has_nodes))}
    of_changed = {name: own for name, own in sides.items() if name in changed}
    for group in filter(None, (of_changed, sides)):
        effect = _effect_of(group, has_nodes=has_nodes)
        if not effect.is_clear:
            continue
        whole = sum(own.added_seconds for own in group.values())
        share, name = max((own.added_seconds / whole, name) for name, own in group.items())
        of_one = _effect_of({name: group[name]}, has_nodes=has_nodes)
        return of_one if share >= _MOST_OF_IT and of_one.is_clear else effect
    return _effect_of(of_changed or sides, has_nodes=has_nodes) if sides else None


def _sides_of(name: str, before: Sequence[Measures], after: Sequence[Measures], *, has_nodes: bool) -> _Sides | None:
    """Return a workload's scale-ups, or None if a side lacks its autoscaler or has no replica to measure."""
    if any(name not in run.scale_ups for run in (*before, *after)):
        return None

    def scale_ups(runs: Sequence[Measures]) -> list[ScaleUps]:
        seeds = [run.scale_ups[name] for run in runs]
        return seeds if has_nodes else _without_nodes(seeds)

    def replicas(runs: Sequence[Measures]) -> float:
        return sum(run.footprints[name].pods for run in runs if name in run.footprints)

    old, new = scale_ups(before), scale_ups(after)
    if replicas(after) > replicas(before):
        new = _with_present_replicas(new, old)
    else:
        old = _with_present_replicas(old, new)
    return _Sides(old, new) if added_up(old).pods and added_up(new).pods else None


def _without_nodes(seeds: Sequence[ScaleUps]) -> list[ScaleUps]:
    return [replace(seed, node=0.0) for seed in seeds]


def _with_present_replicas(larger: Sequence[ScaleUps], smaller: Sequence[ScaleUps]) -> list[ScaleUps]:
    """Count the replicas that only the smaller side had to add. On the larger side, they waited no time."""
    seeds = []
    for own, other in zip(larger, smaller, strict=True):
        present = max(other.pods - own.pods, 0)
        seeds.append(replace(own, pods=own.pods + present, present=present))
    return seeds


def _effect_of(group: dict[str, _Sides], *, has_nodes: bool) -> WaitEffect:
    old = [added_up(of_seed) for of_seed in zip(*(sides.before for sides in group.values()), strict=True)]
    new = [added_up(of_seed) for of_seed in zip(*(sides.after for sides in group.values()), strict=True)]
    before, after = _mean_wait(old, has_nodes=has_nodes), _mean_wait(new, has_nodes=has_nodes)
    shorter, longer = sorted((before, after), key=lambda wait: wait.total)
    stage = max(longer.stages, key=lambda stage: longer.stages[stage] - shorter.stages[stage])
    of_shorter, of_longer = (old, new) if shorter is before else (new, old)
    is_clear = _is_clearly_longer(of_longer, of_shorter)
    may_be_chance = stage == "node" and shorter.present_share - longer.present_share < _MANY_PRESENT
    if may_be_chance and longer.stages[stage] < _NODE_FACTOR * shorter.stages[stage]:
        is_clear = is_clear and _is_clearly_longer(_without_nodes(of_longer), _without_nodes(of_shorter))
    return WaitEffect(workloads=tuple(group), before=before, after=after, stage=stage, is_clear=is_clear)


def _mean_wait(seeds: Sequence[ScaleUps], *, has_nodes: bool) -> ReplicaWait:
    whole = added_up(seeds)
    return ReplicaWait(
        total=round(whole.seconds / whole.pods, 1),
        autoscaler=round(whole.autoscaler / whole.pods, 1),
        node=round(whole.node / whole.pods, 1) if has_nodes else None,
        start=round(whole.start / whole.pods, 1),
        present_share=round(whole.present / whole.pods, 2),
    )


def _is_clearly_longer(longer: Sequence[ScaleUps], shorter: Sequence[ScaleUps]) -> bool:
    if any(seed.pods < _FEWEST_PODS for seed in (*longer, *shorter)):
        return False
    # A side that does without the replicas has not shortened their wait.
    if added_up(shorter).missing_seconds > added_up(longer).missing_seconds:
        return False
    high = [seed.seconds / seed.pods for seed in longer]
    low = [seed.seconds / seed.pods for seed in shorter]
    deviations = stdev(high) + stdev(low) if len(high) > 1 else 0.0
    if fmean(high) - fmean(low) < max(NOTABLE_WAIT, _FACTOR * deviations):
        return False
    return fmean(high) >= _FACTOR * fmean(low) and added_up(longer).seconds >= _FACTOR * added_up(shorter).seconds
