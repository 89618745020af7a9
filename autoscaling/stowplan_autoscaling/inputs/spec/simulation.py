"""The kind Simulation: one cluster, what is asked of it, and for how long."""

from __future__ import annotations

from typing import Annotated, Any, Literal

from pydantic import model_validator

from stowplan_scheduler.versions import DEFAULT_VERSION, VERSION_PATTERN, KubernetesVersion

from .base import NAME_PATTERN, FromList, GrownPart, Labels, Part, needed, option, parts
from .candidates import Candidates, Goals, PricesSpec
from .change import ChangeSpec
from .cluster import ClusterSpec, SchedulerSpec, WorkloadsSpec
from .demand import Demand, Downstream
from .faults import DrillSpec, Faults, Objectives
from .group_edits import GroupEdits
from .metrics import MetricsSpec
from .node_pools import InstanceType, NodePool, ProviderSpec, StockOut
from .recording import RecordingSpec
from .run import LIVE_DURATION, RunSpec
from .settings import ControllersSpec, KubeletSpec
from .sizes import MOST_ENTRIES
from .supply import SupplySpec
from .timeline import TimelineSpec
from .values import Duration, PositiveDuration, PositiveNumber, Time, problem
from .volumes import VolumesSpec

API_VERSION = "stowplan.io/v1alpha1"
KIND = "Simulation"
MAX_SEED = 2**63 - 1


class Metadata(Part):
    """Name and labels."""

    name: str = needed("Name of the simulation.", pattern=NAME_PATTERN, max_length=253)
    labels: Labels = option({}, "Labels; ignored by the simulation.", max_length=64)
    annotations: dict[str, str] = option({}, "Annotations; ignored by the simulation.", max_length=256)


class Sampling(GrownPart):
    """How often the series of the results have a row."""

    LATER = ("full_period",)

    period: PositiveDuration = option("15s", "Time between samples.")
    full_period: Duration = option(
        "0s",
        "Time between samples at which every workload and every usage demand gets a row. At the others, they get one "
        "only if pods have changed, are throttled or lose work. 0s: every sample is full.",
    )


class Bounds(Part):
    """Where a run that does not end by itself is stopped."""

    events_per_instant: int = option(
        20_000_000, "Maximum number of events within one millisecond of simulated time.", ge=1, le=10**12
    )
    pods: int = option(1_000_000, "Maximum number of pods at any time.", ge=1, le=10_000_000)


