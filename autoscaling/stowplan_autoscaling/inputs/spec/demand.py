"""spec.demand: what is asked of the workloads over time, and what a unit of it costs."""

from __future__ import annotations

from typing import Annotated, ClassVar, Literal

from .base import (
    NAME_PATTERN,
    Choice,
    FreeForm,
    FromList,
    GrownPart,
    Labels,
    Names,
    ObjectRef,
    Part,
    needed,
    option,
    parts,
)
from .values import Bytes, Duration, Number, PositiveDuration, PositiveNumber, Share, Spread

_LOCAL = "Times count from the start of the run."
MOST_SPIKES = 300

# ---- series --------------------------------------------------------------------------------------------------------


class Constant(Part):
    """The same all the time."""

    value: Number = needed("The rate.")


class Point(Part):
    """A value from a moment on."""

    at: Duration = needed(f"When. {_LOCAL}")
    value: Number = needed("The rate from then on.")


class Steps(Part):
    """A value until the next one. The first value also holds before its time."""

    points: Annotated[tuple[Point, ...], FromList] = needed("Ascending in time.", min_length=1, max_length=100_000)
    interpolate: bool = option(False, "Interpolate linearly between values instead of stepping.")


class Ramp(Part):
    """From one value to another in a straight line, constant before and after."""

    start: Number = needed("The rate before the ramp.")
    end: Number = needed("The rate after the ramp.")
    at: Duration = option("0s", f"When it begins to change. {_LOCAL}")
    over: PositiveDuration = needed("Duration of the ramp.")


class Diurnal(Part):
    """A day that repeats: a cosine between its lowest and its highest value, with noise."""

    low: Number = needed("The lowest rate of the day, without noise.")
    high: Number = needed("The highest rate of the day, without noise.")
    peak: Duration = option("14h", "Time of day of the peak, in simulated UTC time.")
    period: PositiveDuration = option("24h", "Length of one cycle.")
    noise: Share = option(
        0, "Standard deviation of the noise as a share of the value: each noiseStep has its own factor, never below 0."
    )
    noise_step: PositiveDuration = option("1m", "How long each noise factor lasts.")


class CsvSeries(GrownPart):
    """A recorded series: a CSV file with a time and a value, or a saved answer of Prometheus' query_range.

    A file with the columns ContextTokens and GeneratedTokens has one row per request instead, which become rates.
    """

    LATER = ("decimal_mark",)

    file: str = needed("The file, relative to this file; plain or gzip.", min_length=1, max_length=4096)
    value_column: str = option(
        "",
        "The column of the value; in Prometheus JSON, a label of the series. Empty: value, or the only numeric one.",
        max_length=253,
    )
    decimal_mark: Literal["Auto", "Point", "Comma"] = option(
        "Auto", "The decimal mark in the file. Needed only if no number shows it, as with 1,234."
    )
    percent_of: PositiveNumber | None = option(
        None, "Treat values as percentages of this rate. Absent: the values are the rate."
    )
    interpolate: bool = option(False, "Interpolate linearly between values instead of holding each one.")
    begin: Duration = option("0s", "Time to skip at the beginning of the series.")
    length: PositiveDuration | None = option(None, "Length of the series to use. Absent: all of it.")
    stretch: PositiveNumber = option(1, "Time stretch factor: 2 replays the series at half speed.")
    repeat: bool = option(False, "Start over at the end. Otherwise the last value holds.")
    equal: Literal["Last", "Add"] = option(
        "Last",
        "For values with the same timestamp: keep the last, or add them up. Add also sums multiple series, such as "
        "one per pod.",
    )
    gaps: Literal["Refuse", "Hold"] = option(
        "Refuse", "How to handle a gap longer than three typical steps: fail, or hold the previous value."
    )
    bin: PositiveDuration = option("1s", "Bin width for files with one row per request.")
    context_cost: Number = option(0, "Cost of one context token. If both token costs are 0, requests are counted.")
    generated_cost: Number = option(0, "Cost of one generated token.")


class Spike(Part):
    """For a while, more than the series says."""

    at: Duration = needed(f"When it begins. {_LOCAL}")
    duration: PositiveDuration = needed("How long it lasts, rise and fall included.")
    rise: Duration = option("0s", "How long it takes to rise, and to fall again.")
    height: Number = needed("How much it adds, in the unit of the series.")


