"""This module assembles a simulated cluster: API server, controllers, scheduler, kubelets, loads, metrics and results.

The order matters where several parts observe the same change: first the pod tracker (it keeps the counts that others
read), then loads and metrics, then the passive observers.
"""

from __future__ import annotations

from collections.abc import Callable
from functools import partial
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.base.kernel import Action, Kernel
from stowplan_autoscaling.base.streams import Streams
from stowplan_autoscaling.cluster.admission import Admission
from stowplan_autoscaling.cluster.api_server import ApiServer
from stowplan_autoscaling.cluster.client import Client
from stowplan_autoscaling.cluster.controllers.cron_job import CronJobController
from stowplan_autoscaling.cluster.controllers.daemon_set import DaemonSetController
from stowplan_autoscaling.cluster.controllers.deployment import DeploymentController
from stowplan_autoscaling.cluster.controllers.disruption import DisruptionController
from stowplan_autoscaling.cluster.controllers.garbage_collector import DEPENDENTS, GarbageCollector
from stowplan_autoscaling.cluster.controllers.job import JobController, TtlAfterFinishedController
from stowplan_autoscaling.cluster.controllers.node_lifecycle import NodeLifecycleController
from stowplan_autoscaling.cluster.controllers.pod_gc import PodGarbageCollector
from stowplan_autoscaling.cluster.controllers.replica_set import ReplicaSetController
from stowplan_autoscaling.cluster.controllers.resource_quota import ResourceQuotaController
from stowplan_autoscaling.cluster.controllers.stateful_set import StatefulSetController
from stowplan_autoscaling.cluster.controllers.taint_eviction import TaintEvictionController
from stowplan_autoscaling.cluster.devices import DeviceControllers
from stowplan_autoscaling.cluster.feed import ChangeFeed
from stowplan_autoscaling.cluster.informers import Informers
from stowplan_autoscaling.cluster.kubelet.application import ApplicationModel
from stowplan_autoscaling.cluster.kubelet.kubelets import Kubelets
from stowplan_autoscaling.cluster.node_faults import NodeFaults
from stowplan_autoscaling.cluster.objects.batch import COMPLETE, Job, finished_condition
from stowplan_autoscaling.cluster.scheduling import SchedulerProcess
from stowplan_autoscaling.cluster.selector_index import SelectorIndex
from stowplan_autoscaling.cluster.work_queue import TokenBucket
from stowplan_autoscaling.cosim.engine.wiring import eviction_rates, hpa_flags, image_catalog, kubelet_config
from stowplan_autoscaling.cosim.loading.pools.failing_pools import stock_outs_of
from stowplan_autoscaling.cosim.loading.providers.unknown_nodes import absent_nodes
from stowplan_autoscaling.cosim.results.recorder import Recorder
from stowplan_autoscaling.cosim.results.report import Misplacement
from stowplan_autoscaling.demand.hpa.loop import HorizontalPodAutoscalers
from stowplan_autoscaling.inputs.devices import DEVICE_KINDS
from stowplan_autoscaling.inputs.spec.node_starts import provider_of
from stowplan_autoscaling.supply.provider import Provider
from stowplan_scheduler.objects import controller_of, key_of
from stowplan_scheduler.scheduler import Scheduler

from .ahead.outlook import Outlooks
from .arrivals import JobStream, TracePlayer, task_of
from .autoscalers.frozen_pods import keep_frozen_pods
from .autoscalers.metrics_engine import MetricsEngine
from .autoscalers.new_nodes import NewNodes
from .autoscalers.node_autoscalers import make_loop, nodes_kept_until
from .autoscalers.operators import Operators
from .autoscalers.pod_autoscalers import Autoscalers
from .autoscalers.scaled_pods import ScaledPods
from .broken_pods import NEVER_READY, BrokenPods
from .components import Components
from .diagnosis.availability import Availability
from .faults import FaultPlayer
from .initial import add_initial_nodes, create_objects, enforce_quotas, needs_resource_metrics, scaled_resources
from .load.applications import Applications
from .load.containers import ContainerEvents
from .load.engine import LoadEngine
from .load.memory_pressure import MemoryWatch
from .load.pod_ips import Addresses
from .load.quotas import Quotas
from .load.work_items import Pieces
from .load.worst_pod import WorstPods
from .observers.attempts import Attempts
from .observers.dropped_filters import FilterWatch
from .observers.node_pools import NodePools
from .observers.observations import Observations
from .observers.pods import PodBook
from .observers.unplaceable_pods import Misfits
from .rejection_loops import RejectionLoops
from .spot_notices import SpotNotices
from .storage import StorageSystem
from .timeline import TimelinePlayer
from .world import World

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

