"""Say which new nodes the pools could launch for a pod, or what keeps them from it."""

from __future__ import annotations

import dataclasses
from collections import Counter
from collections.abc import Iterable, Iterator, Mapping, Sequence
from functools import cached_property
from itertools import islice
from typing import TYPE_CHECKING

from msgspec.structs import replace

from stowplan_autoscaling.cosim.engine.autoscalers.node_autoscaler_settings import autoscaling_options
from stowplan_autoscaling.cosim.loading.pools.group_edits import is_edited
from stowplan_autoscaling.cosim.loading.preparing.devices import given_devices
from stowplan_autoscaling.cosim.loading.workloads.pool_use import problem_of
from stowplan_autoscaling.cosim.results.findings.causes.constraint import Cap, Constraint, Shortfall
from stowplan_autoscaling.cosim.results.findings.causes.room import quantity
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.supply.cluster_autoscaler.options import GIB
from stowplan_autoscaling.supply.loops.daemon_pods import daemon_pod
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL, node_of
from stowplan_scheduler.objects import Affinity, Node, Pod, Toleration
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.resources import pod_requests
from stowplan_scheduler.selectors import required_node_affinity_matches

from .constraints import binding_taint, untolerated
from .node_labels import selection_of
from .what_if import WhatIf, empty_node

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly
    from stowplan_autoscaling.supply.pools import MachineType, Pool


