"""Find settings that can never take effect: rules that no value reaches, and selectors that match nothing."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.edits.origins import Origins
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.demand.keda.objects import DEFAULT_COOLDOWN_PERIOD
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import Affinity
from stowplan_scheduler.quantity import parse_quantity
from stowplan_scheduler.selectors import LabelQuery

from .missing_targets import missing_targets

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly
    from stowplan_autoscaling.cosim.engine.world import World
    from stowplan_autoscaling.cosim.results.report import Finding
    from stowplan_scheduler.objects import Pod

    from .replica_rules import ReplicaRules

_CODE: Final = "setting-without-effect"
_LONGEST_WINDOW: Final = 3600
"""The API server refuses a longer stabilization window."""
_OF_LIMIT: Final = 0.8
"""A target that cannot be reached is advised to be this share of the limit."""


def inert_settings(assembly: Assembly, autoscalers: Sequence[ReplicaRules]) -> Iterator[Finding]:
    """Yield the findings about the settings of the autoscalers and the placement rules of the workloads."""
    pods = _pod_of_each_workload(assembly)
    yield from missing_targets(assembly.world.simulation)
    yield from _expander(assembly.world)
    for rules in autoscalers:
        yield from _cooldown(rules)
        if rules.workload in pods:
            yield from _unreachable_targets(rules, pods[rules.workload])
    yield from _spreading(assembly, pods)


def _spreading(assembly: Assembly, pods: Mapping[str, Pod]) -> Iterator[Finding]:
    labels: dict[str, list[Mapping[str, str]]] = defaultdict(list)
    for pod in assembly.server.all("Pod").values():
        labels[pod.metadata.namespace].append(pod.metadata.labels)
    for name, pod in sorted(pods.items()):
        for rule in pod.spec.topology_spread_constraints:
            # No pod counts towards the skew, so every node looks alike.
            if not any(map(LabelQuery.of(rule.label_selector).matches, labels[pod.metadata.namespace])):
                yield finding(_CODE, [name], cause="spread-selector", key=rule.topology_key)
                break
        if key := _unknown_preference(assembly, pod):
            yield finding(_CODE, [name], cause="topology-key", key=key)


def _cooldown(rules: ReplicaRules) -> Iterator[Finding]:
    scaled = rules.scaled
    # Charts write KEDA's default into every ScaledObject, so only another value shows an intention.
    if scaled is None or scaled.cooldown_period == DEFAULT_COOLDOWN_PERIOD:
        return
    least, cooldown, window = scaled.spec.min_replica_count, scaled.cooldown_period, rules.window("down")
    if least and scaled.spec.idle_replica_count is None and cooldown != window:
        objects = rules.scaler, rules.workload
        seconds = str(min(cooldown, _LONGEST_WINDOW))
        yield finding(_CODE, objects, cause="cooldown", cooldown=cooldown, least=least, window=window, seconds=seconds)


def _unreachable_targets(rules: ReplicaRules, pod: Pod) -> Iterator[Finding]:
    spec = rules.hpa.spec
    if spec.min_replicas == spec.max_replicas or rules.has_asked_for_more:
        return
    for resource in filter(None, (metric.resource for metric in spec.metrics)):
        target, ceiling = resource.target.average_utilization, _highest_utilization(pod, resource.name)
        if target is None or ceiling is None:
            continue
        threshold = target * (1 + rules.tolerances.scale_up)
        if ceiling <= threshold:
            yield finding(
                _CODE,
                (rules.scaler, rules.workload),
                cause="target-above-limit",
                metric=resource.name,
                target=target,
                threshold=threshold,
                ceiling=ceiling,
                reachable=int(_OF_LIMIT * ceiling),
            )


def _highest_utilization(pod: Pod, resource: str) -> float | None:
    """Return the pod's limit in percent of its request, or None if a container lacks either."""
    requests, limits = 0, 0
    sidecars = [container for container in pod.spec.init_containers if container.restart_policy == "Always"]
    for container in (*pod.spec.containers, *sidecars):
        request = (container.resources.requests or {}).get(resource)
        limit = (container.resources.limits or {}).get(resource)
        if request is None or limit is None:
            return None
        requests += parse_quantity(request)
        limits += parse_quantity(limit)
    return 100 * limits / requests if requests and limits else None


def _expander(world: World) -> Iterator[Finding]:
    autoscaler, pools = world.spec.supply.cluster_autoscaler, world.simulation.pools
    if autoscaler is None or "priority" not in autoscaler.expander or len(pools) < 2:
        return
    if len({pool.spec.priority for pool in pools}) == 1 and Origins(world.simulation).node_groups:
        following = [*autoscaler.expander, "random"][autoscaler.expander.index("priority") + 1]
        yield finding(_CODE, [f"NodePool {pool.name}" for pool in pools], cause="expander-priorities", by=following)


def _pod_of_each_workload(assembly: Assembly) -> dict[str, Pod]:
    pods = assembly.server.all("Pod")
    return {life.workload.name: pods[key] for key, life in assembly.book.lives.items() if life.workload is not None}


def _unknown_preference(assembly: Assembly, pod: Pod) -> str:
    """Return the topologyKey of a pod's rule for spreading that is a label of no node, or "" if there is none."""
    keys = [
        rule.topology_key for rule in pod.spec.topology_spread_constraints if rule.when_unsatisfiable != "DoNotSchedule"
    ]
    apart = (pod.spec.affinity or Affinity()).pod_anti_affinity
    if apart:
        preferred = apart.preferred_during_scheduling_ignored_during_execution
        keys += [weighted.pod_affinity_term.topology_key for weighted in preferred]
    # Charts and operators prefer several zones whether or not a cluster has any, so that is no mistake.
    keys = [key for key in keys if key != ZONE_LABEL]
    if apart:
        keys += [term.topology_key for term in apart.required_during_scheduling_ignored_during_execution]
    nodes = assembly.server.all("Node").values()
    return next((key for key in keys if nodes and not any(key in node.metadata.labels for node in nodes)), "")
