"""What a finding about today says is wrong. A snapshot, a history and a run can each find the same fault."""

from __future__ import annotations

from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.results.quotes import Topic


class Fault(NamedTuple):
    """An object keeps one finding for each `name`, which quotes the cluster's messages on `topics`.

    A finding whose fault has no name is merged only with findings of its own code.
    """

    name: str = ""
    topics: tuple[Topic, ...] = ()


def quoting(*topics: Topic) -> Fault:
    """Return the fault of a finding that no other code describes."""
    return Fault(topics=topics)


_LACKS_PODS: Final = "lacks pods"

NO_NODE: Final = Fault(_LACKS_PODS, (Topic.PENDING,))
NO_NEW_NODE: Final = Fault(_LACKS_PODS, (Topic.PENDING, Topic.SCALE_UP))
NOT_CREATED: Final = Fault(_LACKS_PODS, (Topic.WORKLOAD,))
HELD_UP: Final = Fault(_LACKS_PODS, (Topic.CONTAINERS,))
ROLLOUT: Final = Fault(_LACKS_PODS, (Topic.PENDING, Topic.CONTAINERS, Topic.WORKLOAD))
CRASHES: Final = Fault("crashes", (Topic.CONTAINERS,))
EVICTED: Final = Fault("is evicted", (Topic.EVICTIONS, Topic.FAILED_POD))
AT_MAXIMUM: Final = Fault("is at its maximum", (Topic.SCALING,))
NOT_SCALING: Final = Fault("does not scale", (Topic.SCALING,))

CONTAINERS: Final = quoting(Topic.CONTAINERS)
POOL_FAILS: Final = quoting(Topic.PENDING, Topic.SCALE_UP)
NODE_STAYS: Final = quoting(Topic.SCALE_DOWN)
DRAIN: Final = quoting(Topic.SCALE_DOWN, Topic.BUDGET)
BAD_STATUS: Final = quoting(Topic.BUDGET, Topic.NODE, Topic.SCALE_UP)
