"""Tells whether HPAs are still on their way down, so that a drill does not count on replicas that are about to go."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.demand.hpa.objects import HorizontalPodAutoscaler, HPAScalingRules
from stowplan_autoscaling.demand.hpa.stabilization import SCALE_DOWN_STABILIZED

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.world import World

_HELD_BACK: Final = (SCALE_DOWN_STABILIZED, "ScaleDownLimit")
_METRICS_DELAY: Final = 120.0


class ScaleDowns:
    """Follows the lowest replica count of each HPA. One that only wavers above it has settled."""

    def __init__(self, world: World) -> None:
        self._world = world
        self._lowest: dict[str, tuple[int, float]] = {}

    def are_pending(self, seconds: float) -> bool:
        """Return whether an HPA has just removed replicas, or waits for its window or its rate limit to do so."""
        is_pending = False
        for key, hpa in self._world.server.all("HorizontalPodAutoscaler").items():
            replicas = hpa.status.desired_replicas
            if not replicas:
                continue
            lowest, since = self._lowest.setdefault(key, (replicas, seconds))
            if replicas < lowest:
                self._lowest[key] = replicas, seconds
                is_pending = True
            elif replicas > (hpa.spec.min_replicas or 1) and seconds - since <= self._longest_wait(hpa):
                is_pending |= any(each.reason in _HELD_BACK for each in hpa.status.conditions)
        return is_pending

    def _longest_wait(self, hpa: HorizontalPodAutoscaler) -> float:
        rules = (hpa.spec.behavior.scale_down if hpa.spec.behavior else None) or HPAScalingRules()
        window = rules.stabilization_window_seconds
        if window is None:
            window = self._world.spec.controllers.hpa.downscale_stabilization // SECOND
        return max([window, *(each.period_seconds for each in rules.policies or ())]) + _METRICS_DELAY
