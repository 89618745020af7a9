"""This module checks whether the cluster would survive the loss of its largest node or of a zone.

Two things can go wrong: all replicas of a workload are in the lost place, or the displaced pods find no node. A pod
counts as safe if a node autoscaler can launch a node for it within the limits of the pools. Placeholder pods (negative
priority) are preempted.
"""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from math import inf
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.engine.observers.node_pools import pool_name
from stowplan_autoscaling.cosim.loading.workloads.pool_use import problem_of
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.findings.causes.constraint import Constraint, UnusableVolume
from stowplan_autoscaling.cosim.results.report import FindingCost
from stowplan_autoscaling.inputs.ecosystem.clouds import group_of, is_serverless
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL, INSTANCE_TYPE_LABEL, node_of
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import claim_keys
from stowplan_scheduler.selectors import NodeQuery, label_selector_matches

from .launches import pinning
from .sizes import Sizes, amounts
from .what_if import WhatIf, empty_node

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.report import Finding
    from stowplan_autoscaling.supply.pools import Pool
    from stowplan_scheduler.framework.pod_info import PodInfo

_MOST_PLACED: Final = 100
"""Above this many displaced pods, only one pod of each workload is placed, and the total requests must fit."""


def concentrations(what_if: WhatIf, real: Collection[str]) -> Iterator[Finding]:
    """Yield findings for workloads with several replicas, all on one node or in one zone although others exist.

    Only `real` nodes are named.
    """
    nodes: dict[str, list[str]] = defaultdict(list)
    for name, pods in what_if.movable.items():
        for pod in pods:
            if pod.priority >= 0 and Key.parse(owner := what_if.owner(pod)).kind in REPLICATED:
                nodes[owner].append(name)
    zone_of = _zones(what_if)
    has_zones = len(set(zone_of.values()) - {""}) > 1
    found: dict[str, dict[str, str]] = {"node": {}, "zone": {}}
    for owner, names in sorted(nodes.items()):
        if len(names) == 1 or len(what_if.nodes) == 1:
            continue
        if is_serverless(what_if.nodes[names[0]].metadata.labels):
            continue
        if len(set(names)) == 1:
            found["node"][owner] = names[0]
        elif has_zones and len({zone_of[name] for name in names}) == 1 and zone_of[names[0]]:
            found["zone"][owner] = zone_of[names[0]]
    for cause, places in found.items():
        if places:
            named = sorted({place for place in places.values() if cause == "zone" or place in real})
            yield finding("replicas-not-spread", places, cause=cause, places=some_of(named))


def broken_spreads(what_if: WhatIf) -> Iterator[Finding]:
    """Yield the workloads that have a pod which the scheduler's PodTopologySpread would refuse where it runs."""
    pods: dict[str, list[tuple[str, PodInfo]]] = defaultdict(list)
    for name, movable in what_if.movable.items():
        for pod in movable:
            if pod.pod.spec.topology_spread_constraints:
                pods[what_if.owner(pod)].append((name, pod))
    for owner, placed in sorted(pods.items()):
        for rule in placed[0][1].pod.spec.topology_spread_constraints:
            key = rule.topology_key
            domains = [what_if.nodes[name].metadata.labels.get(key) for name, _ in placed]
            counts = Counter(domains)
            fullest, most = counts.most_common(1)[0]
            is_minor = most <= rule.max_skew or (key == HOSTNAME_LABEL and most * 2 < len(placed))
            if rule.when_unsatisfiable != "DoNotSchedule" or is_minor:
                continue
            name, pod = placed[domains.index(fullest)]
            spec = replace(pod.pod.spec, node_name="", topology_spread_constraints=(rule,))
            with what_if.trial() as snapshot:
                snapshot.remove_pod(pod, name)
                status = snapshot.check(what_if.interner.info(replace(pod.pod, spec=spec)), name)
            if status.plugin == "PodTopologySpread":
                every = {node.metadata.labels.get(key) for node in what_if.nodes.values()} - {None}
                shown = some_of([str(count) for count in sorted((counts[each] for each in every), reverse=True)], 6)
                yield finding("spread-violated", [owner], counts=shown, key=key, skew=rule.max_skew)
                break


