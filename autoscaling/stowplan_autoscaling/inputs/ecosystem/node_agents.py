"""The network and storage agents that remove a startup taint from a new node."""

from typing import Final

TAINT_AGENTS: Final = {
    "node.cilium.io/agent-not-ready": "cilium",
    "ebs.csi.aws.com/agent-not-ready": "aws-ebs-csi-driver",
    "efs.csi.aws.com/agent-not-ready": "aws-efs-csi-driver",
    "fsx.csi.aws.com/agent-not-ready": "aws-fsx-csi-driver",
    "s3.csi.aws.com/agent-not-ready": "aws-mountpoint-s3-csi-driver",
    "disk.csi.azure.com/agent-not-ready": "azuredisk-csi",
}
"""Each of these taints goes when a DaemonSet with this text in its image's base name is ready on the node."""