class Series(Choice):
    """A rate over time: exactly one of the shapes, then scaled, then with spikes."""

    CHOICES = ("constant", "steps", "ramp", "diurnal", "csv")

    constant: Constant | None = option(None, "A constant rate.")
    steps: Steps | None = option(None, "A rate that changes at given times.")
    ramp: Ramp | None = option(None, "A ramp from one rate to another.")
    diurnal: Diurnal | None = option(None, "A repeating daily cycle.")
    csv: CsvSeries | None = option(None, "A recorded series from a file.")
    per: PositiveDuration = option("1s", "The time unit of the rate: 1s for requests per second.")
    scale: Number = option(1, "Multiplies all values.")
    spikes: Annotated[tuple[Spike, ...], FromList] = parts("Temporary bursts on top of the series.", max_length=256)


# ---- services ------------------------------------------------------------------------------------------------------


class StartUpUse(Part):
    """What a container uses until its application answers; spec.kubelet.startups says how long that takes."""

    cpu: Number = option(0, "Cores.")
    memory: Bytes = option(0, "Bytes in addition to `memory`.")


class Warmup(Part):
    """What a new pod's work costs more."""

    duration: Duration = option("0s", "Duration after the pod becomes ready; the factor falls linearly to 1.")
    factor: PositiveNumber = option(1, "Initial cost multiplier, at least 1.")


class Sidecar(Part):
    """What another container of the pod uses. These figures are parts of the pod's, not additions to them."""

    name: str = needed("The container.", min_length=1, max_length=63)
    share: Share = option(0, "Its share of the CPU that the load costs.")
    idle_cpu: Number = option(0, "Its part of the pod's idleCPU, in cores.", alias="idleCPU")
    memory: Bytes = option(0, "Its part of the pod's memory.")


class PodCosts(GrownPart):
    """What a pod uses whatever it does."""

    LATER: ClassVar[tuple[str, ...]] = ("container", "sidecars")

    idle_cpu: Number = option(0, "CPU usage of an idle pod, in cores.", alias="idleCPU")
    memory: Bytes = option(0, "Working set of an idle pod.")
    memory_growth_per_hour: Bytes = option(0, "Memory growth, such as from a leak or a cache.")
    startup: StartUpUse = option({}, "Resource usage during startup.")
    warmup: Warmup = option({}, "Extra cost of work while a new pod warms up.")
    downstreams: Names = parts("Names of spec.downstreams that the work needs.", max_length=16)
    container: str = option(
        "",
        "The main container, which gets all usage not assigned to `sidecars`, within its own limits. Empty: the one "
        "in the annotation kubectl.kubernetes.io/default-container, or the first that is not a service mesh proxy.",
        max_length=63,
    )
    sidecars: Annotated[tuple[Sidecar, ...], FromList] = parts("What other containers use.", max_length=32)


class WebService(PodCosts):
    """Requests that a client waits for. They are spread evenly over the ready pods, whatever each can do."""

    cpu_per_request: PositiveNumber = needed('CPU time per request, in core-seconds: "12m" is 12 ms of one core.')
    wait_per_request: Duration = option("0s", "Time per request spent waiting, such as for I/O, without using CPU.")
    memory_per_request: Bytes = option(0, "Memory per request in flight, in bytes.")
    threads: int | None = option(None, "Maximum concurrent requests per pod. Absent: no limit.", ge=1)
    waiting: int | None = option(
        None, "Maximum queued requests per pod; more are dropped. Absent: limited only by the timeout.", ge=0
    )
    timeout: PositiveDuration = option(
        "60s", "A request that would wait longer is dropped.", source="proxy_read_timeout of nginx and ingress-nginx"
    )


class QueueMetric(GrownPart):
    """A metric under which the target's autoscaler reads the backlog. Other queues may have one of the same name."""

    LATER = ("has_http_host",)

    name: str = needed(
        "Metric name as used in the target's HPA; for a KEDA trigger, a name such as s0-kafka-orders.",
        min_length=1,
        max_length=253,
    )
    labels: Labels = option({}, "The matchLabels of the HPA's metric selector.", max_length=64)
    counts_in_flight: bool = option(
        True, "Messages in flight count. RabbitMQ, Kafka, SQS and Azure queue triggers follow their own settings."
    )
    has_http_host: bool = option(
        False, "A RabbitMQ trigger that states neither its protocol nor its host asks the management API, not AMQP."
    )
    delay: Duration = option(
        "0s", "Age of the value when it is read. Those four triggers ask the broker, and have none."
    )


