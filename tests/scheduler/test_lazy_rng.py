"""Numbers that nobody looks at are drawn later, and all others are the same."""

from __future__ import annotations

import numpy as np
from hypothesis import given
from hypothesis import strategies as st

from scheduler.stepped_world import CONFIG
from stowplan_scheduler.config import load_configuration
from stowplan_scheduler.events import ObjectAdded
from stowplan_scheduler.framework.selection import LazyRng, pass_over
from stowplan_scheduler.scheduler import Scheduler
from support.builders import node, pod

LIMITS = st.sampled_from([1, 2, 7, 340, 341, 2**33])


@given(st.integers(0, 2**32), st.lists(st.tuples(st.booleans(), LIMITS), max_size=60))
def test_the_numbers_are_those_of_drawing_at_once(seed: int, draws: list[tuple[bool, int]]) -> None:
    eager, lazy = np.random.default_rng(seed), LazyRng(np.random.default_rng(seed))
    for is_seen, limit in [*draws, (True, 1000)]:
        if is_seen:
            assert lazy.integers(0, limit) == eager.integers(0, limit)
        else:
            pass_over(lazy, limit)
            pass_over(eager, limit)


def test_each_pod_that_fits_nowhere_draws_one_number() -> None:
    """Where preemption begins to look; the number is below that of the nodes that it may help on."""
    scheduler, other = Scheduler(load_configuration(CONFIG), np.random.default_rng(1)), np.random.default_rng(1)
    for number in range(3):
        scheduler.receive(ObjectAdded(node(f"n{number}").capacity(cpu="4").build()), 0)
        scheduler.receive(ObjectAdded(pod(f"p{number}").req(cpu="4").build()), 0)
        scheduler.run_cycle(0)
    for number in range(5):
        scheduler.receive(ObjectAdded(pod(f"q{number}").req(cpu="1").build()), 0)
        scheduler.run_cycle(0)
        other.integers(0, 3)
    assert scheduler.rng.integers(0, 10**6) == other.integers(0, 10**6)
