"""Give the findings of a run the figures that the history has, and mark the others as simulated."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.cosim.results.hpa_history import SECONDS_AT_MAX
from stowplan_autoscaling.cosim.results.survey import PastIncident, SlowStart
from stowplan_autoscaling.questions.runs.storage.comparison import Finding

from .merging import restated

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.inputs.spec.recording import RecordingSpec

_SLOW_START: Final = 120 * SECOND
_TIMES: Final = ("seconds", "longest", "delay", "waited", "lost")
_COUNTS: Final = ("outages", "kills", "pods", "jobs", "cycles", "reversals", "failed", "instances", "share")
"""These keys of the evidence say for how long and how often something happened in a run."""


def with_recorded_figures(found: Finding, loaded: LoadedSimulation, incidents: Sequence[PastIncident]) -> Finding:
    """Return a run's finding with the recorded value of each time and count that has one."""
    if has_trait(found, Trait.RECORDED | Trait.OF_ONE_MOMENT):
        return found
    recorded = _read_figures(found, loaded, incidents)
    figures = [key for key in (*_TIMES, *_COUNTS) if not isinstance(found.evidence.get(key, ""), str)]
    if not figures:
        return found
    return restated(replace(found, simulated=tuple(figures)), {**found.evidence, **recorded}, recorded=recorded)


def slow_starts_of(recording: RecordingSpec | None) -> tuple[SlowStart, ...]:
    """Return the measured starts on new nodes that took minutes longer than others, the longest first."""
    starts = []
    for found in recording.measured if recording else ():
        if found.timing in {"FirstStart", "FirstRun"} and found.value >= _SLOW_START:
            subject = f"namespace {found.subject}" if found.timing == "FirstRun" else found.subject
            starts.append(SlowStart(subject=subject, seconds=found.value / SECOND, nodes=found.nodes))
    return tuple(sorted(starts, key=lambda start: -start.seconds))


def _read_figures(found: Finding, loaded: LoadedSimulation, incidents: Sequence[PastIncident]) -> dict[str, float]:
    recording = loaded.recording
    if found.code == "hpa-at-max" and recording is not None and found.objects[-1] in recording.columns:
        is_at_maximum = recording.columns[found.objects[-1]][:-1] == found.evidence["replicas"]
        seconds = float(np.diff(recording.seconds)[is_at_maximum].sum())
        return {"seconds": seconds} if seconds >= SECONDS_AT_MAX else {}
    waits = [wait.seconds for wait in incidents if wait.kind == "job-wait" and wait.workload in found.objects]
    return {"longest": max(waits)} if waits and has_trait(found, Trait.WAITED) else {}
