"""Find the workloads that are judged by the wait of their messages, and how long these may wait."""

from __future__ import annotations

from collections.abc import Iterable, Iterator
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.inputs.errors import shown
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.scaler_metrics import annotation
from stowplan_autoscaling.inputs.spec.measures import MESSAGE_WAIT
from stowplan_autoscaling.inputs.spec.values import parse_duration

from .changed_fields import workload_of
from .manifests import Manifest

if TYPE_CHECKING:
    from .load import LoadedSimulation

MAX_WAIT: Final = "stowplan.io/max-wait"
_SAFE_SHARE: Final = 0.8
_HALF_A_STEP: Final = 30.0


def queue_workers(loaded: LoadedSimulation) -> set[str]:
    """Return the workloads whose autoscaler reads their queue directly, as in a plan, or that state a longest wait."""
    direct = {str(entry.target) for entry in loaded.spec.demand if entry.worker and entry.worker.metrics}
    return direct | accepted_waits(loaded).keys()


def accepted_waits(loaded: LoadedSimulation) -> dict[str, float]:
    """Return the p95 wait in seconds that a goal, or else an annotation, accepts for each worker."""
    workers = sorted({str(entry.target) for entry in loaded.spec.demand if entry.worker})
    if not workers:
        return {}
    waits = {}
    for manifest in loaded.objects:
        if (seconds := _annotated_wait(manifest)) is not None and workload_of(manifest) in workers:
            waits[workload_of(manifest)] = seconds
    limits = {goal.metric: goal.limit_value for goal in loaded.spec.goals}
    for name in workers:
        limit = limits.get(f"{MESSAGE_WAIT}.{Key.parse(name).path}", limits.get(MESSAGE_WAIT))
        if limit is not None:
            waits[name] = limit
    return waits


def safe_wait(limit: float) -> float:
    """Return the longest simulated wait that speaks for keeping a limit.

    A history spreads a burst over a step, so its replay understates waits. docs/accuracy.md has the measured errors.
    """
    return min(_SAFE_SHARE * limit, limit - _HALF_A_STEP)


def check_waits(objects: Iterable[Manifest]) -> Iterator[str]:
    """Yield a warning for each annotated wait that is not a duration."""
    for manifest in objects:
        if (text := annotation(manifest.value, MAX_WAIT)) and _annotated_wait(manifest) is None:
            yield f"{manifest.described}: annotation {MAX_WAIT} is ignored: {shown(text)} must be a duration such as 5m"


def _annotated_wait(manifest: Manifest) -> float | None:
    text = annotation(manifest.value, MAX_WAIT)
    try:
        return parse_duration(text) / 1e9 if text else None
    except ValueError:
        return None
