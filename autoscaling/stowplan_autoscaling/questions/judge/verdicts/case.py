"""What the judge knows of one candidate: its runs beside the baseline's, its change, and what workloads accept."""

from __future__ import annotations

import math
import re
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, field
from functools import cached_property
from statistics import fmean
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.changed_fields import SIMULATION
from stowplan_autoscaling.cosim.loading.queue_workers import accepted_waits
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.outages import RESTART
from stowplan_autoscaling.inputs.keys import JOBS, LONG_RUNNING, Key
from stowplan_autoscaling.inputs.spec.measures import PER_WORKLOAD, family_of, split_metric
from stowplan_autoscaling.questions.runs.measures.footprints import Footprint
from stowplan_autoscaling.questions.runs.measures.workload_metrics import member_names
from stowplan_scheduler.quantity import parse_quantity

from .outcomes import RULES, SLOWER, Accepted

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.diff.effects import Changes
    from stowplan_autoscaling.questions.runs.measuring import Measures

LEAST_SAVING: Final = 0.05
"""`make live-savings` holds a predicted change of the cost to within this share of the real one."""

_PEAK_LOAD: Final = 4
"""The load during a restart is at most this multiple of the mean."""
_EVICTED_SECONDS: Final = 30
"""An evicted replica's share of the load may be lost for this long."""
_LONGER_WAIT: Final = 1.5
_ADDED_WAIT: Final = 45
"""Unless a worker states its limit, messages may wait longer by that factor or by this many seconds."""
_SAME_WAIT: Final = 1.1
_REPACKED_NODES: Final = 2
_REPACKED_SHARE: Final = 0.05
_LEVERAGE: Final = 4
"""Where nodes come and go, requests explain a change of the cost of up to this multiple of their own change."""
_MORE_REQUESTS: Final = 0.02
"""This change of the cluster's requests explains any change of the cost in the same direction."""
_SAME_REQUESTS: Final = 0.002
"""Surge pods of a rollout move the mean requests of the changed workloads by about this share."""
_SAME_PODS: Final = 0.05
_PLACES_PODS: Final = re.compile(r"\.(?:affinity|topologySpreadConstraints|nodeSelector|nodeName|schedulerName)\b")
_AUTOSCALERS: Final = ("HorizontalPodAutoscaler", "ScaledObject")
_SAME_READY: Final = 0.02
_RESTARTING: Final = 0.25
"""Evictions move the mean ready pods in a part of a run by that share and by this many pods."""
_NONE: Final = Footprint()


