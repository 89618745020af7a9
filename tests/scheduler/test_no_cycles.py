"""The core leaves no reference cycles behind: what a pod used is freed when it goes, without the cycle collector."""

from __future__ import annotations

import subprocess
import sys

from stowplan_operator.cli.benchmark.workloads import WORKLOADS

# The collector counts the garbage of a whole process. In pytest's process that includes what other tests left behind,
# such as the tasks of a closed Dask client, so the count is taken in a new one.
COUNT_GARBAGE = """
import gc
from stowplan_operator.cli.benchmark.measure import place, prepared
from stowplan_operator.cli.benchmark.workloads import WORKLOADS
from stowplan_scheduler import scheduler as core
from stowplan_scheduler.framework.memo import Memo

# So small a memo drops entries all the time, and with them the states of plugins.
core.Memo = lambda **_: Memo(max_bytes=5000)
gc.disable()
for workload, (_, make_pod) in WORKLOADS.items():
    scheduler = prepared(workload, 120, 0)
    for number in range(50):
        place(scheduler, make_pod(number), number)
    gc.collect()
    for number in range(50, 150):
        place(scheduler, make_pod(number), number)
    print(workload, gc.collect())
"""


def test_placing_pods_leaves_nothing_for_the_cycle_collector() -> None:
    """Programs make the collector rare (stowplan_operator.garbage); a cycle per pod would then be a leak."""
    done = subprocess.run([sys.executable, "-c", COUNT_GARBAGE], stdout=subprocess.PIPE, text=True, check=True)
    assert done.stdout.splitlines() == [f"{workload} 0" for workload in WORKLOADS]
