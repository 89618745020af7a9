"""What a candidate changes about Kubernetes objects: patches, and other requests."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Any

from stowplan_autoscaling.cosim.loading.dumps.converting import referenced
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries, with_template
from stowplan_autoscaling.cosim.loading.validation.api_fields import check_fields
from stowplan_autoscaling.inputs.cluster_input import Place
from stowplan_autoscaling.inputs.collect import Collector
from stowplan_autoscaling.inputs.decode import KINDS
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import kinds_that
from stowplan_autoscaling.inputs.errors import FieldError, InputError, shown
from stowplan_autoscaling.inputs.keys import JOBS
from stowplan_autoscaling.inputs.spec.base import ObjectRef
from stowplan_autoscaling.inputs.spec.candidates import Candidate, PatchTarget, Requests
from stowplan_autoscaling.inputs.spec.cluster import WorkloadsSpec
from stowplan_autoscaling.inputs.spec.errors import near
from stowplan_autoscaling.inputs.spec.merging import merged

_IDENTITY = ("apiVersion", "kind")


def patched(objects: Sequence[Manifest], candidate: Candidate, field: str) -> list[Manifest]:
    """The objects as the candidate wants them; they are checked afterwards. `field`: its path.

    Raises FieldError, InputError.
    """
    if not (candidate.patches or candidate.requests):
        return list(objects)
    result, positions = list(objects), _Positions(objects)
    for index, patch in enumerate(candidate.patches):
        where = f"{field}.patches[{index}]"
        position = positions.of(patch.target, f"{where}.target")
        before = result[position]
        value = merged(before.value, _owned(patch.patch, before, f"{where}.patch"))
        result[position] = replace(before, value=value)
    by_name = Owners(result).objects
    for index, requests in enumerate(candidate.requests):
        where = f"{field}.requests[{index}]"
        position = positions.of(_holder(by_name, requests.target), f"{where}.target")
        result[position] = _with_requests(result[position], requests, where)
    for before, after in zip(objects, result, strict=True):
        if after is not before and after.kind in KINDS and not after.dumped:
            Collector().add(after.value, Place(after.place), after.kind, after.api_version)
        if after is not before and after.dumped and _unknown_field(before) is None:
            # A dump may have fields of another version; a patch may not bring any.
            error = _unknown_field(after)
            if error is not None:
                raise InputError.of(after.place, after.described, error)
    return result


def other_work(candidate: Candidate, workloads: WorkloadsSpec, field: str) -> Iterator[str]:
    """Warnings: a Job of which nothing else is said uses what it requests, so that asking for less costs it nothing."""
    tasks = {str(task.target): task for task in workloads.tasks}
    for index, requests in enumerate(candidate.requests):
        if requests.target.kind not in JOBS:
            continue
        task = tasks.get(str(requests.target))
        for name in ("cpu", "memory"):
            if getattr(requests, name) is not None and getattr(task, name, None) is None:
                yield (
                    f"{field}.requests[{index}].{name}: also changes what {requests.target} uses: set its usage in "
                    f"spec.workloads.tasks[].{name}"
                )


def _unknown_field(manifest: Manifest) -> FieldError | None:
    try:
        check_fields(manifest.kind, {name: part for name, part in manifest.value.items() if name != "status"})
    except FieldError as error:
        return error
    return None


class _Positions:
    """The position of each object in a list, by kind and key."""

    def __init__(self, objects: Sequence[Manifest]) -> None:
        self._by_kind: dict[str, dict[str, int]] = {}
        for position, manifest in enumerate(objects):
            self._by_kind.setdefault(manifest.kind, {}).setdefault(manifest.key, position)

    def of(self, target: PatchTarget, field: str) -> int:
        """Return the position of a patch's target. Raises FieldError."""
        of_kind = self._by_kind.get(target.kind)
        if of_kind is None:
            raise FieldError(field, f"no {target}: there is no {target.kind}{near(target.kind, sorted(self._by_kind))}")
        keys = [target.key] if target.namespace else [target.name, f"default/{target.name}"]
        for key in keys:
            if key in of_kind:
                return of_kind[key]
        raise FieldError(field, f"no {target}{near(target.key, sorted(of_kind))}")


def _owned(patch: Mapping[str, Any], manifest: Manifest, field: str) -> Mapping[str, Any]:
    """The patch, which must not make another object of it."""
    for name in _IDENTITY:
        if patch.get(name, manifest.value.get(name)) != manifest.value.get(name):
            raise FieldError(f"{field}.{name}", f"{shown(patch[name])}: a patch cannot change the object's identity")
    metadata = patch.get("metadata", {})
    for name, owned in (("name", manifest.name), ("namespace", manifest.namespace)):
        if isinstance(metadata, dict) and metadata.get(name, owned) != owned:
            raise FieldError(
                f"{field}.metadata.{name}", f"{shown(metadata[name])}: a patch cannot change the object's identity"
            )
    return patch


def _with_requests(manifest: Manifest, requests: Requests, field: str) -> Manifest:
    wanted = {
        name: amount for name, amount in (("cpu", requests.cpu), ("memory", requests.memory)) if amount is not None
    }
    template = manifest.template
    names = [str(container.get("name")) for container in entries(at(template, "spec"), "containers")]
    if requests.container and requests.container not in names:
        known = near(requests.container, sorted(names))
        raise FieldError(
            f"{field}.container", f"no container {shown(requests.container)} in {manifest.described}{known}"
        )
    chosen = [name for name in names if requests.container in {"", name}]
    patch = {"spec": {"containers": [{"name": name, "resources": {"requests": wanted}} for name in chosen]}}
    return with_template(manifest, merged(template, patch))


def _holder(objects: Mapping[str, Manifest], ref: ObjectRef) -> PatchTarget:
    """Return the object, as it was written, that has the pod template of a workload of the run."""
    for kind in kinds_that(lambda kind: kind.runs_as == ref.kind):
        if written := objects.get(f"{kind} {ref.key}"):
            holder = referenced(written, objects) or written
            return PatchTarget(kind=holder.kind, namespace=ref.namespace, name=holder.name)
    return PatchTarget(kind=ref.kind, namespace=ref.namespace, name=ref.name)
