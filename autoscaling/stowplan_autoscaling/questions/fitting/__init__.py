"""This package turns a snapshot and its history into a Simulation directory, without a network or a clock.

Whatever is measured from recorded series belongs here, and as the first stage it imports no other.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from stowplan_autoscaling.base.lazy import lazy_exports

if TYPE_CHECKING:
    from .change import Change
    from .directory import claim_directory, write_directory
    from .history import History, Series, Signal
    from .settings import Settings
    from .simulation import fit
    from .snapshot import read_objects
else:
    __getattr__ = lazy_exports(
        __name__,
        {
            ".change": "Change",
            ".directory": "claim_directory write_directory",
            ".history": "History Series Signal",
            ".settings": "Settings",
            ".simulation": "fit",
            ".snapshot": "read_objects",
        },
    )

__all__ = [
    "Change",
    "History",
    "Series",
    "Settings",
    "Signal",
    "claim_directory",
    "fit",
    "read_objects",
    "write_directory",
]
