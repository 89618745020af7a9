"""A plan follows the releases of the cluster's kubelets and of its Cluster Autoscaler."""

import json

import pytest

from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.judge.checks.rollout import Releases
from stowplan_autoscaling.questions.judge.checks.static import static_findings
from stowplan_operator.planning import Inputs, Proposal, prepared
from stowplan_operator.sources.snapshot.anonymizer import Anonymizer
from support.eks_dump import workload
from support.priced_clusters import grouped

TIMEOUT = "autoscaler/default:blocking-system-pod-distruption-timeout=2h"


def cluster_of(*kubelets, autoscaler="v1.34.0", flags=()):
    cluster = grouped([("work", len(kubelets), 1, 5)], flags=["--nodes=1:5:work", *flags])
    for node, version in zip(cluster.of("Node"), kubelets, strict=True):
        node["status"]["nodeInfo"] = {"kubeletVersion": version}
    [deployment] = cluster.of("Deployment")
    deployment["spec"]["template"]["spec"]["containers"][0]["image"] = f"cluster-autoscaler:{autoscaler}"
    return cluster


@pytest.fixture
def sides(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def load(cluster, *sets):
        cluster.write(tmp_path)
        with prepared(Inputs(snapshot="cluster.json"), "out", Proposal(sets=list(sets))) as written:
            return list(plan_of(written.source).loaded.values())

    return load


@pytest.mark.parametrize(
    ("kubelets", "release"),
    [
        (["v1.31.5-eks-5d632ec", "v1.19.10-vk-azure-aci-v1.6.1"], "1.31"),
        (["v1.9.11", "v1.36.1+rke2r1"], "1.36"),
        (["", "v1.40.0-rc.1+k3s1"], "1.40"),
        (["", "kwok"], "1.37"),
    ],
)
def test_the_scheduler_of_both_sides_has_the_release_of_an_anonymized_snapshot(sides, kubelets, release):
    cluster, names = cluster_of(*kubelets, autoscaler="v1.31.2"), Anonymizer()
    cluster.items[:] = [names.object(value) for value in cluster.items]
    before, after = sides(cluster, "autoscaler/default:unneededTime=1h")
    assert str(before.scheduler.kubernetes) == str(after.scheduler.kubernetes) == release
    assert list(after.spec.supply.cluster_autoscaler.expander) == ["random"]


def test_a_flag_that_the_running_autoscaler_lacks_is_refused(sides):
    """The autoscaler would exit with "unknown flag", while the run showed a saving."""
    with pytest.raises(InputError, match=r"distruption-timeout.*needs Cluster Autoscaler 1\.33 or newer"):
        sides(cluster_of("v1.32.1", autoscaler="v1.32.1"), TIMEOUT)


def test_the_same_flag_is_simulated_if_the_autoscaler_has_it(sides):
    _, after = sides(cluster_of("v1.33.1", autoscaler="v1.33.0"), TIMEOUT)
    assert after.spec.supply.cluster_autoscaler.flags["blocking-system-pod-distruption-timeout"] == "2h"


@pytest.mark.parametrize(("strategy", "is_down"), [("Recreate", True), ("OnDelete", False)])
def test_a_stateful_set_that_recreates_its_pods_is_down_in_each_rollout(sides, strategy, is_down):
    cluster = cluster_of("v1.38.0", "v1.38.0")
    cluster.add(workload("StatefulSet", "db", 3, cpu="10m"))
    before, after = sides(cluster, f"statefulset/db:spec.updateStrategy={{type: {strategy}}}")
    [database] = after.of("StatefulSet")
    assert not Releases(before, {}).stops_all_pods(database.described)
    assert Releases(after, {}).stops_all_pods(database.described) == is_down


@pytest.mark.parametrize(("autoscaler", "default"), [("v1.32.1", "random"), ("v1.33.0", "least-waste")])
def test_a_removed_flag_has_the_default_of_the_running_autoscaler(sides, autoscaler, default):
    cluster = cluster_of("v1.33.1", autoscaler=autoscaler, flags=["--expander=most-pods"])
    _, after = sides(cluster, "autoscaler/default:expander=null")
    assert list(after.spec.supply.cluster_autoscaler.expander) == [default]


@pytest.mark.parametrize(
    ("kubelet", "init_limit", "is_refused"),
    [("v1.38.0", "2Gi", True), ("v1.38.0", "1024Mi", False), ("v1.37.2", "2Gi", False)],
)
def test_an_init_containers_limit_above_the_pods_is_refused_since_1_38(sides, kubelet, init_limit, is_refused):
    cluster = cluster_of(kubelet)
    cluster.add(workload("Deployment", "web", 1, cpu="10m"))
    resources = {"requests": {"memory": "1Mi"}, "limits": {"memory": init_limit}}
    init = json.dumps([{"name": "setup", "image": "setup", "resources": resources}])
    before, after = sides(
        cluster,
        "deployment/web:spec.template.spec.resources={limits: {memory: 1Gi}}",
        f"deployment/web:spec.template.spec.initContainers={init}",
    )
    said = "init container setup has a limit of 2Gi of memory, above the pod-level limit of 1Gi"
    assert any(said in str(finding) for finding in static_findings(before, after)) == is_refused
