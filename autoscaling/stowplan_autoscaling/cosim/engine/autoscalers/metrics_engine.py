"""This module runs the metrics pipeline: metrics-server, Prometheus and its adapter, all fed by the loads.

Each part says when it acts next, and a kernel timer wakes it then. A full load update runs before metrics-server
publishes a scrape round, so that the usage history is current. A Prometheus target is scraped separately: only the
model that it measures is advanced. While the loads are steady, the rounds of metrics-server are skipped, and a forecast
gives their times and the age of their samples.
"""

from __future__ import annotations

import math
from collections.abc import Iterable
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import SECOND, Rest, Timer
from stowplan_autoscaling.cosim.engine.load.workload_load import Entry
from stowplan_autoscaling.cosim.engine.wiring import adapter_config, metrics_server_config, prometheus_config
from stowplan_autoscaling.demand.load.worker import WorkQueue
from stowplan_autoscaling.demand.metrics.adapter import PrometheusAdapter, Rule, WhenStale
from stowplan_autoscaling.demand.metrics.apis import MetricsApis
from stowplan_autoscaling.demand.metrics.metrics_server import MetricsServer, MetricsServerConfig
from stowplan_autoscaling.demand.metrics.pod_index import PodIndex
from stowplan_autoscaling.demand.metrics.prometheus import Exposed, Prometheus
from stowplan_autoscaling.demand.metrics.usage_history import UsageHistory

from .readers import Readers

if TYPE_CHECKING:
    from collections.abc import Callable

    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.engine.ahead.loads import LoadsAhead
    from stowplan_autoscaling.cosim.engine.load.engine import LoadEngine
    from stowplan_autoscaling.cosim.engine.observers.pods import PodBook, PodLife
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.demand.metrics.forecast import Forecast
    from stowplan_autoscaling.demand.metrics.rounds_ahead import RoundsAhead
    from stowplan_autoscaling.demand.metrics.usage_history import Looks
    from stowplan_autoscaling.inputs.spec.metrics import MetricSource

    from .scaled_pods import ScaledPods

_STALE: Final[dict[str, WhenStale]] = {"Lookback": "lookback", "Error": "error", "Keep": "keep"}
_WARM_UP: Final = "stowplan/names"
"""This target exposes all series once at the start, as if the adapter had long known their names."""


def history_of(config: MetricsServerConfig) -> int:
    """Return how far back metrics-server reads usage (MetricsServer.history), in nanoseconds."""
    return 3 * config.resolution + config.housekeeping.longest + config.faults.late_by


