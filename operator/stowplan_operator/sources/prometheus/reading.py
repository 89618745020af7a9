"""This module reads every signal of a window of history."""

from __future__ import annotations

import math
import time
from collections import Counter
from collections.abc import Callable, Collection, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Final

import numpy as np

from stowplan_autoscaling.inputs.errors import shown
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import Notices, new_gap
from stowplan_autoscaling.inputs.spelled import LABEL_PREFIX
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal
from stowplan_autoscaling.questions.fitting.nodes.counts import node_ends
from stowplan_autoscaling.questions.fitting.output import duration, timestamp
from stowplan_autoscaling.questions.fitting.quality.full_nodes import lasting_spells
from stowplan_autoscaling.questions.fitting.snapshot import Object
from stowplan_autoscaling.questions.fitting.timings.scale_down import removed_by_others

from .client import POINTS_PER_QUERY, Client
from .dialects import in_usual_case, with_exported_labels
from .endpoint import PrometheusError
from .names import covering
from .overlap import overlapping
from .queries import CPU, HELD_PARTS, Queries
from .queues import QueueReader
from .request_lines import in_parts
from .starts import read_starts, start_batches, start_signals
from .team_queries import ChangeQueries

MOST_POINTS: Final = 2880
"""A series has at most this many points, which is 24 hours at 30 seconds. Longer windows get a longer step."""

_PROBE: Final = 600
_STALE_AFTER: Final = 300
_MEMORY_STEP: Final = 60
_SPAN: Final = 6 * 3600
_PERIODS: Final = 25
"""What pods held is read as the means of at most so many periods."""
_WIDTHS: Final = {
    Signal.CPU: 2, Signal.MEMORY: 2, Signal.MEAN_MEMORY: 2, Signal.LARGEST_MEMORY: 2, Signal.THROTTLED: 2,
    Signal.HPA_SETTINGS: 4, Signal.REQUESTS: 4,
}  # fmt: skip
"""A workload with a sidecar has this many series. Wide signals are read in shorter ranges to keep replies small."""

_OF_SINGLE_PODS: Final = frozenset({
    Signal.MEMORY, Signal.MEAN_MEMORY, Signal.LARGEST_MEMORY, Signal.PEAK_MEMORY, Signal.MEMORY_LIMITS,
    Signal.MEMORY_PEAKS, Signal.OOM_KILLS, Signal.BUSIEST_CPU, Signal.THROTTLED, Signal.CPU_BURSTS,
    Signal.REQUESTS_SERVED, Signal.RESETS, Signal.DOUBLE_SCRAPES, Signal.READY_PODS,
})  # fmt: skip
"""Only a workload that runs needs these. The sums of all others tell the room, the price and the coverage."""

_OF_POD: Final = frozenset({"namespace", "pod", "uid", "owner_kind", "owner_name"})

_IF_NEW: Final = "if it has only just started, its history is too short: a run needs 5m, and a review 30m"
"""Until a few scrapes are stored, a new Prometheus looks like one that lacks a series."""

_Ask = Callable[[], list[Series]]


def latest_end() -> int:
    """Return the Unix time at which history up to now ends: 30 s ago, as the newest samples may not be stored yet."""
    return int(time.time() - 30) // 15 * 15


