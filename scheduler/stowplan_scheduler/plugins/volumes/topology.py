"""Which nodes can reach a volume, and how to ask about thousands of nodes at the price of a few.

Follows CheckNodeAffinity of staging/src/k8s.io/component-helpers/storage/volume and MatchTopologySelectorTerms of
pkg/apis/core/v1/helper of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from functools import lru_cache
from typing import Any, Final

import numpy as np
from numpy.typing import NDArray

from stowplan_scheduler.cache.node_table import ABSENT, Int64s
from stowplan_scheduler.cache.node_view import NodeView
from stowplan_scheduler.objects import Node, NodeSelector, PersistentVolume, StorageClass
from stowplan_scheduler.selectors import GREATER_THAN, IN, LESS_THAN, Requirement, compile_node_selector

ZONE: Final = "topology.kubernetes.io/zone"
REGION: Final = "topology.kubernetes.io/region"
BETA_ZONE: Final = "failure-domain.beta.kubernetes.io/zone"
BETA_REGION: Final = "failure-domain.beta.kubernetes.io/region"
ZONE_SEPARATOR: Final = "__"
"""Between the zones in the label of a volume that is in several."""

Terms = tuple[tuple[Requirement, ...], ...]
"""A node matches if its labels satisfy all requirements of one term."""

ANYWHERE: Final[Terms] = ((),)


def volume_terms(volume: PersistentVolume) -> Terms:
    """The node affinity of a volume."""
    affinity = volume.spec.node_affinity
    return ANYWHERE if affinity is None or affinity.required is None else _compiled(affinity.required)


@lru_cache(maxsize=1 << 14)
def _compiled(selector: NodeSelector) -> Terms:
    """Upstream asks about a node without a name, so `matchFields` always hold."""
    return tuple(term.labels for term in compile_node_selector(selector) if not term.errors)


def class_terms(storage_class: StorageClass) -> Terms:
    """The allowedTopologies of a class."""
    if not storage_class.allowed_topologies:
        return ANYWHERE
    return tuple(
        tuple(Requirement(each.key, IN, each.values) for each in term.match_label_expressions)
        for term in storage_class.allowed_topologies
        if term.match_label_expressions
    )


def matches(terms: Terms, labels: Mapping[str, str]) -> bool:
    """Whether a node with these labels satisfies one of the terms."""
    return any(all(requirement.matches(labels) for requirement in term) for term in terms)


def reaches(volume: PersistentVolume, labels: Mapping[str, str]) -> bool:
    """Whether a node with these labels satisfies the volume's node affinity."""
    return matches(volume_terms(volume), labels)


def allows(storage_class: StorageClass, labels: Mapping[str, str]) -> bool:
    """Whether the class provisions volumes for a node with these labels."""
    return matches(class_terms(storage_class), labels)


class NodeClasses:
    """Nodes that some requirements cannot tell apart get one answer: with zonal volumes, one for each zone."""

    __slots__ = ("_compared", "_named")

    def __init__(self) -> None:
        """All nodes are alike so far."""
        self._named: dict[str, set[str]] = {}
        """Label keys that matter, with the values that requirements name."""
        self._compared: set[str] = set()
        """Keys of which every value matters."""

    def add(self, terms: Iterable[Iterable[Requirement]]) -> None:
        """Tell apart the nodes that these terms may tell apart."""
        for term in terms:
            for key, operator, values in term:
                self._named.setdefault(key, set()).update(values)
                if operator in {GREATER_THAN, LESS_THAN}:
                    self._compared.add(key)

    def ask(self, view: NodeView, question: Callable[[Node], int], more: Sequence[NDArray[Any]] = ()) -> Int64s:
        """The answer for each row. `more`: columns of small numbers that also tell nodes apart."""
        if view.size == 1:
            return np.array([question(node_at(view, 0))], np.int64)
        classes = np.zeros(view.size, np.int64)
        first = np.zeros(min(view.size, 1), np.intp)
        for column in (*(self._column(view, key) for key in self._named), *more) if view.size else ():
            combined = classes * (int(column.max()) + 1) + column
            _, first, classes = np.unique(combined, return_index=True, return_inverse=True)
        return np.array([question(node_at(view, index)) for index in first.tolist()], np.int64)[classes]

    def _column(self, view: NodeView, key: str) -> NDArray[Any]:
        codes = view.labels(key)
        if key in self._compared:
            return codes
        known = view.table.labels(key).interned.codes
        merged = np.full(len(known), len(known), np.int64)
        kept = [ABSENT, *(known[text] for text in self._named[key] if text in known)]
        merged[kept] = kept
        return merged[codes]


def node_at(view: NodeView, index: int) -> Node:
    """The node of an element of the view."""
    return view.info(index).node or Node()