class Launches:
    """The pools of a simulation, with the DaemonSets that each new node gets."""

    def __init__(self, assembly: Assembly) -> None:
        self._assembly = assembly
        self.pools = tuple(pool for pool in assembly.world.simulation.pools if assembly.supply and not pool.is_deleted)
        self._served = given_devices(assembly.world.simulation.objects).served
        self._known: dict[str, list[MachineType]] = {}

    def matching(self, pod: Pod) -> list[Pool]:
        """Return the pools that can launch a node with the labels that the pod requires."""
        tolerant = (Toleration(operator="Exists"),)
        bare = replace(pod.spec, tolerations=tolerant, containers=(), init_containers=(), overhead={}, resources=None)
        return [pool for pool in self.pools if not problem_of(replace(pod, spec=bare), pool)]

    def types_for(self, pod: Pod, pool: Pool) -> Iterator[MachineType]:
        """Yield the types of a pool that take the pod, the largest first, without the room of their DaemonSets."""
        for machine in self._types(pool):
            if not problem_of(pod, dataclasses.replace(pool, types=(machine,)), self._served):
                yield machine

    def _types(self, pool: Pool) -> list[MachineType]:
        if pool.name not in self._known:
            types = sorted(pool.types, key=lambda machine: -parse_quantity(machine.capacity.get("cpu", 0)))
            self._known[pool.name] = [self._without_daemons(pool, machine) for machine in types if machine.offers]
        return self._known[pool.name]

    def misfit(self, pod: Pod, matching: Sequence[Pool]) -> Constraint | None:
        """Return what keeps a pod off any new node of its `matching` pools, or None if one would take it."""
        matching = [pool for pool in matching if pool.spec.max != 0] or matching
        tolerated = [pool for pool in matching if not untolerated(pod, pool.taints)]
        if not tolerated:
            # The taint that a change brings is to blame before that of a group in which the pod never ran.
            changed = [pool for pool in matching if is_edited(pool.name, self._assembly.world.spec)]
            return binding_taint(pod, [pool.taints for pool in changed or matching])
        if any(any(self.types_for(pod, pool)) for pool in tolerated):
            return None
        types = [machine for pool in tolerated for machine in self._types(pool)]
        found = Shortfall("no-type-fits", pool=some_of([pool.name for pool in tolerated]))
        for resource, amount in pod_requests(pod, use_status=False, pod_level=True).items():
            largest = max((parse_quantity(machine.allocatable.get(resource, 0)) for machine in types), default=0)
            if resource not in self._served and amount > largest:
                asked, room = quantity(resource, amount), quantity(resource, largest)
                said = f"it requests {asked} {resource}, and the largest has {room}"
                found = replace(found, said=said, resource=resource, asked=asked, room=room)
        return found

    def failing(self, pod: Pod) -> Constraint | None:
        """Return why the pools that suit a pod launch nothing in the real cluster, if that holds for all of them."""
        failing = self._assembly.world.simulation.failing_pools
        suitable = [pool.name for pool in self.pools if failing and any(self.types_for(pod, pool))]
        return self.fault_of(suitable) if suitable and failing.issuperset(suitable) else None

    def fault_of(self, pools: Sequence[str]) -> Constraint:
        """Return why some failing pools launch nothing."""
        for fault in self._assembly.world.simulation.supply_faults:
            if fault.cause != "backoff" and fault.pools.intersection(pools):
                return Constraint("launches-nothing", pool=some_of(pools), said=fault.clause)
        return Constraint("scale-up-fails", pool=some_of(pools))

    def limit(self, pod: Pod, *, is_reached: bool) -> Constraint | None:
        """Return the limit of a pool that suits the pod. Unless one `is_reached` for sure, all must be at theirs."""
        suitable = [pool for pool in self.pools if self._can_launch(pod, pool)]
        growing = [pool for pool in suitable if self._may_grow(pod, pool)]
        if growing and not is_reached:
            return None
        for pool in sorted(suitable, key=lambda pool: (pool in growing, pool.spec.max == 0)):
            machine = next(self.types_for(pod, pool))
            if flag := self.exceeded_total([machine], self.totals):
                most = str(self.totals[flag])
                return Cap("pool-limit", by=flag, room=most, bound=f"limit of {most} in --{flag}")
            if pool.spec.limits or pool.spec.max is not None:
                limits = " and ".join(f"{resource} {amount}" for resource, amount in pool.spec.limits.items())
                bound = f"limit of {limits}" if limits else f"maximum size of {pool.spec.max}"
                return Cap("pool-limit", pool=pool.name, bound=f"{bound} of NodePool {pool.name}")
        return None

    def _can_launch(self, pod: Pod, pool: Pool) -> bool:
        """Return whether a type of the pool takes the pod, and is neither sold out nor only in a lost zone."""
        provider = self._assembly.provider
        return any(
            provider is None or provider.is_in_stock(pool.name, machine.name, offer.zone, offer.capacity_type)
            for machine in self.types_for(pod, pool)
            for offer in machine.offers
        )

    def binding_spread(self, pod: Pod) -> Constraint | None:
        """Return the hard spread for which Karpenter insists on what is sold out, if another offer suits the pod."""
        rules = [
            f"maxSkew {rule.max_skew} over {rule.topology_key}"
            for rule in pod.spec.topology_spread_constraints
            if rule.when_unsatisfiable == "DoNotSchedule" and rule.topology_key != HOSTNAME_LABEL
        ]
        provider = self._assembly.provider
        if not rules or provider is None or self._assembly.world.spec.supply.karpenter is None:
            return None
        for pool in self.pools:
            for machine in self.types_for(pod, pool):
                for offer in machine.offers:
                    is_in_stock = provider.is_in_stock(pool.name, machine.name, offer.zone, offer.capacity_type)
                    if is_in_stock and selects(pod, pool.labels(machine, offer)):
                        return Constraint("spread-sold-out", said=" and ".join(rules))
        return None

    def are_below_limits(self, pod: Pod) -> bool:
        """Return whether each pool that suits the pod may add a node for it."""
        return all(
            self._may_grow(pod, pool) and not self.exceeded_total([machine], self.totals)
            for pool in self.pools
            for machine in islice(self.types_for(pod, pool), 1)
        )

    def _may_grow(self, pod: Pod, pool: Pool) -> bool:
        return any(is_within_limits(pool, [*self.machines(pool), machine]) for machine in self.types_for(pod, pool))

    def takes(self, pod: Pod, what_if: WhatIf) -> bool:
        """Return whether the scheduler would put a pod on a new node, if no limit kept the pools from launching one."""
        info = what_if.interner.info(pod)
        for pool in self.pools:
            # Karpenter gives a node those values of the pool's open labels that the pod selects.
            suited = dataclasses.replace(pool, open_labels={**pool.open_labels, **(pod.spec.node_selector or {})})
            name, largest = f"{pool.name}-next", islice(self.types_for(pod, pool), 1)
            for node in (
                node_of(suited, machine, offer, name, ready=True) for machine in largest for offer in machine.offers
            ):
                with what_if.trial() as snapshot:
                    snapshot.add(empty_node(node))
                    if snapshot.check(info, name).is_success:
                        return True
        return False

    @cached_property
    def totals(self) -> dict[str, int]:
        """Return the Cluster Autoscaler's limits for the whole cluster, by flag and in the flag's unit."""
        spec = self._assembly.world.spec.supply.cluster_autoscaler
        if spec is None:
            return {}
        options = autoscaling_options(spec)
        return {
            "max-nodes-total": options.max_nodes_total,
            "cores-total": options.max_cores_total,
            "memory-total": options.max_memory_total // GIB,
        }

    def exceeded_total(self, added: Sequence[MachineType], totals: Mapping[str, int]) -> str:
        """Return the flag among `totals` that forbids adding these instances, or an empty text."""
        if not totals:
            return ""
        sizes = [
            *(node.status.capacity for node in self._assembly.server.all("Node").values()),
            *(machine.capacity for machine in added),
        ]
        cores, memory = (sum(parse_quantity(size.get(name, 0)) for size in sizes) / NANOS for name in ("cpu", "memory"))
        used = {"max-nodes-total": len(sizes), "cores-total": cores, "memory-total": memory / GIB}
        return next((flag for flag, most in totals.items() if 0 < most < used[flag]), "")

    def machines(self, pool: Pool) -> list[MachineType]:
        """Return the type of each instance that counts towards a pool's limits."""
        machines = self._assembly.provider.machines.values() if self._assembly.provider else ()
        return [machine.type for machine in machines if machine.pool.name == pool.name]

    def _without_daemons(self, pool: Pool, machine: MachineType) -> MachineType:
        labels, taken = pool.labels(machine, machine.offers[0]), Counter[str]()
        for pod, requests in self._daemons:
            if selects(pod, labels) and not untolerated(pod, pool.taints):
                taken.update(requests)
        left = {
            name: f"{max(parse_quantity(amount) - taken[name], 0)}n" for name, amount in machine.allocatable.items()
        }
        return dataclasses.replace(machine, allocatable=left)

    @cached_property
    def _daemons(self) -> list[tuple[Pod, Mapping[str, int]]]:
        pods = [daemon_pod(daemons) for daemons in self._assembly.server.all("DaemonSet").values()]
        return [(pod, pod_requests(pod, use_status=False, pod_level=True)) for pod in pods]


