"""Findings as data: how one is made, worded, ranked, and merged over seeds. `codes.py` lists all that exist."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from functools import cache
from typing import Final, TypeVar

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.report import Finding, FindingCost
from stowplan_autoscaling.inputs.keys import Key

from .causes.traits import Trait
from .wording import action_of, all_codes, has_trait, rendered

_Found = TypeVar("_Found", bound=Finding)

_FREE: Final = FindingCost()
_MOST_PER_CODE: Final = 2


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


def merged(same: Sequence[_Found]) -> _Found:
    """Findings with one identity as one: the data of the costliest, and sentences with the range of each number."""
    worst = replace(min(same, key=rank), objects=tuple(dict.fromkeys(name for each in same for name in each.objects)))
    involved = tuple(sorted({name for found in same for name in found.involved}))
    return replace(rendered(worst, same), involved=involved)


def identity(found: Finding) -> tuple[str, ...]:
    """What makes findings of different seeds the same finding."""
    if all_codes()[found.code].is_collective:
        return found.code, found.cause, str(found.evidence.get("reason", ""))
    return found.code, found.cause, *found.objects


@cache
def _place_of(code: str) -> int:
    return [*all_codes(), code].index(code)


def rank(found: Finding) -> tuple[object, ...]:
    """Return a sort key: recorded OOM kills, failed requests, outages, missing replicas, other harm, money, risks."""
    cost = found.cost
    is_harm = has_trait(found, Trait.HARM)
    harm = (-cost.unserved, -cost.outage_seconds, -cost.waiting_seconds, not is_harm, -cost.monthly)
    return (found.code != "recorded-oom-kills", *harm, _place_of(found.code), found.objects, found.cause)


def is_harmful(found: Finding) -> bool:
    """Return whether a finding describes harm in the run, rather than money or a risk."""
    cost = found.cost
    return bool(cost.unserved or cost.outage_seconds or cost.waiting_seconds) or has_trait(found, Trait.HARM)


def is_broken(found: Finding) -> bool:
    """Return whether a finding describes something that does not work today, rather than money or a risk."""
    if found.is_possible:
        return False
    still_slows = has_trait(found, Trait.SLOWS_SCALE_UP) and found.lasted is not None
    return is_harmful(found) or has_trait(found, Trait.BROKEN) or found.causes_throttling or still_slows


def top(found: Iterable[_Found], count: int) -> list[_Found]:
    """The costliest `count`, with at most two of one code and cause, so that one kind does not hide the others."""
    seen: Counter[tuple[str, str]] = Counter()
    chosen = []
    for each in sorted(found, key=rank):
        seen[each.code, each.cause] += 1
        if seen[each.code, each.cause] <= _MOST_PER_CODE or not each.code:
            chosen.append(each)
    return chosen[:count]


def chains(findings: Sequence[_Found]) -> list[_Found]:
    """Return the findings of one run without the lesser symptoms of a cause that a costlier finding has."""
    told: dict[str, list[Finding]] = defaultdict(list)
    kept = set()
    for index, found in sorted(enumerate(findings), key=lambda pair: rank(pair[1])):
        subjects = _subjects(found)
        if not subjects or not all(any(_follows(found, first) for first in told[name]) for name in subjects):
            kept.add(index)
            for name in subjects:
                told[name].append(found)
    return [found for index, found in enumerate(findings) if index in kept]


def _subjects(found: Finding) -> Sequence[str]:
    """Return the workloads that a finding is about. That of an HPA or a pool has them beside its own object."""
    workloads = [name for name in found.objects if Key.parse(name).traits.name]
    return workloads or found.involved or found.objects


def _follows(found: Finding, first: Finding) -> bool:
    """Return whether a finding adds nothing to a costlier one about the same workload."""
    if has_trait(found, Trait.RISK_OF_LOSS):
        # What a loss would do to a workload can wait until its pods run.
        return has_trait(first, Trait.LACKS_NODE)
    reason = found.evidence.get("reason")
    if first.code == "recorded-oom-kills":
        # The run replays these kills. It has news only if it finds that more memory is needed.
        return found.code == "oom-killed" and (
            not reason or (bool(found.edits) and set(found.edits) <= set(first.edits))
        )
    fields, first_fields = ({(edit.object, edit.key) for edit in one.edits} for one in (found, first))
    return bool((reason and reason == first.evidence.get("reason")) or (fields and fields <= first_fields))


def sentence(found: Finding) -> str:
    """The finding as one text."""
    return f"{found.message}. {found.fix_label}: {found.fix}" if found.fix else found.message


def with_action(found: _Found) -> _Found:
    """Return a finding whose `action` matches its fix, edits and trial. Call it after changing one of those."""
    return replace(found, action=action_of(found))
