"""The volume plugins and DynamicResources under the names that they had in the first release."""

from __future__ import annotations

from typing import Final

from stowplan_scheduler.objects import Pod

from .dynamic_resources.plugin import DynamicResources, served_requests
from .volumes.binding import VolumeBinding
from .volumes.limits import NodeVolumeLimits
from .volumes.restrictions import VolumeRestrictions
from .volumes.zone import VolumeZone

__all__ = [
    "DEVICE_CLASS_RESOURCE",
    "RESOURCE_CLAIMS",
    "VOLUMES",
    "DynamicResources",
    "NodeVolumeLimits",
    "VolumeBinding",
    "VolumeRestrictions",
    "VolumeZone",
    "served_requests",
    "unsupported_feature",
]

VOLUMES: Final = "volumes"
RESOURCE_CLAIMS: Final = "resource claims"
DEVICE_CLASS_RESOURCE: Final = "extended resource served by a device class"


def unsupported_feature(pod: Pod) -> str | None:
    """None: the scheduler supports every pod."""
    return None
