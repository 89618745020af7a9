"""The names under which the API server keeps storage objects."""

from typing import Final

CLAIM: Final = "PersistentVolumeClaim"
VOLUME: Final = "PersistentVolume"
CLASS: Final = "StorageClass"
CSI_NODE: Final = "CSINode"
CSI_DRIVER: Final = "CSIDriver"
ATTACHMENT: Final = "VolumeAttachment"
