"""What the claims of a pod ask of its node: a place in their topology, and a free attachment of their driver.

Follows pkg/controllers/provisioning/scheduling/volumetopology.go and pkg/scheduling/volumeusage.go of Karpenter core
v1.15.0. Left out: the provisioners and topology keys that a cloud provider can declare unsupported; and
that upstream forgets the spread and affinity rules of a running pod whose claim is gone, which no simulation has.
"""

from __future__ import annotations

from collections.abc import Callable, Iterable, Mapping, Sequence
from typing import Final, NamedTuple

import numpy as np

from stowplan_autoscaling.inputs.storage.drivers import EBS, csi_name, limits_of, terms_of
from stowplan_scheduler.objects import (
    IMMEDIATE,
    CSINode,
    PersistentVolume,
    PersistentVolumeClaim,
    Pod,
    StorageClass,
    claim_keys,
)

from .instance_types import Column, Mask, TypeTable
from .labels import HOSTNAME, INSTANCE_TYPE
from .requirement import Requirement, one_of
from .requirements import EMPTY, Requirements
from .state_nodes import StateNode

Attached = frozenset[tuple[str, str]]
"""Volumes, each as its CSI driver and the key of its claim."""

Limits = Mapping[str, int]
"""How many volumes can be attached, by CSI driver. A driver that is not named has no limit."""

NOTHING: Final[Attached] = frozenset()
_UNLIMITED: Final = 2**62
_MOST_COLUMNS: Final = 1024


class Place(NamedTuple):
    """Where all volumes of a pod can be reached. What is asked of the host name stands apart, as in a shape."""

    requirements: Requirements
    host: Requirement | None


class Needs(NamedTuple):
    """What the claims of a pod ask for: any one of `places`, and room for `attached`.

    `is_valid`: the scheduler would bind the pod as its claims are, so Karpenter provisions for it.
    """

    places: tuple[Place, ...]
    attached: Attached
    is_valid: bool


