"""A dropped filter is harm if a simulated pod is bound to a node that it refuses, and otherwise a caution."""

import json
from copy import deepcopy

import pytest

from stowplan_autoscaling.experiment import plan_of
from stowplan_autoscaling.questions.plan.comparison import read_comparison
from stowplan_autoscaling.questions.plan.release_runs import Rehearser
from stowplan_operator.handlers.simulations.runner import running
from stowplan_operator.handlers.simulations.runner.messages import Request, Trial
from stowplan_operator.resources.documents import configuration_of
from support.drill_clusters import Cluster
from support.eks_dump import stored, template
from support.placebo_trial import FORMS, PLACEBO, manifests, write_inputs
from support.priced_clusters import candidates, plan

TAINT = {"key": "reserved", "effect": "NoSchedule"}


def off(plugin, point="multiPoint"):
    return {point: {"disabled": [{"name": plugin}]}}


NO_TAINTS = off("TaintToleration")
NO_FIT = off("NodeResourcesFit", "filter") | off("PodTopologySpread", "score")


def with_large_node(taints=(TAINT,), pods="58"):
    """Return three nodes. The first has the best score, and is the last to be dealt a pod."""
    cluster = Cluster(3)
    large = cluster.of("Node")[0]
    large["spec"] = {"taints": list(taints)}
    for amounts in ("capacity", "allocatable"):
        large["status"][amounts] = {"cpu": "96", "memory": "384Gi", "pods": pods}
    return cluster


def ask(folder, cluster, plugins, *options, form="default", code=0):
    write_inputs(folder, cluster, manifests(form, {**PLACEBO, "plugins": plugins}))
    return plan(folder, cluster, "-q", "-f", folder / "new.yaml", "--fail-on=harm", *options, code=code)


def running_today(folder, plugins):
    (folder / "today.json").write_text(json.dumps(configuration_of([{"plugins": plugins}])))
    return "--scheduler-config", folder / "today.json"


def dropped(folder, old, new, version="1.37"):
    """Return the filters that a change from one scheduler configuration to another drops."""
    sides = [
        {"name": name, "spec": {"schedulerProfiles": {"configuration": configuration}}}
        for name, configuration in (("old", old), ("new", new))
    ]
    source = Cluster().deployment("web", 2).write(folder, candidates=sides, kubernetesVersion=version)
    found = plan_of(source).loaded["new"].dropped_filters
    return [lost.plugin for lost in found.filters] if found else []


REWEIGHTED = {"multiPoint": {**NO_TAINTS["multiPoint"], "enabled": [{"name": "TaintToleration", "weight": 9}]}}


@pytest.mark.parametrize(
    ("old", "new", "version", "expected"),
    [
        ({}, NO_TAINTS, "1.37", ["TaintToleration"]),
        ({}, off("InterPodAffinity", "preFilter"), "1.37", ["InterPodAffinity"]),
        ({}, off("DynamicResources"), "1.34", ["DynamicResources"]),
        ({}, off("DynamicResources"), "1.33", []),
        ({}, off("NodeDeclaredFeatures"), "1.35", []),
        ({}, off("NodeAffinity", "preFilter"), "1.37", []),
        ({}, REWEIGHTED, "1.38", []),
        (NO_TAINTS, off("TaintToleration", "filter"), "1.37", []),
        (NO_TAINTS, {}, "1.37", []),
    ],
)
def test_a_filter_is_dropped_only_if_it_works_today(tmp_path, old, new, version, expected):
    before, after = (configuration_of([{"plugins": plugins}]) for plugins in (old, new))
    assert dropped(tmp_path, before, after, version) == expected


def test_a_profile_without_pods_drops_nothing(tmp_path):
    default = {"schedulerName": "default-scheduler"}
    idle = {"schedulerName": "idle", "plugins": NO_TAINTS}
    assert not dropped(tmp_path, configuration_of([default]), configuration_of([default, idle]))


@pytest.mark.parametrize("preset", ["LowNodeUtilization", "HighNodeUtilization", "NoScoring"])
def test_a_preset_of_a_provider_drops_nothing(tmp_path, preset):
    setting = {"apiVersion": "config.openshift.io/v1", "kind": "Scheduler", "metadata": {"name": "cluster"}}
    assert not dropped(tmp_path, configuration_of([{}]), {**setting, "spec": {"profile": preset}})