class WorkerService(PodCosts):
    """Messages that wait in one queue until a pod fetches them."""

    LATER = (*PodCosts.LATER, "metrics", "may_be_faster", "prefetch")

    cpu_per_message: Number = option(0, 'CPU time per message, in core-seconds: "1500m" is 1.5 s of one core.')
    wait_per_message: Duration = option(
        "0s", "Time per message spent waiting, without using CPU. The total time per message must be above zero."
    )
    memory_per_message: Bytes = option(0, "Memory per message in flight, in bytes.")
    concurrency: int = option(1, "Messages that a pod works on at once.", ge=1)
    prefetch: int = option(
        0, "Messages that a pod fetches ahead, with those that it works on. They wait, but count as in flight.", ge=0
    )
    initial_backlog: int = option(0, "Backlog at the start, in messages.", ge=0)
    metrics: Annotated[tuple[QueueMetric, ...], FromList] = parts(
        "Metrics of the backlog for the target's autoscaler; they override spec.metrics.sources.", max_length=32
    )
    may_be_faster: bool = option(
        False, "The times per message are only upper bounds, so a change that moves the wait is not evaluated."
    )

    @property
    def busy_cores(self) -> float:
        """The cores that a pod uses for messages while it has no time to spare."""
        return self.concurrency * self.cpu_per_message / (self.cpu_per_message + self.wait_per_message / 1e9)


class RecordedMetric(Part):
    """A custom or external metric as it was recorded. It does not react to the replicas."""

    name: str = needed(
        "Metric name as used in the target's HPA; for a KEDA trigger, a name such as s0-kafka-orders.",
        min_length=1,
        max_length=253,
    )
    series: Series = needed("Its total for the workload; a Pods metric is divided among the ready pods.")


class ContainerBursts(GrownPart):
    """How unevenly one container uses CPU. A limit throttles a burst that needs more than its quota for 100 ms."""

    LATER = ("always_active",)

    container: str = needed("The container.", min_length=1, max_length=63)
    size: Number = option(0, 'Mean CPU time of a burst, in core-seconds: "30m" is 30 ms. 0: not known.')
    spread: Spread = option("0.5", "Standard deviation of the size, as a multiple of its mean.")
    threads: PositiveNumber = option(1, "Cores that one burst uses at once.")
    smallest: Number | None = option(None, "The mean size that is certain, on which harm is judged. Absent: `size`.")
    largest: Number = option(0, "The largest mean size that the history does not rule out, if above `size`.")
    always_active: bool = option(False, "It also runs between its bursts, so every CFS period counts as active.")


class MemorySpike(Part):
    """Memory that a container needed for too short a time to be sampled."""

    at: Duration = needed(f"When. {_LOCAL}")
    memory: Bytes = needed("What the container needed at least. A lower limit kills it.")


class WorstContainer(GrownPart):
    """The memory of one container in the pod in which it is largest."""

    LATER = ("page_cache", "high_water_mark", "spikes", "still_grows")

    name: str = needed("The container.", min_length=1, max_length=63)
    peak_memory: Bytes = needed("Its largest working set in any one pod.")
    memory_series: Series | None = option(
        None,
        "Its largest working set over time, in bytes; for the main container, without what `memoryPerCore` adds. "
        "Absent: peakMemory at all times.",
    )
    page_cache: Bytes = option(0, "The part of the working set that the kernel reclaims before it kills.")
    high_water_mark: Bytes = option(0, "The kernel's record of its highest usage, with all page cache. 0: not known.")
    spikes: Annotated[tuple[MemorySpike, ...], FromList] = parts("Peaks between samples.", max_length=MOST_SPIKES)
    still_grows: bool = option(False, "It was growing when the history ended, so no lower limit is known to be safe.")

    @property
    def needed_memory(self) -> int:
        """Return the lowest limit that is not known to kill the container."""
        return max([self.peak_memory - self.page_cache, *(each.memory for each in self.spikes)])


class WorstPod(Part):
    """How far the worst pod is from the mean. Limits are judged on it; autoscalers and nodes see the mean."""

    cpu_skew: PositiveNumber = option(1, "CPU usage of the busiest pod, as a multiple of that of each other pod.")
    containers: Annotated[tuple[WorstContainer, ...], FromList] = parts("Memory by container.", max_length=33)


class Usage(PodCosts):
    """Recorded usage, without per-request figures. The series is the CPU load in cores, spread over the ready pods."""

    LATER = (*PodCosts.LATER, "memory_per_core", "worst_pod", "bursts")

    memory_series: Series | None = option(
        None, "Working set of the mean pod over time, in bytes; overrides `memory`. Sidecars keep their own."
    )
    memory_per_core: Bytes = option(
        0, "Bytes that the main container holds for each core of its pod's load, on top of `memory` or `memorySeries`."
    )
    worst_pod: WorstPod = option({}, "The pod that uses most. By default all pods use the same.")
    bursts: Annotated[tuple[ContainerBursts, ...], FromList] = parts(
        "CPU bursts by container. Without them, only a mean load above the limit is throttled.", max_length=33
    )
    peak_memory: Bytes = option(
        0, "Largest working set of the main container in any one pod. Only `stowplan tune` reads it, as a floor."
    )
    throttled: bool = option(
        False, "Its pods were throttled, so true demand was higher. `stowplan tune` leaves such a workload alone."
    )
    metrics: Annotated[tuple[RecordedMetric, ...], FromList] = parts(
        "Recorded metrics for the target's autoscaler; they override spec.metrics.sources.", max_length=32
    )

    def as_service(self) -> WebService:
        """The same as a service whose unit of work is one core-second."""
        costs = {name: getattr(self, name) for name in PodCosts.model_fields}
        return WebService.model_validate({"cpuPerRequest": 1}).model_copy(update=costs)


