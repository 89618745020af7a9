"""What webhooks have done to dumped pods, carried over to their templates.

No webhook runs in a simulation. Without this, the replacement of an evicted pod would lack its injected sidecar or the
requests that a VPA gave it, and the eviction would look like a saving.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Any

from .applying import CONTAINERS, amounts_of
from .manifests import Manifest
from .owners import Owners, at, entries, owner_of, template_of


@dataclass(frozen=True, slots=True)
class Mutation:
    """How a pod differs from its template.

    `injected`: containers by the list that they are in. `resized`: by container, its resources in the template and in
    the pod. `fields`: other fields of the pod's spec; None removes one.
    """

    injected: Mapping[str, list[dict[str, Any]]]
    resized: Mapping[str, tuple[object, Any]]
    fields: Mapping[str, Any]

    def of(self, spec: Mapping[str, Any]) -> dict[str, Any]:
        """The spec of a template with the same done to it. Resources that a candidate has changed stay."""
        result = {name: value for name, value in {**spec, **self.fields}.items() if value is not None}
        for part in CONTAINERS:
            own = [self._resized(each) for each in entries(spec, part)]
            names = {each.get("name") for each in own}
            if containers := [*own, *(each for each in self.injected.get(part, ()) if each.get("name") not in names)]:
                result[part] = containers
        return result

    def _resized(self, container: dict[str, Any]) -> dict[str, Any]:
        found = self.resized.get(container.get("name", ""))
        if found is None or found[0] != amounts_of(container.get("resources")):
            return container
        return {**container, "resources": found[1]}


def mutations_of(objects: Sequence[Manifest], owners: Owners) -> dict[str, Mutation]:
    """By outermost workload, for those whose newest pod on a node differs from its template."""
    limited = {each.namespace for each in objects if each.kind == "LimitRange"}
    pods = [each for each in objects if each.kind == "Pod" and at(each.value, "spec").get("nodeName")]
    pods.sort(key=lambda each: str(each.value["metadata"].get("creationTimestamp") or ""))
    newest = {owners.top(pod): pod for pod in pods if owner_of(pod) in owners.objects}
    found = {}
    for name, pod in newest.items():
        template = at(template_of(owners.objects[owner_of(pod)]), "spec")
        mutation = _mutation(template, pod.value["spec"], has_defaults=pod.namespace in limited)
        if template and (mutation.injected or mutation.resized or mutation.fields):
            found[name] = mutation
    return found


def _mutation(template: Mapping[str, Any], pod: Mapping[str, Any], *, has_defaults: bool) -> Mutation:
    """`has_defaults`: a LimitRange fills in what the template leaves out, and does so here as well."""
    planned = {each.get("name"): each for part in CONTAINERS for each in entries(template, part)}
    injected: dict[str, list[dict[str, Any]]] = {}
    resized = {}
    for part in CONTAINERS:
        for container in entries(pod, part):
            name = container.get("name", "")
            if name not in planned:
                injected.setdefault(part, []).append(container)
                continue
            before, after = amounts_of(planned[name].get("resources")), amounts_of(container.get("resources"))
            asked, got = ({**each["limits"], **each["requests"]} for each in (before, after))
            if any(asked.get(key) != got.get(key) for key in (asked if has_defaults else {*asked, *got})):
                resized[name] = before, container.get("resources") or {}
    # Admission adds the overhead of a RuntimeClass; whoever manages a scheduling gate has lifted it.
    fields = {
        name: pod.get(name) or None
        for name in ("overhead", "schedulingGates")
        if bool(pod.get(name)) != bool(template.get(name))
    }
    return Mutation(injected, resized, fields)
