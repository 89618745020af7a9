"""Take back the advice that makes the loss of a node or a zone worse."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple

from .finalists import Subject
from .settings import Setting


class Loss(NamedTuple):
    """A drill, such as "zone eu-west-1a", and the workloads that the advice leaves worse off in it."""

    drill: str
    workloads: tuple[str, ...]


Rehearse = Callable[[Mapping[str, Any], Callable[[], bool]], Sequence[Loss] | None]
"""A function that drills the candidate `tuned` of a Simulation. It returns None if its second argument stopped it."""


def with_more_reserve(subject: Subject, setting: Setting) -> Setting:
    """Return the next safer setting: half of the cut in minReplicas, none of it, and then no searched setting."""
    today = subject.workload.today.minimum
    for minimum in ((subject.workload.fewest + today + 1) // 2, today):
        if setting.minimum < minimum:
            return setting._replace(minimum=minimum)
    return subject.fallback
