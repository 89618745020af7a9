"""Since when workloads have been asked for more than their replicas are meant for."""

from __future__ import annotations

from types import SimpleNamespace
from typing import Any

import numpy as np
from hypothesis import given
from hypothesis import strategies as st

from stowplan_autoscaling.cosim.engine.observers.overload import Amount, CpuPressures, Pressure
from stowplan_autoscaling.demand.load.fleet_rows import Part

_LOOK = st.tuples(
    st.sets(st.integers(0, 4)),
    st.lists(st.integers(0, 40), min_size=5, max_size=5),
    st.lists(st.integers(0, 6), min_size=7, max_size=7),
)


class _Fleet:
    """Five services."""

    wanted_by = np.zeros(5)

    def __len__(self) -> int:
        return 5


def _asked(fleet: Any, number: int, cores: float) -> Amount:
    return lambda: float(fleet.wanted_by[number] / cores)


@given(looks=st.lists(_LOOK, max_size=20))
def test_many_are_looked_at_as_each_by_itself(looks: list[tuple[set[int], list[int], list[int]]]) -> None:
    """Five services, three of which have an autoscaler; looks are at some of them, with other cores and replicas."""
    fleet: Any = _Fleet()
    book: Any = SimpleNamespace(replicas=np.zeros(7, np.int64))
    members = [(0, 3, 2.0, 0.1), (2, 6, 0.5, 0.0), (3, 1, 1.0, 0.5)]
    single = {number: Pressure([_asked(fleet, number, cores)], tolerance) for number, _, cores, tolerance in members}
    together = [(number, workload, Pressure([], tolerance, cores)) for number, workload, cores, tolerance in members]
    every = CpuPressures(fleet, book, together)
    for now, (chosen, wanted, replicas) in enumerate(looks):
        numbers = np.array(sorted(chosen), np.int64)
        fleet.wanted_by, book.replicas = np.array(wanted) / 4, np.array(replicas)
        every.look(Part(numbers, numbers, numbers), now)
        for number, workload, _, _ in members:
            if number in chosen:
                single[number].look(replicas[workload], now)
        assert [pressure.since for _, _, pressure in together] == [single[number].since for number, *_ in members]