def losses(what_if: WhatIf, pools: Sequence[Pool], sizes: Sizes, real: Collection[str]) -> Iterator[Finding]:
    """Yield findings if losing the largest node or the worst zone leaves pods Pending. `pools` can grow."""
    infos = [what_if.info(name) for name, node in what_if.nodes.items() if not is_serverless(node.metadata.labels)]
    if len(infos) < 2:
        return
    largest = max(
        infos, key=lambda info: (info.allocatable.milli_cpu, info.allocatable.memory, info.requested.milli_cpu)
    )
    zones: dict[str, list[str]] = defaultdict(list)
    for name, zone in _zones(what_if).items():
        if zone and not is_serverless(what_if.nodes[name].metadata.labels):
            zones[zone].append(name)
    places = {"node": {largest.name: [largest.name]}, "zone": zones if len(zones) > 1 else {}}
    refused: dict[tuple[str, object], bool] = {}
    for cause, options in places.items():
        tried = {
            place: _Loss(what_if, pools, sizes, nodes, refused, zone=place if cause == "zone" else None)
            for place, nodes in sorted(options.items())
        }
        stranded = {place: loss.stranded() for place, loss in tried.items()}
        place = max(stranded, key=lambda each: stranded[each].total(), default="")
        by_rule: dict[str, list[str]] = defaultdict(list)
        for name, _ in stranded[place].most_common() if place else ():
            by_rule[tried[place].ties[name].rule].append(name)
        for objects in by_rule.values():
            named = place if cause == "zone" or place in real else ""
            pods, tie = sum(stranded[place][name] for name in objects), tried[place].ties[objects[0]]
            evidence = tie.evidence
            if cause == "node" and (group := group_of(what_if.nodes[place].metadata.labels)):
                evidence = {"pool": group, **evidence}
            yield finding("no-room-after-loss", objects, FindingCost(), cause=cause, place=named, pods=pods, **evidence)


def _zones(what_if: WhatIf) -> dict[str, str]:
    return {name: node.metadata.labels.get(ZONE_LABEL, "") for name, node in what_if.nodes.items()}


