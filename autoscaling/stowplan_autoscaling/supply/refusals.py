"""Why a node autoscaler launches no node for a pod."""

from __future__ import annotations

from enum import Flag, auto
from typing import NamedTuple


class Stop(Flag):
    """What stopped the pools that were asked. Each pool may add one."""

    OTHER = 0
    LIMIT = auto()
    MIN_VALUES = auto()
    NO_TYPE = auto()
    BACKOFF = auto()
    UNHEALTHY = auto()


class Refusal(NamedTuple):
    """A node autoscaler's answer for one pod. Only people read the `message`."""

    stops: Stop
    message: str
