"""Find the objects of a cluster that go with a deleted release or namespace."""

from __future__ import annotations

import re
from collections.abc import Iterable, Sequence
from pathlib import PurePosixPath
from typing import Final

from stowplan_autoscaling.cosim.edits.edit import Identity, ObjectEdit
from stowplan_autoscaling.cosim.loading.owners import at, dig, image_names, is_claim_of, template_in
from stowplan_autoscaling.cosim.loading.workloads.managers import APPLICATION, HELM, HELM_RELEASE, managers_of
from stowplan_autoscaling.inputs.keys import ORDERED
from stowplan_autoscaling.inputs.leaves import Object

from .exemptions import argo_options, helm_policy
from .inference import Inferred
from .packaged import is_controller

_HELM_CHART: Final = ("helm.cattle.io", "HelmChart")
_ARGO_FINALIZER: Final = "resources-finalizer.argocd.argoproj.io"
_CLAIM: Final = "PersistentVolumeClaim"
_NOT_RENDERED: Final = frozenset({"Pod", "PersistentVolume", "Node"})
"""Objects of these kinds may have a release's labels without being part of it."""
_SERVES_PODS: Final = re.compile(r"coredns|k8s-dns|cilium|calico|flannel|kube-proxy|\bcsi\b|provisioner|longhorn|rook/")
"""These images give other pods their DNS, network or volumes. Their charts often set no system PriorityClass."""


def why_it_stays(release: Object) -> str:
    """Return why the workloads of a release outlive its deletion, or "" if nothing says so."""
    kind = Identity.of(release)[:2]
    if kind == HELM_RELEASE and dig(release, "spec", "suspend") is True:
        return "it is suspended"
    if kind == HELM_RELEASE and dig(release, "spec", "uninstall", "deletionPropagation") == "orphan":
        return "its deletionPropagation is orphan"
    if kind == APPLICATION and _ARGO_FINALIZER not in str(dig(release, "metadata", "finalizers")):
        return f"it lacks the finalizer {_ARGO_FINALIZER}"
    if kind == APPLICATION and "Delete=false" in str(dig(release, "spec", "syncPolicy", "syncOptions")):
        return "it has the sync option Delete=false"
    return ""


def is_reinstalled(edit: ObjectEdit) -> bool:
    """Return whether Flux uninstalls a release to apply an edit, as ReleaseTargetChanged in helm-controller decides."""
    if not (edit.old and edit.new) or Identity.of(edit.new)[:2] != HELM_RELEASE:
        return False
    charts = [dig(version, "spec", "chart", "spec", "chart") for version in (edit.old, edit.new)]
    # A chart from Git is given by its path, and a chartRef does not show the chart's name.
    is_other_chart = len({PurePosixPath(str(chart)).name for chart in charts if chart}) > 1
    if dig(edit.new, "spec", "upgrade", "chartNameChangeStrategy") == "InPlaceUpdate":
        is_other_chart = False
    return is_other_chart or _target_of(edit.old) != _target_of(edit.new)


def _target_of(release: Object) -> tuple[str, str, str]:
    """Return the name, the namespace and the storage namespace of a HelmRelease's release, with Flux's defaults."""
    spec = at(release, "spec")
    _, _, namespace, name = Identity.of(release)
    if target := spec.get("targetNamespace"):
        name = f"{target}-{name}"
    return spec.get("releaseName") or name, target or namespace, spec.get("storageNamespace") or namespace


def deleted_with(release: Object, cluster: Sequence[Object]) -> list[Object]:
    """Return the objects that uninstalling a release deletes. A StatefulSet's claims only have its labels."""
    installed = _installed_by(release, cluster)
    sets = [value for value in installed if value["kind"] in ORDERED]
    return [
        value
        for value in installed
        if not _is_kept(value, release)
        and not (value["kind"] == _CLAIM and any(is_claim_of(Identity.of(value).name, own) for own in sets))
    ]


