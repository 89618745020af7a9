"""What a Simulation's objects ask of its Kubernetes version, and what the model of that version leaves out."""

from __future__ import annotations

import re
from collections.abc import Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.cluster.objects.stateful_set import RECREATE
from stowplan_autoscaling.inputs.spec.gaps import Notices, new_gap
from stowplan_scheduler.devices.unported import unported_fields
from stowplan_scheduler.versions import NEWEST_MODEL, KubernetesVersion

from .changed_fields import changed_fields
from .manifests import Manifest
from .owners import at


class Gate(NamedTuple):
    """A feature gate that is on from a release. While it is off, the API server drops the fields at these paths."""

    name: str
    since: KubernetesVersion
    paths: str
    kind: str = ""
    """If set, other kinds have a field of that name without the gate."""

    def covers(self, kind: str, path: str) -> bool:
        """Return whether a field needs the gate."""
        return self.kind in {"", kind} and re.search(self.paths, path) is not None


_GATES: Final = (
    Gate("PodLevelResources", KubernetesVersion(34), r"(^|template\.)spec\.resources\.\w+\.(cpu|memory|hugepages)"),
    Gate("VolumeAttributesClass", KubernetesVersion(34), r"\.volumeAttributesClassName$"),
    Gate("ContainerRestartRules", KubernetesVersion(35), r"\.restartPolicyRules\b"),
    Gate("HPAConfigurableTolerance", KubernetesVersion(35), r"\.behavior\.scale(Up|Down)\.tolerance$"),
    Gate(
        "MaxUnavailableStatefulSet",
        KubernetesVersion(37),
        r"^spec\.updateStrategy\.rollingUpdate\.maxUnavailable$",
        "StatefulSet",
    ),
)
"""These follow pkg/features/kube_features.go."""


def missing_gate(kind: str, path: str, kubernetes: KubernetesVersion, objects: Sequence[Manifest]) -> Gate | None:
    """Return the gate without which a dumped cluster drops a field. One of its objects may show that the gate is on."""
    for gate in _GATES:
        if kubernetes < gate.since and gate.covers(kind, path):
            dumped = [manifest for manifest in objects if manifest.dumped]
            is_on = any(
                gate.covers(found.kind, leaf.path) for found in dumped for leaf in changed_fields(None, found.value)
            )
            return gate if dumped and not is_on else None
    return None


def check_version(kubernetes: KubernetesVersion, objects: Sequence[Manifest], notices: Notices) -> None:
    """Add the warning and the gaps of a release. Raises InputError for an object that the release refuses."""
    if kubernetes > NEWEST_MODEL:
        notices.warn(
            f"Kubernetes {kubernetes} is newer than this Stowplan knows, so its scheduler and controllers are "
            f"simulated as those of {NEWEST_MODEL}"
        )
    fields: set[str] = set()
    for manifest in objects:
        if manifest.kind == "ResourceSlice":
            fields.update(unported_fields(manifest.value, kubernetes))
        elif manifest.kind == "StatefulSet" and not kubernetes.stateful_sets_can_recreate:
            if at(manifest.value, "spec", "updateStrategy").get("type") == RECREATE:
                message = f"Kubernetes {kubernetes} has no strategy {RECREATE}: must be RollingUpdate or OnDelete"
                raise manifest.error("spec.updateStrategy.type", f"{message}, or set spec.kubernetesVersion")
    if fields:
        reason = f"ResourceSlices set {' and '.join(sorted(fields))}, which the simulated scheduler does not read"
        notices.gap(new_gap("device-feature-not-simulated", reason))
