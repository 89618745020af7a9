"""Render the parts of a finding from the templates of its code, its cause and its reason."""

from __future__ import annotations

import re
import shlex
from collections.abc import Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final, NamedTuple, TypeVar

from msgspec import UNSET
from msgspec.structs import replace

from stowplan_autoscaling.base.text.clauses import continued
from stowplan_autoscaling.cosim.results.report import Finding, FindingAction
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of

from .causes.cause import Next
from .templates import as_sentence, capitalized, fields_of, fill, named, number_range

if TYPE_CHECKING:
    from .causes.cause import Cause, Code, Fix
    from .causes.traits import Trait

_Found = TypeVar("_Found", bound=Finding)

USAGE_UNIT: Final = "core-second"
"""The evidence `unit` of a finding about recorded usage: its `cost.unserved` is CPU time, not requests."""
_SAID_BY_DOWN: Final = ("no-ready-pod", "replicas-not-ready")
"""The titles of these codes add nothing to the statement that a workload is down."""
_SIMULATED: Final = " in the simulation"
_KEDA_QUEUE: Final = re.compile(r"s\d+-(rabbitmq|aws-sqs|redis|kafka)-(?P<name>.+)(?<!-topics)")
"""KEDA names a metric after the trigger's position, its type and its queue, as in s0-rabbitmq-mail."""
_OPTIONAL: Final = {
    **dict.fromkeys(("detail", "said", "present", "policies", "meant", "claims", "also", "decided", "by", "seen"), ""),
    "timers": "",
    "jobs": "",
    "spreader": "",
    "stage": "",
    "added": "",
    "rollout": "",
    "bound": "limit of the node pool",
    "operation": "upgrade",
}


def all_codes() -> Mapping[str, Code]:
    """Return the codes. Their fixes import much of the engine, which an answer without findings does not wait for."""
    from .codes import CODES

    return CODES


def has_trait(found: Finding, traits: Trait) -> bool:
    """Return whether the code or the cause of a finding has any of these traits."""
    return cause_has(found.code, found.cause, traits)


def cause_has(code: str, cause: str, traits: Trait) -> bool:
    """Return whether a code or one of its causes has any of these traits. An unknown name has none."""
    record = all_codes().get(code)
    if record is None:
        return False
    own = record.causes.get(cause)
    return bool(record.traits & traits or (own is not None and own.traits & traits))


def shortage_has(cause: str, traits: Trait) -> bool:
    """Return whether a cause that holds a workload back in a drill has any of these traits."""
    return cause_has("drill-not-recovered", cause, traits)


def reason_has(reason: str, traits: Trait) -> bool:
    """Return whether a reason has any of these traits. An unknown name has none."""
    from .codes import REASONS

    return reason in REASONS and bool(REASONS[reason].traits & traits)


class _Clauses(NamedTuple):
    """The parts of a finding before they are sentences. `cause` and `reason` say why, and the others add facts."""

    title: str
    where: str
    cause: list[str]
    figures: list[str]
    reason: list[str]
    more: list[str]

    def as_line(self) -> str:
        """Return all of them as one line."""
        line = self.title
        if self.where:
            line += f" ({self.where})" if self.cause else f": {self.where}"
        if self.cause:
            line += ": " + "; ".join(self.cause)
        return "; ".join([line, *self.figures, *self.reason, *self.more])


def rendered(found: _Found, seeds: Sequence[Finding]) -> _Found:
    """Return a finding with its parts, its message and its fix. `seeds` has the same finding of each run."""
    fields = _fields(found, seeds)
    # The message is for searching, so it names more objects than a screen, and each with its kind.
    message = _clauses(found, seeds, fields).as_line() + _worth(found, seeds)
    parts = _clauses(found, seeds, fields | {"objects": named(found.objects)})
    found = replace(
        found,
        title=capitalized(parts.title),
        where=parts.where,
        why=tuple(map(as_sentence, (*parts.cause, *parts.reason, *parts.figures, *parts.more))),
        message=message,
        fix=found.fix if found.edits else _advice(found),
        is_verbatim=UNSET,
    )
    is_seen_today = found.lasted is not None or bool(found.down_workload)
    if found.is_predicted and not is_seen_today:
        found = as_predicted(found)
    return replace(found, action=action_of(found))


