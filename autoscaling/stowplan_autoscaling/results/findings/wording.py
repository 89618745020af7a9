"""Renders the sentences of a finding from the templates in `codes.py`.

A field of a template is a key of the evidence, `object` (the first object) or `objects` (the first few). Numbers take
a format: `duration`, `percent`, a noun that is counted ("3 nodes"), or none. A number that differs between seeds
becomes a range. A text with a format is optional: `{detail: (%)}` is " (the text)", or nothing if the text is empty.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from string import Formatter
from typing import Any, Final

from stowplan_autoscaling.answers.durations import seconds
from stowplan_autoscaling.results.report import Finding
from stowplan_autoscaling.spec.errors import some_of

from .codes import CODES, REASONS

USAGE_UNIT: Final = "core-second"
"""The evidence `unit` of a finding about recorded usage: its `cost.unserved` is CPU time, not requests."""


def render(found: Finding, seeds: Sequence[Finding]) -> tuple[str, str]:
    """The message and the fix. `seeds`: the same finding in each run that has it, `found` among them."""
    code = CODES[found.code]
    fields: dict[str, Any] = {"object": found.objects[0] if found.objects else "", "objects": some_of(found.objects)}
    for name, value in found.evidence.items():
        fields[name] = value if isinstance(value, str) else [each.evidence.get(name, value) for each in seeds]
    fix = usual_fix(found)
    if found.cause:
        fields["cause"] = _FORMATTER.vformat(code.causes[found.cause].clause, (), fields)
    fields.setdefault("bound", "node pool's limits or maximum size")
    is_usage = found.evidence.get("unit") == USAGE_UNIT
    fields.setdefault("metric_unit", "" if is_usage else fields.get("unit"))  # Older runs store only `unit`.
    template = (is_usage and code.usage_message) or code.message
    if "needed" in fields:
        template = code.quorum_message or template
    message = _FORMATTER.vformat(template, (), fields)
    if "need" in fields:
        message += f"; {fields['need']}"
    if reason := REASONS.get(str(found.evidence.get("reason"))):
        message, fix = f"{message}; {_FORMATTER.vformat(reason.clause, (), fields)}", reason.fix
    if found.cost.unserved:
        unit, fate = (USAGE_UNIT, "of CPU not served") if is_usage else ("request", "failed")
        message += f"; {_range([each.cost.unserved for each in seeds], unit)} {fate}"
    if found.cost.monthly:
        amount = _range([each.cost.monthly for each in seeds], "money")
        message += f"; the spare capacity costs {amount} {found.cost.currency} a month"
        if found.cost.is_estimate:
            message += " (estimate)"
    return message, fields.get("advice") or _FORMATTER.vformat(fix, (), fields)


def usual_fix(found: Finding) -> str:
    """Return the template of the fix that a finding's code and cause have, whatever its workloads need."""
    code = CODES[found.code]
    return code.causes[found.cause].fix if found.cause else code.fix


def reason_clause(evidence: Mapping[str, float | str]) -> str:
    """Return the clause of a reason whose evidence is all text."""
    return _FORMATTER.vformat(REASONS[str(evidence["reason"])].clause, (), evidence)


def kept_by(cause: str, objects: Sequence[str], detail: str) -> str:
    """Return what keeps a node, for a cause of the finding node-kept."""
    clause = CODES["node-kept"].causes[cause].clause.removeprefix("of ")
    return _FORMATTER.format(clause, objects=some_of(objects), detail=detail)


class _Formatter(Formatter):
    def format_field(self, value: Any, format_spec: str) -> str:
        if not isinstance(value, str):
            return _range(value, format_spec)
        return format_spec.replace("%", value) if format_spec and value else value


_FORMATTER = _Formatter()


def _range(numbers: Sequence[float], form: str) -> str:
    low, high = _number(min(numbers), form), _number(max(numbers), form)
    text = low if low == high else f"{low} to {high}"
    return text if form in {"", "duration", "percent", "money"} else f"{text} {form}{'s' * (high != '1')}"


def _number(value: float, form: str) -> str:
    if form == "duration":
        return seconds(value)
    if form == "percent":
        return f"{value:.1%}" if 0 < value < 0.0995 else f"{value:.0%}"
    if form == "money":
        return f"{value:,.0f}" if value >= 10 else f"{value:.2f}"
    return f"{value:,.0f}" if form or abs(value) >= 100 else f"{value:.3g}"
