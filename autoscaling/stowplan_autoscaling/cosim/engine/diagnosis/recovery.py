"""This module follows a drill: how the faults harm each workload, and when the cluster has recovered or is stuck.

Each workload is compared with its own state just before the first fault, so an earlier shortage does not count as harm.
A run without faults ends when the cluster has settled, and reports where the pods are.
"""

from __future__ import annotations

from collections import Counter, defaultdict, deque
from collections.abc import Iterator
from dataclasses import dataclass, field
from functools import cached_property
from typing import TYPE_CHECKING, Final, Literal

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.engine.job_rush import JobRush
from stowplan_autoscaling.cosim.engine.observers.node_pools import state_of
from stowplan_autoscaling.cosim.engine.observers.pods import DONE, READY, STARTING, TERMINATING, PodLife
from stowplan_autoscaling.cosim.engine.upgrade import is_working
from stowplan_autoscaling.cosim.loading.pools.members import offering_of
from stowplan_autoscaling.cosim.loading.queue_workers import accepted_waits
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import shortage_has
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.report import (
    DrainBlocker,
    LostLoad,
    NodeShare,
    Recovery,
    RecoveryPoint,
    WorkloadHarm,
)
from stowplan_autoscaling.demand.load.service import Service
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.needs import ONE_POD
from stowplan_autoscaling.supply.pools import SPOT

from .new_nodes import needing_new_nodes
from .obstacles import Obstacle, drain_obstacles, owner_name, pool_obstacles
from .settling import ScaleDowns
from .shortages import Shortages, preemption_of, waits_for_node
from .stages import stage_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly
    from stowplan_autoscaling.cosim.engine.load.workload_load import Model
    from stowplan_autoscaling.cosim.engine.observers.job_pods import JobPods
    from stowplan_autoscaling.inputs.spec.faults import DrillSpec

_QUIET: Final = 90.0
"""The cluster has settled after this many seconds without a change. An HPA has seen the load by then."""
_LONGEST_LEAD: Final = 7200.0
"""After this many seconds the cluster counts as settled, even if pods are still starting."""
_HOLD: Final = 300.0
"""Multiplied load has to be served for this many seconds."""
_PATIENCE: Final = 480.0
"""The cluster is stuck after this many seconds without progress. A volume is detached by force after 6 min."""
_AUTOSCALER_PATIENCE: Final = 1500.0
"""This is `_PATIENCE` for the Cluster Autoscaler, which backs off for minutes and removes a dead node after 20 min."""
_TOLERATED: Final = 300
"""By default a pod tolerates a dead node for this many seconds. The node is NotReady within another minute."""
_LONG_PATIENCE: Final = 6 * 3600.0
"""This replaces `_PATIENCE` while a pod is starting or stopping, or a Job holds a node."""
_LOST: Final = 5.0
"""A service has lost load once it is this many seconds of its load behind."""
_LATE: Final = 120.0
"""A queue, whose messages can wait, has lost load once it is this many seconds of its load behind."""
_NOISE: Final = 0.01
_WINDOW: Final = 60.0


