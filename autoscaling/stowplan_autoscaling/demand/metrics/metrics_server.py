"""metrics-server: reads every kubelet once per resolution and answers with what two readings say.

A round begins at its tick. Each node is read after a delay of its own (8 ms per node of the cluster, 4 s at most), and
the round is published when the last node has answered. A node that is lost keeps the round waiting until the kubelet
request times out; its pods are then without metrics until two rounds have read them again. Nothing is polled: a round
is computed when it is published, for all nodes at once, from what the usage source says of the moments in the past.

    server = MetricsServer(usage=usage, index=index, streams=streams, start=now)
    server.node_added("n1")
    server.pod_started(pod, now)
    kernel.later(server.next_event(), lambda: server.advance(kernel.now))   # again after each
    server.resource("cpu", "default", query, None, now)

Follows cmd/metrics-server, pkg/server/server.go (tick), pkg/scraper/scraper.go and pkg/storage of v0.9.0.
"""

from __future__ import annotations

from bisect import bisect_left
from collections.abc import Mapping
from dataclasses import dataclass
from typing import Final, NamedTuple

import numpy as np
import numpy.typing as npt

from stowplan_autoscaling.base.kernel import MILLISECOND, SECOND
from stowplan_autoscaling.base.streams import Streams, uniforms
from stowplan_autoscaling.cluster.pods import ClusterPod
from stowplan_autoscaling.demand.hpa.metrics import MetricsError, PodMetric
from stowplan_scheduler.cache.flags import all_true, true_at
from stowplan_scheduler.selectors import LabelQuery

from .containers import NO_SLOT, ContainerTable, RunningPod
from .faults import NO_FAULTS, Outage, ScrapeFaults, lacking, outage_at
from .forecast import STEADY_ROUNDS, Forecast, most_rounds
from .housekeeping import DEFAULT_HOUSEKEEPING, NEVER, Housekeeping
from .pod_index import PodIndex
from .points import LONGEST, cpu_milli, window_of
from .rounds_ahead import RoundsAhead
from .usage import CPU, MEMORY, Ints, Shares, SharesByRequest, UsageBatch
from .usage_history import Looks

API: Final = "resource"

_DELAY_PER_NODE: Final = 8  # ms, delayPerSourceMs
_LONGEST_DELAY: Final = 4000  # ms, maxDelayMs
_READINGS_AHEAD: Final = 2048
"""The delays of about this many readings of a node are drawn at once, which costs little more than drawing one."""
_RESOURCES: Final = (CPU, MEMORY)


@dataclass(frozen=True, slots=True, kw_only=True)
class MetricsServerConfig:
    """The flags of metrics-server, in nanoseconds."""

    resolution: int = 15 * SECOND
    """--metric-resolution of the official manifests and the chart; the flag's own default is 60 s."""
    request_timeout: int = 10 * SECOND
    """--kubelet-request-timeout."""
    phase: int | None = None
    """When the first round begins after the start; None: drawn from [0, resolution)."""
    housekeeping: Housekeeping = DEFAULT_HOUSEKEEPING
    faults: ScrapeFaults = NO_FAULTS
    """`missing`: of one node's reading. `late`: of a round's publication."""
    outages: tuple[Outage, ...] = ()

    def __post_init__(self) -> None:
        if self.resolution < 10 * SECOND:
            raise ValueError(f"resolution: must be at least 10 s, got {self.resolution / SECOND:g} s")
        if not 0 < self.request_timeout < self.resolution:
            raise ValueError(
                f"resolution: must be larger than the kubelet request timeout of {self.request_timeout / SECOND:g} s, "
                f"got {self.resolution / SECOND:g} s"
            )


class Shown(NamedTuple):
    """What the server shows of a resource, by pod: slot, time stamp and window (nanoseconds), milli units."""

    slots: Ints
    time: Ints
    window: Ints
    value: Ints


@dataclass(slots=True)
class _Round:
    """One round, by number of node: when it is read, and whether it answers; and when the result is published.

    One entry more than nodes stands for those that the round does not know.
    """

    read_at: Ints
    answers: npt.NDArray[np.bool_]
    publish: int


