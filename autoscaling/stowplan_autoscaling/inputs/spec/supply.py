"""spec.supply: who decides about nodes, and with which settings; the defaults are upstream's flags."""

from __future__ import annotations

from typing import Annotated, ClassVar, Final, Literal

from pydantic import model_validator

from stowplan_autoscaling.base.kernel import MINUTE

from .base import Choice, FromList, GrownPart, Part, option
from .values import Duration, PositiveDuration, Share, problem

_AUTOSCALER = "cluster-autoscaler, main, August 2026"
_KARPENTER = "Karpenter v1.15.0"

REGISTRATION_LIMIT: Final = 15 * MINUTE
"""Karpenter deletes a claim that has not registered by then (pkg/controllers/nodeclaim/lifecycle/liveness.go)."""

Expander = Literal["least-waste", "random", "most-pods", "least-nodes", "price", "priority"]


class ClusterAutoscalerSpec(GrownPart):
    """The Cluster Autoscaler: a loop that simulates filters on template nodes. Flags of the same names."""

    LATER: ClassVar[tuple[str, ...]] = ("termination_handler", "scale_down_delay_type_local", "flags")

    scan_interval: PositiveDuration = option("10s", "Time between scans (--scan-interval).", source=_AUTOSCALER)
    expander: Annotated[tuple[Expander, ...], FromList] = option(
        ("least-waste",),
        "How one of several pools is chosen (--expander).",
        source=_AUTOSCALER,
        min_length=1,
        max_length=6,
    )
    balance_similar_node_groups: bool = option(
        False, "Balance new nodes across similar pools (--balance-similar-node-groups).", source=_AUTOSCALER
    )
    max_nodes_total: int = option(
        0, "Maximum total number of nodes; 0: no limit (--max-nodes-total).", source=_AUTOSCALER, ge=0
    )
    new_pod_scale_up_delay: Duration = option(
        "0s", "Pods younger than this do not trigger a scale-up (--new-pod-scale-up-delay).", source=_AUTOSCALER
    )
    max_node_provision_time: PositiveDuration = option(
        "15m", "How long to wait for a node to be provisioned (--max-node-provision-time).", source=_AUTOSCALER
    )
    initial_node_group_backoff_duration: PositiveDuration = option(
        "5m",
        "Initial backoff of a pool after a failed scale-up (--initial-node-group-backoff-duration).",
        source=_AUTOSCALER,
    )
    max_node_group_backoff_duration: PositiveDuration = option(
        "30m", "Maximum backoff (--max-node-group-backoff-duration).", source=_AUTOSCALER
    )
    scale_down_enabled: bool = option(True, "Whether nodes are removed (--scale-down-enabled).", source=_AUTOSCALER)
    scale_down_delay_after_add: Duration = option(
        "10m", "How long scale-down pauses after a scale-up (--scale-down-delay-after-add).", source=_AUTOSCALER
    )
    scale_down_delay_after_delete: Duration = option(
        "0s",
        "How long scale-down pauses after a node is deleted (--scale-down-delay-after-delete).",
        source=_AUTOSCALER,
    )
    scale_down_delay_type_local: bool = option(
        False,
        "Apply these two delays to each pool separately, not to the whole cluster (--scale-down-delay-type-local).",
        source=_AUTOSCALER,
    )
    scale_down_unneeded_time: Duration = option(
        "10m", "How long a node must be unneeded (--scale-down-unneeded-time).", source=_AUTOSCALER
    )
    scale_down_unready_time: Duration = option(
        "20m", "How long a NotReady node must be unneeded (--scale-down-unready-time).", source=_AUTOSCALER
    )
    scale_down_utilization_threshold: Share = option(
        "0.5",
        "Utilization (requests over allocatable) up to which a node can be scaled down "
        "(--scale-down-utilization-threshold).",
        source=_AUTOSCALER,
    )
    max_scale_down_parallelism: int = option(
        10, "Maximum nodes removed in parallel (--max-scale-down-parallelism).", source=_AUTOSCALER, ge=1
    )
    max_drain_parallelism: int = option(
        1, "Maximum nodes drained in parallel (--max-drain-parallelism).", source=_AUTOSCALER, ge=1
    )
    max_graceful_termination: PositiveDuration = option(
        "10m", "Longest grace period of an evicted pod (--max-graceful-termination-sec).", source=_AUTOSCALER
    )
    node_delete_delay_after_taint: Duration = option(
        "5s", "From the taint to the removal (--node-delete-delay-after-taint).", source=_AUTOSCALER
    )
    skip_nodes_with_local_storage: bool = option(
        True, "Keep nodes whose pods have local storage (--skip-nodes-with-local-storage).", source=_AUTOSCALER
    )
    skip_nodes_with_system_pods: bool = option(
        True, "Keep nodes with pods of kube-system (--skip-nodes-with-system-pods).", source=_AUTOSCALER
    )
    flags: dict[str, str] = option(
        {},
        "Other flags by name, without the dashes, such as ignore-daemonsets-utilization: 'true'.",
        max_length=100,
    )

    termination_handler: bool = option(
        True,
        "Whether another component, such as AWS Node Termination Handler, cordons and drains spot instances on an "
        "interruption notice. The Cluster Autoscaler itself does not handle notices.",
        source="EKS managed node groups, which do that",
    )

    @model_validator(mode="after")
    def _check(self) -> ClusterAutoscalerSpec:
        """Upstream refuses to start with such lists."""
        for index, name in enumerate(self.expander):
            if name in self.expander[:index]:
                raise problem(f"expander: {name} occurs twice")
            if "random" in self.expander[:index]:
                raise problem(f"expander: {name} comes after random, which leaves one choice only")
        return self


class KarpenterSpec(GrownPart):
    """Karpenter. A setting that is left out comes from its Deployment, if that is among the objects."""

    LATER: ClassVar[tuple[str, ...]] = ("min_values_policy",)

    batch_idle_duration: PositiveDuration = option(
        "1s", "A batch closes after this long without a new pod (--batch-idle-duration).", source=_KARPENTER
    )
    batch_max_duration: PositiveDuration = option(
        "10s", "Longest time that a batch stays open (--batch-max-duration).", source=_KARPENTER
    )
    preference_policy: Literal["Respect", "Ignore"] = option(
        "Respect", "Whether pod scheduling preferences are respected (--preference-policy).", source=_KARPENTER
    )
    min_values_policy: Literal["Strict", "BestEffort"] = option(
        "Strict", "Whether a node is launched if minValues cannot be met (--min-values-policy).", source=_KARPENTER
    )
    spot_to_spot_consolidation: bool = option(False, "Feature gate SpotToSpotConsolidation.", source=_KARPENTER)


class NoSupply(Part):
    """Nodes stay as they are."""


class SupplySpec(Choice):
    """Who decides about nodes."""

    CHOICES = ("cluster_autoscaler", "karpenter", "none")

    cluster_autoscaler: ClusterAutoscalerSpec | None = option(None, "The Cluster Autoscaler.")
    karpenter: KarpenterSpec | None = option(None, "Karpenter.")
    none: NoSupply | None = option(None, "No node autoscaler: pools keep their initial nodes.")

    @property
    def registration_limit(self) -> int:
        """After how many nanoseconds a machine is given up that has not become a node."""
        autoscaler = self.cluster_autoscaler
        return REGISTRATION_LIMIT if autoscaler is None else autoscaler.max_node_provision_time
