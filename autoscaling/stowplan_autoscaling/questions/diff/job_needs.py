"""Give a control the new classes and volumes without which a change's new Jobs could not run there."""

from __future__ import annotations

from collections.abc import Collection
from dataclasses import replace
from hashlib import sha256
from typing import TYPE_CHECKING, Final

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_CLASS_FIELDS: Final = {"PriorityClass": "priorityClassName", "RuntimeClass": "runtimeClassName"}


def with_needs_of(jobs: Collection[str], control: LoadedSimulation, changed: LoadedSimulation) -> LoadedSimulation:
    """Return the control with the new classes that these Jobs name, and with the change's new storage objects."""
    if not jobs:
        return control
    pods = [job.pod_spec for job in changed.of("Job") if job.described in jobs]
    needed = {(kind, pod.get(field)) for pod in pods for kind, field in _CLASS_FIELDS.items()}
    needed -= {(old.kind, old.name) for old in control.of(*_CLASS_FIELDS)}
    classes = [new for new in changed.of(*_CLASS_FIELDS) if (new.kind, new.name) in needed]
    stored = {(type(old), old.metadata.namespace, old.metadata.name) for old in control.storage}
    storage = [new for new in changed.storage if (type(new), new.metadata.namespace, new.metadata.name) not in stored]
    digest = sha256(f"{control.digest} {[new.value for new in classes]} {storage}".encode()).hexdigest()
    return replace(control, objects=(*control.objects, *classes), storage=(*control.storage, *storage), digest=digest)
