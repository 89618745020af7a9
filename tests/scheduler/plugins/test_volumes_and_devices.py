"""Tests of the five plugins for volumes and devices: what upstream does for pods without any, and refused devices."""

from __future__ import annotations

import pytest
from msgspec.structs import replace

from stowplan_scheduler.framework.cycle_state import CycleState
from stowplan_scheduler.framework.interface import FilterPlugin
from stowplan_scheduler.objects import PersistentVolumeClaimVolumeSource, Pod, Volume
from stowplan_scheduler.objects.pod import ImageVolumeSource, OpaqueSource
from stowplan_scheduler.plugins.dynamic_resources.plugin import DynamicResources
from stowplan_scheduler.plugins.volumes.binding import VolumeBinding
from stowplan_scheduler.plugins.volumes.limits import NodeVolumeLimits
from stowplan_scheduler.plugins.volumes.restrictions import VolumeRestrictions
from stowplan_scheduler.plugins.volumes.zone import VolumeZone
from support.builders import node, pod
from support.tables import World, info_of

CLAIM = Volume(name="v", persistent_volume_claim=PersistentVolumeClaimVolumeSource(claim_name="c"))
EPHEMERAL = Volume(name="v", ephemeral=OpaqueSource())
GCE = Volume(name="v", gce_persistent_disk=OpaqueSource())
ISCSI = Volume(name="v", iscsi=OpaqueSource())
AZURE_FILE = Volume(name="v", azure_file=OpaqueSource())
INLINE_CSI = Volume(name="v", csi=OpaqueSource())
IMAGE = Volume(name="v", image=ImageVolumeSource(reference="app"))
EMPTY_DIRECTORY = Volume(name="v")


def using(*volumes: Volume) -> Pod:
    """A pod with these volumes."""
    plain = pod("p").build()
    return replace(plain, spec=replace(plain.spec, volumes=volumes))


@pytest.mark.parametrize(
    ("volume", "concerned"),
    [
        (CLAIM, {"VolumeRestrictions", "NodeVolumeLimits", "VolumeBinding", "VolumeZone"}),
        (EPHEMERAL, {"NodeVolumeLimits", "VolumeBinding"}),
        (GCE, {"VolumeRestrictions", "NodeVolumeLimits"}),
        (ISCSI, {"VolumeRestrictions"}),
        (AZURE_FILE, {"NodeVolumeLimits"}),
        (INLINE_CSI, set()),
        (IMAGE, set()),
        (EMPTY_DIRECTORY, set()),
    ],
)
def test_each_plugin_looks_at_the_volumes_that_upstream_has_it_look_at(volume: Volume, concerned: set[str]) -> None:
    """For all others it is Skip, once per template and not in every cycle."""
    world, info = World([node("n").build()]), info_of(using(volume))
    plugins: list[FilterPlugin] = [VolumeRestrictions(), NodeVolumeLimits(), VolumeBinding(), VolumeZone()]
    assert {p.name for p in plugins if p.reads_cluster(info)} == concerned
    assert {p.name for p in plugins if not p.pre_filter(info, world.cluster).status.is_skip} == concerned


def test_volume_binding_takes_part_in_scoring_with_zero() -> None:
    """v1.37 does not skip PreScore, which is visible where scores are listed."""
    world = World([node("a").build(), node("b").build()])
    assert world.raw_scores(VolumeBinding(), pod("p").build()) == [0, 0]
    assert VolumeBinding.normalizes is False


def test_dynamic_resources_scores_zero_and_stays_zero_when_normalized() -> None:
    """The default normalisation of nothing but 0 is 0, not 100: it is not reversed."""
    world = World([node("a").build(), node("b").build()])
    assert world.scores(DynamicResources(), pod("p").build()) == [0, 0]


def test_nothing_is_reserved_or_prepared() -> None:
    """For a pod without claims."""
    info, state = info_of(pod("p").build()), CycleState()
    for plugin in (VolumeBinding(), DynamicResources()):
        assert plugin.reserve(state, info, "n").is_success
        assert plugin.pre_bind(state, info, "n").is_skip
        plugin.unreserve(state, info, "n")
