"""Define what a lack of evidence holds back. `evidence.py` decides it, and sizing and the search obey it."""

from __future__ import annotations

import sys
from collections.abc import Mapping
from types import MappingProxyType
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.clauses import capitalized

from .settings import Amount

NOT_USUAL: Final = "not-usual"
"""The code for a peak that no request is raised for. It is named even beside a repair for a lower level."""


class Hold(NamedTuple):
    """A reason against advice, as a code and as a clause. A request may still fall to `amount`."""

    code: str
    reason: str
    amount: int = sys.maxsize


class Holds(NamedTuple):
    """The holds of one workload. `cuts` are by container and resource, and `raises` by container.

    `before_harm` has the amounts from before a cut that harm followed. A repair restores at least those.
    `unproven` has the resources of which only a part of the usage is evidence for a raise.
    """

    cuts: Mapping[tuple[str, str], Hold] = MappingProxyType({})
    raises: Mapping[str, Hold] = MappingProxyType({})
    hpa: Hold | None = None
    before_harm: Mapping[tuple[str, str], Amount] = MappingProxyType({})
    unproven: Mapping[tuple[str, str], Hold] = MappingProxyType({})


def joined(*reasons: str) -> str:
    """Return several reasons as one. It begins as a clause, to follow a name, and the others are sentences."""
    first, *others = [reason for reason in reasons if reason] or [""]
    return ". ".join([first, *map(capitalized, others)])
