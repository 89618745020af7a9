"""Runs in the operator's container get no more memory than it can spare, since the kernel would kill all of it."""

import asyncio

import pytest

from stowplan_operator.handlers.simulations import child_memory
from stowplan_operator.handlers.simulations.runner.messages import RunError

MI = 1 << 20


async def three_runs():
    """Start three runs that want 1024Mi each. Return their limits in Mi, and the most that ran at once."""
    memory, running, counts = child_memory.ChildMemory(), [], []

    async def run():
        async with memory.reserved(1024 * MI) as granted:
            running.append(granted)
            counts.append(len(running))
            await asyncio.sleep(0)
            running.remove(granted)
        return granted // MI

    limits = await asyncio.gather(run(), run(), run())
    return limits, max(counts)


@pytest.mark.parametrize(
    ("free", "limit", "at_once"), [(None, 1024, 3), (2400 * MI, 1024, 2), (1800 * MI, 1024, 1), (800 * MI, 608, 1)]
)
def test_a_run_waits_for_others_and_gets_what_it_would_get_alone(monkeypatch, free, limit, at_once):
    monkeypatch.setattr(child_memory, "free_in_cgroups", lambda: free)
    assert asyncio.run(three_runs()) == ([limit, limit, limit], at_once)


def test_a_container_without_room_for_one_run_refuses_it(monkeypatch):
    monkeypatch.setattr(child_memory, "free_in_cgroups", lambda: 400 * MI)
    with pytest.raises(RunError) as refused:
        asyncio.run(three_runs())
    assert refused.value.outcome.reason == "LimitExceeded"
    assert "operator.resources.limits.memory" in refused.value.outcome.message
