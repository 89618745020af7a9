"""Claims, volumes and attachments in whole runs, and what both node autoscalers make of them."""

from __future__ import annotations

from pathlib import Path

import pytest

from autoscaling.cosim.engine.scenes import play, scene
from autoscaling.cosim.engine.volume_scenes import (
    EBS,
    EBS_ZONE,
    STEADY,
    ZONE,
    claim,
    claim_spec,
    csi_node,
    mounting,
    small,
    stateful_set,
    storage_class,
    volume,
    zonal_node,
)
from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim import Run
from stowplan_autoscaling.cosim.engine.assembly import Assembly
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.storage.drivers import terms_of
from stowplan_autoscaling.results import MemorySink, NodeRecord
from support.pooled_scenes import ENGINES, WEB, pooled
from support.simulations import write

DB = "StatefulSet shop/db"
CASES = Path(__file__).parents[3] / "cases/volumes"


def on_nodes(*objects, zones="ab", **spec):
    """A scene on the nodes n0, n1 ..., one for each letter of `zones`."""
    found = scene(*objects, volumes=STEADY, **{"duration": "3m", **spec})
    found["spec"]["cluster"] = {"objects": [zonal_node(f"n{at}", zone) for at, zone in enumerate(zones)]}
    return found


class Driven:
    """A run in which the test acts as a user with kubectl: `script(server)` is called at `seconds`."""

    def __init__(self, folder, monkeypatch, document, **scripts):
        start = Assembly.start

        def start_with_scripts(assembly):
            start(assembly)
            self.server = assembly.server
            for name, script in scripts.items():
                when = assembly.world.start + int(name.removeprefix("at_")) * SECOND
                assembly.kernel.later(when, lambda script=script: script(assembly.server))

        monkeypatch.setattr(Assembly, "start", start_with_scripts)
        self.played = play(folder, document)

    def names(self, kind):
        return sorted(each.metadata.name for each in self.server.all(kind).values())

    def places(self):
        """Where the volume of each bound claim is."""
        volumes = self.server.all("PersistentVolume")
        return {
            each.metadata.name: "".join(
                term.match_expressions[0].values[0] for term in terms_of(volumes[each.spec.volume_name])
            )
            for each in self.server.all("PersistentVolumeClaim").values()
            if each.is_bound
        }


@pytest.fixture
def drive(tmp_path, monkeypatch):
    return lambda document, **scripts: Driven(tmp_path, monkeypatch, document, **scripts)


def cordon(at, *names, **more):
    return {"at": at, "cordon": {"names": list(names)}, **more}


def delete_first_pod(server):
    server.delete("Pod", next(iter(server.all("Pod"))))


def ready(played, workload):
    return [pod for pod in played.pods(workload) if pod.end == "Running" and pod.ready is not None]


# ---- users' cases --------------------------------------------------------------------------------------------------


@pytest.mark.parametrize(
    ("case", "replicas", "nodes"),
    [("pvc-deployment", 1, 3), ("pvc-dump-consolidation", 1, 1), ("zonal-volume-moves", 3, 3)],
)
def test_a_pod_with_a_claim_runs_although_its_class_is_not_given(case, replicas, nodes):
    simulation = load_simulation(str(CASES / case / "sim.yaml"))
    report = Run(simulation, None, None, MemorySink()).go()
    assert [each.ready.final for each in report.workloads if each.workload.endswith("/db")] == [replicas]
    assert report.cluster.nodes.final == nodes
    assert sum("storage objects are missing" in each for each in simulation.warnings) == 1


# ---- claims and volumes --------------------------------------------------------------------------------------------


def test_a_pod_waits_for_its_volume_to_be_made_and_attached(drive):
    """The scheduler looks every second: 1.5 s of provisioning make 2 s. Then 10 s to attach and 1 s for the sandbox."""
    run = drive(on_nodes(storage_class(), stateful_set(2)))
    pods = run.played.pods(DB)
    assert [(round(pod.scheduled), round(pod.started)) for pod in pods] == [(2, 13), (2, 13)]
    assert run.places() == {f"data-{pod.pod[5:]}": {"n0": "a", "n1": "b"}[pod.node] for pod in pods}
    assert len(run.names("VolumeAttachment")) == 2


