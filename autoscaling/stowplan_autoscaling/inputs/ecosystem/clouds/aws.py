"""Amazon Web Services and EKS."""

from __future__ import annotations

import math
import re
from collections.abc import Sequence
from typing import Final

from stowplan_autoscaling.base.kernel import MINUTE

from .records import Cloud, KarpenterProvider, Labels, NodeClassKind, Object, Service, Upgrades

FARGATE: Final = ("eks.amazonaws.com/compute-type", "fargate")
AUTO_MODE: Final = ("eks.amazonaws.com/compute-type", "auto")
PRIVATE_ADDRESS: Final = "vpc.amazonaws.com/PrivateIPv4Address"
"""Each Windows pod requests one of this resource."""
PREFIX_DELEGATION: Final = "ENABLE_PREFIX_DELEGATION"
"""With this variable, the VPC CNI has addresses for more pods."""
EC2_NODE_CLASS: Final = NodeClassKind(
    "EC2NodeClass",
    "ec2nodeclasses",
    "karpenter.k8s.aws",
    ("v1", "v1beta1"),
    "karpenter.k8s.aws/instance-",
    defaults={
        "metadataOptions": {
            "httpEndpoint": "enabled",
            "httpProtocolIPv6": "disabled",
            "httpPutResponseHopLimit": 1,
            "httpTokens": "required",
        }
    },
)
AUTO_MODE_CLASS: Final = NodeClassKind(
    "NodeClass", "nodeclasses", "eks.amazonaws.com", ("v1",), "eks.amazonaws.com/instance-"
)

_GROUP: Final = "eks.amazonaws.com/nodegroup"
_CAPACITY_TYPE: Final = "eks.amazonaws.com/capacityType"


def _new_node_labels(_instance_type: str, is_spot: bool) -> dict[str, str]:
    return {_CAPACITY_TYPE: "SPOT" if is_spot else "ON_DEMAND"}


def most_disks(instance_type: str) -> int | None:
    """Return how many volumes a type takes at most if they share its attachments with interfaces, or else None."""
    # Of the 28 attachments, the root volume and the first network interface take two.
    return 26 if re.match(r"([cmr]([56]|7g)|t[34])[a-z]*\.(?!metal)", instance_type) else None


def takes_prefixes(instance_type: str) -> bool:
    """Return whether prefix delegation works on an instance type. It needs Nitro or bare metal."""
    return re.match(r"(t2|[cmr][34]|i[23]|d2|f1|h1|g3s?|p[23]|x1e?)\.(?!metal)", instance_type) is None


def image_type(instance_type: str, os_image: str, *, is_arm: bool) -> str:
    """Return the AMI type that a managed node group needs for an instance type, or "" if the type needs none."""
    has_nvidia = re.match(r"(?!g4ad)(gr?|p)\d", instance_type) is not None
    if "Windows" in os_image or not (is_arm or has_nvidia):
        return ""
    architecture = "ARM_64" if is_arm else "x86_64"
    if "Bottlerocket" in os_image:
        return f"BOTTLEROCKET_{architecture}_NVIDIA" if has_nvidia else f"BOTTLEROCKET_{architecture}"
    return f"AL2023_{architecture}_{'NVIDIA' if has_nvidia else 'STANDARD'}"


def _ec2_class(image: str, disk: float, _labels: Labels) -> Object:
    family, device = "al2023", "/dev/xvda"
    if "Bottlerocket" in image:
        family, device = "bottlerocket", "/dev/xvdb"
    elif windows := re.search(r"Windows Server (20\d\d)", image):
        family, device = f"windows{windows[1]}", "/dev/sda1"
    spec: Object = {"role": "KarpenterNodeRole-${CLUSTER_NAME}", "amiSelectorTerms": [{"alias": f"{family}@latest"}]}
    for terms in ("subnetSelectorTerms", "securityGroupSelectorTerms"):
        spec[terms] = [{"tags": {"karpenter.sh/discovery": "${CLUSTER_NAME}"}}]
    if disk:
        volume = {"volumeSize": f"{math.ceil(disk)}Gi", "volumeType": "gp3", "encrypted": True}
        spec["blockDeviceMappings"] = [{"deviceName": device, "ebs": volume}]
    return spec


def _general_purpose(_nodes: Sequence[Labels]) -> list[Object]:
    return [
        {"key": "karpenter.k8s.aws/instance-category", "operator": "In", "values": ["c", "m", "r"]},
        {"key": "karpenter.k8s.aws/instance-generation", "operator": "Gt", "values": ["2"]},
    ]


EKS: Final = Service(
    name="EKS",
    group_label=_GROUP,
    upgrades=Upgrades(
        sequence="EKS launches spare nodes first, and waits 1 min after each drain",
        spares_per_zone=2,
        outdated_taint=(_GROUP, "unschedulable"),
        needs_empty_node=True,
        drain_limit=15 * MINUTE,
        is_limit_fixed=True,
        pause=MINUTE,
    ),
    new_node_labels=_new_node_labels,
)
AWS: Final = Cloud(
    name="aws",
    title="AWS",
    id_prefix="aws:",
    label_domains=("amazonaws.com", "aws.com", "k8s.aws", "eksctl.io"),
    service=EKS,
    other_group_labels=("alpha.eksctl.io/nodegroup-name",),
    has_plain_groups=True,
    spot_labels=((_CAPACITY_TYPE, "SPOT"),),
    notice_taint="aws-node-termination-handler/spot-itn",
    needs_spot_handler=True,
    # This is refreshInterval in the Cluster Autoscaler's aws_manager.go.
    stock_out_delay=MINUTE,
    serverless_label=FARGATE,
    karpenter=KarpenterProvider(
        node_class=EC2_NODE_CLASS,
        class_spec=_ec2_class,
        general_purpose=_general_purpose,
        local_disks=re.compile(r"(i[ms]?|d|h)\d.*|[a-z]+\d+[a-z]*d[a-z]*\..*"),
        limits_pods_by_type=True,
        systems=("linux", "windows"),
        class_comment=(
            "# Fill in ${CLUSTER_NAME}.\n"
            "# The metadata hop limit defaults to 1, so only pods with hostNetwork get the node's IAM role.\n"
            "# Give the others IRSA or Pod Identity, or set metadataOptions.httpPutResponseHopLimit: 2.\n"
        ),
    ),
    other_node_classes=(AUTO_MODE_CLASS,),
)
