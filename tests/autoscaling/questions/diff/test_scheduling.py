"""Which workloads a change gives to another scheduler profile, and the two sides that rehearse it."""

import pytest

from stowplan_autoscaling.questions.diff.scheduling import (
    Move,
    newly_routed,
    profiles_by_workload,
    reached_workloads,
    scheduling_change,
    used_profiles,
)
from support.drill_clusters import Cluster
from support.eks_dump import stored, template
from support.provider_settings import configuration, packing
from support.sides import edit_container, edit_pod, load_sides

DEFAULT = "default-scheduler"
WEB = "Deployment shop/web"
DB = "StatefulSet shop/db"
STOCK = {"schedulerName": DEFAULT}
WITH_DENSE = {"configuration": configuration(STOCK, packing("dense")), "routes": {"pack": "dense"}}
LABELLED = {"name": "shop", "labels": {"stowplan.io/profile": "pack"}}
ROUTE = {"objects": [{"apiVersion": "v1", "kind": "Namespace", "metadata": LABELLED}]}


def profiles(*entries, **settings):
    return {"spec": {"schedulerProfiles": {"configuration": configuration(*entries) | settings}}}


def shop(**db):
    cluster = Cluster().deployment("web", 2).stateful_set("db")
    cluster.of("StatefulSet")[0]["spec"] |= db
    return cluster


def scoring(loaded, profile):
    return loaded.profiles[profile].args["NodeResourcesFit"].scoring_strategy.type


@pytest.mark.parametrize(
    ("change", "reached"),
    [
        (profiles(packing(), packing("dense")), {WEB, DB}),
        (profiles(STOCK, packing("dense", weight=3)), set()),
        (profiles(STOCK, packing("dense"), percentageOfNodesToScore=10), {WEB, DB}),
        (edit_pod(schedulerName="dense"), {WEB}),
        (ROUTE, {WEB, DB}),
        (edit_container(image="web:2"), set()),
    ],
)
def test_a_change_reaches_the_workloads_whose_next_pods_are_scored_otherwise(tmp_path, change, reached):
    sides = load_sides(tmp_path, shop(), change, schedulerProfiles=WITH_DENSE)
    assert reached_workloads(*sides) == reached
    found = scheduling_change(*sides)
    assert (found and set(found.moves)) == (reached or None)


@pytest.mark.parametrize(
    ("pod", "labels", "profile"),
    [
        ({}, {}, "dense"),
        ({"priorityClassName": "system-node-critical"}, {}, DEFAULT),
        ({}, {"stowplan.io/route": "false"}, DEFAULT),
        ({"schedulerName": "own"}, {}, "own"),
    ],
)
def test_a_route_leaves_out_critical_pods_and_those_that_choose_for_themselves(tmp_path, pod, labels, profile):
    cluster = Cluster().deployment("web", 0, **pod)
    for owner in cluster.of("Deployment") + cluster.of("ReplicaSet"):
        owner["spec"]["template"]["metadata"]["labels"] |= labels
    known = WITH_DENSE | {"configuration": configuration(STOCK, packing("dense"), packing("own"))}
    before, after = load_sides(tmp_path, cluster, ROUTE, schedulerProfiles=known)
    assert profiles_by_workload(after) == {WEB: profile}
    assert used_profiles(after) == {profile}
    assert (WEB in newly_routed(before, after)) == (profile == "dense")
    assert newly_routed(after, after) == set()


@pytest.mark.parametrize("strategy", [{"type": "OnDelete"}, {"rollingUpdate": {"partition": 1}}])
def test_only_workloads_whose_rollout_replaces_their_pods_are_rehearsed(tmp_path, strategy):
    cluster = shop(updateStrategy=strategy)
    cluster.daemons("agent")
    job = {"spec": {"template": template("report", restartPolicy="Never")}}
    cluster.add(stored("CronJob", "report", {"schedule": "0 0 * * *", "jobTemplate": job}))
    found = scheduling_change(*load_sides(tmp_path, cluster, profiles(packing())))
    assert found.moves == {WEB: Move(DEFAULT, DEFAULT)}
    assert found.others == {DB, "CronJob shop/report"}
    assert (found.restarted, found.is_whole_change) == (set(), True)


def test_both_sides_give_the_pods_one_name_and_differ_only_in_its_profile(tmp_path):
    change = profiles(STOCK, packing("dense")) | {"schedulerName": "dense", "schedulerFor": ["shop/web"]}
    before, after = load_sides(tmp_path, shop(), change)
    found = scheduling_change(before, after)
    old, new = found.sides()
    assert (found.moves, found.names_profile) == ({WEB: Move(DEFAULT, "dense")}, True)
    assert old.released == new.released == {WEB: "default-scheduler-or-dense"}
    assert [scoring(side, old.released[WEB]) for side in (old, new)] == ["LeastAllocated", "MostAllocated"]
    assert [scoring(side, DEFAULT) for side in (old, new)] == ["LeastAllocated", "LeastAllocated"]
    assert old.objects == new.objects
    assert len({before.digest, after.digest, old.digest, new.digest}) == 4


@pytest.mark.parametrize(
    ("container", "resized", "cpu"),
    [({"image": "web:2"}, set(), "500m"), ({"resources": {"requests": {"cpu": "200m"}}}, {WEB}, "200m")],
)
def test_a_rehearsal_starts_on_the_old_profile_and_keeps_only_a_resizing(tmp_path, container, resized, cpu):
    change = edit_pod(schedulerName="dense", containers=[{"name": "app", **container}])
    found = scheduling_change(*load_sides(tmp_path, shop(), change, schedulerProfiles=WITH_DENSE))
    assert (found.restarted, found.resized, found.is_whole_change) == ({WEB}, resized, not resized)
    for side in found.sides():
        (web,) = side.of("Deployment")
        (app,) = web.pod_spec["containers"]
        assert web.pod_spec["schedulerName"] == DEFAULT
        assert (app["image"], app["resources"]["requests"]["cpu"]) == ("example/web:1", cpu)


def test_a_dropped_filter_is_that_of_the_workloads_which_move_to_its_profile(tmp_path):
    lax = {"schedulerName": "lax", "plugins": {"multiPoint": {"disabled": [{"name": "TaintToleration"}]}}}
    known = {"configuration": configuration(STOCK, lax)}
    before, after = load_sides(tmp_path, shop(), edit_pod(schedulerName="lax"), schedulerProfiles=known)
    (dropped,) = after.dropped_filters.filters
    assert (dropped.profile, dropped.plugin, dropped.workloads) == ("lax", "TaintToleration", (WEB,))
    old, new = scheduling_change(before, after).sides()
    assert (old.dropped_filters, new.dropped_filters) == (None, after.dropped_filters)
