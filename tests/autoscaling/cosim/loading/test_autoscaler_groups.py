"""A dump of a Cluster Autoscaler cluster brings its node groups, their limits and the autoscaler's flags."""

import pytest

from autoscaling.cosim.loading.group_dumps import EKS, GKE, MIG, UUID, config_map, load, node, sizes, status
from stowplan_autoscaling.base.kernel import MINUTE
from stowplan_autoscaling.cosim import run
from stowplan_autoscaling.cosim.engine.autoscalers.node_autoscaler_settings import autoscaling_options
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.results import MemorySink


def autoscaler(*command):
    container = {"name": "ca", "image": "registry.k8s.io/autoscaling/cluster-autoscaler:v1.34.0", "command": command}
    return {
        "apiVersion": "apps/v1",
        "kind": "Deployment",
        "metadata": {"name": "ca", "uid": "ca"},
        "spec": {
            "selector": {"matchLabels": {"app": "ca"}},
            "template": {"metadata": {"labels": {"app": "ca"}}, "spec": {"containers": [container]}},
        },
    }


OLD_STATUS = """Cluster-autoscaler status at 2024-03-01 10:00:00 +0000 UTC:
NodeGroups:
  Name:        aks-web-34419311-vmss
  Health:      Healthy (ready=1 unready=0 registered=1 cloudProviderTarget=1 (minSize=1, maxSize=5))
"""
SIZE = "cluster.x-k8s.io/cluster-api-autoscaler-node-group-{}-size"
MACHINES = {
    "apiVersion": "cluster.x-k8s.io/v1beta2",
    "kind": "MachineDeployment",
    "metadata": {"name": "md-0", "annotations": {SIZE.format("min"): "1", SIZE.format("max"): "7"}},
}


@pytest.mark.parametrize(
    ("items", "expected"),
    [
        pytest.param(
            [
                node("n1", {EKS: "web"}),
                node("n2", {EKS: "web-spot"}),
                node("n3", {EKS: "fixed"}),
                status({f"eks-web-{UUID}": (1, 4), f"eks-web-spot-{UUID}": (0, 9)}),
            ],
            {"web": (1, 4, 1), "web-spot": (0, 9, 1)},
            id="EKS: a group that the status does not list is not autoscaled",
        ),
        pytest.param(
            [
                node("n1", {"alpha.eksctl.io/nodegroup-name": "NG_1"}),
                autoscaler("./cluster-autoscaler", "--nodes=2:6:eksctl-prod-nodegroup-NG_1-NodeGroup-1X2Y3Z"),
            ],
            {"ng-1": (2, 6, 1)},
            id="eksctl with --nodes",
        ),
        pytest.param(
            [
                node("gke-prod-web-11aa-x1", {GKE: "web"}, "b"),
                node("gke-prod-web-22bb-x2", {GKE: "web"}, "c"),
                status({MIG.format("b", "11aa"): (1, 3), MIG.format("c", "22bb"): (0, 2)}),
            ],
            {"web-b": (1, 3, 1), "web-c": (0, 2, 1)},
            id="GKE: one group per zone",
        ),
        pytest.param(
            [
                node("aks-web-34419311-vmss000000", {"kubernetes.azure.com/agentpool": "web"}),
                config_map("cluster-autoscaler-status", status=OLD_STATUS),
            ],
            {"web": (1, 5, 1)},
            id="AKS with the text status",
        ),
        pytest.param(
            [node("n1", {}, annotations={"cluster.x-k8s.io/owner-name": "md-0-x7k2p"}), MACHINES],
            {"md-0-x7k2p": (1, 7, 1)},
            id="Cluster API",
        ),
    ],
)
def test_groups_and_limits_come_from_the_dump(tmp_path, items, expected):
    loaded = load(tmp_path, items)
    assert loaded.spec.supply.cluster_autoscaler is not None
    assert sizes(loaded) == expected


def test_empty_nodes_are_scaled_down_to_the_minimum(tmp_path):
    nodes = [node(f"n{number}", {EKS: "web"}) for number in range(4)]
    report = run(load(tmp_path, [*nodes, status({f"eks-web-{UUID}": (2, 4)})]), sink=MemorySink())
    assert (report.pools[0].nodes.maximum, report.pools[0].nodes.final) == (4, 2)


@pytest.mark.parametrize(("items", "spec"), [([], {}), ([autoscaler()], {"supply": {"none": {}}})])
def test_nodes_stay_without_an_autoscaler_or_where_the_file_says_so(tmp_path, items, spec):
    loaded = load(tmp_path, [node("n1", {EKS: "web"}), *items], **spec)
    assert (loaded.spec.supply.cluster_autoscaler, loaded.pools) == (None, ())


