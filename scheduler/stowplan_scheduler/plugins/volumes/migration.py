"""In-tree disks as the CSI drivers that took them over see them: driver, volume handle and node affinity.

Follows staging/src/k8s.io/csi-translation-lib of Kubernetes v1.37.2. The scheduler counts neither Azure File nor
vSphere volumes, although they migrate too.
"""

from __future__ import annotations

import re
from dataclasses import dataclass
from typing import Final

from stowplan_scheduler.objects import CSINode, PersistentVolume, PersistentVolumeSpec, Volume, VolumeSource
from stowplan_scheduler.selectors import IN, Requirement

from .topology import BETA_REGION, BETA_ZONE, REGION, ZONE, ZONE_SEPARATOR, Terms, volume_terms

MIGRATED_PLUGINS: Final = "storage.alpha.kubernetes.io/migrated-plugins"
"""Annotation of a CSINode: the in-tree plugins whose work the node leaves to CSI drivers."""


@dataclass(frozen=True, slots=True)
class InTreePlugin:
    """`field`: the source in a volume. `zone_key`: the driver's zone label; "" if node affinity stays as it is."""

    name: str
    field: str
    driver: str
    zone_key: str = ""


_GCE: Final = InTreePlugin(
    "kubernetes.io/gce-pd", "gce_persistent_disk", "pd.csi.storage.gke.io", "topology.gke.io/zone"
)
_EBS: Final = InTreePlugin(
    "kubernetes.io/aws-ebs", "aws_elastic_block_store", "ebs.csi.aws.com", "topology.ebs.csi.aws.com/zone"
)
_AZURE: Final = InTreePlugin("kubernetes.io/azure-disk", "azure_disk", "disk.csi.azure.com")
_CINDER: Final = InTreePlugin(
    "kubernetes.io/cinder", "cinder", "cinder.csi.openstack.org", "topology.cinder.csi.openstack.org/zone"
)
_PORTWORX: Final = InTreePlugin("kubernetes.io/portworx-volume", "portworx_volume", "pxd.portworx.com")

COUNTED: Final = {plugin.name: plugin for plugin in (_GCE, _EBS, _AZURE, _CINDER, _PORTWORX)}
UNCOUNTED: Final = frozenset({"kubernetes.io/azure-file", "kubernetes.io/vsphere-volume"})


class TranslationError(ValueError):
    """An in-tree volume that its CSI driver cannot take over."""


def is_migratable(volume: Volume) -> bool:
    """Whether a CSI driver has taken over this type of inline volume."""
    return volume.azure_file is not None or volume.vsphere_volume is not None or plugin_of(volume) is not None


def plugin_of(sources: Volume | PersistentVolumeSpec) -> InTreePlugin | None:
    """The in-tree plugin of a volume, if it is one whose volumes the scheduler counts."""
    for plugin in COUNTED.values():
        if getattr(sources, plugin.field) is not None:
            return plugin
    return None


def migrated_plugins(csi_node: CSINode | None) -> str:
    """The annotation's text."""
    return "" if csi_node is None else csi_node.metadata.annotations.get(MIGRATED_PLUGINS, "")


def handle(plugin: InTreePlugin, volume: Volume | PersistentVolume) -> str:
    """The CSI volume handle. Raises TranslationError."""
    source: VolumeSource = getattr(volume if isinstance(volume, Volume) else volume.spec, plugin.field)
    if plugin is _GCE:
        labels = {} if isinstance(volume, Volume) else volume.metadata.labels
        zones = (labels.get(BETA_ZONE) or labels.get(ZONE) or "UNSPECIFIED").split(ZONE_SEPARATOR)
        place = f"zones/{zones[0]}" if len(zones) == 1 else f"regions/{_gce_region(zones)}"
        return f"projects/UNSPECIFIED/{place}/disks/{source.pd_name}"
    if plugin is _AZURE:
        if source.kind is not None and source.kind.lower() != "managed":
            raise TranslationError(f"kind({source.kind}) is not supported in csi migration")
        return source.disk_uri
    if plugin is _EBS and source.volume_id.startswith("aws://"):
        found = re.fullmatch(r"aws://[^/]*/+(vol-[^/]*)/*", source.volume_id)
        if found is None:
            text = f"Invalid format for AWS volume ({source.volume_id})"
            raise TranslationError(f"failed to translate Kubernetes ID to EBS Volume ID {text}")
        return found[1]
    return source.volume_id


def _gce_region(zones: list[str]) -> str:
    start = "failed to get region from zones"
    for zone in zones:
        if zone.count("-") != 2:
            expected = "{locale}-{region}-{zone}"
            raise TranslationError(f"{start}: zone in unexpected format, expected: {expected}, got: {zone}")
    regions = sorted({zone.rpartition("-")[0] for zone in zones})
    if len(regions) > 1:
        listed = " ".join(f"{region}:{{}}" for region in regions)
        raise TranslationError(f"{start}: multiple or no regions gotten from zones, got: map[{listed}]")
    return regions[0]


def migrated_terms(plugin: InTreePlugin, volume: PersistentVolume) -> Terms:
    """The volume's node affinity with the driver's zone label in place of the well-known one."""
    terms, labels = volume_terms(volume), volume.metadata.labels
    if not plugin.zone_key:
        return terms
    keys = {requirement.key for term in terms for requirement in term}
    zone = next((key for known in (keys, labels) for key in (ZONE, BETA_ZONE) if key in known), ZONE)
    renamed = {BETA_REGION: REGION} if zone == BETA_ZONE else {}
    added: tuple[Requirement, ...] = ()
    if any(requirement.key == zone and requirement.values for term in terms for requirement in term):
        renamed[zone] = plugin.zone_key
    elif zones := sorted({name.strip() for name in labels.get(zone, "").split(ZONE_SEPARATOR)} - {""}):
        added = (Requirement(plugin.zone_key, IN, tuple(zones)),)
    return tuple((*(r._replace(key=renamed.get(r.key, r.key)) for r in term), *added) for term in terms)


def terms_on(volume: PersistentVolume, csi_node: CSINode | None) -> Terms:
    """The volume's node affinity as it counts on the node of that CSINode. Raises TranslationError."""
    plugin = plugin_of(volume.spec)
    if plugin is None or plugin.name not in migrated_plugins(csi_node).split(","):
        return volume_terms(volume)
    handle(plugin, volume)
    return migrated_terms(plugin, volume)