class RunTime(Part):
    """How long the pods of a Job run: log-normal around a median."""

    median: PositiveDuration = needed("Median run time.")
    sigma: Spread = option(0, "Standard deviation of the logarithm of the run time; 0: constant.")
    minimum: Duration = option("0s", "Minimum run time.")
    maximum: Duration | None = option(None, "Maximum run time. Absent: no limit.")


class JobArrivals(Part):
    """Jobs that come at the rate of the series."""

    template: FreeForm = needed("The Job: metadata and spec as in jobTemplate of a CronJob (batch/v1).")
    namespace: str = option("default", "Namespace of the Jobs.", min_length=1, max_length=63)
    arrivals: Literal["Poisson", "Even"] = option(
        "Poisson", "Poisson: independent random arrivals. Even: evenly spaced while the rate is constant."
    )
    run_time: RunTime = needed("Run time of each pod after its containers start, if it gets all the CPU that it needs.")
    cpu: Number | None = option(None, "CPU demand of a running pod, in cores. Absent: its request.")
    wait: Share = option(0, "Fraction of the run time that uses no CPU; it comes first.")
    memory: Bytes | None = option(None, "Working set of a running pod. Absent: its request.")


class TraceReplay(Part):
    """A recording of SimKube (version 2): its objects come, change and go as they did."""

    file: str = needed("The trace, relative to this file.", min_length=1, max_length=4096)
    begin: Duration = option("0s", f"When the first event happens. {_LOCAL}")
    stretch: PositiveNumber = option(1, "Time stretch factor: 2 doubles the time between events.")


class Demand(Choice, GrownPart):
    """One source of work. Several may have the same target; they add up."""

    CHOICES = ("web", "worker", "jobs", "trace", "usage")
    LATER = ("usage",)

    name: str = needed("Name for results and metrics.", pattern=NAME_PATTERN, max_length=63)
    target: ObjectRef | None = option(None, "The workload whose pods do the work; for web, worker and usage.")
    series: Series | None = option(None, "The load over time: requests, items, Jobs or cores. Not used with trace.")
    web: WebService | None = option(None, "Synchronous requests, such as HTTP traffic.")
    worker: WorkerService | None = option(None, "Items from a queue.")
    jobs: JobArrivals | None = option(None, "Jobs created over time.")
    trace: TraceReplay | None = option(None, "Objects replayed from a trace.")
    usage: Usage | None = option(None, "Recorded CPU and memory usage.")

    @property
    def costs(self) -> PodCosts | None:
        """What the target's pods use; None for an entry without a target."""
        return self.web or self.worker or self.usage

    @property
    def cpu_per_unit(self) -> float:
        """The core-seconds that the target's pods spend on one unit of the series."""
        if self.worker is not None:
            return self.worker.cpu_per_message
        return 0.0 if self.service is None else self.service.cpu_per_request

    @property
    def service(self) -> WebService | None:
        """The service that it runs as: web, or usage."""
        return self.web if self.usage is None else self.usage.as_service()


# ---- downstream ----------------------------------------------------------------------------------------------------


class ConnectionPool(Part):
    """Connections of a database: every pod opens some, the server grants a number in all, those beyond get no work."""

    pool: int = needed("Maximum number of connections.", ge=1)
    per_pod: int = needed("Connections that a pod opens and keeps.", ge=1)
    held: PositiveDuration = needed("Time for which a request holds a connection.")


class CallQuota(Part):
    """The rate limit of an external API."""

    limit: PositiveNumber = needed("Calls.")
    per: PositiveDuration = option("1s", "The period of the rate limit.")
    calls: PositiveNumber = option(1, "Calls that one request needs.")


class TopicPartitions(Part):
    """Partitions of a topic: a pod without one has nothing to do."""

    count: int = needed("Number of partitions.", ge=1)


class Downstream(Choice):
    """Something behind the pods that caps what they can do, however many there are."""

    CHOICES = ("connections", "quota", "partitions")

    name: str = needed("Name that demand refers to.", pattern=NAME_PATTERN, max_length=63)
    connections: ConnectionPool | None = option(None, "Connections of a database.")
    quota: CallQuota | None = option(None, "A rate limit on calls.")
    partitions: TopicPartitions | None = option(None, "Partitions of a topic.")
