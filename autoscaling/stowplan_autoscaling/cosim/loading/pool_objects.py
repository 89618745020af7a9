"""The objects that describe node pools: NodePool (Karpenter's and Stowplan's), NodeClaim, node classes and others.

They never reach the virtual cluster, so they are kept apart from the other objects.
"""

from __future__ import annotations

import re
from collections.abc import Container, Iterable, Iterator, Mapping
from copy import deepcopy
from typing import TYPE_CHECKING, Any, Final, TypeVar

from pydantic import BaseModel, ValidationError

from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.errors import FieldError
from stowplan_autoscaling.inputs.spec.errors import field_error

from .schema.kinds import Role, kind_of

if TYPE_CHECKING:
    from .manifests import Manifest

POOL: Final = "NodePool"
CLAIM: Final = "NodeClaim"
KARPENTER: Final = "karpenter.sh"
STOWPLAN: Final = "stowplan.io"

_INLINE: Final = re.compile(r"spec\.\w+\.objects\[\d+\]")
_Model = TypeVar("_Model", bound=BaseModel)
_Path = tuple[int | str, ...]


def is_pool_kind(kind: str, api_version: str) -> bool:
    """Whether objects of this kind describe node pools. Every Karpenter provider has a node class of its own."""
    row = kind_of(kind, api_version)
    return kind.endswith("NodeClass") or (
        row is not None and row.role is Role.POOL and row.group == api_version.rpartition("/")[0]
    )


def group_of(manifest: Manifest) -> str:
    """Its API group."""
    return manifest.api_version.rpartition("/")[0]


def only_advises(value: Mapping[str, Any]) -> bool:
    """Return whether an object is a NodePool in mode Recommend, which often has the name of Karpenter's."""
    spec = value.get("spec") or {}
    if value.get("kind") != POOL or not str(value.get("apiVersion")).startswith(f"{STOWPLAN}/"):
        return False
    return isinstance(spec, dict) and (
        spec.get("mode") == "Recommend" or not (spec.get("mode") or spec.get("machines"))
    )


class PoolObjects:
    """Those of a simulation. Of two with the same kind and name, a manifest replaces a dumped object, and an object
    in the simulation itself replaces one from a file.
    """

    def __init__(self) -> None:
        self._objects: dict[str, Manifest] = {}
        self._before: dict[str, Manifest] = {}
        self.deleted_pools: list[Manifest] = []
        """The NodePools of Karpenter that a candidate deletes. Their nodes are still to be drained."""

    def add(self, manifest: Manifest) -> None:
        """Takes one. Raises InputError."""
        known = self._objects.setdefault(_key(manifest), manifest)
        is_equal = _rank(known) == _rank(manifest)
        if known.value == manifest.value or (is_equal and known.is_copy_of(manifest)):
            return
        if is_equal:
            message = f"occurs twice, first in {known.place}: names must be unique"
            raise manifest.error("metadata.name", message)
        old, new = sorted((known, manifest), key=_rank)
        self._objects[_key(new)] = new
        self._before[_key(new)] = min(self._before.get(_key(new), old), old, key=_rank)

    def apply(self, objects: Iterable[Manifest]) -> list[Manifest]:
        """Takes a candidate's new and changed objects, and returns those of other kinds."""
        others = []
        for manifest in objects:
            if not is_pool_kind(manifest.kind, manifest.api_version):
                others.append(manifest)
            elif manifest.value != (known := self._objects.setdefault(_key(manifest), manifest)).value:
                self._before.setdefault(_key(manifest), known)
                self._objects[_key(manifest)] = manifest
        return others

    def remove(self, names: Container[str]) -> None:
        """Remove the objects that a candidate deletes, by `Manifest.described`."""
        self.deleted_pools += [pool for pool in self.of(POOL, KARPENTER) if pool.described in names]
        self._objects = {key: each for key, each in self._objects.items() if key not in names}

    @property
    def all(self) -> tuple[Manifest, ...]:
        """In the order in which they were read. Advising pools come first, so that others win a lookup by name."""
        return tuple(sorted(self._objects.values(), key=lambda manifest: not only_advises(manifest.value)))

    @property
    def has_karpenter(self) -> bool:
        """Whether there is a NodePool of Karpenter, or was one before the change."""
        return bool(self.of(POOL, KARPENTER) or self.deleted_pools)

    def of(self, kind: str, group: str) -> list[Manifest]:
        """Those of a kind."""
        return [each for each in self._objects.values() if each.kind == kind and group_of(each) == group]

    def before(self, manifest: Manifest) -> Manifest:
        """The object before it was replaced or patched: what dumped nodes were made from."""
        return self._before.get(_key(manifest), manifest)

    def is_from_cluster(self, manifest: Manifest) -> bool:
        """Whether an API server has accepted it as it is; such an object never fails a run."""
        return manifest.dumped and _key(manifest) not in self._before

    def spec_of(self, manifest: Manifest, model: type[_Model], warnings: list[str], value: Any = None) -> _Model:
        """Its spec, or `value` in the place of that. Raises FieldError.

        A cluster may be newer than this program, so unknown fields of a dumped object are only a warning.
        """
        value = without_nulls(manifest.value).get("spec", {}) if value is None else value
        try:
            return model.model_validate(value)
        except ValidationError as error:
            dumped = self.before(manifest)
            unknown = [each["loc"] for each in error.errors() if each["type"] == "extra_forbidden"]
            unknown = [path for path in unknown if dumped.dumped and _has(dumped.value.get("spec"), path)]
            if not unknown:
                found = field_error(error, model)
                raise FieldError(f"spec.{found.field}".rstrip("."), found.message) from None
        value = deepcopy(value)
        for *steps, last in unknown:
            *_, parent = _walk(value, steps)
            del parent[last]
        names = ", ".join(sorted({str(path[-1]) for path in unknown}))
        warnings.append(f"{manifest.described}: unknown fields are not simulated: {names}")
        return self.spec_of(manifest, model, warnings, value)


def _key(manifest: Manifest) -> str:
    """A pool that the operator runs or advises on may have the name of Karpenter's, and does not replace it."""
    return f"{STOWPLAN} {manifest.described}" if is_operated(manifest) else manifest.described


def is_operated(manifest: Manifest) -> bool:
    """Return whether an object is a pool that the operator runs or advises on, and not only one of a simulation."""
    spec = manifest.value.get("spec")
    has_mode = group_of(manifest) == STOWPLAN and isinstance(spec, dict) and "mode" in spec
    return has_mode or only_advises(manifest.value)


def _rank(manifest: Manifest) -> tuple[bool, bool, bool]:
    """The higher one stays. Of two dumped pools of one name, Karpenter's has the nodes."""
    return not manifest.dumped, bool(_INLINE.search(manifest.place)), group_of(manifest) != STOWPLAN


def _walk(value: Any, path: Iterable[int | str]) -> Iterator[Any]:
    yield value
    for step in path:
        value = value[step]
        yield value


def _has(value: Any, path: _Path) -> bool:
    try:
        return bool(list(_walk(value, path)))
    except (KeyError, IndexError, TypeError):
        return False
