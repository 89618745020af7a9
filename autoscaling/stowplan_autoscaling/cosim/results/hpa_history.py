"""What the syncs of one HPA say about its limits, its failures and its changes of direction."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection, Sequence
from itertools import pairwise
from math import ceil
from operator import attrgetter
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.inputs.spec.errors import some_of

from .records import AutoscalerSample

if TYPE_CHECKING:
    from stowplan_autoscaling.demand.hpa.objects import HPAScalingRules

AT_MAX: Final = "TooManyReplicas"
AT_MIN: Final = "TooFewReplicas"
AT_POLICY: Final = "ScaleUpLimit"
SECONDS_AT_MAX: Final = 300.0
"""An HPA that maxReplicas holds back for this long is a finding, in a run and in a recording."""
REVERSAL_WITHIN: Final = 900.0
"""Scaling one way within so many seconds of scaling the other way is a reversal."""
USUAL_WINDOW: Final = 300.0
USUAL_TARGET: Final = 60
"""Pods that use up to this percentage of their CPU request need no further replica."""
_LOW_TARGET: Final = 30
_LONGEST_WINDOW: Final = 3600
_SLOWED: Final = 300.0
_SLOWED_WITHIN: Final = 900.0

FAILURES: Final = ("FailedGet", "Invalid", "Ambiguous")
_STATE: Final = attrgetter("current", "proposed", "desired", "metric", "reason")
"""Syncs that agree in these fields were decided by the same rule."""


def is_at_max(row: AutoscalerSample) -> bool:
    """Return whether maxReplicas denied a sync the replicas that its metric asked for."""
    return row.reason == AT_MAX and (row.proposed or 0) > row.desired


def is_target_low(target: float, peak: float) -> bool:
    """Return whether an HPA is at its maximum only for its CPU target. `peak` is the utilization with all replicas."""
    return target <= _LOW_TARGET and peak <= USUAL_TARGET


def is_minimum_idle(least: int, wanted: int, seconds: float) -> bool:
    """Return whether minReplicas is a finding, if the load asked for at most `wanted` replicas for so many seconds."""
    return least >= 4 and wanted <= least / 2 and seconds >= 1800


def is_flapping(reversals: int, swing: float, seconds: float) -> bool:
    """Return whether so many reversals are flapping. `swing` sums their steps, as shares of the larger count."""
    return reversals >= max(6, 4 * seconds / 3600) and swing >= 0.15 * reversals


def calming_window(peaks: Sequence[float], window: float) -> int:
    """Return the seconds of a scale-down stabilization window that spans the pauses between the times of the peaks."""
    pauses = (later - earlier for earlier, later in pairwise(peaks))
    period = max((pause for pause in pauses if pause <= window + REVERSAL_WITHIN), default=0.0)
    return min(60 * ceil(max(period, window + 60, USUAL_WINDOW) / 60), _LONGEST_WINDOW)


class Spans:
    """The times in which something held, each from its first sync to the one after its last."""

    def __init__(self) -> None:
        self.times: list[tuple[float, float]] = []
        self.syncs = 0
        self.is_open = False

    def take(self, seconds: float, *, holds: bool) -> None:
        """One sync."""
        if self.is_open:
            self.times[-1] = (self.times[-1][0], seconds)
        elif holds:
            self.times.append((seconds, seconds))
        self.syncs += holds
        self.is_open = holds

    @property
    def seconds(self) -> float:
        """Their length together."""
        return sum(end - begin for begin, end in self.times)


def is_slow_scale_up(limited: Spans, most_missing: int) -> bool:
    """Return whether a policy limited a scale-up for 5 of 15 minutes, and by more than one replica.

    Pods that are not ready damp the metric now and then, so such a scale-up has pauses.
    """
    if most_missing < 2:
        return False
    for first, _ in limited.times:
        last = first + _SLOWED_WITHIN
        if sum(min(end, last) - begin for begin, end in limited.times if first <= begin < last) >= _SLOWED:
            return True
    return False


def policies_in_words(rules: HPAScalingRules | None) -> str:
    """Return the policies of one direction, as in "1 pod in 60 s"."""
    steps = []
    for policy in (rules and rules.policies) or ():
        unit = "%" if policy.type == "Percent" else " pod" if policy.value == 1 else " pods"
        steps.append(f"{policy.value}{unit} in {policy.period_seconds} s")
    return some_of(steps)


class HpaHistory:
    """That of one HPA.

    `climb`: the sync that began the last series of scale-ups. `most_proposed`: the most replicas that the metrics asked
    for.
    """

    def __init__(self) -> None:
        self.at_max = Spans()
        self.at_policy = Spans()
        self.failing = Spans()
        self._syncs: Counter[object] = Counter()
        self._latest: dict[object, AutoscalerSample] = {}
        self.climb: AutoscalerSample | None = None
        self.scale_ups: list[AutoscalerSample] = []
        self.last: AutoscalerSample | None = None
        self.most_proposed = 0
        self.reversals = 0
        self.swing = 0.0
        """Over all reversals: the step, as a share of the larger replica count."""
        self._scaled: AutoscalerSample | None = None

    def take(self, rows: Sequence[AutoscalerSample], reasons: Collection[str], *, has_scaled: bool) -> None:
        """Syncs in their order, with the reasons among them. Most batches need no look at their rows."""
        self.last = rows[-1]
        states = list(map(_STATE, rows))
        self._syncs.update(states)
        self._latest.update(zip(states, rows, strict=True))
        if AT_MAX in reasons or self.at_max.is_open:
            for row in rows:
                self.at_max.take(row.seconds, holds=is_at_max(row))
        if AT_POLICY in reasons or self.at_policy.is_open:
            for row in rows:
                self.at_policy.take(row.seconds, holds=row.reason == AT_POLICY)
        if self.failing.is_open or any(reason.startswith(FAILURES) for reason in reasons):
            for row in rows:
                self.failing.take(row.seconds, holds=row.reason.startswith(FAILURES))
        if has_scaled:
            for row in rows:
                if row.desired != row.current:
                    self._scale(row)

    def states(self) -> list[tuple[AutoscalerSample, int]]:
        """Return the last sync of each state that the HPA was in, with the number of such syncs, the oldest first."""
        states = [(self._latest[state], count) for state, count in self._syncs.items()]
        return sorted(states, key=lambda state: state[0].seconds)

    def _scale(self, row: AutoscalerSample) -> None:
        before, is_up = self._scaled, row.desired > row.current
        has_turned = before is not None and (before.desired > before.current) != is_up
        if is_up:
            self.scale_ups.append(row)
        if is_up and (before is None or has_turned):
            self.climb = row
        if before is not None and has_turned and row.seconds - before.seconds <= REVERSAL_WITHIN:
            self.reversals += 1
            self.swing += abs(row.desired - row.current) / max(row.desired, row.current)
        self._scaled = row
