"""Read the annotations that size an injected sidecar, and work out the resources that they give it."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.owners import at, template_in
from stowplan_autoscaling.inputs.ecosystem.controllers import SIZE_ANNOTATIONS, Injector
from stowplan_scheduler.quantity import QuantityError, parse_quantity

SIDECAR_SIZES: Final = "sidecarSizes"
"""A redacted manifest has only checksums of its annotations, so this field of its status keeps the amounts."""


def sidecar_sizes_of(workload: Mapping[str, Any]) -> dict[str, str]:
    """Return the annotations of a pod template that give an injected sidecar a valid amount."""
    annotations = {**at(workload, "status", SIDECAR_SIZES), **at(template_in(workload), "metadata", "annotations")}
    return {key: text for key, text in annotations.items() if key in SIZE_ANNOTATIONS and _is_amount(text)}


def annotated_resources(
    injector: Injector, today: Mapping[str, Any], old: Collection[str], new: Collection[str], amounts: Mapping[str, str]
) -> dict[str, Any] | None:
    """Return the resources of a sidecar that has `today` with the annotations `old`, once it has `new`.

    `amounts` has the values that change. The result is None if it depends on the injector's defaults.
    """
    drops_defaults = injector.without_annotation == "unset" and bool(new)
    removed = set(old).difference(new)
    if removed and not drops_defaults:
        return None
    kept = {} if drops_defaults and not old else today
    requests, limits = dict(at(kept, "requests")), dict(at(kept, "limits"))
    is_paired = injector.without_annotation == "paired"
    for resource, request_key, limit_key in injector.size_annotations:
        # The API server takes the limit for a missing request.
        follows_limit = request_key not in new and (is_paired or requests.get(resource) == limits.get(resource))
        if request_key in removed or (follows_limit and (limit_key in amounts or limit_key in removed)):
            requests.pop(resource, None)
        if limit_key in removed:
            limits.pop(resource, None)
        if request_key in amounts:
            requests[resource] = amounts[request_key]
            if is_paired and limit_key not in new:
                limits[resource] = amounts[request_key]
        if limit_key in amounts:
            limits[resource] = amounts[limit_key]
        if is_paired and resource in limits and not parse_quantity(limits[resource]):
            # A limit of zero means none, and then a missing request is the default one.
            if request_key not in new:
                return None
            del limits[resource]
    return {"requests": limits | requests, "limits": limits}


def _is_amount(text: object) -> bool:
    try:
        return isinstance(text, str) and parse_quantity(text) >= 0
    except QuantityError:
        return False
