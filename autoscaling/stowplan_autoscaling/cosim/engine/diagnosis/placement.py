"""Find the one cause for which a pod is not created or placed. Static checks, runs and drills all ask here."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Container
from functools import cached_property
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cluster.admission.pod_usage import tracked_for_pods
from stowplan_autoscaling.cluster.errors import ApiError
from stowplan_autoscaling.cluster.pods import ClusterPod
from stowplan_autoscaling.cosim.engine.observers.pods import PENDING, READY, STARTING, PodLife
from stowplan_autoscaling.cosim.loading.admission.pod_rules import AMONG_PODS, OF_NODES
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.results.findings.added_rules import added_clause
from stowplan_autoscaling.cosim.results.findings.causes.admission import quota_evidence, refusal_evidence
from stowplan_autoscaling.cosim.results.findings.causes.constraint import Cap, Constraint, Evidence, Shortfall
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import reason_clause, reason_has
from stowplan_autoscaling.inputs.frozen import NATIVE_GANG
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.supply.loops.karpenter_setup import BLACKLISTED
from stowplan_autoscaling.supply.refusals import Stop
from stowplan_scheduler.native_gangs import native_group_key
from stowplan_scheduler.objects import Pod, key_of
from stowplan_scheduler.quantity import parse_quantity

from .constraints import CORDON, added_affinity, binding_constraint, untolerated
from .launches import Launches, labels_of
from .node_labels import unmet_label
from .obstacles import owner_name
from .what_if import WhatIf

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.objects.quota import ResourceQuota
    from stowplan_autoscaling.cosim.engine.assembly import Assembly

_SOLD_OUT: Final = BLACKLISTED / SECOND + 30
"""Karpenter retries an offering that was out of stock within this many seconds."""


class _Charge(NamedTuple):
    """What a quota counts, in nanos: for one pod of a workload, and for all its replicas beyond its present pods."""

    per_pod: Counter[str]
    missing: Counter[str]


class Placement:
    """The pods of a simulated cluster at one moment. Nodes that are `leaving` do not count."""

    def __init__(self, assembly: Assembly, leaving: Container[str] = (), launches: Launches | None = None) -> None:
        self.assembly = assembly
        self.leaving = leaving
        self.launches = launches or Launches(assembly)
        self._clues = assembly.world.recorder.clues

    def lives(self, workload: str, *states: str) -> list[PodLife]:
        """Return the workload's pods that are in these states, the oldest first."""
        return [life for life in self._lives.get(workload, ()) if life.state in states]

    @cached_property
    def _lives(self) -> dict[str, list[PodLife]]:
        lives = defaultdict(list)
        for life in self.assembly.book.lives.values():
            lives[owner_name(life)].append(life)
        return lives

    def pending(self, workload: str) -> ClusterPod | None:
        """Return the newest Pending pod of a workload, preferably one that the node autoscaler has refused."""
        keys = [life.key for life in reversed(self.lives(workload, PENDING))]
        key = max(keys, key=self._clues.unhelped.__contains__, default="")
        pod: ClusterPod | None = self.assembly.server.find("Pod", key)
        return pod

    def on_present_nodes(self, pod: Pod) -> Constraint | None:
        """Return the scheduler's rule that keeps a pod off the present nodes."""
        return binding_constraint(self.assembly.scheduler, pod, self.leaving, self._given_taints)

    @cached_property
    def _given_taints(self) -> dict[str, set[str]]:
        """Return the keys of the taints that each node had before the run."""
        given = {}
        for node in self.assembly.world.simulation.of("Node"):
            spec = at(node.value, "spec")
            given[node.name] = {taint["key"] for taint in entries(spec, "taints")}
            if spec.get("unschedulable"):
                given[node.name].add(CORDON)
        return given

    def why_pending(self, workload: str, pod: ClusterPod) -> Constraint | None:
        """Return the rule of the scheduler or the node autoscaler that binds a pod, which need not exist yet."""
        frozen = self.assembly.world.simulation.frozen
        unplaced = frozen.of_other_schedulers.get(workload) if frozen and pod.spec.scheduling_group else None
        if unplaced is not None and unplaced.reason == NATIVE_GANG:
            return Constraint("native-gang", said=native_group_key(pod))
        found = self.on_present_nodes(pod)
        life = self.assembly.book.lives.get(pod.key)
        if found is not None and found.rule == "host-port":
            found = replace(found, by=self._port_holders(workload, pod))
        if life is not None and life.is_own:
            if found is not None and found.rule == "host-port":
                return replace(found, rule="daemon-host-port")
            if isinstance(found, Shortfall):
                said = f"Insufficient {found.resource}" if found.resource else "Too many pods"
                return Shortfall("daemon-no-room", said=said, priority=pod.spec.priority or 0)
        elif self.launches.pools and (life is None or life.attempts):
            found = self._why_no_new_node(pod, found, is_real=life is not None)
        if found is None:
            return None
        kinds = AMONG_PODS if reason_has(found.rule, Trait.POD_RULE) else OF_NODES
        added = added_clause(self.assembly.world.simulation, [workload], kinds)
        return replace(found, running=len(self.lives(workload, READY, STARTING)), added=added or found.added)

    def _port_holders(self, workload: str, pod: Pod) -> str:
        """Name the other workloads whose running pods have a host port of this pod."""
        wanted, pods = _host_ports(pod), self.assembly.server.all("Pod")
        running = (life for life in self.assembly.book.lives.values() if life.state in {READY, STARTING})
        holders = {owner_name(life) for life in running if wanted & _host_ports(pods[life.key])}
        return some_of(sorted(holders - {workload}), 2)

    def _why_no_new_node(self, pod: ClusterPod, present: Constraint | None, *, is_real: bool) -> Constraint | None:
        """Return why the node autoscaler does not help a pod that `present` keeps off the present nodes."""
        refusal = refusal_of(self.assembly, pod)
        if refusal and present and not present.also and reason_has(present.rule, Trait.LEFT_BEHIND):
            return present
        if present and not refusal:
            # The autoscaler thinks that the pod fits if only the scheduler's configuration has the rule.
            own = present if present.rule == "default-spread" else added_affinity(self.assembly.scheduler, pod)
            if own is not None:
                return replace(own, added="the node autoscaler does not know the scheduler's configuration")
        if refusal and reason_has(refusal.rule, Trait.POOL_RULE):
            return refusal
        pools = self.launches.matching(pod)
        if not pools:
            return self._missing_label(pod, present) or present or refusal
        if misfit := self.launches.misfit(pod, pools):
            return misfit
        # What else the present nodes lack, a new one may have.
        present = present and replace(present, also="")
        if present and (failing := self.launches.failing(pod)):
            return replace(failing, also=reason_clause(present.evidence))
        if not is_real:
            return self.launches.limit(pod, is_reached=False) or present
        has_groups = self.assembly.world.spec.supply.cluster_autoscaler is not None
        if has_groups and isinstance(refusal, Cap) and self.launches.are_below_limits(pod):
            # The group at its maximum is one that the pod cannot use.
            refusal = Constraint("no-node", said=refusal.said)
        if refusal and present and reason_has(present.rule, Trait.HOLDS_ON_NEW_NODES):
            if refusal.rule == "no-node" or not self.launches.takes(pod, self._what_if):
                return present
        if refusal and refusal.rule == "out-of-stock" and (spread := self.launches.binding_spread(pod)):
            return replace(spread, also=reason_clause(refusal.evidence))
        if isinstance(refusal, Cap) and present and present.rule in {"max-pods", "volume"}:
            # The nodes have CPU and memory to spare, so another type may help as well as a higher limit.
            return replace(self.with_limit(pod, refusal), also=reason_clause(present.evidence))
        return refusal and self.with_limit(pod, refusal)

    @cached_property
    def _what_if(self) -> WhatIf:
        return WhatIf(self.assembly.world, self.assembly.book, self.assembly.stores)

    def with_limit(self, pod: Pod, refusal: Constraint) -> Constraint:
        """Return a refusal of the node autoscaler with the pool and the limit behind it, if there is one."""
        limit = self.launches.limit(pod, is_reached=True) if refusal.rule == "pool-limit" else None
        return replace(limit, said=refusal.said) if limit else refusal

    def _missing_label(self, pod: Pod, present: Constraint | None) -> Constraint | None:
        """Return the label that no pool sets, if a new node with it would help."""
        pools = [pool for pool in self.launches.pools if not untolerated(pod, pool.taints)]
        if present is None or reason_has(present.rule, Trait.LABEL_RULE):
            nodes = self.assembly.server.all("Node")
            staying = [node.metadata.labels for name, node in nodes.items() if name not in self.leaving]
            return unmet_label(pod, [*staying, *labels_of(self.launches.pools)])
        is_full = reason_has(present.rule, Trait.NEEDS_MORE_NODES)
        if pools and is_full and (unmet := unmet_label(pod, labels_of(pools))):
            return replace(unmet, rule="pool-label", pool=pools[0].name)
        return None

    def why_refused(self, workload: str) -> Evidence:
        """Return the rule of admission or the quota that refuses the missing pods of a workload, if there is one."""
        server, admission, sample = self.assembly.server, self.assembly.admission, self._next_pod(workload)
        if sample is None:
            return {}
        try:
            usage = admission.usages.of(admission.defaulted(sample))
        except ApiError as error:
            return refusal_evidence(sample, server.all("PriorityClass"), server.all("LimitRange").values(), str(error))
        for quota in server.all("ResourceQuota").values():
            if (own := self._charge(workload, quota)) is None:
                continue
            if complaint := usage.complaint(tracked_for_pods(quota.spec.hard or ())):
                return Constraint("refused", said=f"ResourceQuota {key_of(quota.metadata)}: {complaint}").evidence
            used = {resource: parse_quantity(amount) for resource, amount in (quota.status.used or {}).items()}
            total = Counter(used)
            total.update(own.missing)
            if evidence := quota_evidence(quota, total, own.per_pod, used, self._extra(workload, own, quota)):
                return evidence
        return {}

    def _extra(self, workload: str, own: _Charge, quota: ResourceQuota) -> Counter[str]:
        """Return the room that a quota needs for its other refused workloads, and for the largest surge pod."""
        missing, surge = Counter[str](), own.per_pod.copy()
        for name in self._refused:
            if name != workload and (other := self._charge(name, quota)):
                missing += other.missing
                surge |= other.per_pod
        return missing + surge

    @cached_property
    def _refused(self) -> list[str]:
        """Return the workloads that lack replicas, and of which the API server has refused a pod."""
        workloads = self.assembly.book.workloads.values()
        short = (workload.name for workload in workloads if workload.active < (workload.replicas or 0))
        return [name for name in short if self._clues.refusal_of(name)]

    def _next_pod(self, workload: str) -> ClusterPod | None:
        """Return the pod that the controller of a replicated workload would create next, before admission."""
        key = Key.parse(workload)
        owner = self.assembly.server.find(key.kind, key.path) if key.kind in REPLICATED else None
        if owner is None:
            return None
        metadata = replace(owner.spec.template.metadata, name=key.name, namespace=key.namespace)
        return ClusterPod(metadata=metadata, spec=owner.spec.template.spec)

    def _charge(self, workload: str, quota: ResourceQuota) -> _Charge | None:
        """Return what a quota counts for a workload, or None if its pods never come before that quota."""
        key, server, admission = Key.parse(workload), self.assembly.server, self.assembly.admission
        if key.namespace != quota.metadata.namespace or (sample := self._next_pod(workload)) is None:
            return None
        try:
            usage = admission.usages.of(admission.defaulted(sample))
        except ApiError:
            return None
        if not all(map(usage.matches, quota.spec.requirements)):
            return None
        per_pod = Counter({resource: amount.nanos for resource, amount in usage.amounts})
        replicas = server.get(key.kind, key.path).spec.replicas
        missing = Counter({resource: replicas * amount for resource, amount in per_pod.items()})
        for life in self.lives(workload, PENDING, STARTING, READY):
            for resource, amount in admission.usages.of(server.get("Pod", life.key)).amounts:
                missing[resource] -= amount.nanos
        return _Charge(per_pod, missing)


