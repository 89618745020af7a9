"""Reads what a cluster looks like: manifests, dumps of kubectl, OpenB lists.

`load_cluster` is the door. It only reads files; whatever is wrong with them becomes an InputError of one line.
"""

from __future__ import annotations

from .errors import InputError

__all__ = ["InputError"]
