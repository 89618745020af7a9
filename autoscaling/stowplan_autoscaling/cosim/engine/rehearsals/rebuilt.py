"""Show a cluster once its pods and nodes have been replaced. docs/reference/rules/rebuilt-cluster.md has the rules."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping
from typing import TYPE_CHECKING, Final, Literal, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.cluster.controllers.daemon_set.placement import target_node
from stowplan_autoscaling.cluster.errors import ApiError
from stowplan_autoscaling.cosim.engine.autoscalers.frozen_pods import successor_of
from stowplan_autoscaling.cosim.engine.diagnosis.placement import Placement
from stowplan_autoscaling.cosim.engine.diagnosis.what_if import WhatIf
from stowplan_autoscaling.cosim.engine.observers.pods import PENDING, READY, STARTING
from stowplan_autoscaling.cosim.loading.changed_fields import is_running
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.supply.loops.daemon_pods import daemon_pod
from stowplan_scheduler.config import default_configuration, effective_profiles
from stowplan_scheduler.objects import claim_keys

from .next_release import Holdup, ReleaseRehearsal
from .stripping import Stripped, job_pod

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.pods import ClusterPod
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.supply.machines import Machine
    from stowplan_scheduler.objects import Node, Pod

_CREATION: Final = 5 * SECOND
"""Controllers that have created no pod for this long have created all that they may."""
_STEP: Final = 15 * SECOND
_IDLE: Final = 6 * MINUTE
"""With no node on its way, this outlasts the scheduler's retry and the backoff of a node group after a failure."""


class Shortfall(NamedTuple):
    """The pods that a workload lacks."""

    wanted: int
    refused: int
    unplaced: int

    @property
    def pods(self) -> int:
        """Return the number of missing pods."""
        return self.refused + self.unplaced


