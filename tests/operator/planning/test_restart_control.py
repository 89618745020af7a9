"""A change gets neither the credit nor the blame for the restarts that come with it. Nodes have four cores."""

import json
import shutil

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.experiment import compare, plan_of
from stowplan_autoscaling.questions.judge.verdicts.side_effects import side_effects_of
from stowplan_autoscaling.questions.judge.verdicts.statistics import band
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.plan.comparison import read_comparison
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_operator.planning.predictions import prediction_of
from support.drill_clusters import Cluster
from support.eks_dump import stored
from support.placebo_trial import loose
from support.priced_clusters import NODE, grouped, plan

pytestmark = [pytest.mark.slow, pytest.mark.shares_runs]

SURGE_FIRST = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
LABEL = {"template": {"metadata": {"labels": {"team": "shop"}}}}


def ask(folder, cluster, *options, pool=None, code=0):
    """Return the answer's text and the stored comparison. `pool` is a patch of the NodePool's spec."""
    if pool:
        patch = {"apiVersion": "karpenter.sh/v1", "kind": "NodePool", "metadata": {"name": "default"}, "spec": pool}
        (folder / "pool.json").write_text(json.dumps(patch))
        options = (*options, "--patch", folder / "pool.json")
    text = plan(folder, cluster, "-q", *options, code=code)
    return text, read_comparison((folder / "out/comparison.json").read_bytes())


def stated(report):
    return report.candidates[1].outcome.cost.monthly


def full():
    """Return three nodes without room for a surge pod, so that any rollout leaves a fourth behind."""
    cluster = Cluster(3, ["on-demand"]).deployment("web", 9, cpu="1200m")
    cluster.of("Deployment")[0]["spec"]["strategy"] = SURGE_FIRST
    return cluster


def cpu(amount):
    return f"--set=deploy/web:cpu={amount}", "--set=deploy/web:cpuLimit=2"


def test_an_unused_label_saves_nothing_and_the_answer_still_shows_the_bill(tmp_path):
    text, report = ask(tmp_path, loose(), pool=LABEL)
    assert stated(report) == prediction_of(report, "proposed").saving == 0
    assert text.startswith("No harm found.")
    assert "The bill would fall by 292 USD, as it would after any replacement of these nodes." in text
    assert "Without Restart only With the change USD a month 584 292 292" in text
    assert "would be evicted once" in text
    assert "Fixed" not in text

    shutil.rmtree(tmp_path / "out/restarts")
    asked, root = plan_of(str(tmp_path / "out/simulation.yaml")), str(tmp_path / "out")
    assert not compare(asked, root, InProcess(), stop=lambda: True).is_complete
    assert compare(asked, root, InProcess()).differences == report.differences


def test_consolidation_beside_a_label_keeps_its_saving(tmp_path):
    policy = {"disruption": {"consolidationPolicy": "WhenEmptyOrUnderutilized"}}
    text, report = ask(tmp_path, loose(), pool=LABEL | policy)
    assert stated(report) == -2 * NODE
    assert "would also remove underused nodes" in text


def test_a_budget_and_a_longer_wait_beside_a_label_save_nothing(tmp_path):
    slower = {"disruption": {"budgets": [{"nodes": "2"}], "consolidateAfter": "10m"}}
    _, report = ask(tmp_path, loose(), pool=LABEL | slower)
    assert stated(report) == 0


def test_a_label_is_not_blamed_for_the_commitment_that_any_replacement_leaves_unused(tmp_path):
    (tmp_path / "prices.csv").write_text("instanceType,price,committed,committedPrice\nm5.xlarge,0.2,4,0.1\n")
    text, report = ask(tmp_path, loose(), "--prices", tmp_path / "prices.csv", pool=LABEL)
    assert report.candidates[1].unused_commitment == pytest.approx(NODE, rel=0.05)
    assert text.startswith("No harm found.")


def test_a_cheaper_type_saves_its_price_and_does_not_fix_the_policy(tmp_path):
    cheaper = {"key": "node.kubernetes.io/instance-type", "operator": "In", "values": ["m6a.xlarge"]}
    on_demand = {"key": "karpenter.sh/capacity-type", "operator": "In", "values": ["on-demand"]}
    text, report = ask(tmp_path, loose(), pool={"template": {"spec": {"requirements": [cheaper, on_demand]}}})
    assert report.candidates[1].outcome.cost.share == pytest.approx(-0.25)
    assert "The bill would fall by 365 USD in all" in text
    assert "underused" not in text


