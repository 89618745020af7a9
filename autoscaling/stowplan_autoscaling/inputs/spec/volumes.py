"""spec.volumes: what storage objects do not say about persistent volumes."""

from __future__ import annotations

from .base import Part, option
from .values import Duration, Spread

_EBS = "the EBS CSI driver's measurements"


class VolumesSpec(Part):
    """Persistent volumes. Each time is the median of a log-normal distribution, with one draw per operation."""

    provision: Duration = option("1500ms", "Time to create a volume.", source=f"{_EBS}: median 1.5 s, p99 4 s")
    attach: Duration = option("2s", "Time to attach a volume to a node.", source=f"{_EBS}: mostly 1 to 4 s")
    detach: Duration = option("2s", "Time to detach it.", source=_EBS)
    sigma: Spread = option(
        "0.42", "Standard deviation of the logarithm of these times; 0: always the same.", source=_EBS
    )
    attach_limit: int | None = option(
        None,
        "Volumes of one driver that a node can attach, where no CSINode of its instance type or pool is given. Unset: "
        "25 for EBS and for an assumed class, 127 for GCE Persistent Disk, 16 for Azure Disk, no limit for others.",
        source="kubernetes.io, Node-specific Volume Limits",
        ge=1,
        le=100_000,
    )
