"""Find out when the metrics of a query were last scraped, from the `up` series of their exporters or their samples."""

from __future__ import annotations

import math
import re
import time
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import dataclass, field, replace
from itertools import pairwise
from statistics import median_low
from typing import Final

from stowplan_operator.sources.prometheus import PrometheusError, QueryError

from .selectors import Matcher, Selector, selectors_of
from .spec import Expectation

Labels = Mapping[str, str]
Points = Sequence[tuple[float, float]]
Ask = Callable[[str], Sequence[tuple[Labels, Points]]]

_DEFAULT_INTERVAL: Final = 60.0
"""This is Prometheus' default. It is assumed until a target has been scraped twice."""
_SCRAPE_SECONDS: Final = 10.0
"""A sample has the time at which its scrape began, and the scrape may take this long by default."""
_LONGEST_DELAY: Final = 60.0
"""A store may show samples this much later, as with remote write or VictoriaMetrics' latency offset."""
_HISTORY: Final = "10m"
"""This holds two scrapes of any target that instant queries always see, which look back five minutes."""
_ALERTS: Final = frozenset({"ALERTS", "ALERTS_FOR_STATE"})
"""Their job and instance say what an alert is about, and name no exporter."""
_SERVICE_LABELS: Final = ("namespace", "service", "app")
_KUBE_STATE_METRICS: Final = (
    (Matcher("__name__", "=~", "kube_node_info|kube_pod_info|kube_deployment_spec_replicas"),),
    (Matcher("__name__", "=", "up"), Matcher("job", "=~", ".*kube-state-metrics")),
)
"""These find kube-state-metrics by its usual metrics, or by its usual job if it has been down for long."""


@dataclass(slots=True, kw_only=True)
class Freshness:
    """How recent the data of a query is."""

    scraped: float = math.inf
    """The time of the clock at the oldest of the last scrapes. It is -inf while a metric has no data."""
    metric: str = ""
    """The metric of that scrape."""
    cause: str = ""
    """Why that metric gets no new scrape, if that is known."""
    patience: float = 0.0
    """The seconds within which another scrape must come."""
    is_partial: bool = False
    """Whether some exporter has just missed one scrape, so that its series are absent."""
    doubts: list[str] = field(default_factory=list)
    """Why the age of some of the data is not known."""
    selectors: list[Selector] = field(default_factory=list)
    """The selectors that have a working exporter."""
    interval: float = 0.0
    """The longest scrape interval of those exporters."""
    skew: float = math.inf
    """The server's time minus the clock's, if there is such an exporter."""


@dataclass(frozen=True, slots=True, kw_only=True)
class _Target:
    """An exporter that Prometheus scrapes, or did within the last minutes. `scraped` is its last success."""

    job: str
    scraped: float
    interval: float
    skew: float
    patience: float
    has_missed: bool
    is_down: bool
    is_removed: bool
    is_assumed: bool = False
    """The metric has no instance label, so any target of its job may export it."""


