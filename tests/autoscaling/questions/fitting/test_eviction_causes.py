"""An eviction gets a larger memory request only if memory can have been short."""

import numpy as np
import pytest

from stowplan_autoscaling.questions.fitting import History, Signal
from stowplan_autoscaling.questions.fitting.history import Series
from stowplan_autoscaling.questions.fitting.usage.incidents import incidents
from support.broken_dumps import condition, node, workload

SCRATCH = [{"name": "tmp", "emptyDir": {"sizeLimit": "1Gi"}}]


@pytest.mark.parametrize(
    ("gibibytes", "volumes", "of_pod", "of_node", "is_memory"),
    [
        (14, [], None, None, True),
        (2, [], None, None, False),
        (2, [], None, "MemoryPressure", True),
        (14, [], None, "DiskPressure", False),
        (14, SCRATCH, None, None, False),
        (14, SCRATCH, "DisruptionTarget", None, True),
    ],
)
def test_only_an_eviction_over_memory_has_the_peak(gibibytes, volumes, of_pod, of_node, is_memory):
    host = node()
    if of_node:
        host["status"]["conditions"].append(condition(of_node, "True"))
    status = {"phase": "Failed", "reason": "Evicted", "conditions": [condition(of_pod, "True")] if of_pod else []}
    labels = {"namespace": "shop", "owner_kind": "ReplicaSet", "owner_name": "api-5d8f7c", "container": "app"}
    peak = Series(labels, np.array([60]), np.array([gibibytes * 2**30]))
    history = History(start=0, end=60, step=30, coarse_step=60, rate_window=60, signals={Signal.PEAK_MEMORY: [peak]})
    (incident,) = incidents([host, *workload(status, volumes=volumes)], history)
    assert incident["evictions"] == 1
    assert ("peakMemory" in incident) == is_memory
