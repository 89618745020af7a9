"""The parts that all sections of the page are made of: sections, tabs, pickers."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport

from . import palette
from .markup import Child, Markup, key, tag

BESIDE: Final = 4
"""So many candidates fit into one table as its columns."""

_FOLDED: Final = (
    "backtest",
    "time",
    "pending",
    "waiting",
    "packing",
    "supply",
    "loops",
    "metrics",
    "settings",
    "origin",
)
"""These sections are the evidence behind an answer, and open on a click."""


class Tab(NamedTuple):
    """A tab and what it opens."""

    title: str
    content: Child


def section(identity: str, title: str, lead: Child, *content: Child) -> Markup:
    """A section with a heading, and a sentence of what it shows."""
    heading = tag("h2", title, id=f"{identity}-title")
    body: Child = [tag("p", lead, class_="lead"), content]
    body = tag("details", tag("summary", heading), body, class_="fold") if identity in _FOLDED else [heading, body]
    return tag("section", body, id=identity, aria_labelledby=f"{identity}-title")


def tabs(identity: str, shown: Sequence[Tab], *, group: str) -> Markup:
    """Tabs. Tabs of one group follow each other: what is opened in one is opened in all that have it."""
    buttons: list[Markup] = []
    panels: list[Markup] = []
    for index, one in enumerate(shown):
        name = f"{identity}-{index}"
        buttons.append(
            tag(
                "button",
                one.title,
                type="button",
                role="tab",
                id=f"{name}-tab",
                aria_controls=name,
                aria_selected="true" if index == 0 else "false",
                tabindex="0" if index == 0 else "-1",
            )
        )
        panels.append(
            tag(
                "div",
                tag("p", one.title, class_="print-only tab-title"),
                one.content,
                role="tabpanel",
                id=name,
                aria_labelledby=f"{name}-tab",
                hidden=index > 0,
            )
        )
    strip = tag("div", buttons, role="tablist", aria_label=identity)
    return tag("div", strip, panels, class_="tabs", data_group=group)


def side_by_side(
    identity: str, comparison: ComparisonReport, make: Callable[[Sequence[CandidateReport]], Child]
) -> Child:
    """A table with a column for each candidate; of many, a tab for each, with the baseline beside it."""
    if len(comparison.candidates) <= BESIDE:
        return make(comparison.candidates)
    baseline = [one for one in comparison.candidates if one.is_baseline]
    shown = [Tab(one.name, make([*baseline, one])) for one in comparison.candidates if not one.is_baseline]
    return tabs(identity, shown, group="candidate")


def candidate_keys(comparison: ComparisonReport) -> list[Markup]:
    """The entries of a legend of candidates."""
    colours = palette.of_candidates(comparison)
    named = [key(colour, name, "line") for name, colour in colours.items() if colour != palette.OTHERS]
    others = len(colours) - len(named)
    return named + [key(palette.OTHERS, f"{others} ranked lower", "line")] * bool(others)


def picker(name: str, title: str, options: Mapping[str, Child]) -> Child:
    """Return a list to choose from, and the contents, of which the chosen one shows.

    Paper has no list, so each content must say which option it is.
    """
    if len(options) < 2:
        return list(options.values())
    entries = [tag("option", label, value=str(index)) for index, label in enumerate(options)]
    control = tag("label", f"{title} ", tag("select", entries, data_picker=name), class_="picker")
    contents = [
        tag("div", content, class_="option", hidden=index > 0) for index, content in enumerate(options.values())
    ]
    return tag("div", tag("div", control, class_="controls"), contents, class_="options")
