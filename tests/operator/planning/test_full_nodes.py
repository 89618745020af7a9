"""Releases, profiles and more load on fixed nodes that are nearly full."""

import json
from copy import deepcopy

import pytest

from support.drill_clusters import ZONE, Cluster
from support.placebo_trial import PACKING, loose, manifests
from support.priced_clusters import plan

GATE = "--fail-on=harm,not-evaluated"


def saved(folder, manifest):
    (folder / "new.json").write_text(json.dumps(manifest))
    return folder / "new.json"


@pytest.mark.parametrize(
    ("cpu", "headline"), [("3", "Caution: the rollout of Deployment shop/web would stall."), ("1", "No harm found.")]
)
def test_a_release_that_stalls_is_a_caution_and_passes_the_gate(tmp_path, cpu, headline):
    cluster = Cluster(2).deployment("web", 2, cpu=cpu)
    (web,) = deepcopy(cluster.of("Deployment"))
    web["spec"]["template"]["spec"]["containers"][0]["image"] = "example/web:2"
    assert plan(tmp_path, cluster, "-q", "-f", saved(tmp_path, web), GATE).startswith(headline)


def test_a_multiplied_load_starts_with_the_replicas_that_it_needs(tmp_path):
    """Pods at their CPU limit would let the HPA grow only in small steps, and drop load meanwhile."""
    cluster = Cluster(2).deployment("web", 2, cpu="100m").hpa("web", 2, "70m", most=16)
    assert plan(tmp_path, cluster, "-q", "--set=load=8x").startswith("No harm found")


def test_packing_gives_a_node_to_a_pod_that_is_pending_today(tmp_path):
    cluster = Cluster(2).deployment("a", 1).deployment("b", 1).deployment("large", 1)
    for node in cluster.of("Node"):
        node["status"]["allocatable"]["nvidia.com/gpu"] = "8"
    for item in cluster.items[2:]:
        pod = item["spec"].get("template", item)
        gpus = "8" if pod["metadata"]["labels"]["app"] == "large" else "1"
        pod["spec"]["containers"][0]["resources"]["limits"]["nvidia.com/gpu"] = gpus
    large = cluster.of("Pod")[-1]
    large["spec"]["nodeName"], large["status"] = "", {"phase": "Pending"}
    text = plan(tmp_path, cluster, "-q", "--set=scheduler/default-scheduler:pack=nvidia.com/gpu", GATE)
    assert "Deployment shop/large get a node after rollouts in 4 of 4 runs with the profile" in text
    assert "outweighed" not in text


def test_the_next_step_routes_the_workloads_to_a_new_profile(tmp_path):
    profile = saved(tmp_path, manifests("named", PACKING)[0])
    text = plan(tmp_path, loose(), "-q", "-f", profile, "--scheduler-for=shop")
    assert "set schedulerName: pack in the pod templates of shop" in text.partition("Next:")[2]


@pytest.mark.slow
def test_more_load_gets_both_the_nodes_and_the_maximum_that_it_needs(tmp_path):
    cluster = Cluster(1).deployment("web", 4, cpu="1").hpa("web", 4, "700m", most=5)
    cluster.of("Node")[0]["metadata"]["labels"]["eks.amazonaws.com/nodegroup"] = "work"
    step = plan(tmp_path, cluster, "-q", "--set=load=1.75x").partition("Next:")[2]
    assert "--set nodepool/work:size=2 --set hpa/shop/web:max=7" in step


@pytest.mark.parametrize(("spare_node", "code"), [("6Gi", 0), ("16Gi", 3)], ids=["hangs today", "only with it"])
def test_a_profile_is_blamed_only_for_a_rollout_that_works_today(tmp_path, spare_node, code):
    """The profile keeps pods off the spare node. Without it, a rollout of api makes room for that of web."""
    cluster = Cluster(2).deployment("api", 1, cpu="1").deployment("web", 1)
    cluster.of("Node")[0]["status"]["allocatable"]["memory"] = spare_node
    for item in cluster.items[2:]:
        pod = item["spec"].get("template", item)
        memory = "7Gi" if pod["metadata"]["labels"]["app"] == "web" else "4Gi"
        pod["spec"]["containers"][0]["resources"]["requests"]["memory"] = memory
    for pod in cluster.of("Pod"):
        pod["spec"]["nodeName"] = cluster.nodes[1]
    terms = [{"matchExpressions": [{"key": ZONE, "operator": "In", "values": ["b"]}]}]
    args = {"addedAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": {"nodeSelectorTerms": terms}}}
    configuration = {
        "apiVersion": "kubescheduler.config.k8s.io/v1",
        "kind": "KubeSchedulerConfiguration",
        "profiles": [{"pluginConfig": [{"name": "NodeAffinity", "args": args}]}],
    }
    text = plan(tmp_path, cluster, "-q", "--quick", "-f", saved(tmp_path, configuration), GATE, code=code)
    assert text.startswith("Harm: Deployment shop/web could not finish a rollout") == bool(code)


@pytest.mark.parametrize(("target", "is_named"), [(40, True), (75, False)])
def test_the_assumed_boot_time_is_shown_if_the_change_makes_pods_wait_for_a_node(tmp_path, target, is_named):
    cluster = Cluster(1, karpenter=["on-demand"]).deployment("web", 3, cpu="1").hpa("web", 3, "700m", most=9)
    assert ("spec.provider.boot.median" in plan(tmp_path, cluster, "-q", f"--set=hpa/web:target={target}")) == is_named
