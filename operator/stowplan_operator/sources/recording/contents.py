"""What a recording holds, in memory."""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import dataclass
from typing import Final

from stowplan_autoscaling.questions.fitting import History
from stowplan_autoscaling.questions.fitting.lookback.reducing import LongHistory
from stowplan_autoscaling.questions.fitting.snapshot import Object
from stowplan_operator.sources.snapshot.writing import SnapshotResult

WEEKS_NOT_READ: Final = "the last two weeks could not be read"


@dataclass(frozen=True, slots=True, kw_only=True)
class Days:
    """The Unix times at which the usage of a lookback begins, and at which the days that `tune` replays end."""

    first: int
    typical: int
    peak: int | None


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class Usage:
    """The last `lookback` seconds, from which `tune` sizes containers."""

    lookback: int
    days: Days
    history: LongHistory


@dataclass(frozen=True, slots=True, kw_only=True, repr=False)
class Contents:
    """A cluster at the Unix time `taken`. The first history is the latest window; others are days of `usage`."""

    taken: int
    objects: Sequence[Object]
    listing: SnapshotResult
    histories: Sequence[History]
    usage: Usage | None
    """None in the recording that `plan` keeps, because only `tune` reads this."""
    levels: History | None = None
    """The series of the two weeks that end with the latest window."""
    levels_absence: str = ""
    """Why they could not be read, as a clause. It is stored only with `levels_failed`."""
    levels_failed: bool = False
    """Whether a query for them failed."""
    is_generated: bool = False
    """A generated recording describes no real cluster, so it does not age."""
    server_digest: str = ""
    """This finds the cluster's context in a kubeconfig. It is empty if the objects are from a dump."""
