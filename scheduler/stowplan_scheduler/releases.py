"""Resource claims that an attempt gives up: after PostFilter, and when a reserved pod is not bound after all."""

from __future__ import annotations

from collections.abc import Callable
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_scheduler.framework.cluster_event import Action, ClusterEvent, Resource

if TYPE_CHECKING:
    from stowplan_scheduler.devices.index import Hold
    from stowplan_scheduler.effects import Outcome
    from stowplan_scheduler.framework.cycle_state import CycleState
    from stowplan_scheduler.queue import QueuedPodInfo

    from .scheduler import Scheduler

_CLAIM_DELETE: Final = ClusterEvent(Resource.RESOURCE_CLAIM, Action.DELETE)


class Releases:
    """Those of one scheduler."""

    def __init__(self, scheduler: Scheduler) -> None:
        """None under way."""
        self._s = scheduler
        self._holds: dict[int, Hold] = {}
        """By the id of the effect whose answer they wait for."""

    def begin(self, state: CycleState, now: int, wakes: Callable[[QueuedPodInfo], bool] | None = None) -> None:
        """Carry out what plugins have left in the state. `wakes`: which pods the unwritten devices may wake."""
        releases, state.releases = state.releases, ()
        for effect, hold in releases:
            if effect is not None:
                effect_id = self._s.next_id()
                self._s.emit(replace(effect, id=effect_id))
                if hold is not None:
                    self._holds[effect_id] = hold
            elif hold is not None:
                self._free(hold, 0, now, wakes)

    def effect_done(self, effect_id: int, outcome: Outcome, now: int) -> None:
        """The answer to any effect."""
        hold = self._holds.pop(effect_id, None)
        if hold is not None:
            self._free(hold, outcome.version, now)

    def _free(self, hold: Hold, version: int, now: int, wakes: Callable[[QueuedPodInfo], bool] | None = None) -> None:
        """No watch tells of devices that were never written: the pods that wait for them are woken here."""
        if self._s.stores.devices.release(hold, version):
            self._s.queue.move_all_to_active_or_backoff(_CLAIM_DELETE, hold.claim, None, now, wakes)
