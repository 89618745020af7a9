"""Exports that a package imports on first use (PEP 562), so that its small modules load without its large ones."""

from __future__ import annotations

from collections.abc import Callable
from importlib import import_module
from importlib.util import find_spec


def lazy_exports(package: str, names_by_module: dict[str, str]) -> Callable[[str], object]:
    """Return a package's `__getattr__`. Each key is a relative module name, with its exports separated by spaces."""
    homes = {name: module for module, names in names_by_module.items() for name in names.split()}

    def attribute(name: str) -> object:
        if name in homes:
            return getattr(import_module(homes[name], package), name)
        if name.isidentifier() and find_spec(f"{package}.{name}"):
            return import_module(f"{package}.{name}")
        raise AttributeError(f"module {package!r} has no attribute {name!r}")

    return attribute
