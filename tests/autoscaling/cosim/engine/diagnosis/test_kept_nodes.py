"""Why nodes stay. Three nodes of four cores at 0.2 an hour hold one small pod each, so two of them could go."""

import pytest

from autoscaling.cosim.engine.scenes import deployment, play
from support.kept_nodes import SELECTOR, pdb, web
from support.pooled_scenes import pooled

CA = "clusterAutoscaler"
WEB, POOL, PDB = "Deployment shop/web", "NodePool general", "PodDisruptionBudget shop/web"
NODE_A_MONTH = 0.2 * 730
HOST = {"topologyKey": "kubernetes.io/hostname", "labelSelector": SELECTOR}
PREFERRED = "preferredDuringSchedulingIgnoredDuringExecution"
APART = {"podAntiAffinity": {PREFERRED: [{"weight": 100, "podAffinityTerm": HOST}]}}
STRICTLY_APART = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [HOST]}}
DO_NOT_DISRUPT = {"karpenter.sh/do-not-disrupt": "true"}
TYPES = [
    {"name": "m4", "capacity": {"cpu": "4", "memory": "16Gi"}, "price": "0.2"},
    {"name": "m16", "capacity": {"cpu": "16", "memory": "64Gi"}, "price": "0.8"},
]


def spread(when, **more):
    return [{**HOST, "maxSkew": 1, "whenUnsatisfiable": when, **more}]


def kept(folder, *objects, pool=None, duration="5m", **more):
    simulation = pooled(*objects, pool={"initial": 3, **(pool or {})}, duration=duration, **more)
    simulation["spec"]["instanceTypes"] = TYPES
    return play(folder, simulation).found("node-kept")


def disruption(**rules):
    return {"pool": {"disruption": rules}}


CASES = [
    ("pdb", PDB, [web(), pdb(maxUnavailable=0)], {}),
    ("pdb", PDB, [web(), pdb(minAvailable=3)], {"engine": CA}),
    ("pdb-overlap", PDB, [web(), pdb(maxUnavailable=1), pdb("wide", maxUnavailable=1)], {}),
    ("do-not-disrupt", WEB, [web(DO_NOT_DISRUPT)], {}),
    ("preferred-anti-affinity", WEB, [web(affinity=APART)], {}),
    ("preferred-spread", WEB, [web(topologySpreadConstraints=spread("ScheduleAnyway"))], {}),
    ("required-affinity", WEB, [web(affinity=STRICTLY_APART)], {}),
    ("required-spread", WEB, [web(topologySpreadConstraints=spread("DoNotSchedule"))], {"engine": CA}),
    ("disruption-budget", POOL, [web()], disruption(budgets=[{"nodes": "0"}])),
    ("consolidation-disabled", POOL, [web()], disruption(consolidateAfter="Never")),
    ("when-empty", POOL, [web()], disruption(consolidationPolicy="WhenEmpty")),
    ("consolidate-after", POOL, [web()], disruption(consolidateAfter="2h")),
    ("local-storage", WEB, [web(volumes=[{"name": "tmp", "emptyDir": {}}])], {"engine": CA}),
    ("safe-to-evict", WEB, [web({"cluster-autoscaler.kubernetes.io/safe-to-evict": "false"})], {"engine": CA}),
    ("kube-system-pod", "Deployment kube-system/web", [web(namespace="kube-system")], {"engine": CA}),
    ("pool-minimum", POOL, [web()], {"engine": CA, "pool": {"min": 3}}),
    ("scale-down-off", POOL, [web()], {"engine": CA, "settings": {"scaleDownEnabled": False}}),
    ("unneeded-time", POOL, [web()], {"engine": CA, "settings": {"scaleDownUnneededTime": "3h"}}),
]


@pytest.mark.parametrize(("cause", "name", "objects", "more"), CASES, ids=[each[0] for each in CASES])
def test_the_cause_is_named_with_what_the_spare_nodes_cost(tmp_path, cause, name, objects, more):
    (found,) = kept(tmp_path, *objects, **more)
    assert (found.cause, found.objects[0], found.evidence["nodes"]) == (cause, name, 2)
    assert found.cost.monthly == pytest.approx(2 * NODE_A_MONTH)
    assert name in found.message
    assert found.message.endswith("costs 292 USD a month, and a fix saves at most that, often much less")