class SimulationSpec(GrownPart):
    """What is simulated."""

    LATER = (
        "timeline",
        "drill",
        "recording",
        "volumes",
        "run",
        "ttl_seconds_after_finished",
        "load_factors",
        "group_edits",
        "kubernetes_version",
        "change",
    )

    duration: PositiveDuration = needed("Length of the run in simulated time. With run.live, the default is 24h.")
    seed: int = option(
        0,
        "Random seed. The same seed gives byte-identical results.",
        ge=0,
        le=MAX_SEED,
    )
    start: Time = option(
        "2026-01-05T00:00:00Z",
        "Simulated time at the start, for CronJobs and times of day. The default is a Monday.",
    )
    settle: Duration = option(
        "0s",
        "Warm-up period before the start, in which workloads come up without demand and nothing is recorded. Pods "
        "get nodes, but no autoscaler rescales a workload or removes a node. 0s: the run begins with their creation.",
    )
    kubernetes_version: str | None = option(
        None,
        'The Kubernetes release whose scheduler, HPA and controllers are simulated, in quotes, such as "1.38". '
        f"`stowplan plan` and run.live take it from the cluster. Absent: {DEFAULT_VERSION}.",
        pattern=VERSION_PATTERN,
        max_length=63,
    )
    cluster: ClusterSpec = option(
        {}, "Nodes and other objects that exist at the start. Optional if all nodes come from pools."
    )
    instance_types: Annotated[tuple[InstanceType, ...], FromList] = parts(
        "Instance types that node pools can use.", max_length=2000
    )
    instance_types_file: str = option(
        "",
        "A catalog of instance types, relative to this file, or a pattern that matches several: CSV, or the JSON of "
        "aws, gcloud, az, ec2instances.info or Karpenter's kwok provider.",
        max_length=4096,
    )
    node_pools: Annotated[tuple[NodePool, ...], FromList] = parts(
        "Autoscaled node pools, managed by the node autoscaler in spec.supply.", max_length=256
    )
    group_edits: GroupEdits | None = option(
        None, "Changes to the snapshot's node groups and Cluster Autoscaler, as `stowplan plan --set` writes them."
    )
    supply: SupplySpec = option(
        {"none": {}}, "The node autoscaler. Absent: Karpenter if the objects include a Karpenter NodePool."
    )
    provider: ProviderSpec = option(
        {}, "The cloud provider: launch times, billing, spot interruptions and capacity shortages."
    )
    scheduler_profiles: SchedulerSpec = option({}, "Scheduler profiles. Without any: kube-scheduler's default profile.")
    workloads: WorkloadsSpec = option({}, "Workloads and their autoscalers.")
    demand: Annotated[tuple[Demand, ...], FromList] = parts("Load on the workloads.", max_length=MOST_ENTRIES)
    load_factors: dict[str, PositiveNumber] = option(
        {},
        'Multipliers of the load for the whole run, by workload, as in {"Deployment shop/web": 2}. They multiply '
        "what a traffic fault does.",
        max_length=100_000,
    )
    downstreams: Annotated[tuple[Downstream, ...], FromList] = parts(
        "Dependencies that limit throughput: databases, rate-limited APIs and partitioned topics.", max_length=256
    )
    metrics: MetricsSpec = option({}, "The metrics pipeline, from kubelet to the HPA.")
    kubelet: KubeletSpec = option({}, "Image pulls and pod startup.")
    volumes: VolumesSpec = option({}, "Persistent volumes: how long they take, and how many a node can attach.")
    controllers: ControllersSpec = option({}, "Settings of the controllers.")
    faults: Faults = parts("Faults to inject.", max_length=1000)
    drill: DrillSpec | None = option(None, "Observes how the cluster recovers from the faults.")
    slo: Objectives = parts("Service level objectives.", max_length=1000)
    prices: PricesSpec = option({}, "Prices of nodes.")
    change: ChangeSpec | None = option(
        None, "A change to judge, as `stowplan plan` does. It excludes candidates, and implies run: {}."
    )
    candidates: Candidates = parts("Variants that `stowplan compare` runs and compares.", max_length=100)
    baseline: str = option("", "Candidate that the others are compared with. Empty: the first one.", max_length=63)
    seeds: int = option(5, "Runs of each candidate, with spec.seed, spec.seed + 1 and so on.", ge=1, le=1000)
    goals: Goals = parts(
        "Metrics that candidates are judged by, most important first. Empty: cost, work not served, downtime, latency "
        "and SLOs, and the wait for capacity.",
        max_length=50,
    )
    timeline: TimelineSpec | None = option(None, "Recorded changes to the cluster, which every candidate replays.")
    recording: RecordingSpec | None = option(None, "What the real cluster did in this time, for the backtest.")
    sampling: Sampling = option({}, "Sampling of the result time series.")
    bounds: Bounds = option({}, "Limits that stop a runaway simulation.")
    run: RunSpec | None = option(
        None,
        "Has the operator run it, once for each generation; {} takes the defaults. Absent: without a change, "
        "the operator only checks it. The command line ignores it.",
    )
    ttl_seconds_after_finished: int | None = option(
        None,
        "The operator deletes it so long after its run, unless a gate names it. Absent: never.",
        ge=0,
        le=2**31 - 1,
    )

    @model_validator(mode="before")
    @classmethod
    def _default_duration(cls, value: Any) -> Any:
        run = value.get("run") if isinstance(value, dict) else None
        is_live = isinstance(run, dict) and run.get("live") is not None
        return {"duration": LIVE_DURATION, **value} if is_live else value

    @model_validator(mode="after")
    def _check_tune(self) -> SimulationSpec:
        run = self.run
        if run is None or run.tune is None:
            return self
        if run.live is None or run.drills or run.gate_only or self.change is not None or self.candidates:
            raise problem("run.tune: needs run.live, and excludes change, candidates, run.drills and run.gateOnly")
        if 0 < run.tune.lookback_seconds * 10**9 < self.duration:
            raise problem("run.tune.lookback: must not be shorter than spec.duration, which is 24h unless it is set")
        return self

    @model_validator(mode="after")
    def _check_change(self) -> SimulationSpec:
        if self.change is not None and self.candidates:
            raise problem("change: excludes candidates")
        if self.change is not None and self.run is not None and self.run.gate_only:
            raise problem("change: excludes run.gateOnly")
        return self

    @property
    def lost_zones(self) -> tuple[StockOut, ...]:
        """The faults of zones as the provider has them: no machine can be had there meanwhile."""
        return tuple(
            StockOut.model_construct(at=fault.at, duration=fault.duration, zone=fault.zone_lost.zone)
            for fault in self.faults
            if fault.zone_lost is not None
        )

    @property
    def stock_outs(self) -> tuple[StockOut, ...]:
        """The stock-outs that the faults cause, in lost zones and of lost spot capacity."""
        spot = (fault for fault in self.faults if fault.spot_lost is not None)
        return (
            *self.lost_zones,
            *(StockOut.model_construct(at=each.at, duration=each.duration, capacity_type="spot") for each in spot),
        )

    @property
    def has_manifests_alone(self) -> bool:
        """Return whether `plan` wrote this for workloads and pools without a cluster."""
        return self.recording is not None and self.recording.manifests_alone

    @property
    def assumed_load(self) -> tuple[str, ...]:
        """Return the workloads whose demand is assumed, and so is no evidence of their usage."""
        return self.recording.assumed_load if self.recording else ()

    @property
    def kubernetes(self) -> KubernetesVersion:
        """Return the release that is simulated."""
        return KubernetesVersion.parse(self.kubernetes_version) if self.kubernetes_version else DEFAULT_VERSION


class Simulation(Part):
    """One cluster in virtual time: what happens to these workloads on these nodes under this demand."""

    api_version: Literal["stowplan.io/v1alpha1"] = needed("stowplan.io/v1alpha1.")
    kind: Literal["Simulation"] = needed("Simulation.")
    metadata: Metadata = needed("Name and labels.")
    spec: SimulationSpec = needed("What is simulated.")
