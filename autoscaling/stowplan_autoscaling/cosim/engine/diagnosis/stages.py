"""Say how far a workload that is down has got with replacing its pods."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from stowplan_autoscaling.cluster.controllers.node_lifecycle.conditions import ready_status
from stowplan_autoscaling.cosim.engine.observers.pods import PENDING, TERMINATING, PodLife

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly

_LATEST_FIRST = ("start", "volume", "no-node", "removal", "toleration", "detection", "creation")


def stage_of(assembly: Assembly, lives: Sequence[PodLife]) -> str:
    """Return the latest stage that one of the pods which do not serve has reached, as a key of `STAGES`."""
    stages = (_stage(assembly, life) for life in lives if not assembly.availability.is_serving(life))
    return min(stages, key=_LATEST_FIRST.index, default="creation")


def _stage(assembly: Assembly, life: PodLife) -> str:
    if life.state == PENDING:
        return "no-node"
    node = assembly.server.find("Node", life.node)
    if life.state == TERMINATING or node is None:
        return "removal"
    if not assembly.faults.is_alive(life.node):
        return "detection" if ready_status(node) == "True" else "toleration"
    warning = assembly.world.recorder.clues.warnings.get(f"Pod {life.key}")
    is_attaching = warning is not None and warning.reason == "FailedAttachVolume"
    return "volume" if is_attaching and not assembly.kubelets.running(life.key) else "start"
