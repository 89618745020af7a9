"""This module turns the Simulation spec into the settings of kubelets, controllers, demand models and metrics."""

from __future__ import annotations

from collections.abc import Iterable, Mapping
from typing import Literal

from stowplan_autoscaling.cluster.controllers.node_lifecycle.zones import EvictionRates
from stowplan_autoscaling.cluster.kubelet.config import ImageCatalog, KubeletConfig
from stowplan_autoscaling.cluster.kubelet.delays import Delay, fixed, log_normal, uniform
from stowplan_autoscaling.demand.hpa.controller import HPAFlags
from stowplan_autoscaling.demand.load.ceilings import ApiQuota, Ceiling, Connections, Partitions
from stowplan_autoscaling.demand.load.pods import Startup
from stowplan_autoscaling.demand.load.service import ServiceModel
from stowplan_autoscaling.demand.load.worker import WorkerModel
from stowplan_autoscaling.demand.metrics.adapter import AdapterConfig
from stowplan_autoscaling.demand.metrics.faults import Outage, ScrapeFaults
from stowplan_autoscaling.demand.metrics.housekeeping import Housekeeping
from stowplan_autoscaling.demand.metrics.metrics_server import MetricsServerConfig
from stowplan_autoscaling.demand.metrics.prometheus import PrometheusConfig
from stowplan_autoscaling.inputs.spec.demand import Downstream, PodCosts, WebService, WorkerService
from stowplan_autoscaling.inputs.spec.metrics import ChanceFaults, MetricsSpec
from stowplan_autoscaling.inputs.spec.settings import ControllersSpec, KubeletSpec, StartUp
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_scheduler.versions import DEFAULT_VERSION, KubernetesVersion

_NANO = 10**9
_HOUR = 3600
_EFFECTS: Mapping[str, Literal["error", "empty", "pods"]] = {"Error": "error", "Empty": "empty", "Pods": "pods"}


def _seconds(nanos: int) -> float:
    return nanos / _NANO


# ---- kubelets ------------------------------------------------------------------------------------------------------


def kubelet_config(spec: SimulationSpec) -> KubeletConfig:
    """Return the configuration that all kubelets share."""
    kubelet = spec.kubelet
    return KubeletConfig(
        watch_latency=_seconds(spec.controllers.watch_latency),
        sandbox=uniform(_seconds(kubelet.sandbox_min), _seconds(kubelet.sandbox_max)),
        container_start=fixed(_seconds(kubelet.container_start)),
        pull_rate=kubelet.pull_rate,
        pull_spread=log_normal(1.0, kubelet.pull_sigma),
        serialize_image_pulls=kubelet.serialize_image_pulls,
        max_parallel_image_pulls=kubelet.max_parallel_image_pulls,
        registry_pull_qps=kubelet.registry_pull_qps,
        registry_burst=kubelet.registry_burst,
        pleg_relist=_seconds(kubelet.pleg_relist),
    )


def image_catalog(kubelet: KubeletSpec) -> ImageCatalog:
    """Return the images that the registry holds."""
    return ImageCatalog(
        sizes={image.name: image.size for image in kubelet.images},
        default_size=kubelet.default_image_size,
        failing=frozenset(image.name for image in kubelet.images if image.missing),
        cached=tuple(image.name for image in kubelet.images if image.cached),
    )


def start_delay(startup: StartUp | None) -> Delay:
    """Return the distribution of the time that an application takes until it answers."""
    return fixed(0.0) if startup is None else log_normal(_seconds(startup.median), startup.sigma)


# ---- controllers ---------------------------------------------------------------------------------------------------


def hpa_flags(controllers: ControllersSpec, kubernetes: KubernetesVersion = DEFAULT_VERSION) -> HPAFlags:
    """Return the flags of the HPA controller.

    No flag sets the duration of a sync: it waits for a worker and for the client's rate limit, and otherwise takes no
    time (docs/contributing/architecture/cosim.md, "When control loops run").
    """
    hpa = controllers.hpa
    return HPAFlags(
        sync_period=hpa.sync_period,
        tolerance=hpa.tolerance,
        downscale_stabilization=hpa.downscale_stabilization,
        cpu_initialization_period=hpa.cpu_initialization_period,
        initial_readiness_delay=hpa.initial_readiness_delay,
        kubernetes=kubernetes,
    )


def eviction_rates(controllers: ControllersSpec) -> EvictionRates:
    """Return the rates at which pods are evicted from NotReady nodes."""
    nodes = controllers.node_lifecycle
    return EvictionRates(
        normal=nodes.eviction_rate,
        secondary=nodes.secondary_eviction_rate,
        large_cluster=nodes.large_cluster_threshold,
        unhealthy=nodes.unhealthy_zone_threshold,
    )