class _Load:
    """This class tracks a spec.demand entry's unserved load, beyond the share that it missed before the faults."""

    def __init__(self, model: Model, max_wait: float) -> None:
        self._model = model
        self._limit = _LOST if isinstance(model, Service) else max_wait
        self._history: deque[tuple[float, float, float]] = deque()
        self._usual = self._behind = 0.0
        self.share = 0.0
        """This is the share of the last minute's load that was not served."""
        self.lost = 0.0
        """This is the largest backlog so far, in seconds of load, or 0 if it stayed below the limit."""
        self.losing_seconds = 0.0
        self.peak_share = 0.0
        """This is the largest share of the load between two samples that was not served."""
        self._missed_seconds = 0.0

    def update(self, seconds: float, *, has_begun: bool, counts: bool) -> None:
        model, history = self._model, self._history
        arrived, unserved = model.arrived, model.arrived - model.served
        if history and has_begun:
            last, arrived_before, unserved_before = history[-1]
            rate = model.load.at(seconds)
            more = unserved - unserved_before - self._usual * (arrived - arrived_before)
            if rate and (counts or more < 0):
                self._behind = max(self._behind + more / rate, 0.0)
                self.lost = max(self.lost, self._behind * (self._behind >= self._limit))
            if counts and more > _NOISE * (arrived - arrived_before) > 0:
                share = min(more / (arrived - arrived_before), 1.0)
                self.losing_seconds += seconds - last
                self._missed_seconds += share * (seconds - last)
                self.peak_share = max(self.peak_share, share)
        history.append((seconds, arrived, unserved))
        while len(history) > 1 and history[1][0] <= seconds - _WINDOW:
            history.popleft()
        offered = arrived - history[0][1]
        self.share = max(unserved - history[0][2], 0.0) / offered if offered > 0 else 0.0
        if not has_begun:
            self._usual = self.share if self.share > _NOISE else 0.0

    @property
    def is_losing(self) -> bool:
        return self.share > self._usual + _NOISE

    def report(self) -> LostLoad | None:
        """Return how much was not served and for how long, or None if it never was more than noise."""
        if not self.losing_seconds:
            return None
        return LostLoad(
            seconds=rounded(self.losing_seconds),
            share=rounded(self._missed_seconds / self.losing_seconds),
            peak_share=rounded(self.peak_share),
        )


@dataclass(slots=True)
class _Followed:
    """This class tracks one long-running workload. `before` is the number of pods that served before the faults."""

    loads: list[_Load]
    lives: list[PodLife] = field(default_factory=list)
    before: int = 0
    serving: int = 0
    missing: int = 0
    down_seconds: float = 0.0
    misrouted_at: float = -1.0
    misrouted_seconds: float = 0.0
    first_cause: tuple[str, str] | None = None
    stages: dict[str, float] = field(default_factory=lambda: defaultdict(float))
    """The seconds of its downtime, by what it waited for."""

    @property
    def lost(self) -> float:
        return max((each.lost for each in self.loads), default=0.0)

    @property
    def is_losing(self) -> bool:
        return any(each.is_losing for each in self.loads)


