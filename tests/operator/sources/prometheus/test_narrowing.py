"""Asking only for some pods, and for a few things at a time."""

import random
import re
import threading

import numpy as np
import pytest

from stowplan_autoscaling.questions.fitting import History, Series, Signal
from stowplan_operator.sources.prometheus.names import any_of, covering
from stowplan_operator.sources.prometheus.overlap import AT_ONCE, overlapping
from stowplan_operator.sources.prometheus.starts import start_batches


@pytest.mark.parametrize("count", [0, 5, 3000])
def test_a_short_pattern_covers_any_number_of_names_and_still_leaves_others_out(count):
    rng = random.Random(count)
    names = [f"{rng.choice(['backup', 'db.migrate', 'ci'])}-{rng.getrandbits(60):x}" for _ in range(count)]
    pattern = covering(names)
    assert len(pattern) <= 800
    assert [each for each in [*names, "web-5d9f-x", ""] if re.fullmatch(pattern, each)] == names


def test_a_name_cannot_end_the_string_of_a_query():
    assert any_of(['a"}\\|b']) == "a....b"


def batches(scheduled):
    found = [
        Series({"owner_kind": "StatefulSet", "pod": pod, "uid": str(at)}, np.array([9000.0]), np.array([float(at)]))
        for pod, at in scheduled
    ]
    steps = {"step": 30, "coarse_step": 300, "rate_window": 90}
    return list(start_batches(History(start=2000, end=9000, **steps, signals={Signal.POD_SCHEDULED: found})))


def test_a_start_ends_when_the_name_is_reused_and_an_old_one_is_not_asked_for():
    found = batches([("db-1", 100), ("db-0", 3000), ("db-0", 3100), ("db-2", 8000)])
    assert [[each[:2] for each in batch] for batch in found] == [[(3000, 3100), (3100, 4300)], [(8000, 9200)]]


def test_a_large_rollout_is_asked_for_in_urls_that_proxies_accept():
    found = batches([(f"checkout-5d9f8c7b6-{number}", 3000) for number in range(1000)])
    assert sum(map(len, found)) == 1000
    assert max(len(any_of([each.pod for each in batch])) for batch in found) < 4096


def test_exactly_the_stated_number_of_calls_overlap():
    together = threading.Barrier(AT_ONCE)

    def call():
        together.wait(60)
        return threading.current_thread()

    with overlapping([call] * 4 * AT_ONCE) as threads:
        assert len(set(threads)) == AT_ONCE


def test_a_failing_server_is_not_asked_for_the_rest():
    asked = []

    def call():
        asked.append(1)
        raise ConnectionError

    with pytest.raises(ConnectionError), overlapping([call] * 50) as answers:
        list(answers)
    assert len(asked) <= AT_ONCE
