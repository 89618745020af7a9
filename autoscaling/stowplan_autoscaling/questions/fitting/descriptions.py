"""Give the cluster's objects the annotations that come with a change and only describe a workload.

Such an annotation says what a metric means or how long a job takes, which is as true before the change as after it.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from stowplan_autoscaling.cosim.loading.checks.run_times import RUN_TIME
from stowplan_autoscaling.cosim.loading.queue_workers import MAX_WAIT
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.scaler_metrics import METRIC_KIND, QUEUE_ARRIVALS, QUEUE_BACKLOG, annotation

from .snapshot import Object, dig, key_of

Descriptions = Mapping[Key, Mapping[str, str]]
"""Annotations by the object that has them."""

_DESCRIBING: Final = (METRIC_KIND, QUEUE_ARRIVALS, QUEUE_BACKLOG, MAX_WAIT, RUN_TIME)


def descriptions_in(alternatives: Sequence[Sequence[Object]]) -> Descriptions:
    """Return the describing annotations that all alternatives share. Of two versions of an object, the last counts."""
    first, *others = map(_stated, alternatives)
    descriptions: dict[Key, dict[str, str]] = {}
    for (key, name), text in first.items():
        if text and all(other.get((key, name)) == text for other in others):
            descriptions.setdefault(key, {})[name] = text
    return descriptions


def _stated(objects: Sequence[Object]) -> dict[tuple[Key, str], str]:
    return {(key_of(value), name): annotation(value, name) for value in objects for name in _DESCRIBING}


def with_descriptions(objects: Sequence[Object], descriptions: Descriptions) -> Sequence[Object]:
    """Return the objects with these annotations."""
    if not descriptions:
        return objects
    return [_annotated(value, descriptions.get(key_of(value), {})) for value in objects]


def _annotated(value: Object, stated: Mapping[str, str]) -> Object:
    if not stated:
        return value
    annotations = {**(dig(value, "metadata", "annotations") or {}), **stated}
    if run_time := annotation(value, RUN_TIME):
        # Another run time than the stated one is a change to ask about.
        annotations[RUN_TIME] = run_time
    return {**value, "metadata": {**value["metadata"], "annotations": annotations}}
