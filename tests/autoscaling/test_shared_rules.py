"""Rules that several parts need have one implementation. These are the inputs on which copies would differ first."""

from __future__ import annotations

import msgspec
import pytest
import yaml

from autoscaling.cosim.engine.scenes import daemon_set, node
from conformance.drivers.controllers.quantity_format import format_like
from stowplan_autoscaling.inputs.cron.errors import ScheduleError
from stowplan_autoscaling.inputs.cron.schedule import parse_schedule
from stowplan_autoscaling.inputs.load import load_cluster
from stowplan_scheduler.objects import Pod
from stowplan_scheduler.quantity import parse_quantity


def test_a_static_run_updates_a_daemon_toleration_in_its_place(tmp_path):
    """AddOrUpdateTolerationInPodSpec keeps the order of the template."""
    agent = daemon_set()
    agent["spec"]["template"]["spec"]["tolerations"] = [
        {"key": "node.kubernetes.io/unreachable", "operator": "Exists", "effect": "NoExecute", "tolerationSeconds": 5},
        {"key": "gpu", "operator": "Exists"},
    ]
    path = tmp_path / "cluster.yaml"
    path.write_text(yaml.safe_dump_all([node("n1"), agent]))
    (pod,) = load_cluster([str(path)]).pods
    first = [(each.key.rpartition("/")[2], each.toleration_seconds) for each in pod.spec.tolerations[:3]]
    assert first == [("unreachable", None), ("gpu", None), ("not-ready", None)]


@pytest.mark.parametrize(("text", "message"), [("9999999h", "invalid duration"), ("5", "missing unit in duration")])
def test_a_cron_interval_has_the_errors_of_go(text, message):
    with pytest.raises(ScheduleError, match=f"failed to parse duration @every {text}: time: {message}"):
        parse_schedule(f"@every {text}")


@pytest.mark.parametrize(
    ("requests", "total", "text"),
    [
        (["0m", "1Gi"], "2Gi", "2Gi"),
        (["1e3"], "2000", "2e3"),
        (["1Ki"], "1024500m", "1024500m"),
        ([], "1500m", "1500m"),
    ],
)
def test_a_sum_is_written_like_its_first_term_that_is_not_zero(requests, total, text):
    containers = [{"name": "c", "resources": {"requests": {"memory": each}}} for each in requests]
    pod = msgspec.convert({"spec": {"containers": containers}}, Pod)
    assert format_like("memory", parse_quantity(total), [pod]) == text