def test_a_successor_stays_in_the_zone_and_waits_for_the_detachment(drive):
    faults = [cordon("0s", "n1", "n2", duration="30s"), cordon("40s", "n0")]
    run = drive(on_nodes(storage_class(), stateful_set(), zones="aba", faults=faults), at_60=delete_first_pod)
    first, second = run.played.pods(DB)
    assert (first.node, second.node) == ("n0", "n2")
    assert second.started - first.ended == pytest.approx(20 + 10 + 1, abs=1)
    assert len(run.played.times("FailedAttachVolume")) == 1
    assert len(run.names("PersistentVolume")) == 1


def test_a_pod_stays_pending_when_the_zone_of_its_volume_has_no_room(drive):
    faults = [cordon("0s", "n1", duration="30s"), cordon("40s", "n0")]
    run = drive(on_nodes(storage_class(), stateful_set(), faults=faults), at_60=delete_first_pod)
    assert [pod.node for pod in run.played.pods(DB)] == ["n0", ""]


def test_a_volume_leaves_a_dead_node_only_after_six_minutes(drive):
    faults = [cordon("0s", "n1", duration="30s"), {"at": "40s", "nodeLost": {"names": ["n0"]}}]
    document = on_nodes(storage_class(), stateful_set(), zones="aa", faults=faults, duration="12m")
    run = drive(document, at_120=lambda server: server.delete("Pod", "shop/db-0", grace=0))
    assert run.played.pods(DB)[1].started == pytest.approx(120 + 360 + 20 + 10 + 1, abs=1)


@pytest.mark.parametrize(("mode", "running"), [("ReadWriteOnce", 1), ("ReadWriteMany", 2)])
def test_only_a_shared_claim_serves_pods_on_two_nodes(drive, mode, running):
    played = drive(
        on_nodes(storage_class(mode="Immediate"), claim("data", "disk", mode), mounting(small(replicas=2)), zones="aa")
    ).played
    assert {pod.node for pod in played.pods(WEB)} == {"n0", "n1"}
    assert len(ready(played, WEB)) == running
    assert sum("share the ReadWriteOnce" in each for each in played.report.warnings) == 2 - running


def test_a_pod_that_waits_for_its_volume_can_be_deleted(drive):
    run = drive(
        on_nodes(storage_class(), stateful_set()), at_5=lambda server: server.scale("StatefulSet", "shop/db", 0)
    )
    (pod,) = run.played.pods(DB)
    assert pod.started is None
    assert pod.ended < 8
    assert run.names("VolumeAttachment") == []


def test_a_driver_that_does_not_attach_costs_no_time(drive):
    driver = {"apiVersion": "storage.k8s.io/v1", "kind": "CSIDriver", "metadata": {"name": EBS}}
    run = drive(on_nodes(storage_class(), {**driver, "spec": {"attachRequired": False}}, stateful_set()))
    assert round(run.played.pods(DB)[0].started) == 3


@pytest.mark.parametrize(
    ("policy", "reclaim", "after_scaling", "volumes_at_the_end"),
    [
        ({}, "Delete", 3, 3),
        ({"whenScaled": "Delete"}, "Delete", 1, 1),
        ({"whenDeleted": "Delete"}, "Delete", 3, 0),
        ({"whenDeleted": "Delete"}, "Retain", 3, 3),
    ],
)
def test_claims_outlive_pods_unless_the_policy_says_otherwise(
    drive, policy, reclaim, after_scaling, volumes_at_the_end
):
    counts = []
    run = drive(
        on_nodes(storage_class(reclaimPolicy=reclaim), stateful_set(3, persistentVolumeClaimRetentionPolicy=policy)),
        at_20=delete_first_pod,
        at_70=lambda server: server.scale("StatefulSet", "shop/db", 1),
        at_90=lambda server: counts.append(len(server.all("PersistentVolumeClaim"))),
        at_100=lambda server: server.delete("StatefulSet", "shop/db"),
    )
    assert counts == [after_scaling]
    assert len(run.names("PersistentVolume")) == volumes_at_the_end
    assert bool(run.names("PersistentVolumeClaim")) == ("whenDeleted" not in policy)