KINDS: Final = (
    "Node",
    "Pod",
    "ReplicaSet",
    "Deployment",
    "StatefulSet",
    "DaemonSet",
    "ControllerRevision",
    "Job",
    "CronJob",
    "PodDisruptionBudget",
    "ResourceQuota",
    "ReplicationController",
    "HorizontalPodAutoscaler",
)
"""The controllers watch these kinds."""


class Assembly:
    """An assembly holds all parts of one run. Call `start`, then run the kernel."""

    def __init__(self, simulation: LoadedSimulation, recorder: Recorder, on_sample: Callable[[float], None]) -> None:
        spec = simulation.spec
        self.kernel = Kernel(spec.start - spec.settle, most_per_instant=spec.bounds.events_per_instant)
        self.feed = ChangeFeed(self.kernel)
        admission = self.admission = Admission()
        self.server = ApiServer(
            self.kernel, self.feed, admit=admission.admit, uid=self._uid, kubernetes=spec.kubernetes
        )
        admission.routes = simulation.routes
        admission.connect(self.server)
        streams = Streams(spec.seed)
        self.world = World(simulation, self.kernel, self.server, streams, recorder)
        self.book = PodBook(self.world)
        keep_frozen_pods(self.world)
        Operators(self.world)
        self.broken = BrokenPods(simulation)
        self.applications = Applications(simulation)
        self.streams: dict[str, JobStream] = {}
        self.traces: list[TracePlayer] = []
        self._add_sources(admission)
        self.loads = LoadEngine(self.world, self.book, self.applications)
        has_scalers = needs_resource_metrics(simulation) or bool(self.traces)
        self.metrics = MetricsEngine(self.world, self.book, self.loads, has_resources=has_scalers)
        self.server.observe(self._observe, "Node", "Job")
        pieces = Pieces(self.book)
        self.kubelets = Kubelets(
            self.kernel,
            self.server,
            streams,
            config=kubelet_config(spec),
            catalog=image_catalog(spec.kubelet),
            application=self._application,
            listener=ContainerEvents(self.world, self.book, self.loads, self.metrics, pieces),
            record=self.world.events_of("kubelet"),
            on_end=lambda _: None,
        )
        self.kubelets.stands_out = lambda pod: pod in self.broken
        self.kubelets.piece_of = pieces.of
        self.loads.kubelets = self.kubelets
        if spec.cluster.pod_ips is not None:
            self.kubelets.gives_address = Addresses(self.world, self.book, spec.cluster.pod_ips).take
        self.faults = NodeFaults(self.kernel, self.server, streams)
        self.faults.listen(lambda node, alive: self.metrics.node_works(node, works=alive))
        self.player = FaultPlayer(self.world, self.book, self.faults, self.kubelets, self.loads)
        self.memory = MemoryWatch(self.world, self.book, self.loads, self.kubelets)
        self.worst_pods = WorstPods(self.world, self.book, self.loads)
        self.quotas = Quotas(self.world, self.book, self.loads)
        self.provider = self._provider()
        self.availability = Availability(self.world, self.book, self.kubelets, self.faults, self.provider)
        self.pools = NodePools(self.world, self.book, self.loads, self.provider)
        self.observations = Observations(
            self.world, self.book, self.loads, self.kubelets, self.streams, self.pools, on_sample
        )
        self.autoscalers = Autoscalers(self.world, self.book, self.loads, self.metrics)
        self.outlooks = Outlooks(self)
        self.timeline = TimelinePlayer(self)
        self.informers = Informers(KINDS, spec.controllers.watch_latency)
        self._start: list[Callable[[], None]] = []
        self._add_controllers(admission)
        scheduler = Scheduler(
            simulation.scheduler,
            streams.generator("scheduler"),
            start=spec.start,
            third_party=simulation.third_party,
            metrics=False,
        )
        self.attempts = Attempts(self.world, self.book, scheduler.attempts.waits_in_permit)
        self.process = SchedulerProcess(
            self.kernel,
            self.server,
            scheduler,
            cycle=spec.controllers.scheduler.attempt,
            extenders=simulation.extenders,
            extender_call=spec.controllers.scheduler.extender_call,
            on_effect=self.attempts.effect,
            on_decision=self.attempts.decided,
        )
        self.storage = StorageSystem(self.world, self.kubelets, scheduler.stores) if simulation.storage else None
        self.scheduler = scheduler
        self.stores = scheduler.stores
        self._watch_bindings()
        self.supply = None
        if self.provider is not None:
            self.supply = make_loop(
                self.world,
                self.informers,
                self.provider,
                scheduler.stores,
                self._local_volumes,
                self.pools,
                self.storage,
            )
        self.components = Components(self)
        self.player.intercept_notice = SpotNotices(self).intercept
        if self.supply is not None:
            self.supply.intercept_notice = self.player.intercept_notice
            self.attempts.misfits = Misfits(self.world)

    def _watch_bindings(self) -> None:
        """Watch for pods that are bound where a kubelet or a dropped filter refuses them."""
        simulation = self.world.simulation
        dropped = simulation.dropped_filters
        self.misplacements: dict[str, Misplacement] = {}
        if dropped is not None:
            self.misplacements = FilterWatch(self.world, self.book, self.scheduler, dropped).misplacements
        self.rejection_loops = RejectionLoops(self.kernel)
        self.kubelets.on_rejection = self.rejection_loops.rejected

    def _provider(self) -> Provider | None:
        """Return the cloud provider that launches instances, or None if there are no node pools."""
        world = self.world
        if not world.simulation.pools:
            return None
        provider = Provider(
            self.kernel,
            self.server,
            world.streams,
            world.spec.provider,
            self.faults,
            self.kubelets,
            start=world.start,
            lost_zones=stock_outs_of(world.simulation),
            spec_of=lambda pool: provider_of(world.spec, pool),
            spared=world.simulation.timeline.spot_nodes,
            taken={manifest.name for manifest in world.simulation.of("Node")},
        )
        self.book.times_of = provider.times_of
        NewNodes(world, provider)
        return provider

    def _application(self, pod: ClusterPod) -> ApplicationModel:
        if pod in self.broken:
            return NEVER_READY
        return self.applications.of(self.book.name_of(pod) or f"Pod {pod.key}", pod.key)

    def _local_volumes(self, pod: ClusterPod) -> tuple[str, ...]:
        known = self.applications.local_volumes
        life = self.book.lives.get(pod.key) if known else None
        if life is None:
            return ()
        return known.get(f"Pod {pod.key}" if life.workload is None else life.workload.name, ())

    def _uid(self, kind: str, key: str) -> str:
        """Return a new UID. A recreated StatefulSet pod has the name of its predecessor but a different UID."""
        return f"{kind}/{key}/{self.server.version + 1}"

    def _add_sources(self, admission: Admission) -> None:
        for demand in self.world.spec.demand:
            if demand.jobs is not None:
                stream = self.streams[demand.name] = JobStream(self.world, self.book, demand, demand.jobs)
                self.applications.learn(stream.workload, {"spec": demand.jobs.template.get("spec") or {}})
                self.applications.tasks[stream.workload] = task_of(demand.jobs)
            trace = self.world.simulation.loads[demand.name].trace
            if demand.trace is not None and trace is not None:
                player = TracePlayer(
                    self.world,
                    self.applications,
                    trace,
                    demand.trace,
                    name=demand.name,
                    complete=admission.complete,
                )
                self.traces.append(player)

    def _client(self, name: str, *, times: int = 1) -> Client:
        controllers = self.world.spec.controllers
        limit = TokenBucket(times * controllers.client_qps, times * controllers.client_burst)
        client = Client(self.kernel, self.server, limit=limit, record=self.world.events_of(name))
        chosen = self.world.simulation.candidate
        if any(candidate.in_batches for candidate in self.world.spec.candidates if candidate.name == chosen):
            client.lift_limit(until=self.world.start)
        return client

    def _add_controllers(self, admission: Admission) -> None:
        """Add the kube-controller-manager controllers, each with its own client and upstream's worker count."""
        kernel, informers, client, controllers = self.kernel, self.informers, self._client, self.world.spec.controllers
        ReplicaSetController(kernel, informers, client("replicaset-controller"))
        DeploymentController(kernel, informers, client("deployment-controller"))
        StatefulSetController(kernel, informers, client("statefulset-controller"))
        DaemonSetController(kernel, informers, client("daemonset-controller"))
        JobController(kernel, informers, client("job-controller"))
        CronJobController(kernel, informers, client("cronjob-controller"))
        TtlAfterFinishedController(kernel, informers, client("ttl-after-finished-controller"))
        index, server = SelectorIndex(informers), self.metrics.server
        if server is not None and not server.config.outages:
            # During an outage the API's answers differ from the samples.
            resources = scaled_resources(self.world)
            self.metrics.scaled = [
                ScaledPods(informers, index, server, self.book, each, self.server.kubernetes) for each in resources
            ]
        self.hpas = HorizontalPodAutoscalers(
            kernel,
            informers,
            client("horizontal-pod-autoscaler"),
            index.pods,
            self.autoscalers.asked,
            flags=hpa_flags(controllers, self.server.kubernetes),
            workers=controllers.hpa.concurrent_syncs,
            observe=self.autoscalers.synced,
            columns=next(iter(self.metrics.scaled), None),
            more_columns=self.metrics.scaled[1:],
            observe_repeat=self.autoscalers.repeated,
        )
        DisruptionController(kernel, informers, client("disruption-controller"))
        quota = ResourceQuotaController(kernel, informers, client("resourcequota-controller"), usages=admission.usages)
        lifecycle = NodeLifecycleController(
            kernel,
            informers,
            client("node-controller"),
            self.faults,
            grace=controllers.node_lifecycle.monitor_grace_period,
            startup_grace=controllers.node_lifecycle.startup_grace_period,
            period=controllers.node_lifecycle.monitor_period,
            rates=eviction_rates(controllers),
        )
        TaintEvictionController(kernel, informers, client("taint-eviction-controller"))
        collector = PodGarbageCollector(
            kernel,
            informers,
            client("pod-garbage-collector"),
            threshold=controllers.pod_garbage.terminated_pod_threshold,
            quarantine=controllers.pod_garbage.quarantine,
            unlisted=absent_nodes(self.world.simulation.objects) if self.world.spec.recording else (),
        )
        GarbageCollector(kernel, informers, client("garbage-collector", times=2), dependents=DEPENDENTS)
        self._start = [quota.start, lifecycle.start, collector.start]

    def _observe(self, kind: str, old: Any, new: Any) -> None:
        if kind == "Node" and new is not None:
            self.loads.nodes.put(new)
            if old is None:
                self.metrics.node_works(new.metadata.name, works=True)
        elif kind == "Node" and self.metrics.server is not None:
            self.metrics.server.node_removed(old.metadata.name)
        elif kind == "Job" and old is not None and finished_condition(old) is None:
            self._job_changed(old, new)

    def _job_changed(self, old: Job, new: Job | None) -> None:
        """Handle a change to a Job that had not finished before."""
        if new is None:
            # If its CronJob still exists, that has replaced it. Other Jobs are deleted by a trace, at recorded times.
            owner = controller_of(old.metadata)
            if owner is not None and self.server.find("CronJob", f"{old.metadata.namespace}/{owner.name}"):
                self._job_ended(old, is_complete=False)
        elif (end := finished_condition(new)) is not None:
            self._job_ended(new, is_complete=end.type == COMPLETE)

    def _job_ended(self, job: Job, *, is_complete: bool) -> None:
        workload = self.book.job_groups.get(key_of(job.metadata))
        for stream in self.streams.values():
            if stream.workload == workload:
                stream.completed += is_complete
                stream.failed += not is_complete
        if self.world.has_begun and not (is_complete and workload is not None):
            self.world.recorder.count("jobs_completed" if is_complete else "jobs_failed")

    # ---- the start ---------------------------------------------------------------------------

    def start(self) -> None:
        """Create the objects; the run begins at once, or when they have settled."""
        has_settled = not self.world.spec.settle
        if self.provider is not None:
            add_initial_nodes(self.world.simulation, self.provider)
        if self.storage is not None:
            self.storage.create_objects()
        create_objects(self.world)
        enforce_quotas(self.world, self.admission.usages)
        if self.storage is not None:
            self.storage.start()
        self.broken.keep_pending(self.kubelets)
        if self.world.simulation.of(*DEVICE_KINDS):
            self._start_devices()
        self.timeline.start()
        self.informers.start(self.server, self.feed)
        self.process.start(self.feed, self.world.spec.controllers.watch_latency)
        self.kubelets.start(self.feed)
        for start in self._start:
            start()
        if not has_settled:
            # Karpenter may evict pods in the first instant of the run, ahead of the agenda. That is no cold start.
            self.kernel.at(self.world.start, self.availability.start)
        if self.supply is not None:
            self.supply.start()
        if has_settled:
            self.availability.start()
            self._begin()
        else:
            self.kernel.later(self.world.start, self._begin_settled)

    def _start_devices(self) -> None:
        given = {each.name for each in self.world.simulation.of("Node")}
        devices = DeviceControllers(self.kernel, self.server, given, self.world.events_of("resourceclaim-controller"))
        self.process.claims = devices.claims
        self.stores.devices.new_nodes = devices.models

    def _begin_settled(self) -> None:
        """Create the HPAs and new Jobs, and begin the run. Before that, autoscalers have nothing to measure."""
        create_objects(self.world, after_settling=True)
        self._begin()

    def _begin(self) -> None:
        """Start every part that acts during the measured run."""
        self.player.start(self.provider, self.supply)
        self._plan_faults(self.kernel.later)
        self.loads.start()
        self.metrics.start()
        self.timeline.add_scaled_objects()
        self.autoscalers.start()
        self.memory.start()
        self.worst_pods.start()
        for stream in self.streams.values():
            stream.start()
        for trace in self.traces:
            trace.start()
        self.pools.start()
        self.observations.start()

    def _plan_faults(self, plan: Callable[[int, Action], object]) -> None:
        start, faults = self.world.start, self.world.spec.faults
        if faults:
            plan(start + min(fault.at for fault in faults), self.components.start)
        for fault in faults:
            plan(start + fault.at, partial(self.player.play, fault))

    def add_faults(self, simulation: LoadedSimulation) -> None:
        """Go on as `simulation`, which is the drill that has run so far, with faults that begin now or later."""
        world, spec = self.world, simulation.spec
        self.kernel.disturb()
        world.simulation, world.spec = simulation, spec
        self._plan_faults(self.kernel.first)
        if self.provider is not None:
            self.provider.lose_zones(stock_outs_of(simulation))
        if self.supply is not None:
            self.supply.release_nodes_at(nodes_kept_until(world))
        if any(fault.traffic is not None for fault in spec.faults):
            self.loads.reload()
            self.worst_pods.reload()
            for stream in self.streams.values():
                stream.start()
