"""What the status of a shadow profile shows."""

from __future__ import annotations

from stowplan_operator.handlers.profiles.shadow_status import shadow_figures, shadow_summary
from stowplan_operator.resources.profile_status import SchedulerProfileStatus
from stowplan_operator.worker.shadow_report import Example, ShadowNotes
from support.situations import PACK, START, Cluster, profile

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
        "1 pod bound, but would stay pending with this profile. 3 pods not compared. Same or equally good node for 6 "
        "of 9 pods (66%). Prefers another node for 2 pods. On average its nodes would be 70% full by CPU and memory "
        "after a placement, against 18%. Each pod is judged alone, so run stowplan plan to see what these choices add "
        "up to."
    )


def test_without_a_comparison_there_is_no_percentage():
    figures = shadow_figures({"decided": 0, "placed": 0, "agreed": 0, "fullness": 0})
    assert figures == {"decided": 0, "placed": 0, "agreed": 0}
    assert shadow_summary(figures) == "No placement has been compared yet."


def test_the_longest_summary_fits_its_field_and_is_one_line():
    kinds = ("forbidden", "wouldNotFit", "excluded", "wouldFit", "unsupported", "failed", "unexplained")
    notes = ShadowNotes(START, dict.fromkeys(kinds, Example("shop/web", "long\n\x1b[2J" * 500, "n1")))
    summary = shadow_summary(shadow_figures({**COUNTS, **dict.fromkeys(kinds, 10**9), "unexplained": 10**10}), notes)
    assert SchedulerProfileStatus.model_validate({"shadowSummary": summary}).shadow_summary.isprintable()
    assert summary.endswith("Counted since 2026-11-30T12:00:00Z.")


def test_an_edit_clears_the_figures_at_once_although_the_worker_still_reports_them():
    cluster = Cluster(profile(spec={"rollout": {"mode": "Shadow"}}))
    cluster.settle()
    old_reports = cluster.reports(shadow={"dense": COUNTS})
    cluster.step(old_reports)
    assert cluster.status("dense")["shadow"]["decided"] == 12
    cluster.edit("dense", **PACK)
    for _ in range(2):
        cluster.step(old_reports)
        assert not cluster.status("dense").keys() & {"shadow", "shadowSummary"}
    cluster.workers_read()
    cluster.step(cluster.reports(shadow={"dense": {"decided": 0}}))
    assert cluster.status("dense")["shadow"] == {"decided": 0}


def test_a_scheduler_that_packs_but_spreads_replicas_does_not_read_as_full_agreement():
    # These are the counters beside kube-scheduler 1.34 with MostAllocated, for three replicas each on three nodes.
    assert shadow_figures({"placed": 3, "agreed": 3, "unexplained": 6, "contrary": 3})["agreementPercent"] == 33
    summary = shadow_summary(shadow_figures({"placed": 6, "agreed": 6, "unexplained": 4, "contrary": 4}))
    assert summary.endswith("does not run the default profile. Same or equally good node for 6 of 10 pods.")


def test_another_version_of_the_default_profile_is_no_disagreement():
    assert shadow_figures({"placed": 5, "agreed": 5, "unexplained": 7, "contrary": 2})["agreementPercent"] == 100


def test_the_likely_causes_are_given_only_if_most_pods_are_counted_apart():
    most, half = (shadow_summary(shadow_figures({"placed": 5, "agreed": 5, "unexplained": apart})) for apart in (6, 5))
    assert "That is most pods. Likely causes:" in most
    assert half.endswith("Same or equally good node for 5 of the other 5 pods (100%).")
