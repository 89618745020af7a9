"""A saving between instance types is doubted where it rests on an assumption."""

from types import SimpleNamespace

import pytest

from autoscaling.cosim.engine.scenes import deployment
from autoscaling.cosim.loading.pools.objects import TERMS, TYPE, dumped_node, load, needs, node_pool
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.questions.judge.pricing.passed_over import cheaper_gpus, freed_architecture
from stowplan_autoscaling.questions.judge.pricing.swaps import doubt_about_swaps


def doubt(loaded, old, new, changed=None):
    before, after = (SimpleNamespace(cost_by_instance_type=costs) for costs in (old, new))
    evidence = SimpleNamespace(untouched=[before], changed=[after], hours=HOURS_PER_MONTH)
    return doubt_about_swaps(loaded, changed or loaded, evidence)


@pytest.mark.parametrize(
    ("allowed", "spot_pool", "unsure"),
    [
        (["e2-standard-2"], "apps", 30 + 40),
        (["e2-standard-2"], "", 30),
        (["e2-standard-2", "n1-standard-4"], "apps", 30 + 0.35 * 70 * 40 / 140),
    ],
)
def test_one_sum_counts_the_discounts_and_spot_prices_of_the_nodes_that_move(tmp_path, allowed, spot_pool, unsure):
    old = "n1-standard-2"
    nodes = dumped_node(kind=old), dumped_node("n2", old, spot_pool, **{TERMS: "spot"})
    before, after = (
        load(tmp_path, node_pool(needs(TYPE, "In", *names)), *nodes, catalog="") for names in ([old], allowed)
    )
    found = doubt(before, {old: 140}, {old: 60, "e2-standard-2": 70}, after)
    assert found.unsure_saving == pytest.approx(unsure)


@pytest.mark.parametrize(("allowed", "is_doubted"), [(["amd64", "arm64"], True), (["amd64"], False)])
def test_pods_that_may_newly_use_another_architecture_may_save(tmp_path, allowed, is_doubted):
    pinned, pool = deployment(), node_pool(needs("kubernetes.io/arch", "In", *allowed))
    pinned["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/arch": "amd64"}
    before, after = (load(tmp_path, pool, dumped_node(), web, catalog="") for web in (pinned, deployment()))
    names = [web.described for web in before.of("Deployment")]
    assert (freed_architecture(before, after, names) is not None) == is_doubted
    assert freed_architecture(after, before, names) is None


@pytest.mark.parametrize(("terms", "is_doubted"), [("spot", True), ("on-demand", False)])
def test_another_size_is_doubted_if_only_one_spot_price_is_stated(tmp_path, terms, is_doubted):
    (tmp_path / "prices.csv").write_text(f"type,capacity_type,price\nm5.large,{terms},0.06\n")
    pool = node_pool(needs("karpenter.sh/capacity-type", "In", "spot"), needs(TYPE, "In", "m5.large", "m5.xlarge"))
    loaded = load(tmp_path, pool, catalog="", prices={"file": "prices.csv"})
    assert (doubt(loaded, {"m5.large": 100}, {"m5.xlarge": 64}) is not None) == is_doubted


def test_a_family_that_keeps_the_sustained_use_discount_hides_no_other(tmp_path):
    loaded = load(tmp_path, dumped_node(kind="n2-standard-2", pool=""), catalog="")
    found = doubt(loaded, {"n2-standard-2": 100}, {"c3d-standard-4": 45, "n2d-standard-4": 45})
    assert "N2 gets up to 20% off" in repr(found)


def test_a_stated_price_with_a_v100_prices_another_size_with_it(tmp_path):
    (tmp_path / "prices.csv").write_text("type,price\nn1-standard-2,2.6\n")
    node = dumped_node(kind="n1-standard-2", **{"cloud.google.com/gke-accelerator": "nvidia-tesla-v100"})
    node["status"]["allocatable"]["nvidia.com/gpu"] = "1"
    pool = node_pool(needs(TYPE, "In", "n1-standard-1", "n1-standard-2"))
    loaded = load(tmp_path, pool, node, catalog="", prices={"file": "prices.csv"})
    prices = {machine.name: machine.offers[0].price for machine in loaded.pools[0].types}
    assert prices == pytest.approx({"n1-standard-1": 2.55, "n1-standard-2": 2.6}, abs=0.01)


@pytest.mark.parametrize(("gpus", "is_doubted"), [("1", True), ("8", False)])
def test_a_node_of_eight_gpus_is_doubted_for_pods_that_fit_much_cheaper_ones(tmp_path, gpus, is_doubted):
    node, requests = dumped_node(kind="p4d.24xlarge"), {"nvidia.com/gpu": gpus}
    node["status"]["allocatable"]["nvidia.com/gpu"] = "8"
    web = deployment(resources={"requests": requests, "limits": requests})
    loaded = load(tmp_path, node_pool(), node, web, catalog="")
    before, after = ([SimpleNamespace(cost_by_instance_type={"p4d.24xlarge": cost})] for cost in (22, 44))
    evidence = SimpleNamespace(untouched=before, changed=after, hours=1)
    names = [workload.described for workload in loaded.of("Deployment")]
    assert (cheaper_gpus(loaded, names, evidence) is not None) == is_doubted
