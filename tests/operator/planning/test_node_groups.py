"""Node groups and the Cluster Autoscaler can be asked about with --set."""

import csv
import re
import shlex
from collections import Counter
from pathlib import Path

import pytest

from stowplan_autoscaling.cosim.results.findings.edits import set_argument
from stowplan_autoscaling.cosim.results.report import FixEdit
from support.drill_clusters import Cluster
from support.eks_dump import workload
from support.priced_clusters import AKS, EKS, GKE, NODE, candidates, grouped, monthly, plan

pytestmark = pytest.mark.slow

PAGE = Path(__file__).parents[3] / "docs/karpenter.md"


def two_groups(**more):
    """Return four nodes, of which the pods need one."""
    cluster = grouped([("work-a", 3, 3, 5), ("work-b", 1, 1, 5)], **more)
    return cluster.deployment("web", 4).budget("web", maxUnavailable=1)


def half_full():
    """Return five nodes at 55%, whose pods fit on three."""
    return grouped([("work-a", 5, 1, 5)]).deployment("web", 20, cpu="540m")


def nodes_paid(folder):
    return pytest.approx([cost / NODE for cost in monthly(folder)], abs=0.001)


def finding(folder, code, candidate=0):
    return next((found for found in candidates(folder)[candidate]["findings"] if found["code"] == code), None)


@pytest.mark.parametrize(
    ("number", "cluster", "nodes"), [(0, two_groups, [4, 2, 3]), (1, two_groups, [4, 3]), (2, half_full, [5, 5, 3])]
)
def test_the_recipes_of_the_manual(tmp_path, number, cluster, nodes):
    recipe = re.findall(r"^    stowplan plan (--set .*)", PAGE.read_text(), re.MULTILINE)[number]
    plan(tmp_path, cluster(), *shlex.split(recipe, comments=True), "--fail-on", "not-evaluated")
    assert nodes_paid(tmp_path) == nodes
    assert all(candidate["metrics"]["nodes.settled"]["median"] % 1 == 0 for candidate in candidates(tmp_path))


@pytest.mark.parametrize(
    ("settings", "nodes"),
    [
        (["max=0"], 1),
        (["min=4"], 5),
        (["min=2", "max=2"], 3),
        (["capacityType=spot"], 2.2),
        (["instanceTypes=m5.large"], 2.5),
    ],
)
def test_a_group_follows_its_settings(tmp_path, settings, nodes):
    text = plan(tmp_path, two_groups(), *(f"--set=nodegroup/work-a:{setting}" for setting in settings))
    assert nodes_paid(tmp_path) == [4, nodes]
    assert "No harm found." in text or "Caution: " in text
    assert "Change node group work-a " in text


@pytest.mark.parametrize(
    ("label", "setting"), [(EKS, "max=0"), (EKS, "instanceTypes=m5.large"), (AKS, "capacityType=spot")]
)
def test_pods_that_lose_their_only_nodes_are_harmed(tmp_path, label, setting):
    """They select the group, are too large for the new type, or do not tolerate the taint of AKS's spot nodes."""
    cluster = grouped([("main", 1, 1, 1), ("big", 2, 2, 4)], label, flags=None)
    cluster.deployment("web", 2, cpu="3", nodeSelector={label: "big"})
    assert "Harm: " in plan(tmp_path, cluster, "--set", f"nodepool/big:{setting}")


def test_a_drain_that_never_ends_is_not_called_harmless(tmp_path):
    cluster = grouped([("main", 1, 1, 4), ("old", 2, 2, 4)], flags=None).deployment("web", 2)
    text = plan(tmp_path, cluster.budget("web", minAvailable=2), "--set", "nodepool/old:max=0")
    assert "Not evaluated" in text


@pytest.mark.parametrize(("label", "nodes"), [(EKS, 2), (GKE, 1), (AKS, 1)])
def test_local_storage_keeps_no_node_on_gke_and_aks(tmp_path, label, nodes):
    cluster = grouped([("work", 2, 2, 4)], label, flags=None)
    cluster.deployment("web", 2, volumes=[{"name": "tmp", "emptyDir": {}}])
    plan(tmp_path, cluster, "--set", "nodepool/work:min=1")
    assert nodes_paid(tmp_path) == [2, nodes]


def at_maximum():
    cluster = grouped([("work-a", 2, 1, 2)], flags=None)
    cluster.add(workload("Deployment", "web", 3, cpu="3"))
    return cluster