@dataclass(frozen=True, kw_only=True)
class Case:
    """A candidate against the baseline. `before` and `after` are their runs, paired by seed.

    `seconds` is the length of a run. `needs` has the ready replicas that a workload needs, if that is not one.
    `targets` has the workload of each metric about a demand or an SLO. `pinned` workloads have an autoscaler whose
    minimum is its maximum, before and after the change. `rescheduled` has the removed or rescheduled Jobs.
    `is_replay` says that the runs stand for a real cluster, and `cost_error` is the backtest's error, as a share.
    """

    candidate: str
    before: Sequence[Measures]
    after: Sequence[Measures]
    changes: Changes
    seconds: float
    needs: Mapping[str, int] = field(default_factory=dict)
    targets: Mapping[str, str] = field(default_factory=dict)
    pinned: Collection[str] = ()
    rescheduled: Collection[str] = ()
    is_replay: bool = False
    has_snapshot: bool = False
    cost_error: float = 0.0
    max_waits: Mapping[str, float] = field(default_factory=dict)
    """The p95 wait of messages that workers state as their limit."""
    is_priced: bool = False
    """Whether the candidate's cost follows from its requests, so that the node count adds no noise to it."""
    explains_nodes: bool = False
    """Whether the change of requests accounts for the difference in nodes, so that no restart excuses it."""
    has_control: bool = False
    """Whether the costs in `before` are those of a cluster with the same restarts."""
    same_load: Collection[str] = ()
    """The workloads whose load the change leaves as it is, without the consumers of queues."""
    container_growth: Mapping[str, float] = field(default_factory=dict)
    """For each workload whose autoscaler changes, the least factor by which a container's CPU request changes."""

    @cached_property
    def members(self) -> dict[str, str]:
        """Return the workloads by their names in metrics."""
        runs = (*self.before, *self.after)
        return {member: name for run in runs for name, member in member_names(run.footprints).items()}

    def workload_of(self, metric: str) -> str:
        """Return the workload that a metric is about, or "" for the whole cluster."""
        family, member = split_metric(metric)
        return self.members.get(member, "") if family in PER_WORKLOAD else self.targets.get(metric, "")

    def is_changed(self, metric: str) -> bool:
        """Return whether a metric is about a workload that the change affects directly."""
        name = self.workload_of(metric)
        return bool(name) and (name in self.changes.affected or name in self.changes.releases)

    def explains_risk(self, workload: str, rise: float) -> bool:
        """Return whether the change edits where a workload's pods go, or moves their number against its risk."""
        return workload in self._placed_anew or self._is_scaled_against(workload, rise)

    def is_spread_by_restart(self, workload: str, rise: float) -> bool:
        """Return whether a fall of a workload's risk has no better reason than the restart for another scheduler."""
        return workload in self._only_change_scheduler and not self._is_scaled_against(workload, rise)

    @cached_property
    def _only_change_scheduler(self) -> set[str]:
        """Return the running workloads that get another scheduler, and no other rule for their placement."""
        moved: set[str] = set()
        constrained: set[str] = set()
        for record in self.changes.records:
            if "defaultConstraints" in record.leaf.path:
                return set()
            if (record.target.kind, record.leaf.path) == (SIMULATION, "schedulerName"):
                moved.update(self.members.values())
            elif record.leaf.path.endswith(".schedulerName"):
                moved.update(record.workloads)
            elif _PLACES_PODS.search(record.leaf.path):
                constrained.update(record.workloads)
        return moved - constrained if self.has_snapshot else set()

    def _is_scaled_against(self, workload: str, rise: float) -> bool:
        before, after = (fmean(_of(run, workload).pods for run in runs) for runs in (self.before, self.after))
        is_scaled = workload in self.changes.affected and abs(after - before) > _SAME_PODS
        return is_scaled and (after - before) * rise < 0

    @cached_property
    def _placed_anew(self) -> set[str]:
        records = [record for record in self.changes.records if _PLACES_PODS.search(record.leaf.path)]
        return {workload for record in records for workload in record.workloads}

    @cached_property
    def may_pack_tighter(self) -> bool:
        """Return whether the change gives the replicas of any workload a reason to end up together."""
        if self.changes.is_cluster_wide:
            return True
        before, after = (fmean(run.values.get("nodes.mean", 0.0) for run in runs) for runs in (self.before, self.after))
        return not self.only_repacks and after < (1 - _REPACKED_SHARE) * before

    def longest_wait(self, metric: str, before: float) -> float:
        """Return up to which p95 wait of messages a worker is not harmed, given the baseline's."""
        return longest_accepted_wait(before, self.max_waits.get(self.workload_of(metric)))

    def is_usually_as_fast(self, demand: str) -> bool:
        """Return whether a demand's latency rises only in a part of the run, as it does in an overload."""
        before, after = (
            fmean(run.usual_latencies.get(demand, 0.0) for run in runs) for runs in (self.before, self.after)
        )
        return not before or after <= (1 + SLOWER) * before

    def accepted(self, metric: str, run: Measures) -> float:
        """Return up to how much of a metric's value in a run is a price rather than harm."""
        name = self.workload_of(metric)
        names = [name] if name else self.members.values()
        match RULES[family_of(metric)].accepted:
            case Accepted.RESTARTS:
                return sum(_of(run, each).restart_seconds for each in names if each not in self._exposed)
            case Accepted.WORK_OF_RESTARTS:
                return max((self._lost_share(each, run) for each in names), default=0.0)
            case Accepted.NODE_START:
                return max((self._wait(each, run) for each in names), default=0.0)
            case Accepted.LATE_JOBS:
                return self._late_jobs(run)
            case Accepted.RETRIES:
                return run.values[metric]
            case _:
                return 0.0

    @cached_property
    def _exposed(self) -> set[str]:
        """Return the workloads that had a spare replica, and whose protection from evictions the change may weaken."""
        changes, found = self.changes, set()
        for name in self.members.values() if changes.is_cluster_wide else changes.exposed:
            before, after = (round(fmean(_of(run, name).pods for run in runs)) for runs in (self.before, self.after))
            only_grows = after > before and name not in changes.constrained and not changes.is_cluster_wide
            if before > self.needs.get(name, 1) and not only_grows and not (after == 1 and self._moves_once(name)):
                found.add(name)
        return found

    def _moves_once(self, name: str) -> bool:
        """Return whether no run evicts a workload more than once, or for another reason than the nodes that go."""
        for run in self.after:
            of_transition = run.transition.evictions.get(name, 0) if run.transition else 0
            if _of(run, name).evictions > min(of_transition, 1):
                return False
        return any(_of(run, name).evictions for run in self.after)

    def _lost_share(self, name: str, run: Measures) -> float:
        """Return the share of a workload's load that its accepted restarts can cost it."""
        if name in self._exposed:
            return 0.0
        own = _of(run, name)
        seconds = own.restart_seconds
        if name not in self.changes.affected and not self.changes.is_cluster_wide:
            # An evicted pod has 1/n of the load, and the more others there are, the likelier they take it over.
            seconds += _EVICTED_SECONDS * own.evictions / max(own.pods, 1) ** 2
        return _PEAK_LOAD * seconds / self.seconds

    @cached_property
    def no_smaller(self) -> set[str]:
        """Return the services whose autoscaler changes under the same load, and that never have less than today."""
        names = rescaled(self.changes).intersection(self.same_load)
        seeds = list(zip(self.before, self.after, strict=True))
        found = set()
        for name in names:
            growth = self.container_growth.get(name, 1.0)
            if all(_is_no_smaller(_of(old, name), _of(new, name), growth) for old, new in seeds):
                found.add(name)
        return found

    def _wait(self, name: str, run: Measures) -> float:
        if name in self.pinned:
            return self.seconds
        # The baseline's wait stays harm, so that a change which ends it is a repair.
        if name in self.no_smaller and any(run is own for own in self.after):
            return self.seconds
        if Key.parse(name).kind not in LONG_RUNNING and run.values.get("nodesStarted"):
            return RESTART
        return 0.0

    def _late_jobs(self, run: Measures) -> float:
        """Return how many Jobs may be missing because they were not asked for, or waited for a node at the end."""
        late = 0
        for name in self.members.values():
            most = max(_of(other, name).jobs_completed for other in (*self.before, *self.after))
            missing = math.ceil(rounded(most - _of(run, name).jobs_completed))
            if name in self.rescheduled:
                late += missing
            elif run.values.get("nodesStarted"):
                late += min(missing, 1)
        return late

    @cached_property
    def only_repacks(self) -> bool:
        """Return whether the change gives nodes no more reason to come or go than any restart does."""
        return self.is_repacking(_REPACKED_SHARE) and self.is_repacking(-_REPACKED_SHARE)

    def is_repacking(self, share: float) -> bool:
        """Return whether any restart could move the cost by this share, and the change gives no other reason for it.

        Seeds cannot measure that, because the baseline has no rollout whose surge pods could leave a node behind.
        """
        if self.changes.is_cluster_wide or self.changes.constrained or self.explains_nodes:
            return False
        nodes = fmean(run.values.get("nodes.mean", 0.0) for run in self.before)
        if abs(share) > max(_REPACKED_SHARE, _REPACKED_NODES / max(nodes, 1.0)):
            return False
        return not self._follows_requests(share)

    def is_unresolved(self, share: float) -> bool:
        """Return whether this change of the cost is a saving too small for a replay to prove with any seeds."""
        if not self.is_replay or not self._is_consolidating:
            return False
        return -LEAST_SAVING < share < 0 and not self._follows_requests(share)

    @property
    def _is_consolidating(self) -> bool:
        return any(run.values.get("nodesEnded") for run in self.before)

    def _follows_requests(self, share: float) -> bool:
        """Return whether the changed workloads' requests move enough to explain this change of the cost."""
        for before, after, whole in zip(
            _requests(self.before, self.changes.workloads),
            _requests(self.after, self.changes.workloads),
            _requests(self.before, self.members.values()),
            strict=True,
        ):
            least = _SAME_REQUESTS * before
            if self._is_consolidating:
                least = min(abs(share) / _LEVERAGE, _MORE_REQUESTS) * whole
            if (after - before) * share > 0 and abs(after - before) > least:
                return True
        return False


