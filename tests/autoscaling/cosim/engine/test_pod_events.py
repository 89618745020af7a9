"""Which deletions restart consolidateAfter, as tests/live/pod_events.py observes it on the real Karpenter."""

import json

import pytest

from autoscaling.cosim.engine.scenes import deployment, play
from stowplan_autoscaling.results import NodeRecord
from support.pooled_scenes import pooled


@pytest.mark.parametrize(("grace", "steps", "kept"), [(30, [0], 4), (0, [3, 2, 1, 0], 4), (0, [0], 1)])
def test_of_pods_that_vanish_together_only_one_keeps_its_node(tmp_path, grace, steps, kept):
    web = deployment(replicas=4, resources={"requests": {"cpu": "3"}})
    web["spec"]["template"]["spec"]["terminationGracePeriodSeconds"] = grace
    changes = [
        {"op": "scale", "at": 240 + second, "workload": "Deployment shop/web", "replicas": replicas}
        for second, replicas in enumerate(steps)
    ]
    (tmp_path / "timeline.json").write_text(json.dumps({"start": "2026-01-05T00:00:00Z", "changes": changes}))
    disruption = {"consolidationPolicy": "WhenEmpty", "consolidateAfter": "3m", "budgets": [{"nodes": "100%"}]}
    pool = {"initial": 4, "disruption": disruption}
    played = play(tmp_path, pooled(web, pool=pool, duration="9m", timeline={"file": "timeline.json"}))
    assert sum(node.disrupted >= 240 + 180 for node in played.rows(NodeRecord)) == kept
