"""The scheduling queue: active, backing off, unschedulable, in flight; events, queueing hints, nominations."""

from __future__ import annotations

from .backoff_queue import earlier
from .gates import PreEnqueueGates
from .hints import HintMap
from .measured import MeasuredGates
from .nominator import NominatingMode
from .object_events import node_update_events, pod_update_events
from .places import AlreadyQueuedError, Place
from .queued_pod import SECOND, SET_ASIDE, QueuedPodInfo, move_order
from .scheduling_queue import SchedulingQueue

__all__ = [
    "SECOND",
    "SET_ASIDE",
    "AlreadyQueuedError",
    "HintMap",
    "MeasuredGates",
    "NominatingMode",
    "Place",
    "PreEnqueueGates",
    "QueuedPodInfo",
    "SchedulingQueue",
    "earlier",
    "move_order",
    "node_update_events",
    "pod_update_events",
]