def read_history(
    client: Client,
    start: int,
    end: int,
    labels: Mapping[str, str] | None = None,
    report: Callable[[str, int, int], None] = lambda *_: None,
    request_metric: str = "",
    objects: Sequence[Object] = (),
    namespaces: Sequence[str] = (),
    change: ChangeQueries | None = None,
) -> History:
    """Read from start to end, in Unix seconds. `labels` select a cluster in a shared store. Raises PrometheusError.

    The autoscalers among `objects` name the queues to read, and `change` adds those of a proposal. With `namespaces`,
    the signals about single pods are read only for those.
    """
    report("reading history", 0, 0)
    interval, has_owners = _probe(client, start, end, labels or {})
    of_state = state_window(client, start, end, labels or {})
    queries = Queries(labels or {}, request_metric, has_owners=has_owners, state_window=of_state)
    if request_metric and not client.at(queries.has(request_metric, end - start, 'namespace!=""', 'pod!=""'), [end]):
        raise PrometheusError(
            f"{client.name}: has no {request_metric} with the labels namespace and pod", advice="check --request-metric"
        )
    step = 15 * math.ceil(max(interval, (end - start) / MOST_POINTS) / 15)
    # The window spans three scrapes, so a late or lost one still leaves a rate. No sample falls between two windows.
    window = max(3 * interval, step + interval, 45)
    coarse_step = step * math.ceil(max(min(300, (end - start) / 10), window, of_state) / step)
    empty = History(
        start=start,
        end=end,
        step=step,
        coarse_step=coarse_step,
        rate_window=window,
        scrape_interval=interval,
        namespaces=tuple(namespaces),
    )
    return _Reading(client, queries, empty, report).history(objects, change)


