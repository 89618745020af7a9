"""Derives what each long-running workload needs from its objects. The rules are in docs/reference/rules/drills.md."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from stowplan_autoscaling.cluster.int_or_percent import scaled_value
from stowplan_autoscaling.cosim.loading.dumps.health import broken_pods
from stowplan_autoscaling.cosim.loading.dumps.operators import Operator, operator_of
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import (
    Owners,
    at,
    changed,
    entries,
    is_selected_by,
    target_of,
)
from stowplan_autoscaling.inputs.errors import shown
from stowplan_autoscaling.inputs.keys import ORDERED, SERVICES
from stowplan_autoscaling.inputs.needs import MIN_READY, Need, Singleton, Source
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL
from stowplan_scheduler.names import ZONE_LABEL

_BUILT_IN_GROUPS: Final = ("v1", "apps", "batch")
_ONE_NODE_MODES: Final = ("ReadWriteOnce", "ReadWriteOncePod")
_ROLLOUT_GROUP: Final = "rollout-group"
"""Mimir, Loki and Tempo put this label on the pods of their StatefulSets, of which each zone has one."""
_MOST_DIGITS: Final = 6


@dataclass(slots=True, kw_only=True)
class _Workload:
    """`model` is the workload's object, or the first of the pods that an operator owns directly."""

    name: str
    model: Manifest
    operator: Operator | None = None
    pods: list[Manifest] = field(default_factory=list)
    budgets: list[Manifest] = field(default_factory=list)

    @property
    def replicas(self) -> int:
        return len(self.pods) if self.model.kind == "Pod" else self.model.replicas

    @property
    def claims(self) -> list[str]:
        volumes = entries(self.model.pod_spec, "volumes")
        names = (at(each, "persistentVolumeClaim").get("claimName") for each in volumes)
        return [f"PersistentVolumeClaim {self.model.namespace}/{name}" for name in names if name]

    @property
    def may_have_quorum(self) -> bool:
        if self.operator is not None:
            return self.operator.has_quorum and bool(self.claims)
        return self.model.traits.holds_data


