"""Find the pods that only an extender can place."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any

from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries

_CONTAINERS = ("containers", "initContainers")
_AMOUNTS = ("requests", "limits")


def extended_resources(template: Mapping[str, Any]) -> set[str]:
    """Return the resources with a domain, such as nvidia.com/gpu, that a pod or a pod template asks for."""
    containers = [container for field in _CONTAINERS for container in entries(at(template, "spec"), field)]
    parts = (at(container, "resources", part) for container in containers for part in _AMOUNTS)
    # Charts write nvidia.com/gpu: 0 for a pod without a GPU.
    return {name for amounts in parts for name, amount in amounts.items() if "/" in name and amount not in (0, "0")}


def is_sent_to_extender(template: Mapping[str, Any], extenders: Sequence[Sequence[str]]) -> bool:
    """Return whether a pod goes to any of the extenders that manage these resources."""
    return any(not managed or not extended_resources(template).isdisjoint(managed) for managed in extenders)


class ExtenderResources:
    """The resources that no node of a snapshot lists, and that an extender therefore has to account for."""

    def __init__(self, live: Owners, managed: Collection[str], served: Collection[str]) -> None:
        """Find them among the `managed` ones and those of running pods. DeviceClasses provide the `served` ones."""
        self._listed = set(served)
        requested = set(managed)
        for manifest in live.objects.values():
            if manifest.kind == "Node":
                self._listed.update(
                    at(manifest.value, "status", "allocatable"), at(manifest.value, "status", "capacity")
                )
            elif manifest.kind == "Pod" and at(manifest.value, "status").get("phase") == "Running":
                if f"Node {at(manifest.value, 'spec').get('nodeName')}" in live.objects:
                    requested |= extended_resources(manifest.value)
        self.names = requested - self._listed

    def missing(self, template: Mapping[str, Any]) -> set[str]:
        """Return the resources of a pod that neither a node nor an extender is known to have."""
        return extended_resources(template) - self._listed - self.names
