"""An annotation that describes a workload counts for the baseline too when it comes with the change."""

import pytest

from stowplan_autoscaling.cosim.loading.checks.run_times import RUN_TIME
from stowplan_autoscaling.inputs.scaler_metrics import METRIC_KIND, QUEUE_BACKLOG, annotation
from support.drill_clusters import Cluster
from support.edits import proposed
from support.eks_dump import autoscaler


@pytest.mark.parametrize(
    ("key", "today", "given", "described"),
    [
        (METRIC_KIND, "", "arrivals", "arrivals"),
        (METRIC_KIND, "arivals", "arrivals", "arrivals"),
        (METRIC_KIND, "", "arrivals,backlog", ""),
        (QUEUE_BACKLOG, "", "jobs_pending", "jobs_pending"),
        (RUN_TIME, "", "50m", "50m"),
        (RUN_TIME, "10m", "50m", "10m"),
        ("stowplan.io/frozen", "", "always", ""),
    ],
)
def test_the_cluster_gets_the_descriptions_that_all_alternatives_share(key, today, given, described):
    cluster, scaler = Cluster().deployment("web", 2), autoscaler("web", 2)
    if today:
        scaler["metadata"]["annotations"] = {key: today}
    cluster.add(scaler)
    proposal, _ = proposed(cluster.items, sets=[f'hpa/web:metadata.annotations["{key}"]={given}'])
    assert annotation(*proposal.described([scaler]), key) == described
