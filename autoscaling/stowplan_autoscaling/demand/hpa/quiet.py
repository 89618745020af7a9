"""Syncs that end as the one before them did: the same stabilised proposal for the same replicas, and nothing to do.

What such a sync says follows from the spec, the conditions that it finds, the replicas, the stabilised proposal and
whether that is the proposal itself, but for the numbers of its metric. Where all of that is as it was, and the sync
before left the conditions as it had found them, this one leaves them, too: only the numbers are new. Most syncs of a
cluster are of this kind.
"""

from __future__ import annotations

import msgspec

from .history import Recommendations
from .objects import HorizontalPodAutoscaler, HorizontalPodAutoscalerCondition
from .plan import HPAPlan
from .stabilization import largest_within, stable_between


class Quiet(msgspec.Struct, frozen=True):
    """The last sync of an autoscaler, if it changed neither replicas nor conditions."""

    plan: HPAPlan
    conditions: tuple[HorizontalPodAutoscalerCondition, ...]
    current: int
    proposal: int
    stable: int
    """The proposal after stabilisation."""
    metric: str
    known: Recommendations
    """Those of the autoscaler."""
    window: int
    """Of the stabilisation before a scale-down."""
    up_window: int | None
    """The same before a scale-up; None without `behavior`."""

    def is_repeated_by(self, hpa: HorizontalPodAutoscaler, plan: HPAPlan, current: int, proposal: int) -> bool:
        """Whether a sync that finds this is of the same kind, as far as it does not depend on stabilisation."""
        return (
            proposal >= 0 and current == self.current and plan is self.plan and hpa.status.conditions is self.conditions
        )

    def takes(self, proposal: int, now: int) -> bool:
        """Whether stabilisation makes the same of this proposal; if so, the proposal is remembered."""
        stable, before = self.stable, self.proposal
        if proposal == stable == before and self.known.renew(
            proposal, now - max(self.window, self.up_window or 0), now
        ):
            return True
        if (proposal == stable) != (before == stable) or (proposal > stable) != (before > stable):
            return False
        if self.up_window is None:
            found, slot = largest_within(self.known, proposal, self.window, now)
        else:
            found, slot = stable_between(self.known, self.current, proposal, self.up_window, self.window, now)
        if found != stable:
            return False
        self.known.put(slot, proposal, now)
        return True