def _host_ports(pod: Pod) -> set[tuple[int, str]]:
    containers = (*pod.spec.containers, *pod.spec.init_containers)
    return {(port.host_port, port.protocol) for container in containers for port in container.ports if port.host_port}


def refusal_of(assembly: Assembly, pod: ClusterPod) -> Constraint | None:
    """Return why the node autoscaler last launched no node for a pod, if it has said so."""
    world = assembly.world
    refusal = world.recorder.clues.unhelped.get(pod.key)
    if refusal is None:
        return None
    if Stop.MIN_VALUES in refusal.stops:
        return Constraint("min-values")
    # Any pool at its limit is reported, even if the one that suits the pod has room and fails to launch nodes.
    has_failing_pool = bool(refusal.stops & (Stop.BACKOFF | Stop.UNHEALTHY))
    sold_out = world.recorder.clues.out_of_stock
    # Once the small types are sold out, Karpenter says that all the others exceed the limits.
    is_limited = Stop.LIMIT in refusal.stops and not (sold_out and Launches(assembly).are_below_limits(pod))
    if is_limited and (not has_failing_pool or Launches(assembly).limit(pod, is_reached=False)):
        return Cap("pool-limit", said=refusal.message)
    sliced = {name for pool in world.simulation.pools for amounts in pool.assumed_amounts.values() for name in amounts}
    limited = {name for container in pod.spec.containers for name in container.resources.limits or ()}
    if Stop.NO_TYPE in refusal.stops and sliced & limited:
        return Constraint("gpu-slices")
    if sold_out is not None and (Stop.BACKOFF in refusal.stops or world.seconds - sold_out.seconds <= _SOLD_OUT):
        if sold_out.pool in world.simulation.failing_pools:
            return Launches(assembly).fault_of([sold_out.pool])
        return Constraint("out-of-stock", said=sold_out.message)
    return Constraint("no-node", said=refusal.message) if refusal.message else None
