"""This module converts spec.supply to the settings of the node autoscalers."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.inputs.spec.supply import ClusterAutoscalerSpec
from stowplan_autoscaling.supply.cluster_autoscaler.options import AutoscalingOptions
from stowplan_autoscaling.supply.pools import KARPENTER_POOL_LABEL, POOL_LABEL

_OF_PROVIDERS: Final = (
    # AWS
    "alpha.eksctl.io/instance-id",
    "alpha.eksctl.io/nodegroup-name",
    "eks.amazonaws.com/nodegroup",
    "k8s.amazonaws.com/eniConfig",
    "lifecycle",
    "topology.ebs.csi.aws.com/zone",
    # Azure
    "agentpool",
    "aksEngineVersion",
    "creationSource",
    "kubernetes.azure.com/agentpool",
    "kubernetes.azure.com/consolidated-additional-properties",
    "kubernetes.azure.com/node-image-version",
    "poolName",
    "resourceNameSuffix",
    "topology.disk.csi.azure.com/zone",
    # GCE
    "topology.gke.io/zone",
)
"""The labels that upstream's comparators in processors/nodegroupset ignore, each on its own cloud."""


def autoscaling_options(spec: ClusterAutoscalerSpec) -> AutoscalingOptions:
    """Return the Cluster Autoscaler's flags. Balancing ignores pool name labels, as it does for every provider."""
    flags = AutoscalingOptions.from_flags(spec.flags)
    return replace(
        flags,
        scan_interval=spec.scan_interval,
        expander=tuple(spec.expander),
        balance_similar_node_groups=spec.balance_similar_node_groups,
        balancing_ignore_label=(*flags.balancing_ignore_label, POOL_LABEL, KARPENTER_POOL_LABEL, *_OF_PROVIDERS),
        max_nodes_total=spec.max_nodes_total,
        new_pod_scale_up_delay=spec.new_pod_scale_up_delay,
        max_node_provision_time=spec.max_node_provision_time,
        initial_node_group_backoff_duration=spec.initial_node_group_backoff_duration,
        max_node_group_backoff_duration=spec.max_node_group_backoff_duration,
        scale_down_enabled=spec.scale_down_enabled,
        scale_down_delay_after_add=spec.scale_down_delay_after_add,
        scale_down_delay_after_delete=spec.scale_down_delay_after_delete,
        scale_down_delay_type_local=spec.scale_down_delay_type_local,
        scale_down_unneeded_time=spec.scale_down_unneeded_time,
        scale_down_unready_time=spec.scale_down_unready_time,
        scale_down_utilization_threshold=spec.scale_down_utilization_threshold,
        max_scale_down_parallelism=spec.max_scale_down_parallelism,
        max_drain_parallelism=spec.max_drain_parallelism,
        max_graceful_termination_sec=spec.max_graceful_termination // SECOND,
        node_delete_delay_after_taint=spec.node_delete_delay_after_taint,
        skip_nodes_with_local_storage=spec.skip_nodes_with_local_storage,
        skip_nodes_with_system_pods=spec.skip_nodes_with_system_pods,
    )
