"""The topology of volumes and classes in terms of topology.kubernetes.io/zone, the label that new nodes have.

A CSI driver labels each node with a zone key of its own (topology.ebs.csi.aws.com/zone, topology.gke.io/zone) and
writes this key into its volumes. No driver runs on a simulated node, so the keys are translated instead.
"""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from typing import Final, TypeVar

from msgspec.structs import replace

from stowplan_scheduler.names import BETA_REGION_LABEL, REGION_LABEL, ZONE_LABEL
from stowplan_scheduler.objects import (
    Node,
    NodeSelector,
    NodeSelectorRequirement,
    PersistentVolume,
    StorageClass,
    TopologySelectorLabelRequirement,
    VolumeNodeAffinity,
)

from .drivers import terms_of

_Expression = TypeVar("_Expression", NodeSelectorRequirement, TopologySelectorLabelRequirement)
_REGIONS: Final = (REGION_LABEL, BETA_REGION_LABEL)


class ZoneKeys:
    """Translates by what the given nodes show; a zone that none of them is in keeps its name."""

    def __init__(self, nodes: Iterable[Node]) -> None:
        self._labels = [node.metadata.labels for node in nodes]
        self._regions = {labels[key] for labels in self._labels for key in _REGIONS if key in labels}
        self._zones: dict[str, dict[str, set[str]] | None] = {}

    def volume(self, volume: PersistentVolume) -> PersistentVolume:
        """The volume with its node affinity translated, and without a label that names the cluster's own region."""
        meta = volume.metadata
        labels = {key: value for key, value in meta.labels.items() if not self._is_own_region(key, (value,))}
        terms = tuple(replace(term, match_expressions=self._all(term.match_expressions)) for term in terms_of(volume))
        affinity = volume.spec.node_affinity
        if terms:
            # An empty term would match no node, but what was dropped from it holds for all.
            is_open = any(not term.match_expressions and not term.match_fields for term in terms)
            affinity = None if is_open else VolumeNodeAffinity(required=NodeSelector(node_selector_terms=terms))
        return replace(volume, metadata=replace(meta, labels=labels), spec=replace(volume.spec, node_affinity=affinity))

    def storage_class(self, given: StorageClass) -> StorageClass:
        """The class with its allowed topologies translated."""
        terms = tuple(
            replace(term, match_label_expressions=self._all(term.match_label_expressions))
            for term in given.allowed_topologies
        )
        return replace(given, allowed_topologies=terms if all(term.match_label_expressions for term in terms) else ())

    def _all(self, expressions: Sequence[_Expression]) -> tuple[_Expression, ...]:
        found: list[_Expression] = []
        for each in expressions:
            is_in = getattr(each, "operator", "In") == "In"
            zones = self._zones_of(each.key) if is_in else None
            # Azure writes an empty zone for a disk that is in none.
            if (is_in and self._is_own_region(each.key, each.values)) or (zones is not None and each.values == ("",)):
                continue
            if zones is None:
                found.append(each)
                continue
            values = sorted({zone for value in each.values for zone in zones.get(value, (value,))})
            found.append(replace(each, key=ZONE_LABEL, values=tuple(values)))
        return tuple(found)

    def _is_own_region(self, key: str, values: Sequence[str]) -> bool:
        """A cluster is in one region, and new nodes need not have the label."""
        return key in _REGIONS and self._regions.issubset(values)

    def _zones_of(self, key: str) -> dict[str, set[str]] | None:
        """The standard zones of the nodes by their value of a zone key. None: it is no zone key, or their only one."""
        if key == ZONE_LABEL or not key.endswith("/zone"):
            return None
        if key not in self._zones:
            nodes = [labels for labels in self._labels if key in labels]
            zones: dict[str, set[str]] = {}
            for labels in nodes:
                zones.setdefault(labels[key], set()).add(labels.get(ZONE_LABEL, ""))
            self._zones[key] = zones if all(ZONE_LABEL in labels for labels in nodes) else None
        return self._zones[key]
