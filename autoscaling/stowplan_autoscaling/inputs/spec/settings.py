"""spec.kubelet and spec.controllers: settings of Kubernetes' own parts, with upstream's defaults."""

from __future__ import annotations

from typing import Annotated, Any, ClassVar

from .base import FromList, GrownPart, ObjectRef, Part, needed, option, parts
from .sizes import MOST_ENTRIES
from .values import Bytes, Duration, Number, PositiveDuration, PositiveNumber, Share, Spread

_KUBELET = "kubelet v1.37.2"
_MANAGER = "kube-controller-manager v1.37.2"


def _flag(default: Any, name: str, description: str, **limits: Any) -> Any:
    return option(default, f"{description} (--{name}).", source=_MANAGER, **limits)


# ---- kubelet -------------------------------------------------------------------------------------------------------


class Image(GrownPart):
    """The size of an image."""

    LATER: ClassVar[tuple[str, ...]] = ("cached",)

    name: str = needed("Name as in containers[].image.", min_length=1, max_length=512)
    size: Bytes = needed("Size to pull, in bytes.")
    missing: bool = option(False, "Pulls fail, as if the image did not exist or access were denied.")
    cached: bool = option(False, "The nodes with which the run begins already have it.")


class StartUp(Part):
    """How long the application in a workload's pods takes to start and to stop."""

    target: ObjectRef = needed("The workload.")
    median: Duration = needed("Median time from container start until the application responds.")
    sigma: Spread = option(0, "Standard deviation of its logarithm; 0: always the same.")
    stop: Duration = option("0s", "Time from SIGTERM to exit, capped by the grace period.")


class KubeletSpec(Part):
    """How a bound pod becomes ready. One draw of each delay per pod, from a stream of its own."""

    images: Annotated[tuple[Image, ...], FromList] = parts(
        "Sizes of images. A node keeps what it has pulled.", max_length=MOST_ENTRIES
    )
    default_image_size: Bytes = option("0", "Size of unlisted images; 0: they are already on every node.")
    pull_rate: PositiveNumber = option(
        "30M",
        "Bytes per second of one pull, unpacking included.",
        source="measured pulls: 736 MB in 97 to 185 s, 1.13 GB in 29 to 41 s",
    )
    pull_sigma: Spread = option(
        "0.6", "Standard deviation of the logarithm of a pull's time.", source="the spread of the same pulls"
    )
    serialize_image_pulls: bool = option(
        True, "A node pulls one image at a time (serializeImagePulls).", source=_KUBELET
    )
    max_parallel_image_pulls: int = option(
        0,
        "Maximum parallel pulls per node if pulls are not serialized (maxParallelImagePulls); 0: no limit.",
        source=_KUBELET,
        ge=0,
    )
    registry_pull_qps: Number = option(
        5,
        "Maximum pulls per second per node (registryPullQPS); 0: no limit.",
        source=_KUBELET,
        alias="registryPullQPS",
    )
    registry_burst: int = option(10, "Maximum burst of pulls (registryBurst).", source=_KUBELET, ge=1)
    sandbox_min: Duration = option(
        "500ms", "Minimum time to set up a pod's sandbox and network.", source="reported start-ups: 0.5 to 2 s"
    )
    sandbox_max: Duration = option(
        "2s", "Maximum time for that setup; times are uniformly distributed.", source="reported start-ups: 0.5 to 2 s"
    )
    container_start: Duration = option("0s", "Time from the image being available until the container runs.")
    pleg_relist: PositiveDuration = option("1s", "Interval at which kubelet polls container states.", source=_KUBELET)
    startups: Annotated[tuple[StartUp, ...], FromList] = parts(
        "Applications that take time to start. All others respond immediately.", max_length=MOST_ENTRIES
    )


# ---- controllers ---------------------------------------------------------------------------------------------------


class HpaSettings(Part):
    """The HorizontalPodAutoscaler controller."""

    sync_period: PositiveDuration = _flag(
        "15s", "horizontal-pod-autoscaler-sync-period", "Time between syncs of an HPA"
    )
    tolerance: Number = _flag(
        "0.1",
        "horizontal-pod-autoscaler-tolerance",
        "Relative deviation from the target within which the HPA does not scale",
    )
    initial_readiness_delay: Duration = _flag(
        "30s",
        "horizontal-pod-autoscaler-initial-readiness-delay",
        "Period after pod start in which readiness changes count as initial readiness",
    )
    cpu_initialization_period: Duration = _flag(
        "5m",
        "horizontal-pod-autoscaler-cpu-initialization-period",
        "Period after pod start in which CPU samples may be ignored",
    )
    downscale_stabilization: Duration = _flag(
        "5m",
        "horizontal-pod-autoscaler-downscale-stabilization",
        "Stabilization window for scaling down",
    )
    concurrent_syncs: int = option(5, "Workers (--concurrent-horizontal-pod-autoscaler-syncs).", source=_MANAGER, ge=1)


class NodeLifecycle(Part):
    """The node lifecycle controller and taint eviction."""

    monitor_period: PositiveDuration = _flag("5s", "node-monitor-period", "Time between node health checks")
    monitor_grace_period: PositiveDuration = _flag(
        "50s", "node-monitor-grace-period", "How long a node may be unresponsive before it is marked unreachable"
    )
    startup_grace_period: PositiveDuration = _flag(
        "1m", "node-startup-grace-period", "The same grace period for a node that has never reported"
    )
    eviction_rate: Number = _flag("0.1", "node-eviction-rate", "Nodes per second whose pods are evicted")
    secondary_eviction_rate: Number = _flag(
        "0.01", "secondary-node-eviction-rate", "The eviction rate in an unhealthy zone"
    )
    unhealthy_zone_threshold: Share = _flag(
        "0.55", "unhealthy-zone-threshold", "Share of NotReady nodes at which a zone is unhealthy"
    )
    large_cluster_threshold: int = option(
        50,
        "Evictions stop in an unhealthy zone with at most this many nodes (--large-cluster-size-threshold).",
        source=_MANAGER,
        ge=0,
    )


class PodGarbage(Part):
    """The pod garbage collector."""

    quarantine: Duration = option("40s", "Time that a node must be gone before its pods are removed.", source=_MANAGER)
    terminated_pod_threshold: int = option(
        12_500, "Finished pods that are kept (--terminated-pod-gc-threshold).", source=_MANAGER, ge=0
    )


class SchedulerTiming(GrownPart):
    """How long the scheduler takes; what it decides is in spec.schedulerProfiles."""

    LATER = ("extender_call",)

    attempt: Duration = option(
        "1ms",
        "Simulated time per scheduling attempt.",
        source="kube-scheduler v1.37.2, which places about 900 pods a second of one core",
    )
    extender_call: Duration = option(
        "5ms", "Simulated time per extender call. A call that exceeds its httpTimeout fails."
    )


class ControllersSpec(Part):
    """The controllers of kube-controller-manager, and the scheduler's pace."""

    client_qps: PositiveNumber = _flag(
        20, "kube-api-qps", "Requests per second of each controller's client", alias="clientQPS"
    )
    client_burst: int = option(
        30, "Request burst of each controller's client (--kube-api-burst).", source=_MANAGER, ge=1
    )
    watch_latency: Duration = option("0s", "Delay from a write until watchers see it.")
    hpa: HpaSettings = option({}, "The HPA controller.")
    node_lifecycle: NodeLifecycle = option({}, "Lost nodes.")
    pod_garbage: PodGarbage = option({}, "Garbage collection of orphaned and finished pods.")
    scheduler: SchedulerTiming = option({}, "Scheduler timing.")
