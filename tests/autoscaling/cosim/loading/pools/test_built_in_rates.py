"""Without a catalog, prices and shapes come from the table of rates, and a pool keeps to its own families."""

import pytest

from autoscaling.cosim.engine.scenes import deployment
from autoscaling.cosim.loading.pools.objects import (
    AWS,
    ON_DEMAND,
    TYPE,
    ZONE,
    dumped,
    dumped_node,
    load,
    needs,
    node_class,
    node_pool,
    run,
    running,
    said,
)
from stowplan_autoscaling.inputs.prices.generic import estimated_price, inferred
from stowplan_autoscaling.inputs.prices.rates import cloud_rates, family_name, family_of_type
from support import check_rates

FRANKFURT = {ZONE: "eu-central-1a"}
ARCH = "kubernetes.io/arch"


def families(loaded):
    return {family_name(machine.name) for machine in loaded.pools[0].preferred_types}


@pytest.mark.parametrize(
    ("name", "place", "listed"),
    [
        ("t3a.xlarge", "us-east-1", 0.1504),
        ("t3.small", "", 0.0208),
        ("m7i.xlarge", "eu-central-1b", 0.2415),
        ("m5.xlarge", "ap-south-1", 0.202),
        ("m6a.xlarge", "ap-south-1", 0.1111),
        ("g5.12xlarge", "us-west-2", 5.672),
        ("n4-standard-4", "us-central1-b", 0.1814),
        ("n2-custom-4-8192", "us-central1", 0.1603),
        ("e2-medium", "us-central1", 0.0335),
        ("Standard_D4s_v5", "westeurope-1", 0.23),
        ("Standard_NC4as_T4_v3", "eastus2", 0.526),
    ],
)
def test_an_estimate_is_near_the_list_price(name, place, listed):
    assert estimated_price(inferred(name), place) == pytest.approx(listed, rel=0.03)


def test_every_type_of_the_table_is_priced_by_its_own_row():
    for rates in cloud_rates().values():
        groups = {family.group for family in rates.families}
        assert all(region in rates.factors and groups >= set(found) for region, found in rates.exceptions.items())
        for family in rates.families:
            assert all(family_of_type(name) is family for name in family.shapes)
            assert all(estimated_price(shape) > 0 for shape in family.shapes.values())


@pytest.mark.parametrize(
    ("kind", "zone", "price", "words"),
    [
        ("m5.large", "eu-central-1a", 0.11424, "list prices of July 2026 in eu-central-1;"),
        ("m5.large", "xx-north-9a", 0.096, "in us-east-1, as the region is not known"),
        ("z9.large", "eu-central-1a", 0.11424, "flat rates per vCPU and GiB in eu-central-1 (for z9.large)"),
        ("ccx13", "eu-central-1a", 0.096, "flat rates per vCPU and GiB (for ccx13)"),
    ],
)
def test_an_estimate_names_what_it_rests_on(tmp_path, kind, zone, price, words):
    loaded = load(tmp_path, dumped_node(kind=kind, pool="", **{ZONE: zone}), catalog="")
    assert loaded.node_offers["n1"].price == price
    assert words in said(loaded)


def test_an_open_pool_prefers_the_siblings_of_its_own_families_alone(tmp_path):
    nodes = dumped_node(kind="m7i.large"), dumped_node("system", kind="t3a.large", pool="")
    assert families(load(tmp_path, node_pool(), *nodes, deployment(), catalog="")) == {"c7i", "m7i", "r7i"}


@pytest.mark.parametrize(
    ("requirements", "wanted"),
    [
        ([], {"c6a", "m6a", "r6a", "c6g", "m6g", "r6g"}),
        ([needs(AWS + "generation", "Gt", "6"), needs(AWS + "category", "In", "m")], {"m7i", "m7g"}),
        ([needs(AWS + "cpu-manufacturer", "In", "intel")], {"c6i", "m6i", "r6i"}),
        ([needs(AWS + "gpu-name", "In", "l4")], {"g6"}),
        ([needs(AWS + "family", "In", "t3", "m5zn")], {"t3", "m5zn"}),
    ],
)
def test_a_pool_without_nodes_gets_the_families_that_it_names_or_widely_sold_ones(tmp_path, requirements, wanted):
    assert families(load(tmp_path, node_pool(*requirements), catalog="")) == wanted


