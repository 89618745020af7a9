"""Tell the pods for which a provider could create a node from those for which none could."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

import msgspec

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.inputs.ecosystem.clouds import group_labels
from stowplan_autoscaling.supply.pools import ARCH_LABEL, HOSTNAME_LABEL, OS_LABEL
from stowplan_scheduler.defaulting import default_pod
from stowplan_scheduler.names import REGION_LABEL, ZONE_LABEL
from stowplan_scheduler.quantity import QuantityError, parse_quantity
from stowplan_scheduler.resources import pod_requests

_LARGEST: Final = {"cpu": "2000", "memory": "32Ti", "nvidia.com/gpu": "1024"}
"""No cloud has a larger machine. The figure for GPUs allows for time-slicing."""
_LARGEST_ON_FARGATE: Final = {"cpu": "16", "memory": "120Gi", "nvidia.com/gpu": "0"}
_PLATFORMS: Final = {ARCH_LABEL: ("amd64", "arm64"), OS_LABEL: ("linux", "windows")}
_ZONE_SUFFIX: Final = r"(-?[a-f]|-[1-4]|-[a-z]{3}-[0-9][a-z]|-ai[0-9][a-z])"
"""What follows the region in us-east-1a, us-central1-a and eastus-1, in AWS's local zones and in Google's AI zones."""


class PossibleNodes:
    """The nodes that a provider could add to a cluster, as far as its present nodes tell."""

    def __init__(self, objects: Sequence[Manifest]) -> None:
        self._nodes = [labels_of_node(node) for node in objects if node.kind == "Node"]
        self._regions = self._values_of(REGION_LABEL)
        regions = "|".join(map(re.escape, sorted(self._regions)))
        self._zone = re.compile(f"({regions}){_ZONE_SUFFIX}")
        self._knows_zone_names = bool(regions) and all(map(self._zone.fullmatch, self._values_of(ZONE_LABEL)))

    def _values_of(self, key: str) -> set[str]:
        return {labels[key] for labels in self._nodes if labels.get(key)}

    def may_take(self, workload: Manifest) -> bool:
        """Return whether a new node could be large enough for a workload's pod, and have the labels that it needs."""
        spec = workload.pod_spec
        if not _fits(spec, _LARGEST):
            return False
        return any(
            all(any(self._may_have(key, value) for value in values) for key, values in term)
            for term in _alternatives(spec)
        )

    def _may_have(self, key: str, value: str) -> bool:
        if key == HOSTNAME_LABEL or key in group_labels():
            # A provider names its new nodes and groups itself.
            return False
        if key == ZONE_LABEL:
            return not self._knows_zone_names or bool(self._zone.fullmatch(value))
        if key == REGION_LABEL:
            return not self._regions or value in self._regions
        return key not in _PLATFORMS or value in _PLATFORMS[key] or value in self._values_of(key)


def may_get_new_node(objects: Sequence[Manifest], name: str) -> bool:
    """Return whether a provider could create a node for the workload of that name. It may for one that is not known."""
    workload = next((manifest for manifest in objects if manifest.described == name), None)
    return workload is None or PossibleNodes(objects).may_take(workload)


def fits_fargate(workload: Manifest) -> bool:
    """Return whether a workload's pod is within the largest size of Fargate."""
    return _fits(workload.pod_spec, _LARGEST_ON_FARGATE)


def _fits(spec: Mapping[str, Any], largest: Mapping[str, str]) -> bool:
    try:
        requested = pod_requests(default_pod(pod_of({}, spec)), use_status=False, pod_level=True)
    except (msgspec.ValidationError, QuantityError):
        # The template of a kind that is not simulated has not been checked.
        return True
    return all(requested.get(resource, 0) <= parse_quantity(most) for resource, most in largest.items())


def _alternatives(spec: Mapping[str, Any]) -> Iterator[list[tuple[str, list[str]]]]:
    """Yield each set of labels that would satisfy a pod, with the values that each label may have."""
    selected = [(key, [str(value)]) for key, value in at(spec, "nodeSelector").items()]
    required = at(spec, "affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution")
    for term in entries(required, "nodeSelectorTerms") or [{}]:
        rules = [rule for rule in entries(term, "matchExpressions") if rule.get("operator") == "In"]
        yield selected + [(str(rule.get("key")), list(map(str, rule.get("values") or ()))) for rule in rules]
