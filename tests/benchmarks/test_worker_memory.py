"""A short run of the memory benchmark's load."""

import gc
import sys
from functools import partial

import pytest

from benchmarks.job_churn import job_pod
from benchmarks.worker_memory import churn
from stowplan_operator.worker import machine, shadow
from stowplan_scheduler.cache import counters
from stowplan_scheduler.framework import shape_cache


@pytest.mark.slow
def test_a_worker_stops_growing_once_its_caches_are_full(monkeypatch):
    """Small bounds, and 30 s of ended pods, fill within 500 pods. Without eviction, each leaves over 300 objects."""
    monkeypatch.setattr(machine, "MEMO_BYTES_PER_PROFILE", 200_000)
    monkeypatch.setattr(shadow, "MEMO_BYTES_PER_PROFILE", 200_000)
    monkeypatch.setattr(machine, "COUNTER_BYTES", 200_000)
    monkeypatch.setattr(shape_cache, "MAX_SHAPES", 16)
    steps = churn(nodes=20)

    def objects_after(pods):
        for _ in range(pods):
            next(steps)
        gc.collect()
        return sys.getallocatedblocks()

    full = objects_after(500)
    # The caches of parsed labels and quantities are still filling.
    assert (objects_after(600) - full) / 600 < 15


@pytest.mark.parametrize(("rule", "most"), [("affinity", 2), ("anti-affinity", 3), ("spread", 15), ("other-jobs", 20)])
def test_the_counters_follow_the_job_pods_that_are_alive(monkeypatch, rule, most):
    """Labels that no term reads make no counter. A counter for a single Job goes soon after its pod."""
    monkeypatch.setattr(counters, "SWEEP_EVERY", 8)
    steps = churn(nodes=3, make_pod=partial(job_pod, rule), alive=5)
    for _ in range(100):
        registry = next(steps).scheduler.cluster.table.counters
    assert 0 < len(list(registry)) <= most
    assert len(registry._interested) <= 15