class _Loss:
    """This class simulates the loss of some nodes. No node can be launched in `zone` either."""

    def __init__(
        self, what_if: WhatIf, pools: Sequence[Pool], sizes: Sizes, lost: Sequence[str],
        refused: dict[tuple[str, object], bool], zone: str | None,
    ) -> None:  # fmt: skip
        self._what_if = what_if
        self._sizes = sizes
        self._lost = lost
        self._zone = zone
        self.ties: dict[str, Constraint] = defaultdict(Constraint)
        """By stranded workload, this is what ties it to the lost nodes, so that more room would not help."""
        self._refused = refused
        """Whether a pool refuses a shape of pods, by the pool's name and the shape. All losses share the answers."""
        self._left = sorted(what_if.nodes.keys() - set(lost))
        self._source = {pod.key: name for name in lost for pod in what_if.movable[name] if pod.priority >= 0}
        self._headroom = {pool.name: self._headroom_of(pool) for pool in pools}
        self._pools = [pool for pool in pools if self._headroom[pool.name] > 0]

    def stranded(self) -> Counter[str]:
        """Return, by workload, a lower bound on the number of pods that would stay Pending."""
        what_if = self._what_if
        pods = what_if.unbound([pod for name in self._lost for pod in what_if.movable[name] if pod.priority >= 0])
        found: Counter[str] = Counter()
        with what_if.trial() as snapshot:
            homeless = [pod for pod in pods if not self._gets_new_node(pod) and not self._is_meant_to_wait(pod)]
            if not homeless:
                return found
            for name in self._lost:
                snapshot.remove(name)
            for name in self._left:
                for pod in what_if.movable[name]:
                    if pod.priority < 0:
                        snapshot.remove_pod(pod, name)
            at_least = self._short_of_room(homeless)
            if len(homeless) > _MOST_PLACED:
                homeless = list({what_if.owner(pod): pod for pod in homeless}.values())[:_MOST_PLACED]
            survivors = {what_if.owner(pod) for name in self._left for pod in what_if.movable[name]}
            for pod in homeless:
                owner = what_if.owner(pod)
                if snapshot.schedule_anywhere(pod) is None and (owner not in survivors or self._lacks_room(pod)):
                    found[owner] += 1
                    if owner not in self.ties:
                        self.ties[owner] = self._tie(pod)
        return max(found, at_least, key=Counter.total)

    def _tie(self, pod: PodInfo) -> Constraint:
        if pinned := pinning(pod.pod, [self._what_if.nodes[name] for name in self._left]):
            return pinned
        weightless = replace(pod.pod, spec=replace(pod.pod.spec, containers=(), init_containers=(), resources=None))
        info = self._what_if.interner.info(weightless)
        with self._what_if.trial() as snapshot:
            if (
                _has_claims(pod)
                and snapshot.schedule_anywhere(info) is None
                and {"VolumeBinding", "VolumeZone"} & self._what_if.objections(info).keys()
            ):
                return UnusableVolume("volume-lost", claims=some_of(list(claim_keys(pod.pod))))
        return Constraint()

    def _is_meant_to_wait(self, pod: PodInfo) -> bool:
        """Return whether the pod must avoid its replicas, and every remaining node that it selects has one."""
        what_if, spec = self._what_if, pod.pod.spec
        apart = spec.affinity.pod_anti_affinity if spec.affinity else None
        if spec.affinity is None or apart is None or not apart.required_during_scheduling_ignored_during_execution:
            return False
        terms = apart.required_during_scheduling_ignored_during_execution
        if not any(label_selector_matches(term.label_selector, pod.pod.metadata.labels) for term in terms):
            return False
        query = NodeQuery.of(spec.node_selector, spec.affinity.node_affinity)
        nodes = [name for name in self._left if query.matches(what_if.nodes[name].metadata.labels, name)]
        return bool(nodes) and all(what_if.owner(pod) in map(what_if.owner, what_if.movable[name]) for name in nodes)

    def _lacks_room(self, pod: PodInfo) -> bool:
        """Return whether the pod lacks room, the only risk: a one-per-node or one-per-zone replica is meant to wait."""
        objections = self._what_if.objections(pod)
        return "NodeResourcesFit" in objections and not (self._zone is not None and _has_claims(pod))

    def _short_of_room(self, pods: Sequence[PodInfo]) -> Counter[str]:
        """Count by workload the fewest (so the largest) pods that must stay Pending for total CPU and memory to fit."""
        infos = [self._what_if.info(name) for name in self._left]
        options = []
        for resource in ("cpu", "memory"):
            excess = sum(pod.shape.fit.get(resource) for pod in pods)
            excess -= sum(max(info.allocatable.get(resource) - info.requested.get(resource), 0) for info in infos)
            behind: Counter[str] = Counter()
            for pod in sorted(pods, key=lambda pod: -pod.shape.fit.get(resource)) if excess > 0 else ():
                behind[self._what_if.owner(pod)] += 1
                excess -= pod.shape.fit.get(resource)
                if excess <= 0:
                    break
            options.append(behind)
        return max(options, key=Counter.total)

    # ---- new nodes ---------------------------------------------------------------------------

    def _headroom_of(self, pool: Pool) -> float:
        """Return the most millicores that the pool may still launch in the remaining zones."""
        sizes = self._sizes.of(pool)
        if not any(offer.zone != self._zone for size in sizes for offer in size.type.offers):
            return 0.0
        nodes = [self._what_if.nodes[name] for name in self._left]
        own = [amounts(node.status.capacity) for node in nodes if pool_name(node.metadata.labels) == pool.name]
        room = inf if pool.spec.max is None else (pool.spec.max - len(own)) * max(size.cpu for size in sizes)
        limit, _ = amounts(pool.spec.limits)
        return min(room, limit - sum(cpu for cpu, _ in own)) if limit else room

    def _gets_new_node(self, pod: PodInfo) -> bool:
        """Return whether a pool can launch a node for the pod, and deduct the pod from that pool's headroom."""
        wanted = pod.shape.fit.milli_cpu
        pools = (pool for pool in self._pools if self._headroom[pool.name] >= wanted and self._takes(pool, pod))
        pool = next(pools, None)
        if pool is not None:
            self._headroom[pool.name] -= wanted
        return pool is not None

    def _refuses(self, pool: Pool, pod: PodInfo) -> bool:
        question = pool.name, pod.shape
        if question not in self._refused:
            self._refused[question] = bool(problem_of(pod.pod, pool))
        return self._refused[question]

    def _takes(self, pool: Pool, pod: PodInfo) -> bool:
        """Return whether a new node of the pool in a remaining zone could run the pod."""
        source = self._source[pod.key]
        labels: Mapping[str, str] = self._what_if.nodes[source].metadata.labels
        if pool_name(labels) != pool.name and self._refuses(pool, pod):
            return False
        spec = pod.pod.spec
        is_free = not _has_claims(pod) and ZONE_LABEL not in spec.node_selector
        if self._zone is None or (is_free and (spec.affinity is None or spec.affinity.node_affinity is None)):
            return True
        sizes = self._sizes.of(pool)
        kind = max(sizes, key=lambda size: (size.type.name == labels.get(INSTANCE_TYPE_LABEL), size.cpu)).type
        for offer in kind.offers:
            if offer.zone != self._zone:
                with self._what_if.trial() as snapshot:
                    snapshot.rewrite(source, empty_node(node_of(pool, kind, offer, source, ready=True)))
                    if snapshot.check(pod, source).plugin in {"", "PodTopologySpread", "InterPodAffinity"}:
                        return True
        return False


def _has_claims(pod: PodInfo) -> bool:
    return any(volume.persistent_volume_claim is not None for volume in pod.pod.spec.volumes)
