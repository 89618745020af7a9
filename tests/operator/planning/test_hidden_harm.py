"""Harm that the measured part of a run does not show: while it settles, or once the old nodes are gone."""

import json
from copy import deepcopy

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.judge.checks.static import static_findings
from support import eks_dump
from support.drill_clusters import Cluster
from support.eks_dump import stored
from support.job_pods import RUNNERS, arrival, template
from support.priced_clusters import grouped, plan

GATE = "--fail-on=harm,not-evaluated"
SUPPLIES = {"karpenter": lambda: Cluster(2, karpenter=["on-demand"]), "group": lambda: grouped([("work", 2, 1, 9)])}


def with_full_nodes(supply, kind, policy):
    """Each node has a pod of `orders`, which has a high priority, and the only pod of a neighbour."""
    cluster = SUPPLIES[supply]().deployment("orders", 2, "1", priorityClassName="apps")
    priority = stored("PriorityClass", "apps", {}, namespace="", value=1000, preemptionPolicy=policy)
    del priority["spec"]
    cluster.add(priority | {"apiVersion": "scheduling.k8s.io/v1"})
    for pod in cluster.of("Pod")[-2:]:
        pod["spec"]["priority"] = 1000
    for name in ("web", "cart"):
        if kind == "Deployment":
            cluster.deployment(name, 1, "2500m")
        elif kind == "StatefulSet":
            cluster.stateful_set(name, cpu="2500m")
        else:
            owner = stored(kind, name, {}) | {"apiVersion": "argoproj.io/v1alpha1"}
            cluster.pod(name, eks_dump.template(name, "2500m", restartPolicy="Never"), owner)
    return cluster


@pytest.mark.slow
@pytest.mark.parametrize(
    ("supply", "kind"), [("karpenter", "Deployment"), ("group", "StatefulSet"), ("karpenter", "Workflow")]
)
def test_a_pod_that_is_preempted_while_the_run_settles_is_harm_until_the_step_is_followed(tmp_path, supply, kind):
    options = "-q", "--set=deploy/shop/orders:replicas=3", GATE
    text = plan(tmp_path, with_full_nodes(supply, kind, "PreemptLowerPriority"), *options, code=3)
    assert text.startswith("Harm")
    assert "preempted" in text
    assert "preemptionPolicy: Never" in text.partition("Next:")[2]
    assert plan(tmp_path, with_full_nodes(supply, kind, "Never"), *options).startswith("No harm found")


def misfits(folder, supply, change, pods, arrives=True):
    """Return the failed checks of a change, beside a recorded group of one-off pods."""
    changes = [arrival("linux", 60 if arrives else 7200, 600)]
    timeline = {"start": "2026-01-05T00:00:00Z", "templates": {"linux": pods}, "changes": changes}
    (folder / "timeline.json").write_text(json.dumps(timeline))
    candidates = [{"name": "old"}, {"name": "new", **change}]
    source = supply.write(folder, start=timeline["start"], timeline={"file": "timeline.json"}, candidates=candidates)
    return static_findings(*(load_simulation(source, candidate=name) for name in ("old", "new")))


def smaller(supply, cluster):
    """Return the change from four cores to two."""
    if supply == "group":
        return {"spec": {"groupEdits": {"groups": {"work": {"instanceType": "m5.large"}}}}}
    [pool] = deepcopy(cluster.of("NodePool"))
    pool["spec"]["template"]["spec"]["requirements"][0]["values"] = ["m5.large"]
    return {"patches": [{"target": {"kind": "NodePool", "name": "default"}, "patch": {"spec": pool["spec"]}}]}


@pytest.mark.parametrize("supply", SUPPLIES)
@pytest.mark.parametrize(
    ("cpu", "arrives", "fails"),
    [(3, True, True), (1, True, False), (3, False, False), (5, True, False)],
    ids=["too large", "fits", "does not arrive", "never did fit"],
)
def test_recorded_jobs_must_fit_a_node_that_stays_or_can_be_launched(tmp_path, supply, cpu, arrives, fails):
    cluster = SUPPLIES[supply]()
    found = misfits(tmp_path, cluster, smaller(supply, cluster), template(cpu=cpu), arrives)
    assert [(finding.workload, finding.cause, bool(finding.fix)) for finding in found] == [
        (RUNNERS, "no-type-fits", True)
    ] * fails


def test_recorded_jobs_may_use_a_node_outside_the_changed_pool(tmp_path):
    cluster = SUPPLIES["karpenter"]()
    del cluster.of("Node")[0]["metadata"]["labels"]["karpenter.sh/nodepool"]
    assert not misfits(tmp_path, cluster, smaller("karpenter", cluster), template(cpu=3))


@pytest.mark.slow
def test_a_fixed_group_grows_by_as_many_nodes_as_the_added_members_need(tmp_path):
    term = {"topologyKey": "kubernetes.io/hostname", "labelSelector": {"matchLabels": {"app": "db"}}}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    cluster = Cluster(3).stateful_set("db", (0, 1, 2), affinity=apart)
    for node in cluster.of("Node"):
        node["metadata"]["labels"]["eks.amazonaws.com/nodegroup"] = "work"
    assert "from 3 to 8 nodes" in plan(tmp_path, cluster, "-q", "--set=sts/shop/db:replicas=8", GATE, code=3)
