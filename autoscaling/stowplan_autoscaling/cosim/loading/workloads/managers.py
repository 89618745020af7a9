"""Find who manages an object of a cluster: Helm, Flux, Argo CD or an operator."""

from __future__ import annotations

import json
import re
from collections.abc import Iterable, Iterator, Mapping
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.loading.owners import at, controller_in, entries
from stowplan_autoscaling.cosim.loading.schema.kinds import kind_of
from stowplan_autoscaling.inputs.ecosystem.clouds import service_of
from stowplan_autoscaling.inputs.ecosystem.clouds.other import UNMANAGED
from stowplan_autoscaling.inputs.ecosystem.clouds.records import Service
from stowplan_autoscaling.inputs.ecosystem.controllers import Controller, controller_behind

HELM: Final = ("helm.sh", "Helm release")
HELM_RELEASE: Final = ("helm.toolkit.fluxcd.io", "HelmRelease")
KUSTOMIZATION: Final = ("kustomize.toolkit.fluxcd.io", "Kustomization")
APPLICATION: Final = ("argoproj.io", "Application")
APPLICATION_SET: Final = ("argoproj.io", "ApplicationSet")
ADD_ON_SETTINGS: Final = "the provider's settings of the add-on"
KEEPS_REPLICAS: Final = "keepsReplicas"
"""A snapshot has no managedFields, so it keeps what `keeps_replicas` says in this field of the status."""
_ADD_ON: Final = ("addonmanager.kubernetes.io/mode", "Reconcile")


class Manager(NamedTuple):
    """What creates and updates an object. `namespace` is empty where the object does not tell it."""

    group: str
    kind: str
    namespace: str
    name: str


class Release(NamedTuple):
    """A Helm release. With `is_flux`, the names are those of Flux's HelmRelease."""

    namespace: str
    name: str
    is_flux: bool = False

    @property
    def described(self) -> str:
        """Its kind and name."""
        return f"{'HelmRelease' if self.is_flux else 'Helm release'} {self.namespace}/{self.name}"

    @property
    def file(self) -> str:
        """The name of the file with its post-renderer."""
        return re.sub(r"[^a-z0-9.-]+", "_", f"postrenderer {self.namespace[:63]} {self.name[:63]}.yaml".lower())


def managers_of(value: Mapping[str, Any]) -> Iterator[Manager]:
    """Yield those that an object's owner references, labels and annotations name. Flux comes before Helm."""
    metadata = at(value, "metadata")
    labels, annotations = at(metadata, "labels"), at(metadata, "annotations")
    namespace = metadata.get("namespace") or "default"
    for owner in entries(metadata, "ownerReferences"):
        group = str(owner.get("apiVersion")).rpartition("/")[0]
        yield Manager(group, str(owner.get("kind")), namespace, str(owner.get("name")))
    for group, kind in (HELM_RELEASE, KUSTOMIZATION):
        if name := labels.get(f"{group}/name"):
            yield Manager(group, kind, labels.get(f"{group}/namespace") or namespace, name)

    instance = labels.get("app.kubernetes.io/instance")
    if release := annotations.get("meta.helm.sh/release-name"):
        yield Manager(*HELM, annotations.get("meta.helm.sh/release-namespace") or namespace, release)
    elif "Helm" in {labels.get("app.kubernetes.io/managed-by"), labels.get("heritage")}:
        # Argo CD runs `helm template`, which leaves only the labels that the chart sets.
        yield Manager(*HELM, namespace, instance or labels.get("release") or metadata["name"])

    tracked = str(annotations.get("argocd.argoproj.io/tracking-id") or "").partition(":")[0]
    if application := tracked or labels.get("argocd.argoproj.io/instance") or instance:
        # An Application outside Argo CD's own namespace is tracked as namespace_name.
        its_namespace, _, name = str(application).rpartition("_")
        yield Manager(*APPLICATION, its_namespace, name)