def case_of(
    baseline: LoadedSimulation,
    candidate: LoadedSimulation,
    changes: Changes,
    seeds: Sequence[tuple[Measures, Measures]],
    cost_error: float = 0.0,
    *,
    is_priced: bool = False,
    explains_nodes: bool = False,
    has_control: bool = False,
) -> Case:
    """Return a candidate's case. `seeds` pairs its runs with the baseline's, in that order."""
    return Case(
        candidate=candidate.candidate,
        before=[theirs for _, theirs in seeds],
        after=[mine for mine, _ in seeds],
        changes=changes,
        seconds=baseline.spec.duration / 1e9,
        needs={name: need.ready for name, need in baseline.needs.items()},
        targets=_targets(baseline) | _targets(candidate),
        pinned=_pinned(baseline) & _pinned(candidate),
        rescheduled={name for name, _ in _schedules(baseline).items() - _schedules(candidate).items()},
        is_replay=baseline.spec.recording is not None,
        has_snapshot=any(node.dumped for node in baseline.of("Node")),
        cost_error=cost_error,
        max_waits=accepted_waits(candidate),
        is_priced=is_priced,
        explains_nodes=explains_nodes,
        has_control=has_control,
        same_load=_same_load(baseline, candidate),
        container_growth=_container_growth(baseline, candidate, rescaled(changes)),
    )


