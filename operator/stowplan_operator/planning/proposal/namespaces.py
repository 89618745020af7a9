"""Give a namespace to manifests that have none, as those of `helm template` usually do."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterable, Sequence

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.schema.kinds import Role, kind_of
from stowplan_autoscaling.inputs.decode import KINDS
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.fitting.snapshot import Object, dig, key_of

from .manifest_files import Files


def _lacks_namespace(value: Object) -> bool:
    """Return whether the object is of a simulated, namespaced kind and names no namespace."""
    row = kind_of(value["kind"], str(value["apiVersion"]))
    if row is None or not dig(value, "metadata", "name") or dig(value, "metadata", "namespace"):
        return False
    if row.kind in KINDS:
        return KINDS[row.kind].namespaced
    return row.role is Role.CLUSTER or row.kind in {"CapacityBuffer", "PodTemplate", "ServiceAccount"}


def _move(value: Object, namespace: str) -> None:
    # A YAML anchor may share the metadata with the pod template.
    value["metadata"] = {**value["metadata"], "namespace": namespace}


def set_namespace(files: Files, namespace: str) -> bool:
    """Set the namespace where it is missing, in place, and return whether it was missing anywhere."""
    bare = [value for objects in files.values() for value in objects if _lacks_namespace(value)]
    for value in bare:
        _move(value, namespace)
    return bool(bare)


class Namespaces:
    """Finds missing namespaces by the names of the cluster's objects.

    `deployed` are the manifests that the cluster should have. A new object says nothing about its namespace, since a
    namesake in the cluster belongs to someone else. `patched` are the objects of the cluster that the same change
    patches, and count as deployed.
    """

    def __init__(self, cluster: Sequence[Object], deployed: Files, patched: Iterable[Object] = ()) -> None:
        self._live: dict[tuple[str, str], set[str]] = defaultdict(set)
        for each in cluster:
            self._live[_name(each)].add(key_of(each).namespace)
        bare = [each for objects in deployed.values() for each in objects if _lacks_namespace(each)]
        self._deployed = {name: self._live[name] for name in map(_name, bare) if name in self._live}
        targets: dict[tuple[str, str], set[str]] = defaultdict(set)
        for each in patched:
            if namespace := dig(each, "metadata", "namespace"):
                targets[_name(each)].add(namespace)
        self._deployed = targets | self._deployed

    def resolve(self, files: Files, needed: Iterable[Object]) -> set[str]:
        """Set the namespaces in place, and return them. Raises InputError if that of a `needed` object is ambiguous."""
        wanted = set(map(id, needed))
        chosen = set()
        of_all = self._shared_by(self._deployed)
        for source, objects in files.items():
            bare = list(filter(_lacks_namespace, objects))
            of_file = self._shared_by(map(_name, bare))
            for each in bare:
                options = self._options(_name(each), of_file, of_all)
                if len(options) == 1:
                    _move(each, *options)
                    chosen |= options
                elif id(each) in wanted:
                    message = f"must be set: it could be any of {some_of(sorted(options))}; pass {Term.NAMESPACE}"
                    raise InputError(source, " ".join(_name(each)), "metadata.namespace", message)
        return chosen

    def _shared_by(self, names: Iterable[tuple[str, str]]) -> set[str]:
        """Return the namespaces that have all of these deployed objects, or else those that have any."""
        found = [self._deployed[name] for name in names if name in self._deployed]
        return (set.intersection(*found) or set.union(*found)) if found else set()

    def _options(self, name: tuple[str, str], of_file: set[str], of_all: set[str]) -> set[str]:
        if name not in self._deployed:
            return of_file & of_all or of_file or of_all or {"default", *self._live.get(name, ())}
        options = self._deployed[name] & of_file & of_all
        # That is where kubectl would apply it.
        return {"default"} if "default" in options else options


def _name(value: Object) -> tuple[str, str]:
    key = key_of(value)
    return key.kind, key.name