class RecoveryWatch:
    """This class observes a run with spec.drill. The run ends when `is_over` is set."""

    def __init__(self, assembly: Assembly, spec: DrillSpec, jobs: JobPods) -> None:
        self._jobs = jobs
        self._assembly = assembly
        self._world = world = assembly.world
        self._scale_down_for = spec.scale_down_for / SECOND
        self._workloads: dict[str, _Followed] = {}
        self._needs = world.simulation.needs
        self._per_node = {name for name, need in self._needs.items() if need.is_per_node}
        self._scale_downs = ScaleDowns(world)
        self._shortages = Shortages(assembly)
        self._short_before: list[str] = []
        self._down_before: list[str] = []
        self._old_nodes: set[str] = set()
        self._held: Counter[Obstacle] = Counter()
        self._timeline: list[RecoveryPoint] = []
        self._last = self._hourly = 0.0
        self.expect_faults(spec)

    def expect_faults(self, spec: DrillSpec) -> None:
        """Wait for the faults that the simulation has now, even if the cluster has settled without them."""
        world = self._world
        self._until = spec.until
        faults = world.spec.faults
        self._begin = min((each.at / SECOND for each in faults), default=float("inf"))
        notice = world.spec.provider.spot.notice
        self._earliest = max(
            (
                (each.at + (each.duration or 0) + (notice if each.spot_lost else 0)) / SECOND
                + (_TOLERATED + _WINDOW if each.node_lost or each.zone_lost else 0.0)
                + (0.0 if each.traffic is None else each.traffic.ramp / SECOND + _HOLD)
                for each in faults
            ),
            default=0.0,
        )
        """The faults cannot have taken full effect before this time."""
        self._rush: JobRush | None = None
        for fault in faults:
            if fault.traffic is not None and world.simulation.timeline.rush and self._rush is None:
                self._rush = JobRush(
                    self._assembly, fault.at / SECOND, fault.traffic.factor, fault.traffic.ramp / SECOND
                )
                self._earliest = max(self._earliest, self._rush.end)
        self._best: tuple[int, ...] | None = None
        self._progressed = self._troubled = self._excused = 0.0
        self._end: Literal["recovered", "stuck", "harmed", "cut"] = "cut"
        self.is_over = False

    def sampled(self, seconds: float) -> None:
        """Read the state of the cluster, and decide whether the drill is over."""
        has_begun = seconds >= self._begin and bool(self._workloads or self._last)
        self._count(seconds, has_begun=has_begun)
        if has_begun:
            self._follow(seconds)
        else:
            self._prepare(seconds)
        self._last = seconds
        self.is_over = self._end != "cut" and self._until != "Duration"

    def _count(self, seconds: float, *, has_begun: bool) -> None:
        assembly = self._assembly
        for each in self._workloads.values():
            each.lives = []
        pods = assembly.server.all("Pod")
        for key, life in assembly.book.lives.items():
            # Placeholder pods, which have a negative priority, exist to be displaced.
            spec, name = pods[key].spec, owner_name(life)
            is_lasting = name in self._needs or (spec.restart_policy or "Always") == "Always"
            if life.is_own or life.state == DONE or not is_lasting:
                continue
            if name in self._per_node:
                continue
            if (spec.priority or 0) >= 0 or name in assembly.loads.groups:
                self._followed(name).lives.append(life)
        for name, each in self._workloads.items():
            each.serving = sum(map(assembly.availability.is_serving, each.lives))
            if any(life.state == READY and not assembly.faults.is_alive(life.node) for life in each.lives):
                each.misrouted_at = seconds
                each.misrouted_seconds += seconds - self._last
            for load in each.loads:
                load.update(seconds, has_begun=has_begun, counts=each.misrouted_at < self._last)
            if not has_begun:
                # A workload that crashes without a fault has no pods that it can rely on.
                outages = assembly.availability.outages.get(name, ())
                each.before = 0 if any(outage.has(Trait.CRASH) for outage in outages) else each.serving
            each.missing = max(min(self._wanted(name, each.before), each.before) - each.serving, 0)

    @cached_property
    def _max_waits(self) -> dict[str, float]:
        return accepted_waits(self._world.simulation)

    def _followed(self, name: str) -> _Followed:
        if name not in self._workloads:
            group = self._assembly.loads.groups.get(name)
            wait = self._max_waits.get(name, _LATE)
            self._workloads[name] = _Followed([_Load(entry.model, wait) for entry in group.entries] if group else [])
        return self._workloads[name]

    def _wanted(self, name: str, default: int) -> int:
        workload = self._assembly.book.workloads.get(name)
        wanted = None if workload is None else self._assembly.availability.wanted(workload)
        return default if wanted is None else wanted

    def _is_down(self, name: str) -> bool:
        """Return whether the faults have left a workload below its need."""
        followed = self._workloads[name]
        if not followed.missing:
            return False
        if self._wanted(name, -1) < 0:
            return not followed.serving
        return self._assembly.availability.is_down(self._assembly.book.workloads[name])

    def _was_down(self, name: str) -> bool:
        """Return whether a workload is below its need without a fault."""
        if not self._workloads[name].before:
            return True
        return self._wanted(name, -1) > 0 and self._assembly.availability.is_down(self._assembly.book.workloads[name])

    def _may_lack_quorum(self, name: str) -> bool:
        """Return whether the faults have left a StatefulSet whose need is not known without a majority."""
        availability = self._assembly.availability
        if availability.minority_at.get(name, -1.0) < self._begin or not Key.parse(name).traits.holds_data:
            return False
        was_down = any(each.begin >= self._begin for each in availability.outages.get(name, ()))
        return self._wanted(name, 0) > 2 and self._needs.get(name, ONE_POD).source == "default" and not was_down

    def _progress(self, seconds: float, *left: int) -> None:
        """Note the time if less is left to do than ever before."""
        if self._best is None or left < self._best:
            self._best, self._progressed = left, seconds

    def _prepare(self, seconds: float) -> None:
        """Follow the cluster before the faults. Without faults, the run ends when no more pods come or go."""
        workloads = self._workloads
        self._hourly = self._world.recorder.hourly
        self._old_nodes = set(self._assembly.server.all("Node"))
        self._short_before = sorted(
            name
            for name, each in workloads.items()
            if each.before < self._wanted(name, len(each.lives)) or any(load.share > _NOISE for load in each.loads)
        )
        self._down_before = [name for name in self._short_before if self._was_down(name)]
        if not self._world.spec.faults:
            self._progress(seconds, -sum(each.serving for each in workloads.values()))
            is_moving = self._scale_downs.are_pending(seconds) or any(map(self._is_on_its_way, workloads.values()))
            if is_moving or seconds < self._scale_down_for:
                self._troubled = seconds
            if seconds - max(self._progressed, self._troubled) >= _QUIET or seconds >= _LONGEST_LEAD:
                self._end = "recovered"

    def _follow(self, seconds: float) -> None:
        assembly, upgrade = self._assembly, self._assembly.player.upgrade
        workloads, length = self._workloads.values(), seconds - max(self._last, self._begin)
        for name, each in self._workloads.items():
            if self._is_down(name):
                each.down_seconds += length
                each.stages[stage_of(assembly, each.lives)] += length
            if each.first_cause is None and each.is_losing and each.misrouted_at < self._last:
                each.first_cause = self._shortages.of(name, each.lives)
            elif not each.is_losing and not each.lost:
                each.first_cause = None
        nodes = assembly.server.all("Node")
        point = RecoveryPoint(
            rounded(seconds - self._begin),
            sum(each.missing for each in workloads),
            sum(map(self._is_down, self._workloads)),
            sum(each.is_losing and each.lost > 0 for each in workloads),
            sum(is_working(node) and assembly.faults.is_alive(name) for name, node in nodes.items()),
            0 if upgrade is None else len(upgrade.old),
        )
        if not self._timeline or self._timeline[-1][1:] != point[1:]:
            self._timeline.append(point)
        is_upgrading = upgrade is not None and not upgrade.is_done
        if is_upgrading:
            self._held.update(dict.fromkeys(self._obstacles(only_draining=True), round(length)))
        if point.missing or any(each.is_losing for each in workloads):
            self._troubled = seconds
        self._end = "cut"
        is_harmed = any(each.lost for each in workloads)
        if self._rush is not None:
            self._rush.sampled(seconds)
            is_harmed = is_harmed or bool(self._rush.harms)
        if self._until == "Harmed" and is_harmed:
            self._end = "harmed"
        elif seconds < self._earliest:
            self._progressed = seconds
        elif not is_upgrading and seconds - max(self._troubled, self._begin) >= _QUIET:
            self._end = "recovered"
        else:
            if not is_upgrading:
                dead = len(nodes) - point.nodes
                self._progress(seconds, point.missing, dead, -sum(each.serving for each in workloads))
            self._end = "stuck" if self._is_stuck(seconds) else "cut"

    def _is_stuck(self, seconds: float) -> bool:
        upgrade = self._assembly.player.upgrade
        idle = seconds - max(self._progressed, 0.0 if upgrade is None else self._world.since_start(upgrade.progressed))
        patience = _PATIENCE if self._world.spec.supply.cluster_autoscaler is None else _AUTOSCALER_PATIENCE
        if idle < patience or (self._troubled < seconds and (upgrade is None or upgrade.is_done)):
            return False
        obstacles = self._obstacles(only_draining=False)
        is_slow = any(each.cause == "task" for each in obstacles) or any(
            self._is_on_its_way(each) for name, each in self._workloads.items() if name not in self._short_before
        )
        if any(each.is_timed for each in obstacles) or (is_slow and idle < _LONG_PATIENCE):
            self._excused = seconds
        if self._assembly.components.awaits_retry or (upgrade is not None and upgrade.timed_drains):
            self._excused = seconds
        # The controllers need a moment once a long wait is over.
        return seconds - self._excused >= _QUIET

    def _is_on_its_way(self, workload: _Followed) -> bool:
        """Return whether one of its pods starts or stops without an error, or waits for a node or its eviction."""
        assembly, warnings = self._assembly, self._world.recorder.clues.warnings
        for life in workload.lives:
            if life.node and not assembly.faults.is_alive(life.node):
                tolerations = assembly.server.get("Pod", life.key).spec.tolerations
                if life.state != TERMINATING and any(
                    (each.toleration_seconds or 0) > _TOLERATED for each in tolerations
                ):
                    return True
            elif life.state == STARTING and assembly.server.get("Pod", life.key) in assembly.broken:
                continue
            elif life.state in {STARTING, TERMINATING}:
                warning = warnings.get(f"Pod {life.key}")
                if not life.restarts and (warning is None or warning.reason in {"Unhealthy", "FailedScheduling"}):
                    return True
            elif not life.node and waits_for_node(assembly, life):
                if self._shortages.of(owner_name(life), [life])[0] == "node-start-up":
                    return True
        return False

    def _obstacles(self, *, only_draining: bool) -> list[Obstacle]:
        """Return the obstacles on an upgrade's old nodes. `only_draining` omits nodes that wait for their turn."""
        assembly, upgrade = self._assembly, self._assembly.player.upgrade
        if upgrade is None:
            return []
        machines = {} if assembly.provider is None else assembly.provider.machines
        draining = [
            name
            for name in upgrade.old
            if state_of(assembly.server.get("Node", name)) == "Cordoned"
            or (name in machines and machines[name].is_leaving)
        ]
        lives: dict[str, list[PodLife]] = {name: [] for name in (only_draining and draining) or upgrade.old}
        for life in assembly.book.lives.values():
            if life.node in lives and upgrade.must_evict(life):
                lives[life.node].append(life)
        return list(dict.fromkeys(each for name in lives for each in drain_obstacles(assembly, name, lives[name])))

    # ---- the report --------------------------------------------------------------------------

    def report(self) -> Recovery:
        """Return what the drill has shown so far."""
        upgrade, seconds = self._assembly.player.upgrade, self._world.seconds
        lives = self._assembly.book.lives
        for workload in self._workloads.values():
            # A run can end between two samples, when some pods of the last one are gone.
            workload.lives = [life for life in workload.lives if lives.get(life.key) is life]
        final = self._obstacles(only_draining=False) if self._end != "recovered" else []
        if upgrade is not None and self._end == "stuck":
            final += pool_obstacles(self._assembly, upgrade.old, has_other_cause=bool(final))
        upgrade_seconds = None
        if upgrade is not None and upgrade.is_done:
            took = self._world.since_start(upgrade.progressed)
            upgrade_seconds = rounded(max(took - self._begin, 0.0))
        else:
            changes = [self._begin + point.seconds for point in self._timeline[1:]]
            took = min((each for each in changes if each > self._troubled), default=self._troubled)
        is_loss = upgrade is None and any(fault.traffic is None for fault in self._world.spec.faults)
        last = [point._replace(seconds=rounded(seconds - self._begin)) for point in self._timeline[-1:]]
        return Recovery(
            end=self._end,
            seconds=rounded(max((took if self._end == "recovered" else seconds) - self._begin, 0.0)),
            harms=(*self._harms(), *self._job_harms()),
            blockers=tuple(
                DrainBlocker(
                    cause=each.cause,
                    object=each.object,
                    workload=each.workload,
                    seconds=self._held[each],
                    is_final=each in final,
                    detail=each.detail,
                )
                for each in sorted({*self._held, *final})
            ),
            old_nodes=0 if upgrade is None else len(upgrade.old),
            upgrade_seconds=upgrade_seconds,
            short_before=tuple(sorted({*self._short_before, *(() if self._world.spec.faults else self._rolling())})),
            down_before=tuple(self._down_before),
            ended_instances=self._assembly.player.ended,
            overdue=() if upgrade is None else tuple(sorted(upgrade.overdue)),
            forced=() if upgrade is None else tuple(sorted(upgrade.forced)),
            forced_after={} if upgrade is None else dict(sorted(upgrade.forced.items())),
            sequences=() if upgrade is None else tuple(sorted(upgrade.sequences)),
            nodes_left=() if upgrade is None else tuple(upgrade.old),
            may_return=() if upgrade is None else tuple(sorted(upgrade.may_return)),
            uncertain_webhooks=tuple(sorted(self._assembly.components.uncertain_webhooks)),
            lost_majority=tuple(sorted(filter(self._may_lack_quorum, self._workloads))),
            need_new_node=needing_new_nodes(self._assembly, self._old_nodes) if is_loss else {},
            misrouted_seconds=max(
                (each.misrouted_seconds for each in self._workloads.values() if each.loads), default=0.0
            ),
            hourly_before=rounded(self._hourly),
            hourly_after=rounded(self._world.recorder.hourly),
            nodes=() if self._world.spec.faults else tuple(self._placement()),
            timeline=(*self._timeline, *last),
        )

    def _rolling(self) -> Iterator[str]:
        """Yield the Deployments that still have pods of an earlier template."""
        for key, each in self._assembly.server.all("Deployment").items():
            if each.status.updated_replicas < each.status.replicas:
                yield f"Deployment {key}"

    def _harms(self) -> Iterator[WorkloadHarm]:
        assembly, seconds = self._assembly, self._world.seconds
        for name, each in sorted(self._workloads.items()):
            down = each.down_seconds
            if each.before and self._wanted(name, -1) >= 0:
                outages = assembly.availability.outages.get(name, ())
                down = sum(
                    one.seconds(seconds) for one in outages if one.begin >= self._begin and one.cause != "scale-down"
                )
            is_losing = each.is_losing and each.lost > 0
            cause = preemption_of(assembly, name) or each.first_cause or ("", "")
            if each.missing or (is_losing and self._end != "harmed"):
                cause = self._shortages.of(name, each.lives)
            elif shortage_has(cause[0], Trait.UNTIL_EVICTED):
                cause = ("too-few-left", "")
            if each.missing or down or each.lost:
                yield WorkloadHarm(
                    workload=name,
                    replicas=each.before,
                    missing=each.missing,
                    down_seconds=rounded(float(down)),
                    lost_seconds=rounded(each.lost),
                    lost_load=max(each.loads, key=lambda load: load.lost).report() if each.lost else None,
                    is_losing=is_losing,
                    is_down=self._is_down(name),
                    has_load=bool(each.loads),
                    elects_leader=assembly.components.elects_leader(name),
                    need=self._needs.get(name, ONE_POD),
                    cause=cause[0],
                    detail=cause[1],
                    reason=self._shortages.reason(name, cause[0], each.lives),
                    undrained=self._world.recorder.clues.undrained.get(name, ""),
                    stages=dict(each.stages),
                )

    def _job_harms(self) -> Iterator[WorkloadHarm]:
        if self._rush is not None:
            yield from self._rush.harms.values()
        elif all(fault.traffic is None for fault in self._world.spec.faults):
            for name, killed in sorted(self._jobs.killed_since(self._begin).items()):
                if name not in self._workloads:
                    yield WorkloadHarm(workload=name, replicas=0, killed=killed)

    def _placement(self) -> Iterator[NodeShare]:
        pods: dict[str, Counter[str]] = defaultdict(Counter)
        unready: dict[str, set[str]] = defaultdict(set)
        for name, each in self._workloads.items():
            for life in each.lives:
                if self._assembly.availability.is_serving(life):
                    pods[life.node][name] += 1
                else:
                    unready[life.node].add(name)
        for name, node in sorted(self._assembly.server.all("Node").items()):
            if is_working(node):
                bought, count = offering_of(node.metadata.labels), self._assembly.book.nodes.get(name)
                yield NodeShare(
                    node=name,
                    zone=bought.zone,
                    is_spot=bought.capacity_type == SPOT,
                    cpu=count.cpu / 1000 if count else 0.0,
                    memory=count.memory if count else 0,
                    pods=dict(pods[name]),
                    unready=tuple(sorted(unready[name])),
                )
