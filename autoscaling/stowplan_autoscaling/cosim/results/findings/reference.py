"""The reference page of finding codes."""

from __future__ import annotations

import re
from collections.abc import Iterator, Mapping
from string import Formatter

from .causes.cause import Cause, Code, Next
from .codes import CODES, REASONS

_INTRODUCTION = """\
`stowplan simulate -f` and `stowplan compare` report findings: problems that a run shows, each with its cause, its cost
and the change that would address it. With `-o json`, a run has them as data in `findingDetails` and as sentences in
`findings`. In a comparison, each entry of `candidates[].findings` has the fields below, plus `text` and `seeds`.

| Field | Meaning |
|---|---|
| `code`, `cause` | Stable identifiers, listed below. `cause` is empty for a code without causes. |
| `objects` | The objects concerned, such as `Deployment shop/web`. |
| `involved` | Other workloads that have a part in it. `--only` keeps the finding for them too. |
| `evidence` | The numbers and texts in the message. Times are seconds, shares run from 0 to 1. |
| `cost.unserved` | Requests that failed meanwhile; CPU time if `evidence.unit` is `core-second`. |
| `cost.outageSeconds` | Time without a ready replica. |
| `cost.waitingSeconds` | Replicas that were wanted and not ready, multiplied by the time. |
| `cost.monthly`, `cost.currency` | The most that a fix saves in 730 hours. `cost.isEstimate` marks estimated prices. |
| `edits` | The fix as `object`, `key` and `value` of `stowplan plan --set`. |
| `trial` | [What a run showed](rules/fixes.md): `fixed`, `harmless`, `failed` or `not-run`. |
| `title`, `where`, `why` | What a screen shows: what is wrong, in which objects, and a list of sentences. |
| `action` | One step, as `label` (`Fix`, `Try` or `Next`), `text`, and the `command` of a `Next`. It may be null. |
| `message`, `fix` | The same parts as one line each. All wording may change. |

Findings are ranked by these costs, in this order. A comparison merges the findings of its seeds by code, cause and
objects: the message shows the range of each number, and `evidence` and `cost` are those of the costliest seed.

An action marked "edit" becomes an edit of your objects where one applies, and its sentence then says what it does.
Where none applies, the finding has no action. One marked "not tried" is an edit that no run can make, so it is in
`fix` and not in `action`. Any other action is a `Next`, which changes nothing in the cluster.
A "tried edit" is chosen among several by [asking the scheduler](rules/fixes.md#how-an-edit-is-chosen).

`explanations`, of a run and of each candidate, has the same fields.
Its codes are `replicas-held`, `replicas-waited`, `node-chosen` and `nodes-running`.
"""


_REASONS = """\
## Reasons

Where a controller's decision is behind a finding, `evidence.reason` names it. Its clause is added to the message, and
its fix replaces that of the code.
"""


def findings_text() -> str:
    """The body of docs/reference/findings.md."""
    first_sections: dict[str, str] = {}
    sections = [line for name, code in CODES.items() for line in _section(name, code, first_sections)]
    return "\n".join([_INTRODUCTION, *sections, _REASONS, *_table("Reason", REASONS, "reasons", first_sections)])


def _section(name: str, code: Code, first_sections: dict[str, str]) -> Iterator[str]:
    yield from (f"## {name}\n", f"{code.when}\n")
    if code.title:
        yield f"Message: {_shown('; '.join(filter(None, (code.title, code.where, *code.why))))}.\n"
    if code.causes:
        yield from _table("Cause", code.causes, name, first_sections)
    elif fix := _fix(code.cause_named("")):
        yield f"Action: {fix}.\n"


def _table(title: str, causes: Mapping[str, Cause], section: str, first_sections: dict[str, str]) -> Iterator[str]:
    """Yield the table of a section's causes. A cause that an earlier section describes in the same words is only named.

    `first_sections` collects the first section for the text of each row. An action is given once in each table.
    """
    rows = []
    first_causes: dict[str, str] = {}
    shared: dict[str, list[str]] = {}
    for cause, texts in causes.items():
        clauses = "; ".join(filter(None, (texts.title, *texts.why, *texts.if_known)))
        start, action = f"| `{cause}` | {_shown(clauses)} |", _fix(texts)
        first = first_sections.setdefault(start + action, section)
        if first == section:
            if action and first_causes.setdefault(action, cause) != cause:
                action = f"same as `{first_causes[action]}`"
            rows.append(f"{start} {action or '-'} |")
        else:
            shared.setdefault(first, []).append(f"`{cause}`")
    if rows:
        yield from (f"| {title} | In the message | Action |\n|---|---|---|", *rows, "")
    for first, names in shared.items():
        yield f"These {title.lower()}s are described under [`{first}`](#{first}): {', '.join(names)}.\n"


def _fix(cause: Cause) -> str:
    if isinstance(cause.fix, Next) or not (cause.fix.advice or cause.fix.proposers):
        return _shown(cause.fix.advice)
    if not cause.fix.proposers:
        return f"{_shown(cause.fix.advice)} (not tried)"
    return f"{_shown(cause.fix.advice)} ({'tried edit' if cause.fix.is_tried else 'edit'})"


def _shown(template: str) -> str:
    """The template with each field as its name."""
    text = ""
    for literal, field, form, _ in Formatter().parse(template):
        text += literal
        if form and "|" in form:
            text += form.split("|")[-1]
        elif field and form and "%" in form:
            text += form.replace("%", f"`{field}`")
        elif field:
            is_noun = form and not re.fullmatch("duration|percent", form)
            text += f"`{field}`" + (f" {form}s" if is_noun else "")
    return text.replace("``", "` `")
