"""Would the cluster survive losing its largest node or a zone?"""

import pytest

from autoscaling.cosim.engine.scenes import deployment, node, play, scene
from support.pooled_scenes import pooled

ZONE = "topology.kubernetes.io/zone"


def risks(folder, simulation):
    simulation["spec"]["duration"] = "1m"
    return {(each.code, each.cause): each for each in play(folder, simulation).report.finding_details}


def zoned(*objects, zones="aabb"):
    found = scene(*objects)
    found["spec"]["cluster"] = {"objects": [node(f"n{number}", {ZONE: zone}) for number, zone in enumerate(zones)]}
    return found


def with_spec(workload, **spec):
    workload["spec"]["template"]["spec"].update(spec)
    return workload


@pytest.mark.parametrize(("replicas", "stranded"), [(8, {}), (12, {"zone": 4}), (16, {"zone": 8, "node": 4})])
def test_pods_that_the_rest_has_no_room_for_are_counted(tmp_path, replicas, stranded):
    """Four nodes of four cores in two zones, and pods of one core."""
    found = risks(tmp_path, zoned(deployment(replicas=replicas)))
    assert {cause: each.evidence["pods"] for (_, cause), each in found.items()} == stranded


def test_many_pods_are_judged_by_their_sum(tmp_path):
    found = risks(tmp_path, zoned(deployment(replicas=240, resources={"requests": {"cpu": "50m"}})))
    assert found["no-room-after-loss", "zone"].evidence["pods"] == 80


def test_a_workload_that_is_tied_to_a_zone_does_not_survive_it(tmp_path):
    found = risks(tmp_path, zoned(with_spec(deployment(replicas=2), nodeSelector={ZONE: "b"})))
    assert (
        found["no-room-after-loss", "zone"].message
        == "losing zone b would leave 2 pods or more Pending: Deployment shop/web; "
        f"no other node meets the nodeSelector ({ZONE}=b) of Deployment shop/web"
    )
    assert ("replicas-not-spread", "zone") in found


def test_one_replica_per_node_is_no_risk(tmp_path):
    term = {"topologyKey": "host", "labelSelector": {"matchLabels": {"app": "web"}}}
    apart = {"podAntiAffinity": {"requiredDuringSchedulingIgnoredDuringExecution": [term]}}
    simulation = scene(with_spec(deployment(replicas=3), affinity=apart))
    simulation["spec"]["cluster"] = {"objects": [node(name, {"host": name}) for name in "abc"]}
    assert risks(tmp_path, simulation) == {}


@pytest.mark.parametrize("engine", ["karpenter", "clusterAutoscaler"])
def test_a_node_autoscaler_replaces_what_is_lost(tmp_path, engine):
    pool = {"initial": 4, "zones": ["a", "b"]}
    assert risks(tmp_path, pooled(deployment(replicas=12), engine=engine, pool=pool)) == {}


def test_node_groups_at_their_maximum_do_not_replace_a_zone(tmp_path):
    simulation = pooled(deployment(replicas=12), engine="clusterAutoscaler")
    pools = [{"name": zone, "instanceTypes": ["m4"], "zones": [zone], "initial": 2, "max": 2} for zone in "ab"]
    simulation["spec"]["nodePools"] = pools
    assert list(risks(tmp_path, simulation)) == [("no-room-after-loss", "zone")]


def test_replicas_on_one_node_are_named(tmp_path):
    simulation = scene(with_spec(deployment(replicas=2), nodeSelector={"disk": "ssd"}))
    simulation["spec"]["cluster"] = {"objects": [node("a", {"disk": "ssd"}), node("b")]}
    found = risks(tmp_path, simulation)["replicas-not-spread", "node"]
    assert found.message == "losing one node (a) would take down all replicas of Deployment shop/web"
