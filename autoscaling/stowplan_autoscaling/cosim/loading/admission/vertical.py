"""This module applies VerticalPodAutoscalers: new pods get the recommendation in the status, within the policy.

The recommender is not simulated, so a recommendation stays as it was recorded. The rules follow
pkg/admission-controller/resource/pod/recommendation and pkg/utils/vpa of the VerticalPodAutoscaler.
"""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, Final, Literal

import msgspec

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import (
    Owners,
    at,
    entries,
    put,
    simulated_target_of,
    with_template,
)
from stowplan_autoscaling.inputs.decode import explain, without_nulls
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.keys import ROLLING
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import BearsOn, Gap
from stowplan_scheduler.quantity import NANOS, QuantityError, parse_quantity

from .applying import amounts_of
from .mutations import Mutation

VPA: Final = "VerticalPodAutoscaler"

_UPDATED: Final = ("metadata", "annotations", "stowplan.io/vpa-updated")
_UNIT: Final = {"cpu": (NANOS // 1000, "m"), "memory": (NANOS, "")}

_Amounts = dict[str, str | int | float]


class _Policy(msgspec.Struct, rename="camel"):
    container_name: str = ""
    mode: Literal["Auto", "Off"] = "Auto"
    min_allowed: _Amounts = {}
    max_allowed: _Amounts = {}
    controlled_resources: tuple[Literal["cpu", "memory"], ...] = ("cpu", "memory")
    controlled_values: Literal["RequestsAndLimits", "RequestsOnly"] = "RequestsAndLimits"


class _Policies(msgspec.Struct, rename="camel"):
    container_policies: tuple[_Policy, ...] = ()


class _Update(msgspec.Struct, rename="camel"):
    update_mode: Literal["Off", "Initial", "Recreate", "InPlaceOrRecreate", "InPlace", "Auto"] = "Recreate"
    min_replicas: int = 2


class _Target(msgspec.Struct):
    kind: str
    name: str


class _Spec(msgspec.Struct, rename="camel"):
    target_ref: _Target
    update_policy: _Update = msgspec.field(default_factory=_Update)
    resource_policy: _Policies = msgspec.field(default_factory=_Policies)


class _Object(msgspec.Struct):
    spec: _Spec


@dataclass(frozen=True, slots=True)
class Vertical:
    """A Vertical is a VPA that sets requests. `recommended` has nano units by container and resource."""

    name: str
    spec: _Spec
    recommended: Mapping[str, Mapping[str, int]]

    def controls(self, container: str) -> tuple[str, ...]:
        """Returns the resources whose requests it overwrites in a container, once it has a recommendation."""
        policy = _policy(self.spec, container)
        return () if policy.mode == "Off" else policy.controlled_resources

    def sets_limit(self, container: str, resource: str) -> bool:
        """Return whether it moves a container's limit along with the request."""
        is_requests_only = _policy(self.spec, container).controlled_values == "RequestsOnly"
        return resource in self.controls(container) and not is_requests_only

    def of(self, spec: Mapping[str, Any]) -> dict[str, Any]:
        """Returns the spec of a pod as the admission controller leaves it."""
        return {**spec, "containers": [self._container(each) for each in entries(spec, "containers")]}

    def given_up_by(self, successor: Vertical | None) -> Vertical:
        """Return the VPA with only those recommendations that its next version, or no VPA, no longer sets."""
        given_up = {}
        for container, amounts in self.recommended.items():
            kept = successor.controls(container) if successor else ()
            given_up[container] = {resource: amount for resource, amount in amounts.items() if resource not in kept}
        return replace(self, recommended=given_up)

    def _container(self, container: dict[str, Any]) -> dict[str, Any]:
        name = str(container.get("name"))
        for resource, request in self.recommended.get(name, {}).items():
            given = amounts_of(container.get("resources"))
            limit = given["limits"].get(resource)
            if limit and _policy(self.spec, name).controlled_values == "RequestsOnly":
                request = min(request, limit)
            elif limit:
                limit = limit * request // (given["requests"].get(resource) or limit)
                container = put(container, ("resources", "limits", resource), _quantity(resource, limit))
            container = put(container, ("resources", "requests", resource), _quantity(resource, request))
        return container


def verticals_of(objects: Iterable[Manifest]) -> dict[str, Vertical]:
    """Returns, by workload, the VPA that sets its requests: the oldest whose mode is not Off. Raises InputError."""
    found: dict[str, Vertical] = {}
    given = (each for each in objects if each.kind == VPA)
    for each in sorted(given, key=lambda each: str(each.value["metadata"].get("creationTimestamp") or "~")):
        # A VPA that the cluster has accepted never fails a run. The dumped pods show its effect.
        with suppress(*[InputError] * each.dumped):
            if (vertical := _read(each)).spec.update_policy.update_mode != "Off":
                found.setdefault(simulated_target_of(each), vertical)
    return found


class Verticals:
    """This class holds a run's VPAs. `live` are the objects before a candidate's changes, and `objects` those after."""

    def __init__(self, live: Owners, objects: Sequence[Manifest]) -> None:
        """Read and check the VPAs. Raises InputError."""
        self._live, self._owners = live, Owners(objects)
        self._before, self._after = verticals_of(live.objects.values()), verticals_of(objects)
        for each in objects:
            if each.kind == VPA and each.dumped and each != live.objects.get(each.described):
                _read(each)

    def others(self, mutations: Mapping[str, Mutation]) -> dict[str, Mutation]:
        """Returns the mutations of dumped pods without those that a VPA explains."""
        found = dict(mutations)
        for name, mutation in mutations.items():
            if vertical := self._of(self._live.objects[name], self._before):
                resized = {key: each for key, each in mutation.resized.items() if not vertical.recommended.get(key)}
                found[name] = replace(mutation, resized=resized)
        return found

    def objects(self) -> list[Manifest]:
        """Returns the objects without VPAs. A workload rolls out if the updater would replace its pods."""
        return [
            with_template(each, put(each.template, _UPDATED, "true")) if self._is_updated(each) else each
            for each in self._owners.objects.values()
            if each.kind != VPA
        ]

    def admitted(self, manifest: Manifest) -> Manifest:
        """Returns a workload with the requests that its new pods get."""
        vertical = self._of(manifest, self._after) if manifest.kind != "Pod" else None
        template = manifest.template if vertical else {}
        if vertical is None or not template:
            return manifest
        return with_template(manifest, {**template, "spec": vertical.of(at(template, "spec"))})

    def gaps(self) -> Iterator[Gap]:
        """Yield the gaps that the missing recommender leaves."""
        workloads = [each for each in self._owners.objects.values() if each.template and each.kind != "Pod"]
        found = {self._owners.top(each): one for each in workloads if (one := self._of(each, self._after))}
        sized = sorted(name for name, each in found.items() if any(each.recommended.values()))
        # A pod's CPU follows its share of the load, but its memory hardly does.
        by_load = [name for name in sized if any("cpu" in each for each in found[name].recommended.values())]
        groups: dict[BearsOn, list[str]] = {"Replicas": by_load, "Nothing": sorted({*sized} - {*by_load})}
        for bears_on, names in groups.items():
            if names:
                reason = f"a VPA sets the requests of {some_of(names)}, and its recommendation stays as recorded"
                yield _gap(reason, "plan again once the VPA has seen the new load per pod", names, bears_on)
        known = {each.name for each in self._before.values()}
        for is_new in (False, True):
            waiting = sorted(
                name for name, each in found.items() if name not in sized and (each.name in known) != is_new
            )
            if waiting:
                reason = (
                    f"the VPA of {some_of(waiting)} has no recommendation yet, and its recommender is not simulated"
                )
                remedy = 'apply it with updateMode "Off" first, and plan again once it has a recommendation'
                yield _gap(reason, remedy, waiting, "Always" if is_new else "Any")

    def _of(self, manifest: Manifest, verticals: Mapping[str, Vertical]) -> Vertical | None:
        chain = self._owners.chain(manifest) if verticals else ()
        return next((verticals[name] for name in chain if name in verticals), None)

    def _is_updated(self, workload: Manifest) -> bool:
        """Return whether a candidate's VPA change makes the updater evict or resize pods, simulated as a rollout."""
        if workload.kind not in ROLLING:
            return False
        before, after = self._of(workload, self._before), self._of(workload, self._after)
        spec = workload.pod_spec
        if before is not None and before.given_up_by(after).of(spec) != spec:
            # The next pods get the template's requests again, which no replay would show.
            return True
        if after is None or after == before or after.spec.update_policy.update_mode == "Initial":
            return False
        update = after.spec.update_policy
        replicas = at(workload.value, "spec").get("replicas")
        if isinstance(replicas, int) and replicas < update.min_replicas:
            return False
        was_updating = before is not None and before.spec.update_policy.update_mode != "Initial"
        return after.of(spec) != (before.of(spec) if before and was_updating else spec)


def _read(manifest: Manifest) -> Vertical:
    value = without_nulls({"spec": manifest.value.get("spec")})
    recommended: dict[str, dict[str, int]] = {}
    try:
        vertical = Vertical(manifest.described, msgspec.convert(value, _Object).spec, recommended)
        for each in entries(at(manifest.value, "status", "recommendation"), "containerRecommendations"):
            name = str(each.get("containerName"))
            # `target` is capped by the policy of the time, which a candidate may widen.
            target, policy = at(each, "uncappedTarget") or at(each, "target"), _policy(vertical.spec, name)
            recommended[name] = {key: _capped(target, policy, key) for key in vertical.controls(name) if key in target}
    except msgspec.ValidationError as error:
        raise InputError.of(manifest.place, manifest.described, explain(error, value)) from None
    except (QuantityError, TypeError) as error:
        raise manifest.error("", f"the recommendation, minAllowed and maxAllowed must be quantities: {error}") from None
    return vertical


def _policy(spec: _Spec, container: str) -> _Policy:
    policies = {each.container_name: each for each in spec.resource_policy.container_policies}
    return policies.get(container) or policies.get("*") or _Policy()


def _capped(target: Mapping[str, Any], policy: _Policy, resource: str) -> int:
    least, most = (parse_quantity(str(each.get(resource, 0))) for each in (policy.min_allowed, policy.max_allowed))
    amount = max(parse_quantity(str(target[resource])), least)
    return min(amount, most or amount)


def _quantity(resource: str, amount: int) -> str:
    size, suffix = _UNIT[resource]
    return f"{-(-amount // size)}{suffix}"


def _gap(reason: str, remedy: str, workloads: Sequence[str], bears_on: BearsOn) -> Gap:
    return new_gap("vpa-recommender", reason, remedy=remedy, bears_on=bears_on, workloads=workloads)
