"""The guard that stops a pool in mode Scale from buying nodes that do not help, whatever the cause is."""

from __future__ import annotations

from collections.abc import Callable, Hashable, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

import msgspec

from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.supply.cluster_autoscaler.observation import ObservedNode
from stowplan_autoscaling.supply.cluster_autoscaler.options import HOUR
from stowplan_scheduler.framework.pod_info import PodInfo
from stowplan_scheduler.objects import Pod

from .peers import is_staying

PROBATION: Final = 5 * MINUTE
"""A new node has this long to get its labels and devices."""
MOST_USELESS: Final = 3
RETRY_AFTER: Final = 3 * HOUR

Needs = Hashable
WhyRefused = Callable[[Pod, str], str]
"""Return why the node of a name would refuse a pod with only DaemonSets on it, or an empty string."""


def needs_of(pod: PodInfo) -> Needs:
    """Return what a pod asks of a node. Unlike its shape, that leaves out its labels, owner and images."""
    spec, requests = pod.pod.spec, pod.shape.fit
    amounts = (requests.milli_cpu, requests.memory, requests.ephemeral_storage, dict(requests.scalar))
    rules = (spec.node_selector, spec.affinity, spec.tolerations, spec.topology_spread_constraints)
    claims = [volume.persistent_volume_claim for volume in spec.volumes if volume.persistent_volume_claim]
    needs = (pod.shape.namespace, spec.scheduler_name, amounts, rules, claims, pod.shape.host_ports)
    return msgspec.msgpack.encode(needs, order="deterministic")


@dataclass(slots=True, eq=False)
class _ScaleUp:
    """A scale-up that is not judged yet. `missing` counts its nodes that are still to become Ready."""

    missing: int
    pods: dict[Needs, Pod]
    """The pods that caused it. They are judged even if they have given up since."""
    takers: dict[Needs, set[str]] = field(default_factory=dict)
    ready_at: dict[str, int] = field(default_factory=dict)
    reasons: dict[Needs, str] = field(default_factory=dict)


@dataclass(slots=True, kw_only=True)
class Unhelped:
    """The useless scale-ups in a row for pods like `pod`."""

    pod: Pod
    reason: str = ""
    scale_ups: int = 0
    retry_at: int = 0
    useless_nodes: set[str] = field(default_factory=set)
    later_nodes: set[str] = field(default_factory=set)

    @property
    def is_stopped(self) -> bool:
        """Return whether the pool has given up on such pods."""
        return self.scale_ups >= MOST_USELESS


class ScaleUpGuard:
    """The scale-ups of one generation of a pool. The public fields are those of the last `update`."""

    def __init__(self) -> None:
        self._open: list[_ScaleUp] = []
        self._records: dict[Needs, Unhelped] = {}
        self._known: set[str] = set()
        self.held: set[Needs] = set()
        """The pool buys nothing for these pods."""
        self.retried: set[Needs] = set()
        """The pool buys one node for all of these pods."""
        self.on_probation: set[str] = set()
        """These nodes may still become useful, and must stay."""
        self.unhelped: Unhelped | None = None
        """Of the pods that wait, these had the most useless scale-ups."""

    @property
    def is_idle(self) -> bool:
        """Return whether there is nothing to judge."""
        return not (self._open or self._records or self.held or self.on_probation)

    def ordered(self, nodes: int, pods: Iterable[PodInfo], members: Sequence[ObservedNode], stuck: set[str]) -> None:
        """Note a scale-up of a pool that has the nodes `members`."""
        self._known.update(stuck)
        self._known.update(seen.node.metadata.name for seen in members if seen.ready)
        retried = {needs: record.pod for needs, record in self._records.items() if needs in self.retried}
        self._open.append(_ScaleUp(nodes, retried | {needs_of(pod): pod.pod for pod in pods}))

    def has_missed(self, needs: Needs) -> bool:
        """Return whether the last scale-up for such pods was useless."""
        return needs in self._records

    def expects_nodes_for(self, needs: Needs) -> bool:
        """Return whether nodes that were ordered for such pods are still to come."""
        return any(scale_up.missing and needs in scale_up.pods for scale_up in self._open)

    def update(
        self,
        members: Sequence[ObservedNode],
        upcoming: int,
        waiting: Mapping[Needs, Pod],
        why_refused: WhyRefused,
        now: int,
        *,
        stuck: set[str],
    ) -> None:
        """Judge the scale-ups. `upcoming` counts the nodes on their way, and `waiting` has the Pending pods.

        The `stuck` nodes have kept a startup taint for too long. They are judged at once, even if they are not Ready.
        """
        self.held, self.retried, self.on_probation = set(), set(), set()
        staying = stuck | {seen.node.metadata.name for seen in members if is_staying(seen)}
        self._known.intersection_update(seen.node.metadata.name for seen in members)
        self._note_arrivals(sorted(staying - self._known), upcoming, now)
        for scale_up in list(self._open):
            for needs, pod in scale_up.pods.items():
                takers = scale_up.takers.setdefault(needs, set())
                for name in sorted(staying.intersection(scale_up.ready_at) - takers):
                    if reason := why_refused(waiting.get(needs, pod), name):
                        scale_up.reasons[needs] = reason
                    else:
                        takers.add(name)
            if self._judge(scale_up, waiting, stuck, now):
                self._open.remove(scale_up)
        for needs, record in list(self._records.items()):
            record.pod = waiting.get(needs, record.pod)
            record.useless_nodes &= self._known
            record.later_nodes &= self._known
            nodes = sorted(staying & (record.useless_nodes | record.later_nodes))
            is_forgotten = needs not in waiting and now >= record.retry_at
            if is_forgotten or not all(why_refused(record.pod, name) for name in nodes):
                del self._records[needs]
            elif any(needs in scale_up.pods for scale_up in self._open):
                self.held.add(needs)
            elif record.is_stopped and (record.useless_nodes or now < record.retry_at):
                self.held.add(needs)
            elif record.is_stopped:
                self.retried.add(needs)
        records = (record for needs, record in self._records.items() if needs in waiting)
        self.unhelped = max(records, key=lambda record: record.scale_ups, default=None)

    def _note_arrivals(self, names: Sequence[str], upcoming: int, now: int) -> None:
        """Give each new node to the oldest scale-up that lacks one, and write off the launches that failed."""
        self._known.update(names)
        for record in self._records.values():
            record.later_nodes.update(names)
        for scale_up in self._open:
            arrived, names = names[: scale_up.missing], names[scale_up.missing :]
            scale_up.ready_at.update(dict.fromkeys(arrived, now))
            scale_up.missing -= len(arrived)
        for scale_up in reversed(self._open):
            scale_up.missing = min(scale_up.missing, max(0, upcoming))
            upcoming -= scale_up.missing

    def _judge(self, scale_up: _ScaleUp, waiting: Mapping[Needs, Pod], stuck: set[str], now: int) -> bool:
        """Hold the pods of a scale-up while its outcome is unknown, and return whether it is known now."""
        young = {name for name, ready_at in scale_up.ready_at.items() if now < ready_at + PROBATION} - stuck
        is_known = not young and not scale_up.missing
        for needs, reason in scale_up.reasons.items():
            takers = scale_up.takers[needs]
            if is_known and not takers:
                record = self._records.setdefault(needs, Unhelped(pod=scale_up.pods[needs]))
                record.reason, record.retry_at = reason, now + RETRY_AFTER
                record.scale_ups += 1
                record.useless_nodes.update(scale_up.ready_at)
            elif needs in waiting and (young - takers or not takers):
                self.held.add(needs)
                self.on_probation |= young - takers
        return is_known
