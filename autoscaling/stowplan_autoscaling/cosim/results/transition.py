"""The one-off way from a cluster's present nodes to those that it settles on."""

from __future__ import annotations

from .report import ReportPart


class Transition(ReportPart, frozen=True, kw_only=True):
    """How long the nodes take to settle, and what that costs beyond the rate after it."""

    seconds: float
    cost: float
    hourly_before: float
    """The price of the nodes that the run begins with."""
    hourly_after: float
    """The mean over the window's load, had the transition been over at its start. So is `nodes_after`."""
    nodes_after: float
    capacity_ratio: float
    """The allocatable CPU after the transition, over its mean in the run."""
    remaining_nodes: tuple[str, ...] = ()
    """These nodes were to be replaced or removed, and never were."""
    pending_later: int = 0
    """The pods that are left without a node by the part of the transition that comes after the window."""
    evictions: dict[str, int] = {}
    """By workload, the pods that were evicted from the nodes which the transition removes."""
    later_evictions: dict[str, int] = {}
    """The same for all other nodes. These evictions go on in the settled cluster."""
    nodes_before: int = 0
    """The nodes that the run begins with. Results of earlier releases have 0."""