@pytest.mark.parametrize(
    ("selector", "requests", "wanted"),
    [
        ({}, {"cpu": "3", "memory": "12Gi"}, "m7i.xlarge"),
        ({ARCH: "arm64"}, {"cpu": "3"}, "t4g.xlarge"),
        ({ARCH: "arm64", AWS + "family": "c7g"}, {"cpu": "1"}, "c7g.large"),
        ({ARCH: "amd64"}, {"nvidia.com/gpu": "1"}, "g4dn.xlarge"),
        ({AWS + "gpu-name": "a10g"}, {"nvidia.com/gpu": "1"}, "g5.xlarge"),
    ],
)
def test_an_open_pool_buys_another_family_only_for_a_pod_that_needs_it(tmp_path, selector, requests, wanted):
    web = deployment(replicas=1, resources={"requests": requests, "limits": requests})
    web["spec"]["template"]["spec"]["nodeSelector"] = selector
    node = dumped_node(kind="m7i.large", **FRANKFURT)
    played = run(tmp_path, node_pool(ON_DEMAND), node, web, catalog="", duration="3m")
    assert played.report.workloads[0].ready.final == 1
    assert estimated_price(inferred(wanted), "eu-central-1") in [row.price for row in running(played)]


def test_a_pool_gets_widely_sold_families_for_what_a_change_newly_allows(tmp_path):
    objects = dumped(node_pool(needs(ARCH, "In", "amd64"))), dumped_node(kind="m7i.large")
    candidates = [{"name": "x", "objects": [node_pool(needs(ARCH, "In", "amd64", "arm64"))]}]
    loaded = load(tmp_path, *objects, catalog="", candidates=candidates, candidate="x")
    assert families(loaded) == {"c7i", "m7i", "r7i", "c6g", "m6g", "r6g"}


def test_a_widened_pool_keeps_the_families_that_it_named(tmp_path):
    objects = dumped(node_pool(needs(AWS + "family", "In", "m5", "m6a"))), dumped_node()
    candidates = [{"name": "x", "objects": [node_pool(needs(ARCH, "In", "amd64"))]}]
    assert families(load(tmp_path, *objects, catalog="", candidates=candidates, candidate="x")) >= {"m5", "m6a"}


def test_the_table_adds_no_type_to_a_pool_with_stated_prices(tmp_path):
    (tmp_path / "prices.csv").write_text("type,price\nm5.large,0.1\nc5.large,0.1\nt2.xlarge,0.1\nm6g.medium,0.1\n")
    loaded = load(tmp_path, node_pool(), dumped_node(), catalog="", prices={"file": "prices.csv"})
    assert families(loaded) == {"m5", "c5"}


@pytest.mark.parametrize(("model", "rate"), [("nvidia-tesla-t4", 0.35), ("nvidia-tesla-v100", 2.48)])
def test_an_attached_gpu_has_the_rate_of_its_model(tmp_path, model, rate):
    node = dumped_node(kind="n1-standard-2", pool="", **{"cloud.google.com/gke-accelerator": model})
    assert load(tmp_path, node, catalog="").node_offers["n1"].price == pytest.approx(0.095 + rate, rel=0.001)


def test_a_pool_of_the_simulation_may_name_a_type_of_the_table(tmp_path):
    pools = [{"name": "main", "instanceTypes": ["n4-standard-4"]}]
    assert families(load(tmp_path, deployment(), catalog="", nodePools=pools)) == {"n4"}


def test_a_named_family_with_a_guessed_price_does_not_replace_the_one_that_runs(tmp_path):
    loaded = load(tmp_path, node_pool(needs(AWS + "family", "In", "m5", "m7gn")), dumped_node(), catalog="")
    assert families(loaded) == {"m5"}
    assert "m7gn.large" in loaded.pools[0].last_resort


def test_a_pool_of_reservations_alone_prefers_their_types(tmp_path):
    status = {"capacityReservations": [{"instanceType": "m7i.large", "availabilityZone": "us-east-1a"}]}
    pool = node_pool(needs("karpenter.sh/capacity-type", "In", "reserved"))
    assert families(load(tmp_path, pool, dumped(node_class() | {"status": status}), catalog="")) == {"m7i"}


def test_no_pod_changes_what_a_pool_offers(tmp_path):
    web = deployment()
    web["spec"]["template"]["spec"]["nodeSelector"] = {ARCH: "arm64"}
    with_pod, without = (load(tmp_path, node_pool(), dumped_node(), *more, catalog="") for more in ([web], []))
    assert with_pod.pools == without.pools


@pytest.mark.parametrize("kind", ["c6i.large", "i4i.large", "g5.xlarge"])
def test_no_last_resort_undercuts_the_smallest_type_of_a_pool(tmp_path, kind):
    (pool,) = load(tmp_path, node_pool(ON_DEMAND), dumped_node(kind=kind), catalog="").pools
    assert "t4g.nano" in pool.last_resort
    assert pool.cheapest()[0].name not in pool.last_resort


