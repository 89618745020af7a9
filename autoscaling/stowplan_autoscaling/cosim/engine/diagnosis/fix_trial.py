"""Try a fix for placement on a copy of the cluster, with the scheduler's filters and the pools' new nodes."""

from __future__ import annotations

import dataclasses
from collections import Counter
from collections.abc import Mapping, Sequence
from functools import cached_property
from itertools import cycle, filterfalse, islice
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cluster.controllers.deployment.arithmetic import is_rolling, max_unavailable
from stowplan_autoscaling.cosim.edits.edit import ObjectEdit, written_key
from stowplan_autoscaling.cosim.engine.observers.pods import PENDING, READY, STARTING
from stowplan_autoscaling.cosim.loading.admission.pod_rules import Rules, with_rules
from stowplan_autoscaling.cosim.loading.owners import at, template_in
from stowplan_autoscaling.cosim.loading.pools.group_objects import is_fixed_group
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.cosim.results.findings.edits import Fixes
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.inputs.ecosystem.clouds import group_of
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import traits_of
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL, node_of

from .launches import is_within_limits
from .what_if import WhatIf, empty_node

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.edits.origins import Origins
    from stowplan_autoscaling.cosim.edits.remedy import Remedy, Setting
    from stowplan_autoscaling.cosim.results.findings.causes.constraint import Evidence
    from stowplan_autoscaling.supply.pools import MachineType, Pool
    from stowplan_scheduler.framework.pod_info import PodInfo
    from stowplan_scheduler.objects import Node, Pod

    from .launches import Launches
    from .placement import Placement

_MOST_PODS: Final = 200
"""A fix that places this many pods of a workload is not tried on the others."""
_MOST_WORKLOADS: Final = 20
_MOST_TYPES: Final = 2
_MOST_MODELS: Final = 20