@pytest.mark.slow
@pytest.mark.parametrize("options", [(), ("--quick",)])
@pytest.mark.parametrize("form", FORMS)
def test_a_pod_on_a_refused_node_is_harm_with_its_workload_node_and_rule(tmp_path, form, options):
    cluster = with_large_node().deployment("web", 2)
    text = ask(tmp_path, cluster, NO_TAINTS, *options, form=form, code=3)
    assert text.startswith(f"Harm: a pod of Deployment shop/web would be bound to node {cluster.nodes[0]}")
    assert "That filter refuses the node: node(s) had untolerated taint(s)" in text
    assert "`plugins: {score: {disabled: [{name: TaintToleration}]}}`" in text


@pytest.mark.slow
def test_a_stateful_set_and_a_cron_job_that_is_not_due_are_judged_too(tmp_path):
    cluster = with_large_node().stateful_set("db", (1, 2))
    job = {"spec": {"template": template("report", restartPolicy="Never")}}
    cluster.add(stored("CronJob", "report", {"schedule": "0 3 5 5 *", "jobTemplate": job}))
    ask(tmp_path, cluster, NO_TAINTS, code=3)
    harms = read_comparison((tmp_path / "out/comparison.json").read_bytes()).rulings_of("proposed", "harm")
    assert sorted(harm.workload for harm in harms) == ["CronJob shop/report", "StatefulSet shop/db"]


@pytest.mark.slow
def test_a_workload_that_moves_to_a_running_profile_loses_its_filter(tmp_path):
    cluster = with_large_node().deployment("web", 2)
    profiles = [{"schedulerName": "default-scheduler"}, {"schedulerName": "lax", "plugins": NO_TAINTS}]
    (tmp_path / "today.json").write_text(json.dumps(configuration_of(profiles)))
    (moved,) = deepcopy(cluster.of("Deployment"))
    moved["spec"]["template"]["spec"]["schedulerName"] = "lax"
    write_inputs(tmp_path, cluster, [moved])
    text = plan(tmp_path, cluster, "-q", "-f", tmp_path / "new.yaml", "--scheduler-config", tmp_path / "today.json")
    assert text.startswith("Harm: a pod of Deployment shop/web")
    assert "The profile lax would schedule without the filter of TaintToleration" in text


@pytest.mark.slow
def test_a_running_pod_that_breaks_the_rule_already_leaves_it_a_caution(tmp_path):
    cluster = with_large_node().deployment("web", 2, tolerations=[{"operator": "Exists"}])
    cluster.pod("debug", template("debug"), None, cluster.nodes[0])
    text = ask(tmp_path, cluster, NO_TAINTS)
    assert text.startswith("Caution: the profile default-scheduler would schedule without the filter of Taint")


@pytest.mark.slow
def test_a_filter_that_is_off_on_both_sides_changes_no_verdict_and_its_runs_are_not_reused(tmp_path):
    cluster = with_large_node().deployment("web", 2)
    assert ask(tmp_path, cluster, NO_TAINTS, *running_today(tmp_path, NO_TAINTS)).startswith("No harm found")
    assert ask(tmp_path, cluster, NO_TAINTS, code=3).startswith("Harm")


@pytest.mark.slow
def test_kube_scheduler_places_no_pod_without_a_pre_filter_that_a_filter_needs(tmp_path):
    text = ask(tmp_path, Cluster().deployment("web", 2), off("NodePorts", "preFilter"), "--quick", code=3)
    assert "kube-scheduler would fail every pod" in text


@pytest.mark.slow
@pytest.mark.parametrize("name", ["default-scheduler", "second"])
@pytest.mark.parametrize(("has_workers", "verdict"), [(False, "Harm"), (True, "Caution")])
def test_a_missing_pre_filter_is_judged_by_who_runs_the_profile(tmp_path, name, has_workers, verdict):
    cluster, profile = Cluster().deployment("web", 2), {"schedulerName": name, "plugins": off("*", "preFilter")}
    change = [configuration_of([profile])]
    if has_workers:
        change = manifests("named", {**profile, "takeOver": name != "second", "kubernetesVersion": "1.36"})
    write_inputs(tmp_path, cluster, change)
    text = plan(tmp_path, cluster, "-q", "-f", tmp_path / "new.yaml", "--quick")
    assert text.startswith(verdict)
    assert "keep the prefilter of nodeports, noderesourcesfit, " in text.lower()


@pytest.mark.slow
def test_a_rehearsal_ends_with_the_kubelet_that_keeps_rejecting_pods(tmp_path):
    cluster = with_large_node(taints=(), pods="1").deployment("web", 2, cpu="3")
    plugins = NO_FIT | off("ImageLocality")
    text = ask(tmp_path, cluster, plugins, *running_today(tmp_path, NO_FIT))
    assert text.startswith("Caution: the profile is not checked, because a kubelet keeps rejecting the pods")
    assert f"the kubelet of {cluster.nodes[0]} keeps rejecting its pods with OutOfpods" in text


