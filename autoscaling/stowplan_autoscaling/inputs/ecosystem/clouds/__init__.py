"""Recognize the cloud, the managed service and the group of a node."""

from __future__ import annotations

from typing import Final

from .aws import AWS
from .azure import AZURE
from .gcp import GCP
from .other import KOPS_GROUP, OTHERS, UNKNOWN, UNMANAGED, USUAL_SPOT_LABELS, VIRTUAL_KUBELET, VIRTUAL_NODE_ROLE
from .records import Cloud, Label, Labels, NodeClassKind, Service

CLOUDS: Final = [AWS, AZURE, GCP, *OTHERS]


def cloud_of(labels: Labels, provider_id: str) -> Cloud:
    """Return the cloud of a node. Its spec.providerID decides, and otherwise its labels do."""
    if (cloud := cloud_of_id(provider_id)) is not UNKNOWN:
        return cloud
    domains = ["." + key.partition("/")[0] for key in labels]
    for cloud in CLOUDS:
        suffixes = tuple(f".{domain}" for domain in cloud.label_domains)
        if any(domain.endswith(suffixes) for domain in domains):
            return cloud
    return UNKNOWN


def cloud_of_id(provider_id: str) -> Cloud:
    """Return the cloud whose controller manages the node with this spec.providerID."""
    return next((cloud for cloud in CLOUDS if provider_id.startswith(cloud.id_prefix)), UNKNOWN)


def cloud_named(name: str) -> Cloud:
    """Return the cloud of that name."""
    return next((cloud for cloud in CLOUDS if cloud.name == name), UNKNOWN)


def services() -> list[Service]:
    """Return the managed services."""
    return [cloud.service for cloud in CLOUDS if cloud.service]


def service_of(labels: Labels) -> Service:
    """Return the service whose upgrades and spot notices apply to a node."""
    for service in services():
        if any(key in labels for key in (service.group_label, *service.other_labels)):
            return service
    return UNMANAGED


def service_of_group(labels: Labels) -> Service:
    """Return the service in one of whose groups a node is."""
    return next((service for service in services() if service.group_label in labels), UNMANAGED)


def service_named(name: str) -> Service:
    """Return the service of that name."""
    return next((service for service in services() if service.name == name), UNMANAGED)


def manager_of(labels: Labels, provider_id: str) -> str:
    """Return the service or the cloud whose command line changes a node's group, or "" if another tool must."""
    if name := service_of_group(labels).name:
        return name
    cloud = cloud_of_id(provider_id)
    return cloud.title if cloud.has_plain_groups and KOPS_GROUP not in labels else ""


def group_labels() -> tuple[str, ...]:
    """Return the labels that name a node's group. The first one that a node has counts."""
    return (*(label for cloud in CLOUDS for label in cloud.group_labels), KOPS_GROUP)


def group_of(labels: Labels) -> str:
    """Return the name of a node's group, or "" if no label names one."""
    return next((labels[key] for key in group_labels() if labels.get(key)), "")


def spot_labels() -> tuple[Label, ...]:
    """Return the labels that mark a spot node, other than Karpenter's."""
    return (*(label for cloud in CLOUDS for label in cloud.spot_labels), *USUAL_SPOT_LABELS)


def notice_taints() -> tuple[str, ...]:
    """Return the taints that show a spot notice."""
    return tuple(cloud.notice_taint for cloud in CLOUDS if cloud.notice_taint)


def is_system_node(labels: Labels) -> bool:
    """Return whether a node is in a system pool of its service."""
    mark = service_of_group(labels).system_label
    return mark is not None and mark in labels.items()


def is_serverless(labels: Labels) -> bool:
    """Return whether a node is no instance, as Fargate's and virtual kubelets are not."""
    marks = [VIRTUAL_KUBELET, *(cloud.serverless_label for cloud in CLOUDS if cloud.serverless_label)]
    return VIRTUAL_NODE_ROLE in labels or any(labels.get(key) == value for key, value in marks)


def node_classes() -> list[tuple[NodeClassKind, Cloud]]:
    """Return the kinds of Karpenter's node classes, each with its cloud."""
    return [(kind, cloud) for cloud in CLOUDS for kind in cloud.node_classes]
