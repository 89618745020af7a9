"""This module defines the request that the operator hands to a run, and the outcome that it gets back."""

from __future__ import annotations

import zlib
from typing import Any, Final

import msgspec

COMPLETED: Final = "Completed"
INVALID: Final = "Invalid"
NOT_ALLOWED: Final = "NotAllowed"
URL_REFUSED: Final = "UrlRefused"
LIMIT_EXCEEDED: Final = "LimitExceeded"
PROMETHEUS_UNAVAILABLE: Final = "PrometheusUnavailable"
HISTORY_TOO_SHORT: Final = "HistoryTooShort"
CLUSTER_UNAVAILABLE: Final = "ClusterUnavailable"
EXECUTOR_UNAVAILABLE: Final = "ExecutorUnavailable"
PRICES_INVALID: Final = "PricesInvalid"
RUN_FAILED: Final = "RunFailed"

TRANSIENT: Final = (
    PROMETHEUS_UNAVAILABLE,
    HISTORY_TOO_SHORT,
    CLUSTER_UNAVAILABLE,
    EXECUTOR_UNAVAILABLE,
    PRICES_INVALID,
)
"""These causes are outside the Simulation, so the run is retried."""
REASONS: Final = (COMPLETED, INVALID, NOT_ALLOWED, URL_REFUSED, LIMIT_EXCEEDED, RUN_FAILED, *TRANSIENT)

PASSED: Final = "Passed"
FAILED: Final = "Failed"
NO_LIMITS: Final = "NoLimits"

COST_INCREASE: Final = "max-cost-increase"
"""Among the conditions that a change fails on, this stands for spec.change.maxCostIncrease."""

MAX_REPORT_BYTES: Final = 8 << 20
"""This limits the compressed size of a report. A larger report is left out."""
MAX_PATCH_BYTES: Final = 4 << 20
MAX_DISK_BYTES: Final = 512 << 20

PROGRESS: Final = "progress"
"""A child writes its progress to this file in its folder, and a Job sends it to this path below its callback."""


class Live(msgspec.Struct, frozen=True, kw_only=True):
    """Live locates the cluster and its history. `ca` is PEM, and `profiles` has the Active SchedulerProfiles' specs."""

    kubeconfig: str | None = None
    context: str | None = None
    prometheus_url: str = ""
    token: str = ""
    ca: str = ""
    secret: dict[str, str] = {}
    """The keys of the Secret for this Prometheus. They take precedence over `token` and `ca`."""
    labels: dict[str, str] = {}
    allows_new_queries: bool = False
    profiles: list[dict[str, Any]] = []


class Trial(msgspec.Struct, frozen=True, kw_only=True):
    """A Trial has the two SchedulerProfile specs that a gate compares. `current` is None if nothing is Active yet."""

    current: dict[str, Any] | None
    proposed: dict[str, Any]
    require: str
    max_backtest_error_percent: int
    allow_without_backtest: bool = False
    drills: list[str] = []


class Request(msgspec.Struct, frozen=True, kw_only=True):
    """A Request describes one run. `callback` is the URL to which a Job sends its outcome."""

    name: str
    spec: dict[str, Any]
    seconds: float
    memory: int
    dask_address: str = ""
    live: Live | None = None
    trial: Trial | None = None
    callback: str = ""
    prices: bytes = b""
    catalog: bytes = b""
    """The contents of the operator's price book and catalog, if it has them."""


class GroupCost(msgspec.Struct, frozen=True, array_like=True):
    """What a namespace or team costs a month, without and with its share of the room that no pod holds."""

    name: str
    requested: float
    with_unallocated: float


class ContainerRequests(msgspec.Struct, frozen=True, array_like=True):
    """A container's present and advised requests by resource, in cores and bytes."""

    namespace: str
    kind: str
    workload: str
    container: str
    present: dict[str, float]
    advised: dict[str, float]


class ReviewSeries(msgspec.Struct, frozen=True, kw_only=True):
    """The figures of a review that become metrics. `omitted` counts the rows of each table that its bound cuts."""

    namespaces: list[GroupCost]
    containers: list[ContainerRequests]
    omitted: dict[str, int]
    label: str = ""
    label_values: list[GroupCost] = []


class Outcome(msgspec.Struct, frozen=True, kw_only=True):
    """An Outcome says how a run ended. `report` is the gzipped HTML report.

    `predicted` has nodes, pendingSeconds and costPerHour, of the baseline or of a gate's proposed profile. For a gate,
    they are over `duration` seconds, and `prices` has the hourly prices by `price_key`. `drills` go into status,
    and the fields of `summary` into status.lastResult.
    """

    reason: str
    message: str
    verdict: str = ""
    recommended: str = ""
    backtest_error_percent: int | None = None
    warnings: list[str] = []
    duration: float = 0.0
    predicted: dict[str, float] = {}
    prices: dict[str, float] = {}
    report: bytes = b""
    drills: list[dict[str, Any]] = []
    summary: dict[str, Any] = {}
    patches: bytes = b""
    """The patches and their undo, from `pack_patches`."""
    series: bytes = b""
    """The ReviewSeries of a review, as JSON."""


class RunError(Exception):
    """A run cannot start or finish. `reason` is one of REASONS."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason

    @property
    def outcome(self) -> Outcome:
        """Return this error as the run's outcome."""
        return Outcome(reason=self.reason, message=str(self))


def price_key(instance_type: str, zone: str, capacity_type: str) -> str:
    """Return the key of a price. An empty zone means any zone."""
    return f"{instance_type}/{zone}/{capacity_type}"


def out_of_time(seconds: float) -> RunError:
    """Return the error for a run that took too long."""
    advice = (
        "raise the chart's simulations.maxTime, and spec.run.timeout if that is set; "
        "or simulate less (duration, seeds, candidates)"
    )
    return RunError(LIMIT_EXCEEDED, f"it ran over its time limit of {seconds:g}s: {advice}")


def out_of_memory(size: int) -> RunError:
    """Return the error for a run that used too much memory."""
    advice = (
        "raise the chart's simulations.maxMemory. If spec.run.memory or the chart's operator.resources.limits is set, "
        "raise that too. In a Job, raise spec.run.memory, up to the chart's simulations.jobs.maxMemory"
    )
    return RunError(LIMIT_EXCEEDED, f"it ran over its memory limit of {size >> 20}Mi: {advice}")


def encode_request(request: Request) -> bytes:
    """Encode a request, compressed so that the largest Simulation fits into a Secret."""
    return zlib.compress(msgspec.json.encode(request))


def decode_request(data: bytes) -> Request:
    """Decode the result of `encode_request`."""
    return msgspec.json.decode(zlib.decompress(data), type=Request)
