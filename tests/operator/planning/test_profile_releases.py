"""A profile is credited with what it saves after releases on both sides, and never with a restart."""

import json
import shutil
from copy import deepcopy

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.questions.judge.plan import plan_of
from stowplan_autoscaling.questions.plan import release_runs
from stowplan_autoscaling.questions.plan.comparing import compare
from stowplan_autoscaling.questions.plan.comparison import read_comparison
from stowplan_autoscaling.questions.runs.executors import release_cell
from stowplan_autoscaling.questions.runs.executors.executor import Silent
from stowplan_autoscaling.questions.runs.executors.runner import InProcess
from stowplan_operator.planning.gate import cost_objections
from stowplan_operator.planning.predictions import prediction_of
from support.drill_clusters import Cluster
from support.eks_dump import stored
from support.placebo_trial import FORMS, PACKING, PLACEBO, answer_to_placebo, loose, manifests, sparse, write_inputs
from support.priced_clusters import NODE, candidates, plan
from support.sweeps import EXHAUSTIVE

pytestmark = [pytest.mark.slow, pytest.mark.shares_runs]


def ask(folder, cluster, objects, *options, code=0):
    write_inputs(folder, cluster, objects)
    text = plan(folder, cluster, "-q", "-f", folder / "new.yaml", *options, code=code)
    return text, read_comparison((folder / "out/comparison.json").read_bytes())


def monthly_difference(report):
    return next(found for found in report.differences if found.metric == "costPerMonth")


def test_packing_saves_on_a_quiet_cluster_once_the_pods_are_replaced(tmp_path):
    text, report = ask(tmp_path, loose(), manifests("routed", PACKING))
    current, proposed = report.candidates
    effect = proposed.after_releases
    assert proposed.metrics["costPerMonth"] == current.metrics["costPerMonth"]
    assert (effect.before.nodes, len(effect.rises)) == (4, 4)
    assert effect.rise <= -NODE
    assert monthly_difference(report).median == pytest.approx(effect.rise)
    assert report.verdict.recommended == "proposed"
    assert "once rollouts have replaced the pods" in text

    def objections(**fields):
        other = replace(proposed, after_releases=replace(effect, **fields), outcome=None)
        return cost_objections(replace(report, candidates=(current, other)), 10, is_percent=True)

    assert not objections(replayed_rise=0.2 * NODE)
    assert objections(replayed_rise=NODE) == ["proposed costs 25% more in the replay, and the limit is 10%"]
    (later,) = objections(before=effect.after, after=effect.before)
    assert "more once rollouts have replaced the pods" in later


def test_a_placebo_gets_no_credit_for_the_restart_that_moves_pods_to_it(tmp_path):
    text, report = ask(tmp_path, sparse(), manifests("named", PLACEBO))
    effect = report.candidates[1].after_releases
    assert effect.replayed_rise <= -NODE
    assert effect.rises == (0, 0, 0, 0)
    assert (monthly_difference(report).median, report.verdict.recommended) == (0, "current")
    assert "No clear saving, even after rollouts, and no clear change in where pods land" in text
    assert "Rollouts alone would free" in text
    assert "Next: keep the cluster as it is" in text


@pytest.mark.parametrize("requests", [{}, {"memory": "1100Mi"}], ids=["another object", "the restarted pods"])
def test_a_mixed_change_gets_no_credit_for_a_restart_either(tmp_path, requests):
    cluster = sparse()
    budget = stored("PodDisruptionBudget", "c", {"selector": {"matchLabels": {"app": "c"}}, "maxUnavailable": 1})
    resized = deepcopy(cluster.of("Deployment"))
    for workload in resized:
        pod = workload["spec"]["template"]["spec"]
        pod["schedulerName"] = "pack"
        pod["containers"][0]["resources"]["requests"] |= requests
    text, report = ask(tmp_path, cluster, [*manifests("named", PLACEBO), budget, *resized])
    assert "would go from" not in text
    assert "as it would after any rollout of these workloads" in text
    effect = report.candidates[1].after_releases
    assert not effect.is_whole_change
    assert effect.replayed_rise <= -NODE
    assert monthly_difference(report).median == 0


def test_a_mixed_change_keeps_what_its_other_part_saves(tmp_path):
    cluster = loose()
    (pool,) = deepcopy(cluster.of("NodePool"))
    pool["spec"]["disruption"]["consolidationPolicy"] = "WhenEmptyOrUnderutilized"
    text, report = ask(tmp_path, cluster, [*manifests("routed", PLACEBO), pool])
    assert monthly_difference(report).median == pytest.approx(-2 * NODE)
    assert "The profile itself" in text