def _advice(found: Finding) -> str:
    return str(found.evidence["advice"]) if "advice" in found.evidence else usual_fix(found)


def _clauses(found: Finding, seeds: Sequence[Finding], fields: dict[str, Any]) -> _Clauses:
    from .codes import CONSTRAINTS, REASONS

    code = all_codes()[found.code]
    cause = code.cause_named(found.cause)
    if fields.get("reason") in CONSTRAINTS:
        # The constraint says what the controllers' own messages only hint at.
        fields = fields | {"detail": "", "reasons": ""}
    template = _title_template(found, code, cause)
    title = _fill_clause(template, fields)
    if "real_title" in fields and _is_simulated(template, fields):
        title = fields["real_title"]
    causes = _why(cause, fields)
    # The replica time is that of the run, so an answer about the real cluster leaves it out. A mean delay replaces it.
    is_about_today = found.lasted is not None or found.is_predicted
    why = () if found.code == "replicas-not-ready" and (is_about_today or "delay" in found.evidence) else code.why
    figures = list(filter(None, (*(_fill_clause(clause, fields) for clause in why), fields.get("need"))))
    reason = REASONS.get(str(found.evidence.get("reason")))
    reasons = _reason_clauses(reason, fields)
    if found.is_possible:
        # The title says what could happen, and the run's figures are not the cluster's.
        return _Clauses(title, "only in the simulation", causes, list(filter(None, [fields.get("need")])), reasons, [])
    more = []
    lasted = number_range(fields["lasted"], "duration") if found.lasted is not None else ""
    if down := found.down_workload:
        # That a workload is down matters most, so its symptom becomes the first cause.
        if found.code not in _SAID_BY_DOWN:
            causes.insert(0, _fill_clause(template, fields | {"object": "it"}) if down == fields["object"] else title)
        title = f"{down} has had no ready pod for {lasted}" if lasted else f"{down} has no ready pod"
    elif lasted and not any(":duration}" in text for text in (template, *why)):
        more.append(f"this has lasted {lasted}")
    if "recorded_at" in fields:
        more.append(f"the history shows this from {fields['recorded_at']}")
    more += [_unserved(found, seeds), _still_kept(found, fields)]
    return _Clauses(title, fill(code.where, fields), causes, figures, reasons, [clause for clause in more if clause])


def _title_template(found: Finding, code: Code, cause: Cause) -> str:
    if found.is_possible:
        return cause.possible_title or code.possible_title
    if "needed" in found.evidence and code.quorum_title:
        return code.quorum_title
    if found.evidence.get("unit") == USAGE_UNIT and code.usage_title:
        return code.usage_title
    if "are_needed" in found.evidence and not cause.title:
        return code.cheaper_title
    return cause.title or code.title


def _why(cause: Cause, fields: Mapping[str, Any]) -> list[str]:
    known = [template for template in cause.if_known if _is_known(template, fields)]
    return [clause for template in (*cause.why, *known) if (clause := _fill_clause(template, fields))]


def _fill_clause(template: str, fields: Mapping[str, Any]) -> str:
    """Return a filled template. One with a figure that the real cluster does not show says so."""
    clause = fill(template, fields)
    return clause + _SIMULATED if clause and _is_simulated(template, fields) else clause


def _is_simulated(template: str, fields: Mapping[str, Any]) -> bool:
    return any(name in fields["simulated_keys"] for name in fields_of(template))


def _is_known(template: str, fields: Mapping[str, Any]) -> bool:
    return all(fields.get(name) for name in fields_of(template))


def _reason_clauses(reason: Cause | None, fields: Mapping[str, Any]) -> list[str]:
    added = [fields["added"]] if fields["added"] else []
    if reason is None:
        return added
    return [*_why(reason, fields), *added, *([f"besides, {fields['also']}"] if fields["also"] else [])]