def test_what_the_dump_does_not_say_is_a_warning(tmp_path):
    assumed = load(tmp_path, [node("n1", {EKS: "web"})], supply={"clusterAutoscaler": {}})
    assert sizes(assumed) == {"web": (1, None, 1)}
    assert any("no limits for node groups web" in each for each in assumed.warnings)
    empty = load(tmp_path, [node("n1", {EKS: "web"}), status({f"eks-gpu-{UUID}": (0, 3)})])
    assert any(f"eks-gpu-{UUID} have no node" in each for each in empty.warnings)


def test_new_nodes_get_the_group_s_taints_terms_and_priority(tmp_path):
    own = {"key": "team", "value": "ml", "effect": "NoSchedule"}
    passing = {"key": "DeletionCandidateOfClusterAutoscaler", "value": "1", "effect": "PreferNoSchedule"}
    items = [
        node("n1", {EKS: "ml", "eks.amazonaws.com/capacityType": "SPOT"}, taints=[own, passing]),
        status({f"eks-ml-{UUID}": (0, 3)}),
        config_map("cluster-autoscaler-priority-expander", priorities="10:\n- .*\n50:\n- .*-ml-.*\n"),
    ]
    (pool,) = load(tmp_path, items).pools
    assert ([each.key for each in pool.taints], pool.spec.capacity_types, pool.spec.priority) == (
        ["team"],
        ("spot",),
        50,
    )


def test_the_file_overrides_flags_and_limits_field_by_field(tmp_path):
    command = (
        "./cluster-autoscaler --v=4 --scale-down-delay-type-local --scale-down-unneeded-time 3m --expander=priority "
        "--scale-down-delay-after-add=0 --scale-down-utilization-threshold=0.7 --max-graceful-termination-sec=30 "
        "--ignore-daemonsets-utilization --balancing-ignore-label=a --balancing-ignore-label=b --scan-interval=$(SCAN)"
    )
    items = [node("n1", {EKS: "web"}), status({f"eks-web-{UUID}": (1, 4)}), autoscaler("sh", "-c", command)]
    pools = [{"name": "web", "instanceTypes": ["m5.xlarge"], "max": 8}]
    loaded = load(tmp_path, items, supply={"clusterAutoscaler": {"expander": ["most-pods"]}}, nodePools=pools)
    options = autoscaling_options(loaded.spec.supply.cluster_autoscaler)
    assert sizes(loaded) == {"web": (1, 8, 1)}
    assert options.expander == ("most-pods",)
    assert (options.scale_down_unneeded_time, options.scale_down_delay_after_add) == (3 * MINUTE, 0)
    assert (options.scale_down_utilization_threshold, options.max_graceful_termination_sec) == (0.7, 30)
    assert (options.scale_down_delay_type_local, options.ignore_daemonsets_utilization) == (True, True)
    assert options.balancing_ignore_label[:2] == ("a", "b")
    assert any("--scan-interval=$(SCAN) cannot be simulated" in each for each in loaded.warnings)


@pytest.mark.parametrize(
    ("flags", "message"),
    [
        ({"scan-interval": "5s"}, "has a field of its own: set scanInterval"),
        ({"force-dss": "true"}, "did you mean force-ds"),
        ({"force-ds": "yes"}, "expected true or false"),
    ],
)
def test_a_wrong_flag_in_the_file_is_refused(tmp_path, flags, message):
    with pytest.raises(InputError, match=message):
        load(tmp_path, [node("n1", {EKS: "web"})], supply={"clusterAutoscaler": {"flags": flags}})


def test_pools_in_the_file_do_not_switch_the_autoscaler_off_silently(tmp_path):
    items = [node("n1", {EKS: "web"}), status({f"eks-web-{UUID}": (1, 4)})]
    pools = [{"name": "web", "instanceTypes": ["m5.xlarge"], "max": 8}]
    assert any("no node autoscaler is simulated" in each for each in load(tmp_path, items, nodePools=pools).warnings)
    assert not any("no node autoscaler" in each for each in load(tmp_path, items, supply={"none": {}}).warnings)


def test_karpenter_s_nodes_without_their_pool_are_a_warning(tmp_path):
    items = [node("n1", {"karpenter.sh/nodepool": "default"})]
    assert any("no node autoscaler is simulated" in each for each in load(tmp_path, items).warnings)
    assert not any("no node autoscaler" in each for each in load(tmp_path, items, supply={"none": {}}).warnings)