IGNORE = {"settings": {"preferencePolicy": "Ignore"}}
FIXES = {
    "pdb": ([web(), pdb(maxUnavailable=1)], {}),
    "preferred-anti-affinity": ([web(affinity=APART)], IGNORE),
    "preferred-spread": ([web(topologySpreadConstraints=spread("ScheduleAnyway"))], IGNORE),
    "required-spread": ([web(topologySpreadConstraints=spread("DoNotSchedule", maxSkew=3))], {"engine": CA}),
    "disruption-budget": ([web()], disruption(budgets=[{"nodes": "0", "reasons": ["Drifted"]}])),
    "local-storage": (
        [web({"cluster-autoscaler.kubernetes.io/safe-to-evict": "true"}, volumes=[{"name": "tmp", "emptyDir": {}}])],
        {"engine": CA},
    ),
    "kube-system-pod": ([web(namespace="kube-system")], {"engine": CA, "settings": {"skipNodesWithSystemPods": False}}),
}
"""The cases whose fix is not simply to take the cause away, with that fix applied."""


@pytest.mark.parametrize("cause", FIXES)
def test_the_fix_removes_the_finding_and_the_spare_nodes(tmp_path, cause):
    objects, more = FIXES[cause]
    played = play(
        tmp_path, pooled(*objects, **{**more, "pool": {"initial": 3, **more.get("pool", {})}}, duration="15m")
    )
    assert (played.found("node-kept"), played.report.cluster.nodes.final) == ([], 1)


def test_a_preferred_zone_keeps_its_node(tmp_path):
    def wishing(name, zone):
        term = {"matchExpressions": [{"key": "topology.kubernetes.io/zone", "operator": "In", "values": [zone]}]}
        found = deployment(name, resources={"requests": {"cpu": "100m"}})
        found["spec"]["template"]["spec"]["affinity"] = {
            "nodeAffinity": {PREFERRED: [{"weight": 9, "preference": term}]}
        }
        return found

    (found,) = kept(tmp_path, wishing("a", "a"), wishing("b", "b"), pool={"initial": 2, "zones": ["a", "b"]})
    assert (found.cause, found.cost.monthly) == ("preferred-node-affinity", pytest.approx(NODE_A_MONTH))


@pytest.mark.parametrize("engine", ["karpenter", CA])
def test_a_blocker_on_nodes_that_are_needed_is_no_finding(tmp_path, engine):
    assert kept(tmp_path, web(cpu="3"), pdb(maxUnavailable=0), engine=engine) == []


@pytest.mark.parametrize("engine", ["karpenter", CA])
def test_nodes_that_are_on_their_way_out_are_no_finding(tmp_path, engine):
    assert kept(tmp_path, web(), pdb(maxUnavailable=1), engine=engine, duration="1m") == []


def test_preferences_keep_no_node_from_an_autoscaler_that_ignores_them(tmp_path):
    assert kept(tmp_path / "a", web(affinity=APART), engine=CA) == []
    assert kept(tmp_path / "b", web(affinity=APART), settings={"preferencePolicy": "Ignore"}) == []


def test_a_node_with_two_causes_is_charged_once(tmp_path):
    found = kept(tmp_path, web(DO_NOT_DISRUPT, affinity=APART))
    assert {each.cause: each.cost.monthly for each in found} == {"do-not-disrupt": 146, "preferred-anti-affinity": 146}


def test_a_blocker_is_charged_with_the_cheaper_node_that_it_prevents(tmp_path):
    """The large pod of a Job ends, and a small one is left on sixteen cores."""
    job = {**deployment("big", resources={"requests": {"cpu": "12"}}), "apiVersion": "batch/v1", "kind": "Job"}
    job["spec"] = {"template": job["spec"]["template"]}
    job["spec"]["template"]["spec"]["restartPolicy"] = "Never"
    (found,) = kept(tmp_path, web(DO_NOT_DISRUPT, replicas=1), job, pool={"initial": 0, "instanceTypes": ["m*"]})
    assert found.cost.monthly == pytest.approx((0.8 - 0.2) * 730)


def test_nodes_above_the_utilization_threshold_that_could_go_are_named(tmp_path):
    (found,) = kept(tmp_path, web(replicas=12, cpu="550m"), engine=CA)
    assert (found.cause, found.cost.monthly) == ("utilization-threshold", pytest.approx(NODE_A_MONTH))


def test_the_fix_saves_what_the_finding_says(tmp_path):
    def hourly(name, *objects):
        simulation = pooled(*objects, pool={"initial": 3}, duration="10m")
        simulation["spec"]["instanceTypes"] = TYPES
        return play(tmp_path / name, simulation).report.cost.hourly.final

    (found,) = kept(tmp_path, web(), pdb(maxUnavailable=0))
    saving = hourly("a", web(), pdb(maxUnavailable=0)) - hourly("b", web(), pdb(maxUnavailable=1))
    assert found.cost.monthly == pytest.approx(730 * saving)
