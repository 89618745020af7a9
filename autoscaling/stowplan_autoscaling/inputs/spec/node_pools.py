"""spec.instanceTypes and spec.nodePools: the kinds of machines there are, and the pools that nodes are taken from."""

from __future__ import annotations

import re
from typing import Annotated, Any, ClassVar, Final, Literal

from pydantic import Field, field_validator, model_validator

from stowplan_autoscaling.inputs.cron.errors import ScheduleError
from stowplan_autoscaling.inputs.cron.schedule import parse_schedule
from stowplan_autoscaling.inputs.errors import shown

from .base import NAME_PATTERN, FromList, GrownPart, Labels, Names, Part, needed, option, parts
from .cluster import Amounts, Reservations, Taint
from .values import Duration, Number, PositiveDuration, Share, parse_duration, problem

CapacityType = Literal["on-demand", "spot"]
NEVER = "Never"
_BUDGET_NODES: Final = r"^((100|[0-9]{1,2})%|[0-9]+)$"
_BUDGET_DURATION: Final = r"([0-9]+[hm]|[0-9]+h[0-9]+m)(0s)?"
"""As in Karpenter's CRD."""


def duration_of(text: str) -> int | None:
    """Nanoseconds of a duration; None for Never."""
    return None if text == NEVER else parse_duration(text)


def checked_schedule(value: str) -> str:
    """Return a cron schedule in UTC, or "". Karpenter puts the time zone before it, so that no other can be given."""
    try:
        if value:
            parse_schedule(f"TZ=UTC {value}")
    except ScheduleError as error:
        example = "must be a cron schedule in UTC such as 0 9 * * 1-5 or @daily"
        raise problem(f"{shown(value)}: {example}: {error}") from None
    return value


class InstanceType(Part):
    """A kind of machine."""

    name: str = needed(
        "Name; every such node has it as label node.kubernetes.io/instance-type.", min_length=1, max_length=63
    )
    capacity: Amounts = option(
        {},
        "Capacity by resource. Omitted resources come from existing nodes of the type, or else from the catalog. "
        "Without either, cpu and memory are required and pods is 110, kubelet's --max-pods.",
        max_length=32,
    )
    reserved: Reservations = option(
        {},
        "Capacity that is not allocatable to pods. Omitted resources come from existing nodes or the catalog.",
    )
    price: Number | None = option(
        None, "Price per hour on demand, in the currency of spec.prices. Absent: from the catalog, or else an estimate."
    )
    spot_price: Number | None = option(
        None,
        "Price per hour as a spot instance. Absent: from the price book or catalog; else see provider.spot.discount.",
    )
    labels: Labels = option({}, "Labels of every such node.", max_length=64)
    architecture: str = option("amd64", "Label kubernetes.io/arch.", min_length=1, max_length=63)
    os: str = option("linux", "Label kubernetes.io/os.", min_length=1, max_length=63)


class Budget(Part):
    """How many nodes of a pool may be disrupted at once (Karpenter's spec.disruption.budgets)."""

    nodes: str = option("10%", "A number or a share of the pool's nodes.", pattern=_BUDGET_NODES, max_length=10)
    reasons: Annotated[tuple[Literal["Underutilized", "Empty", "Drifted", "Unhealthy"], ...], FromList] = parts(
        "Disruption reasons that the budget applies to. Empty: all.", max_length=4
    )
    schedule: str = option(
        "", "Cron schedule (UTC) on which the budget becomes active. Empty: always active.", max_length=128
    )
    duration: PositiveDuration | None = option(None, "How long the budget stays active each time.")

    @field_validator("nodes", mode="before")
    @classmethod
    def _check_nodes(cls, value: Any) -> Any:
        if isinstance(value, str) and not re.fullmatch(_BUDGET_NODES, value):
            most = ", at most 100%" if re.fullmatch(r"[0-9]+%", value) else ""
            raise problem(f"{shown(value)}: must be a number or a percentage such as 3 or 10%{most}")
        return value

    @field_validator("duration", mode="before")
    @classmethod
    def _check_duration(cls, value: Any) -> Any:
        if isinstance(value, str) and not re.fullmatch(_BUDGET_DURATION, value):
            raise problem(f"{shown(value)}: must be hours and whole minutes such as 30m, 8h or 1h30m")
        return value

    @field_validator("schedule")
    @classmethod
    def _check_schedule(cls, value: str) -> str:
        return checked_schedule(value)

    @model_validator(mode="after")
    def _check(self) -> Budget:
        if bool(self.schedule) != (self.duration is not None):
            raise problem("schedule and duration must be set together")
        return self


_KARPENTER = "Karpenter v1.15.0"


