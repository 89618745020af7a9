"""The commands of docs/undo.md run as they are written."""

import re
import shlex
from pathlib import Path

import pytest
from click.testing import CliRunner

from stowplan_operator.cli import cli
from support.drill_clusters import Cluster

pytestmark = pytest.mark.slow

PAGE = Path(__file__).parents[3] / "docs/undo.md"
CHANGE, UNDO, DRILL, PRICE = re.findall(r"^stowplan (.*)", PAGE.read_text(), re.MULTILINE)
CONSOLIDATING = {"consolidationPolicy": "WhenEmptyOrUnderutilized", "consolidateAfter": "1m"}


@pytest.fixture
def answer(tmp_path, monkeypatch):
    monkeypatch.chdir(tmp_path)

    def answer(command, cluster):
        cluster.write(tmp_path)
        options = ["--snapshot", "cluster.json", "--no-prometheus", "--seeds", "1", "-j", "1", "-q"]
        done = CliRunner().invoke(cli, [*shlex.split(command), *options], catch_exceptions=False)
        assert done.exit_code == 0, done.output
        return " ".join(done.stdout.split())

    return answer


def shop(nodes, replicas, cpu, **pool):
    """Each node has four cores, and costs 140 USD a month."""
    cluster = Cluster(nodes, karpenter=["on-demand"], **pool).deployment("web", replicas, cpu)
    for value in (*cluster.of("Deployment"), *cluster.of("ReplicaSet"), *cluster.of("Pod")):
        del value["spec"].get("template", value)["spec"]["containers"][0]["resources"]["limits"]
    return cluster


def test_the_undo_tells_the_saving_under_the_later_load(answer):
    """The smaller request frees one of two nodes. With twice the replicas, it frees three of four."""
    before = shop(2, 2, "3", disruption=CONSOLIDATING).hpa("web", 2, "100m", 2)
    before.of("HorizontalPodAutoscaler")[0]["spec"]["minReplicas"] = 2
    answer(CHANGE, before)
    assert "the cluster has none of the edits" in answer(UNDO, before)
    later = answer(UNDO, shop(1, 4, "500m", disruption=CONSOLIDATING))
    assert "the change saves 420 USD a month (75%)" in later
    assert "simulated without the change: 561 USD" in later
    assert "saving that was predicted: 140 USD (50%)" in later


@pytest.mark.further_case
def test_a_second_replica_in_another_zone_costs_a_node(answer):
    cluster = shop(3, 1, "3", disruption={"consolidateAfter": "20m"})
    assert " passes with that" in answer(DRILL, cluster)
    assert "Costs an estimated" in answer(PRICE, cluster)


@pytest.mark.parametrize(("replicas", "condition"), [(6, ", if a new node comes"), (3, "")])
def test_a_drill_says_if_its_recovery_needs_a_new_node(answer, replicas, condition):
    """Each of the three nodes has room for two pods."""
    cluster = Cluster(karpenter=["on-demand"]).deployment("web", replicas, "1500m")
    text = answer("drill node --no-report", cluster)
    assert text.startswith(f"The cluster survives the loss of any one node{condition}.")


@pytest.mark.further_case
def test_the_nodes_that_a_drill_adds_cost_what_the_others_do(answer):
    cluster = Cluster().deployment("web", 6, "1500m")
    assert "add 3 nodes" in answer(DRILL, cluster).lower()
    assert "Costs an estimated 420 USD a month (100%) more" in answer(PRICE, cluster)
