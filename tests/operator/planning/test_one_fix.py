"""A cause has one fix, whichever stage finds it, and an edit for placement is offered only if it places the pods."""

import re

import pytest
from msgspec.structs import replace

from stowplan_autoscaling.cosim import Run
from stowplan_autoscaling.cosim.results.findings import chains, finding, is_harmful
from stowplan_autoscaling.cosim.results.findings.codes import CODES, REASONS
from stowplan_autoscaling.cosim.results.findings.edits import set_argument
from stowplan_autoscaling.questions.answer.narrowing import narrowed
from stowplan_autoscaling.questions.judge.checks.rollout import Releases
from stowplan_autoscaling.questions.judge.checks.static import static_findings
from stowplan_autoscaling.resources import load_simulation
from stowplan_autoscaling.results import NullSink
from stowplan_operator.planning import Inputs, Proposal, plan
from support.drill_clusters import ZONE, Cluster
from support.eks_dump import stored
from support.priced_clusters import EKS, grouped

pytestmark = pytest.mark.slow

WEB = "Deployment shop/web"
REQUIRED = "requiredDuringSchedulingIgnoredDuringExecution"
SELECTOR = {"matchLabels": {"app": "web"}}


def labelled(cluster, labels, count=None):
    for node in cluster.of("Node")[:count]:
        node["metadata"]["labels"] |= labels
    return cluster


def pod_patch(**pod):
    return {"template": {"spec": pod}}


def cpu_patch(cluster, cpu):
    name = cluster.of("Deployment")[0]["spec"]["template"]["spec"]["containers"][0]["name"]
    return pod_patch(containers=[{"name": name, "resources": {"requests": {"cpu": cpu}, "limits": {"cpu": cpu}}}])


def affinity(key, value):
    term = {"matchExpressions": [{"key": key, "operator": "In", "values": [value]}]}
    return {"nodeAffinity": {REQUIRED: {"nodeSelectorTerms": [term]}}}


def apart(key):
    return {"podAntiAffinity": {REQUIRED: [{"topologyKey": key, "labelSelector": SELECTOR}]}}


def with_quota(cluster, **hard):
    cluster.add(stored("ResourceQuota", "share", {"hard": hard}))
    return cluster


def sides(folder, cluster, spec, kind="Deployment"):
    patch = {"target": {"kind": kind, "namespace": "shop", "name": "web"}, "patch": {"spec": spec}}
    path = cluster.write(folder, duration="12m", candidates=[{"name": "old"}, {"name": "new", "patches": [patch]}])
    return [load_simulation(path, candidate=name) for name in ("old", "new")]


def findings_of(loaded):
    return Run(loaded, None, None, NullSink()).go().finding_details


def web(cpu="500m", **pool):
    return labelled(Cluster(**pool), {"disk": "ssd"}).deployment("web", 3, cpu)


def with_class(cluster, name):
    cluster.add({"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": name}, "value": 5})
    return cluster


STATIC = {
    "add the PriorityClass urgnet": (
        with_class(web(), "urgent"),
        pod_patch(priorityClassName="urgnet"),
    ),
    "no node has the label disk=sdd": (web(), pod_patch(nodeSelector={"disk": "sdd"})),
    "no node meets its required node affinity": (web(), pod_patch(affinity=affinity("disk", "sdd"))),
    "stop requiring the label team": (web(karpenter=["on-demand"]), pod_patch(nodeSelector={"team": "a"})),
    "no node has the label kubernetes.io/arch=arm64": (
        web(),
        pod_patch(nodeSelector={"kubernetes.io/arch": "arm64"}),
    ),
    "lower the CPU request of container": (web(), cpu_patch(web(), "40")),
    "raise pods from 4 to 7 in ResourceQuota shop/share": (with_quota(web(), pods="4"), {"replicas": 6}),
}


@pytest.mark.parametrize("fix", STATIC)
def test_a_static_check_and_a_run_give_the_same_cause_and_fix(tmp_path, fix):
    before, after = sides(tmp_path, *STATIC[fix])
    (check,) = static_findings(before, after)
    (found,) = filter(is_harmful, chains(findings_of(after)))
    # Where no edit applies, there is no fix, and the key is the cause.
    assert check.fix.startswith(fix) if check.fix else fix in check.message
    assert found.fix == check.fix
    assert found.evidence["reason"] == check.cause
    assert found.message.endswith(check.message.partition(": ")[2])


def test_a_budget_gets_the_same_fix_from_a_static_check_and_a_run(tmp_path):
    cluster = web(karpenter=["on-demand"]).budget("web", maxUnavailable=1).deployment("other", 3)
    before, after = sides(tmp_path, cluster, {"maxUnavailable": 0}, "PodDisruptionBudget")
    kept = {found.cause: found for found in findings_of(after)}
    assert [kept["pdb"].fix] == [check.fix for check in static_findings(before, after)]
    assert kept["pdb"].fix == "raise maxUnavailable from 0 to 1"
    assert kept["pdb"].involved == (WEB,)
    assert kept["when-empty"].involved == ("Deployment shop/other", WEB)


