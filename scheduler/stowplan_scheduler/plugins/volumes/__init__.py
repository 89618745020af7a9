"""The volume plugins: VolumeRestrictions, NodeVolumeLimits, VolumeBinding and VolumeZone."""