def keeps_replicas(value: Mapping[str, Any]) -> bool:
    """Return whether a workload keeps its replicas if its manifest drops that field.

    An autoscaler holds the field alone once it has scaled, but only a server-side apply respects that.
    """
    metadata = at(value, "metadata")
    held = [(entry.get("operation"), at(entry, "fieldsV1", "f:spec")) for entry in entries(metadata, "managedFields")]
    # Whoever applies the workload holds its selector.
    if {operation for operation, fields in held if "f:selector" in fields} == {"Apply"}:
        return any("f:replicas" in fields and "f:selector" not in fields for _, fields in held)
    annotations = at(metadata, "annotations")
    if "meta.helm.sh/release-name" in annotations:
        # Helm compares with its own record.
        return False
    try:
        applied = at(json.loads(annotations["kubectl.kubernetes.io/last-applied-configuration"]), "spec")
    except (KeyError, TypeError, ValueError, RecursionError):
        return False
    return bool(applied) and "replicas" not in applied


def release_of(value: Mapping[str, Any]) -> Release | None:
    """Return the release that an object's labels or annotations name, if any."""
    for manager in managers_of(value):
        kind = manager.group, manager.kind
        if kind in {HELM_RELEASE, HELM}:
            return Release(manager.namespace, manager.name, is_flux=kind == HELM_RELEASE)
    return None


def controller_of(value: Mapping[str, Any]) -> Controller | None:
    """Return the controller that has made an object, if users change it elsewhere than in its owner."""
    owner = custom_owner(value)
    return controller_behind(str(owner.get("apiVersion")), str(owner.get("kind")))


def original_name(value: Mapping[str, Any]) -> str:
    """Return the name of the object of which a controller has made this copy, or "" if it is none."""
    controller, name = controller_of(value), str(at(value, "metadata").get("name"))
    if controller is None or not controller.copy_suffix or not name.endswith(controller.copy_suffix):
        return ""
    return name.removesuffix(controller.copy_suffix)


def service_among(objects: Iterable[Mapping[str, Any]]) -> Service:
    """Return the managed service that a cluster's nodes show."""
    services = (service_of(at(value, "metadata", "labels")) for value in objects if value.get("kind") == "Node")
    return next((service for service in services if service is not UNMANAGED), UNMANAGED)


def place_to_edit(value: Mapping[str, Any], service: Service) -> str:
    """Return where users change an object whose edits would be undone, or "" if they edit the object itself."""
    if original := original_name(value):
        return f"{value['kind']} {original}"
    metadata, controller = at(value, "metadata"), controller_of(value)
    labels = at(metadata, "labels")
    # The controller of a claim only creates and deletes it.
    owner = custom_owner(value) or ({} if value.get("kind") == "PersistentVolumeClaim" else controller_in(value))
    if not owner:
        namespaces = service.add_on_namespaces
        is_providers = namespaces is not None and namespaces.fullmatch(str(metadata.get("namespace")))
        return ADD_ON_SETTINGS if is_providers and _ADD_ON in labels.items() else ""
    # The reference does not say whether the owner has a namespace.
    described = f"{owner.get('kind')} {owner.get('name')}"
    if controller is None or not controller.source_of_owner:
        return described
    for source in controller.sources:
        if name := labels.get(source.label):
            return f"{source.kind} {name}"
    return f"{controller.source_of_owner} {described}"


def custom_owner(value: Mapping[str, Any]) -> Mapping[str, Any]:
    """Return the reference to an owner of a kind that is not simulated, its controller first, or an empty one."""
    owners = entries(at(value, "metadata"), "ownerReferences")
    for owner in sorted(owners, key=lambda owner: not owner.get("controller")):
        kind, api_version = str(owner.get("kind")), str(owner.get("apiVersion"))
        if "." in api_version and kind_of(kind, api_version) is None:
            return owner
    return {}