def labels_of(pools: Iterable[Pool]) -> list[Mapping[str, str]]:
    """Return the labels of each node that the pools can launch."""
    return [pool.labels(machine, offer) for pool in pools for machine in pool.types for offer in machine.offers]


def selects(pod: Pod, labels: Mapping[str, str], name: str = "") -> bool:
    """Return whether a node meets the pod's nodeSelector and required node affinity."""
    affinity = (pod.spec.affinity or Affinity()).node_affinity
    return required_node_affinity_matches(pod.spec.node_selector, affinity, labels, name)


def pinning(pod: Pod, left: Sequence[Node]) -> Constraint | None:
    """Return the pod's own selection of nodes, if that rules out all that are `left` after a loss."""
    if not left or any(selects(pod, node.metadata.labels, node.metadata.name) for node in left):
        return None
    return Constraint("pinned", said=selection_of(pod))


def is_within_limits(pool: Pool, machines: Sequence[MachineType]) -> bool:
    """Return whether a pool may have these instances."""
    most = pool.spec.max if pool.replicas is None else pool.replicas
    return (most is None or len(machines) <= most) and all(
        sum(parse_quantity(machine.capacity.get(name, 0)) for machine in machines) <= parse_quantity(limit)
        for name, limit in pool.spec.limits.items()
    )
