"""The price of requests follows from a pool's objects and made-up measures."""

from copy import deepcopy
from types import SimpleNamespace

import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.questions.diff.effects import Changes
from stowplan_autoscaling.questions.fitting import Settings, fit, write_directory
from stowplan_autoscaling.questions.judge.pricing.by_requests import RequestPrice
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.runs.measures.footprints import Footprint
from stowplan_autoscaling.questions.runs.measures.pool_use import PoolUse
from support.drill_clusters import Cluster

WEB = "Deployment shop/web"


def run(gib):
    use = PoolUse(
        pool="default", capacity_type="on-demand", hourly=1, cpu=14, memory=gib * 2**30, gpus=0, has_gpus=False
    )
    web = Footprint(pods=28, cpu_requested=14, memory_requested=gib * 2**30)
    return SimpleNamespace(footprints={WEB: web}, pools=[use])


@pytest.mark.parametrize(("pool", "saves"), [("default", True), ("other", False)])
def test_idle_memory_has_a_price_only_if_its_own_pool_has_a_type_with_less(tmp_path, pool, saves):
    cluster = Cluster(4, ["on-demand"], disruption={"consolidationPolicy": "WhenEmptyOrUnderutilized"})
    cluster.deployment("web", 28)
    pools = {"default": cluster.of("NodePool")[0], "other": deepcopy(cluster.of("NodePool")[0])}
    pools["other"]["metadata"] |= {"name": "other", "uid": "other"}
    pools["other"]["spec"]["template"]["spec"]["taints"] = [{"key": "other", "effect": "NoSchedule"}]
    pools[pool]["spec"]["template"]["spec"]["requirements"][0]["values"].append("c5.xlarge")
    cluster.add(pools["other"])
    loaded = load_simulation(write_directory(str(tmp_path), fit(cluster.items, None, None, Settings())))
    side = RecordedCluster(Placement(loaded))
    price = RequestPrice(side, side, Changes(affected={WEB: set()}), [(run(28), run(20))])
    assert (price.monthly[0] < 0) == saves