@pytest.mark.parametrize(
    ("cluster", "code", "argument", "nodes"),
    [
        (
            lambda: grouped([("users", 3, 3, 5)], GKE, None).deployment("web", 3),
            "node-kept",
            "nodepool/users:min=1",
            [3, 1],
        ),
        (half_full, "node-kept", "autoscaler/default:threshold=0.7", [5, 3]),
        (at_maximum, "group-at-maximum", "nodepool/work-a:max=4", [2, 3]),
    ],
)
def test_the_command_of_a_finding_removes_it(tmp_path, cluster, code, argument, nodes):
    plan(tmp_path, cluster(), "--set", argument)
    assert [set_argument(FixEdit(**edit)) for edit in finding(tmp_path, code)["edits"]] == [argument]
    assert finding(tmp_path, code, 1) is None
    assert nodes_paid(tmp_path) == nodes


@pytest.mark.parametrize(("label", "sizes"), [(EKS, [3, 3, 3]), (AKS, [3, 3, 3]), (GKE, [1, 1, 7])])
def test_balancing_ignores_the_labels_that_upstream_ignores(tmp_path, label, sizes):
    cluster = grouped([(name, 1, 1, 9) for name in "abc"], label, ["--balance-similar-node-groups"])
    plan(tmp_path, cluster.deployment("web", 3, cpu="3"), "--set", "deploy/web:replicas=9")
    rows = csv.DictReader((tmp_path / "out/runs/proposed/seed-0/nodes.csv").read_text().splitlines())
    assert sorted(Counter(row["pool"] for row in rows).values()) == sizes


@pytest.mark.parametrize(
    ("slots", "cpu", "codes"), [("4", "50m", {"pod-limit"}), ("58", "1200m", {"daemon-share"}), ("58", "50m", set())]
)
def test_findings_name_what_fills_the_nodes(tmp_path, slots, cpu, codes):
    cluster = Cluster().deployment("web", 9, cpu="100m")
    agent = cluster.add(workload("DaemonSet", "agent", None, cpu=cpu))
    for number, node in enumerate(cluster.of("Node")):
        cluster.pod(f"agent-{number}", agent["spec"]["template"], agent, node["metadata"]["name"])
        node["status"]["allocatable"] = {**node["status"]["allocatable"], "pods": slots}
    plan(tmp_path, cluster)
    assert {code for code in ("pod-limit", "daemon-share") if finding(tmp_path, code)} == codes