class _Cluster:
    """The long-running workloads among some objects, with their pods and budgets."""

    def __init__(self, objects: Sequence[Manifest]) -> None:
        self.owners = Owners(objects)
        self.workloads = {
            each.described: _Workload(name=each.described, model=each)
            for each in objects
            if each.kind in SERVICES or (each.kind == "ReplicaSet" and not each.owner)
        }
        budgets: dict[str, list[Manifest]] = defaultdict(list)
        for each in objects:
            if each.kind == "Pod":
                self._add_pod(each)
            elif each.kind == "PodDisruptionBudget":
                budgets[each.namespace].append(each)
        self._selected: dict[str, list[_Workload]] = defaultdict(list)
        for workload in self.workloads.values():
            # Stateful pods get labels at run time, such as their role.
            pods = workload.pods if workload.model.kind in {"Pod", *ORDERED} else []
            for budget in budgets[workload.model.namespace]:
                if any(is_selected_by(each, budget) for each in (workload.model, *pods)):
                    workload.budgets.append(budget)
                    self._selected[budget.key].append(workload)
        self._members = {each.name: group for group in map(_members_among, self._selected.values()) for each in group}

    def _add_pod(self, pod: Manifest) -> None:
        owner, name = pod.controller, self.owners.top(pod)
        version = str(owner.get("apiVersion") or "v1")
        operator = operator_of(version, str(owner.get("kind")))
        # Some operators, such as Longhorn, restart their pods themselves.
        is_operated = operator is not None or MIN_READY in at(pod.value, "metadata", "annotations")
        is_lasting = is_operated or at(pod.value, "spec").get("restartPolicy", "Always") == "Always"
        if name == pod.described and is_lasting and version.partition("/")[0] not in _BUILT_IN_GROUPS:
            name = pod.owner
            self.workloads.setdefault(name, _Workload(name=name, model=pod, operator=operator))
        if name in self.workloads:
            self.workloads[name].pods.append(pod)

    def group_of(self, workload: _Workload) -> list[_Workload]:
        """Return the workload, or all the members or zonal sets of one application that share its budget."""
        if workload.name in self._members:
            return self._members[workload.name]
        if len(workload.budgets) != 1 or not _zone_of(workload):
            return [workload]
        group = [each for each in self._selected[workload.budgets[0].key] if len(each.budgets) == 1 and _zone_of(each)]
        return group if len({_zone_of(each) for each in group}) > 1 else [workload]

    def quorum(self, workload: _Workload) -> int:
        """Return the smaller of a majority and what its budgets ask for, or 0 if it has no quorum."""
        if not workload.may_have_quorum and workload.name not in self._members:
            return 0
        replicas = sum(each.replicas for each in self.group_of(workload))
        asked = 0
        for budget in workload.budgets:
            total = sum(each.replicas for each in self._selected[budget.key])
            spare = total - desired_healthy(budget, total)
            asked = max(asked, replicas - spare, 1)
        return min(replicas // 2 + 1, asked)

    def singleton(self, workload: _Workload) -> Singleton:
        """Return why a workload may not have a second replica, or "" if it may."""
        if workload.model.kind == "Pod":
            return ""
        for name in workload.claims:
            claim = self.owners.objects.get(name)
            modes = [] if claim is None else at(claim.value, "spec").get("accessModes") or []
            # A claim that the input lacks is shared only if several replicas show it.
            if all(each in _ONE_NODE_MODES for each in modes) and (modes or workload.replicas <= 1):
                return "disk"
        strategy = at(workload.model.value, "spec", "strategy")
        stops_first = strategy.get("type") == "Recreate" or at(strategy, "rollingUpdate").get("maxSurge") in (0, "0%")
        return "strategy" if stops_first and workload.replicas <= 1 else ""


def needs_of(
    objects: Sequence[Manifest], live: Sequence[Manifest], given: Sequence[Manifest]
) -> tuple[dict[str, Need], list[str]]:
    """Return the needs by workload, and warnings. `live` are the objects before a candidate's change.

    `given` also has the finished pods. Raises InputError for a wrong annotation, unless the cluster has it already.
    """
    cluster, before, broken = _Cluster(objects), _Cluster(live), broken_pods(live)
    scaled = {target_of(each) for each in objects if _may_scale_out(each)}
    tasks = [each for each in given if each.kind == "Pod" and each.controller.get("kind") == "Job"]
    tasks += [each for each in objects if each.kind == "CronJob" and not at(each.value, "spec").get("suspend")]
    needs: dict[str, Need] = {}
    warnings: list[str] = []
    for name, workload in cluster.workloads.items():
        group, quorum = cluster.group_of(workload), cluster.quorum(workload)
        old = before.workloads.get(name)
        if old is not None and old.replicas == workload.replicas and len(group) <= len(before.group_of(old)):
            # Editing a budget does not change what the application needs, and both sides must be measured alike.
            quorum = before.quorum(old)
            group = [cluster.workloads[each.name] for each in before.group_of(old) if each.name in cluster.workloads]
        ready = max(quorum, 1)
        source: Source = "budget" if quorum else "default"
        if (workload.operator is not None and workload.operator.is_per_node) or _is_helper_of_node(workload):
            ready = 0
        if (stated := _stated(workload, old, warnings)) is not None:
            ready, source = stated, "annotation"
        singleton = cluster.singleton(workload)
        needs[name] = Need(
            ready=ready,
            replicas=sum(each.replicas for each in group),
            source=source,
            peers=tuple(each.name for each in group) if len(group) > 1 else (),
            budgets=tuple(each.described for each in workload.budgets),
            job_budgets=tuple(each.described for each in workload.budgets if _needs_scale_of(each, tasks)),
            has_data=workload.model.traits.holds_data or bool(workload.claims),
            singleton="" if singleton == "strategy" and name in scaled else singleton,
            unhealthy=sum(each.key in broken for each in workload.pods),
            manager=manager_of(workload.model),
            operator="" if workload.operator is None else workload.operator.name,
        )
    return needs, warnings


def _is_helper_of_node(workload: _Workload) -> bool:
    """Return whether an operator runs a Deployment for one node, as a DaemonSet would run a pod."""
    model, template = workload.model, workload.model.template
    host = at(template, "spec", "nodeSelector").get(HOSTNAME_LABEL)
    if model.kind != "Deployment" or not host or not manager_of(model) or workload.claims or workload.budgets:
        return False
    # Rook hashes a long name, and labels the pod with its host.
    return model.name.endswith(host) or at(template, "metadata", "labels").get(HOSTNAME_LABEL) == host


def manager_of(manifest: Manifest) -> str:
    """Return the object that owns a dumped one. Some operators do not mark themselves as its controller."""
    owners = entries(manifest.value["metadata"], "ownerReferences") if manifest.dumped else []
    if not owners:
        return ""
    return manifest.owner or f"{owners[0].get('kind')} {manifest.namespace}/{owners[0].get('name')}"


def with_counted_budgets(objects: Sequence[Manifest], needs: Mapping[str, Need]) -> list[Manifest]:
    """Return the objects with a whole minAvailable in each budget of an operator's own pods.

    A run has no custom resource whose scale it could read, but the budget's status shows what the cluster read.
    """
    operated = {budget for name, each in needs.items() if each.manager == name for budget in each.budgets}
    result = list(objects)
    for index, each in enumerate(objects if operated else ()):
        pods = at(each.value, "status").get("expectedPods")
        if each.described in operated and isinstance(pods, int) and pods:
            spec = {key: value for key, value in at(each.value, "spec").items() if key != "maxUnavailable"}
            result[index] = changed(each, ("spec",), {**spec, "minAvailable": desired_healthy(each, pods)})
    return result


def desired_healthy(budget: Manifest, pods: int) -> int:
    """Return how many of `pods` a PodDisruptionBudget wants to be healthy."""
    spec = at(budget.value, "spec")
    try:
        if spec.get("maxUnavailable") is not None:
            return max(pods - scaled_value(spec["maxUnavailable"], pods, round_up=True), 0)
        return scaled_value(spec.get("minAvailable") or 0, pods, round_up=True)
    except ValueError:
        return 0


def _members_among(selected: Sequence[_Workload]) -> list[_Workload]:
    """Return the workloads of a budget if an operator runs each as one member of an application, as Rook does.

    They have one replica each, the same owner and kind, and no other budget. The budget can spare one of them.
    """
    members = [each for each in selected if each.replicas]
    if len(members) < 2 or any(each.replicas != 1 or len(each.budgets) != 1 for each in members):
        return []
    first = members[0]
    are_alike = len({(manager_of(each.model), each.model.kind) for each in members}) == 1
    has_spare = desired_healthy(first.budgets[0], len(members)) < len(members)
    return members if manager_of(first.model) and are_alike and has_spare else []


def _needs_scale_of(budget: Manifest, workloads: Sequence[Manifest]) -> bool:
    spec = at(budget.value, "spec")
    is_relative = spec.get("maxUnavailable") is not None or isinstance(spec.get("minAvailable"), str)
    return is_relative and any(
        each.namespace == budget.namespace and is_selected_by(each, budget) for each in workloads
    )


def _may_scale_out(scaler: Manifest) -> bool:
    spec = at(scaler.value, "spec")
    most = spec.get("maxReplicas") or spec.get("maxReplicaCount")
    return scaler.kind in {"HorizontalPodAutoscaler", "ScaledObject"} and most != 1


def _zone_of(workload: _Workload) -> str:
    """Return what stands for the one zone of a stateful workload, or "" if it is not tied to one."""
    if not workload.may_have_quorum:
        return ""
    template = workload.model.template
    if _ROLLOUT_GROUP in at(template, "metadata", "labels"):
        return workload.name
    required = at(template, "spec", "affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution")
    zones = {at(template, "spec", "nodeSelector").get(ZONE_LABEL)} - {None}
    for term in entries(required, "nodeSelectorTerms"):
        for each in entries(term, "matchExpressions"):
            if (each.get("key"), each.get("operator")) == (ZONE_LABEL, "In"):
                zones.update(each.get("values") or ())
    return str(zones.pop()) if len(zones) == 1 else ""


def _annotation(workload: _Workload) -> str | None:
    model = workload.model
    places = [
        model.value,
        model.template,
        *(each.value for each in workload.pods if manager_of(model) or model.traits.holds_data),
    ]
    texts = (at(each, "metadata", "annotations").get(MIN_READY) for each in places)
    return next((str(each) for each in texts if each is not None), None)


def _stated(workload: _Workload, old: _Workload | None, warnings: list[str]) -> int | None:
    """Return the number in the workload's annotation, if it has a valid one."""
    text = _annotation(workload)
    if text is None:
        return None
    if text.strip().isdecimal() and len(text) <= _MOST_DIGITS:
        return int(text)
    problem = f'{shown(text)}: must be a number of replicas, such as "2"'
    if old is None or not old.model.dumped or _annotation(old) != text:
        raise workload.model.error(f"metadata.annotations.{MIN_READY}", problem)
    warnings.append(f"{workload.name}: annotation {MIN_READY} is ignored: {problem}")
    return None
