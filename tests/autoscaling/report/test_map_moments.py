"""The moments that the node map shows."""

import numpy as np

from stowplan_autoscaling.report.map_moments import _typical_time


def test_the_typical_moment_has_no_pending_pod_and_no_booting_node(tmp_path):
    (tmp_path / "series").mkdir()
    rows = ["seconds,nodes,ready,pending", "0,2,2,0", "15,2,2,1", "30,3,2,0", "45,3,3,0", "60,3,3,0"]
    (tmp_path / "series/cluster.csv").write_text("\n".join(rows) + "\n")
    apart = np.array([0.0, 3, 3, 4, 5])
    assert _typical_time([str(tmp_path)], np.arange(0.0, 61, 15), apart) == 45
