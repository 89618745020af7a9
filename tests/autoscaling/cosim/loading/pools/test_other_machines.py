"""A node group keeps its operating system and its GPUs on another instance type, and smaller machines are a cut."""

import numpy as np
import pytest

from autoscaling.cosim.loading.pools.objects import AWS, dumped, dumped_node, load, needs, node_pool
from stowplan_autoscaling.questions.judge.capacity.bounds import Room
from stowplan_autoscaling.questions.judge.capacity.cuts import cuts_of

GPU, ACCELERATOR = "nvidia.com/gpu", "cloud.google.com/gke-accelerator"
N1 = "name,vcpus,memory_mib,price\nn1-standard-2,2,7680,0.095\nn1-standard-4,4,15360,0.19\n"


def member(group, kind, gpus=0, **labels):
    node = dumped_node(group, kind, pool="", **{"cloud.google.com/gke-nodepool": group}, **labels)
    if gpus:
        node["metadata"]["labels"][ACCELERATOR] = "nvidia-tesla-t4"
        node["status"]["capacity"][GPU] = node["status"]["allocatable"][GPU] = str(gpus)
    return node


def edited(folder, *nodes, catalog="", **edit):
    return load(folder, *nodes, catalog=catalog, groupEdits={"groups": {"main": edit}})


@pytest.mark.parametrize("os", ["linux", "windows"])
def test_a_group_keeps_its_operating_system(tmp_path, os):
    loaded = edited(tmp_path, member("main", "e2-standard-2", **{"kubernetes.io/os": os}), instanceType="e2-standard-4")
    assert loaded.pools[0].types[0].os == os


@pytest.mark.parametrize("catalog", ["", N1])
def test_attached_gpus_stay_with_their_group_and_are_billed_there(tmp_path, catalog):
    nodes = member("main", "n1-standard-2", gpus=2), member("plain", "n1-standard-2")
    loaded = edited(tmp_path, *nodes, catalog=catalog, instanceType="n1-standard-4")
    machine, offer = loaded.pools[0].cheapest()
    assert machine.allocatable[GPU] == "2"
    prices = [offer.price, loaded.node_offers["main"].price, loaded.node_offers["plain"].price]
    assert prices == pytest.approx([0.89, 0.795, 0.095], rel=0.001)


def test_a_group_gets_no_gpus_from_another_group_of_its_new_type(tmp_path):
    nodes = member("main", "e2-standard-2"), member("other", "n1-standard-2", gpus=1)
    machine, offer = edited(tmp_path, *nodes, instanceType="n1-standard-2").pools[0].cheapest()
    assert GPU not in machine.allocatable
    assert offer.price == pytest.approx(0.095, rel=0.001)


def test_a_type_with_gpus_of_its_own_replaces_the_attached_ones(tmp_path):
    (pool,) = edited(tmp_path, member("main", "n1-standard-2", gpus=2), instanceType="g2-standard-4").pools
    assert (pool.types[0].allocatable[GPU], pool.labels(*pool.cheapest())[ACCELERATOR]) == ("1", "nvidia-l4")


@pytest.mark.parametrize(
    ("old", "new", "most", "is_cut"),
    [
        ("m5.xlarge", "m5.large", 4, True),
        ("m5.xlarge", "m5.large", 8, False),
        ("m5.xlarge", "c5.xlarge", 4, True),
        ("m5.xlarge", "m6g.xlarge", 4, False),
        ("g4dn.xlarge", "m5.2xlarge", 4, True),
    ],
)
def test_other_machines_are_a_cut_if_the_pool_has_less_at_its_maximum(tmp_path, old, new, most, is_cut):
    pools = ({"name": "main", "instanceTypes": [name], "max": nodes} for name, nodes in ((old, 4), (new, most)))
    before, after = (load(tmp_path, catalog="", nodePools=[pool]) for pool in pools)
    assert bool(cuts_of(before, after, None).pools) == is_cut


@pytest.mark.parametrize(("new", "is_cut"), [("e2-highcpu-2", True), ("n2-standard-2", False)])
def test_smaller_machines_are_a_cut_without_an_autoscaler_too(tmp_path, new, is_cut):
    node = member("main", "e2-standard-2")
    cuts = cuts_of(load(tmp_path, node, catalog=""), edited(tmp_path, node, instanceType=new), None)
    assert bool(cuts.pools) == is_cut
    four_gib = np.array([0, 4 * 2**30, 0, 1])
    assert (Room(cuts.after.placement).share(four_gib, ["main"]) > 1) == is_cut


def test_a_pool_loses_nothing_with_types_that_it_does_not_run(tmp_path):
    pools = (node_pool(needs(AWS + "category", "In", *names), limits={"cpu": "100"}) for names in ("gmr", "m"))
    before, after = (load(tmp_path, pool, dumped_node(), catalog="") for pool in pools)
    assert not cuts_of(before, after, None).pools


@pytest.mark.parametrize(("today", "limit"), [("29", "17"), ("100", "100"), ("110", "110")])
def test_a_pod_limit_above_that_of_the_network_interfaces_stays(tmp_path, today, limit):
    node = dumped_node(pool="", pods=today, **{"eks.amazonaws.com/nodegroup": "main"})
    (group,) = edited(tmp_path, node, instanceType="t3.medium").pools
    (pool,) = load(tmp_path, node_pool(needs(AWS + "family", "In", "t3")), dumped_node(pods=today), catalog="").pools
    machines = [machine for machine in (*group.types, *pool.types) if machine.name == "t3.medium"]
    assert [machine.allocatable["pods"] for machine in machines] == [limit, limit]


@pytest.mark.parametrize(("dropped", "is_replaced"), [("5", True), ("7", False)])
def test_gpu_nodes_do_not_take_the_place_of_a_disallowed_family(tmp_path, dropped, is_replaced):
    gpu_node = dumped_node("n2", "g4dn.xlarge")
    gpu_node["status"]["allocatable"][GPU] = "1"
    candidates = [{"name": "x", "objects": [node_pool(needs(AWS + "generation", "NotIn", dropped))]}]
    objects = dumped(node_pool()), dumped_node(), gpu_node
    (pool,) = load(tmp_path, *objects, catalog="", candidates=candidates, candidate="x").pools
    assert ("m6a.large" in {machine.name for machine in pool.preferred_types}) == is_replaced
