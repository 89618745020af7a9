"""Find who manages an object of a cluster: Helm, Flux, Argo CD or an operator."""

from __future__ import annotations

from collections.abc import Iterator, Mapping
from typing import Any, Final, NamedTuple

from .kinds import kind_of
from .owners import at, entries

HELM: Final = ("helm.sh", "Helm release")
HELM_RELEASE: Final = ("helm.toolkit.fluxcd.io", "HelmRelease")
KUSTOMIZATION: Final = ("kustomize.toolkit.fluxcd.io", "Kustomization")
APPLICATION: Final = ("argoproj.io", "Application")
_ADD_ON: Final = ("addonmanager.kubernetes.io/mode", "Reconcile")


class Manager(NamedTuple):
    """What creates and updates an object. `namespace` is empty where the object does not tell it."""

    group: str
    kind: str
    namespace: str
    name: str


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


def reconciler_of(value: Mapping[str, Any]) -> str:
    """Return the name of the owner that would undo an edit of an object, or "" if it has none."""
    metadata = at(value, "metadata")
    for owner in sorted(entries(metadata, "ownerReferences"), key=lambda owner: not owner.get("controller")):
        kind, api_version = str(owner.get("kind")), str(owner.get("apiVersion"))
        if "." in api_version and kind_of(kind, api_version) is None:
            # The reference does not say whether the owner has a namespace.
            return f"{kind} {owner.get('name')}"
    return "the provider's add-on manager" if _ADD_ON in at(metadata, "labels").items() else ""
