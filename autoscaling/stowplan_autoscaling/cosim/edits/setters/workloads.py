"""Set the replicas, requests and limits of a workload."""

from __future__ import annotations

from functools import partial

from stowplan_autoscaling.cosim.edits.edit import Object
from stowplan_autoscaling.cosim.edits.field_paths import NULL, assign
from stowplan_autoscaling.cosim.loading.owners import RECORDED_POD, at, entries, template_in
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import traits_of
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_scheduler.quantity import QuantityError, parse_quantity

from .common import Setter, chosen, set_count


def setters_of(value: Object) -> dict[str, Setter]:
    """Return the short keys of a workload, and none for another object."""
    kind = value["kind"]
    setters: dict[str, Setter] = {}
    if traits_of(kind).has_replicas:
        setters["replicas"] = partial(set_count, "replicas")
    if template_in(value):
        for resource in ("cpu", "memory"):
            setters[resource] = partial(_resource, "requests", resource)
            setters[f"{resource}Limit"] = partial(_resource, "limits", resource)
    return setters


def _resource(part: str, resource: str, value: Object, name: str, text: str) -> None:
    pod = at(template_in(value), "spec")
    containers = entries(pod, "containers") + (entries(pod, "initContainers") if name else [])
    if value["kind"] == RECORDED_POD and not name:
        # A runner's sidecar that has no resources is changed only if it is named.
        containers = [container for container in containers if at(container, "resources")] or containers[:1]
    container = chosen("container", containers, [str(container.get("name")) for container in containers], name)
    if text == NULL:
        at(container, "resources", part).pop(resource, None)
        return
    try:
        quantity = parse_quantity(text)
    except QuantityError:
        example = "500m" if resource == "cpu" else "512Mi"
        raise FieldError("", f"{shown(text)} must be a quantity such as {example}, or null") from None
    if resource == "memory" and parse_quantity("0") < quantity < parse_quantity("1M"):
        raise FieldError("", f"{shown(text)} is less than a megabyte: use a unit such as Mi or Gi")
    assign(container, ("resources", part, resource), f'"{text}"')
