"""Which pools no pod of a simulation can use: they stay empty whatever happens, which is rarely what is meant."""

from __future__ import annotations

from collections.abc import Container, Iterator, Mapping, Sequence
from typing import Any

import msgspec

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, template_path
from stowplan_autoscaling.inputs.decode import without_nulls
from stowplan_autoscaling.inputs.spec.demand import Demand
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL, OS_LABEL, WINDOWS_ONLY, Pool
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.objects import Affinity, NodeAffinity, NodeSelectorRequirement, Pod
from stowplan_scheduler.quantity import parse_quantity
from stowplan_scheduler.resources import pod_requests
from stowplan_scheduler.selectors import required_node_affinity_matches
from stowplan_scheduler.tolerations import find_untolerated_taint


def unusable_pools(
    pools: Sequence[Pool], objects: Sequence[Manifest], demands: Sequence[Demand], served: Container[str] = ()
) -> Iterator[str]:
    """A warning for each such pool, with what keeps the first workload off it."""
    if not pools:
        return
    for index, pool in enumerate(pools):
        reasons = []
        for name, pod in pods_of(objects, demands):
            if not (reason := problem_of(pod, pool, served)):
                break
            reasons.append(f"{name} {reason}")
        else:
            if reasons:
                others = f", and {len(reasons) - 1} others neither" if len(reasons) > 1 else ""
                yield f"{pool.origin or f'spec.nodePools[{index}]'}: no pod can use {pool.name}: {reasons[0]}{others}"


def groups_over_zones(pools: Sequence[Pool], objects: Sequence[Manifest], demands: Sequence[Demand]) -> Iterator[str]:
    """A warning for each pool of the Cluster Autoscaler with several zones whose pods are not free in their choice."""
    wide = [(index, pool) for index, pool in enumerate(pools) if len(pool.spec.zones) > 1]
    if not wide:
        return
    with_disks = {each.described for each in objects if (each.value.get("spec") or {}).get("volumeClaimTemplates")}
    picky = [(name, pod) for name, pod in pods_of(objects, demands) if name in with_disks or minds_zones(pod)]
    for index, pool in wide:
        name = next((name for name, pod in picky if not problem_of(pod, pool)), None)
        if name is not None and pool.operation is not None and pool.operation.mode == "Scale":
            yield f"{pool.origin}: {name} has zone constraints, but mode Scale cannot choose a zone: split the pool"
        elif name is not None and pool.operation is None:
            yield (
                f"spec.nodePools[{index}].zones: {name} has zone constraints, but the Cluster Autoscaler assumes "
                f"that all new nodes of {pool.name} are in one zone and may leave its pods pending: give it a pool "
                "for each zone"
            )


def minds_zones(pod: Pod) -> bool:
    """Whether it has a rule about zones that must hold, or a claim, whose volume is likely to be in one."""
    spec, affinity = pod.spec, pod.spec.affinity or Affinity()
    keys = [*(spec.node_selector or ())]
    keys += [
        each.topology_key for each in spec.topology_spread_constraints if each.when_unsatisfiable == "DoNotSchedule"
    ]
    for rules in filter(None, (affinity.pod_affinity, affinity.pod_anti_affinity)):
        keys += [term.topology_key for term in rules.required_during_scheduling_ignored_during_execution]
    keys += [each.key for each in _expressions(pod)]
    return ZONE_LABEL in keys or any(each.persistent_volume_claim is not None for each in spec.volumes)


def _expressions(pod: Pod) -> list[NodeSelectorRequirement]:
    """Those of its required node affinity."""
    affinity = (pod.spec.affinity or Affinity()).node_affinity or NodeAffinity()
    nodes = affinity.required_during_scheduling_ignored_during_execution
    return [] if nodes is None else [each for term in nodes.node_selector_terms for each in term.match_expressions]


def wants_windows(pod: Pod) -> bool:
    """Whether it selects Windows nodes, or tolerates their usual taint."""
    values = [value for key, value in (pod.spec.node_selector or {}).items() if key.endswith(OS_LABEL)]
    values += [each.value for each in pod.spec.tolerations]
    for each in _expressions(pod):
        values += each.values if each.key.endswith(OS_LABEL) and each.operator == "In" else ()
    return "windows" in values


def pods_of(objects: Sequence[Manifest], demands: Sequence[Demand]) -> Iterator[tuple[str, Pod]]:
    """A pod of each workload. Those of DaemonSets are no reason for a node; what cannot be read is reported before."""
    for manifest in objects:
        template = at(manifest.value, *template_path(manifest.value))
        if manifest.kind not in {"DaemonSet", "PodTemplate"} and isinstance(template.get("spec"), dict):
            yield manifest.described, pod_of(at(template, "metadata"), template["spec"])
    for demand in demands:
        if demand.jobs is not None:
            template = (demand.jobs.template.get("spec") or {}).get("template") or {}
            yield f"a Job of {demand.name}", pod_of(template.get("metadata") or {}, template.get("spec") or {})


def pod_of(metadata: Mapping[str, Any], spec: Mapping[str, Any]) -> Pod:
    """A pod without a name, of a manifest or a template that has been checked."""
    names = {name: metadata[name] for name in ("labels", "annotations") if metadata.get(name)}
    try:
        return msgspec.convert({"metadata": names, "spec": spec}, Pod)
    except msgspec.ValidationError:
        return msgspec.convert(without_nulls({"metadata": names, "spec": spec}), Pod)


def problem_of(pod: Pod, pool: Pool, served: Container[str] = ()) -> str:
    """What keeps the pod off every machine of the pool, after its last change; "" if one takes it, after any change.

    `served`: extended resources that devices may provide.
    """
    problem = ""
    for each in (pool, *(after for _, after in pool.changes)):
        problem = _problem(pod, each, served)
        if not problem:
            return ""
    return problem


def _problem(pod: Pod, pool: Pool, served: Container[str]) -> str:
    taint = find_untolerated_taint(pool.taints, pod.spec.tolerations)
    if taint is not None and taint.key == WINDOWS_ONLY:
        return f"needs Linux (it does not select {OS_LABEL}: windows), and the pool's nodes run Windows"
    if taint is not None:
        return f"does not tolerate {taint.key}={taint.value}:{taint.effect}"
    selector, expressions = pod.spec.node_selector or {}, _expressions(pod)
    affinity = None if pod.spec.affinity is None else pod.spec.affinity.node_affinity
    keys = sorted({*selector, *(each.key for each in expressions)})
    requests = pod_requests(pod, use_status=False, pod_level=True)
    requests = {name: amount for name, amount in requests.items() if name not in served}
    asked = [*selector.items(), *((e.key, value) for e in expressions if e.operator == "In" for value in e.values)]
    chosen = {
        key: value for key, value in asked for each in pool.open_requirements if each.key == key and each.has(value)
    }
    matches: dict[tuple[str | None, ...], bool] = {}
    problem = "requires other node labels"
    for machine in pool.types:
        for offer in machine.offers:
            labels = {**pool.labels(machine, offer), **chosen, HOSTNAME_LABEL: pool.name}
            seen = tuple(map(labels.get, keys))
            if seen not in matches:
                matches[seen] = required_node_affinity_matches(selector, affinity, labels, pool.name)
            if matches[seen]:
                has = machine.allocatable
                short = next(
                    (name for name, amount in requests.items() if amount > parse_quantity(has.get(name, 0))), ""
                )
                if not short:
                    return ""
                problem = f"requests more {short} than {machine.name} has"
                break
    return problem
