"""Cut a history down to its latest part."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace

import numpy as np

from stowplan_autoscaling.questions.fitting.history import History, Series, Signal

from .reducing import LongHistory


def history_since(history: History, start: int) -> History:
    """Return the history from a Unix time on. Peaks and counts that sum up several hours may reach back further."""
    if start <= history.start:
        return history
    signals = {signal: _since(found, start) for signal, found in history.signals.items()}
    # Where the pods were is known only at the original start, so they begin where they are today.
    signals.pop(Signal.FIRST_PODS, None)
    return replace(history, start=start, signals=signals)


def usage_since(usage: LongHistory, start: int) -> LongHistory:
    """Return the usage from a Unix time on."""
    if start <= usage.owners.start:
        return usage
    # A value is about the time before it.
    parts = {name: _since(found, start + 1) for name, found in usage._asdict().items() if name != "owners"}
    return LongHistory(**parts, owners=history_since(usage.owners, start))


def _since(found: Sequence[Series], start: int) -> list[Series]:
    kept = []
    for series in found:
        first = np.searchsorted(series.times, start)
        if first < len(series.times):
            kept.append(Series(series.labels, series.times[first:], series.values[first:]))
    return kept
