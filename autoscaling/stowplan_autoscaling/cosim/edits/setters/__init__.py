"""Apply the key of a --set to an object: a short key such as cpu or target, or a field path."""

from __future__ import annotations

from difflib import get_close_matches
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Object, written_key
from stowplan_autoscaling.cosim.edits.field_paths import assign, parse_path
from stowplan_autoscaling.cosim.loading.owners import at, pod_spec_in, template_path
from stowplan_autoscaling.cosim.loading.pools.group_objects import is_group_object
from stowplan_autoscaling.inputs.converters import template_ref
from stowplan_autoscaling.inputs.errors import AbsentError, FieldError, shown

from . import autoscalers, node_groups, node_pools, scheduler, workloads
from .common import Setter
from .elsewhere import place_of

_SETTERS: Final = (
    workloads.setters_of,
    autoscalers.setters_of,
    node_groups.setters_of,
    node_pools.setters_of,
    scheduler.setters_of,
)
ALIASES: Final = {
    "requests.cpu": "cpu",
    "requests.memory": "memory",
    "limits.cpu": "cpuLimit",
    "limits.memory": "memoryLimit",
    "instanceType": "instanceTypes",
    "consolidation": "consolidationPolicy",
    "scoringStrategy": "scoring",
}
OF_CONTAINERS: Final = frozenset({"cpu", "memory", "cpuLimit", "memoryLimit"})
_WITH_NAME: Final = OF_CONTAINERS | {"target"}


def short_keys(value: Object) -> dict[str, Setter]:
    """Return the short keys that an object takes, each with its setter."""
    return {word: setter for setters_of in _SETTERS for word, setter in setters_of(value).items()}


def set_key(value: Object, key: str, text: str) -> None:
    """Set a key of an object in place. Raises FieldError."""
    setters = short_keys(value)
    word, _, name = key.partition("@")
    word = ALIASES.get(word, word)
    if is_group_object(value):
        word = node_groups.kubelet_key(word)
    if word in OF_CONTAINERS:
        _refuse_referenced_template(value)
    if word in setters:
        if name and word not in _WITH_NAME:
            raise FieldError("", f"{word} takes no @{name}")
        setters[word](value, name, text)
        return
    if is_group_object(value):
        # A node group is a "nodepool" too, but has none of Karpenter's keys.
        if (place := place_of(word)) and "nodepool/" not in place:
            raise FieldError("", f"unknown key {shown(key)}; {place}")
        raise node_groups.unknown_key(value, key)
    steps = parse_path(key)
    if steps[0] == "template" or steps[:2] == ["spec", "template"]:
        _refuse_referenced_template(value)
    if steps[0] in {"apiVersion", "kind", "status"} or steps in (["metadata", "name"], ["metadata", "namespace"]):
        raise FieldError(key, "cannot be changed")
    if steps[0] in at(value, "spec") and steps[0] not in value:
        steps.insert(0, "spec")
    if steps[0] not in {*value, "spec"} and (setters or "spec" in value):
        close = get_close_matches(word, [*setters, *at(value, "spec")], n=1)
        image = ".".join((*template_path(value), "spec.containers[0].image"))
        example = image if pod_spec_in(value).get("containers") else f"spec.{key}"
        allowed = ", ".join([*setters, f"a field path such as {example}"])
        hint = f"did you mean {close[0]}?" if close else f"a {value['kind']} takes {allowed}"
        hint = place_of(word) or hint
        raise FieldError("", f"unknown key {shown(key)}; {hint}")
    assign(value, steps, text)


def _refuse_referenced_template(value: Object) -> None:
    """Raise AbsentError for a workload whose pod template is in another object."""
    if ref := template_ref(value):
        kind = "deploy" if ref.kind == "Deployment" else ref.kind.lower()
        holder = f"{kind}/{written_key(value).namespace}/{ref.name}"
        raise AbsentError("", f"this {value['kind']} takes its pod template from its workloadRef: edit {holder}")