def _unserved(found: Finding, seeds: Sequence[Finding]) -> str:
    if not found.cost.unserved:
        return ""
    amounts = [seed.cost.unserved for seed in seeds]
    where = _SIMULATED if found.simulated else ""
    if found.evidence.get("unit") == USAGE_UNIT:
        return f"{number_range(amounts, USAGE_UNIT)} of CPU went unserved{where}"
    return f"{number_range(amounts, 'request')} failed{where}"


def is_kept_anyway(found: Finding) -> bool:
    """Return whether another cause keeps all the nodes of a finding too, so that its own edit frees none."""
    shared = found.shared_nodes
    return bool(shared) and shared == found.evidence.get("nodes") and "also_kept" in found.evidence


def _still_kept(found: Finding, fields: Mapping[str, Any]) -> str:
    """Return the clause on the nodes that another cause keeps too."""
    if is_kept_anyway(found):
        return f"removing this cause alone frees no node, because {fields['also_kept']}"
    if found.evidence.get("further"):
        return fill("another cause would still keep {further:more node}", fields)
    return fill("{shared:node} would still stay for another reason", fields) if found.shared_nodes else ""


def _worth(found: Finding, seeds: Sequence[Finding]) -> str:
    """Return the end of a message that has an amount. A screen shows the amount beside the title."""
    if not found.cost.monthly or is_kept_anyway(found):
        return ""
    amount = f"{number_range([seed.cost.monthly for seed in seeds], 'money')} {found.cost.currency} a month"
    if found.cost.is_estimate:
        amount += " (estimate)"
    return f"; the spare capacity costs {amount}, and a fix saves at most that, often much less"


def _fields(found: Finding, seeds: Sequence[Finding]) -> dict[str, Any]:
    fields: dict[str, Any] = {**_OPTIONAL, "object": next(iter(found.objects), ""), "objects": some_of(found.objects)}
    fields["many"] = [len(found.objects)]
    for name, value in found.evidence.items():
        fields[name] = value if isinstance(value, str) else [seed.evidence.get(name, value) for seed in seeds]
    if isinstance(fields.get("metric"), str) and (queue := _KEDA_QUEUE.fullmatch(fields["metric"])):
        fields["metric"] = f"queue {queue['name']}"
    if found.lasted is not None:
        # The real cluster's duration replaces that of the run.
        fields["seconds"] = fields["longest"] = fields["lasted"]
    # The whole of a possible harm is told as simulated.
    fields["simulated_keys"] = () if found.is_possible else found.simulated
    return fields


def with_title(found: _Found, text: str = "") -> _Found:
    """Return a stored finding with a title. One that has none gets its message, or else `text`."""
    return found if found.title else replace(found, title=capitalized(found.message or text), is_verbatim=True)


def templates_of(found: Finding) -> Code | None:
    """Return the catalog's record for a finding, or None if its templates cannot word that finding."""
    return None if found.is_verbatim else all_codes().get(found.code)


def action_of(found: Finding) -> FindingAction | None:
    """Return the action of a finding's fix, edits and trial. A failed or untried edit leaves none."""
    if not found.fix or found.trial == "failed":
        return None
    if found.edits:
        return FindingAction(label="Fix" if found.trial == "fixed" else "Try", text=as_sentence(found.fix))
    if "adds_object" in found.evidence:
        return FindingAction(label="Next", text=as_sentence(f"simulate this edit: {found.fix}"))
    if _is_untried_edit(found):
        return None
    return FindingAction(label="Next", text=as_sentence(found.fix), command=_next_command(found))


def _has_catalog_fix(found: Finding) -> bool:
    """Return whether a finding has the fix of a cause that this release knows, and no advice of its own."""
    code = all_codes().get(found.code)
    return code is not None and "advice" not in found.evidence and (not found.cause or found.cause in code.causes)


def _is_untried_edit(found: Finding) -> bool:
    return bool(advice_for_need(found)) or (_has_catalog_fix(found) and not isinstance(fix_of(found), Next))


def advice_for_need(found: Finding) -> str:
    """Return the advice for workloads that the usual edit does not suit, or "". No run can try it."""
    return found.fix if "is_for_need" in found.evidence and not found.edits else ""