@pytest.mark.parametrize(("slots", "is_offered"), [(58, True), (110, False)])
def test_a_pod_limit_below_the_kubelet_s_default_gets_a_command(tmp_path, slots, is_offered):
    cluster = grouped([("work-a", 4, 1, 5)])
    web = workload("Deployment", "web", 4 * slots - 4)
    web["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "10m", "memory": "10Mi"}}
    cluster.running(web)
    for node in cluster.of("Node"):
        for part in ("capacity", "allocatable"):
            node["status"][part] = {**node["status"][part], "pods": str(slots)}
    text = plan(tmp_path, cluster)
    assert finding(tmp_path, "pod-limit")
    assert ("--set nodepool/work-a:kubelet.maxPods=110" in text) == is_offered


def test_a_pending_daemon_needs_a_higher_priority_and_not_more_nodes(tmp_path):
    cluster = Cluster().deployment("web", 3, cpu="3700m")
    cluster.add(workload("DaemonSet", "agent", None, cpu="500m"))
    text = plan(tmp_path, cluster)
    assert "Insufficient cpu" in text
    assert "their priority of 0" in text


def test_an_error_names_the_requirement_that_rules_out_a_type(tmp_path):
    cluster = Cluster(2, ["on-demand"])
    requirements = cluster.of("NodePool")[0]["spec"]["template"]["spec"]["requirements"]
    requirements.insert(0, {"key": "kubernetes.io/arch", "operator": "In", "values": ["amd64"]})
    text = plan(tmp_path, cluster, "--set", "nodepool/default:instanceTypes=m6g.xlarge", code=2)
    assert "kubernetes.io/arch rules out m6g.xlarge" in text


def test_planning_the_patches_again_names_the_part_that_they_lack(tmp_path):
    plan(tmp_path, two_groups(), "--set=nodepool/work-a:min=1", "--set=deploy/web:replicas=3")
    (patches,) = tmp_path.glob("*/patches/proposed")
    plan(tmp_path, two_groups(), "--patch", str(patches))
    (answer,) = tmp_path.glob("*/comparison.json")
    assert "no patch makes this part of the change: the commands of node-groups.sh" in answer.read_text()


@pytest.mark.parametrize(("setting", "is_stated"), [("instanceTypes=m6a.xlarge", True), ("min=1", False)])
def test_an_assumed_boot_time_is_stated_if_a_node_is_launched(tmp_path, setting, is_stated):
    text = plan(tmp_path, two_groups(), "--set", f"nodepool/work-a:{setting}", "--details")
    assert ("A new node is assumed to register 22 s after its launch" in " ".join(text.split())) == is_stated


def test_the_undo_of_a_threshold_cannot_show_the_saving_under_steady_load(tmp_path):
    """No node comes back when the threshold is lowered again. The answer was that the change made no difference."""
    plan(tmp_path, half_full(), "--set", "autoscaler/default:threshold=0.7")
    flags = ["--scale-down-utilization-threshold=0.7"]
    applied = grouped([("work-a", 3, 1, 5)], flags=flags).deployment("web", 20, cpu="540m")
    text = plan(tmp_path, applied, "--patch", tmp_path / "out/undo/proposed")
    assert "Whether the change paid is not known: neither run removes a node. Both start from the nodes" in text
    assert "saving that was predicted: 292 USD" in text


@pytest.mark.parametrize(("pattern", "has_effect"), [("^wrok-a$", False), (".*", False), (".*work-a.*", True)])
def test_patterns_of_the_priority_expander_that_rank_no_group_above_another_are_a_finding(
    tmp_path, pattern, has_effect
):
    cluster = two_groups(flags=["--expander=priority"])
    metadata = {"name": "cluster-autoscaler-priority-expander", "namespace": "kube-system"}
    data = {"priorities": f"50:\n- {pattern}\n"}
    cluster.add({"apiVersion": "v1", "kind": "ConfigMap", "metadata": metadata, "data": data})
    assert ("The priority expander has no effect" in " ".join(plan(tmp_path, cluster).split())) != has_effect


def test_an_added_group_takes_the_pods_of_a_large_node(tmp_path):
    cluster = grouped([("work-a", 1, 0, 5)], flags=None).deployment("web", 2).budget("web", maxUnavailable=1)
    sets = [f"--set=nodegroup/small:{setting}" for setting in ("instanceTypes=m5.large", "min=1", "max=3")]
    text = plan(tmp_path, cluster, *sets, "--fail-on", "harm,not-evaluated")
    assert nodes_paid(tmp_path) == [1, 0.5]
    assert " node group small min unset -> 1" in text
    assert "Create the node group small" in (tmp_path / "out/patches/proposed/node-groups.sh").read_text()
    assert "delete-nodegroup" in (tmp_path / "out/undo/proposed/node-groups.sh").read_text()


@pytest.mark.parametrize(("taint", "code"), [("dedicated=ml:PreferNoSchedule", 0), ("dedicated=ml:NoSchedule", 3)])
def test_pods_move_to_an_added_group_only_if_it_suits_them(tmp_path, taint, code):
    cluster = grouped([("old", 2, 2, 5)], flags=None).deployment("web", 2)
    settings = "instanceTypes=m5.xlarge", "max=3", "labels=team=ml", f"taints={taint}"
    sets = [f"--set=nodegroup/ml:{setting}" for setting in settings]
    selector = "--set=deploy/web:spec.template.spec.nodeSelector.team=ml"
    plan(tmp_path, cluster, *sets, selector, "--fail-on", "harm,not-evaluated", code=code)


@pytest.mark.parametrize(
    ("setting", "nodes"),
    [("kubelet.kubeReserved.cpu=1", 3), ("kubelet.maxPods=2", 3), ("kubelet.systemReserved.memory=100Mi", 2)],
)
def test_a_group_follows_its_kubelet(tmp_path, setting, nodes):
    """A node holds three of the six pods, and two with less room."""
    cluster = grouped([("main", 2, 1, 9)], flags=None).deployment("web", 6, cpu="1200m")
    plan(tmp_path, cluster, f"--set=nodegroup/main:{setting}", "--fail-on", "not-evaluated")
    assert nodes_paid(tmp_path) == [2, nodes]