# ---- demand --------------------------------------------------------------------------------------------------------


def service_model(web: WebService, startup: StartUp | None) -> ServiceModel:
    """Return the cost model of a web service. The target's `startup` says how long start-up usage lasts."""
    return ServiceModel(
        cpu_per_request=web.cpu_per_request,
        wait_per_request=_seconds(web.wait_per_request),
        memory_per_request=web.memory_per_request,
        threads=web.threads,
        waiting=web.waiting,
        timeout=_seconds(web.timeout),
        idle_cpu=web.idle_cpu,
        memory=web.memory,
        memory_growth=web.memory_growth_per_hour / _HOUR,
        startup=_startup(web, startup),
        warmup=_seconds(web.warmup.duration),
        warmup_factor=web.warmup.factor,
    )


def worker_model(worker: WorkerService, startup: StartUp | None) -> WorkerModel:
    """Return the cost model of a queue worker."""
    return WorkerModel(
        cpu_per_message=worker.cpu_per_message,
        wait_per_message=_seconds(worker.wait_per_message),
        memory_per_message=worker.memory_per_message,
        concurrency=worker.concurrency,
        prefetch=worker.prefetch,
        idle_cpu=worker.idle_cpu,
        memory=worker.memory,
        memory_growth=worker.memory_growth_per_hour / _HOUR,
        startup=_startup(worker, startup),
        warmup=_seconds(worker.warmup.duration),
        warmup_factor=worker.warmup.factor,
    )


def _startup(costs: PodCosts, startup: StartUp | None) -> Startup:
    seconds = 0.0 if startup is None else _seconds(startup.median)
    return Startup(seconds=seconds, cpu=costs.startup.cpu, memory=costs.startup.memory)


def ceilings(downstreams: Iterable[Downstream], names: Iterable[str]) -> tuple[Ceiling, ...]:
    """Return the ceilings of the downstreams that a service names, in the service's order."""
    known = {downstream.name: downstream for downstream in downstreams}
    return tuple(_ceiling(known[name]) for name in names)


def _ceiling(downstream: Downstream) -> Ceiling:
    if downstream.connections is not None:
        pool = downstream.connections
        return Connections(name=downstream.name, pool=pool.pool, per_pod=pool.per_pod, held=_seconds(pool.held))
    if downstream.quota is not None:
        quota = downstream.quota
        return ApiQuota(name=downstream.name, rate_limit=quota.limit / _seconds(quota.per), calls=quota.calls)
    if downstream.partitions is not None:
        return Partitions(name=downstream.name, partitions=downstream.partitions.count)
    raise ValueError(f"{downstream.name}: nothing is set")


# ---- metrics -------------------------------------------------------------------------------------------------------


def metrics_server_config(metrics: MetricsSpec, start: int) -> MetricsServerConfig:
    """Return the configuration of metrics-server. `start` is the start of the run, in nanoseconds since 1970."""
    server = metrics.server
    return MetricsServerConfig(
        resolution=server.resolution,
        request_timeout=server.request_timeout,
        phase=server.phase,
        housekeeping=Housekeeping(interval=metrics.housekeeping.interval, jitter=metrics.housekeeping.jitter),
        faults=_scrape_faults(server.chance),
        outages=_outages(metrics, "Resource", start),
    )


def prometheus_config(metrics: MetricsSpec) -> PrometheusConfig:
    """Return the Prometheus configuration. Retention covers the longest window, the lookback and the adapter."""
    prometheus, adapter = metrics.prometheus, metrics.adapter
    longest = max((metrics.window_of(source) or 0 for source in metrics.sources), default=0)
    return PrometheusConfig(
        interval=prometheus.scrape_interval,
        lookback=prometheus.lookback,
        retention=2 * max(longest, prometheus.lookback, adapter.max_age or adapter.relist_interval),
        faults=_scrape_faults(prometheus.chance),
    )


def adapter_config(metrics: MetricsSpec, start: int) -> AdapterConfig:
    """Return the configuration of prometheus-adapter."""
    adapter = metrics.adapter
    return AdapterConfig(
        relist_interval=adapter.relist_interval, max_age=adapter.max_age, outages=_outages(metrics, "Custom", start)
    )


def _scrape_faults(chance: ChanceFaults) -> ScrapeFaults:
    return ScrapeFaults(missing=chance.missing, late=chance.late, late_by=chance.late_by)


def _outages(metrics: MetricsSpec, api: str, start: int) -> tuple[Outage, ...]:
    return tuple(
        Outage(
            start=start + outage.at,
            end=start + outage.at + outage.duration,
            kind=_EFFECTS[outage.effect],
            pods=frozenset(outage.pods),
        )
        for outage in metrics.outages
        if outage.api == api
    )
