"""Compare a shadow profile's choice for one pod with the real one.

The real scheduler may have another version, sample other nodes, or have decided in another order than its binds arrive.
So a control, the default profile, is asked about the same state. A difference that it shares is counted apart.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING

import numpy as np
from numpy.typing import NDArray

from stowplan_scheduler.cache.node_view import NodeView
from stowplan_scheduler.extender import interested_in
from stowplan_scheduler.failure import exception_failure
from stowplan_scheduler.framework.cycle_state import CycleState
from stowplan_scheduler.framework.refusal import Refusal, why_refused
from stowplan_scheduler.framework.runtime import Decision, FitFailure, Profile
from stowplan_scheduler.framework.scoring import total_scores
from stowplan_scheduler.framework.search import nodes_to_find
from stowplan_scheduler.framework.selection import TieBreak
from stowplan_scheduler.objects import Pod, controller_of

from .shadow_report import Example, ShadowNotes, ShadowReport

if TYPE_CHECKING:
    from stowplan_scheduler.cache.node_info import NodeInfo
    from stowplan_scheduler.framework.interface import Scores
    from stowplan_scheduler.framework.pod_info import PodInfo
    from stowplan_scheduler.scheduler import Scheduler


class _NoChance:
    """The shadow's random numbers: none are needed with upstream's way of breaking ties."""

    def integers(self, low: int, high: int) -> int:
        return low


@dataclass(frozen=True, slots=True)
class _Ranking:
    """The feasible nodes that a profile samples for a pod, as rows of the node table, and their total scores."""

    rows: NDArray[np.intp]
    totals: Scores

    def best_rows(self) -> set[int]:
        return set(self.rows[self.totals == self.totals.max(initial=0)].tolist())

    def is_best(self, row: int) -> bool:
        return row in self.best_rows()

    def prefers_most_to(self, row: int) -> bool:
        """Return whether the node is in the worse half. Another sample or version gives one near the top."""
        if row not in self.rows:
            return True
        better = int(np.count_nonzero(self.totals > self.totals[self.rows == row]))
        return 2 * better >= len(self.rows)


class Shadow:
    """One shadow profile over the scheduler's view of the cluster."""

    def __init__(self, profile: Profile, control: Profile, scheduler: Scheduler, now: int) -> None:
        """Begin to count at `now`."""
        self.profile = profile
        self._control = control
        self.report = ShadowReport()
        self.notes = ShadowNotes(since=now)
        self._scheduler = scheduler

    def bound(self, pod: Pod, node_name: str) -> None:
        """Count a pod that the other scheduler has bound to `node_name`.

        `pod` has no node yet. It has a nominated node only if it has preempted pods on `node_name`.
        """
        self.report.decided += 1
        if self._needs_extender(pod):
            self._count_failure(pod, "it needs an extender, and a Shadow calls none")
            return
        try:
            self._judge(self._prepared(pod), node_name)
        except Exception as error:  # noqa: BLE001 - whatever a plugin of a shadow does, other pods must be placed
            self._count_failure(pod, exception_failure(error).message)

    def rejected(self, pod: Pod) -> None:
        """Count a pod that the other scheduler left Pending, if the profile finds a node that the control refuses."""
        if self._needs_extender(pod):
            return
        try:
            info = self._prepared(pod)
            result = self._decide(info, start=0)
            if isinstance(result, Decision) and (refusal := self._refusal(self._control, info, result.node_name)):
                self.report.would_fit += 1
                self._note_refusal("wouldFit", pod, result.node_name, refusal)
        except Exception as error:  # noqa: BLE001 - as above
            self._count_failure(pod, exception_failure(error).message)

    def _judge(self, info: PodInfo, real_node: str) -> None:
        report, pod = self.report, info.pod
        if real_node not in self._scheduler.cluster.table.row_of:
            self._count_failure(pod, f"the worker did not know node {real_node} yet")
            return
        start = self._start_before(real_node)
        result = self._decide(info, start)
        if isinstance(result, FitFailure):
            self._judge_pending(info, result, real_node)
        elif pod.status.nominated_node_name == result.node_name and not self.profile.preempting:
            report.would_not_fit += 1
            self._note("wouldNotFit", pod, "it needed preemption, which this profile turns off")
        elif result.node_name == real_node:
            report.agreed += 1
            self._count_placement(info, result.row, result.row)
        else:
            self._judge_other_node(info, result, real_node, start)

    def _judge_pending(self, info: PodInfo, failure: FitFailure, real_node: str) -> None:
        if _is_refusal(failure):
            self.report.unsupported += 1
            self._note("unsupported", info.pod, "it has resource claims that this worker cannot evaluate")
        elif refusal := self._own_refusal(info, real_node):
            self.report.would_not_fit += 1
            self._note_refusal("wouldNotFit", info.pod, real_node, refusal)
        else:
            self.report.unexplained += 1
            self.report.contrary += 1
            self._note("unexplained", info.pod, "the default profile would not have bound it there either", real_node)

    def _judge_other_node(self, info: PodInfo, decision: Decision, real_node: str, start: int) -> None:
        report, real_row = self.report, self._scheduler.cluster.table.row_of[real_node]
        forbidding = self._refusal(self._control, info, decision.node_name)
        excluding = self._own_refusal(info, real_node)
        if forbidding:
            report.forbidden += 1
            self._note_refusal("forbidden", info.pod, decision.node_name, forbidding)
        if excluding:
            report.excluded += 1
            self._note_refusal("excluded", info.pod, real_node, excluding)
        if forbidding or excluding:
            self._count_placement(info, decision.row, real_row)
            return
        if decision.ties > 1 and self._is_harmless_tie(info, real_row, start):
            report.tied += 1
            self._count_placement(info, decision.row, real_row)
            return
        control = self._ranking(self._control, info, start)
        if control.is_best(decision.row) and not control.is_best(real_row):
            report.contrary += control.prefers_most_to(real_row)
            report.unexplained += 1
            self._note("unexplained", info.pod, f"both prefer {decision.node_name}", real_node)
        else:
            self._count_placement(info, decision.row, real_row)

    def _is_harmless_tie(self, info: PodInfo, real_row: int, start: int) -> bool:
        """Return whether the profile ranks the real node best, and no node that the control would avoid."""
        own = self._ranking(self.profile, info, start)
        if not own.is_best(real_row):
            return False
        # The profiles may sample different nodes, so the control ranks the profile's sample.
        return own.best_rows() <= self._ranking(self._control, info, 0, among=own.rows).best_rows()

    # ---- asking the profile and the control ------------------------------------------------------

    def _needs_extender(self, pod: Pod) -> bool:
        """Return whether the profile would call an extender. A shadow calls none, since a call may reserve a device."""
        return bool(self.profile.extenders and interested_in(pod, self.profile.extenders))

    def _prepared(self, pod: Pod) -> PodInfo:
        info = self._scheduler.pods.interner.info(pod)
        self._scheduler.update_snapshot()
        return info

    def _start_before(self, node_name: str) -> int:
        """Return the row at which a search must begin for the node to be in the sample of both profiles."""
        table = self._scheduler.cluster.table
        sampled = min(nodes_to_find(table.size, profile.percentage) for profile in (self.profile, self._control))
        if sampled == table.size:
            return 0
        return (table.row_of[node_name] - sampled // 2) % table.size

    def _decide(self, info: PodInfo, start: int) -> Decision | FitFailure:
        scheduler = self._scheduler
        result, _ = self.profile.schedule(info, scheduler.cluster, scheduler, start, TieBreak.HEAP, _NoChance())
        return result

    def _refusal(self, profile: Profile, info: PodInfo, node_name: str) -> Refusal | None:
        return why_refused(profile, info, node_name, self._scheduler.cluster)

    def _own_refusal(self, info: PodInfo, node_name: str) -> Refusal | None:
        """Return why the profile refuses the node, unless the control refuses it for the same reason."""
        refusal = self._refusal(self.profile, info, node_name)
        if refusal is None or refusal == self._refusal(self._control, info, node_name):
            return None
        return refusal

    def _ranking(self, profile: Profile, info: PodInfo, start: int, among: NDArray[np.intp] | None = None) -> _Ranking:
        cluster = self._scheduler.cluster
        search, outcome = profile.search(info, CycleState(), cluster, self._scheduler)
        candidates, size = None, cluster.table.size
        if outcome.node_names is not None:
            rows = sorted(cluster.table.row_of[name] for name in outcome.node_names if name in cluster.table.row_of)
            candidates, size = np.array(rows, np.intp), len(rows)
        wanted = nodes_to_find(size, profile.percentage)
        if among is not None:
            candidates, wanted = np.sort(among), len(among)
        view = NodeView(cluster.table, search.find(candidates, start, wanted).rows)
        totals = total_scores(search.plan, info, cluster, view) if view.size else np.zeros(0, np.int64)
        return _Ranking(view.row_numbers(), totals)

    # ---- counting --------------------------------------------------------------------------------

    def _count_placement(self, info: PodInfo, row: int, real_row: int) -> None:
        report, nodes = self.report, self._scheduler.cluster.table.infos
        chosen, real = nodes[row], nodes[real_row]
        report.placed += 1
        report.fullness += _fullness(chosen, info)
        report.real_fullness += _fullness(real, info)
        report.opened += _runs_daemons_only(chosen)
        report.real_opened += _runs_daemons_only(real)
        report.together += _together(chosen, info.pod)
        report.real_together += _together(real, info.pod)

    def _count_failure(self, pod: Pod, cause: str) -> None:
        self.report.failed += 1
        self._note("failed", pod, cause)

    def _note(self, counter: str, pod: Pod, cause: str, node_name: str = "") -> None:
        self.notes.examples[counter] = Example(_workload(pod), cause, node_name)

    def _note_refusal(self, counter: str, pod: Pod, node_name: str, refusal: Refusal) -> None:
        self._note(counter, pod, f"{refusal.reason} [{refusal.plugin}]", node_name)


def _workload(pod: Pod) -> str:
    """Return the pod's controller as namespace/name. A ReplicaSet stands for its Deployment or Rollout."""
    name = (controller_of(pod.metadata) or pod.metadata).name
    for label, value in pod.metadata.labels.items():
        # Other controllers of ReplicaSets put a prefix before the Deployment's label.
        if label.endswith("pod-template-hash"):
            name = name.removesuffix(f"-{value}")
    return f"{pod.metadata.namespace}/{name}"


def _is_refusal(failure: FitFailure) -> bool:
    """Whether the pod was turned away because its claims are not known here, and not for want of a node."""
    diagnosis = failure.diagnosis
    return bool(diagnosis.pre_filter_message) and diagnosis.absent.plugin == "DynamicResources"


def _fullness(node: NodeInfo, pod: PodInfo) -> int:
    """The requested share of a node with the pod on it, in permille: the mean of cpu and memory, rounded down."""
    asked, held, there = pod.shape.node_requested, node.requested, node.allocatable
    cpu = _permille(held.milli_cpu + asked.milli_cpu, there.milli_cpu)
    return (cpu + _permille(held.memory + asked.memory, there.memory)) // 2


def _permille(part: int, whole: int) -> int:
    return min(part * 1000 // whole, 1000) if whole else 0


def _runs_daemons_only(node: NodeInfo) -> bool:
    owners = (controller_of(info.pod.metadata) for info in node.pods)
    return all(owner is not None and owner.kind == "DaemonSet" for owner in owners)


def _together(node: NodeInfo, pod: Pod) -> int:
    """How many pods of the same controller are on the node."""
    owner = controller_of(pod.metadata)
    if owner is None:
        return 0
    owners = (controller_of(info.pod.metadata) for info in node.pods)
    return sum(1 for other in owners if other is not None and other.uid == owner.uid)
