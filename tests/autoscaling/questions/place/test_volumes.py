"""Static runs of manifests and dumps with persistent volumes."""

from __future__ import annotations

import json

import pytest

from stowplan_autoscaling.inputs import InputError
from stowplan_autoscaling.inputs.load import load_cluster
from stowplan_autoscaling.placement import Placement
from stowplan_autoscaling.questions.place.run import PlacementOptions
from stowplan_scheduler.config import load_configuration
from support.storage import DRIVER, HOSTNAME, ZONE, claim, claim_spec, csi_node, storage_class, uses, volume

NODES = {"a1": ("a", 2), "a2": ("a", 4), "b1": ("b", 32)}
"""Zone and cores: without volumes every pod goes to b1."""


def pod_spec(cpu="1", **more):
    return {"containers": [{"name": "c", "image": "app", "resources": {"requests": {"cpu": cpu}}}], **more}


def pod(name="db", **spec):
    return {"apiVersion": "v1", "kind": "Pod", "metadata": {"name": name}, "spec": pod_spec(**spec)}


def stateful_set(replicas, template):
    labels = {"app": "db"}
    spec = {
        "replicas": replicas,
        "selector": {"matchLabels": labels},
        "template": {"metadata": {"labels": labels}, "spec": pod_spec()},
        "volumeClaimTemplates": [{"metadata": {"name": "data"}, "spec": template}],
    }
    return {"apiVersion": "apps/v1", "kind": "StatefulSet", "metadata": {"name": "db"}, "spec": spec}


def attachment(name, node):
    spec = {"attacher": DRIVER, "nodeName": node, "source": {"persistentVolumeName": name}}
    return {"apiVersion": "storage.k8s.io/v1", "kind": "VolumeAttachment", "metadata": {"name": name}, "spec": spec}


@pytest.fixture
def run(tmp_path):
    def run(*objects, **options):
        """Nodes by pod, the reasons of those that wait, and the warnings."""
        nodes = [
            {
                "apiVersion": "v1",
                "kind": "Node",
                "metadata": {"name": name, "labels": {ZONE: zone, HOSTNAME: name}},
                "status": {"capacity": {"cpu": cpu, "memory": "8Gi", "pods": 20}},
            }
            for name, (zone, cpu) in NODES.items()
        ]
        path = tmp_path / "cluster.json"
        path.write_text(json.dumps({"apiVersion": "v1", "kind": "List", "items": [*nodes, *objects]}))
        cluster = load_cluster([str(path)])
        outcome = Placement(cluster, load_configuration(None), PlacementOptions(**options)).run()
        assert outcome.settled
        placed = {key.partition("/")[2]: node for key, node in outcome.placed.items()}
        return placed, [each.message for each in outcome.pending], cluster.warnings

    return run


def test_a_stateful_set_without_a_class_is_placed_with_a_warning(run):
    template = {"accessModes": ["ReadWriteOnce"], "resources": {"requests": {"storage": "1Gi"}}}
    placed, waiting, (warning,) = run(stateful_set(2, template))
    assert (sorted(placed), waiting) == (["db-0", "db-1"], [])
    assert "zonal and WaitForFirstConsumer" in warning


def test_allowed_topologies_and_attach_limits_hold(run):
    limits = (csi_node("a1", 1), csi_node("a2", 2))
    placed, (reason,), warnings = run(storage_class(zones=["a"]), *limits, stateful_set(4, claim_spec()))
    assert (sorted(placed.values()), warnings) == (["a1", "a2", "a2"], ())
    assert "2 node(s) exceed max volume count" in reason


def test_free_local_volumes_take_one_pod_each(run):
    local = storage_class(provisioner="kubernetes.io/no-provisioner")
    placed, (reason,), _ = run(local, volume("v", "a1", key=HOSTNAME), stateful_set(2, claim_spec()))
    assert placed == {"db-0": "a1"}
    assert "didn't find available persistent volumes" in reason


def test_pods_that_share_a_claim_follow_the_first_into_its_zone(run):
    first = pod("first", volumes=uses("data"), nodeSelector={HOSTNAME: "a1"})
    placed, _, _ = run(storage_class(), claim(), first, pod("second", volumes=uses("data")))
    assert placed == {"first": "a1", "second": "a2"}


@pytest.mark.parametrize("storage", [(), (claim(volume="v"),), (claim(volume="v"), volume("v", "a", of="data"))])
def test_placed_anew_a_pod_moves_within_the_zone_of_its_volume_given_or_assumed(run, storage):
    placed, _, warnings = run(*storage, pod(nodeName="a1", volumes=uses("data")), reschedule_all=True)
    assert placed == {"db": "a2"}
    assert bool(warnings) is (len(storage) < 2)


def test_placed_anew_a_pod_is_not_kept_out_by_its_own_attachment(run):
    storage = (claim(volume="v"), volume("v", "a1", key=HOSTNAME, of="data"), csi_node("a1", 1), attachment("v", "a1"))
    assert run(*storage, pod(nodeName="a1", volumes=uses("data")), reschedule_all=True)[0] == {"db": "a1"}


def test_placed_anew_an_ephemeral_volume_is_made_anew_and_an_inline_disk_stays(run):
    scratch = [{"name": "scratch", "ephemeral": {"volumeClaimTemplate": {"spec": claim_spec()}}}]
    disk = [{"name": "disk", "awsElasticBlockStore": {"volumeID": "vol-1"}}]
    pods = (pod("job", nodeName="a1", volumes=scratch), pod("old", nodeName="a1", volumes=disk))
    assert run(storage_class(), *pods, reschedule_all=True)[:2] == ({"job": "b1"}, [])


@pytest.mark.parametrize(
    ("wrong", "said"),
    [
        (claim(size="ten"), 'spec.resources.requests.storage: "ten"'),
        (claim(mode="RWO"), r'spec.accessModes\[0\]: "RWO": must be one of ReadWriteOnce'),
        (volume("v", "a", size="-1"), "spec.capacity.storage"),
        (volume("v", "a", key="no key"), "spec.nodeAffinity.required"),
        (storage_class(mode="Late"), "volumeBindingMode"),
        (stateful_set(1, claim_spec(size="1GB")), r"spec.volumeClaimTemplates\[0\].spec.resources.requests.storage"),
    ],
)
def test_bad_storage_objects_get_one_error_with_their_field(run, wrong, said):
    with pytest.raises(InputError, match=said):
        run(wrong)