def longest_accepted_wait(before: float, stated: float | None) -> float:
    """Return up to which p95 wait a worker is not harmed, given today's wait and the limit that it states, if any."""
    if stated is None:
        return max(_LONGER_WAIT * before, before + _ADDED_WAIT)
    return stated if before <= stated else _SAME_WAIT * before


def rescaled(changes: Changes) -> set[str]:
    """Return the workloads whose HPA or ScaledObject changes."""
    return {name for record in changes.records if record.target.kind in _AUTOSCALERS for name in record.workloads}


def _same_load(baseline: LoadedSimulation, candidate: LoadedSimulation) -> set[str]:
    before, after = ({entry.name: entry for entry in loaded.spec.demand} for loaded in (baseline, candidate))
    entries = (*before.values(), *after.values())
    others = (entry for entry in entries if entry.worker is not None or before.get(entry.name) != after.get(entry.name))
    return {str(entry.target) for entry in entries} - {str(entry.target) for entry in others}


def _container_growth(
    baseline: LoadedSimulation, candidate: LoadedSimulation, names: Collection[str]
) -> dict[str, float]:
    before, after = _cpu_requests(baseline, names), _cpu_requests(candidate, names)
    growth = {}
    for name in before.keys() & after.keys():
        factors = [
            cpu / before[name][container] for container, cpu in after[name].items() if before[name].get(container)
        ]
        growth[name] = min(factors, default=1.0)
    return growth


