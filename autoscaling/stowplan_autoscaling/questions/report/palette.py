"""Colours. One set for both colour schemes: each stands out from a white and from a dark page by at least 3 to 1."""

from __future__ import annotations

from typing import Final

from stowplan_autoscaling.cosim.results import allocation
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

BLUE: Final = "#2f7fd6"
ORANGE: Final = "#d2691e"
GREEN: Final = "#2e9e6b"
PURPLE: Final = "#9a62c7"
RED: Final = "#d0454c"
TEAL: Final = "#1f95a3"
PINK: Final = "#cf5a9b"
OLIVE: Final = "#8f8a20"
BROWN: Final = "#a0714a"
GREY: Final = "#7d8590"

LIGHT_PAGE: Final = "#ffffff"
DARK_PAGE: Final = "#171b22"
"""The grounds that figures stand on; assets/page.css has the same."""

CANDIDATES: Final = (BLUE, ORANGE, PURPLE, TEAL, PINK)
"""Of the baseline and the best candidates. More lines could not be told apart, so the others are all OTHERS."""
OTHERS: Final = GREY
POOLS: Final = ("#5b7f95", "#b0802a", "#6f74d8", "#a8628a", "#3f8f8a", "#8a7568", "#78852f", "#84789e")
NAMESPACES: Final = (PURPLE, TEAL, PINK, BROWN, "#4d5fe0", "#c23fd6")
"""None of these stands for usage, for a fault, or for the baseline and the best candidate."""

# Grey is what was asked for, green what was delivered, red what was lost.
OFFERED: Final = GREY
WANTED: Final = GREY
REQUESTED: Final = GREY
RECORDED: Final = GREY
SERVED: Final = GREEN
READY: Final = GREEN
USED: Final = GREEN
IDLE: Final = "#b58900"
UNMEASURED: Final = "#6487ab"
"""The requests of pods whose usage is not known."""
STARTING: Final = OLIVE
PENDING: Final = RED
STRANDED: Final = RED
COST: Final = BROWN

END_REASONS: Final = {
    "Running": BLUE,
    "Unneeded": GREEN,
    "Empty": TEAL,
    "Underutilized": OLIVE,
    "Drifted": PURPLE,
    "Expired": PINK,
    "Interrupted": ORANGE,
    "Failed": RED,
    "OutOfStock": BROWN,
}
"""Why a node ended (NodeRecord.end)."""

WAITING: Final = {
    "metric": GREY,
    "autoscaler": PURPLE,
    "controller": BROWN,
    "queue": OLIVE,
    "supply": PINK,
    "node": ORANGE,
    "backoff": RED,
    "image": BLUE,
    "start": TEAL,
    "readiness": GREEN,
}
"""The parts of waiting (results.records.Waiting)."""


def of_pool(index: int) -> str:
    """The colour of a pool, by its place."""
    return POOLS[index % len(POOLS)]


def of_namespaces(comparison: ComparisonReport) -> dict[str, str]:
    """Return the colours of the baseline's costliest namespaces. The others are all OTHERS."""
    costs = next(one.allocation for one in comparison.candidates if one.is_baseline)
    if costs is None:
        return {}
    names = [share.name for share in costs.by_namespace if share.name != allocation.UNALLOCATED]
    if costs.over_time:
        names = [name for name in names if name in costs.over_time]
    taken = of_candidates(comparison).values()
    return dict(zip(names, (colour for colour in NAMESPACES if colour not in taken), strict=False))


def of_candidates(comparison: ComparisonReport) -> dict[str, str]:
    """By name, the baseline first, then by rank."""
    ranked = (each.candidate for each in comparison.verdict.ranking)
    names = dict.fromkeys((comparison.baseline, *ranked, *(one.name for one in comparison.candidates)))
    return {name: CANDIDATES[place] if place < len(CANDIDATES) else OTHERS for place, name in enumerate(names)}
