"""Find the namespaces that the label stowplan.io/profile routes to a SchedulerProfile.

Follows deploy/kustomize/namespace-profiles/policy.yaml. Its rules for single pods are in `cluster.admission.routing`.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass
from typing import Any, Final

from stowplan_autoscaling.cluster.admission.routing import PROFILE_LABEL
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import RECORDED_POD, at, controller_in, put, with_template
from stowplan_autoscaling.inputs.errors import shown
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.versions import KubernetesVersion

from .running import RunningSchedulers

FIRST_POLICY_VERSION: Final = KubernetesVersion(36)
"""MutatingAdmissionPolicy is on by default from this release."""
NEVER_ROUTED: Final = frozenset({"kube-system", "stowplan-system"})


def profile_label(namespace: Mapping[str, Any]) -> str:
    """Return the name of the SchedulerProfile that a Namespace asks for, or ""."""
    return str(at(namespace, "metadata", "labels").get(PROFILE_LABEL) or "")


def _scheduler_of(template: Mapping[str, Any]) -> str:
    return str(at(template, "spec").get("schedulerName") or DEFAULT_SCHEDULER_NAME)


def asked_routes(objects: Iterable[Manifest], schedulers: Mapping[str, str]) -> dict[str, str]:
    """Return the schedulerName that each namespace's label asks for. `schedulers` has it by a profile's name."""
    asked = {name: schedulers.get(label, DEFAULT_SCHEDULER_NAME) for name, label in _labels(objects).items()}
    return {name: scheduler for name, scheduler in asked.items() if scheduler != DEFAULT_SCHEDULER_NAME}


def _labels(objects: Iterable[Manifest]) -> dict[str, str]:
    return {
        manifest.name: label
        for manifest in objects
        if manifest.kind == "Namespace"
        if manifest.name not in NEVER_ROUTED and (label := profile_label(manifest.value))
    }


@dataclass(frozen=True, slots=True, kw_only=True)
class Routing:
    """What a cluster, before any change, shows about the admission policy."""

    has_policy: bool
    version: KubernetesVersion | None
    labelled: Mapping[str, str]
    """The schedulerName that each namespace's label asks for today."""

    @classmethod
    def of(
        cls,
        cluster: Sequence[Manifest],
        running: RunningSchedulers,
        version: KubernetesVersion | None,
        stated: Mapping[str, str] | None = None,
    ) -> Routing:
        """Read it from a cluster's objects. Routes that a Simulation has `stated` need no evidence."""
        labelled = asked_routes(cluster, {**running.routes, **(stated or {})})
        has_policy = running.has_routing_policy or bool(stated) or _pods_show_policy(cluster, labelled, version)
        return cls(has_policy=has_policy, version=version, labelled=labelled)

    def is_idle(self, namespace: str, scheduler: str) -> bool:
        """Return whether the namespace has that label today, and nothing shows that it routes pods."""
        return not self.has_policy and self.labelled.get(namespace) == scheduler

    def is_impossible(self, namespace: str, scheduler: str) -> bool:
        """Return whether that label is new, and the cluster is too old for the policy."""
        return not (self.has_policy or _serves_policies(self.version) or self.is_idle(namespace, scheduler))


def _serves_policies(version: KubernetesVersion | None) -> bool:
    return version is None or version >= FIRST_POLICY_VERSION


def _pods_show_policy(
    cluster: Sequence[Manifest], labelled: Mapping[str, str], version: KubernetesVersion | None
) -> bool:
    """Return whether a pod has the scheduler of its namespace's label, although its owner's template lacks it."""
    inside = {manifest.described: manifest for manifest in cluster if manifest.namespace in labelled}
    for pod in inside.values():
        if pod.kind != "Pod" or _scheduler_of(pod.value) != labelled[pod.namespace]:
            continue
        reference = controller_in(pod.value)
        owner = inside.get(f"{reference.get('kind')} {pod.namespace}/{reference.get('name')}")
        if owner is None or not owner.template:
            # Whoever created the pod may have named the scheduler.
            if _serves_policies(version):
                return True
        elif _scheduler_of(owner.template) == DEFAULT_SCHEDULER_NAME:
            return True
    return False


def namespace_routes(
    objects: Sequence[Manifest],
    routes: Mapping[str, str],
    profiles: Collection[str],
    routing: Routing,
    warnings: list[str],
) -> dict[str, str]:
    """Return the schedulerName that new pods get, by namespace. `routes` has it by the name of a SchedulerProfile."""
    routed: dict[str, str] = {}
    unrouted: dict[str, list[str]] = {}
    for namespace, label in _labels(objects).items():
        scheduler = routes.get(label, DEFAULT_SCHEDULER_NAME)
        if scheduler == DEFAULT_SCHEDULER_NAME or scheduler not in profiles:
            why = f"{shown(label)} is no Active SchedulerProfile"
        elif routing.is_impossible(namespace, scheduler):
            why = f"its admission policy needs Kubernetes {FIRST_POLICY_VERSION}"
        elif routing.is_idle(namespace, scheduler):
            why = "the snapshot shows neither its admission policy nor a routed pod"
        else:
            routed[namespace] = scheduler
            continue
        unrouted.setdefault(why, []).append(namespace)
    warnings.extend(
        f"the label {PROFILE_LABEL} of {some_of(names)} routes no pod: {why}" for why, names in unrouted.items()
    )
    return routed


def without_ended_routes(objects: Sequence[Manifest], routing: Routing, routes: Mapping[str, str]) -> list[Manifest]:
    """Take the policy's schedulerName out of the recorded one-off pods of each namespace that loses its route."""
    ended = {name: scheduler for name, scheduler in routing.labelled.items() if routes.get(name) != scheduler}
    if not (routing.has_policy and ended):
        return list(objects)
    return [
        with_template(manifest, put(manifest.template, ("spec", "schedulerName"), DEFAULT_SCHEDULER_NAME))
        if manifest.kind == RECORDED_POD and ended.get(manifest.namespace) == _scheduler_of(manifest.template)
        else manifest
        for manifest in objects
    ]