@pytest.mark.parametrize("kinds", [["c6a.large"], ["c6a.large", "g5.xlarge"]])
def test_a_gpu_type_is_no_cheaper_last_resort_than_one_without_gpus(tmp_path, kinds):
    (pool,) = load(tmp_path, node_pool(ON_DEMAND), *(dumped_node(kind, kind) for kind in kinds), catalog="").pools
    ranks = {machine.name: pool.weighted(machine, machine.offers[0].price) for machine in pool.types}
    assert ranks["m6g.xlarge"] < ranks["g5g.xlarge"]


@pytest.mark.parametrize(("architectures", "more"), [(["amd64"], set()), (["amd64", "arm64"], {"c6g", "m6g", "r6g"})])
def test_a_new_pool_prefers_the_families_of_the_others_and_what_it_newly_allows(tmp_path, architectures, more):
    new = node_pool(needs(ARCH, "In", *architectures), name="added")
    objects = new, dumped(node_pool(needs(ARCH, "In", "amd64"))), dumped_node(kind="m7i.large")
    assert families(load(tmp_path, *objects, catalog="")) == {"c7i", "m7i", "r7i"} | more


@pytest.mark.parametrize(("shown", "limit"), [("29", "17"), ("110", "110")])
def test_prefix_delegation_raises_the_pod_limit_of_a_new_type(tmp_path, shown, limit):
    loaded = load(tmp_path, node_pool(needs(TYPE, "In", "t3.medium")), dumped_node(pods=shown), catalog="")
    assert loaded.pools[0].types[0].allocatable["pods"] == limit


@pytest.mark.shared
def test_the_aws_types_have_the_facts_of_the_ec2_catalog(shared_data):
    _, shapes = check_rates.read_catalog(str(shared_data("prices/aws_us_east_1.csv.gz")), "")
    assert {shape.name for shape in shapes} >= {name for row in cloud_rates()["aws"].families for name in row.shapes}
    assert not list(check_rates.wrong_facts(shapes))


@pytest.mark.parametrize("currency", ["USD", "EUR"])
def test_a_new_type_is_scaled_to_the_stated_prices(tmp_path, currency):
    (tmp_path / "prices.csv").write_text(f"type,price,currency\nm5.large,0.5,{currency}\n")
    pool = node_pool(ON_DEMAND, needs(TYPE, "In", "m5d.large"))
    loaded = load(tmp_path, pool, dumped_node(**FRANKFURT), catalog="", prices={"file": "prices.csv"})
    assert loaded.pools[0].cheapest()[1].price == pytest.approx(0.5 * 0.113 / 0.096)


def test_the_check_of_the_table_prints_only_the_rates_that_are_off(tmp_path, capsys):
    catalog = tmp_path / "catalog.csv"
    catalog.write_text("name,vcpus,memory_mib,price\nm5.large,2,8192,0.115\nc5.large,2,4096,0.2\n")
    assert check_rates.main([str(catalog), "--region", "eu-central-1"]) == 1
    printed = capsys.readouterr().out
    assert "c5.*: -49% in eu-central-1" in printed
    assert "m5.*" not in printed


def test_the_check_of_the_table_prints_the_facts_that_differ(tmp_path, capsys):
    catalog = tmp_path / "catalog.csv"
    header = "name,vcpus,memory_mib,interfaces,ipv4_per_interface,local_nvme_gb,gpus"
    catalog.write_text(f"{header}\nt3.medium,2,4096,3,6,,\ng5.xlarge,4,16384,4,15,250,1\ng6.xlarge,4,16384,3,6,9,2\n")
    assert check_rates.main([str(catalog)]) == 1
    assert capsys.readouterr().out.splitlines()[:-1] == [
        "g6.xlarge: pod limit: 58 in the table, and 17 in the catalog",
        "g6.xlarge: GPUs: 1 in the table, and 2 in the catalog",
        "g6.xlarge: GB of local disks: 250 in the table, and 9 in the catalog",
    ]


@pytest.mark.parametrize(
    ("name", "label", "value"),
    [
        ("g6e.xlarge", AWS + "gpu-memory", "45776"),
        ("m4.large", AWS + "hypervisor", "xen"),
        ("Standard_NC4as_T4_v3", "karpenter.azure.com/sku-gpu-name", "T4"),
        ("g2-standard-4", "karpenter.k8s.gcp/instance-gpu-name", "nvidia-l4"),
        ("a2-highgpu-1g", "cloud.google.com/gke-accelerator", "nvidia-tesla-a100"),
    ],
)
def test_a_type_has_its_labels_as_its_provider_spells_them(name, label, value):
    assert inferred(name).labels()[label] == value


def test_a_size_with_another_gpu_is_not_priced_by_the_row_of_its_series():
    assert family_of_type("Standard_NV12ads_V710_v5") is None
