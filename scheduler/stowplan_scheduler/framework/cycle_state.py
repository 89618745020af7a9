"""CycleState: what plugins wrote down for one scheduling attempt.

Follows pkg/scheduler/framework/cycle_state.go of Kubernetes v1.37.2. States are never changed in place, so a copy is a
shallow one; hypotheses (nominated pods, preemption) work on copies.
"""

from __future__ import annotations

from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from stowplan_scheduler.devices.index import Hold
    from stowplan_scheduler.effects import ReleaseClaim


class Release(NamedTuple):
    """A resource claim to give up: a write (its id is filled in later), and devices that are free once it is done."""

    effect: ReleaseClaim | None
    hold: Hold | None = None


class CycleState:
    """States of Filter rules by plugin name, and what plugins share under keys of their own.

    `not_asked`: plugins whose PreFilter did not run because an earlier one ended the loop. `said`: plugins whose
    PreFilter did not skip; None where that follows from the plan and from `filters`.
    """

    __slots__ = ("data", "filters", "not_asked", "releases", "said")

    def __init__(self) -> None:
        """Nothing written yet."""
        self.filters: dict[str, object] = {}
        self.data: dict[str, object] = {}
        self.not_asked: frozenset[str] = frozenset()
        self.said: list[str] | None = None
        self.releases: tuple[Release, ...] = ()
        """What PostFilter and Unreserve want given up; not copied."""

    def clone(self) -> CycleState:
        """A copy whose entries can be replaced without touching this one."""
        copy = CycleState()
        copy.filters.update(self.filters)
        copy.data.update(self.data)
        copy.not_asked = self.not_asked
        copy.said = self.said
        return copy
