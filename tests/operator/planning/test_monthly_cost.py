"""A month is priced at the rate after a change, and the transition is shown once."""

import json
import re
from random import Random

import pytest

from support.commands import invoke
from support.drill_clusters import Cluster
from support.eks_dump import stored, template
from support.priced_clusters import NODE, candidates, grouped, monthly, plan, write_catalog

pytestmark = pytest.mark.slow

MONDAY_NOON = "2026-01-05T12:00:00Z"


def full(nodes, **disruption):
    return Cluster(nodes, ["on-demand"], disruption=disruption).deployment("web", nodes, cpu="2500m")


def with_type(folder, cluster, instance_type, **spec):
    """Compare a cluster with one whose NodePool asks for another type, and return the text."""
    pool = json.loads(json.dumps(cluster.of("NodePool")[0]).replace("m5.xlarge", instance_type))
    pool["metadata"] = {"name": "default"}
    both = [{"name": "current"}, {"name": "proposed", "objects": [pool]}]
    write_catalog(folder)
    source = cluster.write(folder, start=MONDAY_NOON, seeds=1, instanceTypesFile="types.csv", candidates=both, **spec)
    return " ".join(invoke("compare", "-f", source, "-j1", "--no-report", "--results", folder / "out").output.split())


@pytest.mark.parametrize("seed", range(3))
def test_replacing_nodes_by_ones_of_equal_price_costs_nothing_a_month(tmp_path, seed):
    random = Random(seed)
    nodes = random.randint(2, 6)
    cluster = full(nodes, budgets=[{"nodes": random.choice(["1", "50%", "100%"])}])
    with_type(tmp_path, cluster, "m6i.xlarge", seed=seed, duration=random.choice(["10m", "1h"]))
    assert monthly(tmp_path) == pytest.approx([nodes * NODE] * 2, abs=0.01)
    assert 0 < candidates(tmp_path)[1]["transition"]["cost"] < 0.02 * nodes


@pytest.mark.parametrize(("seed", "window"), list(enumerate(["5m", "20m", "2h"])))
def test_under_steady_load_the_month_does_not_depend_on_the_window(tmp_path, seed, window):
    with_type(tmp_path, full(4), "m6a.xlarge", seed=seed, duration=window)
    assert monthly(tmp_path) == pytest.approx([4 * NODE, 3 * NODE], abs=0.01)


def test_a_transition_that_waits_for_the_weekend_is_priced_and_timed(tmp_path):
    weekdays = {"nodes": "0", "schedule": "0 0 * * 1", "duration": "120h"}
    text = with_type(tmp_path, full(4, budgets=[{"nodes": "1"}, weekdays]), "m6a.xlarge")
    transition = candidates(tmp_path)[1]["transition"]
    assert monthly(tmp_path) == pytest.approx([4 * NODE, 3 * NODE], abs=0.01)
    assert transition["seconds"] / 3600 == pytest.approx(108.3, abs=0.3)
    assert transition["cost"] == pytest.approx(108 * 4 * 0.05, rel=0.02)
    assert "takes about 5 days" in text
    assert "Only the first 60 min were checked for harm" in text


def test_nodes_that_may_never_be_replaced_save_nothing(tmp_path):
    text = with_type(tmp_path, full(2, budgets=[{"nodes": "0"}]), "m6a.xlarge")
    assert monthly(tmp_path) == pytest.approx([2 * NODE] * 2, abs=0.01)
    assert "2 old nodes" in text


def test_a_peak_during_the_transition_is_priced_on_both_sides(tmp_path):
    """Dropping the start of the window would drop the peak."""
    cluster = full(4).hpa("web", 4, 60, 4)
    series = {"steps": {"points": [{"at": "0s", "value": 8}, {"at": "20m", "value": 1}]}}
    target = {"kind": "Deployment", "namespace": "shop", "name": "web"}
    with_type(
        tmp_path, cluster, "m6a.xlarge", demand=[{"name": "web", "target": target, "series": series, "usage": {}}]
    )
    before, after = monthly(tmp_path)
    assert 2.2 * NODE < before < 3.8 * NODE
    assert after == pytest.approx(0.75 * before, rel=0.02)


