"""Read the flags of a kube-controller-manager that runs as a pod, as with kubeadm, kOps, RKE2 and Talos."""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping
from typing import Any, Final

from pydantic import ValidationError

from stowplan_autoscaling.inputs.spec.merging import merged
from stowplan_autoscaling.inputs.spec.settings import ControllersSpec

from .owners import at, entries
from .pools.autoscaler_flags import words_of

_NAME: Final = "kube-controller-manager"
_FIELDS: Final = {
    "--horizontal-pod-autoscaler-sync-period": ("hpa", "syncPeriod"),
    "--horizontal-pod-autoscaler-tolerance": ("hpa", "tolerance"),
    "--horizontal-pod-autoscaler-initial-readiness-delay": ("hpa", "initialReadinessDelay"),
    "--horizontal-pod-autoscaler-cpu-initialization-period": ("hpa", "cpuInitializationPeriod"),
    "--horizontal-pod-autoscaler-downscale-stabilization": ("hpa", "downscaleStabilization"),
    "--concurrent-horizontal-pod-autoscaler-syncs": ("hpa", "concurrentSyncs"),
    "--node-monitor-period": ("nodeLifecycle", "monitorPeriod"),
    "--node-monitor-grace-period": ("nodeLifecycle", "monitorGracePeriod"),
    "--node-startup-grace-period": ("nodeLifecycle", "startupGracePeriod"),
    "--node-eviction-rate": ("nodeLifecycle", "evictionRate"),
    "--secondary-node-eviction-rate": ("nodeLifecycle", "secondaryEvictionRate"),
    "--unhealthy-zone-threshold": ("nodeLifecycle", "unhealthyZoneThreshold"),
    "--large-cluster-size-threshold": ("nodeLifecycle", "largeClusterThreshold"),
}
"""The field of spec.controllers that each flag sets."""
_COUNTS: Final = frozenset({"concurrentSyncs", "largeClusterThreshold"})
_AMOUNT: Final = re.compile(r"([0-9.]{1,12}(ms|s|m|h)?){1,4}")


def manager_arguments(container: Mapping[str, Any]) -> list[str]:
    """Return the simulated flags of a kube-controller-manager as --name=value, and none for another container."""
    if container.get("name") != _NAME:
        return []
    words = words_of(container.get("command")) + words_of(container.get("args"))
    found = []
    for word, following in zip(words, [*words[1:], ""], strict=False):
        flag, equals, text = word.partition("=")
        text = text if equals else following
        if flag in _FIELDS and _AMOUNT.fullmatch(text):
            found.append(f"{flag}={text}")
    return found


def manager_settings(objects: Iterable[Mapping[str, Any]]) -> tuple[dict[str, Any], list[str]]:
    """Return spec.controllers as the cluster's controller manager has it, and warnings."""
    pods = (
        value for value in objects if value["kind"] == "Pod" and at(value, "metadata").get("namespace") == "kube-system"
    )
    containers = (container for pod in pods for container in entries(at(pod, "spec"), "containers"))
    replicas = [manager_arguments(container) for container in containers if container.get("name") == _NAME]
    warnings = []
    if len({frozenset(arguments) for arguments in replicas}) > 1:
        warnings.append(f"snapshot: the pods of {_NAME} have different flags. Those of the first one are used")
    settings: dict[str, Any] = {}
    for argument in replicas[0] if replicas else ():
        flag, _, text = argument.partition("=")
        part, field = _FIELDS[flag]
        setting = {part: {field: int(text) if field in _COUNTS and text.isdecimal() else text}}
        try:
            ControllersSpec.model_validate(setting)
        except ValidationError:
            warnings.append(f"snapshot: {argument} of {_NAME} cannot be simulated, so the default is used")
        else:
            settings = merged(settings, setting)
    return settings, warnings
