"""spec.run: how the operator runs a Simulation resource. It changes no result, so it is no part of the digest."""

from __future__ import annotations

from typing import Annotated, Final, Literal, get_args

from pydantic import field_validator

from .base import FromList, Labels, Part, option, parts
from .node_pools import checked_schedule
from .tune import TuneSpec
from .values import Bytes, PositiveDuration

OF_OPERATOR: Final = ("run", "ttlSecondsAfterFinished")
"""The fields of spec that say how to run it. Of these, `stowplan compare` reads only the drills of a change."""

LIVE_DURATION: Final = "24h"
"""The spec.duration of a live run that sets none."""

Drill = Literal["zone", "node", "spot", "upgrade", "traffic"]
DRILLS: Final[tuple[Drill, ...]] = get_args(Drill)


class LiveSpec(Part):
    """Replays this cluster's recorded load, as `stowplan plan` does. spec.duration is the length of the history."""

    prometheus_url: str = option(
        "",
        "One of the URLs that the operator was given with --simulation-prometheus. Empty: the first of them.",
        max_length=2048,
        alias="prometheusURL",
    )
    cluster_labels: Labels = option(
        {}, "Selects this cluster's series in a store that several clusters share.", max_length=16
    )
    peak: bool = option(
        True, "With spec.change.failOn or a duration of 24h or more, also judge at the usual peak of the last 14 days."
    )
    min_history: PositiveDuration | None = option(
        None, "Under spec.change.failOn, a cut is not evaluated with less history than this. Default: 168h."
    )


class RunSpec(Part):
    """Where the operator runs the Simulation, and within which limits."""

    executor: Literal["Child", "Job", "Dask"] = option(
        "Child", "Child: a process in the operator's pod. Job: a pod of its own. Dask: the cluster at daskAddress."
    )
    dask_address: str = option(
        "", "For Dask: one of the addresses that the operator was given with --simulation-dask.", max_length=512
    )
    timeout: PositiveDuration | None = option(
        None, "Wall-clock limit. Absent: the operator's --simulation-max-time, which is also the maximum."
    )
    memory: Bytes | None = option(
        None, "Memory limit, at least 256Mi. Absent: the operator's maximum; in a Job at most 1Gi, or 4Gi for tune."
    )
    live: LiveSpec | None = option(None, "Run on this cluster and its history. Absent: on the objects in spec.")
    drills: Annotated[tuple[Drill, ...], FromList] = parts(
        "Drills to run on the baseline, and on spec.change, as `stowplan drill` does.", max_length=len(DRILLS)
    )
    schedule: str = option(
        "", "Cron schedule (UTC) on which it runs again. Empty: once for each generation.", max_length=128
    )
    gate_only: bool = option(
        False, "Run only for the gates that name it, and never by itself. It excludes drills and schedule."
    )
    tune: TuneSpec | None = option(
        None, "Review the cluster: its costs, findings and advice. It needs live, and excludes drills and any change."
    )

    @field_validator("schedule")
    @classmethod
    def _check_schedule(cls, value: str) -> str:
        return checked_schedule(value)
