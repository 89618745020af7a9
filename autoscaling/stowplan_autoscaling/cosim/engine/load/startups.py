"""This module models application start-up. Until it answers, an application uses start-up CPU and fails all requests.

The kubelet knows when start-up ends. It ends later if the pod gets less CPU than the start-up needs.
"""

from __future__ import annotations

import math
from collections.abc import Callable
from typing import TYPE_CHECKING

from stowplan_autoscaling.base.kernel import SECOND, Timer

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.kubelet.kubelets import Kubelets
    from stowplan_autoscaling.cosim.engine.world import World

    from .running_pods import Member
    from .usage_table import Floats
    from .workload_load import Group


class Starts:
    """This class tracks the pods whose application does not answer yet. It calls `changed` when a member changes."""

    def __init__(self, world: World, changed: Callable[[Group, Member], None]) -> None:
        self._world = world
        self._changed = changed
        self._timers: dict[str, Timer] = {}

    def begin(self, group: Group, member: Member, kubelets: Kubelets) -> None:
        """Begin the start-up of a pod whose containers have just started."""
        now = self._world.kernel.now
        when = kubelets.answers_from(member.key, member.container)
        member.startup = math.inf if when is None else max(when - now, 0) / SECOND
        member.answers = not member.startup
        self._plan(group, member, None if member.answers else when)

    def end(self, member: Member) -> None:
        """Cancel the start-up timer of a pod, if it has one."""
        if (timer := self._timers.pop(member.key, None)) is not None:
            timer.cancel()

    def set_speeds(self, group: Group, available: Floats, kubelets: Kubelets) -> None:
        """Set the speed of start-up work from `available`, the cores by row of the pod usage table."""
        for member in group.members.starting():
            kubelets.set_speed(member.key, min(1.0, available.item(member.row) / group.startup_cpu))
            if member.answers:
                continue
            when, timer = kubelets.answers_from(member.key, member.container), self._timers.get(member.key)
            if when != (None if timer is None else timer.when):
                self._plan(group, member, when)
                if member.startup != math.inf:  # The end moves with the speed, so it is known only afterwards.
                    member.startup = math.inf
                    self._changed(group, member)

    def _plan(self, group: Group, member: Member, when: int | None) -> None:
        self.end(member)
        if when is not None:
            kernel = self._world.kernel
            self._timers[member.key] = kernel.later(max(when, kernel.now), lambda: self._answers(group, member))

    def _answers(self, group: Group, member: Member) -> None:
        del self._timers[member.key]
        member.answers = True
        was_slowed = member.startup == math.inf
        if was_slowed:
            member.startup = self._world.seconds - member.started
        if member.is_ready:
            member.ready_since = self._world.seconds
        if member.is_ready or was_slowed:
            self._changed(group, member)
