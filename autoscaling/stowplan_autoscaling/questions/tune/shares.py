"""Split the saving of some advice into amounts that add up to it as they are shown."""

from __future__ import annotations

from collections import defaultdict
from typing import Final

from stowplan_autoscaling.base.text.amounts import apportion, money_places

from .result import ChangeReport, ContainerAdvice, TuningReport

SHARE_TITLE: Final = "Share of the saving"


class SavingShares:
    """The monthly amount of each change and of each container. Advice without a saving has none.

    An amount follows the requests that it frees. It is not what one patch saves, as that alone may remove no node.
    """

    def __init__(self, report: TuningReport) -> None:
        self._currency = report.currency
        self._places = money_places(report.saving or 0.0)
        self.of_changes: dict[ChangeReport, float] = {}
        self.of_containers: dict[ContainerAdvice, float] = {}
        changes = [change for change in report.changes if change.share > 0]
        if not report.saving:
            return
        containers: dict[str, list[ContainerAdvice]] = defaultdict(list)
        for row in report.containers:
            containers[row.workload].append(row)
        amounts = apportion(report.saving, [change.share for change in changes], self._places)
        for change, amount in zip(changes, amounts, strict=True):
            self.of_changes[change] = amount
            rows = containers[change.subject]
            weights = [row.share for row in rows]
            if rows and not any(weights):
                # A workload can have a share that none of its containers frees. Its first row has the HPA's edits.
                weights[0] = 1.0
            self.of_containers.update(zip(rows, apportion(amount, weights, self._places), strict=True))

    def text(self, amount: float) -> str:
        """Return an amount with as many decimal places as the saving has."""
        return f"{amount:,.{self._places}f} {self._currency}"
