"""The records of rehearsed releases. docs/reference/rules/monthly-cost.md has the rules."""

from __future__ import annotations

from typing import Final, Literal

import msgspec

from .report import Misplacement, ReportPart

RELEASES: Final = "releases"
"""The `check` of a ruling that the rehearsed releases gave."""

Obstacle = Literal["", "quick", "too-many-pods", "stalled"]
"""Why the effect of a profile is not known."""

LandingFigure = Literal[
    "replicas-on-node",
    "replicas-in-zone",
    "free-gpu-nodes",
    "spot-share",
    "pool-share",
    "label-share",
    "fullest-node",
    "most-free",
]


class Landing(ReportPart, frozen=True, kw_only=True):
    """A figure of where the pods land, as its mean without the profile and with it.

    `subject` is a workload, a pool, a label, "cpu" or "memory".
    Shares go from 0 to 1, and free room is in cores or bytes.
    """

    figure: LandingFigure
    subject: str = ""
    before: float
    after: float

    @property
    def rise(self) -> float:
        """Return how much higher the figure is with the profile."""
        return self.after - self.before


class NodeLoad(ReportPart, frozen=True, kw_only=True):
    """A node with its amounts of "cpu" (cores), "memory" (bytes) and "gpu". `released` counts its released pods."""

    name: str
    pool: str
    is_spot: bool
    released: int
    allocatable: dict[str, float]
    requested: dict[str, float]
    labels: tuple[str, ...] = ()
    """Those of its labels that a profile's addedAffinity names, as in "disk=ssd"."""


class Reading(ReportPart, frozen=True, kw_only=True):
    """A settled cluster. The tuples name the workloads whose several replicas all share one node, or one zone."""

    nodes: int
    monthly_cost: float
    on_one_node: tuple[str, ...] = ()
    in_one_zone: tuple[str, ...] = ()
    pending: dict[str, int] = msgspec.field(default_factory=dict)
    """The number of pods without a node, by workload."""
    loads: tuple[NodeLoad, ...] = ()
    most_on_node: dict[str, int] = msgspec.field(default_factory=dict)
    """The most replicas that share a node, for each workload that has several."""
    most_in_zone: dict[str, int] = msgspec.field(default_factory=dict)


class ReleaseRun(ReportPart, frozen=True, kw_only=True):
    """One side of a rehearsal with one seed. `start` is the cluster before any release, and `rounds` after each round.

    `stalled` names the first workload whose rollout did not finish. Later rounds may then be missing.
    """

    digest: str
    version: str = ""
    start: Reading
    rounds: tuple[Reading, ...]
    stalled: str = ""
    holdup: str = ""
    """What the scheduler or the controller said about the pod that the stalled rollout waits for."""
    is_rejected: bool = False
    """Whether the holdup is a kubelet that keeps rejecting the pods."""
    misplacements: tuple[Misplacement, ...] = ()


class ReleasedState(ReportPart, frozen=True, kw_only=True):
    """The nodes of a cluster and their cost, as means over the rounds that are read and over the seeds."""

    nodes: float
    monthly_cost: float


class PendingWorkload(ReportPart, frozen=True, kw_only=True):
    """A workload with Pending pods today. All get a node in `before` runs without the profile, and `after` with it."""

    workload: str
    runs: int
    before: int
    after: int


class AfterReleases(ReportPart, frozen=True, kw_only=True):
    """What another way of scheduling does once rollouts have replaced the pods, on both sides.

    `before` is the cluster without it and `after` with it. Both are None if there is an `obstacle`.
    """

    is_whole_change: bool
    """Whether the candidate changes nothing but how pods are scored or routed."""
    obstacle: Obstacle = ""
    stalled: str = ""
    """The workload whose rollout did not finish, if that is the obstacle."""
    rejection: str = ""
    """If a kubelet kept rejecting that workload's pods with the profile, the clause that says so."""
    before: ReleasedState | None = None
    after: ReleasedState | None = None
    rises: tuple[float, ...] = ()
    """How much more a month costs with the profile, in each seed."""
    is_clear: bool = False
    """Whether all seeds agree in sign, and the difference is over half the price of a node."""
    freed_nodes: float = 0.0
    """The nodes that the releases free without the profile, or 0 unless every seed frees some."""
    restarts_one_side: bool = False
    """Whether the replay restarts workloads only with the change, as it does if their schedulerName changes."""
    replayed_rise: float = 0.0
    """How much more a month costs in the replay, or 0 if noise or restarts explain a rise. A cost gate reads it."""
    yields_to_replay: bool = False
    """Whether the replay sets the cost, because the profile matters more for Jobs, which no rehearsal has."""
    pending: tuple[PendingWorkload, ...] = ()
    landings: tuple[Landing, ...] = ()
    """The figures of where the pods land that clearly differ."""
    unclear_landings: tuple[Landing, ...] = ()

    @property
    def places_pods(self) -> bool:
        """Return whether pods that are Pending today owe a node to the profile in at least half of the runs.

        A smaller lead can be chance, since rollouts alone move pods too.
        """
        return any(workload.after - workload.before >= workload.runs / 2 for workload in self.pending)

    @property
    def rise(self) -> float:
        """Return how much more a month costs with the profile, or 0 unless that is clear."""
        if self.before is None or self.after is None or not self.is_clear:
            return 0.0
        return self.after.monthly_cost - self.before.monthly_cost

    @property
    def share(self) -> float | None:
        """Return `rise` as a share of the cost without the profile, or None if there is no such cost."""
        if self.before is None or not self.before.monthly_cost:
            return None
        return self.rise / self.before.monthly_cost

    @property
    def covers_change(self) -> bool:
        """Return whether the releases show all that the change does to the cost."""
        return self.is_whole_change and not self.yields_to_replay

    @property
    def sets_cost(self) -> bool:
        """Return whether its effect is the candidate's difference in cost."""
        return self.covers_change and self.is_clear


ONCE_REPLACED: Final = "once rollouts have replaced the pods"
