"""Metrics of runs, gates and rollouts. All but the counts of runs are read from status when somebody scrapes."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Final

from prometheus_client import CollectorRegistry, Counter, Gauge
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector

from stowplan_operator.handlers.names import PROFILE, SIMULATION
from stowplan_operator.handlers.objects import Objects
from stowplan_operator.handlers.observed import integer, mapping
from stowplan_operator.simulations.messages import FAILED, PASSED, REASONS

from .gate import WAITING
from .runs import numbers_of

_FIGURES: Final = (
    ("nodes", "stowplan_rollout_nodes", "Mean number of nodes"),
    (
        "pendingSeconds",
        "stowplan_rollout_pending_seconds",
        "95th percentile of the time that new pods waited for a node",
    ),
    ("costPerHour", "stowplan_rollout_cost_per_hour", "Mean cost of the nodes per hour"),
)


class SimulationMetrics(Collector):
    """Registers itself."""

    def __init__(self, registry: CollectorRegistry, objects: Objects) -> None:
        self._objects = objects
        self.runs = Counter(
            "stowplan_simulation_runs", "Finished runs, by owner and reason.", ["kind", "reason"], registry=registry
        )
        for kind in (SIMULATION, PROFILE):
            for reason in REASONS:
                self.runs.labels(kind, reason)
        self.running = Gauge("stowplan_simulations_running", "Runs in progress.", registry=registry)
        self.queued = Gauge("stowplan_simulations_queued", "Runs that wait for a slot.", registry=registry)
        registry.register(self)

    def collect(self) -> Iterator[GaugeMetricFamily]:
        """The families that come from status."""
        backtest = GaugeMetricFamily(
            "stowplan_simulation_backtest_error_ratio", "Largest error of a backtest's totals.", labels=("kind", "name")
        )
        for kind, field in ((SIMULATION, "result"), (PROFILE, "gate")):
            for each in self._objects.of(kind):
                if (percent := mapping(each.status.get(field)).get("backtestErrorPercent")) is not None:
                    backtest.add_metric((kind, each.name), integer(percent) / 100)
        yield backtest
        profiles = self._objects.of(PROFILE)
        gates = GaugeMetricFamily("stowplan_gate_state", "1 for the state of a gate.", labels=("profile", "state"))
        for each in profiles:
            if gate := mapping(each.status.get("gate")):
                state = "Pending" if gate.get("reason") in WAITING else gate.get("verdict") or FAILED
                for name in ("Pending", PASSED, FAILED):
                    gates.add_metric((each.name, name), float(name == state))
        yield gates
        for field, name, text in _FIGURES:
            family = GaugeMetricFamily(name, f"{text} after a gated rollout.", labels=("profile", "source"))
            for each in profiles:
                for source in ("predicted", "observed"):
                    numbers = numbers_of(mapping(each.status.get("prediction")).get(source))
                    if field in numbers:
                        family.add_metric((each.name, source), numbers[field])
            yield family