@pytest.mark.parametrize(("cpu", "fix"), [("1200m", "let an old pod go first"), ("2", "")])
def test_a_rollout_loses_its_surge_only_if_an_old_pod_frees_enough(tmp_path, cpu, fix):
    cluster = web("1").deployment("other", 3, "2400m")
    _, after = sides(tmp_path, cluster, cpu_patch(cluster, cpu))
    assert chains(findings_of(after))[0].fix.partition(",")[0] == fix
    assert Releases(after, {}).rehearse([WEB])[WEB].fix.partition(",")[0] == fix


def test_a_similar_label_is_mentioned_and_never_an_edit(tmp_path):
    patch = pod_patch(nodeSelector={"disk": "sdd"})
    found = findings_of(sides(tmp_path, web(), patch)[1])[0]
    assert found.action is None
    assert found.message.endswith("only ssd")
    assert found.edits == ()


def wanting(replicas, cluster):
    """Return the cluster with more replicas of its last Deployment than it has pods."""
    cluster.of("Deployment")[-1]["spec"]["replicas"] = replicas
    return cluster


def after_a_migration():
    cluster = labelled(Cluster(1, karpenter=["on-demand"]), {"class": "apps"})
    del cluster.of("Node")[0]["metadata"]["labels"]["karpenter.sh/nodepool"]
    cluster.of("NodePool")[0]["spec"]["template"]["spec"]["requirements"].pop(0)
    return wanting(4, cluster.deployment("web", 2, "1500m", nodeSelector={"class": "apps"}))


PENDING = {
    "lower replicas from 5 to 3": wanting(5, Cluster().deployment("web", 3, affinity=apart(ZONE))),
    "grow NodePool main from 3 to 5 nodes": wanting(5, labelled(web("3"), {EKS: "main"})),
    "raise limits.cpu from 12 to 48": wanting(8, web("3", karpenter=["on-demand"], limits={"cpu": "12"})),
    "raise the maximum size from 2 to 4": wanting(4, grouped([("work", 2, 1, 2)]).deployment("web", 2, "3")),
    "raise memory from": wanting(30, with_quota(web("100m"), memory="4001Mi")),
    "add the label class=apps to NodePool default": after_a_migration(),
}


@pytest.mark.parametrize("fix", PENDING)
def test_the_printed_fix_gets_all_pods_running_without_harm(tmp_path, fix):
    PENDING[fix].write(tmp_path)
    inputs, results = Inputs(snapshot=str(tmp_path / "cluster.json"), no_prometheus=True), str(tmp_path / "out")
    found = plan(inputs, results, seeds=1).candidates[0].findings[0]
    assert found.fix.startswith(fix)
    after = plan(inputs, results, Proposal(sets=[set_argument(edit) for edit in found.edits]), seeds=1)
    assert [found.text for found in after.candidates[1].findings if found.cost.waiting_seconds] == []
    assert after.rulings_of("proposed", "harm") == []


def test_recorded_oom_kills_stand_for_their_replay_but_not_for_those_of_another_workload():
    recorded = finding("recorded-oom-kills", [WEB], kills=3, where=WEB)
    replayed, other = (finding("oom-killed", [name], kills=1) for name in (WEB, "Deployment shop/api"))
    assert chains([replayed, other, recorded]) == [other, recorded]


def test_a_budget_over_a_single_replica_is_opened_together_with_a_second_replica(tmp_path):
    cluster = Cluster().deployment("web", 1).budget("web", maxUnavailable=1)
    (check,) = static_findings(*sides(tmp_path, cluster, {"maxUnavailable": 0}, "PodDisruptionBudget"))
    assert check.fix.endswith("Raise replicas from 1 to 2 in Deployment shop/web, if the application allows it")


def test_only_keeps_the_budget_that_guards_a_workload(tmp_path):
    web(karpenter=["on-demand"]).budget("guard", "web", maxUnavailable=0).deployment("other", 3).write(tmp_path)
    report = plan(Inputs(snapshot=str(tmp_path / "cluster.json"), no_prometheus=True), str(tmp_path / "out"), seeds=1)
    for name, causes in (("shop/web", {"pdb", "when-empty"}), ("shop/other", {"when-empty"})):
        assert {found.cause for found in narrowed(replace(report, only=(name,))).candidates[0].findings} == causes


def test_no_fix_leaves_a_choice():
    causes = [code.cause_named(name) for code in CODES.values() for name in code.causes or [""]]
    texts = {cause.fix.advice for cause in (*causes, *REASONS.values())}
    assert sorted(text for text in texts if re.search(r"\bor\b", text)) == []
