"""Follow the pods that run once: how long each waited for a node, and what work was lost when one was killed."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from math import ceil, log2
from statistics import fmean
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cluster.eviction import DISRUPTION_TARGET
from stowplan_autoscaling.cluster.objects.batch import COMPLETE, Job, finished_condition
from stowplan_autoscaling.cluster.pods import SUCCEEDED, ClusterPod
from stowplan_autoscaling.cosim.engine.one_off_pods import has_ended, has_started, usual_retries
from stowplan_autoscaling.cosim.loading.preparing.freezing import KEPT
from stowplan_autoscaling.cosim.loading.queries.job_groups import RUNS_ONCE, placeholder_groups
from stowplan_autoscaling.cosim.loading.queries.placeholders import is_pause_image
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.report import Finding, JobGroupReport, JobSizeReport, JobsReport, NodeWaits
from stowplan_autoscaling.demand.contention.memory import OOM_KILLED
from stowplan_autoscaling.inputs.spec.measures import NOTABLE_WAIT
from stowplan_scheduler.objects import controller_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly

    from .pods import PodLife

_CAUSES: Final = {"Evicted": "eviction", "Preempted": "preemption", "NodeLost": "node-lost", "Deleted": "deletion"}
"""The cause of the finding, by how a pod ended."""


@dataclass(slots=True)
class _Kill:
    group: str
    cause: str
    seconds: float
    is_retried: bool
    at: float


class JobPods:
    """An observer of the pods of Jobs, of recorded one-off pods, and of frozen pods that are not restarted."""

    def __init__(self, assembly: Assembly) -> None:
        self._assembly = assembly
        self._world = assembly.world
        self._placeholders = placeholder_groups(self._world.simulation)
        self._attempts = assembly.timeline.pods.attempts
        self._active: dict[str, PodLife] = {}
        self._waits: dict[str, list[float]] = defaultdict(list)
        self._waits_by_size: dict[tuple[int, int], list[float]] = defaultdict(list)
        self._ran: Counter[str] = Counter()
        self._worked: Counter[str] = Counter()
        """The nanoseconds for which each group's recorded pods ran, and those of work that they did meanwhile."""
        self._kills: list[_Kill] = []
        self._unreplaced: dict[str, list[_Kill]] = defaultdict(list)
        """The kills of each Job's pods since it last created one, by the Job's UID."""
        # The player of recorded pods forgets a pod when it is gone, so it has to be asked first.
        assembly.book.listeners.insert(0, self._pod_changed)
        assembly.server.observe(self._job_changed, "Job")

    def _pod_changed(self, life: PodLife, old: ClusterPod | None, new: ClusterPod | None) -> None:
        if old is None:
            if new is not None and self._runs_once(life, new):
                self._active[life.key] = life
                self._unreplaced.pop(new.owner_uid, None)
        elif life.key in self._active and (new is None or has_ended(life, new)):
            del self._active[life.key]
            if self._world.counts_end(life.end):
                self._note_times(life)
                self._note_end(life, new or old)

    def _runs_once(self, life: PodLife, pod: ClusterPod) -> bool:
        if pod.spec.restart_policy not in RUNS_ONCE or life.is_own or pod.is_terminal:
            return False
        only_pauses = all(is_pause_image(container.image) for container in pod.spec.containers)
        if group_of(life) in self._placeholders or (only_pauses and (pod.spec.priority or 0) < 0):
            return False
        owner = controller_of(pod.metadata)
        if (attempt := self._attempts.get(life.key)) is not None:
            return not attempt.is_service
        return KEPT in pod.metadata.annotations or (owner is not None and owner.kind == "Job")

    def _note_times(self, life: PodLife) -> None:
        until = self._world.kernel.now if life.bound is None else life.bound
        seconds = max(until - max(life.created, self._world.start), 0) / SECOND
        self._waits[group_of(life)].append(seconds)
        self._waits_by_size[_size_of(life)].append(seconds)
        if life.key in self._attempts:
            ran, worked = self._assembly.kubelets.progress_of(life.key)
            self._ran[group_of(life)] += ran
            self._worked[group_of(life)] += worked

    def _note_end(self, life: PodLife, pod: ClusterPod) -> None:
        attempt, group = self._attempts.get(life.key), group_of(life)
        # A pod without a known end exits cleanly on SIGTERM, although its work is not done.
        can_finish = attempt is not None or self._assembly.applications.task_of(group) is not None
        if can_finish and pod.status.phase == SUCCEEDED:
            return
        cause = self._cause(life, pod)
        if not has_started(life, pod):
            return
        seconds = 0.0 if life.ready is None else (self._world.kernel.now - life.ready) / SECOND
        kill = _Kill(group, cause or "deletion", seconds, is_retried=True, at=self._world.seconds)
        if attempt is not None:
            kill.is_retried = attempt.retries_after(pod) >= 0
            kill.seconds = attempt.run.elapsed + min(seconds, attempt.run.seconds)
        elif KEPT in pod.metadata.annotations:
            kill.is_retried = usual_retries(pod) > 0
        elif cause:
            self._unreplaced[pod.owner_uid].append(kill)
        else:
            # Its own Job has ended it, which counts as a failed Job.
            return
        self._kills.append(kill)

    def _cause(self, life: PodLife, pod: ClusterPod) -> str:
        """Return what killed a pod from outside, or "" if nothing is known to have."""
        timeline = self._assembly.kubelets.timelines.get(life.key)
        reason = "" if timeline is None else timeline.reason
        if reason == "Evicted":
            return "node-pressure"
        if life.end in _CAUSES:
            return _CAUSES[life.end]
        if reason == OOM_KILLED:
            return "oom"
        return "deletion" if any(condition.type == DISRUPTION_TARGET for condition in pod.status.conditions) else ""

    def _job_changed(self, kind: str, old: Job | None, new: Job | None) -> None:
        if new is not None and new.metadata.uid in self._unreplaced and (end := finished_condition(new)) is not None:
            for kill in self._unreplaced.pop(new.metadata.uid):
                kill.is_retried = end.type == COMPLETE

    def report(self) -> JobsReport | None:
        """Return the waits and kills at the end of the run, or None if no pod ran once."""
        for life in self._active.values():
            self._note_times(life)
        self._active.clear()
        if not self._waits:
            return None
        return JobsReport(
            waits=_summary([seconds for own in self._waits.values() for seconds in own]),
            groups=tuple(map(self._group_report, sorted(self._waits))),
            sizes=tuple(
                JobSizeReport(gpus=gpus, cores=cores, waits=_summary(waits))
                for (gpus, cores), waits in sorted(self._waits_by_size.items())
            ),
        )

    def _group_report(self, group: str) -> JobGroupReport:
        failed = [kill.seconds for kill in self._kills if kill.group == group and not kill.is_retried]
        retried = [kill.seconds for kill in self._kills if kill.group == group and kill.is_retried]
        return JobGroupReport(
            workload=group,
            waits=_summary(self._waits[group]),
            slowdown=rounded(self._ran[group] / self._worked[group] - 1) if self._worked[group] else 0.0,
            killed=len(failed),
            lost_seconds=rounded(sum(failed, 0.0)),
            retried=len(retried),
            repeated_seconds=rounded(sum(retried, 0.0)),
        )

    def killed_since(self, seconds: float) -> Counter[str]:
        """Return how many pods of each workload were killed for good from this time of the run on."""
        return Counter(kill.group for kill in self._kills if kill.at >= seconds and not kill.is_retried)

    def findings(self) -> Iterator[Finding]:
        """Yield a finding for each cause by which pods were killed and not retried."""
        by_cause: dict[str, list[_Kill]] = defaultdict(list)
        for kill in self._kills:
            if not kill.is_retried:
                by_cause[kill.cause].append(kill)
        for cause, kills in by_cause.items():
            groups = sorted({kill.group for kill in kills})
            yield finding("pods-killed", groups, cause=cause, pods=len(kills), lost=sum(kill.seconds for kill in kills))


def group_of(life: PodLife) -> str:
    """Return a pod's workload. The pods without one count as one workload in each namespace, as in the cost tables."""
    return f"Pod {life.key.partition('/')[0]}/*" if life.workload is None else life.workload.name


def _size_of(life: PodLife) -> tuple[int, int]:
    """Return a pod's GPUs, or else its cores rounded up to a power of two."""
    if life.gpus:
        return life.gpus, 0
    return 0, 2 ** ceil(log2(max(life.cpu / 1000, 1)))


def _summary(waits: Sequence[float]) -> NodeWaits:
    notable = [seconds for seconds in waits if seconds > NOTABLE_WAIT]
    if not notable:
        return NodeWaits(pods=len(waits))
    return NodeWaits(pods=len(waits), waited=len(notable), mean=rounded(fmean(notable)), longest=rounded(max(notable)))
