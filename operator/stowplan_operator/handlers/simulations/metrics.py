"""This module exports metrics of runs, gates and rollouts. Most are read from status on a scrape."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from typing import Final

from prometheus_client import CollectorRegistry, Counter, Gauge
from prometheus_client.core import GaugeMetricFamily
from prometheus_client.registry import Collector

from stowplan_operator.handlers.names import PROFILE, SIMULATION
from stowplan_operator.handlers.objects import Objects
from stowplan_operator.handlers.observed import entries, integer, mapping, text
from stowplan_operator.handlers.simulations.runner.messages import COMPLETED, FAILED, PASSED, REASONS, ReviewSeries
from stowplan_operator.resources.run_status import APPLIED, OUTCOMES
from stowplan_scheduler.timestamps import NANOSECONDS

from .gate import WAITING
from .last_result import last_result
from .review_metrics import review_families
from .runs import numbers_of, schedule_of, time_of

_DRILL_STATUSES: Final = ("passed", "degraded", "failed", "not applicable", "not evaluated")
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
    """This collector of simulation metrics registers itself with `registry`."""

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
        self.reviews: dict[str, ReviewSeries] = {}
        """The series of the reviews, by UID. They are too many for a status."""
        registry.register(self)

    def collect(self) -> Iterator[GaugeMetricFamily]:
        """Yield the metric families that come from status."""
        backtest = GaugeMetricFamily(
            "stowplan_simulation_backtest_error_ratio", "Largest error of a backtest's totals.", labels=("kind", "name")
        )
        for kind in (SIMULATION, PROFILE):
            for each in self._objects.of(kind):
                result = last_result(each.status) if kind == SIMULATION else mapping(each.status.get("gate"))
                if (percent := result.get("backtestErrorPercent")) is not None:
                    backtest.add_metric((kind, each.name), integer(percent) / 100)
        yield backtest
        yield from self._of_results()
        yield from self._of_answers()
        yield from review_families(self._objects.of(SIMULATION), self.reviews)
        profiles = self._objects.of(PROFILE)
        gates = GaugeMetricFamily("stowplan_gate_state", "1 for the state of a gate.", labels=("profile", "state"))
        for each in profiles:
            if gate := mapping(each.status.get("gate")):
                state = "Pending" if gate.get("reason") in WAITING else gate.get("verdict") or FAILED
                for name in ("Pending", PASSED, FAILED):
                    gates.add_metric((each.name, name), float(name == state))
        yield gates
        for field, name, meaning in _FIGURES:
            family = GaugeMetricFamily(name, f"{meaning} after a gated rollout.", labels=("profile", "source"))
            for each in profiles:
                for source in ("predicted", "observed"):
                    numbers = numbers_of(mapping(each.status.get("prediction")).get(source))
                    if field in numbers:
                        family.add_metric((each.name, source), numbers[field])
            yield family

    def _of_results(self) -> Iterator[GaugeMetricFamily]:
        """Yield what the last completed run of each Simulation found."""
        succeeded = _family("stowplan_simulation_succeeded", "Whether the last run of a scheduled Simulation finished.")
        reviewed = _family("stowplan_review_succeeded", "Whether the last run of a review finished.")
        ended = _family("stowplan_simulation_last_result_timestamp_seconds", "When the last completed run ended.")
        cost = _family("stowplan_simulation_cost_per_hour", "Predicted mean cost of the baseline's nodes per hour.")
        statuses = _family("stowplan_drill_status", "1 for the status of a drill.", "drill", "target", "status")
        headroom = _family("stowplan_drill_headroom_ratio", "Largest multiple of the peak load that is served.")
        upgrade = _family("stowplan_drill_upgrade_seconds", "Predicted length of a node upgrade that ends.")
        for each in self._objects.of(SIMULATION):
            result = mapping(each.status.get("result"))
            if schedule_of(each) and result and result.get("reason") not in WAITING:
                succeeded.add_metric((each.name,), float(result.get("reason") == COMPLETED))
            if "tune" in mapping(each.spec.get("run")) and result and result.get("reason") not in WAITING:
                reviewed.add_metric((each.name,), float(result.get("reason") == COMPLETED))
            result = last_result(each.status)
            if (moment := time_of(result, "completionTime")) is not None:
                ended.add_metric((each.name,), moment // NANOSECONDS)
            if (hourly := numbers_of(result.get("predicted")).get("costPerHour")) is not None:
                cost.add_metric((each.name,), hourly)
            # Alternatives of a change repeat a drill. The worst comes first, and stands for all.
            drills = {(drill.get("kind"), drill.get("target")): drill for drill in entries(result.get("drills"))[::-1]}
            for drill in drills.values():
                for status in _DRILL_STATUSES:
                    labels = each.name, text(drill.get("kind")), text(drill.get("target")), status
                    statuses.add_metric(labels, float(drill.get("status") == status))
                if (factor := numbers_of(drill).get("headroom")) is not None:
                    headroom.add_metric((each.name,), factor)
                if "durationSeconds" in drill:
                    upgrade.add_metric((each.name,), integer(drill["durationSeconds"]))
        yield from (succeeded, reviewed, ended, cost, statuses, headroom, upgrade)

    def _of_answers(self) -> Iterator[GaugeMetricFamily]:
        """Yield the outcomes, savings and findings of the last completed run of each Simulation."""
        outcomes = _family("stowplan_simulation_outcome", "1 for the outcome of a change.", "candidate", "outcome")
        savings = _family("stowplan_simulation_saving_per_month", "Predicted saving of a change.", "candidate", "doubt")
        paybacks = _family("stowplan_simulation_payback_per_month", "Saving of an applied change.", "source")
        counts = _family("stowplan_simulation_findings", "Number of findings.")
        costs = _family("stowplan_simulation_finding_cost_per_month", "Monthly cost of the first findings.", "code")
        for simulation in self._objects.of(SIMULATION):
            result = last_result(simulation.status)
            payback = numbers_of(result.get("payback"))
            if "savingPerMonth" in payback:
                paybacks.add_metric((simulation.name, "replayed"), payback["savingPerMonth"])
            if "predictedSavingPerMonth" in payback:
                paybacks.add_metric((simulation.name, "predicted"), payback["predictedSavingPerMonth"])
            for candidate in entries(result.get("candidates")):
                labels = simulation.name, text(candidate.get("name"))
                for outcome in (*OUTCOMES, APPLIED):
                    outcomes.add_metric((*labels, outcome), float(candidate.get("outcome") == outcome))
                if (saving := numbers_of(candidate).get("savingPerMonth")) is not None and "payback" not in result:
                    doubt = text(candidate.get("savingDoubt"))
                    savings.add_metric((*labels, doubt) if doubt else labels, saving)
            if "findingCount" in result:
                counts.add_metric((simulation.name,), integer(result["findingCount"]))
            by_code: dict[str, float] = defaultdict(float)
            for finding in entries(result.get("findings")):
                if (cost := numbers_of(finding).get("costPerMonth")) is not None:
                    by_code[text(finding.get("code"))] += cost
            for code, total in by_code.items():
                costs.add_metric((simulation.name, code), total)
        yield from (outcomes, savings, paybacks, counts, costs)


def _family(name: str, meaning: str, *labels: str) -> GaugeMetricFamily:
    return GaugeMetricFamily(name, meaning, labels=("simulation", *labels))
