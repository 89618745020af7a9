"""Find why a workload lacks replicas or capacity in a drill. Pending and refused pods are put to `Placement`."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.engine.observers.pods import PENDING, STARTING, TERMINATING, PodLife
from stowplan_autoscaling.cosim.loading.preparing.freezing import KEPT
from stowplan_autoscaling.cosim.results.findings.causes.constraint import Cap, Evidence
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import reason_clause, reason_has, shortage_has
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.needs import ONE_POD

from .launches import Launches, pinning
from .obstacles import owner_name
from .placement import Placement

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly


class Shortages:
    """The causes of one drill, under the names that its results store."""

    def __init__(self, assembly: Assembly) -> None:
        self._assembly = assembly
        self._launches = Launches(assembly)

    def _now(self) -> Placement:
        return Placement(self._assembly, launches=self._launches)

    def of(self, name: str, lives: Sequence[PodLife]) -> tuple[str, str]:
        """Return the cause that holds a workload back now, and its detail. `lives` are its pods."""
        assembly = self._assembly
        clues, pods = assembly.world.recorder.clues, assembly.server.all("Pod")
        if Key.parse(name).kind == "Pod":
            return "no-controller", ""
        for life in lives:
            if life.node and not assembly.faults.is_alive(life.node):
                is_operated = KEPT in pods[life.key].metadata.annotations
                if is_operated and not assembly.world.simulation.needs.get(name, ONE_POD).is_understood:
                    return "frozen", ""
                if life.state != TERMINATING:
                    is_any_left = any(map(assembly.faults.is_alive, assembly.server.all("Node")))
                    return "not-evicted" if is_any_left else "no-node-left", ""
                if is_operated or Key.parse(name).traits.has_stable_names:
                    return "stuck-terminating", ""
        if found := assembly.components.shortage_of(name, lives):
            cause, detail = found
            return (
                ("autoscaler-no-room", detail) if cause == "autoscaler-down" and self._could_preempt(detail) else found
            )
        if pending := next((life for life in lives if life.state == PENDING), None):
            found = self.of_pending(pending)
            # A limit is what keeps preempted pods from getting a new node.
            return found if found[0] == "pool-limit" else preemption_of(assembly, name) or found
        if starting := next((life for life in lives if life.state == STARTING), None):
            warning = clues.warnings.get(f"Pod {starting.key}")
            if warning and warning.reason == "FailedAttachVolume" and self._has_pod_on_lost_node(lives):
                return "volume-attached", ""
            return "pod-ips" if warning and warning.reason == "FailedCreatePodSandBox" else "pod-start-up", ""
        workload = assembly.book.workloads[name]
        if workload.active < (workload.replicas or 0) and (refusal := clues.refusal_of(name)):
            return "quota" if self._now().why_refused(name).get("reason") == "quota" else "not-created", refusal
        return _why_overloaded(assembly, name, workload.replicas or 0)

    def _could_preempt(self, workload: str) -> bool:
        """Return whether a workload has a Pending pod that only lacks room, and has no critical priority."""
        placement = self._now()
        pod = placement.pending(workload)
        if pod is None or (pod.spec.priority_class_name or "").startswith("system-"):
            return False
        found = placement.on_present_nodes(pod)
        return found is not None and reason_has(found.rule, Trait.NEEDS_MORE_NODES)

    def _has_pod_on_lost_node(self, lives: Sequence[PodLife]) -> bool:
        return any(life.node and not self._assembly.faults.is_alive(life.node) for life in lives)

    def of_pending(self, life: PodLife) -> tuple[str, str]:
        """Return the cause that keeps a pod Pending, and its detail."""
        from stowplan_autoscaling.cosim.results.findings.codes import REASONS

        assembly = self._assembly
        if waits_for_node(assembly, life):
            return "node-start-up", ""
        placement, pod = self._now(), assembly.server.get("Pod", life.key)
        found = placement.why_pending(owner_name(life), pod)
        if isinstance(found, Cap):
            return "pool-limit", "; ".join(filter(None, [found.bound or found.said, found.also]))
        # A drill's cause says what the nodes that are left lack, and its detail why no new node helps.
        present = placement.on_present_nodes(pod)
        if present is None:
            cause = "no-room" if assembly.server.all("Node") else "no-node"
            return cause, assembly.world.recorder.clues.warning_of(life.key)
        if found is None or found.rule == "no-node":
            found = present
        if found.rule == "spread-sold-out" and reason_has(present.rule, Trait.NEEDS_MORE_NODES):
            present = found
        return REASONS[present.rule].shortage, reason_clause(found.evidence)

    def reason(self, name: str, cause: str, lives: Sequence[PodLife]) -> Evidence:
        """Return the evidence of the rule behind a cause, if the fix of that rule comes before the drill's own."""
        assembly = self._assembly
        if shortage_has(cause, Trait.REFUSED):
            return self._now().why_refused(name)
        pending = next((life for life in lives if life.state == PENDING), None)
        if pending is None:
            return {}
        pod = assembly.server.get("Pod", pending.key)
        if cause == "pool-limit" and (limit := self._now().launches.limit(pod, is_reached=True)):
            return {"pool": limit.pool}
        if not shortage_has(cause, Trait.HAS_RULE):
            return {}
        left = [node for name, node in assembly.server.all("Node").items() if assembly.faults.is_alive(name)]
        if pinned := pinning(pod, left):
            return pinned.evidence
        found = self._now().on_present_nodes(pod)
        if found and reason_has(found.rule, Trait.NEEDS_MORE_NODES):
            # A rule may keep the node autoscaler from adding the room that the present nodes lack.
            found = self._now().why_pending(name, pod)
        return found.evidence if found and reason_has(found.rule, Trait.POD_RULE) else {}


def preemption_of(assembly: Assembly, name: str) -> tuple[str, str] | None:
    """Return the cause and its detail if pods of a workload were preempted since the first fault."""
    world = assembly.world
    for each in world.recorder.clues.preempted.get(name, ()):
        if any(world.start + fault.at <= world.time_of(each.seconds) for fault in world.spec.faults):
            return "preempted", each.by
    return None


def waits_for_node(assembly: Assembly, life: PodLife) -> bool:
    """Return whether a Pending pod may get one of the nodes that are on their way."""
    machines = () if assembly.provider is None else assembly.provider.machines.values()
    refusal = assembly.world.recorder.clues.unhelped.get(life.key)
    return not (refusal and refusal.message) and any(machine.is_coming for machine in machines)


def _why_overloaded(assembly: Assembly, name: str, replicas: int) -> tuple[str, str]:
    group = assembly.loads.groups.get(name)
    for model in (entry.model for entry in group.entries) if group else ():
        if model.bound.useful_by or model.bound.rate < model.load.at(assembly.world.seconds):
            return "downstream", model.bound.useful_by or model.bound.rate_by
    for hpa in assembly.server.all("HorizontalPodAutoscaler").values():
        target = hpa.spec.scale_target_ref
        if f"{target.kind} {hpa.metadata.namespace}/{target.name}" == name:
            return ("max-replicas", str(replicas)) if replicas >= hpa.spec.max_replicas else ("hpa-lag", "")
    return "fixed-replicas", ""
