"""Compare where pods land with a profile and without it. docs/reference/rules/monthly-cost.md has the rules."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass
from functools import partial
from statistics import fmean, stdev
from typing import Final, NamedTuple

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.releases import Landing, LandingFigure, NodeLoad, Reading

_LEAST_COUNT: Final = 0.5
_LEAST_SHARE: Final = 0.1
_DEVIATIONS: Final = 1.5
_MOST_POOLS: Final = 10


class Compared(NamedTuple):
    """A figure on both sides, and whether it clearly differs."""

    landing: Landing
    is_clear: bool


@dataclass(frozen=True, slots=True)
class _Sides:
    before: Sequence[Reading]
    after: Sequence[Reading]
    seeds: int

    @property
    def nodes(self) -> list[NodeLoad]:
        """Return the nodes of all readings."""
        return [node for reading in (*self.before, *self.after) for node in reading.loads]

    def compare(
        self, figure: LandingFigure, measure: Callable[[Reading], float], floor: float, subject: str = ""
    ) -> Compared:
        """Return the means of a figure. A clear difference is at least `floor`: in each seed, or beyond the noise."""
        old, new = list(map(measure, self.before)), list(map(measure, self.after))
        landing = Landing(figure=figure, subject=subject, before=rounded(fmean(old)), after=rounded(fmean(new)))
        least = max(floor, _DEVIATIONS * (stdev(old) + stdev(new)))
        # The readings of one seed follow each other.
        rises = [rounded(fmean(of_seed)) for of_seed in np.split(np.subtract(new, old), self.seeds)]
        is_in_each_seed = min(rises) >= floor or max(rises) <= -floor
        return Compared(landing, is_in_each_seed or rounded(abs(landing.rise)) >= rounded(least))


def compare_landings(before: Sequence[Reading], after: Sequence[Reading], seeds: int) -> list[Compared]:
    """Return the figures that apply to the cluster, in the order in which an answer shows them."""
    sides = _Sides(before, after, seeds)
    if not any(node.released for node in sides.nodes):
        return []
    counts = sorted(_counts(sides), key=lambda row: -abs(row.landing.rise))
    shares = list(_shares(sides))
    # The label may be that of a pool, or of spot nodes.
    told = {(row.landing.before, row.landing.after) for row in shares}
    of_label = [row for row in _label_shares(sides) if (row.landing.before, row.landing.after) not in told]
    return [*counts, *of_label, *shares, *_room(sides, "memory"), *_room(sides, "cpu")]


def _counts(sides: _Sides) -> Iterator[Compared]:
    yield from _replicas(sides, "replicas-on-node", lambda reading: reading.most_on_node)
    yield from _replicas(sides, "replicas-in-zone", lambda reading: reading.most_in_zone)
    if any(node.allocatable["gpu"] for node in sides.nodes):
        yield sides.compare("free-gpu-nodes", _free_gpu_nodes, _LEAST_COUNT)


def _free_gpu_nodes(reading: Reading) -> int:
    return sum(node.allocatable["gpu"] > 0 and not node.requested["gpu"] for node in reading.loads)


def _replicas(sides: _Sides, figure: LandingFigure, most: Callable[[Reading], Mapping[str, int]]) -> Iterator[Compared]:
    """Yield the workload that changes most. The test is of the sum, since one of many workloads differs by chance."""
    names = sorted(set.intersection(*(set(most(reading)) for reading in (*sides.before, *sides.after))))
    if not names:
        return
    total = sides.compare(figure, lambda reading: sum(most(reading)[name] for name in names), _LEAST_COUNT)
    workloads = []
    for name in names:
        old, new = (fmean(most(reading)[name] for reading in side) for side in (sides.before, sides.after))
        workloads.append(replace(total.landing, subject=name, before=rounded(old), after=rounded(new)))
    furthest = max if total.landing.rise >= 0 else min
    yield Compared(furthest(workloads, key=lambda workload: workload.rise), total.is_clear)


def _shares(sides: _Sides) -> Iterator[Compared]:
    hosts = [node for node in sides.nodes if node.released]
    if len({node.is_spot for node in hosts}) > 1:
        yield sides.compare("spot-share", _spot_share, _LEAST_SHARE)
    pools = sorted({node.pool for node in hosts})
    rows = [sides.compare("pool-share", partial(_pool_share, pool), _LEAST_SHARE, pool) for pool in pools if pool]
    if len(pools) == 2:
        # One pool loses what the other gains.
        yield max(rows, key=lambda row: row.landing.rise)
    elif len(pools) > 2:
        yield from sorted(rows, key=lambda row: (not row.is_clear, -abs(row.landing.rise)))[:_MOST_POOLS]


def _label_shares(sides: _Sides) -> Iterator[Compared]:
    """Yield the label of an addedAffinity whose share of the pods changes most."""
    labels = sorted({label for node in sides.nodes if node.released for label in node.labels})
    if rows := [sides.compare("label-share", partial(_label_share, label), _LEAST_SHARE, label) for label in labels]:
        yield max(rows, key=lambda row: (row.is_clear, round(abs(row.landing.rise), 3), row.landing.rise))


def _label_share(label: str, reading: Reading) -> float:
    return _share_of_pods(reading, lambda node: label in node.labels)


def _spot_share(reading: Reading) -> float:
    return _share_of_pods(reading, lambda node: node.is_spot)


def _pool_share(pool: str, reading: Reading) -> float:
    return _share_of_pods(reading, lambda node: node.pool == pool)


def _share_of_pods(reading: Reading, is_counted: Callable[[NodeLoad], bool]) -> float:
    pods = sum(node.released for node in reading.loads)
    return sum(node.released for node in reading.loads if is_counted(node)) / max(pods, 1)


def _room(sides: _Sides, resource: str) -> Iterator[Compared]:
    # A node that never holds a released pod, such as the control plane's, would hide the fullest or the emptiest one.
    sizes = {node.name: node.allocatable[resource] for node in sides.nodes if node.released}

    def hosts(reading: Reading) -> list[NodeLoad]:
        return [node for node in reading.loads if node.name in sizes and node.allocatable[resource]]

    def fullest(reading: Reading) -> float:
        return max((node.requested[resource] / node.allocatable[resource] for node in hosts(reading)), default=0)

    def most_free(reading: Reading) -> float:
        return max((node.allocatable[resource] - node.requested[resource] for node in hosts(reading)), default=0)

    if largest := max(sizes.values()):
        yield sides.compare("fullest-node", fullest, _LEAST_SHARE, resource)
        yield sides.compare("most-free", most_free, _LEAST_SHARE * largest, resource)
