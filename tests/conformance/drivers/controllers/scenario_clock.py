"""When scenarios of the cluster begin, and how their results write times."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.base.kernel import MICROSECOND, MILLISECOND
from stowplan_scheduler.timestamps import parse_time

EPOCH: Final = parse_time("2000-01-01T00:00:00Z")
EPS: Final = 500 * MICROSECOND
"""Scripted steps and scrapes act this much before their time, so that a sync at that time sees them."""


def seconds(now: int) -> float:
    """From the beginning, cut to milliseconds."""
    return (now - EPOCH) // MILLISECOND / 1000
