"""A shadow profile's counters as they appear in status: counts, whole percentages, and a sentence."""

from __future__ import annotations

from collections.abc import Mapping
from typing import Final

_SUMS: Final = frozenset({"fullness", "realFullness", "together", "realTogether"})
"""Sums over all decisions, which mean nothing to a reader. The worker's /status has them."""

_EXCEPTIONS: Final = {
    "wouldNotFit": "bound, but would stay pending with this profile",
    "wouldFit": "pending, but would fit with this profile",
    "unsupported": "not compared (resource claims that this worker cannot evaluate)",
    "failed": "not compared (a plugin failed)",
}


def shadow_figures(counters: Mapping[str, int]) -> dict[str, int]:
    """status.shadow. Agreement counts ties, since the profile could have chosen either node."""
    figures = {name: value for name, value in counters.items() if name not in _SUMS}
    placed, agreeing, compared = counters.get("placed", 0), _agreeing(counters), _compared(counters)
    if placed:
        figures["different"] = placed - agreeing
        figures["fullnessPercent"] = round(counters.get("fullness", 0) / placed / 10)
        figures["realFullnessPercent"] = round(counters.get("realFullness", 0) / placed / 10)
    if "placed" in counters and compared:
        # Rounded down: 100 means that there was no difference at all.
        figures["agreementPercent"] = 100 * agreeing // compared
    return dict(sorted(figures.items()))


def shadow_summary(figures: Mapping[str, int]) -> str:
    """status.shadowSummary, from `shadow_figures`."""
    sentences = ["No placement has been compared yet."]
    if "agreementPercent" in figures:
        share = f"{_agreeing(figures)} of {_pods(_compared(figures))} ({figures['agreementPercent']}%)"
        sentences = [f"Same or equally good node for {share}."]
    if figures.get("different"):
        sentences.append(
            f"Prefers another node for {_pods(figures['different'])}. On average its nodes would be "
            f"{figures['fullnessPercent']}% full after a placement, against {figures['realFullnessPercent']}%."
        )
    sentences += [f"{_pods(figures[name])} {text}." for name, text in _EXCEPTIONS.items() if figures.get(name)]
    return " ".join(sentences)


def _agreeing(counters: Mapping[str, int]) -> int:
    return counters.get("agreed", 0) + counters.get("tied", 0)


def _compared(counters: Mapping[str, int]) -> int:
    return counters.get("placed", 0) + counters.get("wouldNotFit", 0)


def _pods(count: int) -> str:
    return f"{count} pod{'' if count == 1 else 's'}"