def test_a_replacement_gets_no_credit_for_the_spare_nodes_at_the_start_of_a_window(tmp_path):
    cluster = grouped([("work", 3, 1, 5)], flags=None).deployment("web", 2)
    series = {"steps": {"points": [{"at": "0s", "value": "100m"}, {"at": "20m", "value": "300m"}]}}
    target = {"kind": "Deployment", "namespace": "shop", "name": "web"}
    demand = [{"name": "web", "target": target, "series": series, "usage": {}}]
    edits = {"groups": {"work": {"instanceType": "m6i.xlarge"}}}
    both = [{"name": "current"}, {"name": "proposed", "spec": {"groupEdits": edits}}]
    write_catalog(tmp_path)
    source = cluster.write(tmp_path, seeds=1, instanceTypesFile="types.csv", demand=demand, candidates=both)
    invoke("compare", "-f", source, "-j1", "--no-report", "--results", tmp_path / "out")
    before, after = monthly(tmp_path)
    assert before > 1.2 * NODE
    assert after == pytest.approx(before, rel=0.02)


def test_the_node_of_a_cron_job_is_no_transition(tmp_path):
    cluster = full(2)
    pod = template("report", cpu="3")
    pod["spec"]["restartPolicy"] = "Never"
    job = {"spec": {"template": pod, "activeDeadlineSeconds": 600}}
    cluster.add(stored("CronJob", "report", {"schedule": "5 * * * *", "jobTemplate": job}))
    with_type(tmp_path, cluster, "m6i.xlarge")
    before, after = monthly(tmp_path)
    assert before > 2.05 * NODE
    assert after == pytest.approx(before, rel=0.01)


def test_the_cost_gate_reads_the_rate(tmp_path):
    label = "nodepool/default:spec.template.metadata.labels.team=shop"
    text = plan(tmp_path, full(3), "--set", label, "--max-cost-increase", "1")
    assert re.search(r"USD a month ([\d,]+) \1 ", text)
    assert "Replacing or removing the nodes takes about" in text
    before, after = (candidate["metrics"]["cost"]["median"] for candidate in candidates(tmp_path))
    assert after > before


def test_a_cluster_costs_what_its_real_nodes_cost(tmp_path):
    text = plan(tmp_path, Cluster(3, ["on-demand"]).deployment("web", 1))
    assert "This cluster costs 438 USD a month, and 146 USD once" in text
    assert "cluster-shrinks" in {finding["code"] for finding in candidates(tmp_path)[0]["findings"]}


@pytest.mark.parametrize(("days", "is_said"), [("1-5", True), ("*", False)])
def test_a_weekly_schedule_names_the_days_that_were_priced(tmp_path, days, is_said):
    hours = {"timezone": "UTC", "start": f"0 8 * * {days}", "end": f"0 20 * * {days}", "desiredReplicas": "1"}
    spec = {"scaleTargetRef": {"name": "web"}, "triggers": [{"type": "cron", "metadata": hours}]}
    meta = {"name": "web", "namespace": "shop"}
    scaler = {"apiVersion": "keda.sh/v1alpha1", "kind": "ScaledObject", "metadata": meta, "spec": spec}
    both = [{"name": "current"}, {"name": "proposed", "objects": [scaler]}]
    source = full(1).write(tmp_path, start=MONDAY_NOON, seeds=1, candidates=both)
    result = invoke("compare", "-f", source, "-j1", "--no-report", "--results", tmp_path / "out", "-o", "json")
    assert ("from Monday 12:00 to Monday 13:00 UTC" in str(json.loads(result.stdout)["premises"])) == is_said


def test_pods_without_a_controller_have_requests_in_the_cost_table(tmp_path):
    cluster = Cluster(1)
    cluster.pod("notebook", template("notebook", cpu="1500m"), None)
    plan(tmp_path, cluster)
    rows = candidates(tmp_path)[0]["allocation"]["byNamespace"]
    assert {row["name"]: row["cpuRequested"] for row in rows}["shop"] == 1.5