class FixTrial:
    """Trials of fixes at one moment. `what_if` is a copy of the cluster that the caller already has."""

    def __init__(self, placement: Placement, what_if: WhatIf | None = None) -> None:
        self.placement = placement
        self._assembly = placement.assembly
        self._copy = what_if
        self._samples: dict[str, Pod] = {}
        self._results: dict[str, dict[tuple[Setting, ...], bool]] = {}
        self.fixes = Fixes(self._assembly.world.simulation, self.passes)

    def fix_for(self, workload: str, evidence: Evidence, pod: Pod | None = None) -> Finding:
        """Return a finding with the fix for a constraint. `pod` stands for pods that do not exist yet."""
        if pod is not None:
            self._samples[workload] = pod
        return self.fixes.added_to(Finding(code="pods-pending", objects=(workload,), evidence=evidence))

    @cached_property
    def _what_if(self) -> WhatIf:
        return self._copy or WhatIf(self._assembly.world, self._assembly.book, self._assembly.stores)

    def passes(self, workload: str, remedy: Remedy, origins: Origins) -> bool | None:
        """Return whether all pods of a workload get a node with a remedy, or None after too many workloads."""
        if workload not in self._results and len(self._results) >= _MOST_WORKLOADS:
            return None
        results, settings = self._results.setdefault(workload, {}), tuple(remedy.settings)
        if settings not in results:
            results[settings] = self._places_all(workload, remedy, origins)
        return results[settings]

    def missing_nodes(self, groups: Mapping[str, str]) -> dict[str, int]:
        """Return, by workload, how many more fixed nodes its group needs for all the Pending pods in that group.

        `groups` has the node group of each workload. A workload that no such node would help is left out.
        """
        placement, server = self.placement, self._assembly.server
        added, helped = Counter[str](), []
        with self._what_if.trial():
            cluster = _Cluster(self._what_if, placement.launches, (), {})
            for workload, group in groups.items():
                pods = [server.get("Pod", life.key) for life in placement.lives(workload, PENDING)]
                counts = self._assembly.book.workloads[workload]
                # A StatefulSet creates its next pod only when the Pending one runs.
                uncreated = max((counts.replicas or 0) - counts.active, 0)
                if len(pods) + uncreated > _MOST_PODS or placement.launches.matching(pods[0]):
                    continue
                pods += [_numbered(pods[0], number, pods[0]) for number in range(uncreated)]
                own = {life.node for life in placement.lives(workload, READY, STARTING)}
                models = sorted(cluster.nodes_of(group), key=lambda node: node.metadata.name not in own)[:_MOST_MODELS]
                for pod in filterfalse(cluster.place, pods):
                    if not any(cluster.place_on_copy(pod, model, added.total()) for model in models):
                        break
                    added[group] += 1
                else:
                    helped.append(workload)
        return {workload: added[groups[workload]] for workload in helped}

    def _places_all(self, workload: str, remedy: Remedy, origins: Origins) -> bool:
        placement, server = self.placement, self._assembly.server
        lives = placement.lives(workload, READY, STARTING, PENDING)
        pods: list[Pod] = [server.get("Pod", life.key) for life in lives]
        sample = self._samples.get(workload) or placement.pending(workload) or next(reversed(pods), None)
        edits = remedy.edits(origins)
        edit = next((edit for edit in edits if template_in(edit.latest)), None)
        if sample is None:
            # Its pods have ended, and a higher limit of a pool cannot keep the next ones from a node.
            return edit is None
        rollout = self._rollout(workload, edit, origins)
        if edit is not None:
            sample = _edited(sample, edit, origins.loaded.added_rules.get(workload, {}))
        pools = [_edited_pool(pool, edits, origins) for pool in placement.launches.pools]
        pools = [pool for pool in pools if pool.name not in self._assembly.world.simulation.failing_pools]
        with self._what_if.trial() as snapshot:
            for name in filter(placement.leaving.__contains__, self._what_if.nodes):
                snapshot.remove(name)
            keys = {life.key for life in lives}
            old = [(pod, node.name) for node in snapshot.infos() for pod in node.pods if pod.key in keys]
            cluster = _Cluster(self._what_if, placement.launches, pools, {**placement.launches.totals, **remedy.totals})
            for group in (edit for edit in edits if is_fixed_group(edit.latest)):
                cluster.grow(
                    group.latest["origin"]["name"], at(group.new, "spec")["min"] - at(group.old, "spec")["min"]
                )
            # Each pod of a StatefulSet keeps its volumes. Without a rollout, those that run are not replaced.
            replaced = pods if edit else [pod for pod in pods if not pod.spec.node_name]
            for number in range(min(rollout.pods + remedy.spare_pods, _MOST_PODS)):
                pod = _numbered(sample, number, replaced[-1 - number] if number < len(replaced) else sample)
                while not cluster.place(pod):
                    if not old or rollout.available is None or len(old) + number <= rollout.available:
                        return False
                    snapshot.remove_pod(*old.pop())
                if old and rollout.available is not None and len(old) + number >= rollout.pods:
                    snapshot.remove_pod(*old.pop())
        return not remedy.spreads_over or len({labels.get(remedy.spreads_over) for labels in cluster.used}) > 1

    def _rollout(self, workload: str, edit: ObjectEdit | None, origins: Origins) -> _Rollout:
        key, pending = Key.parse(workload), len(self.placement.lives(workload, PENDING))
        owner = self._assembly.server.find(key.kind, key.path) if key.traits.serves_load else None
        if owner is None:
            return _Rollout(max(pending, 1))
        if edit is None:
            # A StatefulSet creates its next pod only when the Pending one runs.
            running = len(self.placement.lives(workload, READY, STARTING))
            return _Rollout(max(pending, owner.spec.replicas - running, 1))
        before, after, replicas = at(edit.old, "spec"), at(edit.new, "spec"), owner.spec.replicas
        if before.get("replicas") != after.get("replicas"):
            return _Rollout(after["replicas"] - owner.status.updated_replicas + pending)
        if before.get("strategy") != after.get("strategy"):
            # Without old pods to remove, the strategy makes no room.
            is_stalled = owner.status.updated_replicas < owner.status.replicas
            return _Rollout(replicas, replicas - 1) if is_stalled else _Rollout(max(pending, 1))
        written = origins.written(workload)
        if written is None or not written.dumped:
            return _Rollout(max(replicas, 1), 0)
        if key.kind != "Deployment":
            return _Rollout(max(replicas, 1), replicas - 1)
        return _Rollout(max(replicas, 1), replicas - max_unavailable(owner) if is_rolling(owner) else 0)


@dataclasses.dataclass(frozen=True)
class _Rollout:
    """This many new `pods` need a node. Old ones go while more than `available` pods run, or never if that is None."""

    pods: int
    available: int | None = None


