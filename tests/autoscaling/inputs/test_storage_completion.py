"""What is assumed about storage objects that the input lacks."""

from __future__ import annotations

import msgspec
import pytest

from autoscaling.cosim.engine.volume_scenes import (
    EBS,
    EBS_ZONE,
    ZONE,
    claim,
    csi_node,
    storage_class,
    volume,
    zonal_node,
)
from stowplan_autoscaling.inputs.decode import KINDS
from stowplan_autoscaling.inputs.storage.drivers import ASSUMED_DRIVER, ASSUMED_FILE_DRIVER, terms_of
from stowplan_autoscaling.inputs.storage.objects import complete_storage
from stowplan_scheduler.objects import PersistentVolume, PersistentVolumeClaim, StorageClass

NODES = [zonal_node("n0", "a"), zonal_node("n1", "b")]


def typed(value):
    return msgspec.convert(value, KINDS[value["kind"]].type)


def pod(node=""):
    spec = {"nodeName": node, "volumes": [{"name": "data", "persistentVolumeClaim": {"claimName": "data"}}]}
    return {"kind": "Pod", "metadata": {"name": f"on-{node}", "namespace": "shop"}, "spec": spec}


class Completed:
    def __init__(self, given, pods, nodes=NODES):
        objects, self.warnings = complete_storage(map(typed, given), map(typed, pods), list(map(typed, nodes)))
        (self.claim,) = [each for each in objects if isinstance(each, PersistentVolumeClaim)]
        self.classes = {each.metadata.name: each for each in objects if isinstance(each, StorageClass)}
        volumes = {each.metadata.name: each for each in objects if isinstance(each, PersistentVolume)}
        self.volume = volumes[self.claim.spec.volume_name] if self.claim.is_bound else None

    @property
    def place(self):
        assert self.volume.is_bound_to(self.claim)
        return {each.key: each.values for term in terms_of(self.volume) for each in term.match_expressions}


@pytest.mark.parametrize(
    "given",
    [
        [],
        [claim()],
        [claim(volumeName="gone")],
        [claim("data", None, volumeName="gone")],
        [claim("data", "", volumeName="gone")],
        [claim(volumeName="gone"), storage_class()],
        [claim(volumeName="gone"), storage_class(mode="Immediate")],
    ],
)
def test_a_running_pod_is_pinned_to_its_zone(given):
    found = Completed(given, [pod("n1")])
    assert found.place == {ZONE: ("b",)}
    (warning,) = found.warnings
    assert "shop/data" in warning
    assert "pinned to the zone of their pod (1)" in warning


@pytest.mark.parametrize("given", [[], [claim()], [claim("data", None)], [claim(volumeName="gone")]])
def test_a_pending_pod_gets_a_class_that_waits_for_it(given):
    found = Completed(given, [pod()])
    assert (found.volume, found.claim.spec.volume_name) == (None, "")
    assert found.classes[found.claim.class_name].volume_binding_mode == "WaitForFirstConsumer"
    assert len(found.warnings) == 1


@pytest.mark.parametrize(
    ("given", "pods", "place"),
    [
        ([], [pod("n0"), pod("n1")], {}),
        ([claim("data", "shared", "ReadWriteMany")], [pod("n0")], {}),
        ([claim(), storage_class(provisioner="efs.csi.aws.com")], [pod("n0")], {}),
        (
            [claim(), storage_class(provisioner="rancher.io/local-path")],
            [pod("n0")],
            {"kubernetes.io/hostname": ("n0",)},
        ),
        ([claim(volumeName="gone"), volume("sibling", {})], [pod("n0")], {}),
    ],
)
def test_a_volume_is_not_zonal_where_the_input_shows_otherwise(given, pods, place):
    assert Completed(given, pods).place == place


@pytest.mark.parametrize(
    ("given", "driver"),
    [
        ([claim()], ASSUMED_DRIVER),
        ([claim(), csi_node("n0", 3)], EBS),
        ([claim("data", "disk", "ReadWriteMany"), csi_node("n0", 3)], ASSUMED_FILE_DRIVER),
    ],
)
def test_an_assumed_class_counts_against_the_limit_of_the_disk_driver(given, driver):
    assert Completed(given, [pod()]).classes["disk"].provisioner == driver


def test_a_missing_claim_is_bound_to_the_volume_that_refers_to_it():
    given = volume("pv", {ZONE: "a"})
    given["spec"]["claimRef"] = {"namespace": "shop", "name": "data", "uid": "u1"}
    found = Completed([given], [pod()])
    assert (found.volume.metadata.name, found.claim.metadata.uid) == ("pv", "u1")


def test_a_claim_takes_the_smallest_static_volume_that_is_large_enough_without_a_class_object():
    volumes = [volume(size.lower(), {}, "manual", size) for size in ("1Gi", "9Gi", "5Gi")]
    found = Completed([*volumes, claim("data", "manual", size="2Gi")], [pod()])
    assert (found.volume.metadata.name, found.classes, found.warnings) == ("5gi", {}, ())


def test_the_default_class_serves_a_claim_that_names_none_but_not_one_that_wants_none():
    classes = [storage_class("other"), storage_class(default=True)]
    found = Completed([*classes, claim("data", None)], [pod()])
    assert (found.claim.class_name, found.warnings) == ("disk", ())
    assert Completed([*classes, claim("data", "")], [pod()]).claim.class_name == ""


@pytest.mark.parametrize(
    ("where", "nodes", "place"),
    [
        ({EBS_ZONE: "b"}, NODES, {ZONE: ("b",)}),
        ({"topology.disk.csi.azure.com/zone": ""}, NODES, {}),
        ({"example.com/zone": "rack-1"}, [zonal_node("n0", "a", **{"example.com/zone": "rack-1"})], {ZONE: ("a",)}),
        (
            {EBS_ZONE: "b"},
            [{"kind": "Node", "metadata": {"name": "n0", "labels": {EBS_ZONE: "b"}}}],
            {EBS_ZONE: ("b",)},
        ),
    ],
)
def test_zone_keys_of_drivers_become_the_standard_label(where, nodes, place):
    found = Completed([volume("pv", where), claim(volumeName="pv")], [pod()], nodes)
    assert (found.place, found.warnings) == (place, ())