def test_an_ephemeral_volume_comes_and_goes_with_its_pod(drive):
    web = small()
    spec = web["spec"]["template"]["spec"]
    spec["volumes"] = [{"name": "tmp", "ephemeral": {"volumeClaimTemplate": {"spec": claim_spec(None)}}}]
    bare = {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": "bare", "namespace": "shop"}, "spec": spec}
    run = drive(on_nodes(storage_class(default=True), web, bare), at_60=lambda s: s.scale("Deployment", "shop/web", 0))
    assert run.played.pods(WEB)[0].ready is not None
    assert run.server.get("Pod", "shop/bare").is_ready
    assert run.names("PersistentVolumeClaim") == ["bare-tmp"]
    assert [each.class_name for each in run.server.all("PersistentVolume").values()] == ["disk"]


def test_an_immediate_class_deals_the_claims_of_a_set_to_the_allowed_zones(drive):
    allowed = [{"matchLabelExpressions": [{"key": EBS_ZONE, "values": ["b", "c"]}]}]
    run = drive(on_nodes(storage_class(mode="Immediate", allowedTopologies=allowed), stateful_set(4), zones="abc"))
    assert sorted(run.places().values()) == ["b", "b", "c", "c"]
    assert sorted(pod.node for pod in ready(run.played, DB)) == ["n1", "n1", "n2", "n2"]


def test_static_local_volumes_serve_as_many_pods_as_there_are_of_them(drive):
    disks = [volume(f"on-{name}", {"kubernetes.io/hostname": name}, local={"path": "/d"}) for name in ("n1", "n2")]
    run = drive(on_nodes(storage_class("disk", "kubernetes.io/no-provisioner"), *disks, stateful_set(3), zones="aaa"))
    assert sorted(pod.node for pod in run.played.pods(DB)) == ["", "n1", "n2"]
    assert run.names("VolumeAttachment") == []


@pytest.mark.parametrize(("zone", "warnings"), [("b", 0), ("z", 1)])
def test_a_volume_in_a_zone_without_nodes_gets_a_warning(tmp_path, zone, warnings):
    document = on_nodes(volume("pv", {EBS_ZONE: zone}), claim(volumeName="pv"), mounting(small()))
    found = load_simulation(write(tmp_path, document)).warnings
    assert ["shop/data are in a zone that no node" in each for each in found] == [True] * warnings


def test_settings_of_volumes_count_in_the_digest_only_where_they_are_changed(tmp_path):
    """Results that were stored before there were such settings keep their digests."""

    def written(**spec):
        return load_simulation(write(tmp_path, scene(small(), **spec))).spec.model_dump(mode="json", by_alias=True)

    assert "volumes" not in written()
    assert written(volumes={"attach": "9s"})["volumes"]["attach"] == "9s"


def test_a_quota_with_storage_lets_claims_be_made(drive):
    hard = {"persistentvolumeclaims": "5", "requests.storage": "10Gi", "count/persistentvolumeclaims": "5"}
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": {"name": "q", "namespace": "shop"}}
    run = drive(on_nodes(storage_class(), {**quota, "spec": {"hard": hard}}, stateful_set(2)))
    assert len(ready(run.played, DB)) == 2


def test_storage_objects_that_no_pod_uses_change_nothing(tmp_path):
    plain = play(tmp_path, on_nodes(small(replicas=3)))
    more = play(tmp_path, on_nodes(small(replicas=3), storage_class(), claim(), csi_node("n0", 1)))
    assert more.sink.rows == plain.sink.rows


@pytest.mark.parametrize(
    ("broken", "message"),
    [
        (stateful_set(persistentVolumeClaimRetentionPolicy={"whenScaled": "Remove"}), "whenScaled.*Retain"),
        (storage_class("other", reclaimPolicy="delete"), "reclaimPolicy.*Delete"),
        (storage_class("other", volumeBindingMod="Immediate"), "volumeBindingMod: unknown field"),
        (claim(size="lots"), "spec.resources.requests"),
        (
            {
                "apiVersion": "batch/v1",
                "kind": "CronJob",
                "metadata": {"name": "report"},
                "spec": {
                    "schedule": "* * * * *",
                    "jobTemplate": {
                        "spec": {
                            "template": {
                                "spec": {
                                    "restartPolicy": "Never",
                                    "containers": [{"name": "main"}],
                                    "volumes": [
                                        {
                                            "name": "tmp",
                                            "ephemeral": {"volumeClaimTemplate": {"spec": claim_spec(size="lots")}},
                                        }
                                    ],
                                }
                            }
                        }
                    },
                },
            },
            "CronJob default/report.*resources.requests",
        ),
    ],
)
def test_a_mistake_in_storage_is_named(tmp_path, broken, message):
    with pytest.raises(InputError, match=message):
        load_simulation(write(tmp_path, on_nodes(broken)))


# ---- node autoscalers ----------------------------------------------------------------------------------------------


def pool_per_zone(*objects, engine, **spec):
    document = pooled(*objects, engine=engine, **{"volumes": STEADY, **spec})
    document["spec"]["nodePools"] = [{"name": f"in-{zone}", "instanceTypes": ["m4"], "zones": [zone]} for zone in "abc"]
    return document


@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize(
    "where",
    [{ZONE: "b"}, {EBS_ZONE: "b"}, {"topology.gke.io/zone": "b"}, {ZONE: "b", "topology.kubernetes.io/region": "r"}],
)
def test_a_node_is_added_in_the_zone_of_the_volume(tmp_path, engine, where):
    objects = volume("pv", where), claim(volumeName="pv"), mounting(small())
    played = play(tmp_path, pool_per_zone(*objects, engine=engine, duration="2m"))
    assert [each.zone for each in played.rows(NodeRecord)] == ["b"]
    assert len(ready(played, WEB)) == 1


@pytest.mark.parametrize("engine", ENGINES)
def test_a_node_is_added_where_the_class_allows_it(tmp_path, engine):
    allowed = storage_class(allowedTopologies=[{"matchLabelExpressions": [{"key": EBS_ZONE, "values": ["c"]}]}])
    played = play(tmp_path, pool_per_zone(allowed, stateful_set(2), engine=engine, duration="2m"))
    assert [each.zone for each in played.rows(NodeRecord)] == ["c"]
    assert len(ready(played, DB)) == 2


@pytest.mark.parametrize("engine", ENGINES)
def test_attach_limits_decide_how_many_nodes_are_added_at_once_and_stay(tmp_path, engine):
    volumes = {**STEADY, "attachLimit": 2}
    played = play(tmp_path, pooled(storage_class(), stateful_set(5), engine=engine, volumes=volumes, duration="25m"))
    nodes = played.rows(NodeRecord)
    assert [each.end for each in nodes] == ["Running"] * 3
    assert max(each.requested for each in nodes) < 15
    assert len(ready(played, DB)) == len(played.pods(DB)) == 5


@pytest.mark.parametrize("engine", ENGINES)
def test_new_nodes_have_the_attach_limit_of_given_nodes_of_their_type(tmp_path, engine):
    document = pooled(storage_class(), stateful_set(5), engine=engine, volumes=STEADY, duration="3m")
    given = zonal_node("old", "a", **{"node.kubernetes.io/instance-type": "m4"})
    document["spec"]["cluster"] = {"objects": [{**given, "spec": {"unschedulable": True}}, csi_node("old", 3)]}
    played = play(tmp_path, document)
    nodes = [pod.node for pod in ready(played, DB)]
    assert sorted(map(nodes.count, set(nodes))) == [2, 3]


@pytest.mark.parametrize("engine", ENGINES)
@pytest.mark.parametrize(("zones", "left"), [(["a"], 1), (["a", "b"], 2)])
def test_nodes_are_merged_only_within_the_zone_of_their_volumes(tmp_path, engine, zones, left):
    pool = {"zones": zones, "initial": 2, "disruption": {"consolidateAfter": "1m"}}
    pool = pool if engine == "karpenter" else {"zones": zones, "initial": 2}
    document = pooled(storage_class(), stateful_set(2), engine=engine, pool=pool, volumes=STEADY, duration="15m")
    played = play(tmp_path, document)
    assert len({pod.node for pod in played.pods(DB)[:2]}) == 2
    assert sum(each.end == "Running" for each in played.rows(NodeRecord)) == left
    assert len(ready(played, DB)) == 2
    doubts = [each for each in played.report.warnings if "a pool for each zone" in each]
    assert len(doubts) == (engine == "clusterAutoscaler" and len(zones) > 1)


def test_karpenter_keeps_the_instance_until_its_volumes_are_detached(tmp_path):
    pool = {"initial": 2, "disruption": {"consolidateAfter": "1m"}}
    volumes = {**STEADY, "detach": "3m"}
    played = play(tmp_path, pooled(storage_class(), stateful_set(2), pool=pool, volumes=volumes, duration="10m"))
    (gone,) = [each for each in played.rows(NodeRecord) if each.ended is not None]
    assert gone.ended - gone.disrupted > 180
