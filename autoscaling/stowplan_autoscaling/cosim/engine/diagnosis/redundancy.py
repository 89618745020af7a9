"""Measure for how much of a run each workload would not survive the loss of one node, or of one zone."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field

from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.report import LossRisk


@dataclass(slots=True)
class _Stopwatch:
    """The seconds for which a condition has held."""

    seconds: float = 0.0
    since: float | None = None

    def set(self, now: float, *, holds: bool) -> None:
        if self.since is not None:
            self.seconds += now - self.since
        self.since = now if holds else None


@dataclass(slots=True)
class _Spread:
    """A workload's serving pods by place, the time it was up, and the parts of that time in which it was at risk."""

    nodes: Counter[str] = field(default_factory=Counter)
    zones: Counter[str] = field(default_factory=Counter)
    up: _Stopwatch = field(default_factory=_Stopwatch)
    node_risk: _Stopwatch = field(default_factory=_Stopwatch)
    zone_risk: _Stopwatch = field(default_factory=_Stopwatch)


class Redundancy:
    """Where the serving pods of each workload are. `zones` has the zone of every node that ever existed."""

    def __init__(self) -> None:
        self.zones: dict[str, str] = {}
        self._spreads: dict[str, _Spread] = defaultdict(_Spread)

    def count(self, workload: str, node: str, step: int) -> None:
        """Add a serving pod, or remove one with a negative step."""
        spread = self._spreads[workload]
        spread.nodes[node] += step
        spread.zones[self.zones.get(node, "")] += step
        if not spread.nodes[node]:
            del spread.nodes[node]

    def check(self, workload: str, peers: Sequence[str], needed: int, now: float) -> None:
        """Note whether a workload is at risk from now on. It needs so many pods, together with any `peers`."""
        spread = self._spreads[workload]
        nodes, zones = spread.nodes, spread.zones
        if peers:
            nodes = sum((self._spreads[name].nodes for name in peers), Counter[str]())
            zones = sum((self._spreads[name].zones for name in peers), Counter[str]())
        spare = zones.total() - needed
        is_up = needed > 0 and spare >= 0
        spread.up.set(now, holds=is_up)
        spread.node_risk.set(now, holds=is_up and max(nodes.values()) > spare)
        spread.zone_risk.set(now, holds=is_up and max(zones.values()) > spare)

    def finish(self, now: float) -> Iterator[tuple[str, LossRisk]]:
        """Yield the risk of each workload that was ever up."""
        for name, spread in self._spreads.items():
            for watch in (spread.up, spread.node_risk, spread.zone_risk):
                watch.set(now, holds=False)
            if up := spread.up.seconds:
                node, zone = spread.node_risk.seconds / up, spread.zone_risk.seconds / up
                yield name, LossRisk(node=rounded(node), zone=rounded(zone))
