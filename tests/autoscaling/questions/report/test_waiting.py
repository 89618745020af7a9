"""The bars of what pods waited for: all of them, and the slowest."""

from __future__ import annotations

import numpy as np

from stowplan_autoscaling.questions.report.runs import CandidateRuns
from stowplan_autoscaling.questions.report.waiting import build
from stowplan_autoscaling.questions.runs.measures.pods import PARTS, Pods

from .conftest import Written


def test_the_second_bar_is_about_one_pod_of_twenty(shop: Written) -> None:
    """19 waited a second and one 21 s: 2 s on average."""
    waiting = np.zeros((20, len(PARTS)))
    waiting[:, PARTS.index("queue")] = [1.0] * 19 + [21.0]
    here = np.zeros(20)
    one = shop.comparison.candidates[0]
    found = build([CandidateRuns(one, (), None)], {one.name: [Pods(here, here, here, here, waiting)]})
    assert f"{one.name}, ready pods: 2 s, most of it queue (2 s)" in found
    assert f"{one.name}, the slowest 5%: 21 s, most of it queue (21 s)" in found
    assert "21 s, 1 pod<" in found


def test_pods_that_were_never_ready_have_a_bar_of_their_own(shop: Written) -> None:
    """Without it, a candidate that leaves pods without a node has the shortest bars."""
    waiting = np.zeros((3, len(PARTS)))
    waiting[:, PARTS.index("backoff")] = [1.0, 500.0, 700.0]
    here, ready = np.zeros(3), np.array([1.0, np.nan, np.nan])
    one = shop.comparison.candidates[0]
    found = build([CandidateRuns(one, (), None)], {one.name: [Pods(here, ready, ready, here, waiting)]})
    assert f"{one.name}, ready pods: 1 s" in found
    assert f"{one.name}, never ready: 10 min, most of it backoff" in found
    assert found.count("width:100.00%") == 3, "it does not squeeze the other bars"
