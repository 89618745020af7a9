"""No history has the run time of a new CronJob, although its cost depends on it."""

import json

import pytest

from support.drill_clusters import Cluster
from support.priced_clusters import NODE, grouped, monthly, plan

pytestmark = [pytest.mark.slow, pytest.mark.shares_runs]

ASSUMED = "The pods of CronJob shop/export are assumed to run for a minute"


def plan_cron_job(folder, annotations, cluster, schedule="0 3 * * *"):
    pod = {"restartPolicy": "Never", "containers": [{"name": "app", "image": "app"}]}
    pod["containers"][0]["resources"] = {"requests": {"cpu": "3"}}
    spec = {"schedule": schedule, "jobTemplate": {"spec": {"template": {"spec": pod}}}}
    metadata = {"name": "export", "namespace": "shop", "annotations": annotations}
    cron_job = {"apiVersion": "batch/v1", "kind": "CronJob", "metadata": metadata, "spec": spec}
    (folder / "new.json").write_text(json.dumps(cron_job))
    return plan(folder, cluster.deployment("web", 2, cpu="1"), "-f", folder / "new.json")


def test_the_assumed_minute_stands_in_the_answer(tmp_path):
    """It was only a warning, beside a cost that was almost a node too low."""
    assert ASSUMED in plan_cron_job(tmp_path, {}, Cluster(2)).partition("Not certain")[2]


def test_an_annotation_states_the_run_time(tmp_path):
    cluster = grouped([("work", 1, 1, 5)], flags=["--scale-down-unneeded-time=1m", "--scale-down-delay-after-add=1m"])
    text = plan_cron_job(tmp_path, {"stowplan.io/run-time": "19m"}, cluster, "*/20 * * * *")
    today, proposed = monthly(tmp_path)
    assert proposed - today > 0.6 * NODE
    assert "a minute" not in text


def test_an_annotation_that_is_no_duration_is_named(tmp_path):
    text = plan_cron_job(tmp_path, {"stowplan.io/run-time": "19 minutes"}, Cluster(2))
    assert '"19 minutes" must be a duration' in text
    assert ASSUMED in text
