"""This module carries what webhooks have done to dumped pods over to their templates.

No webhook runs in a simulation. Without this, the replacement of an evicted pod would lack its injected sidecar or the
requests that a webhook gave it, and the eviction would look like a saving.
"""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from typing import Any

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap

from .applying import CONTAINERS, amounts_of
from .current_pods import bound_pods


@dataclass(frozen=True, slots=True)
class Mutation:
    """A Mutation describes how a pod differs from its template.

    `injected` has containers by the list that they are in. `resized` has each container's resources in the template and
    in the pod. `fields` has other fields of the pod's spec, where None removes one.
    """

    injected: Mapping[str, list[dict[str, Any]]]
    resized: Mapping[str, tuple[object, Any]]
    fields: Mapping[str, Any]

    def of(self, spec: Mapping[str, Any]) -> dict[str, Any]:
        """Return a template's spec with this mutation applied. Resources that a candidate has changed stay."""
        result = {name: value for name, value in {**spec, **self.fields}.items() if value is not None}
        names = {container.get("name") for part in CONTAINERS for container in entries(spec, part)}
        for part in CONTAINERS:
            own = [self._over_sidecar(self._resized(each)) for each in entries(spec, part)]
            if containers := [*own, *(each for each in self.injected.get(part, ()) if each.get("name") not in names)]:
                result[part] = containers
        return result

    def _over_sidecar(self, container: dict[str, Any]) -> dict[str, Any]:
        """Return a container with the resources that it leaves to the injected sidecar of the same name."""
        sidecars = (sidecar for part in self.injected.values() for sidecar in part)
        sidecar = next((sidecar for sidecar in sidecars if sidecar.get("name") == container.get("name")), None)
        if sidecar is None:
            return container
        limits = at(container, "resources", "limits")
        # The API server takes a limit for a missing request before any webhook sees the pod.
        requests = {**at(sidecar, "resources", "requests"), **limits, **at(container, "resources", "requests")}
        return {**container, "resources": {"requests": requests, "limits": at(sidecar, "resources", "limits") | limits}}

    def _resized(self, container: dict[str, Any]) -> dict[str, Any]:
        found = self.resized.get(container.get("name", ""))
        if found is None or found[0] != amounts_of(container.get("resources")):
            return container
        return {**container, "resources": found[1]}


def mutations_of(objects: Sequence[Manifest], owners: Owners) -> dict[str, Mutation]:
    """Returns, by outermost workload, how its newest pod on a node differs from its template, if it does.

    An in-place resize belongs to its one pod. So other resources count only if most pods of that controller have them,
    apart from those that show a resize.
    """
    limited = {each.namespace for each in owners.objects.values() if each.kind == "LimitRange"}
    found = {}
    for name, own in bound_pods(objects, owners).items():
        resized = {pod.key for pod in own if _is_resized(pod, owners.objects[pod.owner])}
        own.sort(key=lambda each: (each.key not in resized, str(each.value["metadata"].get("creationTimestamp") or "")))
        owner, has_defaults = own[-1].owner, own[-1].namespace in limited
        template = owners.objects[owner].pod_spec
        mutation = _mutation(template, own[-1].value["spec"], has_defaults=has_defaults)
        if mutation.resized:
            peers = [each for each in own if each.owner == owner and each.key not in resized]
            each_one = (_mutation(template, each.value["spec"], has_defaults=has_defaults) for each in peers)
            if 2 * sum(bool(each.resized) for each in each_one) <= len(peers):
                mutation = replace(mutation, resized={})
        if template and (mutation.injected or mutation.resized or mutation.fields):
            found[name] = mutation
    return found


def overwritten(mutations: Mapping[str, Mutation], changed: Sequence[Manifest]) -> Iterator[Gap]:
    """Yields a gap if a candidate changes resources that something unknown has overwritten in the dumped pods."""
    names = [
        each.described
        for each in changed
        if (mutation := mutations.get(each.described))
        and any(
            (found := mutation.resized.get(str(one.get("name")))) and found[0] != amounts_of(one.get("resources"))
            for one in entries(each.pod_spec, "containers")
        )
    ]
    if names:
        yield new_gap(
            "requests-overwritten",
            f"something overwrites the requests in the pods of {some_of(names)}, and may overwrite the new ones",
        )


def _is_resized(pod: Manifest, owner: Manifest) -> bool:
    """Return whether a pod shows an in-place resize, or another edit of its spec since it was admitted."""
    generation = pod.value["metadata"].get("generation")
    # Since Kubernetes 1.33, each edit counts. Lifting a scheduling gate is one too.
    is_gated = bool(owner.pod_spec.get("schedulingGates"))
    if isinstance(generation, int) and generation > 1 and not is_gated:
        return True
    status = at(pod.value, "status")
    conditions = entries(status, "conditions")
    return bool(status.get("resize")) or any(str(each.get("type")).startswith("PodResize") for each in conditions)


def _mutation(template: Mapping[str, Any], pod: Mapping[str, Any], *, has_defaults: bool) -> Mutation:
    """Compare a pod with its template. With `has_defaults`, a LimitRange fills in omitted resources, also in a run."""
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
    # Admission adds the overhead of a RuntimeClass, and a scheduling gate's controller has lifted the gate.
    # With the feature gate WorkloadWithJob, the Job controller names a PodGroup in each pod.
    fields = {
        name: pod.get(name) or None
        for name in ("overhead", "schedulingGates", "schedulingGroup")
        if bool(pod.get(name)) != bool(template.get(name))
    }
    return Mutation(injected, resized, fields)