class Scrapes:
    """The scrapes behind one expectation. Each look takes three queries for a selector with healthy exporters."""

    def __init__(
        self,
        expectation: Expectation,
        ask: Ask,
        cluster_labels: Collection[str] = (),
        clock: Callable[[], float] = time.monotonic,
    ) -> None:
        self._expectation, self._ask, self._clock = expectation, ask, clock
        self._selectors = selectors_of(expectation.query)
        self._scope = sorted({"job", "cluster", "metrics_path", *cluster_labels})
        self._exporters: dict[Selector, dict[frozenset[tuple[str, str]], Labels]] = {}
        self._required: set[Selector] = set()
        """For these selectors, the removal of the last exporter is an outage, and no scale-down."""
        self._delay = _LONGEST_DELAY
        self._began = clock()
        """An instance is made when its step begins."""

    def __call__(self) -> Freshness:
        """Return how recent the data is now. Raises PrometheusError, also if no exporter of a metric is up."""
        if self._selectors is None:
            return Freshness(doubts=["its query cannot be parsed as standard PromQL"])
        freshness = Freshness()
        for selector in self._selectors:
            try:
                self._add(selector, freshness)
            except QueryError as error:
                freshness.doubts.append(error.problem)
        return freshness

    def _add(self, selector: Selector, freshness: Freshness) -> None:
        metric = selector.name or str(selector)
        is_rule = ":" in selector.name or selector.name in _ALERTS
        targets = [] if is_rule else self._nearest_targets(selector)
        if not targets and self._add_by_samples(selector, freshness):
            return
        if is_rule:
            freshness.doubts.append(f"{metric} comes from a rule, and has no series")
            return
        listed = [target for target in targets if not target.is_removed]
        working = [target for target in listed if not target.is_down]
        if listed and not working:
            raise PrometheusError(f"no exporter of {metric} can be scraped: job {listed[0].job} is down")
        if (targets and _is_cluster_state(selector)) or (working and self._expectation.throughout):
            self._required.add(selector)
        if not working and selector not in self._required:
            freshness.doubts.append(f"no target with an up series exports {metric}")
            return
        if any(target.is_assumed and target.is_down for target in listed):
            freshness.doubts.append(f"{metric} has no instance label, and a target of its job is down")
        has_data = any(not target.has_missed for target in working)
        scraped = min(target.scraped for target in working) if has_data else -math.inf
        if scraped < freshness.scraped:
            freshness.scraped, freshness.metric = scraped, metric
            freshness.cause = "" if listed else _why_removed(selector)
        freshness.patience = max([freshness.patience, *(target.patience for target in working or targets)])
        freshness.is_partial |= any(target.has_missed for target in working)
        if working:
            freshness.selectors.append(selector)
            freshness.interval = max(freshness.interval, *(target.interval for target in working))
            freshness.skew = min(freshness.skew, working[0].skew)

    def _add_by_samples(self, selector: Selector, freshness: Freshness) -> bool:
        """Date a rule, or a metric that is pushed, by its newest sample. Return False if it has no series."""
        asked = self._clock()
        newest = self._newest(selector)
        if not newest and selector.name not in _ALERTS:
            # A rule writes all of its series at once, but each alert has its own rule.
            newest = self._newest(selector.keeping(self._scope))
        if not newest:
            return False
        labels, points = newest[0]
        matchers = tuple(Matcher(name, "=", value) for name, value in labels.items() if name != "__name__")
        series = Selector(selector.name, selector.keeping(()).matchers + matchers)
        history = [(moment, 1.0) for _, found in self._ask(f"{series}[{_HISTORY}]")[:1] for moment, _ in found]
        source = self._target("", history, points[0], asked)
        # A rule reads scrapes that are older than its sample, so only its second sample shows what a step did.
        # What must hold throughout is judged on the first one too, so that no breach is overlooked.
        lag = 0.0 if self._expectation.throughout else source.interval
        scraped = points[0][1] - source.skew - lag
        if scraped <= self._began:
            scraped = -math.inf
        if scraped < freshness.scraped:
            freshness.scraped = scraped
            freshness.metric = selector.name or str(selector)
            freshness.cause = "it has no exporter, so its own samples must be from after the step"
        freshness.patience = max(freshness.patience, source.patience + source.interval)
        freshness.selectors.append(selector)
        freshness.interval = max(freshness.interval, source.interval)
        freshness.skew = min(freshness.skew, source.skew)
        return True

    def _newest(self, selector: Selector) -> Sequence[tuple[Labels, Points]]:
        """Return the series with the newest sample, if there is any. Its point has the server's time and that one's."""
        return self._ask(f"topk(1, timestamp({selector}) and {selector})")

    def _nearest_targets(self, selector: Selector) -> list[_Target]:
        """Return the exporters of a selector. If none works, others of its metric show that its series are absent."""
        whole_metric = selector.keeping(self._scope)
        targets = self._targets(selector)
        if _is_cluster_state(selector):
            # kube-state-metrics leaves out a metric that no object has, such as kube_pod_status_unschedulable.
            others = [Selector("", matchers + whole_metric.matchers) for matchers in _KUBE_STATE_METRICS]
            for wider in (whole_metric, *others):
                if all(target.is_removed for target in targets):
                    targets += self._targets(wider)
        elif not targets:
            targets = self._targets(whole_metric)
        elif all(target.is_down or target.is_removed for target in targets):
            # An exporter goes with its node or pod, while the others of its job remain.
            jobs = {target.job for target in targets}
            peers = self._targets(selector.keeping([*self._scope, *_SERVICE_LABELS]))
            targets += [peer for peer in peers if peer.job in jobs]
        return targets

    def _exporters_of(self, selector: Selector) -> list[Labels]:
        """Return the labels of all that have exported a selector. A failed scrape hides them, so they are kept."""
        group = f"group by (instance, {', '.join(self._scope)})"
        found = self._ask(f"{group} ({selector})")
        if not found and selector not in self._exporters:
            found = self._ask(f"{group} (last_over_time({selector}[1h]))")
        known = self._exporters.setdefault(selector, {})
        known.update({_identity(labels): labels for labels, _ in found if "job" in labels})
        return list(known.values())

    def _targets(self, selector: Selector) -> list[_Target]:
        by_instance: dict[str, list[Labels]] = {}
        jobs: set[str] = set()
        for exporter in self._exporters_of(selector):
            by_instance.setdefault(exporter.get("instance", ""), []).append(exporter)
            jobs.add(re.escape(exporter["job"]))
        if not jobs:
            return []
        up, asked = Selector("up", (Matcher("job", "=~", "|".join(sorted(jobs))),)), self._clock()
        # VictoriaMetrics' timestamp() ignores staleness markers, so only plain `up` shows that a target has left.
        latest = {_identity(labels): points[0] for labels, points in self._ask(f"timestamp({up}) and {up}")}
        targets = []
        for labels, points in self._ask(f"{up}[{_HISTORY}]"):
            scope = {label: labels[label] for label in self._scope if label in labels}
            is_named = _any_within(scope, by_instance.get(labels.get("instance", ""), []))
            if is_named or _any_within(scope, by_instance.get("", [])):
                # A failed scrape is as good as any to a query of `up` itself.
                history = [(moment, 1.0) for moment, _ in points] if selector.name == "up" else points
                target = self._target(labels["job"], history, latest.get(_identity(labels)), asked)
                targets.append(replace(target, is_assumed=not is_named))
        return targets

    def _target(self, job: str, history: Points, latest: tuple[float, float] | None, asked: float) -> _Target:
        """Judge a target by its `up`. `latest` has the server's time and the last scrape that queries see, if any."""
        now, last = latest or (math.inf, -math.inf)
        gaps = [later - earlier for (earlier, _), (later, _) in pairwise(history)]
        self._delay = min(self._delay, now - last)
        interval = median_low(gaps or [_DEFAULT_INTERVAL])
        patience = 2 * interval + _SCRAPE_SECONDS + self._delay
        recent = [(moment, value) for moment, value in history if moment <= last][-2:]
        succeeded = max((moment for moment, value in recent if value == 1), default=-math.inf)
        return _Target(
            job=job,
            scraped=asked - (now - succeeded),
            interval=interval,
            skew=now - asked,
            patience=patience,
            has_missed=bool(recent) and recent[-1][1] != 1,
            is_down=succeeded == -math.inf or now - last > patience,
            is_removed=latest is None,
        )


def _any_within(scope: Labels, exporters: Sequence[Labels]) -> bool:
    """Return whether an exporter has all labels of a scope, such as its job and cluster."""
    return any(scope.items() <= exporter.items() for exporter in exporters)


def _is_cluster_state(selector: Selector) -> bool:
    """Return whether a metric is of kube-state-metrics, which no scale-down removes."""
    return selector.name.startswith("kube_")


def _why_removed(selector: Selector) -> str:
    cause = "its exporters have left service discovery"
    if _is_cluster_state(selector):
        return cause
    return f"{cause} (if this step scales them to zero, use throughout: step in the earlier steps)"


def _identity(labels: Labels) -> frozenset[tuple[str, str]]:
    return frozenset((name, value) for name, value in labels.items() if name != "__name__")
