"""This module adds the controllers' decisions to findings, so that a fix addresses the cause of a symptom."""

from __future__ import annotations

from bisect import bisect_right
from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import cached_property
from math import ceil
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import nanoseconds
from stowplan_autoscaling.cluster.objects.batch import COMPLETE, Job, finished_condition
from stowplan_autoscaling.cosim.engine.observers.pods import PENDING, READY, STARTING, PodLife
from stowplan_autoscaling.cosim.loading.owners import at, target_of
from stowplan_autoscaling.cosim.results.findings import finding, merged
from stowplan_autoscaling.cosim.results.findings.causes.constraint import (
    Constraint,
    Evidence,
    MemoryNeed,
    UnusableVolume,
)
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.cosim.results.hpa_history import Spans
from stowplan_autoscaling.cosim.results.report import Finding, RunReport, WorkloadReport
from stowplan_autoscaling.cosim.results.supply_findings import STUCK
from stowplan_autoscaling.demand.keda.objects import PAUSE, PAUSE_REPLICAS, PAUSE_SCALE_OUT, is_set
from stowplan_autoscaling.inputs.keys import JOBS, Key
from stowplan_autoscaling.supply.karpenter.disruption.budgets import UNLIMITED, allowed
from stowplan_autoscaling.supply.loops.karpenter_loop import KarpenterLoop
from stowplan_scheduler.objects import ObjectMeta, claim_keys, controller_of, key_of
from stowplan_scheduler.quantity import format_quantity

from .obstacles import owner_name
from .placement import Placement, refusal_of
from .waits import Waits

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.engine.assembly import Assembly


_SLOW: Final = 60.0
"""A part of the wait for new pods is a reason if its mean is at least this many seconds."""
_BY_PART: Final = {"image": "image-pull", "node": "node-launch", "readiness": "slow-start"}
_RECOVERY: Final = 900.0
"""An autoscaler is assumed to undo a reset of the replicas within this many seconds."""
_MIB: Final = 2**20
_MORE_MEMORY: Final = 1.25
"""A limit that killed is advised to be this multiple of what the pod used."""
_AT_ONCE: Final = 60.0


