"""The records of a symptom, a cause and a fix. Their texts are templates, as `findings.wording` describes."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field
from typing import TYPE_CHECKING

from .faults import Fault
from .traits import Trait

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.edits.remedy import Proposer
    from stowplan_autoscaling.inputs.needs import Need

ForNeed = Callable[["Need"], str]
"""It returns the advice for a workload that the usual fix does not suit, and "" for any other."""


class Fix:
    """The edits that may remove a cause, the best one first.

    `advice` words an edit that has no words of its own, and is never shown in place of one. Without proposers, no
    run can try it, so only JSON, a drill and the correction of a failed check have it.
    With `is_tried`, an edit is offered only if the pods find nodes with it.
    """

    command = ""

    def __init__(
        self, advice: str, *proposers: Proposer, is_tried: bool = False, for_need: ForNeed | None = None
    ) -> None:
        self.advice = advice
        self.proposers = proposers
        self.is_tried = is_tried
        self.for_need = for_need


class Next(Fix):
    """A step that changes nothing in the cluster. Its command is left out if the evidence lacks one of the fields."""

    def __init__(self, advice: str, command: str = "") -> None:
        super().__init__(advice)
        self.command = command


class Cause:
    """The clauses that say why, and the fix. Each clause becomes a sentence, so it has a subject and one fact.

    A text as `fix` is an edit that no run can try. `title` replaces that of the code. A clause of `if_known` is left
    out if the evidence lacks one of its fields.

    `shortage` is the cause under which a drill stores a rule that keeps pods Pending.
    `fault` and `possible_title` replace those of the code.
    """

    def __init__(
        self,
        why: str | tuple[str, ...] = (),
        fix: Fix | str = "",
        *,
        title: str = "",
        possible_title: str = "",
        if_known: tuple[str, ...] = (),
        traits: Trait = Trait.NONE,
        shortage: str = "no-node",
        fault: Fault | None = None,
    ) -> None:
        self.why = (why,) if isinstance(why, str) else why
        self.fix = Fix(fix) if isinstance(fix, str) else fix
        self.title = title
        self.possible_title = possible_title
        self.if_known = if_known
        self.traits = traits
        self.shortage = shortage
        self.fault = fault


@dataclass(frozen=True, slots=True, kw_only=True)
class Code:
    """A Code is one kind of finding, with either `causes` or one `fix`. `when` is for the reference page.

    `title` stands alone, and the clauses of `why` follow those of the cause. `usage_title` replaces the title for
    recorded usage, which has no requests, and `quorum_title` for workloads that need several ready pods. `brief` is
    the one line of a small finding, if the title does not say enough. `predicted_title` replaces the title in the
    answer about a change. It has no duration, because the headline states the harm.

    With `is_collective`, a run has the finding once per cause, for all objects together, so seeds merge whatever their
    objects are. With `tells_need`, the finding says what its workload needs. `for_need` comes before that of any cause.
    """

    when: str
    title: str = ""
    where: str = ""
    why: tuple[str, ...] = ()
    brief: str = ""
    fix: Fix | str = ""
    causes: Mapping[str, Cause] = field(default_factory=dict)
    is_collective: bool = False
    predicted_title: str = ""
    possible_title: str = ""
    """This replaces the title in the answer about today if only the replay had the harm."""
    usage_title: str = ""
    quorum_title: str = ""
    cheaper_title: str = ""
    """This replaces the title if the nodes are needed, and could only be of a cheaper type."""
    tells_need: bool = False
    for_need: ForNeed | None = None
    traits: Trait = Trait.NONE
    fault: Fault = field(default_factory=Fault)

    def cause_named(self, name: str) -> Cause:
        """Return one of its causes. A code without causes has one of the name "", with its fix."""
        return self.causes[name] if name else Cause(fix=self.fix)
