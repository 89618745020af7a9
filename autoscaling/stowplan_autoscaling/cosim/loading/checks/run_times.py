"""Find the run time of Jobs and CronJobs that no history or spec describes."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.preparing.freezing import is_kept
from stowplan_autoscaling.inputs.errors import shown
from stowplan_autoscaling.inputs.keys import BATCH
from stowplan_autoscaling.inputs.scaler_metrics import annotation
from stowplan_autoscaling.inputs.spec.values import parse_duration

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec

RUN_TIME: Final = "stowplan.io/run-time"


def annotated_run_time(job: Manifest) -> float | None:
    """Return the seconds that the annotation of a Job or CronJob states, or None without a valid one."""
    try:
        seconds = parse_duration(annotation(job.value, RUN_TIME)) / 1e9
    except ValueError:
        return None
    return seconds if seconds > 0 else None


def without_run_time(spec: SimulationSpec, objects: Sequence[Manifest]) -> list[str]:
    """Return the Jobs and CronJobs whose pods are assumed to run for a minute."""
    jobs = [manifest for manifest in objects if manifest.kind in BATCH]
    known = {str(task.target) for task in spec.workloads.tasks}
    known |= {str(entry.target) for entry in spec.demand if entry.worker is not None}
    known |= {job.described for job in jobs if annotated_run_time(job)}
    # The Jobs of a CronJob go by its name.
    return [job.described for job in jobs if known.isdisjoint((job.described, job.owner)) and not is_kept(job)]


def check_run_times(objects: Iterable[Manifest]) -> Iterator[str]:
    """Yield a warning for each annotated run time that is not a duration."""
    for manifest in objects:
        if (text := annotation(manifest.value, RUN_TIME)) and annotated_run_time(manifest) is None:
            problem = f"{shown(text)} must be a duration such as 50m"
            yield f"{manifest.described}: annotation {RUN_TIME} is ignored: {problem}"
