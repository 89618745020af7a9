"""Which workloads may be tuned, in which settings, and why the others are left alone."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass
from typing import Final, NamedTuple

import msgspec

from stowplan_autoscaling.cluster.admission.limit_range import apply_defaults, complaint
from stowplan_autoscaling.cluster.objects.quota import LimitRange, default_limit_range
from stowplan_autoscaling.contention.containers import main_container, running_containers
from stowplan_autoscaling.contention.qos import QosClass, has_pod_level_resources, qos_class
from stowplan_autoscaling.experiment.placeholders import placeholders_of
from stowplan_autoscaling.hpa.defaults import default_hpa
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.replica_bounds import bounds_of
from stowplan_autoscaling.inputs.rollouts import ROLLOUT
from stowplan_autoscaling.loading.checks.autoscalers import autoscaler_of
from stowplan_autoscaling.loading.checks.pool_use import pod_of
from stowplan_autoscaling.loading.load import LoadedSimulation, add_objects
from stowplan_autoscaling.loading.manifests import Files, Manifest, Manifests
from stowplan_autoscaling.loading.mutations import mutations_of
from stowplan_autoscaling.loading.owners import Owners, at, entries, owner_of, target_of, template_of
from stowplan_autoscaling.loading.typed import typed_object
from stowplan_autoscaling.spec.demand import Demand
from stowplan_autoscaling.spec.errors import near
from stowplan_autoscaling.spec.simulation import SimulationSpec
from stowplan_scheduler.defaulting import default_pod
from stowplan_scheduler.objects import Container, LabelSelector, Pod
from stowplan_scheduler.quantity import milli_value, parse_quantity, value
from stowplan_scheduler.selectors import SelectorError, label_selector_matches

from .rules import CPU, HPA, MEMORY, Rules

_KINDS: Final = ("Deployment", "StatefulSet", "DaemonSet")
_SYSTEM: Final = "kube-system"
_ROUNDING: Final = 2**20
"""Less than this is what rounding leaves of a pod's memory where only that of its sidecars is known."""


class Setting(NamedTuple):
    """Requests of the main container in millicores and bytes; the HPA's target, minimum and scale-down window."""

    cpu: int
    memory: int
    target: int = 0
    minimum: int = 0
    window: int = 0


@dataclass(frozen=True, slots=True, kw_only=True)
class Workload:
    """One that may be tuned. `name` is as result tables have it, `manifest` as the user has it.

    hpa: its HPA, if that scales on the pod's CPU utilization alone. free: which of cpu, memory and hpa may change.
    other_cpu, other_memory: requests of the other containers. fewest, most: bounds of its replicas;
    `most` is 0 without an autoscaler. stated_memory: the largest working set of the main container that its demand
    states; 0 if it states none. pod: as admission leaves it. limit_ranges: those of its namespace.
    """

    name: str
    manifest: Manifest
    container: str
    today: Setting
    demand: tuple[Demand, ...]
    free: frozenset[str]
    pod: Pod
    limit_ranges: Sequence[LimitRange] = ()
    other_cpu: int = 0
    other_memory: int = 0
    stated_memory: float = 0.0
    hpa: Manifest | None = None
    fewest: int = 0
    most: int = 0

    def admits(self, setting: Setting) -> bool:
        """Whether the LimitRanges accept it. A run need not show that: refused pods just leave the old ones running."""
        replace = msgspec.structs.replace

        def sized(container: Container) -> Container:
            amounts = {**(container.resources.requests or {}), CPU: f"{setting.cpu}m", MEMORY: str(setting.memory)}
            return replace(container, resources=replace(container.resources, requests=amounts))

        containers = tuple(sized(each) if each.name == self.container else each for each in self.pod.spec.containers)
        return not any(complaint(replace(self.pod.spec, containers=containers), each) for each in self.limit_ranges)