class RebuiltCluster(ReleaseRehearsal):
    """A cluster without load or scale-down, whose pods were created again. Its methods raise CongestedError."""

    def __init__(self, start: Stripped, usual: Mapping[str, int], peaks: Mapping[str, int]) -> None:
        """Start the cluster. `usual` and `peaks` are replicas by workload."""
        self._start, simulation = start, start.simulation
        self._usual, self._peaks = usual, peaks
        self._stage: Literal["usual", "peak", "rollouts"] = "usual"
        self._cron_jobs = {cron_job.described for cron_job in simulation.of("CronJob") if is_running(cron_job)}
        self._with_own_filters = _profiles_with_own_filters(simulation)
        self._single_pods: dict[str, str] = {}
        """The workload of each pod that was created here in the place of a controller."""
        self._refused: Counter[str] = Counter()
        self.simulation = simulation
        self.replaced_nodes = start.replaced_nodes
        self.displaced: set[str] = set()
        """The workloads with a pod that could not return to its node, although that is still there."""
        super().__init__(simulation, dict.fromkeys(usual, 0))
        if self._assembly.supply is not None:
            self._assembly.supply.keep_nodes_until(self._kernel.now + self._assembly.world.spec.duration)

    def rebuild(self, last: Collection[str] = ()) -> None:
        """Create all pods, and wait until they have their nodes. The workloads in `last` get what room is left."""
        self._set_scheduling(is_on=False)
        # Only the DaemonSets and the running Jobs have pods to create so far.
        self._await_creation()
        for workload, pods in self._start.frozen_pods.items():
            for pod in pods:
                self._create(workload, successor_of(typed_object(pod)))
        self._scale(self._usual)
        self._await_creation()
        self._return_pods(last)
        self._set_scheduling(is_on=True)
        self._await_nodes()
        # Pods return to their nodes in any order, which may break a spread or an affinity for a moment.
        self._assembly.misplacements.clear()

    def grow(self) -> None:
        """Scale the workloads to their peaks, and start one pod of each CronJob that is not suspended."""
        self._stage = "peak"
        self._scale(self._peaks)
        for cron_job in self._assembly.world.simulation.of("CronJob"):
            if cron_job.described in self._cron_jobs:
                pod = typed_object(job_pod(cron_job))
                self._assembly.book.pod_groups[pod.key] = cron_job.described
                self._create(cron_job.described, pod)
        self._await_nodes()

    def wake(self, workloads: Collection[str]) -> None:
        """Give one pod to each of some workloads that have none, beside the usual replicas of the others."""
        if self._stage == "peak":
            self._shrink()
        self._scale(dict.fromkeys(workloads, 1))
        self._await_nodes()

    def settle(self, workload: Key) -> None:
        """Prepare for the rollout of a workload. Rollouts run at the usual replicas, on the nodes of the peak."""
        if self._stage == "usual":
            self.grow()
        if self._stage == "peak":
            self._shrink()
        super().settle(workload)

    def _shrink(self) -> None:
        """Return to the usual replicas, and end the pods of CronJobs."""
        self._stage = "rollouts"
        self._scale(self._usual)
        for key, workload in self._single_pods.items():
            if workload in self._cron_jobs and self._server.find("Pod", key) is not None:
                self._server.delete("Pod", key)
        self._kernel.run(self._kernel.now + MINUTE)

    def shortfalls(self) -> dict[str, Shortfall]:
        """Return the workloads that lack pods."""
        placement, found = Placement(self._assembly), {}
        workloads = self._assembly.book.workloads
        for name in dict.fromkeys((*workloads, *self._single_pods.values(), *self._refused)):
            pending, active = placement.lives(name, PENDING), len(placement.lives(name, PENDING, STARTING, READY))
            replicas = workloads[name].replicas if name in workloads else None
            refused = self._refused[name] if replicas is None else max(replicas - active, 0)
            if pending or refused:
                found[name] = Shortfall(active + refused, refused, len(pending))
        return found

    def why_short(self, workload: str, shortfall: Shortfall, *, is_diagnosed: bool) -> Holdup:
        """Return why a workload lacks pods. With `is_diagnosed`, find the cause and its fix, which takes a trial."""
        said = self._holdups.get(workload)
        holdup = Holdup(said.message if said else "no node takes them", is_refused=not shortfall.unplaced)
        return self._diagnosed(workload, holdup) if is_diagnosed else holdup

    def nodes_of(self, workload: str) -> list[Node]:
        """Return the nodes that have a pod of the workload."""
        names = {life.node for life in Placement(self._assembly).lives(workload, STARTING, READY)}
        return [node for name, node in self._server.all("Node").items() if name in names]

    def nodes(self) -> Mapping[str, Node]:
        """Return all nodes by name."""
        return self._server.all("Node")

    def daemon_pods(self) -> dict[str, Pod]:
        """Return a pod of each DaemonSet, by the name of that workload."""
        return {f"DaemonSet {key}": daemon_pod(found) for key, found in self._server.all("DaemonSet").items()}

    def paid_nodes(self) -> list[tuple[Node, float]]:
        """Return the nodes with their hourly prices, without the empty ones that a node autoscaler would remove."""
        assembly, machines = self._assembly, self.machines()
        sizes = Counter(machine.pool.name for machine in machines.values())
        paid = []
        for name, node in self._server.all("Node").items():
            if (machine := machines.get(name)) is None:
                offer = assembly.world.simulation.node_offers.get(name)
                paid.append((node, offer.price if offer else 0.0))
                continue
            count, pool = assembly.book.nodes.get(name), machine.pool
            is_empty = count is None or count.pods == count.own
            if is_empty and sizes[pool.name] > (pool.replicas or pool.spec.min):
                sizes[pool.name] -= 1
            else:
                paid.append((node, machine.offer.price))
        return paid

    def machines(self) -> Mapping[str, Machine]:
        """Return the machines of all pools, by the names of their nodes."""
        return self._assembly.provider.machines if self._assembly.provider else {}

    def _set_scheduling(self, *, is_on: bool) -> None:
        """Stop or resume the scheduler and the node autoscaler."""
        profiles = {profile.scheduler_name or "" for profile in self._assembly.world.simulation.scheduler.profiles}
        self._assembly.process.set_down(set() if is_on else profiles)
        if self._assembly.supply is not None:
            self._assembly.supply.is_up = lambda: is_on

    def _scale(self, replicas: Mapping[str, int]) -> None:
        for name, count in replicas.items():
            key = Key.parse(name)
            if self._server.find(key.kind, key.path) is not None:
                self._server.scale(key.kind, key.path, count)

    def _create(self, workload: str, pod: ClusterPod) -> None:
        try:
            self._server.create("Pod", pod)
        except ApiError as error:
            self._refused[workload] += 1
            self._holdups[workload] = Holdup(str(error).rpartition("forbidden: ")[2], is_refused=True)
        else:
            self._single_pods[pod.key] = workload

    def _await_creation(self) -> None:
        created = -1
        while created < self._assembly.book.created:
            created = self._assembly.book.created
            self._kernel.run(self._kernel.now + _CREATION)

    def _await_nodes(self) -> None:
        """Run until no pod is Pending, or until no further pod gets a node."""
        book, provider = self._assembly.book, self._assembly.provider
        self._await_creation()
        fewest, since = book.pending, self._kernel.now
        while book.pending:
            is_launching = provider is not None and any(machine.is_coming for machine in provider.machines.values())
            if self._kernel.now - since >= (self._patience if is_launching else _IDLE):
                return
            self._advance(_STEP)
            if book.pending < fewest:
                fewest, since = book.pending, self._kernel.now

    def _return_pods(self, last: Collection[str]) -> None:
        """Put pods on their former nodes for as long as the scheduler's filters allow any."""
        book = self._assembly.book
        cluster = WhatIf(self._assembly.world, book, self._assembly.stores)

        def precedence(pod: ClusterPod) -> tuple[bool, bool, int]:
            return not book.lives[pod.key].is_own, book.name_of(pod) in last, -(pod.spec.priority or 0)

        homes = dict(self._homes(pod for pod in self._server.all("Pod").values() if not pod.spec.node_name))
        waiting = sorted((self._server.get("Pod", key) for key in homes if homes[key] in cluster.nodes), key=precedence)
        while True:
            rejected = []
            for pod in waiting:
                if cluster.snapshot.schedule(cluster.interner.info(pod), homes[pod.key]).is_success:
                    self._send(pod, homes[pod.key])
                else:
                    rejected.append(pod)
            if len(rejected) == len(waiting):
                break
            waiting = rejected
        self.displaced = {book.name_of(pod) for pod in waiting}

    def _homes(self, pods: Iterable[ClusterPod]) -> Iterator[tuple[str, str]]:
        """Yield the key of each pod that takes the place of a former one, with the node of that."""
        by_workload: dict[str, dict[str, ClusterPod]] = defaultdict(dict)
        for pod in pods:
            by_workload[self._assembly.book.name_of(pod)][pod.key] = pod
        for workload, new in by_workload.items():
            if Key.parse(workload).kind == "DaemonSet":
                yield from ((key, target_node(pod)) for key, pod in new.items())
                continue
            former = dict(self._start.homes.get(workload, ()))
            # A pod that keeps its name keeps its volumes too.
            yield from ((key, former[key]) for key in new if key in former)
            nodes = (node for key, node in former.items() if key not in new)
            yield from zip((key for key in new if key not in former), nodes, strict=False)

    def _send(self, pod: ClusterPod, node: str) -> None:
        """Bind a pod, or nominate the node if its scheduler has other filters, or volumes or devices to bind."""
        claims = (self._server.find("PersistentVolumeClaim", key) for key in claim_keys(pod))
        has_unbound_claim = any(claim is None or not claim.spec.volume_name for claim in claims)
        if has_unbound_claim or pod.spec.resource_claims or pod.spec.scheduler_name in self._with_own_filters:
            self._server.put("Pod", pod, status=replace(pod.status, nominated_node_name=node))
        else:
            self._server.bind(pod.key, node)


def _profiles_with_own_filters(loaded: LoadedSimulation) -> set[str]:
    """Return the scheduler names that may reject a node which the default profile accepts."""
    (default,) = effective_profiles(default_configuration())
    return {
        profile.scheduler_name
        for profile in loaded.profiles.values()
        if loaded.scheduler.extenders
        or profile.points.get("filter") != default.points.get("filter")
        or any(profile.args.get(plugin) != default.args.get(plugin) for plugin in ("NodeAffinity", "PodTopologySpread"))
    }
