"""The headline says whether a change took effect, and where its saving comes from."""

import json
import re

import pytest

from support.commands import invoke
from support.drill_clusters import ZONE, Cluster
from support.priced_clusters import AKS, EKS, GKE, NODE, candidates, grouped, monthly, plan

pytestmark = pytest.mark.slow

NEVER = "Caution: the change never took effect"


@pytest.mark.parametrize(
    ("setting", "words"),
    [
        ("hpa/web:max=12", f"{NEVER} in the simulation, so it is untested."),
        ("pdb/web:maxUnavailable=2", f"{NEVER} in the simulation, so it is untested."),
        ("deploy/off:memory=2Gi", f"{NEVER} for Deployment shop/off, which had no pod"),
        ("hpa/web:max=12,14", f"{NEVER} in the simulation, so it is untested."),
        ("hpa/web:min=5", ""),
        ("deploy/web:spec.template.spec.nodeSelector.kubernetes.io/os=linux", ""),
    ],
)
def test_a_change_that_no_run_reaches_says_so(tmp_path, setting, words):
    cluster = Cluster().deployment("web", 3).deployment("off", 0).hpa("web", 3, "300m", 10)
    text = plan(tmp_path, cluster.budget("web", maxUnavailable=1), "--set", setting)
    assert (words or "No harm found.") in text
    assert (NEVER in text) == bool(words)
    reasons = {"hpa/web:max=12": "Under this load", "pdb/web:maxUnavailable=2": "No eviction"}
    assert reasons.get(setting, "") in text.partition("Next:")[0]


def test_a_new_strategy_is_rehearsed_beside_the_old_one(tmp_path):
    """Three pods of three cores fill three nodes, so each surge pod needs a node of its own."""
    cluster = Cluster(karpenter=["on-demand"]).deployment("web", 3, cpu="3")
    strategy = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": "100%", "maxUnavailable": 0}}
    cluster.of("Deployment")[0]["spec"]["strategy"] = strategy
    field = "--set=deploy/web:spec.strategy.rollingUpdate"
    text = plan(tmp_path, cluster, f"{field}.maxSurge=0", f"{field}.maxUnavailable=1")
    assert re.search(
        r"keeps 2 of 3 pods available\. Without the change, it takes [^,]+, launches 3 nodes and keeps 3 of 3", text
    )
    assert NEVER not in text


@pytest.mark.parametrize(
    ("setting", "source"),
    [
        ("capacityType=spot", "a move to spot nodes"),
        ("instanceTypes=[m6a.xlarge]", "nodes with a lower"),
        ("min=1", ""),
    ],
)
def test_a_saving_names_its_source_unless_that_is_fewer_nodes(tmp_path, setting, source):
    text = plan(
        tmp_path, grouped([("work", 3, 3, 5)], flags=None).deployment("web", 3), f"--set=nodepool/work:{setting}"
    )
    assert "Saves" in text
    assert (f"saving comes from {source}" in text) == bool(source)


def fixed_group(label=EKS):
    """Return four nodes without an autoscaler, whose pods need two."""
    cluster = grouped([("main", 4, 0, 0)], label, flags=None).deployment("web", 8, cpu="900m")
    cluster.items.remove(*cluster.of("ConfigMap"))
    return cluster


@pytest.mark.parametrize(
    ("label", "setting", "nodes", "command"),
    [(EKS, "min=6", 6, "desiredSize={}"), (GKE, "max=3", 3, "--num-nodes {}"), (AKS, "min=3", 3, "--node-count {}")],
)
def test_a_group_without_an_autoscaler_takes_another_size(tmp_path, label, setting, nodes, command):
    plan(tmp_path, fixed_group(label), "--set", f"nodegroup/main:{setting}", "--fail-on", "harm,not-evaluated")
    assert monthly(tmp_path) == pytest.approx([4 * NODE, nodes * NODE])
    assert command.format(nodes) in (tmp_path / "out/patches/proposed/node-groups.sh").read_text()
    assert command.format(4) in (tmp_path / "out/undo/proposed/node-groups.sh").read_text()