def _cpu_requests(loaded: LoadedSimulation, names: Collection[str]) -> dict[str, dict[str, int]]:
    """Return the CPU requests of these workloads, by workload and container."""
    # A review that ends at the diff imports this file, and does not load the engine.
    from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of

    found = {}
    for workload in loaded.of(*LONG_RUNNING):
        if workload.described in names:
            containers = pod_of({}, workload.pod_spec).spec.containers
            found[workload.described] = {
                container.name: parse_quantity((container.resources.requests or {}).get("cpu", 0))
                for container in containers
            }
    return found


def _is_no_smaller(old: Footprint, new: Footprint, container_growth: float) -> bool:
    """Return whether a workload's ready pods request at least as much as before: at the peak, and throughout."""
    if not (old.ready and old.pods and new.pods) or len(old.ready) != len(new.ready):
        return False
    sizes = (old.cpu_requested, new.cpu_requested), (old.memory_requested, new.memory_requested)
    size = min((after / new.pods / (before / old.pods) for before, after in sizes if before), default=1.0)
    # A pod that grows by a sidecar does no more work.
    size = min(size, max(container_growth, 1.0))
    # The mean of a part hides a short peak, and the allowance for evictions would hide a slower scale-up.
    if new.peak_replicas * size < old.peak_replicas * (1 - _SAME_REQUESTS) or fmean(new.ready) * size < fmean(
        old.ready
    ):
        return False
    pairs = zip(old.ready, new.ready, strict=True)
    return all(after * size >= before * (1 - _SAME_READY) - _RESTARTING for before, after in pairs)


def _targets(loaded: LoadedSimulation) -> dict[str, str]:
    demands = {entry.name: str(entry.target) for entry in loaded.spec.demand if entry.target is not None}
    found = {f"{family}.{name}": target for family in ("unserved", "latency") for name, target in demands.items()}
    for each in loaded.spec.slo:
        found[f"slo.{each.name}"] = str(each.target) if each.target else demands.get(each.demand, "")
    return found


def _pinned(loaded: LoadedSimulation) -> set[str]:
    """Return the workloads whose size is chosen by hand. Consumers of a queue are left out, as its items do wait."""
    from stowplan_autoscaling.cosim.loading.workloads.autoscalers import autoscaler_of, scaled_object_of

    found = set()
    for manifest in loaded.of("HorizontalPodAutoscaler"):
        hpa = autoscaler_of(manifest).spec
        if hpa.min_replicas == hpa.max_replicas:
            found.add(str(Key.of(hpa.scale_target_ref.kind, manifest.namespace, hpa.scale_target_ref.name)))
    for manifest in loaded.of("ScaledObject"):
        scaled = scaled_object_of(manifest).spec
        if scaled.min_replica_count and scaled.min_replica_count == scaled.max_replica_count:
            found.add(str(Key.of(scaled.scale_target_ref.kind, manifest.namespace, scaled.scale_target_ref.name)))
    return found - {str(entry.target) for entry in loaded.spec.demand if entry.worker is not None}


def _schedules(loaded: LoadedSimulation) -> dict[str, tuple[object, ...]]:
    specs = {each.described: each.value.get("spec") or {} for each in loaded.of(*JOBS)}
    return {
        name: (spec.get("schedule"), spec.get("timeZone"), bool(spec.get("suspend"))) for name, spec in specs.items()
    }


def _requests(runs: Sequence[Measures], names: Collection[str]) -> tuple[float, float]:
    own = [_of(run, name) for run in runs for name in names]
    return sum(each.cpu_requested for each in own), sum(each.memory_requested for each in own)


def _of(run: Measures, name: str) -> Footprint:
    return run.footprints.get(name, _NONE)
