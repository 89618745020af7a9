"""Find the pods that their controller would not make again, and the services that look as if they ran once."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from typing import Final

from stowplan_autoscaling.cosim.loading.owners import all_containers, at, controller_in, dig, put, selects
from stowplan_autoscaling.inputs.keys import Key

from .fields import Object, controller_key, key_of, seconds_of
from .taken_at import snapshot_seconds

WORKER: Final = "Worker"
"""The kind that stands for the program which starts such pods, as a Flink JobManager starts its TaskManagers."""

_DAY: Final = 86400
_RUNS_ONCE: Final = ("Never", "OnFailure")


def with_workers_apart(objects: Sequence[Object]) -> list[Object]:
    """Return the objects in which workers have their own controller, and services the restart policy Always."""
    owners = {key_of(value): value for value in objects if value["kind"] in {"Deployment", "Pod"}}
    pods = {index: value for index, value in enumerate(objects) if value["kind"] == "Pod"}
    result = list(objects)
    services = {}
    for index, pod in pods.items():
        if _is_worker(pod, owners):
            owner = controller_in(pod)
            own = {**owner, "apiVersion": "stowplan.io/v1alpha1", "kind": WORKER, "uid": f"{owner.get('uid')}/workers"}
            result[index] = put(pod, ("metadata", "ownerReferences"), [own])
        elif _may_be_service(pod):
            services[index] = pod
    if services and (now := snapshot_seconds(objects)) is not None:
        for index, pod in services.items():
            began = seconds_of(dig(pod, "status", "startTime") or dig(pod, "metadata", "creationTimestamp")) or now
            if now - began > _DAY:
                result[index] = put(pod, ("spec", "restartPolicy"), "Always")
    return result


def _is_worker(pod: Object, owners: Mapping[Key, Object]) -> bool:
    """Return whether a long-running pod owns a pod, or a Deployment that does not select it."""
    key = controller_key(pod)
    owner = owners.get(key) if key else None
    if owner is None:
        return False
    if owner["kind"] == "Pod":
        return dig(owner, "spec", "restartPolicy") not in _RUNS_ONCE
    return not selects(dig(owner, "spec", "selector"), at(pod, "metadata", "labels"))


def _may_be_service(pod: Object) -> bool:
    """Return whether a pod with a custom controller is never restarted, and requests nothing to compute with."""
    owner, spec = controller_in(pod), at(pod, "spec")
    group = str(owner.get("apiVersion")).rpartition("/")[0]
    if spec.get("restartPolicy") not in _RUNS_ONCE or "." not in group or owner.get("kind") == WORKER:
        return False
    resources = (at(part, "resources") for part in (spec, *all_containers(spec)))
    asked = {name for amounts in resources for name in at(amounts, "requests") | at(amounts, "limits")}
    return not any(name in {"cpu", "memory"} or "gpu" in name for name in asked)