class _Cluster:
    """The copy of the cluster in one trial. `used` has the labels of the node of each pod that was placed."""

    def __init__(self, what_if: WhatIf, launches: Launches, pools: Sequence[Pool], totals: Mapping[str, int]) -> None:
        self._what_if = what_if
        self._launches = launches
        self._pools = pools
        self._totals = totals
        self._added: list[MachineType] = []
        self._machines = {pool.name: launches.machines(pool) for pool in pools}
        self._types: dict[str, list[MachineType]] = {}
        self.used: list[Mapping[str, str]] = []

    def place(self, pod: Pod) -> bool:
        """Put a pod on a node, or else on a new one. Return whether that worked."""
        info = self._what_if.interner.info(pod)
        launched = (self._launch(pool, info) for pool in self._pools)
        name = self._what_if.snapshot.schedule_anywhere(info) or next(filter(None, launched), None)
        if name is None or (node := self._what_if.info(name).node) is None:
            return False
        self.used.append(node.metadata.labels)
        return True

    def grow(self, group: str, count: int) -> None:
        """Add copies of a fixed group's nodes, with the pods of their DaemonSets."""
        for number, model in enumerate(islice(cycle(self.nodes_of(group)), count)):
            self._add_copy(model, number)

    def nodes_of(self, group: str) -> list[Node]:
        """Return the present nodes of a group, or for "" those that are in none."""
        return [node for node in self._what_if.nodes.values() if group_of(node.metadata.labels) == group]

    def place_on_copy(self, pod: Pod, model: Node, number: int) -> bool:
        """Add a copy of a node if that gives the pod a place. Return whether it did."""
        snapshot = self._what_if.snapshot
        snapshot.fork()
        self._add_copy(model, number)
        if self.place(pod):
            snapshot.commit()
            return True
        snapshot.revert()
        return False

    def _add_copy(self, model: Node, number: int) -> None:
        what_if, name = self._what_if, f"{group_of(model.metadata.labels)}-trial-{number}"
        metadata = replace(model.metadata, name=name, labels={**model.metadata.labels, HOSTNAME_LABEL: name})
        what_if.snapshot.add(empty_node(replace(model, metadata=metadata)))
        for pod in filterfalse(what_if.is_movable, what_if.info(model.metadata.name).pods):
            what_if.snapshot.add_pod(what_if.interner.info(_numbered(pod.pod, number, pod.pod)), name)

    def _launch(self, pool: Pool, pod: PodInfo) -> str | None:
        snapshot, machines = self._what_if.snapshot, self._machines[pool.name]
        if pool.name not in self._types:
            self._types[pool.name] = list(self._launches.types_for(pod.pod, pool))
        allowed = (
            machine
            for machine in self._types[pool.name]
            if is_within_limits(pool, [*machines, machine])
            and not self._launches.exceeded_total([*self._added, machine], self._totals)
        )
        name = f"{pool.name}-trial-{len(machines)}"
        # Karpenter gives a node those values of the pool's open labels that the pod selects.
        pool = dataclasses.replace(pool, open_labels={**pool.open_labels, **(pod.pod.spec.node_selector or {})})
        for machine in islice(allowed, _MOST_TYPES):
            for offer in machine.offers:
                snapshot.fork()
                snapshot.add(empty_node(node_of(pool, machine, offer, name, ready=True)))
                if snapshot.schedule(pod, name).is_success:
                    snapshot.commit()
                    machines.append(machine)
                    self._added.append(machine)
                    return name
                snapshot.revert()
        return None


def _edited(pod: Pod, edit: ObjectEdit, added: Rules) -> Pod:
    """Return a pod of the next revision. It keeps what admission added, such as sidecars."""
    templates = (with_rules(template_in(at(version)), added) for version in (edit.old, edit.new))
    old, new = (pod_of({}, template["spec"]).spec for template in templates)
    changed = {name: getattr(new, name) for name in new.__struct_fields__ if getattr(old, name) != getattr(new, name)}
    for field in ("containers", "init_containers"):
        edited = {
            container.name: container for container in getattr(new, field) if container not in getattr(old, field)
        }
        changed[field] = tuple(edited.get(container.name, container) for container in getattr(pod.spec, field))
    labels = dict(pod.metadata.labels)
    if revision := traits_of(edit.latest["kind"]).revision_label:
        labels[revision] = "trial"
    return replace(pod, metadata=replace(pod.metadata, labels=labels), spec=replace(pod.spec, **changed))


def _numbered(pod: Pod, number: int, predecessor: Pod) -> Pod:
    name = f"{pod.metadata.name}-trial-{number}"
    # The claim of an ephemeral volume is made for each new pod.
    volumes = tuple(volume for volume in predecessor.spec.volumes if volume.ephemeral is None)
    return replace(
        pod, metadata=replace(pod.metadata, name=name, uid=name), spec=replace(pod.spec, node_name="", volumes=volumes)
    )


def _edited_pool(pool: Pool, edits: Sequence[ObjectEdit], origins: Origins) -> Pool:
    """Return a pool with the labels and limits that the edits give it."""
    for edit in edits:
        key, spec = written_key(edit.latest), at(edit.new, "spec")
        if key.kind == "NodePool" and key.name == origins.node_groups.get(pool.name, pool.name):
            limits = dict(at(spec, "limits"))
            most = limits.pop("nodes", spec.get("max", pool.spec.max))
            labels = {**pool.spec.labels, **at(spec, "template", "metadata", "labels")}
            update = {"limits": limits, "max": None if most is None else int(most), "labels": labels}
            return dataclasses.replace(pool, spec=pool.spec.model_copy(update=update))
    return pool