class Reasons:
    """This class collects the decisions of the controllers during one run."""

    def __init__(self, assembly: Assembly) -> None:
        self._assembly = assembly
        self._world = world = assembly.world
        self._clues = world.recorder.clues
        self._short: dict[str, Spans] = defaultdict(Spans)
        """This maps each workload with demand to the times in which it had pods that were not ready yet."""
        self._refused: dict[str, tuple[ClusterPod, Constraint | None]] = {}
        """By workload, this is why the node autoscaler launched no node for its last pod that stopped waiting."""
        self.waits = Waits(assembly)
        self._lost: dict[str, Evidence] = {}
        """This maps the key of a running Job to the reason why it last lost a pod."""
        self._failed_jobs: list[tuple[str, Evidence]] = []
        self._forced: list[tuple[str, Evidence]] = []
        assembly.book.listeners.append(self._pod_changed)
        world.server.observe(self._job_changed, "Job")
        if isinstance(assembly.supply, KarpenterLoop):
            assembly.supply.on_forced = self._pod_forced

    # ---- during the run ----------------------------------------------------------------------

    def _pod_changed(self, life: PodLife, old: ClusterPod | None, new: ClusterPod | None) -> None:
        workload = life.workload
        if workload is None:
            return
        if workload.name in self._assembly.loads.groups:
            is_short = workload.states[PENDING] + workload.states[STARTING] > 0
            self._short[workload.name].take(self._world.seconds, holds=is_short)
        if (
            old is not None
            and life.key in self._clues.unhelped
            and not old.spec.node_name
            and (new is None or life.node)
        ):
            self._refused[workload.name] = old, refusal_of(self._assembly, old)
        if life.end and old is not None and (job := _job_of(old)):
            said = "preemption" if life.end == "Preempted" else self._clues.drained_for.get(life.node)
            self._lost[job] = {"reason": "pods-evicted", "said": said} if said else self._why_killed(workload.name)

    def _pod_forced(self, pod: ClusterPod, pool: str) -> None:
        evidence: Evidence = {
            "by": f"NodePool {pool}",
            "said": self._clues.drained_for.get(pod.spec.node_name, "a drain"),
        }
        if self._world.has_begun:
            self._forced.append((self._assembly.book.name_of(pod) or f"Pod {pod.key}", evidence))
        if job := _job_of(pod):
            self._lost[job] = {"reason": "grace-period", **evidence}

    def _job_changed(self, _: str, old: Job | None, new: Job | None) -> None:
        end = None if new is None else finished_condition(new)
        if old is None or finished_condition(old) is not None or (new is not None and end is None):
            return
        key, owner = key_of(old.metadata), controller_of(old.metadata)
        name = f"{owner.kind} {old.metadata.namespace}/{owner.name}" if owner else f"Job {key}"
        evidence = self._lost.pop(key, {})
        if end is None:
            if self._world.server.find("CronJob", name.removeprefix("CronJob ")) is None:
                return
            evidence = {"reason": "next-run"}
        elif end.reason == "DeadlineExceeded":
            evidence = {"reason": "deadline"}
        if self._world.has_begun and (end is None or end.type != COMPLETE):
            self._failed_jobs.append((self._assembly.book.job_groups.get(key, name), evidence))

    # ---- at its end --------------------------------------------------------------------------

    def completed(self, found: Sequence[Finding], report: RunReport) -> list[Finding]:
        """Return the findings with the reasons behind them, and the decisions that are findings by themselves."""
        workloads = {each.workload: each for each in report.workloads}
        evicted = [
            finding("pods-evicted", [name], pods=count) for name, count in self._clues.memory_evictions.items() if name
        ]
        result = [self._explained(each, workloads, report.reached) for each in (*found, *evicted)]
        told = {(name, each.evidence.get("reason")) for each in result for name in each.objects}
        for name, evidence in self._paused.items():
            if (name, "scaler-paused") not in told:
                paused = finding("scaler-paused", [str(evidence["by"])], said=evidence["said"])
                result.append(replace(paused, involved=(name,)))
        for name, workload in workloads.items():
            if (delay := workload.waiting.split.get("image", 0.0)) >= 2 * _SLOW and (name, "image-pull") not in told:
                result.append(finding("slow-image-pull", [name], delay=delay))
            if Key.parse(name).kind in JOBS and (name, "pool-limit") not in told:
                result += self._waits_at_limit(workload)
        for name, preemptions in self._clues.preempted.items():
            if (name, "preempted") in told:
                first = preemptions[0]
                priorities = f"{first.by_priority} against {first.priority}"
                result.append(finding("pods-preempted", [name], pods=len(preemptions), by=first.by, said=priorities))
        if self._forced:
            objects = dict.fromkeys(name for name, _ in self._forced)
            by, said = (self._forced[0][1][key] for key in ("by", "said"))
            result.append(finding("pods-force-deleted", objects, pods=len(self._forced), by=by, said=said))
        return [*map(self._with_negative_priority, result), *self._resets, *self._unbudgeted()]

    def explanations(self) -> Iterator[Finding]:
        """Yield when and why replicas were Pending in a replay, which can explain a recorded wait."""
        if self._world.simulation.recording is None:
            return
        for name in self.waits.peaks:
            for begin, end in self.waits.periods[name]:
                evidence = {**self._why_waited(name), "begin": begin, "end": end}
                yield merged([Finding(code="replicas-waited", objects=(name,), evidence=evidence)])

    def _waits_at_limit(self, workload: WorkloadReport) -> Iterator[Finding]:
        """Yield a finding if a pool's limit delayed the pods of a Job, even if all of them ran in the end."""
        if workload.waiting.split.get("supply", 0.0) < _SLOW:
            return
        evidence = self._why_pending(workload.workload)
        if evidence.get("reason") == "pool-limit":
            found = finding("jobs-waited-at-limit", [workload.workload], longest=workload.waiting.ready.maximum)
            yield merged([replace(found, evidence={**found.evidence, **evidence})])

    def _with_negative_priority(self, found: Finding) -> Finding:
        """Return a finding with the priority of its workload, if that is negative and its pods were preempted."""
        preemptions = self._clues.preempted.get(found.objects[0]) if found.objects else None
        if not preemptions or preemptions[0].priority >= 0:
            return found
        return replace(found, evidence={**found.evidence, "preemptedPriority": preemptions[0].priority})

    def _explained(self, found: Finding, workloads: Mapping[str, WorkloadReport], until: float) -> Finding:
        objects, name = found.objects, found.objects[-1] if found.objects else ""
        workload = workloads.get(name)
        evidence: Evidence = {}
        if found.code == "jobs-failed" and self._failed_jobs:
            objects = tuple(dict.fromkeys(name for name, _ in self._failed_jobs))
            evidence = dict(Counter(tuple(each.items()) for _, each in self._failed_jobs).most_common(1)[0][0])
        elif has_trait(found, Trait.LACKS_MEMORY):
            evidence = self._why_killed(objects[0])
        elif found.code == "rollout-stalled" and not found.evidence["detail"]:
            evidence = self._why_pending(name) or self._why_killed(name) or self._why_not_ready(name)
            evidence = evidence or self._why_waited(name)
        elif has_trait(found, Trait.LACKS_NODE):
            evidence = self._why_pending(name)
            if name in self._clues.preempted:
                evidence = {"reason": "preempted", "by": self._clues.preempted[name][0].by}
        elif found.code == "replicas-not-created" and not found.evidence["detail"]:
            evidence = self._why_not_replaced(name) or self._why_pending(name) or self._why_not_ready(name)
        elif found.code == "rollout-stalled" or has_trait(found, Trait.REFUSED):
            evidence = self.placement.why_refused(name)
        elif (found.code, found.cause) == ("no-ready-pod", "node-lost") and found.cost.outage_seconds >= STUCK:
            evidence = self._why_not_replaced(name)
        elif workload and has_trait(found, Trait.NOT_READY):
            killed, late = self._why_killed(name), self._why_late(workload)
            evidence = (late or killed) if workload.pending.final else (killed or late)
            if not evidence and found.code == "replicas-not-ready":
                evidence = self._why_not_ready(name)
            if not evidence and self._clues.refusal_of(name):
                evidence = self.placement.why_refused(name)
        elif workload and has_trait(found, Trait.OVERLOAD):
            evidence = self._why_short(workload, found.cost.unserved, until)
        return (
            merged([replace(found, objects=objects, evidence={**found.evidence, **evidence})])
            if evidence or objects != found.objects
            else found
        )

    def _why_short(self, workload: WorkloadReport, requests: float, until: float) -> Evidence:
        """Return why a workload lacked replicas while most of its requests failed."""
        name = workload.workload
        if name in self._paused:
            return {"reason": "scaler-paused", **self._paused[name]}

        def mostly_in(times: list[tuple[float, float]]) -> bool:
            return (self._clues.failed(name, times) or 0.0) > requests / 2

        if any(each.objects[0] == name for each in self._resets) and mostly_in([(0.0, _RECOVERY)]):
            return {"reason": "replicas-reset"}
        short = self._short[name]
        short.take(until, holds=False)
        return self._why_late(workload) if mostly_in(short.times) else {}

    def _why_late(self, workload: WorkloadReport) -> Evidence:
        """Return the longest part of the wait for a workload's new pods, if it is long."""
        split = workload.waiting.split
        part = max((*_BY_PART, "supply"), key=lambda each: split.get(each, 0.0))
        # Pods that are Pending at the end may only be waiting for a node that is on its way.
        refusal = self._why_pending(workload.workload) if workload.pending.final or part == "supply" else {}
        # The split has only the pods that became ready, and not those that a scale-down took while they were Pending.
        pending_seconds = workload.pending.mean * self._world.seconds
        other_seconds = split.get(part, 0.0) * workload.waiting.ready.count if part != "supply" else 0.0
        if not refusal and pending_seconds > max(other_seconds, workload.unavailable_seconds / 2):
            refusal = self._why_waited(workload.workload)
        if refusal or part == "supply":
            return refusal
        return {"reason": _BY_PART[part], "delay": split[part]} if split.get(part, 0.0) >= _SLOW else {}

    def _why_waited(self, name: str) -> Evidence:
        """Return what kept a workload's pods Pending earlier in the run."""
        peak = self.waits.peaks.get(name)
        if peak is None:
            return {}
        return replace(peak, rule="nodes-full").evidence if peak.rule == "no-room" else peak.evidence

    def _why_not_replaced(self, name: str) -> Evidence:
        """Return the lost node that still holds a pod of the workload, if there is one."""
        life = self._assembly.availability.stranded_pod(name)
        return {} if life is None else {"reason": "on-lost-node", "by": f"Pod {life.key}", "said": life.node}

    def _why_killed(self, name: str) -> Evidence:
        """Return whose memory last cost the workload a pod, if any did."""
        kill = self._clues.memory_kills.get(name)
        if kill is None or kill.used <= kill.allowed:
            return {}
        enough = kill.used * _MORE_MEMORY if kill.is_over_limit else kill.used
        rule = "over-limit" if kill.is_over_limit else "over-request"
        return MemoryNeed(
            "sidecar-over-limit" if kill.sidecar else rule,
            said=kill.sidecar,
            by=kill.by,
            container=kill.container,
            used=_mebibytes(kill.used),
            allowed=_mebibytes(kill.allowed),
            enough=f"{ceil(enough / _MIB)}Mi",
        ).evidence

    def _why_not_ready(self, name: str) -> Evidence:
        """Return the kubelet's last warning about a pod of the workload that is not ready."""
        for life in self.placement.lives(name, STARTING):
            event = self._clues.warnings.get(f"Pod {life.key}")
            if event is not None and event.reason == "FailedAttachVolume" and (held := self._volume_in_use(life)):
                return held.evidence
            if event is not None and event.reason != "FailedScheduling":
                return {"reason": "not-starting", "said": self._clues.warning_of(life.key)}
        return {}

    def _volume_in_use(self, waiting: PodLife) -> Constraint | None:
        """Return the claim of a pod that a running pod has on another node, if there is one."""
        pods = self._world.server.all("Pod")
        own = set(claim_keys(pods[waiting.key]))
        for life in self._assembly.book.lives.values():
            is_elsewhere = life.state == READY and life.node != waiting.node
            if is_elsewhere and (shared := own.intersection(claim_keys(pods[life.key]))):
                return UnusableVolume("volume-in-use", by=owner_name(life), claims=min(shared))
        return None

    @cached_property
    def placement(self) -> Placement:
        """Return the pods at the end of the run."""
        return Placement(self._assembly)

    def _why_pending(self, name: str) -> Evidence:
        """Return what keeps a workload's pods Pending, or else why the node autoscaler refused an earlier one."""
        if (pod := self.placement.pending(name)) and (constraint := self.placement.why_pending(name, pod)):
            if (peak := self.waits.peaks.get(name)) and peak.rule == constraint.rule == "no-room":
                constraint = replace(constraint, more_nodes=peak.more_nodes)
            return constraint.evidence
        pod, refusal = self._refused.get(name, (None, None))
        return self.placement.with_limit(pod, refusal).evidence if pod and refusal else {}

    @cached_property
    def _paused(self) -> dict[str, Evidence]:
        """Return, by workload, its paused KEDA object and the annotations that pause it."""
        found: dict[str, Evidence] = {}
        for each in self._world.simulation.of("ScaledObject", "ScaledJob"):
            meta = ObjectMeta(annotations=at(each.value, "metadata", "annotations"))
            keys = [PAUSE_REPLICAS] * (PAUSE_REPLICAS in meta.annotations and each.kind == "ScaledObject")
            keys += [key for key in (PAUSE, PAUSE_SCALE_OUT) if is_set(meta, key)]
            if keys:
                found[target_of(each)] = {"by": each.described, "said": " and ".join(keys)}
        return found

    @cached_property
    def _resets(self) -> list[Finding]:
        simulation = self._world.simulation
        scalers = {target_of(each): each.described for each in simulation.of("HorizontalPodAutoscaler", "ScaledObject")}
        return [
            finding("replicas-reset", [name], before=each.live_replicas, after=each.replicas, by=scalers[name])
            for each in simulation.objects
            if each.live_replicas and (name := each.described) in scalers and 0 < each.replicas < each.live_replicas
        ]

    def _unbudgeted(self) -> Iterator[Finding]:
        loop = self._assembly.supply
        if not isinstance(loop, KarpenterLoop):
            return
        times: dict[tuple[str, str], list[float]] = defaultdict(list)
        for row in self._clues.disruptions:
            if (
                allowed(loop.node_pools[row.pool], 1, row.reason, self._world.start + nanoseconds(row.seconds))
                == UNLIMITED
            ):
                times[row.pool, row.reason].append(row.seconds)
        for (pool, reason), seconds in times.items():
            counts = [bisect_right(seconds, first + _AT_ONCE) - index for index, first in enumerate(seconds)]
            budgets = loop.node_pools[pool].disruption.budgets
            cause = "schedule" if any(each.reasons is None or reason in each.reasons for each in budgets) else "reason"
            if (nodes := max(counts)) > 1:
                first = seconds[counts.index(nodes)]
                yield finding(
                    "disruption-unbudgeted", [f"NodePool {pool}"], cause=cause, said=reason, nodes=nodes, first=first
                )


def _mebibytes(amount: float) -> str:
    return format_quantity("memory", ceil(amount / _MIB) * _MIB)


def _job_of(pod: ClusterPod) -> str:
    owner = controller_of(pod.metadata)
    return f"{pod.metadata.namespace}/{owner.name}" if owner is not None and owner.kind == "Job" else ""
