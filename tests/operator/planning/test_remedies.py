"""The written patch of each remedy removes its finding, whatever the kind of the workload."""

from random import Random

import pytest

from stowplan_autoscaling.base.text.markdown import markdown
from stowplan_autoscaling.cosim import Run
from stowplan_autoscaling.cosim.results.findings.edits import set_argument
from stowplan_autoscaling.drills import Settings
from stowplan_autoscaling.questions.answer.change_answer import answer_of
from stowplan_autoscaling.questions.drill.answer import answer_of as drill_answer
from stowplan_autoscaling.resources import load_simulation
from stowplan_autoscaling.results import NullSink
from stowplan_operator.planning import Inputs, Proposal, drill, plan
from support.drill_clusters import ZONE, Cluster
from support.edits import proposed
from support.eks_dump import stored, workload
from support.priced_clusters import EKS, grouped
from support.sweeps import EXHAUSTIVE

from .web_dumps import with_web

pytestmark = pytest.mark.slow

STATELESS = ("Deployment", "Rollout")
KINDS = (*STATELESS, "StatefulSet")
SELECTOR = {"matchLabels": {"app": "web"}}
HOST = {"topologyKey": "kubernetes.io/hostname", "labelSelector": SELECTOR}
APART = {"preferredDuringSchedulingIgnoredDuringExecution": [{"weight": 100, "podAffinityTerm": HOST}]}
PINNED = {"karpenter.sh/do-not-disrupt": "true"}


def karpenter(nodes=3, **disruption):
    disruption = {"consolidationPolicy": "WhenEmptyOrUnderutilized", "consolidateAfter": "1m", **disruption}
    return Cluster(nodes, karpenter=["on-demand"], disruption=disruption)


def expiring(after):
    cluster = karpenter(consolidateAfter="Never").deployment("large", 3, "2500m")
    cluster.of("NodePool")[0]["spec"]["template"]["spec"]["expireAfter"] = after
    return cluster


def buying(instance_type):
    cluster = karpenter(1).deployment("large", 1, "1900m")
    cluster.of("Deployment")[0]["spec"]["replicas"] = 11
    cluster.of("NodePool")[0]["spec"]["template"]["spec"]["requirements"][0]["values"].append(instance_type)
    return cluster


def after_a_scale_up(delay):
    cluster = grouped([("work", 3, 2, 5), ("batch", 1, 1, 5)], flags=[f"--scale-down-delay-after-add={delay}"])
    cluster.add(workload("Deployment", "large", 2, cpu="3", nodeSelector={EKS: "batch"}))
    return cluster


def groups(*flags):
    return grouped([("work", 3, 2, 5)], flags=flags)


def spread(when):
    return {"topologySpreadConstraints": [{**HOST, "maxSkew": 1, "whenUnsatisfiable": when}]}


def inputs_of(cluster, folder):
    cluster.write(folder)
    return Inputs(snapshot=str(folder / "cluster.json"), no_prometheus=True)


def drawn(kinds_by_case):
    """Return each case with all of its kinds in `make test-all`, and elsewhere with one that its name seeds."""
    return [
        (case, kind)
        for case, kinds in kinds_by_case.items()
        for kind in (kinds if EXHAUSTIVE else [Random(case).choice(kinds)])
    ]


def named(findings):
    return {f"{found.code}/{found.cause}": found for found in findings}