def _next_command(found: Finding) -> str:
    """Return the command of a `Next`. Besides the texts of the evidence, it may use the first object's `namespace`."""
    if not _has_catalog_fix(found):
        return ""
    fields = {name: shlex.quote(value) for name, value in found.evidence.items() if isinstance(value, str) and value}
    if found.objects:
        fields["namespace"] = shlex.quote(Key.parse(found.objects[0]).namespace or "default")
    command = fix_of(found).command
    return fill(command, fields) if _is_known(command, fields) else ""


def as_predicted(found: _Found) -> _Found:
    """Return a finding of a change's runs with the title that says what would happen, if its code has one."""
    from .codes import CONSTRAINTS

    code = templates_of(found)
    if code is None or not code.predicted_title:
        return found
    cause = code.causes.get(found.cause)
    if cause is not None and cause.title:
        return found
    fields = _fields(found, [found]) | {"objects": named(found.objects)}
    template = code.predicted_title
    if found.cause == "unschedulable" and found.evidence.get("reason") in CONSTRAINTS:
        template = "pods of {object} would stay Pending"
    elif is_held_up(found):
        template = "{object} would have {replicas:replica} without a pod"
    elif found.code == "replicas-not-ready" and "delay" in found.evidence:
        template = "some replicas of {object} would take ten minutes or more to become ready"
    return replace(found, title=capitalized(fill(template, fields)))


def is_held_up(found: Finding) -> bool:
    """Return whether replicas lack a pod because an earlier pod is stuck, although the API server refuses none."""
    return found.code == "replicas-not-created" and "replicas" in found.evidence and not found.evidence.get("detail")


def brief_of(found: Finding) -> str:
    """Return a finding as one sentence, for a list of small ones."""
    code = templates_of(found)
    if code is None:
        return as_sentence(found.message)
    amount = ""
    if found.cost.monthly and not is_kept_anyway(found):
        amount = f"{number_range([found.cost.monthly], 'money')} {found.cost.currency} a month"
    if not code.brief or (found.cause and found.cause not in code.causes):
        return f"{found.title} ({amount})." if amount else f"{found.title}."
    fields = _fields(found, [found]) | {"objects": named(found.objects), "amount": amount}
    fields["cause"] = next(iter(_why(code.cause_named(found.cause), fields)), "")
    return as_sentence(fill(code.brief, fields))


def fix_of(found: Finding) -> Fix:
    """Return the fix of a finding's cause. A reason decides, whatever the symptom is."""
    from .codes import REASONS

    return (REASONS.get(str(found.evidence.get("reason"))) or all_codes()[found.code].cause_named(found.cause)).fix


def filled(template: str, found: Finding) -> str:
    """Return a template with the values of a finding."""
    return fill(template, _fields(found, [found]))


def cause_clauses(cause: Cause, found: Finding) -> list[str]:
    """Return the clauses of a finding's cause or reason."""
    fields = _fields(found, [found])
    return [_fill_clause(template, fields) for template in cause.why]


def usual_fix(found: Finding) -> str:
    """Return the words for a finding that has no edit, whatever its workloads need. Most causes have none."""
    return "" if fix_of(found).proposers else edit_wording(found)


def edit_wording(found: Finding) -> str:
    """Return the words for an edit of a finding's cause that has none of its own."""
    return filled(fix_of(found).advice, found)


def reason_clauses(evidence: Mapping[str, float | str], *objects: str, simulated: tuple[str, ...] = ()) -> list[str]:
    """Return the clauses of the reason in some evidence about these objects. `as_sentence` finishes each."""
    from .codes import REASONS

    found = Finding(objects=objects, evidence=dict(evidence), simulated=simulated)
    return _reason_clauses(REASONS[str(evidence["reason"])], _fields(found, [found]))


def reason_clause(evidence: Mapping[str, float | str], *objects: str) -> str:
    """Return the same as one text, which a template can embed."""
    return continued(*reason_clauses(evidence, *objects) or [""])


def kept_because(cause: str, objects: Sequence[str], detail: str) -> str:
    """Return the clause that follows "because", for a cause of the finding node-kept."""
    clause = all_codes()["node-kept"].causes[cause].why[0]
    return filled(clause, Finding(objects=tuple(objects), evidence={"detail": detail}))