class _Reading:
    """Reads the signals about the whole cluster, and then those about the few pods and nodes that these point to."""

    def __init__(
        self, client: Client, queries: Queries, empty: History, report: Callable[[str, int, int], None]
    ) -> None:
        self._client, self._queries, self._report = client, queries, report
        self._signals: dict[Signal, list[Series]] = {}
        self._history = replace(empty, signals=self._signals)
        self._unusable: set[Signal] = set()
        spans = math.ceil((empty.end - empty.start) / _SPAN)
        self._span = math.ceil((empty.end - empty.start) / spans)
        self._span_ends = [empty.end - self._span * before for before in reversed(range(spans))]
        self._is_exported = bool(client.at(queries.has_exported_labels(self._span), [empty.end]))
        self._narrow = queries.within(empty.namespaces, is_exported=self._is_exported)

    def history(self, objects: Sequence[Object], change: ChangeQueries | None) -> History:
        queues = QueueReader(self._client, self._queries, self._history, self._spelled, change)
        self._read(self._of_cluster() | {Signal.QUEUES: partial(queues.read, objects)})
        last_seen = partial(self._summary, self._node_last_seen)
        self._read({Signal.NODE_LAST_SEEN: last_seen, Signal.ONE_OFF_MEMORY: self._one_off_memory})
        self._read_starts()
        notices = Notices([])
        if unusable := [_title(each) for each in self._signals if each in self._unusable]:
            notices.warn(
                f"history: NaN, infinite or negative values of {some_of(unusable)} count as gaps. Check the exporter"
            )
        if not self._queries.has_owners:
            notices.warn(
                "history: kube_pod_owner is missing, so pods are matched to the snapshot's workloads by name; Jobs, "
                "other one-off pods and deleted workloads are not replayed as recorded. Scrape it from "
                "kube-state-metrics (GKE's built-in package lacks it)"
            )
        if warned := self._client.partial:
            reason = f"history: {self._client.name} warned, so the data may be partial: {some_of(warned)}"
            notices.gap(new_gap("partial-data", reason))
        self._read_outages(notices)
        self._read_full_nodes(notices)
        self._read_removals(notices)
        if not self._history.namespaces:
            self._read_for_bill(notices)
        return replace(self._history, warnings=notices.texts, gaps=tuple(notices.gaps))

    def _read_outages(self, notices: Notices) -> None:
        """Read when workloads had no ready pod. No verdict rests on that, so a failed or partial answer is no gap."""
        history, query = self._history, self._spelled(self._queries.none_ready())
        try:
            self._read({Signal.NONE_READY: partial(self._client.over, query, history.times, history.step)})
        except PrometheusError:
            notices.warn("history: the query for ready replicas failed, so outages that have ended are not named")

    def _read_full_nodes(self, notices: Notices) -> None:
        """Read when nodes had no CPU left, and only if one did for long, which pods were above their requests."""
        times, step = self._history.coarse_times, self._history.coarse_step

        def read(signal: Signal, query: str) -> None:
            self._read({signal: partial(self._client.over, self._spelled(query), times, step)})

        try:
            read(Signal.FULL_NODES, self._queries.full_nodes(step))
            if nodes := lasting_spells(self._history):
                read(Signal.ABOVE_REQUESTS, self._queries.above_requests(step, covering(nodes)))
        except PrometheusError:
            notices.warn("history: the query for the CPU of nodes failed, so full nodes are not named")

    def _read_removals(self, notices: Notices) -> None:
        """Read when the nodes that the Cluster Autoscaler may have removed were last needed."""
        history = self._history
        gone = node_ends(history).keys() - removed_by_others(history)
        if not gone or not self._queries.has_owners:
            return
        query = partial(self._queries.node_last_needed, window=history.scrape_interval, nodes=covering(gone))
        try:
            self._read({Signal.NODE_LAST_NEEDED: partial(self._summary, lambda _, span: query(span))})
        except PrometheusError:
            notices.warn("history: the query for removed nodes failed, so the autoscaler's timers are not measured")

    def _read_for_bill(self, notices: Notices) -> None:
        """Read what pods held on each node, and their labels. No verdict rests on that, so a failure is no gap."""
        try:
            self._read({Signal.HELD: self._held, Signal.POD_LABELS: self._pod_labels, Signal.RESERVED: self._reserved})
        except PrometheusError:
            notices.warn("history: a query for the nodes and labels of past pods failed, so costs use the snapshot's")
        try:
            self._read_changing_pods()
        except PrometheusError:
            notices.warn("history: a query for resized pods and reused names failed, so their costs may be too high")

    def _reserved(self) -> list[Series]:
        history = self._history
        query = self._spelled(self._queries.reserved(history.rate_window))
        return self._client.over(query, history.coarse_times, history.coarse_step, POINTS_PER_QUERY // 4)

    def _read_changing_pods(self) -> None:
        """Read over time the one-off pods that one figure cannot describe: resized ones, and those of a reused name."""
        history = self._history
        facts = history.of(Signal.ONE_OFF_PODS)
        resized = {_name_of(each) for each in facts if each.label("fact") == "resized"}
        births = Counter(_name_of(each) for each in facts if each.label("fact") == "appeared")
        reused = {name for name, count in births.items() if count > 1}

        def read(names: Collection[tuple[str, str]], query_of: Callable[[str], str]) -> list[Series]:
            query = self._narrow.of_one_offs(query_of(covering({pod for _, pod in names})), history.rate_window)
            found = self._client.over(self._spelled(query), history.times, history.step) if names else []
            return [series for series in found if _name_of(series) in names]

        requests = partial(read, resized, self._narrow.requests_of)
        cores = partial(read, resized | reused, partial(self._narrow.cores_of, window=history.rate_window))
        self._read({Signal.ONE_OFF_SIZES: requests, Signal.ONE_OFF_CPU: cores})

    def _held(self) -> list[Series]:
        history, step = self._history, self._history.coarse_step
        steps = math.ceil(len(history.coarse_times) / _PERIODS)
        ends = history.coarse_times[::-steps][::-1].astype(int).tolist()

        def query(parts: Sequence[str], end: int, span: int) -> str:
            # The first period begins with the window.
            window, span = history.rate_window, min(span, end - history.start + 2)
            # The count has no labels to respell, which keeps the query within a request line.
            count = self._queries.scraped_steps(window, step, span)
            return f"{self._spelled(self._queries.held(window, step, span, parts))} / on () group_left () {count}"

        return in_parts(
            HELD_PARTS,
            lambda parts: self._client.is_short(query(parts, history.end, steps * step)),
            lambda parts: self._client.spanning(partial(query, parts), ends, steps * step),
        )

    def _pod_labels(self) -> list[Series]:
        """Return the labels of pods, without the store's own."""
        found = []
        for series in self._summary(lambda _, span: self._queries.pod_labels(span)):
            names = [name for name in series.labels if name in _OF_POD or name.startswith(LABEL_PREFIX)]
            found.append(series._replace(labels={name: series.labels[name] for name in names}))
        return found

    def _of_cluster(self) -> dict[Signal, _Ask]:
        client, queries, history, window = self._client, self._queries, self._history, self._history.rate_window
        asks: dict[Signal, _Ask] = {}
        coarse = queries.coarse(window, history.coarse_step)
        narrow = self._narrow.coarse(window, history.coarse_step)
        coarse |= {signal: query for signal, query in narrow.items() if signal in _OF_SINGLE_PODS}
        for group, times, step in (
            (queries.fine(window), history.times, history.step),
            (coarse, history.coarse_times, history.coarse_step),
        ):
            for signal, query in group.items():
                points = POINTS_PER_QUERY // _WIDTHS.get(signal, 1)
                asks[signal] = partial(client.over, self._spelled(query), times, step, points)
        asks[Signal.ONE_OFF_PODS] = self._one_off_pods
        for signal in queries.summaries(self._span):
            asks[signal] = partial(self._summary_of, signal)
        for group, at in ((queries.first(window), history.start), (queries.last(window), history.end)):
            for signal, query in group.items():
                asks[signal] = partial(client.at, self._spelled(query), [at])
        asks[Signal.PRESENT] = self._present_series
        return asks

    def _present_series(self) -> list[Series]:
        queries, window = self._queries, self._history.rate_window
        return in_parts(
            queries.optional_series(window),
            lambda names: self._client.is_short(self._spelled(queries.present(window, names))),
            lambda names: self._client.at(self._spelled(queries.present(window, names)), [self._history.end]),
        )

    def _read(self, asks: Mapping[Signal, _Ask]) -> None:
        with overlapping(partial(self._asked, signal, ask) for signal, ask in asks.items()) as answers:
            for done, signal in enumerate(asks):
                self._report(f"reading history: {_title(signal)}", done, len(asks))
                self._signals[signal] = next(answers)

    def _asked(self, signal: Signal, ask: _Ask) -> list[Series]:
        before = self._client.discarded
        found = [in_usual_case(each) for each in ask()]
        if self._client.discarded > before:
            self._unusable.add(signal)
        _check(self._client, signal, found)
        return found

    def _spelled(self, query: str) -> str:
        return with_exported_labels(query) if self._is_exported else query

    def _summary(self, query_of: Callable[[int, int], str]) -> list[Series]:
        return self._client.spanning(lambda end, span: self._spelled(query_of(end, span)), self._span_ends, self._span)

    def _summary_of(self, signal: Signal) -> list[Series]:
        queries = self._narrow if signal in _OF_SINGLE_PODS else self._queries
        return self._summary(lambda _, span: queries.summaries(span)[signal])

    def _one_off_pods(self) -> list[Series]:
        found = self._summary(lambda _, span: self._queries.one_off_names(span))
        if not found:
            return []
        queries, pods = self._queries, covering([each.label("pod") for each in found])
        facts = in_parts(
            queries.one_off_facts(self._span, pods),
            lambda names: self._client.is_short(self._spelled(queries.one_off_pods(self._span, pods, names))),
            lambda names: self._summary(lambda _, span: queries.one_off_pods(span, pods, names)),
        )
        return [part for series in facts for part in _split_selector(series)]

    def _one_off_memory(self) -> list[Series]:
        history = self._history
        names = {series.label("pod") for series in history.of(Signal.ONE_OFF_PODS) if series.label("fact") == "memory"}
        if not names:
            return []
        steps = math.ceil(_MEMORY_STEP / history.step)
        query = self._narrow.one_off_memory(steps * history.step, covering(sorted(names)))
        return self._client.over(self._spelled(query), history.times[::steps], steps * history.step)

    def _node_last_seen(self, end: int, span: int) -> str:
        """Return the query for one span. Pods matter only on a node that disappeared then, and never had a taint."""
        history = self._history
        until = min(end + history.rate_window + 2 * history.step, history.times[-1])
        gone = {
            each.label("node")
            for each in history.of(Signal.NODES)
            if end - span - history.step <= each.times[-1] < until
        }
        tainted = {each.label("node") for each in history.of(Signal.NODE_TAINTS)}
        return self._queries.node_last_seen(span, covering(gone - tainted))

    def _read_starts(self) -> None:
        batches, uses = list(start_batches(self._history)), []
        read = partial(read_starts, self._client, self._queries, self._history)
        with overlapping(partial(read, batch) for batch in batches) as answers:
            for done in range(len(batches)):
                self._report("reading history: starting pods", done, len(batches))
                uses += next(answers)
        self._signals |= start_signals(uses)


def _split_selector(series: Series) -> list[Series]:
    """Return a series for each key of a node selector, without the store's own labels. Other facts stay as they are."""
    if series.label("fact") != "selector":
        return [series]
    pod = {name: series.label(name) for name in ("namespace", "pod", "uid", "owner_kind", "owner_name", "fact")}
    return [
        series._replace(labels={**pod, "key": name.removeprefix("nodeselector_"), "value": value})
        for name, value in series.labels.items()
        if name.startswith("nodeselector_")
    ]


def _name_of(series: Series) -> tuple[str, str]:
    return series.label("namespace"), series.label("pod")


def _title(signal: Signal) -> str:
    return signal.name.lower().replace("_", " ")


def has_cluster_series(client: Client, time: int, labels: Mapping[str, str]) -> bool:
    """Return whether a server has cAdvisor and kube-state-metrics series at `time`. Raises PrometheusError."""
    return all(client.at(Queries(labels).has(name, _PROBE), [time]) for name in (CPU, "kube_pod_owner"))


def _probed(start: int, end: int) -> tuple[int, list[int]]:
    """Return the length and the ends of the short windows in which scrapes are counted."""
    probe = min(_PROBE, end - start)
    return probe, sorted({int(each) for each in np.linspace(start + probe, end, 5)})


def state_window(client: Client, start: int, end: int, labels: Mapping[str, str]) -> int:
    """Return the seconds that hold a scrape of kube-state-metrics, even a late one. Raises PrometheusError."""
    probe, times = _probed(start, end)
    counts = client.at(Queries(labels).state_samples(probe), times)
    if not counts:
        return 0
    # A window that includes both of its ends has one sample more.
    interval = probe / max(float(counts[0].values.max()) - 1, 1)
    return min(math.ceil(1.25 * interval), _STALE_AFTER)


def _probe(client: Client, start: int, end: int, labels: Mapping[str, str]) -> tuple[int, bool]:
    """Return cAdvisor's scrape interval in seconds, and whether there is kube_pod_owner. Raises PrometheusError."""
    queries, (probe, times) = Queries(labels), _probed(start, end)
    counts = client.at(queries.samples_per_series(probe), times)
    selected = ", ".join(f"{name}={shown(value)}" for name, value in labels.items())
    where = f"in the {duration(end - start)} before {timestamp(end)}" + f" with {selected}" * bool(labels)
    if not counts:
        raise PrometheusError(
            f"{client.name}: has no {CPU} {where}",
            advice=f"check --end, --history{', --cluster-label' * bool(labels)} and that "
            "it scrapes the kubelet's cAdvisor metrics",
            chart_advice=f"check that it scrapes the kubelet's cAdvisor metrics; {_IF_NEW}",
        )
    has_owners = bool(client.at(queries.has("kube_pod_owner", probe), times))
    # A window that includes both of its ends has one sample more.
    return max(5 * round(probe / float(counts[0].values.max()) / 5 + 0.2), 5), has_owners


def _check(client: Client, signal: Signal, found: list[Series]) -> None:
    if signal is Signal.CPU and not found:
        raise PrometheusError(
            f"{client.name}: no CPU series matches a pod of kube_pod_owner: both need the labels namespace and pod, "
            "and values that are numbers",
            chart_advice=_IF_NEW,
        )
    clusters = sorted({each.label("cluster") for each in found} - {""}) if signal is Signal.NODES else []
    if len(clusters) > 1:
        raise PrometheusError(
            f"{client.name}: holds several clusters ({some_of([shown(each) for each in clusters])})",
            advice="choose one with --cluster-label cluster=NAME",
        )