class Removals:
    """Collects the inferred deletions. The `written` objects of both sides speak for themselves, and are left out."""

    def __init__(self, cluster: Sequence[Object], written: Iterable[Object]) -> None:
        self._cluster = cluster
        self._written = set(map(Identity.of, written)) if cluster else set()
        self.changes: dict[Identity, Inferred] = {}

    def add_release(self, pair: ObjectEdit) -> bool:
        """Delete what a release installed, and return whether that is all of its effect on capacity."""
        installed = _installed_by(pair.latest, self._cluster)
        installed = [value for value in installed if Identity.of(value) not in self._written]
        if is_controller(pair.latest) or any(map(_is_critical, installed)) or not any(map(template_in, installed)):
            return False
        for value in sorted(deleted_with(pair.latest, self._cluster), key=lambda value: not template_in(value)):
            if Identity.of(value) not in self._written:
                self._add(value, pair)
        return True

    def add_claims(self, pairs: Iterable[ObjectEdit]) -> None:
        """Delete the claims in each deleted namespace."""
        deleted = (pair for pair in pairs if pair.new is None and pair.latest["kind"] == "Namespace")
        namespaces = {Identity.of(pair.latest).name: pair for pair in deleted}
        for value in self._cluster if namespaces else ():
            identity = Identity.of(value)
            if identity.kind == _CLAIM and identity.namespace in namespaces and identity not in self._written:
                self._add(value, namespaces[identity.namespace])

    def _add(self, live: Object, origin: ObjectEdit) -> None:
        metadata = {key: live["metadata"][key] for key in ("name", "namespace") if key in live["metadata"]}
        old = {key: value for key, value in live.items() if key != "status"} | {"metadata": metadata}
        self.changes.setdefault(Identity.of(live), Inferred(ObjectEdit(origin.source, old, None), origin.latest))


def _installed_by(release: Object, cluster: Sequence[Object]) -> list[Object]:
    group, kind, _, name = Identity.of(release)
    namespace = dig(release, "metadata", "namespace")
    if (group, kind) == _HELM_CHART:
        (group, kind), namespace = HELM, dig(release, "spec", "targetNamespace") or namespace
    elif (group, kind) not in {HELM_RELEASE, APPLICATION}:
        return []
    found = [
        (manager.namespace, value)
        for value in cluster
        if value["kind"] not in _NOT_RENDERED and not dig(value, "metadata", "ownerReferences")
        for manager in managers_of(value)
        if (manager.group, manager.kind, manager.name) == (group, kind, name)
    ]
    if (group, kind) == APPLICATION:
        found = [(its_namespace, value) for its_namespace, value in found if not _only_shares_name(value, release)]
    if namespace:
        return [value for its_namespace, value in found if its_namespace in {namespace, ""}]
    # Kustomize adds the namespace later.
    return [value for _, value in found] if len({its_namespace for its_namespace, _ in found}) == 1 else []


def _is_critical(value: Object) -> bool:
    """Return whether other pods probably depend on a workload, as they do on a network plugin or on DNS."""
    template = template_in(value)
    is_system = str(at(template, "spec").get("priorityClassName")).startswith("system-")
    return is_system or any(map(_SERVES_PODS.search, image_names(template)))


def _only_shares_name(value: Object, application: Object) -> bool:
    """Return whether an object's instance label, which most charts set, comes from another installation."""
    labels, annotations = at(value, "metadata", "labels"), at(value, "metadata", "annotations")
    if "argocd.argoproj.io/tracking-id" in annotations or "argocd.argoproj.io/instance" in labels:
        return False
    own, destination = dig(value, "metadata", "namespace"), dig(application, "spec", "destination", "namespace")
    return "meta.helm.sh/release-name" in annotations or bool(own and destination and own != destination)


def _is_kept(value: Object, release: Object) -> bool:
    """Return whether an object outlives its release. An exemption from pruning does not help here."""
    if release["kind"] == "Application":
        return "Delete=false" in argo_options(value) or helm_policy(value) == "keep"
    # Unlike an upgrade, an uninstall takes the policy in any case.
    return helm_policy(value).strip().lower() == "keep"
