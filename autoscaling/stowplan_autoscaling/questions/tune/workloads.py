"""This module finds the workloads that may be tuned, and says why the others are left alone."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from copy import copy
from dataclasses import dataclass, field, replace
from typing import Final

import msgspec

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cluster.admission.limit_range import apply_defaults, complaint
from stowplan_autoscaling.cluster.objects.quota import LimitRange, default_limit_range
from stowplan_autoscaling.cosim.loading.admission.mutations import mutations_of
from stowplan_autoscaling.cosim.loading.admission.vertical import Vertical, verticals_of
from stowplan_autoscaling.cosim.loading.changed_fields import rolls_out
from stowplan_autoscaling.cosim.loading.dumps.converting import referenced
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation, add_objects
from stowplan_autoscaling.cosim.loading.manifests import Files, Manifest, Manifests
from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries, selects, target_of
from stowplan_autoscaling.cosim.loading.queries.placeholders import placeholders_of
from stowplan_autoscaling.cosim.loading.queue_workers import accepted_waits
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import autoscaler_of
from stowplan_autoscaling.cosim.loading.workloads.downward import ResourceRead, reads_of
from stowplan_autoscaling.cosim.loading.workloads.managers import controller_of, place_to_edit, service_among
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.demand.contention.containers import main_container, running_containers
from stowplan_autoscaling.demand.contention.qos import QosClass, has_pod_level_resources, qos_class
from stowplan_autoscaling.demand.hpa.defaults import default_hpa
from stowplan_autoscaling.inputs.converters.converter import TWIN_SUFFIX
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import WORKLOAD_KINDS
from stowplan_autoscaling.inputs.keys import CONVERTED, ROLLING, Key
from stowplan_autoscaling.inputs.replica_bounds import bounds_of
from stowplan_autoscaling.inputs.spec.cluster import Task
from stowplan_autoscaling.inputs.spec.demand import Demand
from stowplan_autoscaling.inputs.spec.selection import check_selection, is_selected
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_autoscaling.inputs.spec.timeline import GONE
from stowplan_scheduler.defaulting import default_pod
from stowplan_scheduler.objects import Container, Pod

from .holds import Holds
from .rules import CPU, HPA, MEMORY, Rules
from .settings import Amount, Floor, Setting, Size, quantity

_KINDS: Final = (*ROLLING, "CronJob")
_SCALERS: Final = ("HorizontalPodAutoscaler", "ScaledObject")
_SYSTEM: Final = "kube-system"
_PART_OF: Final = "app.kubernetes.io/part-of"


@dataclass(frozen=True, slots=True, kw_only=True)
class Workload:
    """A workload that may be tuned. `name` is as result tables have it, and `manifest` as the user has it.

    `scaler` is its autoscaler, and `hpa` the same if that scales on the pod's CPU utilization alone. `free` says which
    of the CPU requests, the memory requests and the HPA may change, and `resizable` which limits may. `injected` names
    the containers that a webhook adds. `fewest` is the lowest minReplicas that is safe. `task` is what the pods of a
    CronJob use. `pod` is its pod as admission leaves it. `floors` are by container and resource. `reads` are the
    requests and limits that its containers read.
    """

    name: str
    manifest: Manifest
    today: Setting
    demand: tuple[Demand, ...]
    free: frozenset[str]
    resizable: frozenset[str]
    pod: Pod
    is_guaranteed: bool = False
    equal_memory: frozenset[str] = frozenset()
    """The containers whose memory request is written as equal to their limit."""
    injected: frozenset[str] = frozenset()
    limit_ranges: Sequence[LimitRange] = ()
    task: Task | None = None
    scaler: Manifest | None = None
    hpa: Manifest | None = None
    fewest: int = 0
    scales_on_queue: bool = False
    max_wait: float | None = None
    """The p95 wait of its messages that the user accepts, in seconds."""
    held: frozenset[str] = frozenset()
    floors: Mapping[tuple[str, str], Floor] = field(default_factory=dict)
    reads: Sequence[ResourceRead] = ()
    holds: Holds = field(default_factory=Holds)
    """What its evidence does not support."""

    @property
    def shrinkable(self) -> frozenset[str]:
        """The free settings that may also be lowered. Those in `held` may only be repaired."""
        unheld = self.free - self.held
        return unheld if self.holds.hpa is None else unheld - {HPA}

    @property
    def is_batch(self) -> bool:
        """Whether its pods run to completion."""
        return self.task is not None

    def floor(self, container: str, resource: str, setting: Setting | None = None) -> Floor:
        """Return the lowest request that a container may get, whatever it uses, beside the others of a setting."""
        floors = self.floors.get((container, resource), Floor()), *self._for_init(container, resource, setting)
        floor = max(floors, key=lambda each: each.amount)
        if (hold := self.holds.cuts.get((container, resource))) and hold.amount > floor.amount:
            floor = Floor(hold.amount)
        today: Amount = getattr(next(size for size in self.today.sizes if size.container == container), resource)
        read = self.changed_read(container, resource, today, self.moved(container, resource, today, 1))
        return Floor(today.request, read.text) if read and floor.amount < today.request else floor

    def _for_init(self, container: str, resource: str, setting: Setting | None) -> Iterator[Floor]:
        """Yield the requests below which the pod would still request as much as one of its init containers."""
        requests = {size.container: size.of_resource(resource).request for size in (setting or self.today).sizes}
        for init in self.pod.spec.init_containers:
            if init.name == container:
                return
            if init.restart_policy == "Always":
                # A sidecar also runs beside the init containers after it, so it counts on both sides.
                requests.pop(init.name, None)
                continue
            kept = Size.of(init).of_resource(resource).request
            others = sum(request for name, request in requests.items() if name != container)
            reason = f"its init container {init.name} requests {quantity(resource, kept)}, so less frees nothing"
            yield Floor(kept - others, reason)

    @property
    def has_tied_limits(self) -> bool:
        """Whether some request can only move together with its limit."""
        return self.is_guaranteed or bool(self.equal_memory)

    def is_tied(self, container: str, resource: str) -> bool:
        """Return whether a request has to stay equal to its limit."""
        return self.is_guaranteed or (resource == MEMORY and container in self.equal_memory)

    def moved(self, container: str, resource: str, today: Amount, request: int) -> Amount:
        """Return an amount with another request. A limit that is tied to it moves along."""
        return Amount(request, request if self.is_tied(container, resource) else today.limit)

    def changed_read(self, container: str, resource: str, before: Amount, after: Amount) -> ResourceRead | None:
        """Return a reference that gets another value with the new amount. A runtime may follow its limit upward."""
        for read in self.reads:
            if (read.container, read.resource) != (container, resource):
                continue
            old, new = (before.limit, after.limit) if read.is_limit else (before.request, after.request)
            if read.value_of(old) != read.value_of(new) and not (read.follows_limit and new > old):
                return read
        return None

    def admits(self, setting: Setting) -> bool:
        """Return whether the LimitRanges accept a setting. A run hides a refusal, as the old pods keep running."""
        if not self.limit_ranges:
            return True
        spec = self.pod_with(setting).spec
        return not any(complaint(spec, each) for each in self.limit_ranges)

    def pod_with(self, setting: Setting) -> Pod:
        """Return its pod with the requests and limits of a setting."""
        changed, sizes = msgspec.structs.replace, {each.container: each.resources for each in setting.sizes}

        def sized(containers: Sequence[Container]) -> Iterator[Container]:
            for each in containers:
                old, new = each.resources, sizes.get(each.name, {})
                requests = {**(old.requests or {}), **new.get("requests", {})}
                limits = {**(old.limits or {}), **new.get("limits", {})}
                yield changed(each, resources=changed(old, requests=requests, limits=limits))

        spec = self.pod.spec
        spec = changed(spec, containers=(*sized(spec.containers),), init_containers=(*sized(spec.init_containers),))
        return changed(self.pod, spec=spec)


class Inventory:
    """The user's own objects. `workloads` are those that may be tuned, and `left_alone` has reasons by workload.

    `pods` has the dumped pods by workload. `managed` has those that no patch reaches, each after the place to edit.
    """

    def __init__(self, loaded: LoadedSimulation, written: SimulationSpec, rules: Rules) -> None:
        """`written` is the spec before loading added to it. Raises InputError for a name that matches nothing."""
        manifests = Manifests(Files(loaded.source), loaded.source)
        add_objects(manifests, written)
        self.objects = manifests.objects
        self.workloads: dict[str, Workload] = {}
        self.left_alone: dict[str, str] = {}
        self.sizes: dict[str, tuple[Size, ...]] = {}
        """The containers of each selected workload, also of one that is left alone."""
        self._loaded = loaded
        self._service = service_among(manifest.value for manifest in loaded.written)
        self._rules = rules
        self._max_waits = accepted_waits(loaded)
        self._owners = Owners(self.objects)
        self._demand: dict[str, list[Demand]] = defaultdict(list)
        for entry in written.demand:
            self._demand[str(entry.target)].append(entry)
        self._tasks = {str(each.target): each for each in written.workloads.tasks}
        self._scalers = {target_of(each): each for each in loaded.of(*_SCALERS)}
        self._limit_ranges: dict[str, list[LimitRange]] = defaultdict(list)
        for each in loaded.of("LimitRange"):
            self._limit_ranges[each.namespace].append(default_limit_range(typed_object(each)))
        self.pods = self._pods_by_workload()
        self._check_names()
        excluded = dict(self._excluded())
        converted = {str(written.ref.simulated): written for written in self.objects if written.kind in CONVERTED}
        places: dict[str, str] = {}
        for running in loaded.of(*_KINDS):
            name = running.described
            own = converted.get(name) or self._owners.objects.get(name)
            is_twin = own is None and name.endswith(TWIN_SUFFIX)
            if is_twin or not self.is_selected(running):
                continue
            if own is not None and (holder := referenced(own, self._owners.objects)):
                places[name] = f"{holder.kind} {holder.name} (the workloadRef of {name})"
            elif own is not None:
                places[name] = place_to_edit(own.value, self._service)
            self.sizes[(own or running).described] = _sizes(self._admitted(running))
            if own is None or not own.template:
                self.left_alone[name] = "its pod template is in another object"
            elif reason := excluded.get(name) or excluded.get(own.described) or self._obstacle(name, own):
                self.left_alone[name] = reason
            else:
                self._add(running, own)
        self.managed: list[tuple[str, Workload]] = []
        resized = verticals_of(self.objects)
        for name, pods in self.pods.items():
            chain = self._owners.chain(pods[0])
            if not self._is_wanted(Key.parse(name)):
                continue
            if vertical := next((resized[each] for each in (name, *chain) if each in resized), None):
                self.managed.append((places.get(name) or name, _under_vpa(self._of_pods(name, chain), vertical)))
            elif Key.parse(chain[-1]).kind not in WORKLOAD_KINDS:
                made = self._owners.objects[chain[-2]].value
                place = place_to_edit(made, self._service) if controller_of(made) else chain[-1]
                self._add_managed(name, chain, place, "an operator manages it")
            elif places.get(name) and name in self.left_alone and name not in self.workloads:
                self._add_managed(name, chain, places[name], self.left_alone[name])

    @property
    def loaded(self) -> LoadedSimulation:
        """The Simulation that the objects are from."""
        return self._loaded

    def narrowed(self, names: Collection[str]) -> Inventory:
        """Return a copy in which only these workloads may be tuned."""
        narrow, wanted = copy(self), set(names)
        narrow.workloads = {name: workload for name, workload in self.workloads.items() if name in wanted}
        narrow.left_alone = dict(self.left_alone)
        return narrow

    def is_selected(self, manifest: Manifest) -> bool:
        """Return whether `only` and `skip` let a workload be changed. kube-system and Stowplan need to be named."""
        if not self._rules.only and at(manifest.value, "metadata", "labels").get(_PART_OF) == "stowplan":
            # Its requests cover the review, which the usage of a fresh install does not show.
            return False
        return self._is_wanted(manifest.ref) and GONE not in at(manifest.value, "metadata", "labels")

    def _is_wanted(self, key: Key) -> bool:
        rules = self._rules
        is_wanted = is_selected(key, rules.only) if rules.only else key.namespace != _SYSTEM
        return is_wanted and not is_selected(key, rules.skip)

    def _pods_by_workload(self) -> dict[str, list[Manifest]]:
        found: dict[str, list[Manifest]] = defaultdict(list)
        for pod in self.objects:
            is_over = at(pod.value, "status").get("phase") in {"Succeeded", "Failed"}
            if pod.kind == "Pod" and pod.owner and not is_over:
                owners = [Key.of(*Key.parse(each)) for each in self._owners.chain(pod)[1:]]
                workload = next((each for each in owners if each.kind in _KINDS), owners[0])
                found[str(workload)].append(pod)
        return dict(found)

    def _add_managed(self, name: str, chain: Sequence[str], place: str, reason: str) -> None:
        """Add a workload that is changed in another place, unless its pods run to completion."""
        pods = self.pods[name]
        if (at(pods[0].value, "spec").get("restartPolicy") or "Always") != "Always":
            return
        workload = self._of_pods(name, chain)
        self.left_alone[name] = reason
        if not any(each in self.sizes for each in chain):
            self.sizes.setdefault(name, workload.today.sizes)
        is_uniform = all(_sizes(default_pod(_pod(each))) == workload.today.sizes for each in pods)
        if is_uniform and not has_pod_level_resources(workload.pod):
            self.managed.append((place, workload))
        else:
            self.left_alone[name] += ", and its pods differ in size or have pod-level resources"

    def _of_pods(self, name: str, chain: Sequence[str]) -> Workload:
        """Return a workload as its first dumped pod shows it. `chain` has that pod and its controllers."""
        pods = self.pods[name]
        pod = default_pod(_pod(pods[0]))
        resizable = frozenset({CPU, MEMORY} - set(self._rules.keep))
        scalers = [each for each in self.objects if each.kind in _SCALERS and target_of(each) in chain]
        return Workload(
            name=name,
            manifest=pods[0],
            today=Setting(_sizes(pod)),
            demand=(),
            free=resizable.difference(*map(_utilizations, scalers)),
            resizable=resizable,
            pod=pod,
            is_guaranteed=qos_class(pod) is QosClass.GUARANTEED,
            equal_memory=_equal_memory(self._owners.objects.get(name, pods[0])),
            limit_ranges=self._limit_ranges[pods[0].namespace],
            reads=_reads(pods),
        )

    def _check_names(self) -> None:
        keys = [*(each.ref for each in self._loaded.of(*_KINDS)), *map(Key.parse, self.pods)]
        keys += [Key.parse(group) for group, _ in self._loaded.timeline.pods.values()]
        check_selection(str(Term.ONLY), self._rules.only, keys)
        check_selection(str(Term.SKIP), self._rules.skip, keys)

    def _excluded(self) -> Iterator[tuple[str, str]]:
        for name in placeholders_of(self._loaded):
            yield name, "it is a placeholder"
        for each in self._loaded.frozen.workloads if self._loaded.frozen else ():
            yield each.workload, "it cannot be modelled"
        for gap in self._loaded.gaps:
            if gap.code == "pods-differ":
                yield gap.workloads[0], "its pods differ in where they may run"
        for name, mutation in mutations_of(self.objects, self._owners).items():
            if mutation.resized:
                yield name, "a VPA or a webhook sets its requests"
        for name, vertical in verticals_of(self.objects).items():
            yield name, f"the VPA {vertical.name} would overwrite its requests"

    def _obstacle(self, name: str, own: Manifest) -> str:
        if place := place_to_edit(own.value, self._service):
            return f"a patch would be undone, so it is changed through {place}"
        if not self._demand[name] and name not in self._tasks:
            return "its load is not known"
        return "it has pod-level resources" if has_pod_level_resources(_pod(own)) else ""

    def _add(self, running: Manifest, own: Manifest) -> None:
        name, pod = running.described, self._admitted(running)
        demand, scaler = tuple(self._demand[name]), self._scalers.get(name)
        costs = next((each.costs for each in demand if each.costs), None)
        main = main_container(pod, *((costs.container, [each.name for each in costs.sidecars]) if costs else ()))
        containers = running_containers(pod)
        today = Setting(tuple(map(Size.of, sorted(containers.values(), key=lambda each: each.name != main))))
        resizable, reason = {CPU, MEMORY} - set(self._rules.keep), ""
        if not rolls_out(own):
            resizable, reason = set(), "new requests would not roll out to all of its pods, so they cannot be validated"
        free, hpa, fewest = set(resizable), None, 0
        scales_on_queue = any(entry.worker and entry.worker.metrics for entry in demand)
        if scaler is not None:
            bounds = bounds_of(scaler.kind, scaler.value)
            today = today._replace(maximum=bounds.most or 0)
            if scaler.kind == "HorizontalPodAutoscaler" and not scaler.owner and HPA not in self._rules.keep:
                free.add(HPA)
                today = today._replace(minimum=default_hpa(autoscaler_of(scaler)).spec.min_replicas or 1)
            if scales_on_queue and not scaler.owner and HPA not in self._rules.keep:
                free.add(HPA)
                today = today._replace(minimum=bounds.least)
                fewest = self._fewest(running, pod, today.minimum)
        if scaler is not None and self._is_plain(scaler) and all(each.cpu.request for each in today.sizes):
            today, hpa = self._with_hpa(today, scaler), scaler
            fewest = self._fewest(running, pod, today.minimum)
        elif scaler is not None and (scaled_on := free & _utilizations(scaler)):
            free -= scaled_on
            reason = (
                f"its autoscaler depends on its {' and '.join(sorted(scaled_on))} request in a way that is not tuned"
            )
        if reason:
            self.left_alone[name] = reason
        if free or resizable:
            self.workloads[name] = Workload(
                name=name,
                manifest=own,
                today=today,
                demand=demand,
                free=frozenset(free),
                resizable=frozenset(resizable),
                pod=pod,
                is_guaranteed=qos_class(pod) is QosClass.GUARANTEED,
                equal_memory=_equal_memory(own),
                injected=frozenset(containers.keys() - running_containers(_pod(own)).keys()),
                limit_ranges=self._limit_ranges[running.namespace],
                task=self._tasks.get(name),
                scaler=scaler,
                hpa=hpa,
                fewest=fewest,
                scales_on_queue=scales_on_queue and hpa is None,
                max_wait=self._max_waits.get(name),
                reads=_reads([own, *self.pods.get(name, ())]),
            )

    def _fewest(self, running: Manifest, pod: Pod, minimum: int) -> int:
        # A StatefulSet's minimum may be a quorum or a replication factor, which no load shows.
        floor = max(self._rules.min_replicas, self._for_budgets(running, pod))
        return minimum if running.traits.holds_data else min(minimum, floor)

    def _with_hpa(self, today: Setting, scaler: Manifest) -> Setting:
        spec = default_hpa(autoscaler_of(scaler)).spec
        window = at(scaler.value, "spec", "behavior", "scaleDown").get("stabilizationWindowSeconds")
        usual = self._loaded.spec.controllers.hpa.downscale_stabilization // 10**9
        assert spec.metrics[0].resource is not None
        return today._replace(
            target=spec.metrics[0].resource.target.average_utilization or 0,
            minimum=spec.min_replicas or 1,
            window=usual if window is None else window,
        )

    def _admitted(self, running: Manifest) -> Pod:
        """Return a workload's pod with the requests and limits that the API server and LimitRanges fill in."""
        pod = default_pod(_pod(running))
        spec, _ = apply_defaults(pod.spec, self._limit_ranges[running.namespace])
        return msgspec.structs.replace(pod, spec=spec)

    def _is_plain(self, scaler: Manifest) -> bool:
        if scaler.kind != "HorizontalPodAutoscaler":
            return False
        first, *more = default_hpa(autoscaler_of(scaler)).spec.metrics
        found = first.resource
        return not more and found is not None and found.name == CPU and bool(found.target.average_utilization)

    def _for_budgets(self, running: Manifest, pod: Pod) -> int:
        """Return the fewest replicas with which a workload's PodDisruptionBudgets still allow an eviction."""
        fewest = 0
        for budget in self._loaded.of("PodDisruptionBudget"):
            spec = at(budget.value, "spec")
            if budget.namespace == running.namespace and selects(spec.get("selector"), pod.metadata.labels):
                least = str(spec.get("minAvailable") or 0)
                spare = max(100 - int(least[:-1]), 1) if least.endswith("%") else 0
                fewest = max(fewest, -(-100 // spare) if spare else int(least) + 1)
        return fewest


def _under_vpa(workload: Workload, vertical: Vertical) -> Workload:
    """Return a workload of which only the limits that its VPA leaves alone may change."""

    def amount(size: Size, resource: str) -> Amount:
        today = size.of_resource(resource)
        return today._replace(limit=0) if vertical.sets_limit(size.container, resource) else today

    sizes = tuple(Size(size.container, amount(size, CPU), amount(size, MEMORY)) for size in workload.today.sizes)
    return replace(workload, today=Setting(sizes), free=frozenset(), is_guaranteed=False, equal_memory=frozenset())


def _sizes(pod: Pod) -> tuple[Size, ...]:
    return tuple(map(Size.of, running_containers(pod).values()))


def _equal_memory(manifest: Manifest) -> frozenset[str]:
    """Return the containers that state a memory request equal to their limit. A defaulted request does not count."""
    sizes = _sizes(_pod(manifest))
    return frozenset(size.container for size in sizes if size.memory.request == size.memory.limit > 0)


def _reads(manifests: Sequence[Manifest]) -> list[ResourceRead]:
    return list(dict.fromkeys(read for manifest in manifests for read in reads_of(manifest.value)))


def _pod(manifest: Manifest) -> Pod:
    template = manifest.template
    return pod_of(at(template, "metadata"), at(template, "spec"))


def _utilizations(scaler: Manifest) -> set[str]:
    """Return the resources whose requests decide an autoscaler's replicas."""
    if scaler.kind == "ScaledObject":
        triggers: Sequence[Mapping[str, object]] = entries(at(scaler.value, "spec"), "triggers")
        return {str(each.get("type")) for each in triggers if each.get("metricType") != "AverageValue"}
    sources = (each.resource or each.container_resource for each in default_hpa(autoscaler_of(scaler)).spec.metrics)
    return {each.name for each in sources if each is not None and each.target.average_utilization}
