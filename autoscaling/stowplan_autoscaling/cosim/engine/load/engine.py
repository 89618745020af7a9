"""The load engine updates loads, contention and usage whenever something has changed or a value is read.

A load update takes these steps for the groups that it covers:

    advance -> pods -> CPU demand -> contention on all nodes -> CPU granted -> samples -> usage history

A partial update covers the groups whose pods, load or available CPU have changed. A full update (before a scrape, a
sample of the results or a memory check) covers all groups. The changes of one instant cause one update. Updates for pod
changes are at least `PER_POD` times the number of running pods apart, those for changes of a series at least a second,
and none more than `LONGEST_GAP`. In between, pods keep the CPU of the previous update. While the loads are steady,
periodic updates are skipped (`steady.py`).
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.base.kernel import MICROSECOND, SECOND, Timer
from stowplan_autoscaling.cluster.pods import ClusterPod
from stowplan_autoscaling.cosim.engine.wiring import ceilings, service_model, worker_model
from stowplan_autoscaling.demand.contention.cpu import NANO
from stowplan_autoscaling.demand.load.fleet import Fleet
from stowplan_autoscaling.demand.load.service import Service
from stowplan_autoscaling.demand.load.worker import WorkQueue

from .container_use import ContainerUse, Split
from .recorded_memory import RecordedMemory
from .running_pods import Member
from .startups import Starts
from .steady import SteadyLoads
from .tasks import LOAD as TASKS
from .tasks import Tasks
from .usage_table import Floats, Ints, NodeColumns, Roster
from .usage_totals import Use
from .workload_load import Entry, Group, Model

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.kubelet.kubelets import Kubelets
    from stowplan_autoscaling.cosim.engine.ahead.loads import LoadsAhead
    from stowplan_autoscaling.cosim.engine.ahead.outlook import Outlook
    from stowplan_autoscaling.cosim.engine.observers.pods import PodBook, PodLife
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.demand.load.fleet_rows import Part
    from stowplan_autoscaling.demand.metrics.usage_history import UsageHistory
    from stowplan_autoscaling.inputs.spec.demand import Demand

    from .applications import Applications
    from .cpu_allocation import Plan

PER_POD: Final = 20 * MICROSECOND
"""Load updates for pod changes are at least this far apart per running pod: 0.6 s with 30,000 pods. An update takes
about 0.5 microseconds of real time per pod, so the updates' share of a run does not grow with the cluster.
"""

DRILL_PER_POD: Final = 50 * PER_POD
"""This replaces `PER_POD` in a drill, up to a second. A drill moves pods by the hundred, and calls load lost only from
five seconds on. Downtime is counted from the pods themselves, and stays exact.
"""

SERIES_GAP: Final = SECOND
"""Load updates for changes of a series are at least this far apart."""

CAUGHT_UP_PER_POD: Final = 10 * PER_POD
"""Full load updates for a drained backlog are at least this far apart per running pod."""

LONGEST_GAP: Final = 20 * SECOND
"""Full load updates are at most this far apart, because ramps, leaks and warm-up progress by themselves. The gap is a
little longer than the scrape interval of metrics-server, so the updates for its scrapes suffice.
"""

_ENOUGH: Final = 0.25
"""If every node has this many idle cores, spare CPU is not computed per node."""


class _Due(NamedTuple):
    """This tuple holds the subjects of a load update: services of the fleet, and groups outside the fleet."""

    part: Part
    others: list[Group]


class LoadEngine:
    """This class holds a run's loads. `pod_runs` and `pod_stops` report kubelet events; `look` updates the loads."""

    def __init__(self, world: World, book: PodBook, applications: Applications) -> None:
        self._world = world
        self._book = book
        self._applications = applications
        self.kubelets: Kubelets | None = None
        self.history: UsageHistory | None = None
        self.nodes = NodeColumns()
        self.roster = Roster(self.nodes)
        self.fleet = Fleet(self.roster.ledger)
        """The fleet holds the services that are the only demand on their pods."""
        self.fleet.source = lambda places: self.roster.division.available[places]
        self.fleet.quotas = lambda places: self.roster.quota[places] / NANO
        self.tasks = Tasks(world, self.roster, applications, self._note)
        self._container_use = ContainerUse(world, applications)
        self._starts = Starts(world, self._changed_member)
        self.groups: dict[str, Group] = {}
        self._dirty_groups: list[Group] = []
        """The pods of these groups, or their states, have changed since the last load update."""
        self.entries: dict[str, Entry] = {}
        """The entries are keyed by the name of the demand."""
        self.looked_at = self.fleet.all()
        """The last load update covered these services of the fleet."""
        self.others_looked_at: list[Group] = []
        """The last load update also covered these groups outside the fleet."""
        self.after_look: list[Callable[[], None]] = []
        """These listeners are called after each load update."""
        self.outlook: Outlook | None = None
        """While there is one, it stands in for the periodic load updates, and the state here lags behind."""
        self._time = 0.0
        self._full_at = -1
        self._planned: Timer | None = None
        self._series: Timer | None = None
        self._last = -SECOND
        self._changed = False
        for name, demands in _by_target(world.spec.demand).items():
            fleet = self.fleet if len(demands) == 1 else None
            entries = [self._entry(demand, applications, fleet) for demand in demands]
            self.groups[name] = Group(name, entries, self.roster, book.workload(name).number)
        self.memory = RecordedMemory(self.entries, world.simulation.loads)
        self._loads: Ints = np.zeros(0, np.int64)
        groups = list(self.groups.values())
        self.used = Use(self.roster, {group.workload: group for group in groups})
        self._of_fleet = [group for group in groups if group.service is not None]
        """These groups are indexed by service number."""
        self._others = [group for group in groups if group.service is None]
        self._service_of = np.full(1 + max((group.workload for group in groups), default=-1), -1)
        """This maps a workload's number to the service that is its only demand, or to -1."""
        for number, group in enumerate(self._of_fleet):
            self._service_of[group.workload] = number
            self.fleet.has_requests[number] = group.entries[0].demand.usage is None
        for group in groups:
            self._dirty(group)
        self._start_up = [group for group in groups if group.startup_cpu]
        self._counting: list[Group] = []
        """These services count their served requests per pod."""
        self.steady = SteadyLoads(world, is_steady=self._is_steady, next_change=self._next_change, redo=self.look)
        book.listeners.append(self._pod_changed)

    def _entry(self, demand: Demand, applications: Applications, fleet: Fleet | None) -> Entry:
        startup = applications.startup_of(str(demand.target))
        spec, curve = self._world.spec, self._world.simulation.loads[demand.name].curve
        if curve is None:
            raise ValueError(f"{demand.name}: has no series")
        model: Model
        if (web := demand.service) is not None:
            model = Service(
                service_model(web, startup),
                curve,
                ceilings=ceilings(spec.downstreams, web.downstreams),
                fleet=fleet,
            )
        elif demand.worker is not None:
            model = WorkQueue(
                worker_model(demand.worker, startup),
                curve,
                ceilings=ceilings(spec.downstreams, demand.worker.downstreams),
                backlog=demand.worker.initial_backlog,
            )
        else:
            raise ValueError(f"{demand.name}: is neither web nor worker")
        found = self.entries[demand.name] = Entry(demand, model)
        return found

    def start(self) -> None:
        """Start the demand at the beginning of the run."""
        self._counting = [group for group in self._of_fleet if group.entries[0].counts_by_pod]
        self._plan_series()

    def reload(self) -> None:
        """Follow the simulation's present series, which equal the old ones up to now."""
        for name, entry in self.entries.items():
            model, curve = entry.model, self._world.simulation.loads[name].curve
            assert curve is not None
            model.load = curve
            if isinstance(model, Service):
                model.fleet.set_load(model.number, curve)
        self._changed = True
        self.look()

    def split_of(self, pod: ClusterPod) -> Split:
        """Return how a pod's usage is split among its containers."""
        life = self._book.lives.get(pod.key)
        return self._container_use.of(pod, "" if life is None or life.workload is None else life.workload.name)

    # ---- pod events --------------------------------------------------------------------------

    def pod_runs(self, pod: ClusterPod, life: PodLife, start: str) -> None:
        """Note that all main containers of a pod have started or restarted. `start` names the kubelet's draws."""
        if life.workload is None or pod.spec.node_name not in self.nodes.rows:
            return
        name = life.workload.name
        group = self.groups.get(name)
        if group is None:
            self.tasks.begin(pod, life, start, self.split_of(pod))
            self._note()
            return
        member = group.members.get(life.key)
        has_started = member is None and pod.is_ready  # The pod comes from a cluster dump.
        if member is None:
            split = self.split_of(pod)
            row = self.roster.add(pod, life.workload.number, split)
            member = Member(life.key, life.uid, row, self._world.seconds)
            member.container = split.main
            group.members.add(member)
            if self.history is not None:
                self.history.assign(row, self.history.load(name), life.uid)
            member.works = bool(self.nodes.works[self.roster.node[row]])
        member.started = self._world.seconds
        member.startup, member.answers = 0.0, True
        if not has_started and self.kubelets is not None and self._applications.startup_of(name) is not None:
            self._starts.begin(group, member, self.kubelets)
        member.is_ready = self._is_ready(pod)
        if member.is_ready:
            member.ready_since = member.started
        self._changed_member(group, member)

    def pod_stops(self, life: PodLife, *, killed: bool) -> None:
        """Note that a main container of a pod has ended; it may restart."""
        if self.tasks.end(life.key):
            self._note()
            return
        found = self._member(life)
        if found is None:
            return
        group, member = found
        self._starts.end(member)
        member.started, member.answers = math.nan, False
        if killed:
            group.lost.append(life.key)
        self._changed_member(group, member)

    def _pod_changed(self, life: PodLife, old: ClusterPod | None, new: ClusterPod | None) -> None:
        if new is None or new.is_terminal:
            self._remove(life)
            return
        is_ready = self._is_ready(new)
        if old is not None and is_ready == self._is_ready(old):
            return
        found = self._member(life)
        if found is None:
            return
        group, member = found
        if is_ready != member.is_ready:
            member.is_ready = is_ready
            member.ready_since = self._world.seconds if is_ready else math.nan
            self._changed_member(group, member)

    def _remove(self, life: PodLife) -> None:
        if self.history is not None:
            self.history.release(life.uid)
        if self.tasks.end(life.key):
            self._note()
        self.tasks.forget(life.key)
        found = self._member(life)
        if found is not None:
            group, member = found
            self._starts.end(member)
            group.members.remove(member)
            self.roster.remove(member.row)
            self._dirty(group)

    def _member(self, life: PodLife) -> tuple[Group, Member] | None:
        group = None if life.workload is None else self.groups.get(life.workload.name)
        member = None if group is None else group.members.get(life.key)
        return None if group is None or member is None else (group, member)

    def _is_ready(self, pod: ClusterPod) -> bool:
        """Return whether a pod is an endpoint: ready and not being deleted."""
        return pod.is_ready and pod.deleted is None

    def node_works(self, name: str, *, works: bool) -> None:
        """Note that a node has stopped responding or has recovered. Its pods get no CPU while it is down."""
        self.nodes.set_working(name, works=works)
        row = self.nodes.rows.get(name, -1)
        for group in self.groups.values():
            for member in group.members:
                if self.roster.node[member.row] == row:
                    member.works = works
                    if not works:
                        group.lost.append(member.key)
                    self._changed_member(group, member)
        self._note()

    def _changed_member(self, group: Group, member: Member) -> None:
        group.members.note(member)
        self._dirty(group)

    def _dirty(self, group: Group) -> None:
        if not group.is_dirty:
            group.is_dirty = True
            self._dirty_groups.append(group)
        self._note()

    def _note(self) -> None:
        """Schedule a load update for the end of this instant, or for when the minimum interval has passed."""
        self._changed = True
        if self._planned is None and self._world.has_begun:
            now = self._world.kernel.now
            gap = PER_POD * len(self.roster)
            if self._world.spec.drill is not None:
                gap = max(gap, min(DRILL_PER_POD * len(self.roster), SECOND))
            when = max(now, self._last + gap)
            self._planned = self._world.kernel.later(when, self._planned_look)

    def _planned_look(self) -> None:
        self._planned = None
        if self._changed:
            self.look(full=False)

    def _plan_series(self) -> None:
        """Schedule the next full load update for the changes that need no pod event."""
        if not self.groups:
            return
        world, kernel, now = self._world, self._world.kernel, self._world.seconds
        last = max(self._full_at, world.start)
        caught_up = max(self.fleet.caught_up(now), world.since_start(last + CAUGHT_UP_PER_POD * len(self.roster)))
        following = min(caught_up, self.fleet.next_change(now), *[group.next_change(now) for group in self._others])
        when = last + LONGEST_GAP
        if following < world.since_start(when):
            when = min(when, max(world.time_of(following), self._last + SERIES_GAP, kernel.now + 1))
        if self._series is not None:
            if self._series.when == when:
                return
            self._series.cancel()
        self._series = kernel.later(when, self._series_changed, periodic=True)

    def _series_changed(self) -> None:
        self._series = None
        self.look_unless_steady()

    def _next_change(self) -> float:
        return min(self.fleet.next_change(self._world.seconds), self.memory.next_change)

    def _is_steady(self) -> bool:
        """Return whether all loads are steady. Queues, workloads with several loads and pods of Jobs never are."""
        if self._others or self.tasks.rows.size or self.roster.has_passed_limit or self._changed:
            return False
        return self.fleet.is_steady(self._world.seconds)

    # ---- outlooks ----------------------------------------------------------------------------

    def follows_series(self) -> bool:
        """Return whether an outlook may begin: usage depends on the series alone, and these are not steady."""
        roster = self.roster
        if self._others or self.tasks.rows.size or roster.has_passed_limit or self._changed or not len(roster):
            return False
        if self.steady.since > self._world.kernel.changed_at or roster.has_released or not roster.division.now.all_work:
            return False
        return self.fleet.follows_loads(self._world.seconds)

    def begin_outlook(self, outlook: Outlook) -> None:
        """Leave the periodic load updates to an outlook."""
        if self._series is not None:
            self._series.cancel()
        self.outlook, self._series = outlook, None

    def jump(self, table: LoadsAhead, begin: int, end: int) -> None:
        """Book the time between two updates of a table, and run the later one, which is now."""
        self._time = self._world.seconds
        self.fleet.serve_all(table.arrived[end] - table.arrived[begin], self._time)
        for by_node, used in zip(self.used.by_node, table.used(begin, end), strict=True):
            by_node += np.bincount(self.roster.node[table.rows], used, len(by_node))
        self._last = self._full_at = self._world.kernel.now
        self._update(self._last, full=True)

    def end_outlook(self) -> None:
        """Take up the periodic load updates again."""
        self.outlook = None
        self._plan_series()

    # ---- load updates ------------------------------------------------------------------------

    def look_unless_steady(self) -> None:
        """Run a periodic full load update unless loads are steady. Then rates and memory hold, but counters lag."""
        if not self.steady.rest.skips():
            self.look()
        elif self._full_at != (now := self._world.kernel.now):
            self._last = self._full_at = now
            self._plan_series()

    def look(self, *, full: bool = True) -> None:
        """Run a load update for every group if `full` is set, and otherwise for the groups that have changed."""
        kernel = self._world.kernel
        now = kernel.now
        if self.outlook is not None and self._full_at == now:
            return
        if kernel.is_catching_up:
            if self._time == self._world.seconds:
                return
            self._update(now, full=True)
        else:
            kernel.catch_up()
            if not self._world.has_begun or (self._full_at == now and not self._changed):
                return
            self.steady.before_update()
            self._changed = False
            self._last = now
            if full:
                self._full_at = now
            self._update(now, full=full)
            self._plan_series()
            if full:
                self.steady.after_update()
        for listener in self.after_look:
            listener()

    def _update(self, now: int, *, full: bool) -> None:
        seconds = self._world.seconds
        self._account(seconds)
        if full:
            self.memory.update(seconds)
        dirty, self._dirty_groups = sorted(self._dirty_groups, key=_workload), []
        due = self._due(None if full else dirty)
        self._advance(due, seconds)
        if dirty:
            rows = self.fleet.rows
            self.fleet.settle(due.part)
            for group in dirty:
                group.set_pods()
            if self.fleet.rows != rows:
                # Some services have more rows now, which has moved the rows of others.
                due = due._replace(part=self.fleet.part(due.part.numbers))
        self._want(due)
        plan = self.roster.division.plan(None if full else self._rows_of(due))
        if not full:
            more = self._touched(plan, due)
            self._advance(more, seconds)
            numbers = np.concatenate([due.part.numbers, more.part.numbers])
            numbers.sort()
            due = _Due(self.fleet.part(numbers), due.others + more.others)
        self.looked_at, self.others_looked_at = due
        self._grant(due, plan)
        self.used.look()
        self.roster.recycle()
        self._set_speeds(due)
        self._record(due, now)

    def groups_looked_at(self) -> list[Group]:
        """Return all groups that the last load update covered."""
        return [self._of_fleet[number] for number in self.looked_at.numbers.tolist()] + self.others_looked_at

    def measure(self) -> None:
        """Sample all services at once, before a caller reads the samples of many."""
        self.fleet.measure(self.fleet.all())

    def _due(self, groups: list[Group] | None) -> _Due:
        """Sort groups into fleet services and others for a load update. None means all groups."""
        if groups is None:
            return _Due(self.fleet.all(), self._others)
        numbers = sorted(group.service.number for group in groups if group.service is not None)
        return _Due(self.fleet.part(numbers), [group for group in groups if group.service is None])

    def _advance(self, due: _Due, seconds: float) -> None:
        self.fleet.advance(due.part, seconds)
        if self._counting:
            chosen = set(due.part.numbers.tolist())
            for group in self._counting:
                if group.service is not None and group.service.number in chosen:
                    group.count()
        for group in due.others:
            group.advance(seconds)

    def _want(self, due: _Due) -> None:
        """Write the CPU demand of the pods into the pod usage table."""
        self.roster.demand[self.fleet.place[due.part.rows]] = self.fleet.want(due.part)
        for group in due.others:
            group.want()

    def _grant(self, due: _Due, plan: Plan) -> None:
        """Apply the CPU allocation to the models, and write their memory usage into the pod usage table."""
        fleet = self.fleet
        fleet.settle(due.part)
        self.roster.division.put(plan)
        fleet.leave(due.part, self._spare(due.part, plan))
        moved = fleet.moved_memory(due.part)
        if moved.numbers.size:
            self.roster.hold(fleet.place[moved.rows], fleet.memory(moved))
        for group in due.others:
            group.grant()
            group.look_at()

    def _spare(self, part: Part, plan: Plan) -> float | Floats:
        """Return cores that every pod of these services may use beyond its demand, or 0 where that is not known.

        A service with spare cores is far from contention and from its limits, and needs no update of its capacity.
        """
        if not plan.all_work or not part.starts.size:
            return 0.0
        if not plan.has_limits and (least := plan.least_idle) >= _ENOUGH:
            return least
        place = self.fleet.place[part.rows]
        spare = plan.idle[self.roster.division.node[place]]
        if plan.has_limits:
            spare = np.minimum(spare, self.roster.quota[place] - plan.wanted[place])
        # Rows beyond the last pod are on no node.
        found: Floats = np.minimum.reduceat(np.where(place > 0, spare, np.inf), part.starts) / NANO
        # Response times under a limit are judged against the exact capacity.
        return np.where(self.fleet.has_requests[part.numbers], 0.0, found) if plan.has_limits else found

    def _account(self, seconds: float) -> None:
        """Accumulate the usage since the last load update."""
        length = seconds - self._time
        self._time = seconds
        if length > 0:
            self.tasks.account(length)
            self.used.book(length)

    def _rows_of(self, due: _Due) -> Ints:
        """Return the rows of the due groups and of all tasks."""
        rows = [self.fleet.place[due.part.rows], self.tasks.rows, *(group.rows for group in due.others)]
        return np.concatenate(rows)

    def _touched(self, plan: Plan, due: _Due) -> _Due:
        """Return the groups whose available CPU has changed, except those that are already due."""
        workloads = plan.touched
        known = self._service_of[workloads[: workloads.searchsorted(len(self._service_of))]]
        is_touched = np.zeros(len(self.fleet), np.bool_)
        is_touched[known[known >= 0]] = True
        is_touched[due.part.numbers] = False
        numbers = set(workloads.tolist()) if self._others else ()
        others = [group for group in self._others if group.workload in numbers and group not in due.others]
        return _Due(self.fleet.part(is_touched.nonzero()[0]), others)

    def _set_speeds(self, due: _Due) -> None:
        """Set the speed of tasks and of starting applications according to the CPU available to them."""
        if self.kubelets is None:
            return
        self.tasks.set_speeds(self.kubelets)
        if not self._start_up:
            return
        chosen = set(due.part.numbers.tolist())
        for group in self._start_up:
            if group in due.others or (group.service is not None and group.service.number in chosen):
                self._starts.set_speeds(group, self.roster.division.available, self.kubelets)

    def _record(self, due: _Due, now: int) -> None:
        history = self.history
        if history is None or self.outlook is not None:
            return
        fleet, seconds = self.fleet, self.roster.ledger.seconds
        numbers = due.part.numbers
        loads = self._history_loads(history)[numbers][fleet.count[numbers] > 0]
        others = []
        for group in due.others:
            if len(group.rows):
                others.append(history.load(group.name))
                seconds[group.rows] = group.cpu_seconds
        if self.tasks.rows.size:
            others.append(history.load(TASKS))
        if others:
            loads = np.concatenate([loads, np.array(others, np.int64)])
        if loads.size:
            history.note(loads, now, seconds, self.roster.memory)

    def _history_loads(self, history: UsageHistory) -> Ints:
        """Return the numbers of the fleet's services in the usage history."""
        if len(self._loads) < len(self.fleet):
            self._loads = np.array([history.load(group.name) for group in self._of_fleet], np.int64)
        return self._loads


def _workload(group: Group) -> int:
    return group.workload


def _by_target(demands: tuple[Demand, ...]) -> dict[str, list[Demand]]:
    found: dict[str, list[Demand]] = {}
    for demand in demands:
        if demand.target is not None:
            found.setdefault(str(demand.target), []).append(demand)
    return found
