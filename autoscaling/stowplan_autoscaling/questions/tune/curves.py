"""Keep the curves behind the advice for the report: each container's usage, and the replicas before and after.

They have a file of their own, because they are many times as large as the advice.
"""

from __future__ import annotations

from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from stowplan_autoscaling.cosim.results.report import ReportPart
from stowplan_autoscaling.questions.fitting.lookback.records import CURVE_POINTS, Curve
from stowplan_autoscaling.questions.runs.measures.run_tables import Held

if TYPE_CHECKING:
    from .figures import Samples
    from .finalists import Subject
    from .quick.effects import Effect
    from .validation import Confirmed

CURVES_FILE: Final = "data/advice-curves.json"


class Replicas(ReportPart, frozen=True, kw_only=True):
    """The mean ready pods in equal parts of the replayed `seconds`, today and with the advice."""

    seconds: float
    before: tuple[float, ...]
    after: tuple[float, ...]


class WorkloadCurves(ReportPart, frozen=True, kw_only=True):
    """The curves of a workload that gets advice. Usage is by container, and only an autoscaled one has `replicas`."""

    cpu: dict[str, Curve]
    memory: dict[str, Curve]
    replicas: Replicas | None = None


def quick_curves(effects: Mapping[str, Effect], seconds: float) -> dict[str, WorkloadCurves]:
    """Return the curves of the workloads that a quick search changes. It replayed so many `seconds`."""

    def ready(samples: Samples) -> tuple[float, ...]:
        return Held(samples.seconds, samples.ready).curve(seconds, CURVE_POINTS)

    return {
        name: _curves(
            effect.subject, Replicas(seconds=seconds, before=ready(effect.subject.samples), after=ready(effect.samples))
        )
        for name, effect in effects.items()
        if effect.is_change
    }


def confirmed_curves(subjects: Mapping[str, Subject], confirmed: Confirmed | None) -> dict[str, WorkloadCurves]:
    """Return the curves of the workloads that a whole search changes. Replicas are those of its first seed."""
    if confirmed is None or not confirmed.runs:
        return {}
    before, after = (runs[0].measures.footprints for runs in (confirmed.todays, confirmed.runs))
    seconds, curves = confirmed.runs[0].loaded.spec.duration / 1e9, {}
    for name in confirmed.advice.settings:
        replicas = None
        if name in before and name in after and before[name].ready and after[name].ready:
            replicas = Replicas(seconds=seconds, before=before[name].ready, after=after[name].ready)
        curves[name] = _curves(subjects[name], replicas)
    return curves


def _curves(subject: Subject, replicas: Replicas | None) -> WorkloadCurves:
    containers = subject.use.containers
    return WorkloadCurves(
        cpu={name: use.cpu.curve for name, use in containers.items() if use.cpu.curve},
        memory={name: use.memory.curve for name, use in containers.items() if use.memory.curve},
        replicas=replicas if subject.workload.scaler else None,
    )


def read_curves(folder: Path) -> dict[str, WorkloadCurves]:
    """Return the curves in a results directory by workload, if it has any."""
    try:
        return msgspec.json.decode((folder / CURVES_FILE).read_bytes(), type=dict[str, WorkloadCurves])
    except (OSError, msgspec.DecodeError):
        return {}
