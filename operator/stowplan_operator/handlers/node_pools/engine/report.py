"""What a scan says about a pool: why it cannot run, its figures, and events."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, field
from typing import Final

from stowplan_operator.api.errors import ApiError, ForbiddenError

INVALID: Final = "Invalid"
MODE_NOT_ALLOWED: Final = "ModeNotAllowed"
TARGET_NOT_ALLOWED: Final = "TargetNotAllowed"
TARGET_CONFLICT: Final = "TargetConflict"
REFUSALS: Final = frozenset({INVALID, MODE_NOT_ALLOWED, TARGET_NOT_ALLOWED, TARGET_CONFLICT})
"""Reasons for Accepted=False."""

TARGET_NOT_FOUND: Final = "TargetNotFound"
FORBIDDEN: Final = "Forbidden"
API_ERROR: Final = "ApiError"
STARTING: Final = "Starting"
PAUSED: Final = "Paused"

STARTUP_TIMEOUT: Final = "StartupTimeout"
CLUSTER_UNHEALTHY: Final = "ClusterUnhealthy"
NODE_NOT_REMOVED: Final = "NodeNotRemoved"
CORDON_NOT_REMOVED: Final = "CordonNotRemoved"
USELESS_SCALE_UPS: Final = "UselessScaleUps"
NODES_SHARED: Final = "NodesShared"
NODES_LOST: Final = "NodesLost"

SCALED_UP: Final = "ScaledUp"
SCALE_UP_FAILED: Final = "ScaleUpFailed"
SCALE_DOWN_STARTED: Final = "ScaleDownStarted"
SCALED_DOWN: Final = "ScaledDown"
SCALE_DOWN_FAILED: Final = "ScaleDownFailed"
WOULD_SCALE_UP: Final = "WouldScaleUp"
WOULD_SCALE_DOWN: Final = "WouldScaleDown"


class PoolError(Exception):
    """Something is wrong with one pool. `reason` is that of its condition."""

    def __init__(self, reason: str, message: str) -> None:
        super().__init__(message)
        self.reason = reason
        self.message = message

    @classmethod
    def of(cls, error: ApiError) -> PoolError:
        """For a request that failed."""
        return cls(FORBIDDEN if isinstance(error, ForbiddenError) else API_ERROR, str(error))


@dataclass(frozen=True, slots=True, kw_only=True)
class Figures:
    """A running pool in numbers. Prices are per hour. The fields from `add` on are for mode Recommend."""

    ready: int = 0
    starting: int = 0
    leaving: int = 0
    desired: int = 0
    most: int = 0
    pending: int = 0
    unhelped: int = 0
    """Those of the pending pods for which max or limits leave no node."""
    cost: float = 0.0
    add: int = 0
    remove: tuple[str, ...] = ()
    savings: float = 0.0
    kept: Mapping[str, str] = field(default_factory=dict)
    """Why each of the other nodes stays, by its name."""


@dataclass(frozen=True, slots=True, kw_only=True)
class PoolReport:
    """One generation of a pool after a scan.

    `stopped`: why it does not run. `trouble`: what is wrong although it runs. `note`: what else a reader should know.
    """

    name: str
    generation: int
    mode: str = ""
    stopped: PoolError | None = None
    trouble: PoolError | None = None
    figures: Figures | None = None
    note: str = ""


@dataclass(frozen=True, slots=True)
class PoolEvent:
    """Something that a pool did or would do, with the number of nodes concerned."""

    name: str
    uid: str
    reason: str
    message: str
    nodes: int = 1


def node_count(count: int) -> str:
    """As in "1 node", "3 nodes"."""
    return "1 node" if count == 1 else f"{count} nodes"


def pod_count(count: int) -> str:
    """As in "1 pending pod"."""
    return "1 pending pod" if count == 1 else f"{count} pending pods"