def test_a_group_that_shrinks_keeps_a_node_in_each_zone(tmp_path):
    cluster = grouped([("main", 4, 2, 4)], flags=None).deployment("other", 1)
    for node, zone in zip(cluster.of("Node"), "aabb", strict=True):
        node["metadata"]["labels"][ZONE] = zone
    cluster.deployment("web", 2, nodeSelector={ZONE: "b"})
    assert "Caution: all pods of Deployment shop/web" in plan(tmp_path, cluster, "--set=nodegroup/main:max=2")


def test_too_small_a_fixed_group_is_harm(tmp_path):
    assert "Harm: " in plan(tmp_path, fixed_group(), "--set=nodegroup/main:min=1", "--set=nodegroup/main:max=1")


@pytest.mark.parametrize(
    ("settings", "words"),
    [
        (["main:min=2", "main:max=9"], "both its size"),
        (["*:max=20"], "name it alone"),
        (["main:min=0"], "max=0 removes"),
    ],
)
def test_bounds_for_an_autoscaler_do_not_resize_a_fixed_group(tmp_path, settings, words):
    assert words in plan(tmp_path, fixed_group(), *(f"--set=nodegroup/{setting}" for setting in settings), code=2)


def test_a_long_fix_is_a_patch_that_plan_takes(tmp_path, monkeypatch):
    monkeypatch.setattr("stowplan_autoscaling.questions.plan.fixes.patches._LONGEST_VALUES", 10)
    cluster = Cluster(karpenter=["on-demand"]).deployment("web", 3)
    patch = re.search(r"--patch (\S+/fixes/node-kept-\w+)", plan(tmp_path, cluster))[1]
    assert "Fixed - NodePool default would " in plan(tmp_path, cluster, "--patch", patch)
    assert all(found["code"] != "node-kept" for found in candidates(tmp_path)[1]["findings"])


@pytest.mark.parametrize(
    ("cluster", "words"),
    [
        (
            fixed_group(),
            "4 2 CPU 0 ##++ no known autoscaler removes these",
        ),
        (
            grouped([("work", 3, 3, 5)], flags=None).deployment("web", 3),
            "work 3 1 CPU 2 #.. node group work is at its minimum size (3)",
        ),
        (
            Cluster(karpenter=["on-demand"]).deployment("web", 3, cpu="2100m"),
            "default 3 2 CPU 0 ##+ 1 with pods that fit on no other node",
        ),
    ],
)
def test_the_answer_about_a_cluster_says_what_holds_each_pool(tmp_path, cluster, words):
    assert words in plan(tmp_path, cluster, "--no-replay", "--details")


@pytest.mark.parametrize(("used", "blocked"), [("100Mi", []), ("700Mi", ["higher-min"])])
def test_unknown_memory_blocks_only_a_change_under_which_it_can_act(tmp_path, used, blocked):
    cluster = Cluster().deployment("web", 3).hpa("web", 3, "300m", 10)
    (hpa,) = cluster.of("HorizontalPodAutoscaler")
    (cpu,) = hpa["spec"]["metrics"]
    hpa["spec"]["metrics"].append({**cpu, "resource": {**cpu["resource"], "name": "memory"}})
    reading = {"name": "memory", "current": {"averageValue": used}}
    hpa["status"]["currentMetrics"].append({"type": "Resource", "resource": reading})
    gap = {"code": "memory-assumed-flat", "reason": "flat", "bearsOn": "Replicas", "workloads": ["Deployment shop/web"]}
    target = {"kind": "HorizontalPodAutoscaler", "namespace": "shop", "name": "web"}
    specs = {"cpu-only": {"metrics": [cpu]}, "higher-min": {"minReplicas": 4}, "higher-max": {"maxReplicas": 20}}
    changes = [{"name": name, "patches": [{"target": target, "patch": {"spec": spec}}]} for name, spec in specs.items()]
    source = cluster.write(tmp_path, seeds=1, recording={"gaps": [gap]}, candidates=[{"name": "today"}, *changes])
    invoke("compare", "-f", source, "-j1", "--no-report", "--results", tmp_path / "out")
    gaps = json.loads((tmp_path / "out/comparison.json").read_text())["coverage"]["gaps"]
    assert [found["candidates"] for found in gaps if found["code"] == gap["code"]] == [blocked]
