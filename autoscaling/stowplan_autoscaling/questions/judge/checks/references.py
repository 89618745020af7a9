"""Find the Services, budgets, autoscalers and NodePools whose reference a change breaks."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from stowplan_autoscaling.cosim.loading.admission.applying import CONTAINERS
from stowplan_autoscaling.cosim.loading.dumps.converting import referenced
from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries, selects, target_of
from stowplan_autoscaling.cosim.loading.queries.replicas import replica_bounds
from stowplan_autoscaling.cosim.results.findings.causes.constraint import Constraint
from stowplan_autoscaling.cosim.results.review import StaticFinding
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import WORKLOAD_KINDS
from stowplan_autoscaling.inputs.keys import BATCH, LONG_RUNNING
from stowplan_autoscaling.inputs.needs import MIN_READY
from stowplan_autoscaling.inputs.replica_bounds import SCALER_GROUPS

from .failures import failed_check

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest

_SELECTING: Final = ("Service", "PodDisruptionBudget")


class _Loss(NamedTuple):
    workload: Manifest
    cause: Constraint


def lost_references(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[StaticFinding]:
    """Yield a finding for each such object that stays in the cluster, and worked before."""
    added = _labels_added_to_pods(Owners(before.written))
    old, new = _Workloads(before, added), _Workloads(after, added)
    touched = {
        manifest.namespace
        for name, manifest in old.objects.items()
        if name not in new.objects or new.objects[name].value != manifest.value
    }
    for name, now in new.objects.items():
        was = old.objects.get(name)
        if was is None or now.namespace not in touched or not _can_be_checked(now):
            continue
        loss = _lost_workload(was, now, old, new)
        if loss is None and now.kind == "Service":
            loss = _lost_endpoints(was, now, old, new)
        if loss is not None:
            yield failed_check(after.candidate, "reference", loss.workload.described, loss.cause)


def lost_node_classes(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[StaticFinding]:
    """Yield a finding for each NodePool that names an absent node class only with the change."""
    earlier = set(_absent_node_classes(before))
    for pool, node_class in _absent_node_classes(after):
        if (pool, node_class) not in earlier:
            yield failed_check(after.candidate, "reference", pool, Constraint("absent-node-class", by=node_class))


def _absent_node_classes(loaded: LoadedSimulation) -> Iterator[tuple[str, str]]:
    """Yield each NodePool with its absent class. A kind of which the snapshot has none may have been left out."""
    present = {manifest.described for manifest in loaded.pool_objects}
    listed = {manifest.kind for manifest in loaded.pool_objects if manifest.dumped}
    for pool in loaded.pool_objects:
        reference = at(pool.value, "spec", "template", "spec", "nodeClassRef")
        kind = str(reference.get("kind"))
        node_class = f"{kind} {reference.get('name')}"
        if kind in listed and node_class not in present:
            yield pool.described, node_class


class _Workloads:
    """The workloads of one simulation. `added` has the labels that their pods get from a controller."""

    def __init__(self, loaded: LoadedSimulation, added: Mapping[str, Sequence[dict[str, str]]]) -> None:
        self.objects = Owners(loaded.written).objects
        self._added = added
        self._woken = {name for name, bounds in replica_bounds(loaded).items() if bounds.wakes}
        self._lent = {
            source.described
            for workload in loaded.written
            if workload.replicas and (source := referenced(workload, self.objects))
        }
        self._by_namespace: dict[str, list[Manifest]] = defaultdict(list)
        for manifest in self.objects.values():
            # The ReplicaSets and pods of a deleted workload are still among the objects.
            is_part = manifest.controller.get("kind") in WORKLOAD_KINDS
            if manifest.template and not is_part:
                self._by_namespace[manifest.namespace].append(manifest)

    def targets(self, referrer: Manifest) -> list[Manifest]:
        """Return the workloads that a Service, a budget or an autoscaler applies to."""
        workloads = self._by_namespace[referrer.namespace]
        if referrer.kind in SCALER_GROUPS:
            return [workload for workload in workloads if workload.described == target_of(referrer)]
        selector = at(referrer.value, "spec").get("selector")
        if referrer.kind == "Service":
            selector = {"matchLabels": selector} if selector else None
        return [
            workload
            for workload in workloads
            if any(selects(selector, extra | _labels(workload)) for extra in self._added.get(workload.described, [{}]))
        ]

    def serving(self, service: Manifest) -> list[Manifest]:
        """Return the Service's long-running workloads that have pods, or get them from KEDA or a Rollout."""
        return [
            workload
            for workload in self.targets(service)
            if workload.kind not in BATCH
            if workload.replicas or workload.described in self._lent or str(workload.ref.simulated) in self._woken
        ]