class Storage:
    """Storage objects by key, as Karpenter's client reads them. Call `changed` after a change of any.

    `type_limits(pool, instance type)`: what the provider expects of nodes that have not published a CSINode yet.
    """

    def __init__(
        self,
        claims: Mapping[str, PersistentVolumeClaim] | None = None,
        volumes: Mapping[str, PersistentVolume] | None = None,
        classes: Mapping[str, StorageClass] | None = None,
        csi_nodes: Mapping[str, CSINode] | None = None,
        type_limits: Callable[[str, str], Limits] = lambda _pool, _type: {},
    ) -> None:
        self._claims = {} if claims is None else claims
        self._volumes = {} if volumes is None else volumes
        self._classes = {} if classes is None else classes
        self._csi_nodes = {} if csi_nodes is None else csi_nodes
        self._type_limits = type_limits
        self._needs: dict[tuple[str, ...], Needs] = {}
        self._columns: dict[tuple[str, TypeTable, str], Column] = {}

    def changed(self) -> None:
        """Forget what was worked out from claims, volumes and classes."""
        self._needs.clear()

    # ---- pods ------------------------------------------------------------------------------------------------------

    def needs(self, pod: Pod) -> Needs:
        """If a claim, or its volume or class, is missing, the pod is not valid, and any place will do for it."""
        keys = tuple(claim_keys(pod))
        if keys not in self._needs:
            self._needs[keys] = self._needs_of(keys)
        return self._needs[keys]

    def _needs_of(self, keys: Sequence[str]) -> Needs:
        alternatives, is_valid = [EMPTY], True
        for key in keys:
            claim = self._claims.get(key)
            own = None if claim is None else self._topology(claim)
            if claim is None or own is None:
                return Needs((Place(EMPTY, None),), self._attached(keys), is_valid=False)
            is_valid = is_valid and self._is_valid(claim)
            pairs = [(before, more) for before in alternatives for more in own or (EMPTY,)]
            # Where no two agree, upstream keeps them all, and no node satisfies any.
            agreeing = [(before, more) for before, more in pairs if before.intersects(more)]
            alternatives = [before.adding(more) for before, more in agreeing or pairs]
        places = tuple(Place(each.without((HOSTNAME,)), each.find(HOSTNAME)) for each in alternatives)
        return Needs(places, self._attached(keys), is_valid)

    def _topology(self, claim: PersistentVolumeClaim) -> list[Requirements] | None:
        """The alternatives of one claim; none if it can be reached from anywhere."""
        if claim.spec.volume_name:
            volume = self._volumes.get(claim.spec.volume_name)
            return None if volume is None else _volume_topology(volume)
        if not claim.spec.storage_class_name:
            return []
        found = self._classes.get(claim.spec.storage_class_name)
        if found is None:
            return None
        return [
            Requirements.of(one_of(each.key, *each.values) for each in term.match_label_expressions)
            for term in found.allowed_topologies
            if term.match_label_expressions
        ]

    def _is_valid(self, claim: PersistentVolumeClaim) -> bool:
        """Of a claim whose volume or class is there."""
        if claim.metadata.deletion_timestamp or claim.status.phase == "Lost":
            return False
        if claim.spec.volume_name:
            is_going = self._volumes[claim.spec.volume_name].metadata.deletion_timestamp
            return not is_going and claim.is_bound
        name = claim.spec.storage_class_name
        return bool(name and self._classes[name].volume_binding_mode != IMMEDIATE)

    def _attached(self, keys: Iterable[str]) -> Attached:
        claims = ((key, self._claims.get(key)) for key in keys)
        return frozenset((driver, key) for key, claim in claims if claim and (driver := self._driver(claim)))

    def _driver(self, claim: PersistentVolumeClaim) -> str:
        if not claim.spec.volume_name:
            found = self._classes.get(claim.spec.storage_class_name or "")
            return "" if found is None else csi_name(found.provisioner)
        volume = self._volumes.get(claim.spec.volume_name)
        if volume is None:
            return ""
        if volume.spec.csi is not None:
            return volume.spec.csi.driver
        # Of the in-tree volumes Karpenter counts only this kind.
        return "" if volume.spec.aws_elastic_block_store is None else EBS

    # ---- nodes -----------------------------------------------------------------------------------------------------

    def attached_to(self, node: StateNode) -> Attached:
        """The volumes of the pods on a node."""
        pods = [known.pod for known in node.bound.values() if known.shape.has_volumes]
        return self._attached(key for pod in pods for key in claim_keys(pod)) if pods else NOTHING

    def limits(self, node: StateNode) -> Limits:
        """What the node's CSINode says; for other drivers, what is expected of its type."""
        kind = node.labels.get(INSTANCE_TYPE)
        expected = self._type_limits(node.pool, kind) if node.pool and kind else {}
        published = None if node.node is None else self._csi_nodes.get(node.node.metadata.name)
        if published is None:
            return expected
        return {driver: most for driver, most in {**expected, **limits_of(published)}.items() if most is not None}

    def types_for(self, pool: str, table: TypeTable, attached: Attached) -> Mask:
        """The types of a pool that can attach all these volumes."""
        mask: Mask = np.ones(len(table), dtype=np.bool_)
        for driver, count in _counts(attached).items():
            column = self._columns.get((pool, table, driver))
            if column is None:
                if len(self._columns) > _MOST_COLUMNS:
                    self._columns.clear()
                limits = [self._type_limits(pool, item.name).get(driver, _UNLIMITED) for item in table.types]
                column = self._columns[pool, table, driver] = np.array(limits, dtype=np.int64)
            mask &= column >= count
        return mask


def exceeds(attached: Attached, limits: Limits) -> bool:
    """Whether there are more volumes of a driver than its limit."""
    return any(count > limits.get(driver, _UNLIMITED) for driver, count in _counts(attached).items())


def _counts(attached: Attached) -> dict[str, int]:
    counts: dict[str, int] = {}
    for driver, _ in attached:
        counts[driver] = counts.get(driver, 0) + 1
    return counts


def _volume_topology(volume: PersistentVolume) -> list[Requirements]:
    """Karpenter ignores the host name of a local or hostPath volume: it expects the pod to get another volume."""
    spec = volume.spec
    ignored = () if spec.local is None and spec.host_path is None else (HOSTNAME,)
    return [
        Requirements.of_expressions(term.match_expressions).without(ignored)
        for term in terms_of(volume)
        if term.match_expressions
    ]
