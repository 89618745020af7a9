"""The moments that the node map shows."""

import numpy as np
import pytest

from stowplan_autoscaling.questions.report.map_moments import _middle_of_largest, _typical_time

TIMES = np.arange(0.0, 61, 15)


@pytest.mark.parametrize(("checks", "typical"), [([], 45), ([0], 45), ([0, 30, 60], 30), ([30, 45], 45)])
def test_the_typical_moment_is_a_check_near_the_average_and_has_no_pending_pod_or_booting_node(
    tmp_path, checks, typical
):
    (tmp_path / "series").mkdir()
    rows = ["seconds,nodes,ready,pending", "0,2,2,0", "15,2,2,1", "30,3,2,0", "45,3,3,0", "60,3,3,0"]
    (tmp_path / "series/cluster.csv").write_text("\n".join(rows) + "\n")
    apart = np.array([0.0, 3, 3, 4, 5])
    assert _typical_time([str(tmp_path)], TIMES, apart, np.isin(TIMES, checks)) == typical


@pytest.mark.parametrize(("checks", "peak"), [([60], 30), ([15, 60], 15)])
def test_a_peak_is_at_a_check_only_if_that_has_the_peak(checks, peak):
    assert _middle_of_largest(TIMES, np.array([0.0, 2, 2, 2, 1]), np.isin(TIMES, checks)) == peak
