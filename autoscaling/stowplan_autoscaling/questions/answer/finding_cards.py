"""Turn a finding into the card that the terminal, Markdown and the report lay out."""

from __future__ import annotations

import shlex
from collections.abc import Iterator, Mapping, Sequence
from hashlib import sha256

import msgspec

from stowplan_autoscaling.base.text.blocks import FindingCard, LabelledLine
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.results.findings.templates import number_range
from stowplan_autoscaling.cosim.results.findings.wording import action_of, advice_for_need, is_kept_anyway
from stowplan_autoscaling.cosim.results.report import ClusterQuote, Finding
from stowplan_autoscaling.questions.runs.storage import comparison

Patches = Mapping[str, str]
"""The path of each patch that was written for a fix, by its `patch_name`."""


def patch_name(found: Finding) -> str:
    """Return a name that follows from a fix, so that a printed command keeps its meaning after other questions."""
    content = found.addition.manifests if found.addition else found.edits
    return f"{found.code}-{sha256(msgspec.json.encode(content)).hexdigest()[:6]}"


def finding_card(found: Finding, command: str = "", *, seeds: int = 0) -> FindingCard:
    """Return the card of a finding. `command` checks its edits, and `seeds` counts the runs that could have it."""
    why = list(found.why)
    if isinstance(found, comparison.Finding) and len(found.seeds) < seeds:
        why.append(f"This happened in {len(found.seeds)} of {seeds} seeds.")
    lines = [LabelledLine("Where", found.where), LabelledLine("Why", " ".join(why))]
    if found.quote is not None:
        lines += _quote_lines([found.quote, *found.further_quotes])
    if action := found.action or action_of(found):
        lines.append(LabelledLine(action.label, action.text))
        command = command if found.edits or found.addition else action.command
    elif found.trial == "failed":
        lines.append(LabelledLine("", sentence(found.fix)))
    elif advice := advice_for_need(found):
        lines.append(untried_line(advice))
    amount = ""
    if found.cost.monthly and not is_kept_anyway(found):
        amount = f"costs {number_range([found.cost.monthly], 'money')} a month"
        if found.evidence.get("is_mean"):
            amount += " on average"
    text = found.text if isinstance(found, comparison.Finding) else ""
    return FindingCard(
        title=found.title,
        amount=amount,
        lines=[line for line in lines if line.text],
        command=command if action else "",
        map_key=text,
    )


def untried_line(advice: str) -> LabelledLine:
    """Return the line for advice that no run has tried, which is therefore no `Fix`, `Try` or `Next`."""
    return LabelledLine("", sentence(f"this may help, but was not simulated: {advice}"))


def _quote_lines(quotes: Sequence[ClusterQuote]) -> Iterator[LabelledLine]:
    """Yield two lines for each quote: its reason with its count and age, and the cluster's words."""
    previous = ""
    for quote in quotes:
        label = "Status" if quote.is_status else "Events"
        yield LabelledLine("" if label == previous else label, _heading(quote), is_private=True)
        if quote.text:
            yield LabelledLine("", f'"{quote.text}"', is_private=True)
        previous = label


def _heading(quote: ClusterQuote) -> str:
    facts = [f"{quote.count:,} times"] if quote.count > 1 else []
    if quote.age_seconds is not None:
        ago = f"{seconds(max(round(quote.age_seconds), 0))} ago"
        facts.append(f"latest {ago}" if facts else ago)
    if quote.source:
        facts.append(f"from {quote.source}")
    reason = quote.reason or "Message"
    return f"{reason} ({', '.join(facts)})" if facts else reason


def edit_command(found: Finding, options: Sequence[str], patches: Patches | None = None) -> str:
    """Return the command that plans a finding's edits, or "". `options` name the cluster and its history."""
    from stowplan_autoscaling.cosim.results.findings.edits import set_argument

    words, edits = ["stowplan", "plan", *options], found.edits
    if patches and (path := patches.get(patch_name(found))):
        words += ["--patch", path]
        edits = found.addition.edits if found.addition else ()
    elif not edits:
        return ""
    for edit in edits:
        words += ["--set", set_argument(edit)]
    return shlex.join(words)
