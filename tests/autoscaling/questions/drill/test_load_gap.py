"""Load updates a second apart, as a large drill has them, find the same harm as immediate ones."""

import pytest

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.engine.load import engine
from stowplan_autoscaling.drills import Rehearsal, Settings
from stowplan_autoscaling.questions.drill.runs import Runs
from support.drill_clusters import Cluster


@pytest.mark.slow
@pytest.mark.parametrize("has_contention", [False, True])
def test_no_harm_is_missed(tmp_path, monkeypatch, has_contention):
    cluster = Cluster(3, ["on-demand"]).deployment("login", 1).deployment("idle", 3).hpa("idle", 3, "50m", 3)
    cluster.deployment("web", 3, ready_after=40).hpa("web", 3, "3" if has_contention else "480m", 3)
    if has_contention:
        for found in (*cluster.of("Deployment"), *cluster.of("ReplicaSet"), *cluster.of("Pod")):
            pod = found["spec"].get("template", found)
            pod["spec"]["containers"][0]["resources"].pop("limits", None)
    source, settings = cluster.write(tmp_path), Settings(kinds=["zone", "upgrade"], tries_fixes=False)

    def harms(gap):
        monkeypatch.setattr(engine, "DRILL_PER_POD", gap)
        report = Rehearsal(Runs(source=source, results=str(tmp_path / str(gap))), settings).run()
        return {(drill.title, drill.status, harm.workload): harm for drill in report.drills for harm in drill.harms}

    exact, coarse = harms(0), harms(SECOND)
    assert any(harm.lost_seconds and not harm.down_seconds for harm in exact.values())
    assert coarse.keys() == exact.keys()
    for key, harm in exact.items():
        assert coarse[key].down_seconds == harm.down_seconds
        assert coarse[key].lost_seconds == pytest.approx(harm.lost_seconds, abs=1)
