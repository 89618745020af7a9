"""Choose workloads by namespace, or by namespace and name, as --only and --skip do."""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Final

from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.keys import Key

from .errors import near

NODE_PREFIX: Final = "node/"
POD_PREFIX: Final = "pod/"


def named(prefix: str, names: Iterable[str]) -> list[str]:
    """Return the names that begin with a prefix, such as "node/", without it."""
    return [name.removeprefix(prefix) for name in names if name.startswith(prefix)]


def is_selected(key: Key, names: Collection[str]) -> bool:
    """Return whether one of the names is the object's namespace, or its namespace/name."""
    return key.namespace in names or key.path in names


def check_selection(option: str, names: Iterable[str], workloads: Iterable[Key]) -> None:
    """Raise InputError, with the nearest match, for a name that selects none of the workloads."""
    known = {name for key in workloads for name in (key.namespace, key.path)}
    for name in names:
        if name not in known:
            message = f"{shown(name)} is no namespace or namespace/name of a workload"
            raise InputError(option, "", "", message + near(name, sorted(known)))
