"""Read which tool applies an object, and what the object tells that tool about deleting it.

Each setting is read as its tool reads it: see HasAnnotationOption in Argo CD's gitops-engine, AnyInMetadata in
fluxcd/pkg/ssa, and pkg/kube/client.go and pkg/action/resource_policy.go in Helm.
"""

from __future__ import annotations

from collections.abc import Callable, Mapping
from enum import Enum, auto
from typing import Final

from stowplan_autoscaling.cosim.loading.owners import at, dig
from stowplan_autoscaling.inputs.leaves import Object


class Tool(Enum):
    """A program that applies manifests and prunes their objects. Flux's HelmReleases are applied by Helm."""

    ARGO_CD = auto()
    FLUX = auto()
    HELM = auto()


_TOOL_BY_MARK: Final = {
    ("annotations", "argocd.argoproj.io/tracking-id"): Tool.ARGO_CD,
    ("labels", "argocd.argoproj.io/instance"): Tool.ARGO_CD,
    ("labels", "kustomize.toolkit.fluxcd.io/name"): Tool.FLUX,
    ("labels", "helm.toolkit.fluxcd.io/name"): Tool.HELM,
    ("annotations", "meta.helm.sh/release-name"): Tool.HELM,
}
_FLUX_SPARES: Final = {"prune": "disabled", "reconcile": "disabled", "ssa": "ignore"}
_SPARES: Final[Mapping[Tool, Callable[[Object], bool]]] = {
    Tool.ARGO_CD: lambda value: "Prune=false" in argo_options(value),
    Tool.FLUX: lambda value: any(has_flux_setting(value, *setting) for setting in _FLUX_SPARES.items()),
    Tool.HELM: lambda value: helm_policy(value) == "keep",
}


def tools_marked_on(value: Object) -> set[Tool]:
    """Return the tools that have put their own label or annotation on an object."""
    return {tool for mark, tool in _TOOL_BY_MARK.items() if dig(value, "metadata", *mark)}


def tools_sparing(value: Object) -> set[Tool]:
    """Return the tools that would not prune an object once it has left Git."""
    return {tool for tool, spares in _SPARES.items() if spares(value)}


def argo_options(value: Object) -> set[str]:
    """Return an object's sync options. Argo CD takes them only from the annotation, and minds their case."""
    text = at(value, "metadata", "annotations").get("argocd.argoproj.io/sync-options")
    return {option.strip() for option in str(text).split(",")}


def has_flux_setting(value: Object, name: str, wanted: str) -> bool:
    """Return whether an object has a setting of Flux. It may be a label or an annotation, in any case."""
    key = f"kustomize.toolkit.fluxcd.io/{name}"
    return any(str(dig(value, "metadata", part, key)).lower() == wanted for part in ("labels", "annotations"))


def helm_policy(value: Object) -> str:
    """Return an object's resource policy, which Helm takes only from the annotation."""
    return str(at(value, "metadata", "annotations").get("helm.sh/resource-policy"))
