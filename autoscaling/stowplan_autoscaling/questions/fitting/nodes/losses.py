"""This module finds the nodes that failed or were reclaimed in the window, and the rate of spot interruptions.

No series says why a node disappeared. Taints and Karpenter's counter show it in most cases. Without them, a node that
disappeared with pods on it counts as lost if nothing would have drained it.
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.inputs.ecosystem.clouds import notice_taints
from stowplan_autoscaling.inputs.spec.node_pools import ProviderSpec
from stowplan_autoscaling.inputs.spec.timeline import LoseNode
from stowplan_autoscaling.questions.fitting.history import Floats, History, Signal, largest, on_grid
from stowplan_autoscaling.questions.fitting.output import Output, duration
from stowplan_autoscaling.supply.pools import SPOT

from .counts import USUAL_SCRAPE, RecordedNode, node_ends

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

DEFAULT_SPOT_RATE: Final = 0.01
"""This many interruptions per instance-hour are assumed where none was recorded, and the results say so."""

_UNREACHABLE: Final = "node.kubernetes.io/unreachable"
_GRACE: Final = 50
"""A node is tainted this many seconds after it fails."""
_SHORTEST_DRAIN: Final = 5
"""Karpenter and the Cluster Autoscaler wait this many seconds between the taint and the shutdown of an empty node."""
_FEWEST_DRAINS: Final = 5
_NOTICE: Final = 120
_REMOVAL: Final = 600
"""A node disappears within this many seconds of its interruption notice."""


class NodeLosses:
    """This class finds lost nodes. `changes` has them for the timeline; `spot_nodes` is the peak spot node count."""

    def __init__(self, nodes: Sequence[RecordedNode], history: History, loaded: LoadedSimulation, out: Output) -> None:
        self._history = history
        self._pools = {name: pool for pool in loaded.pools for name in pool.given}
        self._taints: dict[str, dict[str, Floats]] = defaultdict(dict)
        for series in history.of(Signal.NODE_TAINTS):
            self._taints[series.label("node")][series.label("key")] = series.times
        self._seen = largest(history.of(Signal.NODE_LAST_SEEN), "node", "fact")
        self._counts = sum((each.there for each in nodes), np.zeros(len(history.run_times)))
        self._recorded = history.times[~np.isnan(on_grid(history.of(Signal.NODES), history.times))]
        self._drains = self._drain_seconds()
        # If one drain was seen in a single scrape, others may have fallen between two.
        shortest = min(filter(None, self._drains), default=0)
        self._drains_show = shortest > max(history.scrape_interval, USUAL_SCRAPE, history.step)
        counted = list(self._counted(nodes))
        known = {each.pool for each in counted}
        inferred = [loss for node in nodes for loss in self._of(node) if not (loss.spot and loss.pool in known)]
        self.changes = [each for each in (*counted, *inferred) if 0 <= each.at < history.end - history.start]
        spot = sum((each.there for each in nodes if self._is_spot(each)), np.zeros(len(history.run_times)))
        self.spot_nodes = int(spot.max())
        hours = float(spot.mean()) * (history.end - history.start) / 3600
        reclaimed = sum(each.spot for each in self.changes)
        self.spot_rate = reclaimed / hours if reclaimed and hours else DEFAULT_SPOT_RATE
        if self.changes:
            out.warn(
                f"history: a replay of the window loses nodes when the cluster did: {reclaimed} reclaimed as spot, "
                f"{len(self.changes) - reclaimed} failed"
            )

    def _drain_seconds(self) -> list[int]:
        """Return for how long each removed node showed the taint of a drain, which is 0 if no sample has it."""
        found = []
        for node, end in node_ends(self._history).items():
            drains = [times for key, times in self._taints.get(node, {}).items() if key != _UNREACHABLE]
            found.append(self._history.step * max((int((times < end).sum()) for times in drains), default=0))
        return found

    def shutdown_spec(self) -> dict[str, str]:
        """Return spec.provider.shutdown if whole removals took less than its default, which then cannot be right.

        Scrapes fall at random within a removal, so the mean is unbiased even if most removals were missed.
        """
        if self._drains_show or np.count_nonzero(self._drains) < _FEWEST_DRAINS:
            return {}
        longest = float(np.mean(self._drains)) - _SHORTEST_DRAIN
        return {"shutdown": duration(round(longest))} if longest < ProviderSpec().shutdown / 1e9 else {}

    def _is_spot(self, node: RecordedNode) -> bool:
        pool = self._pools.get(node.like)
        return pool is not None and pool.given[node.like][1].capacity_type == SPOT

    def _counted(self, nodes: Sequence[RecordedNode]) -> Iterator[LoseNode]:
        """Yield Karpenter's interruptions. Its counter has no series until the first one, and restarts at zero."""
        history = self._history
        went = sum((np.diff(each.there, prepend=0) < 0 for each in nodes), np.zeros(len(history.run_times)))
        for series in history.of(Signal.SPOT_INTERRUPTIONS):
            rises = np.diff(series.values, prepend=series.values[0] if series.times[0] <= history.times[0] else 0)
            rises = np.where(rises < 0, series.values, rises).astype(np.int64)
            # A counter that is first scraped in the window may hold the interruptions of earlier days.
            rises[0] = min(rises[0], max(int(went[abs(history.run_times - series.times[0]) <= _REMOVAL].sum()), 1))
            for time in np.repeat(series.times, np.minimum(rises, int(self._counts.max()))).tolist():
                yield LoseNode(
                    at=time - history.step / 2 - history.start, node="", pool=series.label("nodepool"), spot=True
                )

    def _of(self, node: RecordedNode) -> Iterator[LoseNode]:
        history, taints, pool = self._history, self._taints.get(node.name, {}), self._pools.get(node.like)
        last = self._seen.get((node.name, "node"), history.end)
        slack = history.rate_window + history.step
        has_gone = not node.there[-1]
        drained = min(
            (times[0] for key, times in taints.items() if key != _UNREACHABLE and times[-1] >= last - slack),
            default=np.inf,
        )
        lost: tuple[float, bool] | None = None
        unreachable = taints.get(_UNREACHABLE, np.zeros(0))
        for times in filter(len, np.split(unreachable, np.flatnonzero(np.diff(unreachable) > slack) + 1)):
            begin, end = float(times[0]) - _GRACE, float(times[-1])
            if not has_gone or end < last - slack:
                yield LoseNode(
                    at=begin - history.start, node=node.like, pool=pool.name if pool else "", seconds=end - begin
                )
            elif drained > times[0]:
                lost = begin - _NOTICE * self._is_spot(node), self._is_spot(node)
        if not has_gone:
            return
        is_sudden = False
        if notices := [float(taints[key][0]) for key in notice_taints() if key in taints]:
            lost = min(notices), True
        elif not taints and self._went_with_pods(node, last):
            # Its pods stayed to the end, so nothing in this cluster acted on a notice.
            is_sudden = self._is_spot(node)
            lost = last, self._is_spot(node)
        if lost is None:
            return
        at = max(lost[0] - history.start, 0.0)
        if pool is not None:
            yield LoseNode(at=at, node=node.name, pool=pool.name, spot=lost[1], sudden=is_sudden)
            return
        # The run has today's nodes, so a similar one is down for as long as the replacement took.
        times = history.run_times
        back = times[(times > last + slack) & (self._counts >= np.interp(lost[0], times, self._counts))]
        if len(back):
            yield LoseNode(at=at, node=node.like, seconds=float(back[0]) - lost[0])

    def _went_with_pods(self, node: RecordedNode, last: float) -> bool:
        history, pool = self._history, self._pools.get(node.like)
        # A drain would have shown as a taint, or the pool drains no node that has pods.
        would_show = self._drains_show or (
            pool is not None and pool.spec.disruption.consolidation_policy == "WhenEmpty"
        )
        # A node that disappeared during a gap in the recording may have been drained during the gap.
        is_watched = (
            (self._recorded > last + history.rate_window) & (self._recorded <= last + 2 * history.rate_window)
        ).any()
        return would_show and bool(is_watched) and self._seen.get((node.name, "pods"), 0.0) > last - 20
