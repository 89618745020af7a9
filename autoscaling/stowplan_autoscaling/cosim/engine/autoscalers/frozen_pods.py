"""This module acts for the controllers of frozen pods: it recreates an evicted, preempted or lost pod under its name.

The pod keeps its owner references, so node autoscalers and disruption budgets judge it as they would the real one.
A drill does not replace a pod without an owner, since its loss is part of the answer.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cluster.errors import ApiError
from stowplan_autoscaling.cluster.pods import PENDING, ClusterPod
from stowplan_autoscaling.cosim.loading.preparing.freezing import KEPT
from stowplan_scheduler.objects import ObjectMeta, PodStatus

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.world import World

_RETRY: Final = 10 * SECOND


def keep_frozen_pods(world: World) -> None:
    """Replace frozen pods from now on."""

    def changed(kind: str, old: ClusterPod | None, new: ClusterPod | None) -> None:
        if old is None or KEPT not in old.metadata.annotations:
            return
        if world.spec.drill is not None and not old.metadata.owner_references:
            return
        if new is None:
            world.kernel.later(world.kernel.now, lambda: _create(world, successor_of(old)))
        elif new.is_terminal and not old.is_terminal and new.deleted is None:
            world.kernel.later(world.kernel.now, lambda: _remove(world, new))

    if world.simulation.frozen is not None:
        world.server.observe(changed, "Pod")


def successor_of(pod: ClusterPod) -> ClusterPod:
    """Return the pod that takes the place of a frozen one, before admission."""
    meta = pod.metadata
    return ClusterPod(
        metadata=ObjectMeta(
            name=meta.name,
            namespace=meta.namespace,
            labels=meta.labels,
            annotations=meta.annotations,
            owner_references=meta.owner_references,
        ),
        spec=replace(pod.spec, node_name="", priority=None, preemption_policy=None),
        status=PodStatus(phase=PENDING),
        owner_uid=pod.owner_uid,
    )


def _create(world: World, pod: ClusterPod) -> None:
    try:
        world.server.create("Pod", pod)
    except ApiError as failure:
        world.event("FailedCreate", f"Pod {pod.key}", str(failure), kind="Warning")
        world.kernel.later(world.kernel.now + _RETRY, lambda: _create(world, pod))


def _remove(world: World, pod: ClusterPod) -> None:
    found = world.server.find("Pod", pod.key)
    if found is not None and found.metadata.uid == pod.metadata.uid:
        world.server.delete("Pod", pod.key)
