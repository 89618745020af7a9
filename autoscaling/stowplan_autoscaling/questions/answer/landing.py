"""Show where the pods land with a scheduler profile: as a table, and as one sentence."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.blocks import Cell, Column, Table
from stowplan_autoscaling.cosim.results.releases import AfterReleases, Landing, LandingFigure
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport

_MOST_ROWS: Final = 4
_GIB: Final = 2**30


class _Words(NamedTuple):
    title: str
    in_sentence: str


_WORDS: Final[dict[LandingFigure, _Words]] = {
    "replicas-on-node": _Words("Most replicas of {} on one node", "the most replicas of {} on one node"),
    "replicas-in-zone": _Words("Most replicas of {} in one zone", "the most replicas of {} in one zone"),
    "free-gpu-nodes": _Words("Nodes with all GPUs free", "the number of nodes with all GPUs free"),
    "spot-share": _Words("Share of pods on spot nodes", "the share of pods on spot nodes"),
    "pool-share": _Words("Share of pods in pool {}", "the share of pods in pool {}"),
    "label-share": _Words("Share of pods on {}", "the share of pods on nodes with {}"),
    "fullest-node": _Words("Their fullest node, by {} requests", "the {} requests of the pods' fullest node"),
    "most-free": _Words("Most free {} on one of their nodes", "the most free {} on one of the pods' nodes"),
}


def landing_sentence(effect: AfterReleases | None) -> str:
    """Return the first row of the table as a sentence, or "" if it has none."""
    if effect is None or not effect.landings:
        return ""
    row = effect.landings[0]
    when = "After rollouts of Deployments and StatefulSets" if effect.yields_to_replay else "After rollouts"
    figure = _WORDS[row.figure].in_sentence.format(_subject(row))
    return f"{when}, {figure} would go from {_amount(row, row.before)} to {_amount(row, row.after)}."


def landing_tables(candidates: Sequence[CandidateReport], *, details: bool) -> Iterator[Table]:
    """Yield a table of each candidate's clear differences, and folded tables of its other figures."""
    for candidate in candidates:
        effect = candidate.after_releases
        if effect is None:
            continue
        title = "Where the pods land" if len(candidates) == 1 else f"Where the pods land at {candidate.name}"
        when = "after simulated rollouts"
        if effect.yields_to_replay:
            when += " of Deployments and StatefulSets"
        shown = effect.landings if details else effect.landings[:_MOST_ROWS]
        yield _table(f"{title}, {when}", effect, shown, is_folded=False)
        yield _table(f"{title}, continued", effect, effect.landings[len(shown) :], is_folded=True)
        yield _table(f"{title}: no clear difference", effect, effect.unclear_landings, is_folded=True)


def _table(title: str, effect: AfterReleases, landings: Sequence[Landing], *, is_folded: bool) -> Table:
    # Both sides of a rehearsal have the other parts of a change.
    old, new = ("Without", "With the change") if effect.is_whole_change else ("Old profile", "New profile")
    columns = [Column("", "name", longest=52), Column(old, "figure"), Column(new, "figure")]
    rows = []
    for row in landings:
        name = _WORDS[row.figure].title.format(_subject(row))
        rows.append([Cell(name), Cell(_amount(row, row.before)), Cell(_amount(row, row.after))])
    return Table(title, columns, rows, is_plain=True, is_folded=is_folded)


def _subject(row: Landing) -> str:
    if row.figure in {"replicas-on-node", "replicas-in-zone"}:
        return Key.parse(row.subject).path
    if row.figure != "pool-share" and row.subject == "cpu":
        return "CPU"
    return row.subject


def _amount(row: Landing, value: float) -> str:
    if row.figure in {"spot-share", "pool-share", "label-share", "fullest-node"}:
        return f"{value:.0%}"
    if row.figure == "most-free":
        return f"{value:.1f} cores" if row.subject == "cpu" else f"{value / _GIB:.1f} GiB"
    return f"{round(value, 1):g}"
