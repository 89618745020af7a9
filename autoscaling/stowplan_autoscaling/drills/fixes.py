"""This module proposes a change for each finding of a drill, as part of a candidate, so that a run can confirm it."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from stowplan_autoscaling.inputs.needs import ONE_POD, Need
from stowplan_autoscaling.loading.checks.known import labels_of_node
from stowplan_autoscaling.loading.checks.pool_use import pod_of
from stowplan_autoscaling.loading.needs import manager_of
from stowplan_autoscaling.loading.owners import at, entries, is_selected_by, target_of, template_of
from stowplan_autoscaling.loading.rebuilding import replicas_of
from stowplan_autoscaling.results.findings.advice import by_advice
from stowplan_autoscaling.results.findings.wording import usual_fix
from stowplan_autoscaling.supply.pools import CAPACITY_TYPE_LABEL, HOSTNAME_LABEL, ON_DEMAND, SPOT, Pool
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.quantity import NANOS, parse_quantity
from stowplan_scheduler.resources import pod_requests

from .peak import patch_of
from .result import DrillResult, Fix

if TYPE_CHECKING:
    from stowplan_autoscaling.loading.load import LoadedSimulation
    from stowplan_autoscaling.loading.manifests import Manifest
    from stowplan_autoscaling.results.report import Finding

Change = dict[str, Any]
_BOUNDS: Final = {
    "HorizontalPodAutoscaler": ("minReplicas", "maxReplicas"),
    "ScaledObject": ("minReplicaCount", "maxReplicaCount"),
}
_NO_HARM: Final = ("upgrade-slowed", "drill-redundancy-lost")
_OF_NODES: Final = ("no-room", "pool-limit", "spot-only")
"""The fixes for these causes change nodes or pools, and not the objects of the finding."""
_MOST_NODES: Final = 200


class _CannotRunError(Exception):
    """The advice cannot be expressed as a change of the simulation."""


def fixes_of(drill: DrillResult, loaded: LoadedSimulation) -> list[Fix]:
    """Return a fix for each finding of harm. One without a `change` is only advice."""
    fixer = _Fixer(drill, loaded)
    return [fix for each in drill.findings if each.code not in _NO_HARM for fix in fixer.fixes(each)]


def with_equal_risks(drill: DrillResult, needs: Mapping[str, Need]) -> DrillResult:
    """Add to the workloads that an upgrade drained at once all others that are as small and have no budget.

    Which of them it hits is chance, so fixing one at a time would take a run for each.
    """
    findings = list(drill.findings)
    for index, found in enumerate(findings):
        if drill.kind == "upgrade" and found.cause == "drained-together":
            most = max(harm.replicas for harm in drill.harms if harm.workload in found.objects)
            alike = [
                name for name, need in needs.items() if need.is_plain and not need.budgets and 1 < need.replicas <= most
            ]
            others = [name for name in alike if name not in drill.workloads]
            findings[index] = replace(found, objects=(*found.objects, *others))
    return replace(drill, findings=tuple(findings))


class _Fixer:
    def __init__(self, drill: DrillResult, loaded: LoadedSimulation) -> None:
        self._drill = drill
        self._loaded = loaded
        self._objects = {each.described: each for each in (*loaded.objects, *loaded.pool_objects)}
        self._scalers = {target_of(each): each for each in loaded.of(*_BOUNDS)}
        self._harms = {each.workload: each for each in drill.harms}

    def fixes(self, found: Finding) -> Iterator[Fix]:
        """Yield one fix for each group of the finding's objects that needs the same."""
        if not found.objects:
            yield Fix(text=found.fix)
        # A budget that waits for pods which never come back is doing its job. Another finding has the cause.
        waiting = {name for each in self._drill.harms if each.missing for name in each.need.budgets}
        for advice, names in by_advice(found, self._loaded.needs).items():
            groups: dict[tuple[str, bool], list[str]] = defaultdict(list)
            for name in names:
                if found.cause != "pdb-waits" or name not in waiting:
                    groups[("", False) if advice or found.cause in _OF_NODES else self._traits(name)].append(name)
            for (manager, _), some in groups.items():
                if advice:
                    yield Fix(text=advice, objects=tuple(some))
                elif manager:
                    yield Fix(
                        text=f"in {manager}, whose operator would undo an edit: {usual_fix(found)}", objects=tuple(some)
                    )
                else:
                    yield self._fix(found, tuple(some))

    def _traits(self, name: str) -> tuple[str, bool]:
        """Return who manages an object, and whether it has a budget that matters in this drill."""
        need = self._loaded.needs.get(name, ONE_POD)
        manager = need.manager or (manager_of(self._objects[name]) if name in self._objects else "")
        return manager, bool(need.budgets) and self._drill.kind in {"upgrade", "spot"}

    def _fix(self, found: Finding, names: tuple[str, ...]) -> Fix:
        makers: Mapping[str, Callable[[Sequence[Manifest]], tuple[str, Change]]] = {
            **dict.fromkeys(("single-replica", "not-spread", "drained-together"), self._protect),
            **dict.fromkeys(("fixed-replicas", "too-few-left"), self._double_replicas),
            **dict.fromkeys(("hpa-lag", "pod-start-up", "node-start-up"), self._double_replicas),
            "max-replicas": self._double_maximum,
            "no-room": self._add_nodes,
            "pool-limit": self._double_limits,
            "spot-only": self._allow_on_demand,
            "pdb": self._allow_one_eviction,
            "pdb-unhealthy": self._allow_unhealthy,
            "do-not-disrupt": self._allow_disruption,
            "disruption-budget": self._allow_drift,
        }
        try:
            if found.cause not in makers or not all(name in self._objects for name in names):
                raise _CannotRunError  # noqa: TRY301 - the same exit as that of the makers
            text, change = makers[found.cause]([self._objects[name] for name in names])
        except _CannotRunError:
            return Fix(text=usual_fix(found) if "advice" in found.evidence else found.fix, objects=names)
        return Fix(text=text, objects=names, change=change)

    # ---- workloads ---------------------------------------------------------------------------

    def _replicas(self, workload: Manifest) -> int:
        """Return a workload's replicas. A manifest often leaves them to its autoscaler."""
        scaler = self._scalers.get(workload.described)
        if scaler is None:
            return replicas_of(workload)
        minimum: int = at(scaler.value, "spec").get(_BOUNDS[scaler.kind][0]) or 0
        return max(replicas_of(workload), minimum)

    def _at_least(self, workload: Manifest, replicas: int) -> Iterator[Change]:
        """Yield patches for at least this many replicas. Other kinds than Deployment need more, such as data copies."""
        if workload.kind != "Deployment":
            raise _CannotRunError
        yield patch_of(workload, {"spec": {"replicas": max(replicas, replicas_of(workload))}})
        if (scaler := self._scalers.get(workload.described)) is not None:
            spec = at(scaler.value, "spec")
            bounds = {
                name: replicas for name in _BOUNDS[scaler.kind] if spec.get(name, "max" in name and 100) < replicas
            }
            yield patch_of(scaler, {"spec": bounds})

    def _protect(self, workloads: Sequence[Manifest]) -> tuple[str, Change]:
        key = ZONE_LABEL if self._drill.kind == "zone" else HOSTNAME_LABEL
        is_drained = self._drill.kind in {"upgrade", "spot"}
        patches: list[Change] = []
        objects = []
        for each in workloads:
            if each.kind == "Deployment" or self._replicas(each) < 2:
                patches += self._at_least(each, 2)
            selector, template = at(each.value, "spec", "selector"), template_of(each)
            if not is_drained:
                others = [
                    one
                    for one in entries(at(template, "spec"), "topologySpreadConstraints")
                    if one.get("topologyKey") != key
                ]
                spread = {
                    "maxSkew": 1,
                    "topologyKey": key,
                    "whenUnsatisfiable": "DoNotSchedule",
                    "nodeTaintsPolicy": "Honor",
                    "labelSelector": selector,
                    "matchLabelKeys": ["pod-template-hash"],
                }
                patches.append(
                    patch_of(each, {"spec": {"template": {"spec": {"topologySpreadConstraints": [*others, spread]}}}})
                )
            elif not any(is_selected_by(each, one) for one in self._loaded.of("PodDisruptionBudget")):
                objects.append(
                    {
                        "apiVersion": "policy/v1",
                        "kind": "PodDisruptionBudget",
                        "metadata": {"name": each.name, "namespace": each.namespace},
                        "spec": {"maxUnavailable": 1, "selector": selector},
                    }
                )
        single = {name for name, harm in self._harms.items() if harm.replicas <= 1}
        if all(self._replicas(each) > 1 and each.described not in single for each in workloads):
            text = "add a PodDisruptionBudget of maxUnavailable: 1" if is_drained else f"spread the replicas over {key}"
        else:
            # A manifest need not show that its program is a singleton, and a run cannot find out.
            text = "run at least 2 replicas if the application allows it"
            if not is_drained:
                text += f", spread over {key}"
            elif objects:
                text += ", with a PodDisruptionBudget of maxUnavailable: 1"
        return text, {"patches": patches, "objects": objects}

    def _double_replicas(self, workloads: Sequence[Manifest]) -> tuple[str, Change]:
        patches = [
            one for each in workloads for one in self._at_least(each, 2 * max(self._harms[each.described].replicas, 1))
        ]
        return "run twice the replicas (minReplicas under an HPA)", {"patches": patches}

    def _double_maximum(self, workloads: Sequence[Manifest]) -> tuple[str, Change]:
        patches = []
        for each in workloads:
            if (scaler := self._scalers.get(each.described)) is None:
                raise _CannotRunError
            most = 2 * int(self._harms[each.described].detail)
            patches.append(patch_of(scaler, {"spec": {_BOUNDS[scaler.kind][1]: most}}))
        return "double maxReplicas", {"patches": patches}

    # ---- what blocks a drain -----------------------------------------------------------------

    def _allow_one_eviction(self, budgets: Sequence[Manifest]) -> tuple[str, Change]:
        patch = {"spec": {"maxUnavailable": 1, "minAvailable": None}}
        return "set maxUnavailable: 1", {"patches": [patch_of(each, patch) for each in budgets]}

    def _allow_unhealthy(self, budgets: Sequence[Manifest]) -> tuple[str, Change]:
        patches = [patch_of(each, {"spec": {"unhealthyPodEvictionPolicy": "AlwaysAllow"}}) for each in budgets]
        return "repair the pods, or set unhealthyPodEvictionPolicy: AlwaysAllow", {"patches": patches}

    def _allow_disruption(self, objects: Sequence[Manifest]) -> tuple[str, Change]:
        removal: Change = {"metadata": {"annotations": {"karpenter.sh/do-not-disrupt": None}}}
        patches = [
            patch_of(each, removal if each.kind in {"Node", "Pod"} else {"spec": {"template": removal}})
            for each in objects
        ]
        return "remove the annotation karpenter.sh/do-not-disrupt", {"patches": patches}

    def _allow_drift(self, pools: Sequence[Manifest]) -> tuple[str, Change]:
        budgets = [{"nodes": "0", "reasons": ["Empty", "Underutilized"]}, {"nodes": "1", "reasons": ["Drifted"]}]
        patches = [patch_of(each, {"spec": {"disruption": {"budgets": budgets}}}) for each in pools]
        return "limit the budget of 0 nodes to Empty and Underutilized, and allow 1 for Drifted", {"patches": patches}

    # ---- capacity ----------------------------------------------------------------------------

    def _add_nodes(self, workloads: Sequence[Manifest]) -> tuple[str, Change]:
        """Copy the largest node of each zone until the missing pods fit, also without one of the zones."""
        nodes = [each for each in self._loaded.of("Node") if not at(each.value, "spec").get("taints")]
        if self._loaded.pools or not nodes or any(self._harms[each.described].missing == 0 for each in workloads):
            raise _CannotRunError
        nodes.sort(key=lambda each: _allocatable(each, "cpu"))
        models = list({labels_of_node(each).get(ZONE_LABEL): each for each in nodes}.values())
        needed = 0.0
        for each in workloads:
            requests = pod_requests(pod_of({}, at(template_of(each), "spec")), use_status=False, pod_level=True)
            fitting = min(
                _allocatable(one, name) // max(requests.get(name, 0), 1) for one in models for name in ("cpu", "memory")
            )
            needed += self._harms[each.described].missing / fitting if fitting else math.inf
        if needed > _MOST_NODES:
            raise _CannotRunError
        count = math.ceil(needed)
        if self._drill.kind == "zone":
            count = math.ceil(count / max(len(models) - 1, 1)) * len(models)
        objects = [_copy(models[number % len(models)], f"spare-{len(nodes) + number}") for number in range(count)]
        where = ", evenly over the zones" * (count > 1 and len(models) > 1)
        return f"add {count} node{'s' * (count > 1)}{where}", {"objects": objects}

    def _of_pools(
        self, of_object: Callable[[Manifest], Change], of_spec: Callable[[Pool], Change], pools: Sequence[Pool]
    ) -> Change:
        """Return the change of pools, which are Karpenter's objects or entries of spec.nodePools."""
        if not pools:
            raise _CannotRunError
        objects = [self._objects[each.origin] for each in pools if each.origin in self._objects]
        own = {
            each.name: {"instanceTypes": list(each.spec.instance_types), **of_spec(each)}
            for each in pools
            if not each.origin
        }
        patches = [patch_of(each, {"spec": of_object(each)}) for each in objects]
        return {"patches": patches} | ({"spec": {"nodePools": own}} if own else {})

    def _double_limits(self, _: Sequence[Manifest]) -> tuple[str, Change]:
        def doubled(limits: Mapping[str, Any]) -> Change:
            return {"limits": {name: str(2 * parse_quantity(each) // NANOS) for name, each in limits.items()}}

        pools = [each for each in self._loaded.pools if each.spec.limits or each.spec.max is not None]
        return "double the limits of the node pools", self._of_pools(
            lambda each: doubled(at(each.value, "spec", "limits")),
            lambda pool: doubled(pool.spec.limits) | ({"max": 2 * pool.spec.max} if pool.spec.max else {}),
            pools,
        )

    def _allow_on_demand(self, _: Sequence[Manifest]) -> tuple[str, Change]:
        def requirements(pool: Manifest) -> Change:
            others = entries(at(pool.value, "spec", "template", "spec"), "requirements")
            kept = [each for each in others if each.get("key") != CAPACITY_TYPE_LABEL]
            both = {"key": CAPACITY_TYPE_LABEL, "operator": "In", "values": [SPOT, ON_DEMAND]}
            return {"template": {"spec": {"requirements": [*kept, both]}}}

        has_choice = self._loaded.spec.supply.karpenter is not None
        pools = [each for each in self._loaded.pools if has_choice and ON_DEMAND not in each.spec.capacity_types]
        change = self._of_pools(requirements, lambda _: {"capacityTypes": [SPOT, ON_DEMAND]}, pools)
        return f"add on-demand to the capacity types of NodePool {', '.join(each.name for each in pools)}", change


def _allocatable(node: Manifest, resource: str) -> int:
    status = at(node.value, "status")
    return parse_quantity((at(status, "allocatable") or at(status, "capacity")).get(resource, 0))


def _copy(node: Manifest, name: str) -> Change:
    status = {part: at(node.value, "status", part) for part in ("capacity", "allocatable")}
    metadata = {"name": name, "labels": {**labels_of_node(node), HOSTNAME_LABEL: name}}
    return {"apiVersion": "v1", "kind": "Node", "metadata": metadata, "status": status}
