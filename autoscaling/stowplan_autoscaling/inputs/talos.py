"""Take the scheduler's configuration out of a Talos machine configuration, which can also hold the cluster's keys.

The formats are those of siderolabs/talos: pkg/machinery/config/types/v1alpha1 and types/k8s/scheduler.go.
"""

from __future__ import annotations

import re
from collections.abc import Sequence
from dataclasses import dataclass, field
from typing import Any, Final

from stowplan_scheduler.config.schema import API_VERSION, CONFIGURATION_KIND

from .errors import InputError
from .managed_schedulers.provider import with_default_profile

MAY_BE_TALOS: Final = re.compile(
    rb"""(^|[{"])(apiV|v)ersion"?: *["']?v1alpha1|(^|[{"])cluster"?:|/cluster/scheduler""", re.MULTILINE
)
"""A file without a match need not be parsed."""
NO_CONFIGURATION: Final = "is a Talos configuration without cluster.scheduler.config or a KubeSchedulerConfig's config"

_VERSION: Final = "v1alpha1"
_TOP_FIELDS: Final = frozenset({"version", "debug", "persist", "machine", "cluster", "sops"})
_CONFIG: Final = "cluster.scheduler.config"
_CAPACITY_FIELDS: Final = (
    "machine.kubelet.extraArgs",
    "machine.kubelet.extraConfig",
    "machine.nodeLabels",
    "machine.nodeTaints",
    "cluster.allowSchedulingOnControlPlanes",
    "cluster.scheduler.extraArgs",
)
_CAPACITY_KINDS: Final = ("KubeletConfig", "KubeNodeConfig")


@dataclass(slots=True, repr=False)
class TalosFile:
    """What counts of a file with Talos documents."""

    objects: list[dict[str, Any]] = field(default_factory=list)
    """Its KubeSchedulerConfiguration, and any Kubernetes objects beside the Talos documents."""
    node_settings: list[Any] = field(default_factory=list)
    """The settings that bear on capacity, and are not simulated. They may be compared, but never shown."""
    default: dict[str, Any] | None = None
    """The configuration that a control plane runs unless this file or a patch has one. A worker or patch has none."""


def read_talos(documents: Sequence[Any], source: str) -> TalosFile | None:
    """Return what counts of a file's documents, or None if none is of Talos. Raises InputError."""
    documents = [part for document in documents for part in _without_operations(document, source)]
    if not any(map(_is_talos, documents)):
        return None
    found, configs = TalosFile(), []
    for document in documents:
        kind = _at(document, "kind")
        if kind and not _is_talos(document):
            found.objects.append(document)
        elif kind == "KubeSchedulerConfig":
            configs.append(("config", document.get("config")))
        elif kind in _CAPACITY_KINDS:
            found.node_settings.append({name: value for name, value in document.items() if name != "image"})
        else:
            configs.append((_CONFIG, _at(document, _CONFIG)))
            found.node_settings += [(path, value) for path in _CAPACITY_FIELDS if (value := _at(document, path))]
    found.objects += [_configuration(config, source, path) for path, config in configs if config]
    if any(_at(document, "machine.type") in ("controlplane", "init") for document in documents):
        found.default = with_default_profile({})
    return found


def _configuration(config: Any, source: str, path: str) -> dict[str, Any]:
    if not isinstance(config, dict):
        raise InputError(source, "", path, f"must be a mapping with the fields of a {CONFIGURATION_KIND}")
    # Talos overwrites both fields (controllers/k8s/control_plane_final.go).
    return {**config, "apiVersion": API_VERSION, "kind": CONFIGURATION_KIND}


def _is_talos(document: Any) -> bool:
    if not isinstance(document, dict):
        return False
    if "kind" in document:
        return document.get("apiVersion") == _VERSION and not isinstance(document.get("metadata"), dict)
    if document.get("version") == _VERSION:
        return "machine" in document or "cluster" in document
    # A patch needs no version, but the values of a chart may have a field "cluster" too.
    return document.keys() <= _TOP_FIELDS and _at(document, _CONFIG) is not None


def _without_operations(document: Any, source: str) -> list[Any]:
    """Return a JSON patch of the scheduler as one merge patch for each operation, and any other document as it is."""
    paths = [str(_at(operation, "path")) for operation in document] if isinstance(document, list) else []
    if not any(path.startswith("/cluster/scheduler") for path in paths):
        return [document]
    patches = []
    for path, operation in zip(paths, document, strict=True):
        if path.startswith("/cluster/scheduler/config/"):
            raise InputError(source, "", _CONFIG, "is patched only in part: give the whole machine configuration")
        value = _at(operation, "value")
        top, *inner = path.removeprefix("/").split("/")
        for name in reversed(inner):
            value = {name: value}
        patches.append({"version": _VERSION, top: value})
    return patches


def _at(value: Any, path: str) -> Any:
    for name in path.split("."):
        value = value.get(name) if isinstance(value, dict) else None
    return value
