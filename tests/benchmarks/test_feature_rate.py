"""The workloads with volumes, devices and preemption."""

import pytest

from benchmarks.feature_rate import measure
from benchmarks.table import FEATURES


@pytest.mark.parametrize("workload", FEATURES)
def test_every_pod_is_placed_and_upstream_has_the_workload(repository, workload):
    assert measure(workload, 6, 2, 10, 0)["placed"] == 10
    assert f'case "{workload}":' in (repository / "tests/benchmarks/upstream/features.go").read_text()