def outcome(folder, monkeypatch, cluster, trial=None, **spec):
    monkeypatch.setattr(running, "_with_page", lambda outcome, *_: outcome)
    spec = {"duration": "10m", "seeds": 1, "cluster": {"objects": cluster.items}, **spec}
    return running.run_request(Request(name="x", spec=spec, seconds=60, memory=0, trial=trial), folder)


def gate(plugins, require):
    proposed = {"schedulerName": "own", "plugins": plugins}
    return Trial(current={"schedulerName": "own"}, proposed=proposed, require=require, max_backtest_error_percent=25)


@pytest.mark.parametrize(
    ("taints", "require", "most_nodes", "verdict", "word"),
    [
        ([TAINT], "NoWorse", 3, "Failed", "TaintToleration"),
        ([], "NoWorse", 3, "Passed", "TaintToleration"),
        ([TAINT], "WithinLimits", 3, "Passed", "TaintToleration"),
        ([TAINT], "WithinLimits", 2, "Failed", "WithinLimits"),
    ],
)
def test_a_gate_follows_the_verdict_or_its_limits(tmp_path, monkeypatch, taints, require, most_nodes, verdict, word):
    cluster, goals = with_large_node(taints).deployment("web", 2), [{"metric": "nodes.mean", "limit": most_nodes}]
    found = outcome(tmp_path, monkeypatch, cluster, gate(NO_TAINTS, require), goals=goals)
    assert found.verdict == verdict
    assert word in found.message


def test_a_gate_without_goals_names_the_workload_the_node_and_the_rule(tmp_path, monkeypatch):
    cluster = with_large_node().deployment("web", 2)
    found = outcome(tmp_path, monkeypatch, cluster, gate(NO_TAINTS, "NoWorse"))
    assert found.verdict == "Failed"
    assert found.message.startswith("Harm: pods of Deployment shop/web would be bound to nodes")
    assert all(word in found.message for word in ("shop/web", cluster.nodes[0], "TaintToleration"))


@pytest.mark.slow
def test_a_rehearsal_that_ended_early_passes_no_gate(tmp_path, monkeypatch):
    cluster = with_large_node(taints=(), pods="1").deployment("web", 2, cpu="3")
    spec = {"goals": [{"metric": "nodes.mean", "limit": 9}], "recording": {"notes": ["a real cluster"]}}
    found = outcome(tmp_path, monkeypatch, cluster, gate(NO_FIT, "WithinLimits"), **spec)
    assert found.verdict == "Failed"
    assert "keeps rejecting its pods with OutOfpods" in found.message


@pytest.mark.slow
def test_a_simulation_of_the_operator_finds_the_harm(tmp_path, monkeypatch):
    change = {"manifests": json.dumps(manifests("named", {"plugins": NO_TAINTS})[0])}
    found = outcome(tmp_path, monkeypatch, with_large_node().deployment("web", 2), change=change)
    assert found.message.startswith("Harm: a pod of Deployment shop/web")


@pytest.mark.slow
def test_a_replay_with_rejected_surge_pods_stays_small_and_shows_no_shortage(tmp_path):
    cluster = with_large_node(taints=(), pods="1").deployment("web", 2, cpu="3")
    text = ask(tmp_path, cluster, NO_FIT, form="named", code=3)
    assert "Too many pods" in text
    assert "would lack" not in text
    assert 50 < candidates(tmp_path)[1]["metrics"]["attempts"]["median"] < 500


@pytest.mark.slow
def test_a_rollout_that_a_node_name_pins_to_a_full_node_ends_and_is_not_blamed_on_the_profile(tmp_path):
    cluster = Cluster(1)
    cluster.deployment("web", 1, cpu="3", nodeName=cluster.nodes[0])
    text = ask(tmp_path, cluster, {})
    assert "a rollout of Deployment shop/web does not finish" in text
    assert "profile's filters" not in text


@pytest.mark.slow
def test_the_workload_with_the_dropped_rule_is_among_the_few_rehearsed_rollouts(tmp_path, monkeypatch):
    monkeypatch.setattr(Rehearser, "_obstacle", lambda *_: "too-many-pods")
    cluster = with_large_node(taints=())
    for node in cluster.of("Node")[1:]:
        node["metadata"]["labels"]["tier"] = "web"
    cluster.deployment("web", 1, cpu="10m", nodeSelector={"tier": "web"})
    for number in range(24):
        cluster.deployment(f"app-{number}", 1, cpu="50m")
    text = ask(tmp_path, cluster, off("NodeAffinity"), code=3)
    assert text.startswith("Harm: a pod of Deployment shop/web")
