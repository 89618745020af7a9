"""A saving between instance types is doubted where it rests on an assumption."""

from types import SimpleNamespace

import pytest

from autoscaling.cosim.scenes import deployment
from autoscaling.pools.objects import TYPE, dumped_node, load, needs, node_pool
from stowplan_autoscaling.experiment.pricing.swaps import doubt_about_swaps
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH


def doubt(loaded, old, new, spot=0.0):
    before, after = (SimpleNamespace(cost_by_instance_type=costs, values={"spotShare": spot}) for costs in (old, new))
    evidence = SimpleNamespace(untouched=[before], changed=[after], hours=HOURS_PER_MONTH)
    return doubt_about_swaps(loaded, loaded, evidence)


def test_a_move_to_a_family_that_was_added_for_other_pods_is_doubted(tmp_path):
    arm = deployment()
    arm["metadata"]["name"] = "arm"
    arm["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/arch": "arm64"}
    loaded = load(tmp_path, node_pool(), dumped_node(), deployment(), arm, catalog="")
    assert "other pods may not move to m6g" in repr(doubt(loaded, {"m5.large": 100}, {"m6g.large": 80}))


@pytest.mark.parametrize(("terms", "is_doubted"), [("spot", True), ("on-demand", False)])
def test_another_size_is_doubted_if_only_one_spot_price_is_stated(tmp_path, terms, is_doubted):
    (tmp_path / "prices.csv").write_text(f"type,capacity_type,price\nm5.large,{terms},0.06\n")
    pool = node_pool(needs("karpenter.sh/capacity-type", "In", "spot"), needs(TYPE, "In", "m5.large", "m5.xlarge"))
    loaded = load(tmp_path, pool, catalog="", prices={"file": "prices.csv"})
    assert (doubt(loaded, {"m5.large": 100}, {"m5.xlarge": 64}, spot=1.0) is not None) == is_doubted


def test_a_family_that_keeps_the_sustained_use_discount_hides_no_other(tmp_path):
    loaded = load(tmp_path, dumped_node(kind="n2-standard-2", pool=""), catalog="")
    found = doubt(loaded, {"n2-standard-2": 100}, {"c3d-standard-4": 45, "n2d-standard-4": 45})
    assert "N2 gets up to 20% off" in repr(found)
