"""A long scale-up is not a replica that stays away."""

import json
from types import SimpleNamespace

import pytest

from autoscaling.cosim.engine.scenes import deployment, play, scene
from stowplan_autoscaling.cosim.results.hpa_history import is_slow_scale_up
from stowplan_autoscaling.cosim.results.missing_replicas import MissingReplicas
from stowplan_autoscaling.cosim.results.records import Waiting


@pytest.mark.parametrize(
    ("ready", "is_stuck"),
    [
        pytest.param(range(20), False, id="each replica comes after two minutes"),
        pytest.param([1] * 20, True, id="the second never comes"),
        pytest.param([*[1] * 10, *range(12, 22)], True, id="the second comes after ten minutes"),
        pytest.param([*[1] * 9, *range(11, 22)], False, id="the second comes after nine minutes"),
    ],
)
def test_one_count_must_be_missing_for_ten_minutes(ready, is_stuck):
    missing = MissingReplicas()
    for minute, count in enumerate(ready):
        row = SimpleNamespace(seconds=60 * minute, replicas=minute + 2, ready=count)
        missing.take([row], has_shortfall=row.ready < row.replicas)
    assert missing.was_stuck(1200) == is_stuck


@pytest.mark.parametrize(
    ("waiting", "restarts", "is_stuck"),
    [(Waiting(node=300, image=300), 0, True), (Waiting(autoscaler=900, node=300), 0, False), (Waiting(), 1, True)],
)
def test_one_slow_or_restarted_pod_is_enough(waiting, restarts, is_stuck):
    missing = MissingReplicas()
    missing.take_pods([SimpleNamespace(waiting=waiting, restarts=restarts, ready=None, ended=None)])
    assert missing.was_stuck(1200) == is_stuck


@pytest.mark.parametrize(
    ("ends", "ready", "is_stuck"),
    [
        pytest.param(range(0, 1200, 180), 0, False, id="a rollout replaces one ready pod after the other"),
        pytest.param(range(0, 1200, 180), None, True, id="each pod ends before it is ready"),
        pytest.param([0, 180, 360], 0, True, id="the rollout stops"),
    ],
)
@pytest.mark.parametrize("has_recovered", [True, False])
def test_the_count_of_a_rollout_is_another_replica_each_time(ends, ready, is_stuck, has_recovered):
    missing = MissingReplicas()
    rows = [SimpleNamespace(seconds=0, replicas=12, ready=11)]
    if has_recovered:
        rows.append(SimpleNamespace(seconds=1200, replicas=12, ready=12))
    missing.take(rows, has_shortfall=True)
    missing.take_pods([SimpleNamespace(waiting=Waiting(), restarts=0, ready=ready, ended=end) for end in ends])
    assert missing.was_stuck(1200) == is_stuck


@pytest.mark.parametrize(
    ("times", "missing", "is_slow"),
    [
        ([(0, 300)], 2, True),
        ([(0, 285)], 2, False),
        ([(0, 300)], 1, False),
        ([(0, 150), (750, 900)], 2, True),
        ([(0, 150), (765, 915)], 2, False),
    ],
)
def test_a_policy_must_deny_two_replicas_and_limit_for_5_of_15_minutes(times, missing, is_slow):
    assert is_slow_scale_up(SimpleNamespace(times=times), missing) == is_slow


def test_a_run_in_which_some_pod_is_always_starting_has_no_finding(tmp_path):
    start = "2026-01-05T10:00:00Z"
    web = deployment(readinessProbe={"tcpSocket": {"port": 80}, "initialDelaySeconds": 120})
    steps = [
        {"op": "scale", "at": 60 * count, "workload": "Deployment shop/web", "replicas": count}
        for count in range(2, 15)
    ]
    (tmp_path / "timeline.json").write_text(json.dumps({"start": start, "changes": steps}))
    report = play(tmp_path, scene(web, start=start, duration="15m", timeline={"file": "timeline.json"})).report
    assert "replicas-not-ready" not in [found.code for found in report.finding_details]