class MetricsEngine:
    """This class holds the metrics pipeline of a run. The HPA controller queries `apis`."""

    def __init__(self, world: World, book: PodBook, loads: LoadEngine, *, has_resources: bool) -> None:
        """`has_resources` says whether any autoscaler may query resource metrics."""
        self._world = world
        self._loads = loads
        self._sources = world.spec.metrics.sources
        self.externals = {each.name: each for each in self._sources if each.type == "External"}
        self.index = PodIndex()
        self._readers = Readers(world.simulation)
        start = world.start
        metrics = world.spec.metrics
        self.server: MetricsServer | None = None
        if has_resources:
            config = metrics_server_config(metrics, start)
            loads.history = loads.tasks.history = UsageHistory(history_of(config))
            self.server = MetricsServer(
                config,
                usage=loads.history,
                index=self.index,
                streams=world.streams,
                start=start,
                shares=lambda pod: loads.split_of(pod).shares,
            )
        self.prometheus = Prometheus(prometheus_config(metrics), streams=world.streams)
        self.adapter = PrometheusAdapter(
            self.prometheus,
            [rule_of(source, metrics.window_of(source)) for source in self._sources],
            index=self.index,
            start=start,
            config=adapter_config(metrics, start),
        )
        self.apis = MetricsApis(
            resources=self.server,
            custom=self.adapter if any(each.type != "External" for each in self._sources) else None,
            externals=self.adapter if self.externals else None,
        )
        self.scaled: list[ScaledPods] = []
        """These hold metrics-server's samples as columns, for each resource that HPAs use, with cpu first."""
        # A round is two events: its tick, and its publication.
        keep = 1 if self.server is None else 2 * self.server.rounds_remembered
        self.rest = Rest(world.kernel, redo=self._redo_round, keep=keep)
        self._forecast: Forecast | None = None
        self._oldest: list[list[int]] = []
        self._passed = 0
        """This many rounds of the forecast have been published."""
        self._ahead: RoundsAhead | None = None
        """These are the values of the forecast's rounds during an outlook. Under steady loads they do not change."""
        self._has_ticked = False
        """Whether the forecast's next round has begun."""
        self._scrape_timer: Timer | None = None
        self._of_pods: dict[str, list[MetricSource]] = {}
        for source in self._sources:
            if source.type == "Pods":
                loads.entries[source.demand].counts_by_pod = True
                target = str(loads.entries[source.demand].demand.target)
                self._of_pods.setdefault(target, []).append(source)
        book.listeners.append(self._pod_changed)

    def start(self) -> None:
        """Schedule the first scrapes."""
        kernel = self._world.kernel
        if self.server is not None:
            for name in self._world.server.all("Node"):
                self.server.node_added(name)
            kernel.later(self.server.next_event(), self._round)
        if not self._sources:
            return
        now = kernel.now
        self.prometheus.add_target(_WARM_UP, {"job": "warm-up"}, self._names, now, phase=0)
        for name, entry in self._loads.entries.items():
            sources = [each for each in self._sources if each.demand == name and each.type != "Pods"]
            if sources:
                self._add_demand(f"demand/{name}", entry, sources)
        self.prometheus.advance(now)
        self.prometheus.remove_target(_WARM_UP)
        self.adapter.advance(now)
        self._plan_scrape()
        kernel.later(self.adapter.next_event(), self._relist)

    def _add_demand(self, key: str, entry: Entry, sources: list[MetricSource]) -> None:
        """Add a demand's target, backdated by the longest rate window so that every rate has a value at the start."""
        lead = max(self._world.spec.metrics.window_of(source) or 0 for source in sources)
        began = self._world.kernel.now - lead
        self.prometheus.add_target(key, {}, self._exposes(entry, sources, lead), began)
        self.prometheus.scrape(key, began)

    # ---- cluster events ----------------------------------------------------------------------

    def _pod_changed(self, life: PodLife, old: ClusterPod | None, new: ClusterPod | None) -> None:
        if new is None:
            self.index.remove(life.uid)
            self._pod_ended(life)
        elif old is None or old.metadata.labels is not new.metadata.labels:
            self.index.add(new)
        if new is not None and new.is_terminal and not (old is not None and old.is_terminal):
            self._pod_ended(life)

    def _pod_ended(self, life: PodLife) -> None:
        if self.server is not None:
            self.server.pod_ended(life.uid)
            for scaled in self.scaled:
                scaled.forget_sample(life.key)
        if life.workload is not None and life.workload.name in self._of_pods:
            self.prometheus.remove_target(life.key)

    def pod_runs(self, pod: ClusterPod, life: PodLife) -> None:
        """Start measuring a pod whose main containers all run for the first time."""
        now = self._world.kernel.now
        if self.server is not None:
            self.server.pod_started(pod, now, is_read=not self._world.kernel.skips or self._readers.may_read(pod))
            for scaled in self.scaled:
                scaled.pod_runs(life)
        sources = None if life.workload is None else self._of_pods.get(life.workload.name)
        if sources:
            labels = {"namespace": pod.metadata.namespace, "pod": pod.metadata.name}
            self.prometheus.add_target(life.key, labels, self._exposes_pod(life.key, sources), now, luck=pod.luck)
            self._plan_scrape()

    def container_restarted(self, life: PodLife, container: str) -> None:
        """Note that a container of a running pod has restarted."""
        if self.server is not None:
            self.server.container_restarted(life.uid, container, self._world.kernel.now)

    def node_works(self, name: str, *, works: bool) -> None:
        """Note that a node has stopped responding or is responding."""
        if self.server is not None:
            (self.server.node_added if works else self.server.node_lost)(name)

    # ---- rounds ------------------------------------------------------------------------------

    def _round(self) -> None:
        server, kernel = self.server, self._world.kernel
        if server is None:
            return
        if self._forecast is not None and self._skips(self._forecast):
            following = self._skip_round(self._forecast)
        else:
            self._forecast = None
            if self._advance(server):
                self._try_to_rest(server)
            following = server.next_event()
        kernel.later(following, self._round, periodic=True)

    def _advance(self, server: MetricsServer) -> bool:
        """Advance metrics-server if a round is due to be published, and return whether there are new samples."""
        now = self._world.kernel.now
        if not server.publishes_by(now):
            return False
        self._loads.look()
        server.advance(now)
        for scaled in self.scaled:
            scaled.published()
        return True

    def _try_to_rest(self, server: MetricsServer) -> None:
        steady = self._loads.steady
        forecast = server.forecast(steady.since, steady.rest.until) if self.scaled and steady.rest.holds else None
        if forecast is not None:
            self._forecast, self._oldest, self._passed = forecast, self.scaled[0].foresee(forecast), 0
            self.rest.begin(min(steady.rest.until, forecast.ticks[-1]))

    def _skips(self, forecast: Forecast) -> bool:
        """Return whether the event that is due is known, from steady loads or from an outlook."""
        if (outlook := self._loads.outlook) is None:
            return self.rest.skips()
        return forecast.publishes[self._passed] > self._world.kernel.now or outlook.passes()

    def _skip_round(self, forecast: Forecast) -> int:
        """Skip one event of a round, and return the time of the next one."""
        number = self._passed
        self._has_ticked = forecast.publishes[number] > self._world.kernel.now
        if self._has_ticked:
            return forecast.publishes[number]
        if self._ahead is None:
            self._loads.look_unless_steady()
            self.scaled[0].published_again(self._oldest[number])
        else:
            for scaled in self.scaled:
                scaled.published_ahead(number)
        self._passed += 1
        return forecast.ticks[number + 1]

    def _redo_round(self) -> None:
        if self.server is not None and self._forecast is not None:
            self.server.pass_rounds(self._forecast, self._world.kernel.now)
            self._advance(self.server)

    def catch_up(self) -> None:
        """Replay skipped rounds before a query of the resource metrics API, which shows per-pod timestamps."""
        if self.server is not None and self._ahead is not None:
            self.server.take_rounds(self._ahead, self._passed)
        else:
            self._world.kernel.catch_up()

    def look_ahead(self, forecast: Forecast, past: Looks, table: LoadsAhead) -> None:
        """Work out the rounds of an outlook that begins now."""
        assert self.server is not None
        self._ahead = self.server.ahead(
            forecast, past.continued(table.times[1:], table.cpu_seconds[1:], table.memory[1:])
        )
        self._forecast, self._passed, self._has_ticked = forecast, 0, False
        for scaled in self.scaled:
            scaled.look_ahead(self._ahead)

    def end_outlook(self, looked: int) -> None:
        """Leave the server and the usage history as the passed rounds would have. The last update was at `looked`."""
        roster, history = self._loads.roster, self._loads.history
        if self.server is not None and self._ahead is not None and history is not None:
            self.catch_up()
            if self._has_ticked:
                self.server.publishes_by(self._world.kernel.now)
            history.note_ahead(self._ahead.looks, looked, roster.ledger.seconds, roster.memory)
            self._ahead = self._forecast = None

    def _plan_scrape(self) -> None:
        following = self.prometheus.next_event()
        if following is not None:
            if self._scrape_timer is not None:
                if self._scrape_timer.when <= following:
                    return
                self._scrape_timer.cancel()
            self._scrape_timer = self._world.kernel.later(following, self._scrape)

    def _scrape(self) -> None:
        self._scrape_timer = None
        self.prometheus.advance(self._world.kernel.now)
        self._plan_scrape()

    def _relist(self) -> None:
        now = self._world.kernel.now
        self.prometheus.advance(now)
        self.adapter.advance(now)
        self._world.kernel.later(self.adapter.next_event(), self._relist)

    # ---- what targets expose -----------------------------------------------------------------

    def _names(self, now: int) -> Iterable[Exposed]:
        return [Exposed(series_of(source), 0.0) for source in self._sources if source.type == "Pods"]

    def _exposes(self, entry: Entry, sources: list[MetricSource], lead: int) -> Callable[[int], Iterable[Exposed]]:
        """Return a demand's exporter. Its counters have run for `lead` before the start, at the initial rate."""
        first_rate, began = entry.model.load.at(0.0), self._world.start - lead
        namespace = "" if entry.demand.target is None else entry.demand.target.namespace

        def expose(now: int) -> Iterable[Exposed]:
            self._bring(entry, now)
            for source in sources:
                labels = dict(source.labels)
                if source.type == "Object":
                    kind, _, name = source.object.partition("/")
                    labels |= {"namespace": namespace, kind.lower(): name}
                value = _value(entry, source.value)
                if source.value == "Rate":
                    value += first_rate * min(now - began, lead) / SECOND
                yield Exposed(series_of(source), value, tuple(sorted(labels.items())))

        return expose

    def _bring(self, entry: Entry, now: int) -> None:
        """Advance a model to `now`, unless an earlier event has already advanced it that far."""
        seconds = self._world.since_start(now)
        if entry.model.now < seconds:
            entry.model.advance(seconds)

    def _exposes_pod(self, key: str, sources: list[MetricSource]) -> Callable[[int], Iterable[Exposed]]:
        entries = [self._loads.entries[source.demand] for source in sources]
        group = self._loads.groups[str(entries[0].demand.target)]

        def expose(now: int) -> Iterable[Exposed]:
            row = group.columns.rows.get(key)
            if row is None:
                return
            for source, entry in zip(sources, entries, strict=True):
                if source.value == "Rate":
                    value = group.served_by(entry, row, self._world.since_start(now))
                else:
                    self._bring(entry, now)
                    value = _value_of_pod(entry, source.value, row)
                yield Exposed(series_of(source), value, tuple(sorted(source.labels.items())))

        return expose

    # ---- queries -----------------------------------------------------------------------------

    def reading(self, name: str, *, through_prometheus: bool, now: int) -> float:
        """Return an External source's current value for KEDA, read directly or from Prometheus' samples.

        A failed query raises MetricsError.
        """
        source = self.externals[name]
        entry = self._loads.entries[source.demand]
        if not through_prometheus:
            self._bring(entry, now)
            return entry.model.load.at(entry.model.now) if source.value == "Rate" else _value(entry, source.value)
        values, _ = self.adapter.external(name, "", None, now)
        return sum(values) / 1000


