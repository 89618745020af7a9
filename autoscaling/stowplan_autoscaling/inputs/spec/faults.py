"""This module defines spec.faults, spec.drill and spec.slo: what goes wrong, and which SLOs must still be met."""

from __future__ import annotations

import re
from typing import Annotated, ClassVar, Literal

from pydantic import model_validator

from .base import NAME_PATTERN, Choice, FromList, GrownPart, Names, ObjectRef, Part, needed, option, parts
from .candidates import AmountText
from .values import Duration, PositiveDuration, PositiveNumber, Share, problem


class Nodes(Part):
    """The fault selects nodes by name, or a number of them from a group or pool."""

    names: Names = parts("Names of nodes.", max_length=1000)
    node_group: str = option("", "A node group.", max_length=50)
    node_pool: str = option("", "A node pool; selects the nodes that it has at that time.", max_length=50)
    count: int = option(1, "Number of nodes to select from the group or pool, lowest-numbered first.", ge=1)

    @model_validator(mode="after")
    def _check(self) -> Nodes:
        if bool(self.names) + bool(self.node_group) + bool(self.node_pool) != 1:
            raise problem("exactly one of names, nodeGroup, nodePool must be set")
        return self


class Zone(Part):
    """The fault selects all nodes with a value of the label topology.kubernetes.io/zone."""

    zone: str = needed("The zone.", min_length=1, max_length=63)


class SpotLost(Part):
    """The provider reclaims all spot instances."""


class Upgrade(Part):
    """Every ready node is replaced. Karpenter's nodes drift; the others are drained in a rolling upgrade."""

    max_surge: AmountText | None = option(
        None,
        "Nodes that get a replacement before they are drained, at a time: a number or a percentage of each pool. "
        "Unset: 1, but OpenShift restarts each node in place.",
    )
    max_unavailable: AmountText = option(
        "0",
        "Nodes that are drained without a replacement, at a time: a number or a percentage of each pool. A node "
        "outside the node pools then restarts in place.",
        source="GKE's surge upgrades",
    )

    @model_validator(mode="after")
    def _check(self) -> Upgrade:
        surge = "1" if self.max_surge is None else self.max_surge
        for name, text in (("maxSurge", surge), ("maxUnavailable", self.max_unavailable)):
            if not re.fullmatch(r"[0-9]{1,5}|(100|[0-9]{1,2})%", text):
                raise problem(f"{name}: must be a number or a percentage such as 3 or 10%")
        if not any(int(text.rstrip("%")) for text in (surge, self.max_unavailable)):
            raise problem("maxSurge and maxUnavailable must not both be 0")
        return self


class Traffic(Part):
    """All load is multiplied: requests, messages, Job arrivals, recorded CPU usage and recorded metrics."""

    factor: PositiveNumber = needed("The multiplier, at most 1000.", le=1000)
    ramp: PositiveDuration = option("10m", "Time in which the multiplier rises linearly from 1.")


class Fault(Choice, GrownPart):
    """Something that happens to nodes or to the load. With `duration` it is undone at the end."""

    CHOICES = ("node_lost", "zone_lost", "cordon", "spot_lost", "upgrade", "traffic", "drain")
    LATER: ClassVar[tuple[str, ...]] = ("spot_lost", "upgrade", "traffic", "drain")

    at: Duration = needed("When, from the start of the run.")
    duration: PositiveDuration | None = option(None, "How long. Absent: to the end of the run.")
    node_lost: Nodes | None = option(
        None, "Nodes become NotReady: their kubelets stop reporting and their pods stop responding."
    )
    zone_lost: Zone | None = option(None, "All nodes of a zone become NotReady, and no instance can be launched there.")
    cordon: Nodes | None = option(None, "Nodes become unschedulable; with `duration` they are uncordoned at the end.")
    spot_lost: SpotLost | None = option(
        None, "All spot nodes are reclaimed after provider.spot.notice, and no spot instance can be launched."
    )
    upgrade: Upgrade | None = option(None, "Every node is replaced. It has no `duration`.")
    traffic: Traffic | None = option(None, "All load is multiplied.")
    drain: Nodes | None = option(None, "Nodes are cordoned and their pods evicted, as by kubectl drain. No `duration`.")

    @model_validator(mode="after")
    def _check_duration(self) -> Fault:
        if self.upgrade is not None and self.duration is not None:
            raise problem("duration: must not be set for an upgrade, which takes as long as it needs")
        if self.drain is not None and self.duration is not None:
            raise problem("duration: must not be set for a drain, which takes as long as it needs")
        if self.traffic is not None and self.duration is not None and self.duration <= self.traffic.ramp:
            raise problem("duration: must be longer than traffic.ramp")
        return self


class DrillSpec(Part):
    """Makes the run a drill, whose result has `recovery`. After `scaleDownFor`, no node is scaled down before the
    first fault, and Karpenter disrupts nodes only in an upgrade, so that all harm is the fault's. A cloud's node that
    is lost without a `duration` loses its instance, so its Node is deleted. A pod without an owner is not replaced, and
    one that is broken in the snapshot stays unready.
    """

    until: Literal["Settled", "Harmed", "Duration"] = option(
        "Settled",
        "When the run ends, at the latest after spec.duration. Settled: when the cluster has recovered or makes no "
        "more progress. Harmed: also at the first harm. Duration: not before spec.duration.",
    )
    scale_down_for: Duration = option(
        "0s", "How long the node autoscaler may remove nodes at the start of the run, so that a change settles."
    )


class Objective(Part):
    """The result says how often, and for how long, this service level objective was missed."""

    name: str = needed("Name for results.", pattern=NAME_PATTERN, max_length=63)
    demand: str = option("", "The entry of spec.demand that latency and queueAge apply to.", max_length=63)
    target: ObjectRef | None = option(None, "The workload that pending applies to. Absent: all pods.")
    latency: PositiveDuration | None = option(None, "Maximum request latency.")
    queue_age: PositiveDuration | None = option(None, "Maximum time that an item waits in the queue.")
    pending: PositiveDuration | None = option(None, "Maximum time from pod creation to ready.")
    share: Share = option("0.99", "Fraction of requests, time or pods that must meet the SLO.")

    @model_validator(mode="after")
    def _check(self) -> Objective:
        given = [name for name in ("latency", "queue_age", "pending") if getattr(self, name) is not None]
        if len(given) != 1:
            raise problem("exactly one of latency, queueAge, pending must be set")
        if (given[0] == "pending") == bool(self.demand):
            raise problem("demand must be set with latency and queueAge, and only then")
        return self


Faults = Annotated[tuple[Fault, ...], FromList]
Objectives = Annotated[tuple[Objective, ...], FromList]