def _lost_workload(was: Manifest, now: Manifest, old: _Workloads, new: _Workloads) -> _Loss | None:
    """Return the loss if the object now applies to nothing, although its workload is still there."""
    if new.targets(now):
        return None
    workload = next((target for target in old.targets(was) if target.described in new.objects), None)
    if workload is None:
        return None
    if now.kind in _SELECTING:
        return _Loss(workload, Constraint("selects-nothing", by=now.described))
    return _Loss(workload, Constraint("scales-nothing", by=now.described, said=target_of(now)))


def _lost_endpoints(was: Manifest, now: Manifest, old: _Workloads, new: _Workloads) -> _Loss | None:
    served, serving = old.serving(was), new.serving(now)
    if not served:
        return None
    if serving:
        # A name that no container had before may be that of an injected sidecar's port.
        had_all = _target_ports(was) <= _port_names(served)
        missing = _target_ports(now) - _port_names(serving)
        if not had_all or not entries(at(was.value, "spec"), "ports"):
            missing &= _port_names(served)
        if not missing:
            return None
        return _Loss(serving[0], Constraint("port-name", by=now.described, said=min(missing)))
    stopped = new.targets(now)
    if may_be_off(now) or all(map(may_be_off, stopped or served)):
        return None
    if stopped:
        return _Loss(stopped[0], Constraint("stopped-backend", by=now.described))
    return _Loss(served[0], Constraint("deleted-backend", by=now.described))


def may_be_off(manifest: Manifest) -> bool:
    """Return whether the user has said that the object needs no ready pod."""
    places = manifest.value, manifest.template
    return any(at(place, "metadata", "annotations").get(MIN_READY) == "0" for place in places)


def _target_ports(service: Manifest) -> set[str]:
    """Return the names of the container ports that a Service sends traffic to."""
    targets = (port.get("targetPort") for port in entries(at(service.value, "spec"), "ports"))
    return {target for target in targets if target and isinstance(target, str)}


def _port_names(workloads: Sequence[Manifest]) -> set[str]:
    return {
        str(port.get("name"))
        for workload in workloads
        for part in CONTAINERS
        for container in entries(workload.pod_spec, part)
        for port in entries(container, "ports")
    }


def _can_be_checked(value: Manifest) -> bool:
    """Return whether the object refers to workloads. A Service without a selector gets its endpoints elsewhere."""
    spec = at(value.value, "spec")
    if value.kind in SCALER_GROUPS:
        return at(spec, "scaleTargetRef").get("kind", "Deployment") in LONG_RUNNING
    return value.kind in _SELECTING and bool(spec.get("selector"))


def _labels(workload: Manifest) -> dict[str, str]:
    return workload.pod_labels


def _labels_added_to_pods(owners: Owners) -> dict[str, list[dict[str, str]]]:
    """Return, by workload, the labels that each of its pods got from a controller, such as its name or its role."""
    added: dict[str, list[dict[str, str]]] = {}
    for pod in (each for each in owners.objects.values() if each.kind == "Pod"):
        name = owners.top(pod)
        written = _labels(owners.objects[name])
        added.setdefault(name, []).append({key: text for key, text in _labels(pod).items() if key not in written})
    return added
