"""Each field of an instance type comes from the file, the dump, the catalog or the estimates, in that order."""

import pytest

from autoscaling.cosim.engine.scenes import deployment
from autoscaling.cosim.loading.pools.objects import CATALOG, TERMS, dumped_node, load, node_pool, run, running, said

POOL = {"name": "apps", "instanceTypes": ["m5.large"]}
OWN = {"name": "m5.large", "capacity": {"cpu": "2", "memory": "8Gi"}, "price": "0.096"}


def test_new_nodes_hold_as_many_pods_as_dumped_ones(tmp_path):
    web = deployment(replicas=100, resources={"requests": {"cpu": "10m", "memory": "32Mi"}})
    spec = {"instanceTypes": [OWN], "nodePools": [POOL], "supply": {"karpenter": {}}}
    played = run(tmp_path, dumped_node(), web, catalog="", duration="5m", **spec)
    assert (len(running(played)), played.report.workloads[0].ready.final) == (4, 100)
    assert not played.report.cost.estimated


@pytest.mark.parametrize(
    ("own", "nodes", "catalog", "wanted"),
    [
        (None, [], CATALOG, ("1930m", "6903Mi", "29", 0.1)),
        (None, [dumped_node(pods="110")], CATALOG, ("1930m", "7000Mi", "110", 0.1)),
        (None, [dumped_node()], "", ("1930m", "7000Mi", "29", 0.096)),
        ({"price": "0.05"}, [], CATALOG, ("1930m", "6903Mi", "29", 0.05)),
        ({"capacity": {"pods": "50"}}, [dumped_node()], CATALOG, ("1930m", "7000Mi", "50", 0.1)),
        (OWN, [dumped_node()], "", ("1930m", "7000Mi", "29", 0.096)),
        ({"capacity": {"cpu": "4"}}, [dumped_node()], CATALOG, ("3930m", "7000Mi", "29", 0.1)),
        ({"reserved": {"kube": {"cpu": "500m"}}}, [dumped_node()], CATALOG, ("1500m", "7000Mi", "29", 0.1)),
        (None, [dumped_node("a", pool="x", pods="9"), dumped_node("b")], "", ("1930m", "7000Mi", "29", 0.096)),
    ],
)
def test_the_first_source_of_a_field_wins(tmp_path, own, nodes, catalog, wanted):
    types = [{"name": "m5.large", **own}] if own else []
    (machine,) = load(tmp_path, *nodes, catalog=catalog, instanceTypes=types, nodePools=[POOL]).pools[0].types
    assert (*(machine.allocatable[name] for name in ("cpu", "memory", "pods")), machine.offers[0].price) == wanted


def test_a_dump_without_any_price_has_an_estimated_cost(tmp_path):
    """Nodes outside of pools too, with or without a type."""
    nodes = dumped_node("a", pool=""), dumped_node("b", kind="", pool=""), dumped_node("c", pool="", **{TERMS: "spot"})
    report = run(tmp_path, *nodes, catalog="", duration="1m").report
    assert report.cost.hourly.final == pytest.approx(0.096 * 2.4)
    assert report.cost.estimated
    on_demand, spot = report.warnings
    assert "flat rates per vCPU and GiB (for nodes without a type), and from list prices of" in on_demand
    assert spot.startswith("estimated prices: no spot price")


def test_a_cost_is_no_estimate_if_no_node_had_an_estimated_price(tmp_path):
    pool = POOL | {"capacityTypes": ["spot", "on-demand"]}
    played = run(tmp_path, dumped_node(), nodePools=[pool], duration="1m")
    assert (played.report.cost.hourly.final, played.report.cost.estimated) == (0.1, False)


@pytest.mark.parametrize(
    ("terms", "provider", "wanted"),
    [
        (["spot", "on-demand"], {}, [0.096]),
        (["spot"], {}, [0.0384]),
        (["spot", "on-demand"], {"spot": {"discount": "0.5"}}, [0.048, 0.096]),
    ],
)
def test_a_type_of_ones_own_without_a_spot_price(tmp_path, terms, provider, wanted):
    pools = [POOL | {"capacityTypes": terms}]
    loaded = load(tmp_path, catalog="", instanceTypes=[OWN], nodePools=pools, provider=provider)
    assert [offer.price for offer in loaded.pools[0].types[0].offers] == wanted
    assert ("% on the on-demand price is assumed" in said(loaded)) == (wanted != [0.096])


def test_estimates_do_not_compete_with_real_prices(tmp_path):
    catalog = CATALOG + "t3.large,2,8192,3,12,,,\n"
    loaded = load(tmp_path, node_pool(), catalog=catalog)
    assert "t3.large" not in [each.name for each in loaded.pools[0].types]
    assert "instance types without a price are not bought: t3.large" in said(loaded)
    (tmp_path / "prices.csv").write_text("type,price\nm5.large,0.5\n")
    loaded = load(tmp_path, node_pool(), dumped_node(), catalog="", prices={"file": "prices.csv"})
    assert [each.name for each in loaded.pools[0].types] == ["m5.large"]


def test_generic_shapes_join_a_pool_of_another_cloud_unless_its_nodes_have_that_shape(tmp_path):
    names = [each.name for each in load(tmp_path, node_pool(), dumped_node(kind="ccx13"), catalog="").pools[0].types]
    assert {"ccx13", "generic-m-4", "generic-c-2"} <= set(names)
    assert "generic-m-2" not in names


def test_a_pool_can_name_generic_types(tmp_path):
    loaded = load(tmp_path, catalog="", nodePools=[{"name": "p", "instanceTypes": ["generic-m-4"]}])
    assert loaded.pools[0].cheapest()[1].price == 0.192
    assert loaded.estimated_prices
