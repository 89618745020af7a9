"""The two names of a converted workload: the one that results store, and the real one, which people read.

Results keep "Deployment shop/web" for an Argo Rollout, in their keys and in their sentences, as every release has
stored them. Whatever shows a result to people starts from `RealNames.view` of it.
"""

from __future__ import annotations

import re
from collections.abc import Iterable, Mapping, Sequence
from typing import Any, Final, TypeVar

import msgspec

from .workload_kinds import ARGO_ROLLOUT, simulated_kind

_Result = TypeVar("_Result")
_PATH: Final = re.compile(r"(?:\b([A-Z]\w+)([ /]))?([a-z0-9-]+/[a-z0-9.-]*[a-z0-9])(?![\w/])")
"""This matches namespace/name, with its kind if it has one."""


def converted_among(objects: Iterable[tuple[str, str]]) -> tuple[str, ...]:
    """Return the field `rollouts` of a result, given the kind and namespace/name of each object as it was written.

    It lists the converted workloads. The format's first kind goes without saying.
    """
    converted = {(kind, path) for kind, path in objects if simulated_kind(kind) != kind}
    return tuple(sorted(path if kind == ARGO_ROLLOUT.name else f"{kind} {path}" for kind, path in converted))


class HasRealNames:
    """A part of a result that names objects as they were written, so that a view leaves it as it is."""

    __slots__ = ()


class RealNames:
    """The real names of the workloads that the field `rollouts` of a result lists.

    `stand_ins` has the name to show for each StatefulSet that stands for an operator's pods, by its namespace/name.
    """

    def __init__(self, entries: Sequence[str], stand_ins: Mapping[str, str] | None = None) -> None:
        self._stand_ins = stand_ins or {}
        self._real: dict[str, str] = {}
        for entry in entries:
            kind, _, path = entry.rpartition(" ")
            kind = kind or ARGO_ROLLOUT.name
            self._real[f"{simulated_kind(kind)} {path}"] = f"{kind} {path}"
        self._name = re.compile(r"\b[A-Z]\w+ [a-z0-9-]+/[a-z0-9.-]*[a-z0-9]")

    def view(self, stored: _Result) -> _Result:
        """Return a result, or a part of one, with real names. The view is for showing, and is never stored."""
        shown: _Result = self._view(stored) if self._real or self._stand_ins else stored
        return shown

    def _without_stand_in(self, found: re.Match[str]) -> str:
        kind, separator, path = found.groups()
        if path not in self._stand_ins or kind not in {None, "StatefulSet"}:
            return found[0]
        shown_kind, _, shown_path = self._stand_ins[path].partition(" ")
        return f"{shown_kind}{separator}{shown_path}" if kind else shown_path

    def _view(self, value: Any) -> Any:
        if type(value) is str:
            value = _PATH.sub(self._without_stand_in, value) if self._stand_ins else value
            return self._name.sub(lambda name: self._real.get(name[0], name[0]), value)
        if isinstance(value, msgspec.Struct) and not isinstance(value, HasRealNames):
            fields = {field: self._view(getattr(value, field)) for field in value.__struct_fields__}
            return msgspec.structs.replace(value, **fields)
        if isinstance(value, dict):
            return {self._view(key): self._view(inner) for key, inner in value.items()}
        if type(value) in {list, tuple}:
            return type(value)(map(self._view, value))
        return value
