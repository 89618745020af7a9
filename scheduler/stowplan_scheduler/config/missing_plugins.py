"""What to tell a user whose configuration names a plugin that is not installed."""

from __future__ import annotations

from collections.abc import Iterable, Sequence
from difflib import get_close_matches
from typing import Final

ENTRY_POINT_GROUP: Final = "stowplan.plugins"

_TYPO: Final = 0.9
"""How alike two names must be. Plugins of scheduler-plugins come up to 0.8: NodeResourcesAllocatable is no typo."""


def advice_for(missing: Sequence[str], known: Iterable[str]) -> str:
    """The plugin that was probably meant, or how to add the missing ones."""
    by_lower_case = {name.lower(): name for name in known}
    meant = get_close_matches(missing[0].lower(), by_lower_case, n=1, cutoff=_TYPO)
    if meant:
        return f"did you mean {by_lower_case[meant[0]]}?"
    it = "it" if len(missing) == 1 else "them"
    return (
        f"Stowplan does not include {', '.join(missing)}: remove {it}, or install a Python package that registers {it} "
        f"in the entry-point group {ENTRY_POINT_GROUP}"
    )
