"""Word the headline of a cluster in which something is broken: the gravest fault, and its cause if that is known."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.templates import named
from stowplan_autoscaling.cosim.results.findings.wording import (
    cause_clauses,
    filled,
    has_trait,
    reason_clauses,
    templates_of,
)
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.runs.storage.comparison import Finding

_TWO_LINES: Final = 145
"""So many characters fit on two lines of a terminal, wherever they wrap."""


def broken_headline(broken: Sequence[Finding]) -> str:
    """Return the headline for findings that are all urgent, of which the gravest comes first."""
    first = broken[0]
    down = list(dict.fromkeys(found.down_workload for found in broken if found.down_workload))
    if len(down) > 1:
        fault, cause, told = f"{named(down)} are down", "", down
    elif down:
        fault, cause, told = f"{down[0]} is down", _cause(first), down
    else:
        fault, cause, told = first.title, _cause(first), list(first.objects)
    # An autoscaler usually has the name of its workload.
    others = {Key.parse(found.objects[0]).path for found in broken[1:] if found.objects}
    count = len(others - {Key.parse(name).path for name in told})
    rest = f" {counted(count, 'other object')} {'has' if count == 1 else 'have'} a fault too." if count else ""
    if cause:
        for explained in (f"{fault}, because {cause}.{rest}", f"{fault}, because {cause}."):
            if len(explained) <= _TWO_LINES:
                return explained
    return f"{fault}.{rest}"


def _cause(found: Finding) -> str:
    """Return the clause that follows "because", or "" if the cause is not known."""
    code = templates_of(found)
    if code is None:
        return ""
    if "reason" in found.evidence:
        return next(iter(reason_clauses(found.evidence, *found.objects, simulated=found.simulated)), "")
    cause = code.causes.get(found.cause)
    if cause is None:
        return ""
    clauses = cause_clauses(cause, found)
    if not clauses and cause.title and found.down_workload:
        # The symptom is all that is known about why it is down.
        clauses = [filled(cause.title.replace("{object}", "it"), found)]
    if has_trait(found, Trait.AUTOSCALER_IDLE):
        if "failure" in found.evidence:
            return filled(cause.if_known[0], found)
        # The first clause only says what would help.
        return clauses[-1] if clauses else ""
    return ", and ".join(filter(None, clauses))
