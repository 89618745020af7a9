"""Tell the evictions of a transition, which happen once, from those that go on after it."""

from __future__ import annotations

from collections import Counter
from collections.abc import Collection
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.records import TABLES, PodRecord
from stowplan_autoscaling.cosim.results.transition import Transition
from stowplan_autoscaling.questions.runs.measures.run_tables import read_rows

_DISRUPTIONS: Final = frozenset({"Evicted", "Preempted", "NodeLost"})


def with_evictions(transition: Transition, folder: str, leaving: Collection[str]) -> Transition:
    """Return a transition with the evictions of its run. `leaving` are the nodes that the transition removes."""
    once: Counter[str] = Counter()
    later: Counter[str] = Counter()
    for workload, node, end in read_rows(folder, TABLES[PodRecord], "workload", "node", "end"):
        if end in _DISRUPTIONS and not workload.startswith("DaemonSet "):
            (once if node in leaving else later)[workload] += 1
    return replace(transition, evictions=dict(sorted(once.items())), later_evictions=dict(sorted(later.items())))