def series_of(source: MetricSource) -> str:
    """Return a source's series name. Each source has its own, because the adapter sums all series of a name."""
    return f"{source.type}/{source.name}"


def rule_of(source: MetricSource, window: int | None) -> Rule:
    """Return the adapter rule that produces a source's metric. `window` has the meaning that it has in `Rule`."""
    series = series_of(source)
    if source.type == "Pods":
        rule = Rule.of_pods(source.name, series, window=window)
    elif source.type == "Object":
        kind = source.object.partition("/")[0]
        plural = kind.lower() + ("es" if kind.endswith("s") else "s")
        rule = Rule(metric=source.name, series=series, kind=kind, resource=plural, label=kind.lower(), window=window)
    else:
        rule = Rule(metric=source.name, series=series, window=window, namespaced=False)
    stale = _STALE[source.when_stale]
    # A rate needs samples within its window: there is nothing to keep.
    stale = "lookback" if window is not None and stale == "keep" else stale
    return replace(rule, when_stale=stale, fresh_for=source.fresh_for)


def _value(entry: Entry, what: str) -> float:
    """Return a measurement of a whole demand entry. Counters count from the start."""
    model = entry.model
    if isinstance(model, WorkQueue):
        return {"Rate": model.arrived, "QueueLength": model.length, "QueueAge": model.age}[what]
    if what == "Rate":
        return model.arrived
    sample = model.sample()
    mean = sample.response.mean
    if what == "Latency":
        return 0.0 if math.isnan(mean) else mean
    return in_flight(sample.serving, mean, sample.backlog)


def _value_of_pod(entry: Entry, what: str, row: int) -> float:
    model = entry.model
    if isinstance(model, WorkQueue):
        return _value(entry, what) / max(len(model.pods), 1)
    response = model.sample().response
    mean = float(response.per_pod[row])
    serving = float(response.rate[row])
    if what == "Latency":
        return mean if serving else 0.0
    return in_flight(serving, mean if serving else math.nan, float(model.backlog[row]))


def in_flight(serving: float, mean: float, backlog: float) -> float:
    """Return the number of requests in flight, both in service and waiting, by Little's law."""
    return serving * mean if serving and not math.isnan(mean) else backlog