class MetricsServer:
    """The resource metrics API of a simulated cluster."""

    def __init__(
        self,
        config: MetricsServerConfig = MetricsServerConfig(),
        *,
        usage: UsageBatch,
        index: PodIndex,
        streams: Streams,
        start: int,
        shares: Shares | None = None,
    ) -> None:
        self.config = config
        self._index = index
        self._streams = streams
        self._shares = SharesByRequest() if shares is None else shares
        self._table = ContainerTable(usage, streams, config.housekeeping)
        self._nodes: dict[str, int] = {}
        self._seeds = np.zeros(0, np.uint64)
        """The luck of their readings, by number."""
        self._node_count = 0
        self._lost: set[str] = set()
        self._drawn: dict[int, Ints] = {}
        """The delays of the next rounds, by round and number of node. They hold until a node comes or goes."""
        self._present = np.zeros(1, np.bool_)
        """Which nodes existed when those were drawn."""
        phase = config.phase
        if phase is None:
            phase = int(streams.uniform("metrics-server/phase") * config.resolution)
        self._first = start + phase
        self._tick = self._first
        self._rounds = 0
        self._round: _Round | None = None
        self._visible = np.zeros(0, np.bool_)
        self._time = np.zeros(0, np.int64)
        self._window = np.zeros(0, np.int64)
        self._rows = np.zeros(0, np.int64)
        """The containers of the last round that have two points, ascending; the slots of their pods; their windows."""
        self._slots = np.zeros(0, np.int64)
        self._windows = np.zeros(0, np.int64)
        self._amounts: dict[str, Ints] = {}
        """Holds their usage for each resource that was requested so far, and the same by slot."""
        self._values: dict[str, Ints] = {}

    @property
    def history(self) -> int:
        """How far back the usage source must be able to look, in nanoseconds."""
        config = self.config
        return 3 * config.resolution + config.housekeeping.longest + config.faults.late_by

    # ---- what happens in the cluster

    def node_added(self, name: str) -> None:
        """A node object appears, or a lost one answers again."""
        if name not in self._nodes:
            self._nodes[name] = self._node_count
            self._node_count += 1
            self._drawn.clear()
            self._seeds = np.append(self._seeds, np.uint64(self._streams.own_seed("metrics-server/delay", name)))
        self._lost.discard(name)

    def node_lost(self, name: str) -> None:
        """The kubelet does not answer any more; the node object is still there."""
        if name in self._nodes:
            self._lost.add(name)

    def node_removed(self, name: str) -> None:
        """The node object is gone: nobody asks its kubelet."""
        self._nodes.pop(name, None)
        self._drawn.clear()
        self._lost.discard(name)

    def pod_started(self, pod: ClusterPod, now: int, *, is_read: bool = True) -> None:
        """Note that the containers of a bound pod run. They are measured only if `is_read`; the node is in any case."""
        node = pod.spec.node_name
        if node not in self._nodes:
            self.node_added(node)
        if is_read:
            self._table.start(pod, self._nodes[node], self._shares(pod), now)

    def container_restarted(self, uid: str, container: str | None, now: int) -> None:
        """A container (None: all) started again: its counter begins at zero."""
        if uid in self._table.running:
            self._table.restart(uid, container, now)

    def pod_ended(self, uid: str) -> None:
        """The containers of a pod are gone."""
        running = self._table.running.get(uid)
        if running is not None and running.slot < len(self._visible):
            self._visible[running.slot] = False
        self._table.end(uid)

    # ---- rounds

    def next_event(self) -> int:
        """When something is to be done next."""
        return self._tick if self._round is None else self._round.publish

    def publishes_by(self, now: int) -> bool:
        """Begin a round that is due; returns whether `advance` will publish one, and so ask the usage source."""
        if self._round is None and self._tick <= now:
            self._round = self._begin()
        return self._round is not None and self._round.publish <= now

    def advance(self, now: int) -> bool:
        """Do everything that is due; returns whether there are new samples."""
        has_published = False
        while self.publishes_by(now) and self._round is not None:
            self._publish(self._round)
            self._end(self._round)
            has_published = True
        return has_published

    def _begin(self) -> _Round:
        """Plan a round: who is read when."""
        config, streams, number = self.config, self._streams, str(self._rounds)
        if self._rounds not in self._drawn:
            self._draw_ahead()
        read_at, answers = self._tick + self._drawn[self._rounds], self._present.copy()
        last = self._tick
        if self._lost:
            lost = [self._nodes[name] for name in self._lost]
            last = int(read_at[lost].max()) + config.request_timeout
            answers[lost], read_at[lost] = False, self._tick
        if config.faults.missing > 0:
            for name, node in self._nodes.items():
                if config.faults.is_missing(streams, "metrics-server", f"{name}#{number}"):
                    answers[node], read_at[node] = False, self._tick
        last = min(max(last, read_at.item(read_at.argmax())), self._tick + config.resolution)
        return _Round(read_at, answers, last + config.faults.delay(streams, "metrics-server", number))

    def _draw_ahead(self) -> None:
        """Draw the delays of the present nodes for this round and the next ones."""
        nodes, width = np.fromiter(self._nodes.values(), np.int64, len(self._nodes)), self._node_count + 1
        # With few nodes, the rows would cost more than the draws.
        rounds = self._rounds + np.arange(1 + _READINGS_AHEAD // max(width, 64))
        delays = np.zeros((len(rounds), width), np.int64)
        delays[:, nodes] = self._delays(nodes, rounds[:, None])
        self._drawn = dict(zip(rounds.tolist(), delays, strict=True))
        self._present = np.zeros(width, np.bool_)
        self._present[nodes] = True

    def _delays(self, nodes: Ints, rounds: Ints) -> Ints:
        """How long after their ticks nodes are read."""
        spread = min(_DELAY_PER_NODE * len(self._nodes), _LONGEST_DELAY)
        return (uniforms(self._seeds[nodes], rounds) * spread).astype(np.int64) * MILLISECOND

    def _end(self, done: _Round) -> None:
        """The next round begins at its tick, or at once if that has passed; ticks in between are dropped."""
        self._round = None
        self._rounds += 1
        resolution = self.config.resolution
        following = self._tick + resolution - (self._tick - self._first) % resolution
        self._tick = max(following, done.publish)

    def _publish(self, done: _Round) -> None:
        table = self._table
        rows = true_at(table.alive)
        node = np.minimum(table.node.take(rows), len(done.read_at) - 1)
        # cAdvisor keeps counting whether or not the kubelet is scraped.
        seen, moment = table.measure(rows, done.read_at.take(node))
        answered = true_at(seen & done.answers.take(node))
        rows = rows.take(answered)
        table.points.store(
            rows,
            table.slot,
            moment.take(answered),
            table.cpu.take(rows),
            table.memory.take(rows),
            self.config.resolution,
        )
        self._summarise(rows)

    def _summarise(self, rows: Ints) -> None:
        """From containers to pods: sums, the earliest time stamp; a container without points hides its pod.

        Where containers share the earliest time stamp, the window is the first one's (upstream: any one's).
        """
        table, points = self._table, self._table.points
        slot, time, earlier_time = table.slot.take(rows), points.time.take(rows), points.earlier_time.take(rows)
        visible = np.zeros(table.slots, np.bool_)
        visible[slot] = True
        whole = earlier_time != NEVER
        if not all_true(whole):
            visible[slot[~whole]] = False
            rows, slot, time, earlier_time = rows[whole], slot[whole], time[whole], earlier_time[whole]
        window = window_of(time, earlier_time)
        earliest = np.full(table.slots, LONGEST)
        np.minimum.at(earliest, slot, time)
        windows = np.zeros(table.slots, np.int64)
        first = true_at(time == earliest.take(slot))[::-1]
        windows[slot.take(first)] = window.take(first)
        self._rows, self._slots, self._windows = rows, slot, window
        self._amounts.clear()
        self._values.clear()
        # Time stamps lose their fractions on the wire (metav1.Time), windows do not.
        self._visible, self._time, self._window = visible, earliest // SECOND * SECOND, windows

    def _amounts_of(self, resource: str) -> Ints:
        """What the containers of the last round use; nobody asks for memory in most clusters."""
        amounts = self._amounts.get(resource)
        if amounts is None:
            points, rows = self._table.points, self._rows
            if resource == CPU:
                amounts = cpu_milli(points.cpu.take(rows) - points.earlier_cpu.take(rows), self._windows)
            else:
                amounts = points.memory.take(rows) * 1000
            self._amounts[resource] = amounts
        return amounts

    def _values_of(self, resource: str) -> Ints:
        """The same of pods, by slot."""
        values = self._values.get(resource)
        if values is None:
            values = self._values[resource] = np.zeros(len(self._visible), np.int64)
            np.add.at(values, self._slots, self._amounts_of(resource))
        return values

    # ---- rounds that show nothing new

    @property
    def rounds_remembered(self) -> int:
        """What the server holds depends on so many of the last rounds alone: each container has two points in them."""
        config = self.config
        return -(-(config.housekeeping.longest + _LONGEST_DELAY * MILLISECOND) // config.resolution) + 1

    def forecast(self, since: int, until: int) -> Forecast | None:
        """The next rounds, if all containers use the same from `since` to `until` and nothing else happens.

        None unless they will show the values of the last round, and are enough to be worth it. Call it between rounds.
        """
        count = min(self._regular_rounds(until), STEADY_ROUNDS)
        if count <= self.rounds_remembered + 1:
            return None
        # A second more, which time stamps lose on the wire: no window then seems to begin before its pod was ready.
        if not all_true(self._table.points.earlier_time[self._rows] >= since + SECOND):
            return None
        return self._forecast(count)

    def timing(self, until: int) -> Forecast | None:
        """Return the timing of the next rounds under any load, or None unless each container has two real points."""
        points, rows, resolution = self._table.points, self._rows, self.config.resolution
        count = self._regular_rounds(until)
        if not rows.size or count <= self.rounds_remembered:
            return None
        start = points.start[rows]
        if not all_true((points.earlier_time[rows] >= start) & (points.time[rows] - start >= resolution)):
            return None
        if self._round is not None and self._rounds not in self._drawn:
            # The nodes have changed since this round began.
            return None
        return self._forecast(count)

    def ahead(self, forecast: Forecast, looks: Looks) -> RoundsAhead:
        """Return what the rounds of a forecast will show, given the usage in `looks`."""
        return RoundsAhead(self._table, forecast, looks)

    def take_rounds(self, rounds: RoundsAhead, count: int) -> None:
        """Take on the state that the first `count` of these rounds leave."""
        forecast = rounds.forecast
        if forecast.first + count > self._rounds:
            rounds.put(count - 1)
            self._summarise(forecast.rows)
            self._round, self._rounds, self._tick = None, forecast.first + count, forecast.ticks[count]

    def _regular_rounds(self, until: int) -> int:
        """Return how many rounds to forecast for the time up to `until`, or 0 if one may fail or miss a container."""
        config, containers = self.config, len(self._rows)
        if self._lost or config.outages or config.faults != NO_FAULTS or (self._tick - self._first) % config.resolution:
            return 0
        if containers != np.count_nonzero(self._table.alive):
            return 0
        most = most_rounds(containers, config.resolution, config.housekeeping)
        return min(most, (until - self._tick) // config.resolution + 2)

    def _forecast(self, count: int) -> Forecast:
        config, table, rows = self.config, self._table, self._rows
        nodes = np.fromiter(self._nodes.values(), np.int64, len(self._nodes))
        ticks = self._tick + config.resolution * np.arange(count)
        delays = np.zeros((self._node_count, count), np.int64)
        delays[nodes] = self._delays(nodes[:, None], self._rounds + np.arange(count))
        return Forecast(
            table.rhythm,
            config.housekeeping,
            first=self._rounds,
            ticks=ticks,
            publishes=ticks + delays.max(axis=0, initial=0),
            rows=rows,
            slots=self._slots,
            read_at=ticks + delays[table.node[rows]],
        )

    def pass_rounds(self, forecast: Forecast, now: int) -> None:
        """Leave out the rounds of a forecast that were due before now. `rounds_remembered` more must follow."""
        count = bisect_left(forecast.publishes, now)
        if forecast.first + count > self._rounds:
            forecast.move_housekeeping(count - 1)
            self._round, self._rounds, self._tick = None, forecast.first + count, forecast.ticks[count]

    # ---- by slots, for who knows them

    def slot(self, uid: str) -> int | None:
        """The slot of a running pod: a small number of its own."""
        running = self._table.running.get(uid)
        return None if running is None else running.slot

    def shown(self, resource: str) -> Shown:
        """The pods that have metrics."""
        slots = true_at(self._visible)
        return Shown(slots, self._time[slots], self._window[slots], self._values_of(resource)[slots])

    def sample(self, resource: str, slot: int) -> PodMetric | None:
        """What is shown of one pod."""
        if slot >= len(self._visible) or not self._visible[slot]:
            return None
        return PodMetric(int(self._time[slot]), int(self._window[slot]), int(self._values_of(resource)[slot]))

    # ---- the API

    def resource(
        self, resource: str, namespace: str, selector: LabelQuery, container: str | None, now: int
    ) -> tuple[Mapping[str, PodMetric], int]:
        """See MetricsClient.resource."""
        outages = self.config.outages
        failure = outage_at(outages, "error", now)
        if failure is not None:
            raise MetricsError.unavailable(API, f"{failure.reason} (get pods.metrics.k8s.io)")
        names, slots = self._shown(namespace, selector, lacking(outages, now))
        if not names or outage_at(outages, "empty", now) is not None:
            raise MetricsError.nothing(API)
        first = int(self._time[slots[0]])
        if resource not in _RESOURCES:
            return {}, first
        times, windows = self._time[slots].tolist(), self._window[slots].tolist()
        if container is None:
            values = self._values_of(resource)[slots].tolist()
            return dict(zip(names, map(PodMetric, times, windows, values), strict=True)), first
        row_of = self._rows_of(namespace, selector, container)
        places = np.searchsorted(self._rows, [row_of.get(name, 0) for name in names])
        values = self._amounts_of(resource).take(places, mode="clip").tolist()
        return {
            name: PodMetric(time, window, value)
            for name, time, window, value in zip(names, times, windows, values, strict=True)
            if name in row_of
        }, first

    def _shown(self, namespace: str, selector: LabelQuery, without: frozenset[str]) -> tuple[list[str], Ints]:
        """Names and slots of the pods that exist and have metrics, in the order of their names."""
        members = self._index.members(namespace, selector)
        running = self._table.running
        slots = np.fromiter((_slot_of(running.get(uid)) for uid in members.uids), np.int64, len(members.uids))
        known = (slots != NO_SLOT) & (slots < len(self._visible))
        shown = known.copy()
        shown[known] = self._visible[slots[known]]
        if without:
            shown &= np.fromiter((name not in without for name in members.names), np.bool_, len(members.names))
        positions = true_at(shown)
        return [members.names[i] for i in positions.tolist()], slots[positions]

    def _rows_of(self, namespace: str, selector: LabelQuery, container: str) -> dict[str, int]:
        """The row of the container by pod name, for the containers that have points."""
        members = self._index.members(namespace, selector)
        found: dict[str, int] = {}
        for name, uid in zip(members.names, members.uids, strict=True):
            running = self._table.running.get(uid)
            row = NO_SLOT if running is None else running.rows.get(container, NO_SLOT)
            if row != NO_SLOT and self._table.points.time[row] != NEVER:
                found[name] = row
        return found


def _slot_of(running: RunningPod | None) -> int:
    return NO_SLOT if running is None else running.slot
