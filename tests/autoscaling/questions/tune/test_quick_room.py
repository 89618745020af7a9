"""`tune --quick` checks that larger pods have room."""

import pytest

from stowplan_autoscaling.tuning import Rules
from stowplan_operator.planning import Tuning, tune
from support.simulations import write
from support.tuning import Here, deployment, simulation, usage


@pytest.mark.parametrize(("cores", "fits"), [("16", True), ("4", False)])
def test_a_repair_of_cpu_alone_needs_room_on_fixed_nodes(cores, fits, tmp_path):
    cluster = {"nodeGroups": [{"name": "plain", "count": 2, "capacity": {"cpu": cores, "memory": "8Gi"}}]}
    web = deployment("web", cpu="500m", memory="256Mi", replicas=6)
    file = write(tmp_path, simulation([web], [usage("web", 6.5)], cluster=cluster))
    tuning = Tuning(file=file, rules=Rules(trials=0, margin=0.15), quick=True, with_report=False)
    report = tune(tuning, str(tmp_path / "out"), executor=Here())
    assert [edit.field for change in report.changes for edit in change.edits] == (["cpu"] if fits else [])
    assert any("may not fit" in note.reason for note in report.left_out) != fits
