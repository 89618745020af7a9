"""The one form of a change, whoever proposes it: an object before and after."""

from __future__ import annotations

import re
from typing import Any, Final, NamedTuple

from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.inputs.keys import Key

Object = dict[str, Any]

_HASH: Final = re.compile(r"-[2456789bcdfghkmt]{10}$")


def written_key(value: Object) -> Key:
    """Return the kind, namespace and name of an object, without any default."""
    namespace, name = (str(at(value, "metadata").get(part) or "") for part in ("namespace", "name"))
    return Key(value["kind"], namespace, name)


def without_hash(name: str) -> str:
    """Return a name without the suffix that Kustomize's generators add."""
    return _HASH.sub("", name)


class Identity(NamedTuple):
    """What makes two manifests versions of one object."""

    group: str
    kind: str
    namespace: str
    name: str

    @classmethod
    def of(cls, value: Object) -> Identity:
        """Return the identity of an object."""
        group = str(value.get("apiVersion") or "").rpartition("/")[0]
        namespace, name = (str(at(value, "metadata").get(part) or "") for part in ("namespace", "name"))
        if value["kind"] in {"ConfigMap", "Secret"}:
            name = without_hash(name)
        return cls(group, value["kind"], namespace or "default", name)


class ObjectEdit(NamedTuple):
    """An object before and after the change, as the user wrote it. One side is None if it is added or deleted.

    `source` is the file, the option or the advice that the edit comes from.
    """

    source: str
    old: Object | None
    new: Object | None

    @property
    def latest(self) -> Object:
        """Return the new version, or the old one of a deleted object."""
        return self.new or self.old or {}

    @property
    def target(self) -> Key:
        """Return the object's real kind, namespace and name."""
        return written_key(self.latest)

    @property
    def old_name(self) -> str:
        """Return the former name of a renamed object, and "" for any other."""
        if self.old is None or self.new is None or Identity.of(self.old) == Identity.of(self.new):
            return ""
        return Identity.of(self.old).name
