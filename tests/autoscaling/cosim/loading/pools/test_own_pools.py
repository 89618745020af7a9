"""A stowplan.io NodePool is simulated as the operator runs it."""

import pytest

from autoscaling.cosim.engine.scenes import play
from autoscaling.cosim.loading.pools.objects import dumped, node_pool
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.loading.schedulers.running import with_snapshot_data
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.results import NodeRecord
from stowplan_autoscaling.supply.loops import scale_down_drain
from support.eks_dump import Dump, workload
from support.kept_nodes import web
from support.pooled_scenes import pooled
from support.simulations import write

TARGET = {"apiVersion": "cluster.x-k8s.io/v1beta2", "kind": "MachineDeployment", "namespace": "fleet", "name": "md-0"}
QUICK = {"scaleDownUnneededTime": "10s", "scaleDownDelayAfterAdd": "10s"}


def own(mode="Scale", name="own", **spec):
    machines = [{"name": "m5.xlarge", "capacity": {"cpu": "4", "memory": "16Gi"}, "price": "0.5"}]
    spec = {"mode": mode, "target": TARGET, "machines": machines, "max": 5, "autoscaling": QUICK, **spec}
    return {"apiVersion": "stowplan.io/v1alpha1", "kind": "NodePool", "metadata": {"name": name}, "spec": spec}


def simulation(*objects, nodes=2, replicas=0, change=()):
    """Nodes of the target, and pods of which two fill a node."""
    dump = Dump(nodes)
    for node in dump.items:
        del node["metadata"]["labels"]["karpenter.sh/nodepool"]
        node["metadata"]["annotations"] = {"cluster.x-k8s.io/owner-name": "md-0-x7k2p"}
    dump.items += [*objects, workload("Deployment", "web", replicas, cpu="1500m")]
    found = dump.simulation(duration="5m", candidates=[{"name": "x", "objects": list(change)}])
    for name in ("instanceTypes", "nodePools", "supply"):
        del found["spec"][name]
    return found


def load(tmp_path, *objects, **more):
    return load_simulation(write(tmp_path, simulation(*objects, **more)), candidate="x")


def nodes_left(played):
    return played.report.pools[0].nodes.final


@pytest.mark.parametrize(("spec", "nodes"), [({}, 5), ({"max": 4}, 4), ({"limits": {"cpu": "13"}}, 3)])
def test_a_pool_grows_for_pending_pods_within_its_limits(tmp_path, spec, nodes):
    played = play(tmp_path, simulation(dumped(own(**spec)), replicas=10))
    assert nodes_left(played) == nodes
    assert played.report.cost.hourly.final == pytest.approx(0.5 * nodes)


@pytest.mark.parametrize(
    ("spec", "nodes"),
    [
        ({"min": 1}, 1),
        ({"autoscaling": {}}, 3),
        ({"disruption": {"consolidateAfter": "Never"}}, 3),
        ({"disruption": {"budgets": [{"nodes": "0"}]}}, 3),
        ({"target": TARGET | {"apiVersion": "example.com/v1"}, "nodeSelector": {"kubernetes.io/os": "linux"}}, 3),
    ],
)
def test_a_pool_shrinks_by_its_own_timing_policy_and_budgets(tmp_path, spec, nodes):
    assert nodes_left(play(tmp_path, simulation(dumped(own(**spec)), nodes=3))) == nodes


def test_nodes_leave_when_a_budget_s_window_ends(tmp_path):
    """Nothing else happens then, so the loop must not be asleep."""
    budgets = [{"nodes": "100%"}, {"nodes": "0", "schedule": "0 0 * * *", "duration": "3m"}]
    played = play(tmp_path, simulation(dumped(own(disruption={"budgets": budgets}))))
    assert [each for each in played.report.warnings if "ignores it" in each] == []
    assert [180 < row.ended < 240 for row in played.rows(NodeRecord)] == [True, True]


def test_a_pool_that_does_not_act_only_prices_its_nodes(tmp_path):
    refused = dumped(own()) | {"status": {"conditions": [{"type": "Accepted", "status": "False", "reason": "No"}]}}
    for loaded in (load(tmp_path, refused), load(tmp_path, dumped(own()), change=[own("Recommend")])):
        assert (loaded.pools, [each.price for each in loaded.node_offers.values()]) == ((), [0.5, 0.5])


def test_karpenter_s_pool_of_the_same_name_stays(tmp_path):
    advised = load(tmp_path, dumped(node_pool()), change=[own("Recommend", "apps")])
    acting = load(tmp_path, dumped(node_pool()), change=[own("Scale", "apps")])
    assert [each.spec.autoscaling for each in (*advised.pools, *acting.pools)] == [None, None]
    assert (advised.gaps, [each.code for each in acting.gaps]) == ((), ["pool-not-simulated"])


def test_fake_nodes_are_tainted_unless_the_operator_s_flag_says_otherwise(tmp_path):
    operator = workload("Deployment", "operator", 0)
    operator["spec"]["template"]["spec"]["containers"][0]["args"] = ["--no-kwok-taint"]
    assert [each.key for each in load(tmp_path, own("Kwok")).pools[0].taints] == ["kwok.x-k8s.io/node"]
    assert load(tmp_path, own("Kwok"), operator).pools[0].taints == ()


def test_what_the_operator_would_refuse_is_an_error(tmp_path):
    with pytest.raises(InputError, match=r"NodePool own: spec\.target: is required in mode Scale"):
        load(tmp_path, change=[own(target=None)])


@pytest.mark.parametrize("spec", [{}, None, {"max": 9}])
def test_a_pool_that_is_only_a_name_changes_no_node(tmp_path, spec):
    loaded = load(tmp_path, dumped(node_pool()), change=[own(name="apps") | {"spec": spec}])
    assert [pool.operation for pool in loaded.pools] == [None]
    assert any("is in mode Recommend" in warning for warning in loaded.warnings)


def test_a_drain_leaves_the_pod_of_a_daemon_set_to_end_with_its_node(tmp_path, monkeypatch):
    evicted, evict = [], scale_down_drain.evict

    def noted(server, key, *more, **options):
        evicted.append(key)
        return evict(server, key, *more, **options)

    monkeypatch.setattr(scale_down_drain, "evict", noted)
    logs = workload("DaemonSet", "logs", 0, cpu="50m")
    del logs["spec"]["replicas"]
    assert nodes_left(play(tmp_path, simulation(dumped(own()), logs, replicas=2))) == 1
    assert ["/web-" in key for key in evicted] == [True]


@pytest.mark.parametrize(("paused", "nodes"), [(["pack"], 2), ([], 1)])
def test_a_deployment_of_a_paused_profile_keeps_its_nodes(tmp_path, paused, nodes):
    api = dumped(workload("Deployment", "api", 2, cpu="1"))
    api["spec"]["template"]["spec"]["schedulerName"] = "pack"
    objects = with_snapshot_data([dumped(own()), api], {"pausedSchedulers": paused})
    assert nodes_left(play(tmp_path, simulation(*objects))) == nodes


@pytest.mark.parametrize(("skips", "nodes"), [(True, 3), (False, 1)])
def test_a_simulation_s_pool_follows_its_setting_for_local_storage(tmp_path, skips, nodes):
    pool = {"initial": 3, "autoscaling": QUICK | {"skipNodesWithLocalStorage": skips}}
    scratch = web(volumes=[{"name": "tmp", "emptyDir": {}}])
    assert nodes_left(play(tmp_path, pooled(scratch, pool=pool, duration="5m", engine="clusterAutoscaler"))) == nodes