OF_PLAN = {
    "node-kept/do-not-disrupt": (karpenter(), {"annotations": PINNED}),
    "node-kept/pdb": (karpenter().budget("web", maxUnavailable=0), {}),
    "node-kept/preferred-anti-affinity": (karpenter(), {"affinity": {"podAntiAffinity": APART}}),
    "node-kept/preferred-spread": (karpenter(), spread("ScheduleAnyway")),
    "node-kept/required-spread": (karpenter(), spread("DoNotSchedule")),
    "node-kept/when-empty": (karpenter(consolidationPolicy="WhenEmpty"), {}),
    "node-kept/consolidation-disabled": (karpenter(consolidateAfter="Never"), {}),
    "node-kept/consolidate-after": (karpenter(consolidateAfter="200h"), {}),
    "node-kept/disruption-budget": (karpenter(budgets=[{"nodes": "0"}]), {}),
    "node-kept/safe-to-evict": (groups(), {"annotations": {"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}}),
    "node-kept/local-storage": (groups(), {"volumes": [{"name": "cache", "emptyDir": {}}]}),
    "node-kept/pool-minimum": (grouped([("work", 3, 3, 5)]), {}),
    "node-kept/scale-down-off": (groups("--scale-down-enabled=false"), {}),
    "node-kept/unneeded-time": (groups("--scale-down-unneeded-time=200h"), {}),
    "node-kept/utilization-threshold": (groups("--scale-down-utilization-threshold=0.05"), {}),
    "node-kept/min-replica-count": (groups("--min-replica-count=5"), {}),
    "node-kept/scale-down-delay": (after_a_scale_up("200h"), {}),
    "node-oversized/": (buying("r5.8xlarge"), {"nodes": (0,)}),
    "nodes-expire-early/": (expiring("10m"), {}),
    "replicas-not-spread/node": (Cluster(), {"nodes": (0, 0)}),
    "replicas-not-spread/zone": (Cluster(4), {"nodes": (0, 3)}),
    "hpa-at-max/load": (Cluster(), {"hpa": {"maxReplicas": 3}, "used": "480m"}),
    "hpa-at-min/": (Cluster(), {"nodes": (0, 1, 2) * 3, "hpa": {"minReplicas": 9}, "used": "100m"}),
}


@pytest.mark.parametrize(("case", "kind"), drawn(dict.fromkeys(OF_PLAN, KINDS) | {"node-kept/pdb": STATELESS}))
def test_the_patch_for_a_finding_of_plan_removes_it(tmp_path, case, kind):
    base, web = OF_PLAN[case]
    cluster = with_web(base, kind, **web)
    inputs, results = inputs_of(cluster, tmp_path), tmp_path / "out"
    before = plan(inputs, str(results), seeds=1)
    if kind == "Rollout":
        assert "Deployment shop/web" not in markdown(answer_of(before))
    sets = [set_argument(edit) for edit in named(before.candidates[0].findings)[case].edits]
    proposed(cluster.items, sets=sets)[0].write_patches(str(results))
    # A node group is changed with its provider's command, and has no patch.
    is_of_group = case == "node-kept/pool-minimum"
    change = Proposal(sets=sets) if is_of_group else Proposal(patches=[str(results / "patches/proposed")])
    after = plan(inputs, str(results), change, seeds=1)
    assert case not in named(after.candidates[1].findings)
    assert not after.coverage.gaps_of("proposed")
    assert after.rulings_of("proposed", "harm") == []


OF_DRILLS = {
    "zone/single-replica": (STATELESS, Cluster(), {"nodes": (1,)}),
    "node/single-replica": (STATELESS, Cluster(), {"nodes": (1,), "hpa": {}}),
    "zone/not-spread": (STATELESS, Cluster(4), {"nodes": (0, 3)}),
    "node/not-spread": (STATELESS, Cluster(), {"nodes": (0, 0)}),
    "upgrade/drained-together": (KINDS, Cluster(), {"nodes": (0, 0)}),
    "upgrade/pdb": (STATELESS, Cluster().budget("web", maxUnavailable=0), {}),
    "upgrade/do-not-disrupt": (KINDS, karpenter(consolidateAfter="Never"), {"annotations": PINNED}),
    "upgrade/disruption-budget": (KINDS, karpenter(budgets=[{"nodes": "0"}]), {}),
    "spot/spot-only": (KINDS, Cluster(karpenter=["spot"]), {}),
    "traffic/max-replicas": (KINDS, Cluster(), {"hpa": {"maxReplicas": 3}}),
}
"""A StatefulSet may hold data, so a drill gives only advice about its replicas, their spread and its budget."""


@pytest.mark.parametrize(("case", "kind"), drawn({case: row[0] for case, row in OF_DRILLS.items()}))
def test_the_patches_of_a_drill_make_it_pass(tmp_path, case, kind):
    fault, cause = case.split("/")
    _, base, web = OF_DRILLS[case]
    inputs, results = inputs_of(with_web(base, kind, **web), tmp_path), tmp_path / "out"
    settings = Settings(kinds=[fault], factor=2 if fault == "traffic" else None)
    before = drill(inputs, str(results), settings=settings)
    assert cause in {found.cause for result in before.drills for found in result.findings}
    assert before.patches, markdown(drill_answer(before))
    answer = markdown(drill_answer(before))
    if kind == "Rollout":
        assert "Deployment shop/web" not in answer
        assert answer.count("pod-template-hash") == answer.count("rollouts-pod-template-hash")
    after = drill(inputs, str(results), Proposal(patches=[str(results / "patches")]), settings=settings)
    assert {result.status for result in after.drills} == {"passed"}
    assert (results / "undo/edits.json").exists()


def test_the_patches_cover_every_zone_and_kind_of_drill(tmp_path):
    """Each zone takes another workload down, and the drills of nodes and zones edit the same list."""
    inputs = inputs_of(Cluster().deployment("web", 1).deployment("api", 1), tmp_path)
    results, settings = tmp_path / "out", Settings(kinds=["zone", "node"])
    (written,) = drill(inputs, str(results), settings=settings).patches
    assert [(ZONE in line, "hostname" in line) for line in written.edits] == [(True, True)] * 2
    after = drill(inputs, str(results), Proposal(patches=[str(results / "patches")]), settings=settings)
    assert {result.status for result in after.drills} == {"passed"}


def test_more_nodes_are_described_but_never_applied(tmp_path):
    inputs = inputs_of(Cluster().deployment("web", 6, "1500m"), tmp_path)
    results, settings = tmp_path / "out", Settings(kinds=["zone"])
    drill(inputs, str(results), settings=settings)
    assert "resources: []" in (results / "patches/kustomization.yaml").read_text()
    after = drill(inputs, str(results), Proposal(patches=[str(results / "patches")]), settings=settings)
    assert {result.status for result in after.drills} == {"passed"}


def test_a_fix_that_fails_says_why_and_leaves_no_patch(tmp_path):
    cluster = Cluster().deployment("web", 1)
    results, settings = tmp_path / "out", Settings(kinds=["node"])
    drill(inputs_of(cluster, tmp_path), str(results), settings=settings)
    cluster.add(stored("ResourceQuota", "shop", {"hard": {"pods": "1"}}))
    report = drill(inputs_of(cluster, tmp_path), str(results), settings=settings)
    assert "It leaves Deployment shop/web short of replicas" in markdown(drill_answer(report))
    assert not (results / "patches").exists()


@pytest.mark.parametrize(("skew", "is_kept"), [(1, True), (6, False)])
def test_a_preferred_spread_keeps_a_large_node_until_its_skew_allows_one_replacement(tmp_path, skew, is_kept):
    """Karpenter would need a new node in each zone, and never replaces one node with several."""
    rule = {"topologyKey": ZONE, "labelSelector": SELECTOR, "maxSkew": skew, "whenUnsatisfiable": "ScheduleAnyway"}
    cluster = with_web(karpenter(1), "Deployment", nodes=(0,) * 6, topologySpreadConstraints=[rule])
    # Without a budget, replacing the node evicts all pods at once, and the edit fails its trial.
    cluster.budget("web", maxUnavailable=1)
    (node,), (pool,) = cluster.of("Node"), cluster.of("NodePool")
    node["metadata"]["labels"]["node.kubernetes.io/instance-type"] = "m5.8xlarge"
    node["status"]["allocatable"] |= {"cpu": "32", "memory": "128Gi"}
    requirements = pool["spec"]["template"]["spec"]["requirements"]
    requirements[0]["values"].append("m5.8xlarge")
    requirements.append({"key": ZONE, "operator": "In", "values": ["a", "b", "c"]})
    (current,) = plan(inputs_of(cluster, tmp_path), str(tmp_path / "out"), seeds=1).candidates
    skews = [edit.value for found in current.findings if found.cause == "preferred-spread" for edit in found.edits]
    assert skews == (["6"] if is_kept else [])


def test_a_rollout_with_a_workload_ref_is_fixed_in_both_of_its_objects(tmp_path):
    """As in Argo's own example, the Deployment has the name of the Rollout, and only it has a selector."""
    cluster = Cluster()
    holder = cluster.add(workload("Deployment", "web", 0))
    reference = {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}
    cluster.running(stored("Rollout", "web", {"replicas": 1, "workloadRef": reference}), holder)
    inputs, results, settings = inputs_of(cluster, tmp_path), tmp_path / "out", Settings(kinds=["zone"])
    replicas, template = drill(inputs, str(results), settings=settings).patches[0].edits
    assert replicas == "Rollout shop/web: replicas 1 → 2"
    assert template.startswith("Deployment shop/web: topologySpreadConstraints")
    after = drill(inputs, str(results), Proposal(patches=[str(results / "patches")]), settings=settings)
    assert {result.status for result in after.drills} == {"passed"}


def test_an_idle_minimum_is_found_although_the_first_sync_lacks_some_metrics(tmp_path):
    cluster = with_web(Cluster(9), "Deployment", range(9), hpa={"minReplicas": 9}, used="100m")
    for seed in range(8):
        loaded = load_simulation(cluster.write(tmp_path, duration="31m", seed=seed))
        assert "hpa-at-min/" in named(Run(loaded, None, None, NullSink()).go().finding_details)
