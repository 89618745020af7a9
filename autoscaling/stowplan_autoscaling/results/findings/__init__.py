"""Findings as data: how one is made, worded, ranked, and merged over seeds. `codes.py` lists all that exist."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterable, Sequence
from typing import Final, TypeVar, cast

from msgspec.structs import replace

from stowplan_autoscaling.results.levels import rounded
from stowplan_autoscaling.results.report import Finding, FindingCost

from .codes import CODES
from .symptoms import CODES as _OF_SNAPSHOTS
from .wording import render

cast("dict[str, object]", CODES).update(_OF_SNAPSHOTS)

_Found = TypeVar("_Found", bound=Finding)

_FREE: Final = FindingCost()
_ORDER: Final = {code: place for place, code in enumerate(CODES)}
_MOST_PER_CODE: Final = 2
_HARMFUL: Final = frozenset({"oom-killed", "recorded-throttling", "recorded-evictions", "pods-killed", "pods-evicted"})
"""Harm that has no figure in a finding's cost."""
_BROKEN: Final = frozenset(
    {
        "broken-in-snapshot",
        "hpa-target-missing",
        "hpa-failing",
        "hpa-at-max",
        "jobs-failed",
        "recorded-oom-kills",
        "setting-without-effect",
    }
)


def finding(
    code: str, objects: Iterable[str], cost: FindingCost = _FREE, *, cause: str = "", **evidence: float | str
) -> Finding:
    """A finding with its sentences. Raises KeyError for an unknown code or cause, or for missing evidence."""
    numbers = {name: rounded(value) for name, value in evidence.items() if isinstance(value, float)}
    cost = replace(
        cost,
        outage_seconds=rounded(cost.outage_seconds),
        unserved=float(round(cost.unserved)),
        waiting_seconds=rounded(cost.waiting_seconds),
        monthly=round(cost.monthly, 2),
    )
    return merged(
        [Finding(code=code, cause=cause, objects=tuple(objects), evidence={**evidence, **numbers}, cost=cost)]
    )


def merged(same: Sequence[Finding]) -> Finding:
    """Findings with one identity as one: the data of the costliest, and sentences with the range of each number."""
    worst = replace(min(same, key=rank), objects=tuple(dict.fromkeys(name for each in same for name in each.objects)))
    message, fix = render(worst, same)
    return replace(worst, message=message, fix=fix)


def identity(found: Finding) -> tuple[str, ...]:
    """What makes findings of different seeds the same finding."""
    return (found.code, found.cause, *(() if CODES[found.code].is_collective else found.objects))


def rank(found: Finding) -> tuple[object, ...]:
    """Return a sort key: recorded OOM kills, failed requests, outages, missing replicas, other harm, money, risks."""
    cost = found.cost
    harm = (-cost.unserved, -cost.outage_seconds, -cost.waiting_seconds, found.code not in _HARMFUL, -cost.monthly)
    return (found.code != "recorded-oom-kills", *harm, _ORDER.get(found.code, len(_ORDER)), found.objects, found.cause)


def is_harmful(found: Finding) -> bool:
    """Return whether a finding describes harm in the run, rather than money or a risk."""
    cost = found.cost
    return bool(cost.unserved or cost.outage_seconds or cost.waiting_seconds) or found.code in _HARMFUL


def is_broken(found: Finding) -> bool:
    """Return whether a finding describes something that does not work today, rather than money or a risk."""
    return is_harmful(found) or found.code in _BROKEN


def top(found: Iterable[_Found], count: int) -> list[_Found]:
    """The costliest `count`, with at most two of one code and cause, so that one kind does not hide the others."""
    seen: Counter[tuple[str, str]] = Counter()
    chosen = []
    for each in sorted(found, key=rank):
        seen[each.code, each.cause] += 1
        if seen[each.code, each.cause] <= _MOST_PER_CODE or not each.code:
            chosen.append(each)
    return chosen[:count]


def sentence(found: Finding) -> str:
    """The finding as one text."""
    return f"{found.message}. Fix: {found.fix}"
