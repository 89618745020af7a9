"""What the status of a shadow profile shows."""

from __future__ import annotations

from stowplan_operator.handlers.profiles.shadow_status import shadow_figures, shadow_summary

COUNTS = {"decided": 12, "placed": 8, "agreed": 5, "tied": 1, "wouldNotFit": 1, "unsupported": 3, "failed": 0}


def test_sums_become_percentages_and_a_pod_that_would_not_fit_is_a_disagreement():
    figures = shadow_figures({**COUNTS, "fullness": 5600, "realFullness": 1404, "together": 9})
    assert figures == {
        **COUNTS,
        "different": 2,
        "agreementPercent": 66,
        "fullnessPercent": 70,
        "realFullnessPercent": 18,
    }
    assert shadow_summary(figures) == (
        "Same or equally good node for 6 of 9 pods (66%). Prefers another node for 2 pods. On average its nodes would "
        "be 70% full after a placement, against 18%. 1 pod bound, but would stay pending with this profile. "
        "3 pods not compared (resource claims that this worker cannot evaluate)."
    )


def test_without_a_comparison_there_is_no_percentage():
    figures = shadow_figures({"decided": 0, "placed": 0, "agreed": 0, "fullness": 0})
    assert figures == {"decided": 0, "placed": 0, "agreed": 0}
    assert shadow_summary(figures) == "No placement has been compared yet."
