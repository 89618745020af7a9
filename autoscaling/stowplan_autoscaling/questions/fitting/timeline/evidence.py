"""Keep the pods that a replay does not begin with, and that show what admission does to their workload."""

from __future__ import annotations

from collections import Counter
from collections.abc import Sequence
from typing import Final

import msgspec

from stowplan_autoscaling.cluster.pods import ENDED
from stowplan_autoscaling.cosim.loading.admission.current_pods import RUNS_TODAY
from stowplan_autoscaling.cosim.loading.owners import all_containers, at
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.snapshot import Object, controller_key, created_at, dig, key_of

_ALIKE: Final = 2
"""This many equal pods of a controller are kept, since a label needs two."""
_COMPARED: Final = (
    "nodeSelector",
    "affinity",
    "tolerations",
    "topologySpreadConstraints",
    "priorityClassName",
    "runtimeClassName",
)
_COMPLETE: Final = {"conditions": [{"type": "Complete", "status": "True"}]}


def lost_evidence(objects: Sequence[Object], first: Sequence[Object]) -> list[Object]:
    """Return the newest of today's bound pods that `first` lacks, and their Jobs. They have ended, so none runs."""
    kept = set(map(key_of, first))
    newest_first = sorted(
        (value for value in objects if value["kind"] in {"Pod", "Job"} and key_of(value) not in kept),
        key=created_at,
        reverse=True,
    )
    jobs: dict[Key, Object] = {}
    for job in newest_first:
        if job["kind"] == "Job" and (owner := controller_key(job)) and owner in kept:
            jobs.setdefault(owner, {**job, "status": _COMPLETE})
    kept.update(map(key_of, jobs.values()))
    pods, seen = [], Counter[tuple[Key, bytes]]()
    for pod in newest_first:
        owner = controller_key(pod)
        if pod["kind"] != "Pod" or owner not in kept or owner.kind == "DaemonSet" or not dig(pod, "spec", "nodeName"):
            continue
        outline = owner, _outline(pod)
        seen[outline] += 1
        if seen[outline] <= _ALIKE:
            has_ended = dig(pod, "status", "phase") in ENDED or dig(pod, "metadata", "deletionTimestamp")
            pods.append(pod if has_ended else {**pod, "status": {"phase": "Succeeded", "reason": RUNS_TODAY}})
    return [*jobs.values(), *pods]


def _outline(pod: Object) -> bytes:
    """Return the fields in which admission may have changed a pod."""
    metadata, spec = at(pod, "metadata"), at(pod, "spec")
    containers = [(container.get("name"), container.get("resources")) for container in all_containers(spec)]
    fields = metadata.get("labels"), metadata.get("annotations"), containers, [spec.get(name) for name in _COMPARED]
    return msgspec.json.encode(fields)