def test_the_cost_gate_excuses_the_node_of_a_rollout_but_not_higher_requests(tmp_path):
    text, report = ask(tmp_path, full(), *cpu("1201m"), "--max-cost-increase=5%")
    assert stated(report) == 0
    assert "The bill would rise by 146 USD, as it would after any rollout of this workload." in text
    text, report = ask(tmp_path, full(), *cpu("1296m"), "--max-cost-increase=5%", code=3)
    assert [rise.monthly for rise in report.candidates[1].outcome.gated_rises] == [stated(report)] == [NODE]
    assert prediction_of(report, "proposed").saving == -NODE
    assert "lower maxSurge" in text


def test_a_change_that_follows_the_advice_on_surge_nodes_does_not_get_it_again(tmp_path):
    strategy = "--set=deploy/web:spec.strategy.rollingUpdate"
    text, _ = ask(tmp_path, full(), *cpu("1201m"), f"{strategy}.maxSurge=0", f"{strategy}.maxUnavailable=1")
    assert "The bill would stay the same." in text
    assert "lower maxSurge" not in text


def test_workloads_get_no_amounts_that_the_bill_contradicts(tmp_path):
    cluster = full().deployment("api", 2, cpu="10m")
    text, report = ask(tmp_path, cluster, *cpu("1280m"), "--set=deploy/api:replicas=3")
    assert stated(report) == NODE
    assert "Workload Replicas Cores GiB shop/web" in text


def test_alternatives_with_the_same_restarts_share_a_control(tmp_path):
    text, report = ask(tmp_path, full(), *cpu("1201m,1202m"))
    assert f"1201m No harm found {4 * NODE:.0f} 4 " in text
    assert [candidate.outcome.cost.monthly for candidate in report.candidates[1:]] == [0, 0]
    assert len(list((tmp_path / "out/restarts/runs").iterdir())) == 1


def test_a_replacement_that_harms_is_harm_although_the_control_has_it_too(tmp_path):
    cluster = Cluster(1, ["on-demand"]).deployment("web", 2, ready_after=60)
    text, report = ask(tmp_path, cluster, "--fail-on=harm", pool=LABEL, code=3)
    assert text.startswith("Harm: Deployment shop/web")
    assert report.candidates[1].control.nodes == 1


def test_the_untouched_cluster_stands_in_for_a_control_that_cannot_finish(tmp_path):
    cluster = loose()
    cluster.add(stored("ResourceQuota", "pods", {"hard": {"pods": "8"}}))
    for workload in cluster.of("Deployment"):
        workload["spec"]["strategy"] = SURGE_FIRST
    _, report = ask(tmp_path, cluster, *cpu("701m"), "--set=deploy/web:spec.strategy.rollingUpdate.maxUnavailable=1")
    assert (tmp_path / "out/restarts").exists()
    assert report.candidates[1].control is None


def test_a_node_group_gets_a_control_for_replaced_nodes_but_not_for_removed_ones(tmp_path):
    cluster = grouped([("main", 4, 1, 20)], flags=None).deployment("web", 20).budget("web", maxUnavailable=1)
    _, report = ask(tmp_path, cluster, "--set=nodegroup/main:max=3")
    assert stated(report) == -NODE
    assert not (tmp_path / "out/restarts").exists()
    _, report = ask(tmp_path, cluster, "--set=nodegroup/main:instanceType=m6i.xlarge")
    changed = report.candidates[1]
    assert (stated(report), changed.control.nodes) == (0, 4)
    assert changed.control.metrics["evictions"].median == changed.metrics["evictions"].median > 0


def test_spare_replacement_nodes_evict_once(tmp_path):
    cluster = grouped([("main", 4, 1, 20)], flags=None).deployment("web", 20).budget("web", maxUnavailable=1)
    text, report = ask(tmp_path, cluster, "--set=nodegroup/main:instanceType=m5.2xlarge")
    assert report.candidates[1].metrics["nodesEnded"].median > 4
    assert not report.candidates[1].transition.later_evictions
    assert "a month, estimated" in text


def test_only_the_evictions_of_the_restarts_are_said_to_happen_once(tmp_path):
    _, report = ask(tmp_path, loose(), pool=LABEL)
    changed = report.candidates[1]
    noisy = replace(changed, metrics=changed.metrics | {"evictions": band([50.0])})
    (once,) = (effect for effect in side_effects_of(Subject(report, noisy)) if effect.kind == "evictions")
    assert (once.lasts, once.amount) == (False, changed.control.metrics["evictions"].median)
