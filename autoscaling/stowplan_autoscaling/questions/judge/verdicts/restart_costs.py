"""Split the movement of the bill into the part of the restarts and the change's own."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from .statistics import Sample, quantile

_SAME_COST: Final = 0.01


class RestartCosts:
    """The differences in cost between the untouched cluster, the control and the change, paired by seed."""

    def __init__(self, untouched: Sequence[float], restarted: Sequence[float], changed: Sequence[float]) -> None:
        self.tolerance = _SAME_COST * quantile(untouched, 0.5)
        self.bill = Sample(untouched, changed, self.tolerance)
        self.restarts = Sample(untouched, restarted, self.tolerance)
        self.own = Sample(restarted, changed, self.tolerance)

    @property
    def restarts_matter(self) -> bool:
        """Return whether the restarts move the cost, or set an effect of the change apart from the bill."""
        has_effect = self.own.may_be_real or self.bill.may_be_real
        return self.restarts.may_be_real or (has_effect and abs(self.own.median - self.bill.median) > self.tolerance)
