"""Decide whether an edit ended a finding. "Fix", "Fixed", "Still a problem" and a drill's "confirmed" all ask here."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import Literal, NamedTuple

from stowplan_autoscaling.cosim.results.findings import is_broken
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.cosim.results.report import Finding


class RunState(NamedTuple):
    """What a run shows. `pending` has the workloads that end it with a Pending pod."""

    findings: Sequence[Finding]
    cost: float | None = None
    pending: Collection[str] = ()


class EditEffect(NamedTuple):
    """What an edit did to a finding. `remains` is the finding that is `left`, or the one that it has `moved` to."""

    outcome: Literal["fixed", "moved", "left", "unknown"]
    remains: Finding | None = None


def effect_on(found: Finding, before: RunState, after: RunState, edited: Collection[str] = ()) -> EditEffect:
    """Return what an edit did to a finding, from the runs without and with it.

    If the `edited` objects are among those of the finding, the others may keep it.
    """
    subjects = set(edited).intersection(found.objects) or set(found.objects)
    for other in after.findings:
        if _is_same(found, other) and (not subjects or subjects.intersection(other.objects)):
            return EditEffect("unknown") if _is_eased(found, other) else EditEffect("left", other)
    is_catching_up = False
    for other in after.findings:
        is_near = is_broken(other) and not set(found.objects).isdisjoint(other.objects)
        if is_near and not has_trait(other, Trait.CHURN) and not is_in(other, before):
            if not _is_catching_up(found, other):
                return EditEffect("moved", other)
            is_catching_up = True
    if is_catching_up or not is_in(found, before):
        return EditEffect("unknown")
    if found.cost.monthly:
        # A node may stay for another cause, or for a timer that outlasts the run.
        is_cheaper = before.cost is not None and after.cost is not None and after.cost < before.cost
        return EditEffect("fixed" if is_cheaper else "unknown")
    # A pod that has been Pending for only a part of the run is no finding, and may never get a node.
    return EditEffect("fixed" if subjects.isdisjoint(after.pending) else "unknown")


def _is_eased(limit: Finding, left: Finding) -> bool:
    """Return whether a higher limit holds fewer nodes than the old one."""
    return has_trait(limit, Trait.GRADUAL) and float(left.evidence["nodes"]) < float(limit.evidence["nodes"])


def _is_catching_up(limit: Finding, left: Finding) -> bool:
    """Return whether most of the load that an HPA's maximum held back is now served.

    Saturated pods understate their load, so the HPA needs many steps to reach a higher maximum.
    """
    is_overload = limit.code == "hpa-at-max" and has_trait(left, Trait.OVERLOAD)
    return is_overload and left.cost.unserved < limit.cost.unserved / 2


def is_in(found: Finding, run: RunState) -> bool:
    """Return whether a run has a finding of the same code and cause about one of the same objects."""
    return any(_is_same(found, other) for other in run.findings)


def _is_same(one: Finding, other: Finding) -> bool:
    is_same_subject = not one.objects or not set(one.objects).isdisjoint(other.objects)
    return (one.code, one.cause) == (other.code, other.cause) and is_same_subject
