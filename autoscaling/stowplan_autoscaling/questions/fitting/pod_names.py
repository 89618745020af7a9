"""Find the owners of pods from their names and the snapshot, for a history without kube_pod_owner.

Prometheus then groups pods by the stem of their names: web-5d8f7c-x7k2q has the stem web-5d8f7c, and db-0 has db.
"""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Collection, Sequence
from dataclasses import replace
from typing import Final

import numpy as np

from stowplan_autoscaling.cosim.loading.dumps.workers import WORKER
from stowplan_autoscaling.inputs.keys import POD_OWNERS, Key

from .history import History, Series, Signal
from .snapshot import Object, Owners, controller_key, key_of, owner_key

UNOWNED: Final = "Pods"
"""The `owner_kind` of a series whose `owner_name` is a stem."""
STEMS: Final = ("(.+)", "(.+)-[a-z0-9]{1,5}", "(.{57}[^-])[a-z0-9]{5}")
"""The last pattern that matches a pod's name gives its stem. A generated name keeps 58 characters of its prefix."""

_LONGEST_PREFIX: Final = 58
_TEMPLATE_HASH: Final = re.compile(r"[bcdfghjklmnpqrstvwxz2456789]{5,10}")


def lacks_owners(found: Sequence[Series]) -> bool:
    """Return whether any series has a stem in place of an owner."""
    return any(series.label("owner_kind") == UNOWNED for series in found)


def with_owners(objects: Sequence[Object], history: History) -> History:
    """Return the history with the owners of long-running pods. The others keep their stems, and are not replayed."""
    history = _with_workers_apart(objects, history)
    if not lacks_owners(history.of(Signal.CPU)):
        return history
    names = PodNames(objects, history)
    signals = {signal: names.owned(found, POD_OWNERS) for signal, found in history.signals.items()}
    first_pods = signals.get(Signal.FIRST_PODS, [])
    signals[Signal.FIRST_PODS] = [series for series in first_pods if series.label("owner_kind") == "ReplicaSet"]
    return names.with_replica_sets(replace(history, signals=signals))


def _with_workers_apart(objects: Sequence[Object], history: History) -> History:
    """Return the history in which the workers of a Deployment or a pod have a controller of their own.

    A history has no labels. So pods are workers if the snapshot shows one, or if their Deployment also has ReplicaSets.
    """
    owners = (controller_key(value) for value in objects if value["kind"] == "Pod")
    groups = {(owner.namespace, owner.name) for owner in owners if owner is not None and owner.kind == WORKER}
    recorded = set(map(owner_key, history.of(Signal.CPU)))
    if direct := {owner for owner in recorded if owner.kind == "Deployment"}:
        top = Owners(objects, history).top
        groups |= {(owner.namespace, owner.name) for owner in direct & set(map(top, recorded - direct))}

    def moved(series: Series) -> Series:
        owner = owner_key(series)
        is_apart = owner.kind in {"Deployment", "Pod"} and (owner.namespace, owner.name) in groups
        return series._replace(labels={**series.labels, "owner_kind": WORKER}) if is_apart else series

    if not groups:
        return history
    kept = (Signal.REPLICASET_OWNERS, Signal.JOB_OWNERS)
    signals = {
        signal: found if signal in kept else list(map(moved, found)) for signal, found in history.signals.items()
    }
    return replace(history, signals=signals)


class PodNames:
    """The controllers of a snapshot by the stems of their pods. A stem that two workloads share belongs to neither."""

    def __init__(self, objects: Sequence[Object], history: History) -> None:
        self._owners = Owners(objects, history)
        self._present = {key_of(value) for value in objects}
        self._deployments: dict[Key, str] = {}
        self._controllers: dict[Key, set[Key]] = defaultdict(set)
        for value in objects:
            key = key_of(value)
            if key.kind == "Pod":
                self._controllers[_stem(key.namespace, key.name)].add(controller_key(value) or key)
            elif key.kind in {*POD_OWNERS, "Job"}:
                prefix = f"{key.name}-"[:_LONGEST_PREFIX]
                self._controllers[_stem(key.namespace, f"{prefix}xxxxx")].add(key)

    def owned(self, found: Sequence[Series], kinds: Collection[str] | None = None) -> list[Series]:
        """Return the series with a controller in place of each stem that has one of these kinds, or of any kind."""
        result = []
        for series in found:
            owner = self._controller(owner_key(series)) if series.label("owner_kind") == UNOWNED else None
            labels = series.labels
            if owner is not None and (kinds is None or owner.kind in kinds):
                labels = {**labels, "owner_kind": owner.kind, "owner_name": owner.name}
            result.append(series._replace(labels=labels))
        return result

    def with_replica_sets(self, history: History) -> History:
        """Return the history with the Deployments of the ReplicaSets that `owned` knew only by their names."""
        found = list(history.of(Signal.REPLICASET_OWNERS))
        for key, name in self._deployments.items():
            labels = {
                "namespace": key.namespace,
                "replicaset": key.name,
                "owner_kind": "Deployment",
                "owner_name": name,
            }
            found.append(Series(labels, np.array([float(history.end)]), np.ones(1)))
        return replace(history, signals={**history.signals, Signal.REPLICASET_OWNERS: found})

    def _controller(self, stem: Key) -> Key | None:
        replica_set, job = (Key(kind, stem.namespace, stem.name) for kind in ("ReplicaSet", "Job"))
        controllers = self._controllers.get(stem, set())
        if controllers - {replica_set}:
            return min(controllers) if len({self._owners.top(key) for key in controllers}) == 1 else None
        for key in (replica_set, job):
            if key in self._present or self._owners.top(key) != key:
                return key
        name, _, suffix = stem.name.rpartition("-")
        is_hash = len(stem.name) == _LONGEST_PREFIX or _TEMPLATE_HASH.fullmatch(suffix)
        if is_hash and Key("Deployment", stem.namespace, name) in self._present:
            self._deployments[replica_set] = name
            return replica_set
        return None


def _stem(namespace: str, pod: str) -> Key:
    matches = (re.fullmatch(pattern, pod) for pattern in reversed(STEMS))
    return Key(UNOWNED, namespace, next((found[1] for found in matches if found), pod))
