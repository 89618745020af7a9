"""Give the Simulation of a drill the load of the cluster's usual peak, if its window lacks that peak."""

from __future__ import annotations

import os
from collections.abc import Mapping
from pathlib import Path
from typing import TYPE_CHECKING, Any

import msgspec

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.manifests import Files
from stowplan_autoscaling.cosim.results.directory import claimed
from stowplan_autoscaling.inputs.formats.result_files import write_result
from stowplan_autoscaling.inputs.spec.timeline import RunPod, TimelineFile
from stowplan_autoscaling.questions.judge.capacity.scaling import Scaling
from stowplan_autoscaling.questions.plan.peak.choosing import cpu_peaks
from stowplan_autoscaling.questions.plan.peak.lending import Lending
from stowplan_scheduler.timestamps import format_time

from .peak import cores_by_minute
from .runs import DRILLS_FOLDER

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.fitting.levels.records import Levels


def lending_for_drills(levels: Levels, today: LoadedSimulation) -> Lending | None:
    """Return the load of the usual peak, or None if the window is about as busy, with its Jobs and queues."""
    scaling = Scaling(today)
    peaks = cpu_peaks(levels, filter(scaling.lends_cpu, scaling.usage))
    if not peaks.is_above_window:
        return None
    lending = Lending(levels, scaling, peaks.usual_at)
    return lending if cores_by_minute(lending.lent(today)).max() > cores_by_minute(today).max() else None


def document_at_peak(
    document: Mapping[str, Any], lent: LoadedSimulation, lending: Lending, results: str
) -> dict[str, Any]:
    """Return a Simulation with the demand of `lent`, and write its timeline into `results`. Raises OSError."""
    spec = dict(document["spec"])
    entries = {entry.name: entry for entry in lent.spec.demand}
    spec["demand"] = [
        entries[entry["name"]].model_dump(mode="json", by_alias=True, exclude_unset=True) for entry in spec["demand"]
    ]
    if lent.spec.timeline is not None:
        files = Files(lent.source)
        timeline = msgspec.json.decode(files.read(files.path(lent.spec.timeline.file))[0], type=TimelineFile)
        pods = [change for change in timeline.changes if isinstance(change, RunPod)]
        start = format_time((lending.start - lending.offset) * SECOND)
        path = Path(results, DRILLS_FOLDER, "timeline.json")
        with claimed(results):
            write_result(path, msgspec.json.encode(msgspec.structs.replace(timeline, start=start, changes=pods)))
        spec["timeline"] = {"file": os.path.relpath(path, Path(lent.source).parent)}
    return {**document, "spec": spec}
