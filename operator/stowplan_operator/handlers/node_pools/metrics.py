"""Metrics of node pools."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator, Mapping
from typing import Final

from prometheus_client import CollectorRegistry, Histogram
from prometheus_client.core import CounterMetricFamily, GaugeMetricFamily, Metric
from prometheus_client.registry import Collector

from stowplan_operator.handlers.node_pools.engine import report as words
from stowplan_operator.handlers.node_pools.engine.report import Figures, PoolEvent, PoolReport

_GAUGES: Final[tuple[tuple[str, str, str, Callable[[Figures], Mapping[str, float]]], ...]] = (
    (
        "nodes",
        "Nodes of a pool by state.",
        "state",
        lambda each: {"ready": each.ready, "starting": each.starting, "leaving": each.leaving},
    ),
    ("desired_nodes", "The size that a pool has requested, or recommends.", "", lambda each: {"": each.desired}),
    ("max_nodes", "The size that a pool's max and limits allow.", "", lambda each: {"": each.most}),
    ("pending_pods", "Unschedulable pods that would fit on a new node of a pool.", "", lambda each: {"": each.pending}),
    ("cost_per_hour", "Price of the nodes of a pool.", "", lambda each: {"": each.cost}),
    (
        "recommended_nodes",
        "Nodes that a pool in mode Recommend would add or remove.",
        "action",
        lambda each: {"add": each.add, "remove": len(each.remove)},
    ),
    ("recommended_savings_per_hour", "What the recommendation would save.", "", lambda each: {"": each.savings}),
)
"""Name, help, extra label, and the values by that label."""

_COUNTERS: Final = (
    ("scaled_nodes", "Nodes that a pool has added or removed.", words.SCALED_UP, words.SCALED_DOWN),
    ("failures", "Scale-ups and scale-downs that failed.", words.SCALE_UP_FAILED, words.SCALE_DOWN_FAILED),
)


class PoolMetrics(Collector):
    """Series exist for the pools of the last scan, so they go with their pool and with the leadership."""

    def __init__(self, registry: CollectorRegistry) -> None:
        self._reports: Mapping[str, PoolReport] = {}
        self._counts: dict[str, Counter[str]] = {}
        self.seconds = Histogram(
            "stowplan_pool_scan_duration_seconds", "Time for one scan of all pools.", registry=registry
        )
        registry.register(self)

    def show(self, reports: Mapping[str, PoolReport]) -> None:
        """These are the pools now, by UID."""
        self._reports = reports
        self._counts = {uid: self._counts.get(uid, Counter()) for uid in reports}

    def count(self, event: PoolEvent) -> None:
        """Count what a pool did."""
        self._counts.setdefault(event.uid, Counter())[event.reason] += event.nodes

    def collect(self) -> Iterator[Metric]:
        """A pool that does not run has no gauges but its info."""
        info = GaugeMetricFamily("stowplan_pool_info", "1, with the mode of a pool.", labels=("pool", "mode"))
        for report in self._reports.values():
            info.add_metric((report.name, report.mode), 1)
        yield info
        for name, text, label, values in _GAUGES:
            gauge = GaugeMetricFamily(f"stowplan_pool_{name}", text, labels=("pool", label) if label else ("pool",))
            for report in self._reports.values():
                for key, value in values(report.figures).items() if report.figures else ():
                    gauge.add_metric((report.name, key) if label else (report.name,), value)
            yield gauge
        for name, text, up, down in _COUNTERS:
            counter = CounterMetricFamily(f"stowplan_pool_{name}", text, labels=("pool", "direction"))
            for uid, report in self._reports.items():
                counter.add_metric((report.name, "up"), self._counts[uid][up])
                counter.add_metric((report.name, "down"), self._counts[uid][down])
            yield counter