class Inventory:
    """The user's own objects. `workloads`: those that may be tuned, by name. `left_alone`: reasons, by workload."""

    def __init__(self, loaded: LoadedSimulation, written: SimulationSpec, rules: Rules) -> None:
        """`written`: the spec before loading added to it. Raises InputError for a name that matches nothing."""
        manifests = Manifests(Files(loaded.source), loaded.source)
        add_objects(manifests, written)
        self.objects = manifests.objects
        self.workloads: dict[str, Workload] = {}
        self.left_alone: dict[str, str] = {}
        self._loaded = loaded
        self._rules = rules
        self._owners = Owners(self.objects)
        self._demand: dict[str, list[Demand]] = defaultdict(list)
        for entry in written.demand:
            self._demand[str(entry.target)].append(entry)
        self._scalers = {target_of(each): each for each in loaded.of("HorizontalPodAutoscaler", "ScaledObject")}
        self._limit_ranges: dict[str, list[LimitRange]] = defaultdict(list)
        for each in loaded.of("LimitRange"):
            self._limit_ranges[each.namespace].append(default_limit_range(typed_object(each)))
        self._check_names()
        excluded = dict(self._excluded())
        for running in loaded.of(*_KINDS):
            name = running.described
            own = self._owners.objects.get(name.replace("Deployment", ROLLOUT, 1)) or self._owners.objects.get(name)
            if not self.is_selected(running):
                continue
            if own is None or not template_of(own):
                self.left_alone[name] = "its pod template is in another object"
            elif reason := excluded.get(name) or excluded.get(own.described) or self._obstacle(name, own):
                self.left_alone[name] = reason
            else:
                self._add(running, own)

    def is_selected(self, manifest: Manifest) -> bool:
        """Whether `only` and `skip` let it be changed. kube-system needs to be named."""
        names, rules = {manifest.namespace, manifest.key}, self._rules
        is_wanted = not names.isdisjoint(rules.only) if rules.only else manifest.namespace != _SYSTEM
        return is_wanted and names.isdisjoint(rules.skip)

    def _check_names(self) -> None:
        known = {name for each in self._loaded.of(*_KINDS, "CronJob") for name in (each.namespace, each.key)}
        for option, names in (("--only", self._rules.only), ("--skip", self._rules.skip)):
            for name in names:
                if name not in known:
                    message = f"{shown(name)} is no namespace or namespace/name of a workload"
                    raise InputError(option, "", "", message + near(name, sorted(known)))

    def _excluded(self) -> Iterator[tuple[str, str]]:
        for name in placeholders_of(self._loaded):
            yield name, "it is a placeholder"
        for each in self._loaded.frozen.workloads if self._loaded.frozen else ():
            yield each.workload, "it cannot be modelled"
        for name, mutation in mutations_of(self.objects, self._owners).items():
            if mutation.resized:
                yield name, "a VPA or a webhook sets its requests"

    def _obstacle(self, name: str, own: Manifest) -> str:
        if owner_of(own):
            return "a controller manages it"
        if not self._demand[name]:
            return "its load is not known"
        if any(each.usage and each.usage.throttled for each in self._demand[name]):
            return "it was throttled, so its true demand is not known"
        return "it has pod-level resources" if has_pod_level_resources(_pod(own)) else ""

    def _add(self, running: Manifest, own: Manifest) -> None:
        name, pod = running.described, self._admitted(running)
        demand = tuple(self._demand[name])
        costs = [each.costs for each in demand if each.costs]
        main = main_container(pod, costs[0].container, [each.name for each in costs[0].sidecars])
        containers = running_containers(pod)
        cpu, memory = _requests(containers[main])
        others = [_requests(each) for each in containers.values() if each.name != main]
        # Only a request that the user wrote can be patched, and a Guaranteed pod would lose its QoS class.
        written = next((each for each in _pod(own).spec.containers if each.name == main), None)
        free = {CPU, MEMORY} & set(written.resources.requests or ()) if written else set()
        reason = "its main container has no requests" * (not free)
        if qos_class(pod) is QosClass.GUARANTEED:
            free, reason = set(), "smaller requests would end its Guaranteed QoS"
        elif not _rolls_out(own):
            free, reason = set(), "new requests would not roll out to all of its pods, so they cannot be validated"
        if own.kind == "DaemonSet":
            # The history has only the mean CPU of its pods.
            free.discard(CPU)
        today, scaler = Setting(cpu, memory), self._scalers.get(name)
        hpa, fewest = None, 0
        most = 0 if scaler is None else bounds_of(scaler.kind, scaler.value).most or 0
        if scaler is not None and self._is_plain(scaler) and cpu:
            spec = default_hpa(autoscaler_of(scaler)).spec
            window = at(scaler.value, "spec", "behavior", "scaleDown").get("stabilizationWindowSeconds")
            usual = self._loaded.spec.controllers.hpa.downscale_stabilization // 10**9
            assert spec.metrics[0].resource is not None
            target = spec.metrics[0].resource.target.average_utilization or 0
            today = Setting(cpu, memory, target, spec.min_replicas or 1, usual if window is None else window)
            hpa = scaler
            fewest = min(today.minimum, max(self._rules.min_replicas, self._for_budgets(running, pod)))
            if own.kind == "StatefulSet":
                # Its minimum may be a quorum or a replication factor, which no load shows.
                fewest = today.minimum
            free |= set() if owner_of(scaler) else {HPA}
        elif scaler is not None and (scaled_on := free & _utilizations(scaler)):
            free -= scaled_on
            reason = (
                f"its autoscaler depends on its {' and '.join(sorted(scaled_on))} request in a way that is not tuned"
            )
        free -= set(self._rules.keep)
        if reason:
            self.left_alone[name] = reason
        if free:
            self.workloads[name] = Workload(
                name=name,
                manifest=own,
                container=main,
                today=today,
                demand=demand,
                free=frozenset(free),
                pod=pod,
                limit_ranges=self._limit_ranges[running.namespace],
                other_cpu=sum(each[0] for each in others),
                other_memory=sum(each[1] for each in others),
                stated_memory=max(map(self._stated_memory, demand)),
                hpa=hpa,
                fewest=fewest,
                most=most,
            )

    def _admitted(self, running: Manifest) -> Pod:
        """Its pod with the requests and limits that the API server and LimitRanges fill in."""
        pod = default_pod(_pod(running))
        spec, _ = apply_defaults(pod.spec, self._limit_ranges[running.namespace])
        return msgspec.structs.replace(pod, spec=spec)

    def _stated_memory(self, entry: Demand) -> float:
        """From the series itself, since a run samples it and can miss a short peak."""
        if entry.costs is None:
            return 0.0
        whole = float(entry.costs.memory)
        if (curve := self._loaded.loads[entry.name].memory) is not None:
            pieces = curve.pieces(0.0, self._loaded.spec.duration / 1e9)
            whole = max(each.value + max(each.slope, 0.0) * (each.end - each.start) for each in pieces)
        own = whole - sum(each.memory for each in entry.costs.sidecars)
        return max(own if own >= _ROUNDING else 0.0, entry.usage.peak_memory if entry.usage else 0.0)

    def _is_plain(self, scaler: Manifest) -> bool:
        if scaler.kind != "HorizontalPodAutoscaler":
            return False
        first, *more = default_hpa(autoscaler_of(scaler)).spec.metrics
        found = first.resource
        return not more and found is not None and found.name == CPU and bool(found.target.average_utilization)

    def _for_budgets(self, running: Manifest, pod: Pod) -> int:
        """The fewest replicas with which its PodDisruptionBudgets still allow an eviction."""
        fewest = 0
        for budget in self._loaded.of("PodDisruptionBudget"):
            spec = at(budget.value, "spec")
            if budget.namespace == running.namespace and _selects(spec.get("selector"), pod):
                least = str(spec.get("minAvailable") or 0)
                spare = max(100 - int(least[:-1]), 1) if least.endswith("%") else 0
                fewest = max(fewest, -(-100 // spare) if spare else int(least) + 1)
        return fewest


def _rolls_out(workload: Manifest) -> bool:
    spec, strategy = at(workload.value, "spec"), at(workload.value, "spec", "updateStrategy")
    return not (
        spec.get("paused") or strategy.get("type") == "OnDelete" or at(strategy, "rollingUpdate").get("partition")
    )


def _selects(selector: object, pod: Pod) -> bool:
    """An old API server has stored selectors that are not valid; they match nothing."""
    try:
        return label_selector_matches(
            msgspec.convert(without_nulls(selector), LabelSelector | None), pod.metadata.labels
        )
    except SelectorError:
        return False


def _pod(manifest: Manifest) -> Pod:
    template = template_of(manifest)
    return pod_of(at(template, "metadata"), at(template, "spec"))


def _requests(container: Container) -> tuple[int, int]:
    """Millicores and bytes."""
    amounts = container.resources.requests or {}
    return milli_value(parse_quantity(amounts.get(CPU, 0))), value(parse_quantity(amounts.get(MEMORY, 0)))


def _utilizations(scaler: Manifest) -> set[str]:
    """The resources whose requests decide its replicas."""
    if scaler.kind == "ScaledObject":
        triggers: Sequence[Mapping[str, object]] = entries(at(scaler.value, "spec"), "triggers")
        return {str(each.get("type")) for each in triggers if each.get("metricType") != "AverageValue"}
    sources = (each.resource or each.container_resource for each in default_hpa(autoscaler_of(scaler)).spec.metrics)
    return {each.name for each in sources if each is not None and each.target.average_utilization}