def test_a_rollout_that_stalls_on_both_sides_leaves_the_saving_unknown(tmp_path):
    cluster = loose()
    cluster.add(stored("ResourceQuota", "pods", {"hard": {"pods": "8"}}))
    for workload in cluster.of("Deployment"):
        workload["spec"]["strategy"] = {"type": "RollingUpdate", "rollingUpdate": {"maxSurge": 1, "maxUnavailable": 0}}
    text, report = ask(tmp_path, cluster, manifests("routed", PACKING), "--fail-on=harm,not-evaluated")
    assert report.candidates[1].after_releases.obstacle == "stalled"
    assert text.startswith("Caution: the profile is not checked, because a rollout of")
    assert prediction_of(report, "proposed") is None
    assert "Next: make room for a rollout of" in text
    assert "saving is not known" in text


def test_replicas_that_packing_puts_on_one_node_are_a_lasting_side_effect(tmp_path):
    cluster = Cluster(3, ["on-demand"]).deployment("web", 3, cpu="500m").deployment("api", 3, cpu="500m")
    scoring = {**PACKING, "plugins": {**PACKING["plugins"], "score": {"disabled": [{"name": "PodTopologySpread"}]}}}
    text, _ = ask(tmp_path, cluster, manifests("routed", scoring), "--fail-on=harm,not-evaluated")
    assert text.startswith("Caution: all replicas of Deployment shop/")
    assert "would run on one node" in text


def test_releases_are_rehearsed_on_fixed_nodes_too(tmp_path):
    scoring = {**PACKING, "plugins": {**PACKING["plugins"], "score": {"disabled": [{"name": "PodTopologySpread"}]}}}
    text, _ = ask(tmp_path, Cluster(3).deployment("web", 3), manifests("routed", scoring), "--quick")
    assert text.startswith("Caution: all replicas of Deployment shop/web would run on one node")


def test_a_rehearsal_can_be_stopped_and_resumed_and_is_left_out_for_too_many_pods(tmp_path, monkeypatch):
    ask(tmp_path, loose(), manifests("routed", PACKING))
    shutil.rmtree(tmp_path / "out/releases")
    source, root, finished = str(tmp_path / "out/simulation.yaml"), str(tmp_path / "out"), []

    class Counting(Silent):
        def progress(self, cell, share):
            if share == 1 and "profile" in cell.candidate:
                finished.append(cell)

    monkeypatch.setattr(release_runs, "_MOST_PODS", 7)
    document = plan_of(source)
    assert compare(document, root, InProcess()).candidates[1].after_releases.obstacle == "too-many-pods"
    with_seeds = plan_of(source, seeds=1)
    stopped = compare(with_seeds, root, InProcess(), listener=Counting(), stop=lambda: len(finished) == 3)
    assert not stopped.is_complete
    assert not json.loads((tmp_path / "out/comparison.json").read_text())["isComplete"]
    resumed = compare(with_seeds, root, InProcess(), listener=Counting())
    assert resumed.is_complete
    assert len(finished) == len(set(finished)) == 8
    assert not cost_objections(resumed, 0, is_percent=True)


def test_the_undo_of_a_placebo_shows_that_it_saves_nothing(tmp_path):
    applied = sparse()
    applied.add(stored("SchedulerProfile", "pack", {"schedulerName": "pack", **PLACEBO}, namespace=""))
    applied.items[-1]["apiVersion"] = "stowplan.io/v1alpha1"
    for owner in (*applied.of("Deployment"), *applied.of("ReplicaSet")):
        owner["spec"]["template"]["spec"]["schedulerName"] = "pack"
    for pod in applied.of("Pod"):
        pod["spec"]["schedulerName"] = "pack"
    ask(tmp_path, sparse(), [*manifests("named", PLACEBO), *applied.of("Deployment")], "--quick")
    (later := tmp_path / "later").mkdir()
    text = plan(later, applied, "-q", "--patch", tmp_path / "out/undo-manifests")
    assert text.startswith("The change makes no difference to the cost.")
    assert candidates(later)[1]["afterReleases"]["replayedRise"] <= -NODE


@pytest.mark.parametrize("seed", range(12 if EXHAUSTIVE else 2))
@pytest.mark.parametrize("form", FORMS)
def test_no_placebo_is_said_to_save(tmp_path, form, seed):
    report = answer_to_placebo(seed, form, tmp_path)
    assert monthly_difference(report).median == 0
    effect = report.candidates[1].after_releases
    assert effect is None or not effect.landings


def test_a_rehearsal_of_another_version_is_run_again(tmp_path):
    ask(tmp_path, loose(), manifests("routed", PACKING))
    file = next((tmp_path / "out/releases").rglob("releases.json"))
    folder, digest = str(file.parent), json.loads(file.read_text())["digest"]
    assert release_cell.stored_releases(folder, digest) is not None
    file.write_text(json.dumps(json.loads(file.read_text()) | {"version": "0.16.0"}))
    assert release_cell.stored_releases(folder, digest) is None
