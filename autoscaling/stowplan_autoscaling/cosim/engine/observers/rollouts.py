"""This module measures stalled rollouts. Their old pods stay ready, so no count of replicas shows them."""

from __future__ import annotations

from typing import TYPE_CHECKING

from stowplan_autoscaling.cluster.controllers.deployment.status import PROGRESSING, TIMED_OUT
from stowplan_autoscaling.cluster.objects.conditions import condition_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.objects.apps import Deployment
    from stowplan_autoscaling.cosim.engine.world import World


class StalledRollouts:
    """This class counts the seconds in which a Deployment is past its progress deadline and still has old pods."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._since: dict[str, float] = {}
        world.server.observe(self._changed, "Deployment")

    def _changed(self, _: str, old: Deployment | None, new: Deployment | None) -> None:
        if (found := new or old) is None:
            return
        name = f"Deployment {found.metadata.namespace}/{found.metadata.name}"
        if new is not None and _is_stalled(new):
            self._since.setdefault(name, max(self._world.seconds, 0.0))
        elif name in self._since:
            self._end(name)

    def finish(self) -> None:
        """Count the rollouts that are still stalled at the end of the run."""
        for name in list(self._since):
            self._end(name)

    def _end(self, name: str) -> None:
        self._world.recorder.count("stalled_seconds", name, max(self._world.seconds - self._since.pop(name), 0.0))


def _is_stalled(deployment: Deployment) -> bool:
    status = deployment.status
    progress = condition_of(status.conditions, PROGRESSING)
    return progress is not None and progress.reason == TIMED_OUT and status.updated_replicas < status.replicas
