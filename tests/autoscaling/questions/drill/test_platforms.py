"""Spot notices and upgrades as EKS, GKE, AKS and Karpenter handle them."""

import pytest

from stowplan_operator.sources.snapshot.redaction import redact
from support.drill_clusters import Cluster
from support.faults import controller, labelled, play

EKS = {"eks.amazonaws.com/nodegroup": "web"}
GKE = {"cloud.google.com/gke-nodepool": "web"}
AKS = {"kubernetes.azure.com/agentpool": "web"}
SELF_MANAGED_SPOT = {"alpha.eksctl.io/nodegroup-name": "web", "node-lifecycle": "spot"}


def causes(drill):
    return [(each.code, each.cause) for each in drill.findings]


@pytest.mark.parametrize(
    ("labels", "cloud", "daemon", "cause"),
    [
        ({**EKS, "eks.amazonaws.com/capacityType": "SPOT"}, "aws", "logs", None),
        ({**AKS, "kubernetes.azure.com/scalesetpriority": "spot"}, "azure", "logs", None),
        ({**GKE, "cloud.google.com/gke-spot": "true"}, "gce", "logs", "spot-shutdown"),
        ({**GKE, "cloud.google.com/gke-preemptible": "true"}, "gce", "logs", "spot-shutdown"),
        (SELF_MANAGED_SPOT, "aws", "logs", "no-spot-handler"),
        (SELF_MANAGED_SPOT, "aws", "aws-node-termination-handler", None),
    ],
)
def test_a_budget_protects_spot_pods_only_if_something_drains(tmp_path, labels, cloud, daemon, cause):
    cluster = labelled(Cluster(), labels, slice(1, 3), cloud)
    cluster.deployment("web", 2, ready_after=5).budget("web", maxUnavailable=1).daemons(daemon)
    assert causes(play(tmp_path, cluster, {"spotLost": {}})) == ([("drill-down", cause)] if cause else [])


@pytest.mark.parametrize(
    ("settings", "is_heard"),
    [
        ({}, False),
        ({"env": [{"name": "CLUSTER_NAME"}, {"name": "INTERRUPTION_QUEUE", "value": "queue"}]}, True),
        ({"args": ["--interruption-queue", "queue"]}, True),
        ({"envFrom": [{"configMapRef": {"name": "settings"}}]}, True),
    ],
)
def test_karpenter_hears_a_notice_only_through_its_queue(tmp_path, settings, is_heard):
    cluster = labelled(Cluster(3, ["spot", "on-demand"]), {}, cloud="aws")
    labelled(cluster, {"karpenter.sh/capacity-type": "on-demand"}, slice(1))
    cluster.deployment("web", 2).budget("web", maxUnavailable=1)
    cluster.running(controller("karpenter/controller:1", {"env": [{"name": "CLUSTER_NAME"}], **settings}))
    cluster.items = [redact(redact(each)) for each in cluster.items]
    drill = play(tmp_path, cluster, {"spotLost": {}})
    assert causes(drill) == ([] if is_heard else [("drill-down", "no-interruption-queue")])


def test_eks_adds_two_nodes_a_zone_moves_each_pod_once_and_pauses(tmp_path):
    drill = play(tmp_path, labelled(Cluster(9), EKS).deployment("login", 1, ready_after=30), {"upgrade": {}})
    assert (max(each.nodes for each in drill.timeline), drill.timeline[-1].nodes) == (15, 9)
    assert 9 * 60 < drill.duration_seconds < 10 * 60
    assert 30 <= drill.harms[0].down_seconds < 60


def test_a_workload_that_tolerates_every_taint_endangers_an_eks_upgrade(tmp_path):
    cluster = labelled(Cluster(), EKS).deployment("web", 3, tolerations=[{"operator": "Exists"}])
    drill = play(tmp_path, cluster.budget("web", maxUnavailable=1), {"upgrade": {}})
    assert drill.status != "passed"
    assert (drill.findings[0].cause, drill.findings[0].objects) == ("tolerates-cordon", ("Deployment shop/web",))


def test_a_surge_is_a_share_of_each_pool(tmp_path):
    """A third of all nine nodes would drain both nodes of the small pool at once."""
    small = {"kubernetes.azure.com/agentpool": "small"}
    cluster = labelled(labelled(Cluster(9), AKS), small, slice(1, 3)).deployment("web", 2, nodeSelector=small)
    assert play(tmp_path, cluster, {"upgrade": {"maxSurge": "33%"}}).status == "passed"


@pytest.mark.parametrize(("labels", "status"), [(GKE, "passed"), (AKS, "degraded")])
def test_gke_upgrades_one_zone_at_a_time(tmp_path, labels, status):
    cluster = labelled(Cluster(), labels).deployment("web", 3, ready_after=10)
    assert play(tmp_path, cluster, {"upgrade": {"maxSurge": "3"}}).status == status


def test_gke_overrides_a_budget_after_an_hour(tmp_path):
    cluster = labelled(Cluster(1), GKE).deployment("web", 2).budget("web", maxUnavailable=0)
    drill = play(tmp_path, cluster, {"upgrade": {}})
    assert causes(drill) == [("upgrade-forced", "pdb"), ("drill-down", "evicted-by-force")]
    assert (drill.status, drill.duration_seconds) == ("degraded", pytest.approx(3630, abs=10))


@pytest.mark.parametrize(("priority", "found"), [("spot", [("drill-down", "spot-upgrade")]), ("regular", [])])
def test_aks_upgrades_a_spot_pool_without_a_surge_or_a_drain(tmp_path, priority, found):
    cluster = labelled(Cluster(1), {**AKS, "kubernetes.azure.com/scalesetpriority": priority})
    cluster.deployment("web", 2).budget("web", maxUnavailable=1)
    assert causes(play(tmp_path, cluster, {"upgrade": {}})) == found
