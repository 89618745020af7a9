"""Which requests new pods get: those of a VPA, of a webhook, or of the template after an in-place resize."""

from copy import deepcopy

import pytest

from autoscaling.cosim.engine.scenes import play
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.results import PodRecord
from support.eks_dump import Dump, autoscaler, stored, workload
from support.simulations import write

GIB = 2**30


def vpa(mode="Recreate", **policy):
    spec = {"targetRef": {"kind": "Deployment", "name": "web"}, "updatePolicy": {"updateMode": mode}}
    spec["resourcePolicy"] = {"containerPolicies": [{"containerName": "*", **policy}]}
    return {"apiVersion": "autoscaling.k8s.io/v1", "kind": "VerticalPodAutoscaler", "spec": spec} | {
        "metadata": {"name": "web", "namespace": "shop"}
    }


def cluster(live=None, resized=3, limits=None):
    """Three replicas that ask for 500m, of which some have 900m."""
    dump, web = Dump(1), workload("Deployment", "web", 3)
    if limits:
        resources(web["spec"]["template"])["limits"] = limits
    for pod in dump.running(web)[3 - resized :]:
        resources(pod)["requests"]["cpu"] = "900m"
    if live:
        found = [{"containerName": "app", "target": {"cpu": "900m", "memory": "2Gi"}}]
        status = {"recommendation": {"containerRecommendations": found}}
        dump.add(stored(live["kind"], "web", live["spec"], status=status) | {"apiVersion": live["apiVersion"]})
    return dump


def resources(pod):
    return pod["spec"]["containers"][0]["resources"]


def changed(dump, *objects):
    return dump.simulation(duration="2m", candidates=[{"name": "x", "objects": list(objects)}])


def load(tmp_path, dump, *objects):
    return load_simulation(write(tmp_path, changed(dump, *objects)), candidate="x")


def new_pods_get(loaded):
    return resources(loaded.of("Deployment")[0].value["spec"]["template"])


def smaller():
    web = workload("Deployment", "web", 3, cpu="250m")
    return web | {"metadata": {"name": "web", "namespace": "shop"}}


@pytest.mark.parametrize(
    ("change", "requests", "limit"),
    [
        (vpa(), {"cpu": "900m", "memory": str(2 * GIB)}, "1200m"),
        (vpa("Off"), {"cpu": "500m", "memory": "1Gi"}, "667m"),
        (vpa(mode="Initial", maxAllowed={"cpu": 0.6}), {"cpu": "600m", "memory": str(2 * GIB)}, "800m"),
        (
            vpa(minAllowed={"memory": "3Gi"}, controlledResources=["memory"]),
            {"cpu": "500m", "memory": str(3 * GIB)},
            "667m",
        ),
        (vpa(controlledValues="RequestsOnly"), {"cpu": "667m", "memory": str(2 * GIB)}, "667m"),
    ],
)
def test_new_pods_get_the_recommendation_within_the_policy(tmp_path, change, requests, limit):
    found = new_pods_get(load(tmp_path, cluster(vpa(), limits={"cpu": "667m"}), change))
    assert found["requests"] == requests
    assert int(found["limits"]["cpu"][:-1]) == pytest.approx(int(limit[:-1]), abs=1)


def test_a_vpa_overwrites_changed_requests(tmp_path):
    loaded = load(tmp_path, cluster(vpa()), smaller())
    assert new_pods_get(loaded)["requests"]["cpu"] == "900m"
    assert [(each.code, each.bears_on) for each in loaded.gaps] == [("vpa-recommender", "Replicas")]


@pytest.mark.parametrize(("mode", "deleted"), [("Initial", 0), ("Recreate", 3)])
def test_running_pods_follow_a_changed_policy_by_update_mode(tmp_path, mode, deleted):
    played = play(tmp_path, changed(cluster(vpa(mode)), vpa(mode, maxAllowed={"cpu": "300m"})), "x")
    assert [row.end for row in played.rows(PodRecord)] == ["Deleted"] * deleted + ["Running"] * 3


@pytest.mark.parametrize(("change", "code"), [(vpa(), "vpa-recommender"), (smaller(), "requests-overwritten")])
def test_what_nobody_can_know_blocks_the_verdict(tmp_path, change, code):
    assert [each.code for each in load(tmp_path, cluster(), change).gaps if each.bears_on == "Always"] == [code]


def test_a_mistake_in_a_vpa_is_named(tmp_path):
    with pytest.raises(InputError, match=r"VerticalPodAutoscaler shop/web: spec\.updatePolicy\.updateMode"):
        load(tmp_path, cluster(vpa()), vpa("Always"))


@pytest.mark.parametrize(("resized", "cpu"), [(1, "500m"), (2, "900m")])
def test_a_resize_belongs_to_its_pod_and_a_webhook_to_all(tmp_path, resized, cpu):
    assert new_pods_get(load(tmp_path, cluster(resized=resized)))["requests"]["cpu"] == cpu


@pytest.mark.parametrize("replicas", [0, 1])
def test_the_replica_set_of_the_newest_revision_is_the_current_one(tmp_path, replicas):
    """An older one that differs only in a value of the environment looks the same here."""
    dump = cluster(resized=0)
    (current,) = (each for each in dump.items if each["kind"] == "ReplicaSet")
    old = dump.add(deepcopy(current))
    current["metadata"]["annotations"] = {"deployment.kubernetes.io/revision": "10"}
    old["metadata"] |= {"name": "web-1", "uid": "old", "annotations": {"deployment.kubernetes.io/revision": "9"}}
    old["spec"]["replicas"] = replicas
    for labels in (old["spec"]["selector"]["matchLabels"], old["spec"]["template"]["metadata"]["labels"]):
        labels["pod-template-hash"] = "1"
    rows = play(tmp_path, dump.simulation(duration="2m")).rows(PodRecord)
    assert [row.end for row in rows if "7d9c" in row.pod] == ["Running"] * 3


@pytest.mark.parametrize(("change", "count"), [(vpa(), 1), (vpa(controlledResources=["memory"]), 0), (vpa("Off"), 0)])
def test_a_vpa_and_an_hpa_on_one_resource_are_a_finding_that_its_fixes_remove(tmp_path, change, count):
    dump = cluster(vpa())
    dump.add(autoscaler("web", 3, used="600m"))
    found = play(tmp_path, changed(dump, change), "x").report.finding_details
    assert [
        "both scale Deployment shop/web on cpu" in each.message for each in found if each.code == "vpa-and-hpa"
    ] == [True] * count
