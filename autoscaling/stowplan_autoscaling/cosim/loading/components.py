"""Finds the parts of a cluster that run as its own pods: node autoscalers, Stowplan's workers and webhook backends."""

from __future__ import annotations

import json
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING, Any, Final, NamedTuple

import msgspec

from stowplan_autoscaling.cluster.admission.webhooks import Webhook
from stowplan_autoscaling.inputs.config_maps import SCHEDULER_CONFIGURATION, SNAPSHOT, WORKER_GROUPS
from stowplan_autoscaling.inputs.decode import explain, without_nulls
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.frozen import FARGATE
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME

from .manifests import Manifest
from .owners import Owners, at, entries
from .pools.autoscaler_flags import is_autoscaler
from .pools.karpenter_flags import is_karpenter
from .schema.kinds import Role, kind_of

if TYPE_CHECKING:
    from .load import LoadedSimulation

_NAME: Final = "app.kubernetes.io/name"
_WORKER_GROUP: Final = "stowplan.io/worker-group"


class Component(NamedTuple):
    """The pods that do one job for the cluster. `is_dumped` says that the real cluster has or had them."""

    workload: str
    namespace: str
    selector: frozenset[tuple[str, str]]
    is_dumped: bool

    def selects(self, namespace: str, labels: Mapping[str, str]) -> bool:
        """Return whether a pod is one of them."""
        return namespace == self.namespace and all(labels.get(key) == value for key, value in self.selector)


class _Configuration(msgspec.Struct):
    webhooks: tuple[Webhook, ...] = ()


def pod_webhooks(objects: Iterable[Manifest]) -> tuple[Webhook, ...]:
    """Return the fail-closed webhooks for new pods. The last configuration of a name counts. Raises InputError."""
    found: dict[tuple[str, str], _Configuration] = {}
    for each in objects:
        row = kind_of(each.kind, each.api_version)
        # Clusters stopped serving v1beta1, which has other defaults, in Kubernetes 1.22.
        if row is not None and row.role is Role.WEBHOOK and each.api_version.endswith("/v1"):
            value = without_nulls(each.value)
            try:
                found[each.kind, each.name] = msgspec.convert(value, _Configuration)
            except msgspec.ValidationError as error:
                raise InputError.of(each.place, each.described, explain(error, value)) from None
    return tuple(each for key in sorted(found) for each in found[key].webhooks if each.guards_pods)


def workloads_running(loaded: LoadedSimulation, is_wanted: Callable[[Mapping[str, Any]], bool]) -> list[Manifest]:
    """Return the Deployments and DaemonSets that have such a container and are not scaled to zero."""
    return [
        each
        for each in loaded.of("Deployment", "DaemonSet")
        if at(each.value, "spec").get("replicas") != 0 and any(map(is_wanted, entries(each.pod_spec, "containers")))
    ]


class ComponentFinder:
    """Finds the components of a simulation. A part outside the cluster or on Fargate has none, and never fails."""

    def __init__(self, loaded: LoadedSimulation) -> None:
        self._loaded = loaded
        self._owners = Owners(loaded.objects)
        frozen = loaded.frozen.workloads if loaded.frozen else ()
        self._on_fargate = {each.workload for each in frozen if each.reason == FARGATE}

    def node_autoscaler(self) -> Component | None:
        """Return the pods of the node autoscaler that the run uses."""
        supply = self._loaded.spec.supply
        if supply.karpenter is not None:
            return self._first(workloads_running(self._loaded, is_karpenter))
        if supply.cluster_autoscaler is None:
            return None
        own = (each for each in self._loaded.pool_objects if each.api_version.startswith("stowplan.io/"))
        if any(at(each.value, "spec").get("mode") == "Scale" for each in own):
            return self._first(self._deployments(_NAME, "stowplan-operator"))
        return self._first(workloads_running(self._loaded, is_autoscaler))

    def schedulers(self) -> Iterator[tuple[str, Component]]:
        """Yield each schedulerName that Stowplan serves, with its worker pods or else the operator's."""
        for name, group in self._worker_groups().items():
            workers = self._deployments(_WORKER_GROUP, group) if group else self._deployments(_NAME, "stowplan-worker")
            component = self._first(workers or self._deployments(_NAME, "stowplan-operator"))
            if component is not None and len(workers) <= 1:
                yield name, component

    def webhooks(self) -> Iterator[tuple[Webhook, Component | None]]:
        """Yield the webhooks that pods serve, each with those pods, or with None if the objects lack them."""
        for webhook in self._loaded.webhooks:
            reference = webhook.client_config.service
            if reference is None:
                continue
            service = self._owners.objects.get(f"Service {reference.namespace}/{reference.name}")
            if service is None:
                yield webhook, None
            elif selector := service.selector:
                backend = self._selected(reference.namespace, selector)
                if backend is None or backend.workload not in self._on_fargate:
                    yield webhook, backend

    def _worker_groups(self) -> dict[str, str]:
        """Return the worker group of each Active profile's schedulerName. Older snapshots do not name the group."""
        groups: dict[str, str] = {}
        for each in self._loaded.written:
            if each.kind == "ConfigMap" and each.name == SNAPSHOT:
                data = at(each.value, "data")
                # Loading has already warned about a configuration that cannot be read.
                with suppress(ValueError, TypeError):
                    profiles = entries(at(json.loads(data.get(SCHEDULER_CONFIGURATION, "{}"))), "profiles")
                    names = (profile.get("schedulerName", DEFAULT_SCHEDULER_NAME) for profile in profiles)
                    groups |= {name: "" for name in names if name != DEFAULT_SCHEDULER_NAME}
                    groups |= at(json.loads(data.get(WORKER_GROUPS, "{}")))
        return groups

    def _deployments(self, label: str, value: str) -> list[Manifest]:
        return [each for each in self._loaded.of("Deployment") if _pod_labels(each).get(label) == value]

    def _first(self, workloads: Sequence[Manifest]) -> Component | None:
        if not workloads or workloads[0].described in self._on_fargate:
            return None
        first = workloads[0]
        return self._selected(first.namespace, at(first.value, "spec", "selector", "matchLabels") or _pod_labels(first))

    def _selected(self, namespace: str, selector: Mapping[str, str]) -> Component | None:
        members = [
            each
            for each in self._loaded.objects
            if each.namespace == namespace and selector.items() <= _pod_labels(each).items()
        ]
        if not members:
            return None
        is_dumped = any(each.kind == "Pod" and each.dumped for each in members)
        return Component(self._owners.top(members[0]), namespace, frozenset(selector.items()), is_dumped)


def _pod_labels(manifest: Manifest) -> Mapping[str, str]:
    return manifest.pod_labels
