"""This module defines spec.recording: what the real cluster did in the simulated time, and what the run leaves out."""

from __future__ import annotations

from typing import Annotated, Final, Literal

from .base import FromList, GrownPart, Names, Part, needed, option, parts
from .notes import Note
from .sizes import MOST_ENTRIES
from .values import Bytes, Duration, Number, Share

BearsOn = Literal["Always", "Any", "Nodes", "CPU", "Memory", "Replicas", "Nothing"]

SERIES_MISSING: Final = "history: series are missing"
NO_HISTORY: Final = "no history ({cause}): the load is that of the snapshot, and no peak is known"


class Gap(Part):
    """Something that the simulation leaves out. A change that it applies to is not evaluated, unless it does harm."""

    code: str = needed("A stable name for this kind of gap, such as poor-backtest.", min_length=1, max_length=63)
    reason: str = needed("What is left out, as a clause without a full stop.", min_length=1)
    remedy: str = option("", "What closes the gap, as an imperative clause.")
    part: Literal["change", "load", "fit"] = option("load", "The part of the coverage that it belongs to.")
    bears_on: BearsOn = option(
        "Any",
        "The changes that it applies to. Any: all that affect capacity; Nodes: those that can change which nodes are "
        "needed; CPU, Memory: those of requests, limits and autoscalers of that resource; Replicas: those of replica "
        "counts and autoscalers; Always: every candidate; Nothing: it is only reported.",
    )
    workloads: Names = parts(
        "Limits it to changes of these workloads, named as in Deployment shop/web. Empty: no limit.", max_length=100_000
    )

    @property
    def text(self) -> str:
        """Return the reason with its remedy."""
        return self.note.warning

    @property
    def note(self) -> Note:
        """Return the gap as a note."""
        return Note(code="gap", clauses=(self.reason,), remedy=self.remedy)


class Replayed(Part):
    """The simulation replays this share of the recorded load of all pods, whoever owns them."""

    cpu_percent: int = option(100, "Percent of the recorded CPU usage.", ge=0, le=100)
    requests_percent: int = option(100, "Percent of the recorded requests: of CPU or memory, the lower.", ge=0, le=100)


class Incident(GrownPart):
    """An incident is a container's failure in the real cluster. A run reports it, unless it repairs it."""

    LATER = (
        "cpu_limit", "memory_limit", "leaks", "evictions", "largest", "peak_memory", "memory_request", "warm_up",
        "warm_up_cpu", "replicas_before", "most_replicas",
    )  # fmt: skip

    workload: str = needed("Named as in Deployment shop/web.", min_length=1, max_length=512)
    container: str = needed(
        "The container. Empty for evictions and warm-ups, which are of the whole pod.", max_length=63
    )
    oom_kills: int = option(0, "How often it was OOM-killed, in all pods together.", ge=0)
    throttled: Share = option(0, "Share of the time in which some pod was throttled in over 25% of its CFS periods.")
    cpu_limit: Number = option(0, "Its CPU limit in the snapshot, in cores, if it was throttled. 0: not known.")
    memory_limit: Bytes = option(0, "The memory limit of its pods, if it was OOM-killed. 0: none, or not known.")
    leaks: bool = option(False, "Its memory kept growing between OOM kills.")
    evictions: int = option(0, "How many of the workload's pods a kubelet evicted because its node ran short.", ge=0)
    largest: str = option("", "After evictions, the container that used most memory above its request.", max_length=63)
    peak_memory: Bytes = option(0, "The most memory that the container `largest` used in one pod.")
    memory_request: Bytes = option(0, "The memory request of the container `largest`.")
    warm_up: Duration = option("0s", "How long new pods used more CPU after they were ready, if that added replicas.")
    warm_up_cpu: Number = option(0, "The cores that one pod used more during its warm-up.", alias="warmUpCPU")
    replicas_before: int = option(0, "The replicas at the beginning of the worst warm-up.", ge=0)
    most_replicas: int = option(0, "The most replicas during that warm-up.", ge=0)


Timing = Literal["NodeBoot", "NodeReady", "FirstStart", "FirstRun", "UnneededTime", "DelayAfterAdd"]


class MeasuredTime(Part):
    """A timing that the real cluster showed."""

    timing: Timing = needed("What was measured.")
    value: Duration = needed("The time.")
    nodes: int = needed("On how many nodes. 0: Karpenter's mean.", ge=0)
    subject: str = option("", "Its pool or workload. Empty: all.", max_length=512)


class RecordingSpec(GrownPart):
    """`stowplan plan` records the real cluster here, and `stowplan compare` checks the baseline against it."""

    LATER = (
        "gaps",
        "replayed",
        "missing_series",
        "incidents",
        "max_error_percent",
        "notes",
        "assumptions",
        "manifests_alone",
        "assumed_load",
        "measured",
    )

    file: str = option(
        "",
        "A CSV file, relative to this file: seconds since the start, then any of nodes, cost (per hour) and one column "
        "of replicas per workload, named as in Deployment shop/web. A row holds until the next; the last ends it. "
        "Empty: there is no backtest.",
        max_length=4096,
    )
    warnings: Names = parts(
        "Warnings about the quality of the history, repeated in every result.", max_length=MOST_ENTRIES
    )
    notes: Names = parts(
        "Like warnings, but finished runs are still reused after these change.", max_length=MOST_ENTRIES
    )
    assumptions: Names = parts("What was assumed where the history does not tell; the results list it.", max_length=256)
    manifests_alone: bool = option(False, "The objects are written workloads and pools, without a cluster.")
    assumed_load: Names = parts(
        "The workloads whose entry in spec.demand is assumed. It does not count as recorded usage.",
        max_length=MOST_ENTRIES,
    )
    gaps: Annotated[tuple[Gap, ...], FromList] = parts("What the simulation leaves out.", max_length=MOST_ENTRIES)
    measured: Annotated[tuple[MeasuredTime, ...], FromList] = parts(
        "Timings that replace defaults.", max_length=MOST_ENTRIES
    )
    replayed: Replayed | None = option(None, "How much of the recorded load is replayed. Absent: not known.")
    missing_series: Names = parts("Prometheus series that the history lacks.", max_length=256)
    max_error_percent: int = option(
        10, "A change is not evaluated if the backtest of what it changes is off by more than this.", ge=0, le=1000
    )
    incidents: Annotated[tuple[Incident, ...], FromList] = parts(
        "OOM kills, throttling and evictions.", max_length=100_000
    )

    def as_notes(self) -> list[Note]:
        """Return the notes and warnings as records. A file stores no codes, so they are assigned here."""
        found = [Note(code="input-warning", clauses=(text,), is_decisive=True) for text in self.notes]
        for text in self.warnings:
            code = "missing-series" if text.startswith(SERIES_MISSING) else "history-warning"
            if text == NO_HISTORY.format(cause="--no-prometheus"):
                code = "history-declined"
            found.append(Note(code=code, clauses=(text,)))
        return found