class Disruption(Part):
    """When nodes of a pool may go. All of it is Karpenter's; the Cluster Autoscaler has settings for all pools."""

    consolidation_policy: Literal["WhenEmpty", "WhenEmptyOrUnderutilized", "Balanced"] = option(
        "WhenEmptyOrUnderutilized", "Which nodes are consolidated.", source=_KARPENTER
    )
    consolidate_after: str = option(
        "0s",
        "How long a node's pods must be unchanged before it can be consolidated, or Never.",
        source=_KARPENTER,
        max_length=64,
    )
    budgets: Annotated[tuple[Budget, ...], FromList] = option(
        ({"nodes": "10%"},), "Limits on how many nodes are disrupted at once.", source=_KARPENTER, max_length=50
    )
    expire_after: str = option("720h", "Age at which a node is replaced, or Never.", source=_KARPENTER, max_length=64)
    termination_grace_period: PositiveDuration | None = option(
        None, "How long a node may drain before its pods are deleted. Absent: no limit."
    )


class Autoscaling(GrownPart):
    """Timing and thresholds. Names and defaults are those of a Simulation's spec.supply.clusterAutoscaler."""

    LATER: ClassVar[tuple[str, ...]] = ("skip_nodes_with_local_storage",)

    scale_down_unneeded_time: Duration = option("10m", "How long a node must be unneeded before it is removed.")
    scale_down_delay_after_add: Duration = option("10m", "No node is removed for this long after the pool grew.")
    scale_down_utilization_threshold: Share = option(
        "0.5", "A node can be unneeded while its pods request at most this share of it."
    )
    max_node_provision_time: PositiveDuration = option(
        "15m", "Start-up timeout: a node that has not come by then is given up, and the pool backs off."
    )
    skip_nodes_with_local_storage: bool = option(
        True,
        "Keep this pool's nodes whose pods have a hostPath, or an emptyDir on disk. With false, that data is lost.",
    )


class PoolChange(Part):
    """What a pool asks for from a moment on; what is left out stays as it was by then."""

    at: Duration = needed("When, from the start of the run.")
    instance_types: Annotated[tuple[str, ...], Field(min_length=1, max_length=1000), FromList] | None = option(
        None, "Replaces the pool's instance types."
    )
    capacity_types: Annotated[tuple[CapacityType, ...], Field(min_length=1, max_length=2), FromList] | None = option(
        None, "Other terms."
    )
    zones: Annotated[tuple[str, ...], Field(min_length=1, max_length=16), FromList] | None = option(
        None, "Other zones."
    )
    labels: Labels | None = option(None, "Replaces the labels of new nodes.", max_length=64)
    taints: Annotated[tuple[Taint, ...], Field(max_length=32), FromList] | None = option(
        None, "Replaces the taints of new nodes."
    )
    startup_taints: Annotated[tuple[Taint, ...], Field(max_length=32), FromList] | None = option(
        None, "Replaces the startup taints of new nodes."
    )

    @property
    def fields(self) -> dict[str, Any]:
        """What is different, by the name of the pool's attribute."""
        names = [name for name in type(self).model_fields if name != "at"]
        return {name: value for name in names if (value := getattr(self, name)) is not None}

    @model_validator(mode="after")
    def _check(self) -> PoolChange:
        if not self.fields:
            raise problem("nothing changes: set at least one other field than at")
        return self


class NodePool(GrownPart):
    """Nodes that come and go."""

    LATER: ClassVar[tuple[str, ...]] = ("autoscaling", "changes")

    name: str = needed(
        "Name of the pool; its nodes have it as label stowplan.io/node-pool.", pattern=NAME_PATTERN, max_length=50
    )
    instance_types: Names = needed(
        "Instance types: of spec.instanceTypes, the catalog or existing nodes, or generic-* for the built-in ones. "
        "Patterns (m5.*) are allowed. The Cluster Autoscaler takes one per pool.",
        min_length=1,
        max_length=1000,
    )
    capacity_types: Annotated[tuple[CapacityType, ...], FromList] = option(
        ("on-demand",), "Allowed capacity types.", min_length=1, max_length=2
    )
    zones: Names = parts("Zones to launch instances in. Empty: no zone label, or zone-a with Karpenter.", max_length=16)
    min: int = option(0, "Minimum number of nodes. Must be 0 with Karpenter, which has no minimum.", ge=0, le=100_000)
    max: int | None = option(
        None,
        "Maximum number of nodes. Absent: as many as the limits allow (Cluster Autoscaler: 1000). As upstream, "
        "Karpenter checks it only between provisioning rounds, so one round can exceed it.",
        ge=0,
        le=100_000,
    )
    initial: int | None = option(None, "Nodes at the start. Absent: min.", ge=0, le=100_000)
    labels: Labels = option({}, "Labels of every node.", max_length=64)
    taints: Annotated[tuple[Taint, ...], FromList] = parts("Taints of every node.", max_length=32)
    startup_taints: Annotated[tuple[Taint, ...], FromList] = parts(
        "Taints that a new node has until it is initialised.", max_length=32
    )
    weight: int = option(0, "Karpenter tries pools of higher weight first.", ge=0, le=100)
    limits: Amounts = option({}, "Maximum total resources of the pool's nodes (Karpenter's limits).", max_length=8)
    disruption: Disruption = option({}, "When nodes may be consolidated or replaced.")
    priority: int = option(
        0,
        "For the priority expander of the Cluster Autoscaler: pools of the highest value first.",
        ge=0,
        le=10**6,
    )
    autoscaling: Autoscaling | None = option(
        None,
        "Makes the Cluster Autoscaler run the pool as the operator runs a NodePool: with this timing, and with the "
        "consolidation policy and budgets of `disruption`.",
    )
    changes: Annotated[tuple[PoolChange, ...], FromList] = parts(
        "Changes to the pool during the run, in time order. Nodes that no longer match the pool have drifted and are "
        "replaced. Requires Karpenter.",
        max_length=64,
    )

    @property
    def first_count(self) -> int:
        """Nodes at the start."""
        return self.min if self.initial is None else self.initial

    @model_validator(mode="after")
    def _check(self) -> NodePool:
        if self.max is not None and self.max < self.min:
            raise problem(f"max: {self.max}: must be at least min, which is {self.min}")
        if self.initial is not None and self.initial < self.min:
            raise problem(f"initial: {self.initial}: must be at least min, which is {self.min}")
        if self.max is not None and self.first_count > self.max:
            raise problem(f"initial: {self.first_count}: must be at most max, which is {self.max}")
        return self


class SpotSettings(GrownPart):
    """What spot instances cost, and what becomes of them."""

    LATER: ClassVar[tuple[str, ...]] = ("discount",)

    interruptions_per_hour: Number = option(
        0, "Mean interruptions per hour of a spot instance, drawn independently for each instance."
    )
    notice: Duration = option("2m", "Time from the interruption notice to termination.", source="Amazon EC2")
    discount: Share | None = option(
        None,
        "Share taken off the on-demand price where no spot price is known. Absent: 0.6, but a pool of spec.nodePools "
        "that can buy a type of spec.instanceTypes on demand does not buy it as spot without a spot price.",
    )


class StockOut(Part):
    """Machines that cannot be had for a time. Fields that are left out mean any."""

    at: Duration = needed("When, from the start of the run.")
    duration: PositiveDuration | None = option(None, "How long. Absent: to the end.")
    pool: str = option("", "Name of a pool.", max_length=50)
    instance_type: str = option("", "A type.", max_length=63)
    zone: str = option("", "A zone.", max_length=63)
    capacity_type: CapacityType | None = option(None, "on-demand or spot.")


class BootTime(Part):
    """How long a machine takes from its launch until its Node object exists."""

    median: PositiveDuration = option(
        "22s", "Median time.", source="a Karpenter node on EC2, 2022: registered after 22 s"
    )
    sigma: Number = option(
        "0.35", "Standard deviation of its logarithm. With the default, 90% are below 1.57 times the median."
    )
    minimum: Duration = option("0s", "Shortest time.")
    maximum: PositiveDuration | None = option(None, "Longest time.")


class ProviderSpec(GrownPart):
    """The cloud provider."""

    LATER: ClassVar[tuple[str, ...]] = ("region",)

    request: Duration = option(
        "2s",
        "Time from requesting an instance until it is launched and billing starts.",
        source="EC2 CreateFleet, 2022: 2 s",
    )
    boot: BootTime = option({}, "From the launch to the Node object.")
    initialization: Duration = option(
        "4s",
        "From the Node object until the node is Ready and its not-ready taint is gone.",
        source="the same node: 4 s from registration to Ready",
    )
    shutdown: Duration = option(
        "30s", "Time from the request to terminate an instance until it is gone and billing stops."
    )
    failures: Number = option(0, "Share of instances that never register as nodes.", le=1)
    minimum_bill: Duration = option("60s", "Minimum billed time per instance.", source="Amazon EC2: a minute")
    stock_outs: Annotated[tuple[StockOut, ...], FromList] = parts(
        "Periods in which the provider has insufficient capacity.", max_length=256
    )
    spot: SpotSettings = option({}, "Spot instances.")
    region: str = option(
        "", "Region whose prices are used if the catalog has several. Empty: the region of the nodes.", max_length=63
    )
