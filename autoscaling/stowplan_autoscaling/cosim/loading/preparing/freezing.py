"""Freezes what a run cannot model of a dump, so that it keeps its replicas and its room.

| What | How it is frozen |
|---|---|
| an autoscaler without its target, its metric or a known load | left out |
| an autoscaler with a trigger that KEDA cannot build, or that is not known | left out |
| a CronJob whose schedule cannot be read | left out |
| pods whose controller is not simulated | marked `KEPT`: `cosim.engine.kept_pods` replaces one that is evicted |
| a running Job without an owner or a run time | marked `KEPT`: its pods never finish |
| pods of another scheduler | the default profile places their replacements |
| pods of Kubernetes' own gangs | a profile places their replacements one by one |
| pods on Fargate, or of an extender | a change of their workload starts and stops no pod |
| pods with claims, without their device objects | they keep their node, or at least its instance type |
"""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Mapping, Sequence
from typing import Any, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.text.terms import field_advice
from stowplan_autoscaling.cosim.loading.dumps.operators import operator_of
from stowplan_autoscaling.cosim.loading.dumps.workers import WORKER
from stowplan_autoscaling.cosim.loading.known import Known
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import (
    Owners,
    at,
    changed,
    entries,
    put,
    target_of,
    with_template,
)
from stowplan_autoscaling.cosim.loading.schedulers import masked_profiles
from stowplan_autoscaling.cosim.loading.schedulers.assigning import scheduler_name
from stowplan_autoscaling.cosim.loading.schedulers.native_groups import asks_for_native_gang, native_group_of
from stowplan_autoscaling.cosim.loading.typed import OWN_READERS
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import (
    MissingMetricError,
    measured_resources,
    scaled_object_of,
)
from stowplan_autoscaling.cosim.loading.workloads.keda_triggers import broken_triggers, keda_releases, trigger_problem
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.inputs import frozen as reasons
from stowplan_autoscaling.inputs.collect import MAX_PODS
from stowplan_autoscaling.inputs.cron.errors import ScheduleError
from stowplan_autoscaling.inputs.cron.schedule import load_zone, parse_schedule
from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.frozen import Frozen, FrozenWorkload
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.quantity import NANOS
from stowplan_scheduler.resources import pod_requests

from .devices import claims_in, given_devices
from .extender_pods import ExtenderResources, extended_resources, is_sent_to_extender
from .observed import Observed

ONLY_MINIMUM: Final = ": only its minimum counts, since it is frozen: "
"""In the warning about a changed autoscaler, after its name."""

KEPT: Final = "stowplan.io/frozen"
"""Annotation of a pod that is created again when it is evicted, and of a Job whose pods never finish."""

_STAYS: Final = {"karpenter.sh/do-not-disrupt": "true", "cluster-autoscaler.kubernetes.io/safe-to-evict": "false"}
_INSTANCE_TYPE: Final = "node.kubernetes.io/instance-type"
_JOB_TRACKING: Final = "batch.kubernetes.io/job-tracking"
_TRY_WORKERS: Final = "try it on a test cluster, since the program that starts these pods is not simulated"
_ADD_HPA: Final = (
    "add the HPA that KEDA made for it to the snapshot (`kubectl get hpa -A -o yaml`), "
    "or plan with Prometheus history that has its usage"
)


class Freezer:
    """Decides what is frozen of the objects that a run begins with."""

    def __init__(
        self,
        objects: Sequence[Manifest],
        live: Owners,
        spec: SimulationSpec,
        observed: Mapping[str, Observed],
        extenders: Mapping[str, list[list[str]]],
        *,
        basic_groups: Collection[str] = (),
        masked: Collection[str] = (),
    ) -> None:
        """`live`: the objects before a candidate changed them. `spec` has the demand of `observed` already."""
        self._owners = Owners(objects)
        self._live = live
        self._spec = spec
        self._known = Known(spec, objects)
        self._observed = observed
        self._keda, self._live_keda = keda_releases(objects), keda_releases(live.objects.values())
        self._frozen: dict[str, FrozenWorkload] = {}
        self._devices = given_devices(objects)
        self._extenders = extenders
        self._basic_groups = basic_groups
        self._masked = masked
        managed = {name for own in extenders.values() for resources in own for name in resources}
        self._of_extenders = ExtenderResources(live, managed, self._devices.served)
        self._types: dict[str, set[str]] = {}
        """The instance types under the pods of each workload with resource claims."""
        self.warnings: list[str] = []

    @property
    def objects(self) -> list[Manifest]:
        """Those that are left."""
        return list(self._owners.objects.values())

    def freeze(self, other_schedulers: Collection[str], rebuilt: Collection[str]) -> None:
        """`rebuilt`: controllers that the dump lacks. Raises InputError for what a candidate makes unusable."""
        objects = self.objects
        for each in objects:
            if each.dumped and (template := each.template) and not _is_revision(each):
                self._check_pods(each, template, other_schedulers)
            elif self._spec.recording is not None and not each.dumped and (template := each.template):
                self._check_scheduler(each, template, other_schedulers)
            if each.kind == "Pod" and _is_of_replication_controller(each):
                self._note(each.owner, reasons.NO_CONTROLLER, "ReplicationControllers are not simulated")
        for each in objects:
            if each.kind in OWN_READERS:
                self._check_autoscaler(each)
            elif each.kind == "CronJob" and each.dumped and (problem := _schedule_problem(each)):
                self._leave_out(each, each.described, reasons.SCHEDULE, problem)
        scaled = {target_of(each) for each in self.objects if each.kind in OWN_READERS}
        for name in rebuilt:
            if Key.parse(name).kind == "Deployment" and name not in scaled:
                self._note(name, reasons.NO_CONTROLLER, "not in the snapshot")
        self._check_controllers()
        for name, frozen in self._frozen.items():
            if frozen.reason in {reasons.FARGATE, reasons.EXTENDER}:
                self._hold(name)

    def _hold(self, name: str) -> None:
        """Keep the dumped pods of a workload. New ones would stay Pending without Fargate's nodes or an extender."""
        live, wanted = self._live.objects.get(name), self._owners.objects.get(name)
        if live is None and wanted is not None and wanted.kind == "DaemonSet":
            del self._owners.objects[name]
        if live is None or wanted is None or live == wanted:
            return
        if live.kind == "Deployment":
            # The new template stays, because it may hold the settings of a node autoscaler.
            live = changed(changed(live, ("spec", "template"), wanted.template), ("spec", "paused"), True)
        elif live.kind == "StatefulSet":
            live = changed(live, ("spec", "template"), wanted.template)
            live = changed(live, ("spec", "updateStrategy"), {"type": "OnDelete"})
        self._owners.objects[name] = live

    def _note(self, workload: str, reason: str, detail: str, about: str = "", advice: str = "") -> None:
        found = FrozenWorkload(workload=workload, reason=reason, object=about or workload, detail=detail, advice=advice)
        self._frozen.setdefault(workload, found)

    def _leave_out(self, manifest: Manifest, workload: str, reason: str, detail: str, advice: str = "") -> None:
        del self._owners.objects[manifest.described]
        self._note(workload, reason, detail, manifest.described, advice)

    def _check_pods(self, manifest: Manifest, template: Mapping[str, Any], other_schedulers: Collection[str]) -> None:
        spec = at(template, "spec")
        if problem := self._devices.problem_of(manifest.namespace, claims_in(template)):
            workload = self._owners.top(manifest)
            self._note(workload, reasons.RESOURCE_CLAIMS, problem)
            node = self._owners.objects.get(f"Node {spec.get('nodeName')}")
            if node is not None and (kind := at(node.value, "metadata", "labels").get(_INSTANCE_TYPE)):
                self._types.setdefault(workload, set()).add(kind)
        elif scheduler_name(template) == "fargate-scheduler":
            self._note(self._owners.top(manifest), reasons.FARGATE, "new Fargate pods are not simulated")
        else:
            self._check_scheduler(manifest, template, other_schedulers)

    def _check_scheduler(self, manifest: Manifest, template: Mapping[str, Any], others: Collection[str]) -> None:
        """Freeze a workload whose pods a scheduler or an extender places that the run lacks."""
        name, reason = scheduler_name(template), reasons.EXTENDER
        workload, advice = self._owners.top(manifest), ""
        if self._of_extenders.names and (resources := self._of_extenders.names & extended_resources(template)):
            detail = f"no node lists {min(resources)}, so an extender places its pods"
        elif is_sent_to_extender(template, self._extenders.get(name, ())) and Key.parse(workload).kind != "DaemonSet":
            detail = f"{shown(name)} sends its pods to an extender"
        elif name in self._masked:
            reason, detail = reasons.OTHER_SCHEDULER, f"a credential in the args of the profile {shown(name)} is masked"
            advice = masked_profiles.ADVICE
        elif name in others:
            reason, detail = reasons.OTHER_SCHEDULER, f"schedulerName {shown(name)} is not a known profile"
        elif (group := native_group_of(template)) and f"{manifest.namespace}/{group}" not in self._basic_groups:
            reason, detail = reasons.NATIVE_GANG, f"PodGroup {manifest.namespace}/{group} is not simulated"
        elif asks_for_native_gang(manifest.value):
            reason, detail = reasons.NATIVE_GANG, "its spec.scheduling asks for a gang, which is not simulated"
        else:
            return
        if not self._gets_missing_resource(workload):
            self._note(workload, reason, detail, advice=advice)

    def _gets_missing_resource(self, workload: str) -> bool:
        """Return whether a change makes a workload ask for a resource that no scheduler would find."""
        versions = self._live.objects.get(workload), self._owners.objects.get(workload)
        old, new = (self._of_extenders.missing(version.template if version else {}) for version in versions)
        return bool(new - old)

    # ---- autoscalers

    def _check_autoscaler(self, scaler: Manifest) -> None:
        name = target_of(scaler)
        target, live = self._owners.objects.get(name), self._live.objects.get(scaler.described)
        is_real_cluster = self._spec.recording is not None
        if not (is_real_cluster or scaler.dumped or (target is not None and target.dumped)):
            return
        is_changed = live is None or live.value.get("spec") != scaler.value.get("spec")
        problem, advice = trigger_problem(scaler, self._keda) or ("", "")
        try:
            if not problem:
                problem = self._problem(scaler)
                if name not in self._frozen and self._lacks_its_hpa(scaler):
                    advice = _ADD_HPA
        except InputError as error:
            if is_real_cluster and isinstance(error, MissingMetricError) and scaler.kind == "ScaledJob":
                problem = "a plan does not simulate a ScaledJob's queue, and can only replay its Jobs as they ran"
                advice = "to try its settings, write a Simulation with a worker demand for it"
            elif is_real_cluster and isinstance(error, MissingMetricError):
                problem = f"the metric of {error.field} has no history"
            elif (
                is_real_cluster and (live is None or self._spec.has_manifests_alone) and _scales_custom_resource(scaler)
            ):
                problem = f"only its operator knows how {name} is scaled"
                advice = "try this autoscaler on a test cluster"
            elif not scaler.dumped or (is_changed and live is not None and self._works(live)):
                # Freezing what the baseline scales would flatter the candidate.
                raise
            else:
                problem = ": ".join(filter(None, (error.field, error.message)))
                if not isinstance(error, MissingMetricError):
                    advice = "no history helps with that: correct the autoscaler, or review the change by hand"
        if not problem:
            return
        may_have_worked = is_changed or self._keda != self._live_keda
        former = self._working_scaler(name) if may_have_worked and is_real_cluster else None
        self._leave_out(scaler, name, reasons.AUTOSCALER, problem, advice)
        if former is not None:
            # With fixed replicas under the recorded load, the run would show harm or a saving that is not there.
            self._owners.objects.setdefault(former.described, former)
            return
        if any(broken_triggers(scaler, self._keda)):
            # KEDA then heeds neither the minimum nor a cron trigger.
            return
        if is_changed and scaler.kind != "ScaledJob":
            self.warnings.append(f"{scaler.described}{ONLY_MINIMUM}{problem}")
        spec = at(scaler.value, "spec")
        least = spec.get("minReplicas") or spec.get("minReplicaCount")
        can_grow = target is not None and target.kind in REPLICATED and isinstance(least, int)
        fewest = 0 if self._starts_from_zero(scaler) else 1
        if can_grow and target is not None and fewest <= target.replicas < int(least or 0) <= MAX_PODS:
            self._owners.objects[name] = changed(target, ("spec", "replicas"), least)
        if self._spec.has_manifests_alone and scaler.kind == "ScaledObject" and target is not None:
            self._keep_cron_triggers(scaler, self._owners.objects[name].replicas)

    def _starts_from_zero(self, scaler: Manifest) -> bool:
        """Return whether KEDA raises a new workload from zero replicas to its minimum, even with no active trigger."""
        if not self._spec.has_manifests_alone or scaler.kind != "ScaledObject":
            return False
        try:
            return at(scaler.value, "spec").get("idleReplicaCount") is None and not scaled_object_of(scaler).is_paused
        except InputError:
            return False

    def _keep_cron_triggers(self, scaler: Manifest, replicas: int) -> None:
        """Let the cron triggers of a frozen ScaledObject still scale its workload above these replicas."""
        spec = at(scaler.value, "spec")
        triggers = [trigger for trigger in entries(spec, "triggers") if trigger.get("type") == "cron"]
        if triggers and not at(spec, "advanced", "scalingModifiers"):
            kept = {field: value for field, value in spec.items() if field not in {"fallback", "idleReplicaCount"}}
            kept |= {"triggers": triggers, "minReplicaCount": min(replicas, spec.get("maxReplicaCount") or replicas)}
            self._owners.objects[scaler.described] = changed(scaler, ("spec",), kept)

    def _problem(self, scaler: Manifest) -> str:
        """Why the autoscaler's target has to keep its replicas; "" if it does not. Raises InputError."""
        name = target_of(scaler)
        target = self._owners.objects.get(name)
        if scaler.dumped and target is None:
            raise scaler.error("spec.scaleTargetRef", f"{name} is not in the snapshot or not simulated")
        resources = measured_resources(scaler, self._spec, self._known)
        if name in self._frozen:
            return "its target is frozen"
        has_given_load = name in self._known.driven and name not in self._spec.assumed_load
        if self._spec.has_manifests_alone and resources == {"memory"} and not has_given_load:
            return f"manifests do not show how much memory {name} uses"
        if name in self._observed:
            resources -= self._observed[name].per_pod.keys()
        elif name in self._known.driven or not (target and target.dumped):
            return ""
        if not resources:
            return ""
        return f"the snapshot does not show how much {' and '.join(sorted(resources))} {name} uses" + field_advice(
            ": add it to spec.demand"
        )

    def _lacks_its_hpa(self, scaler: Manifest) -> bool:
        """Return whether a ScaledObject was dumped without the HPA whose status would show its target's usage."""
        if scaler.kind != "ScaledObject" or not scaler.dumped:
            return False
        hpas = (hpa for hpa in self._live.objects.values() if hpa.kind == "HorizontalPodAutoscaler")
        return target_of(scaler) not in map(target_of, hpas)

    def _working_scaler(self, workload: str) -> Manifest | None:
        """Return the autoscaler that scales a workload in the run of the unchanged cluster, if any."""
        scalers = (scaler for scaler in self._live.objects.values() if scaler.kind in OWN_READERS)
        own = (scaler for scaler in scalers if target_of(scaler) == workload and not scaler.owner)
        return next(filter(self._works, own), None)

    def _works(self, scaler: Manifest) -> bool:
        if trigger_problem(scaler, self._live_keda):
            return False
        try:
            return not (self._problem(scaler) or (scaler.kind == "ScaledObject" and scaled_object_of(scaler).is_paused))
        except InputError:
            return False

    # ---- controllers

    def _check_controllers(self) -> None:
        objects = self._owners.objects
        timed = {str(task.target) for task in self._spec.workloads.tasks}
        running = {each.owner for each in self.objects if each.kind == "Pod"} - self._known.driven
        for each in self.objects:
            owner = each.owner
            if each.kind == "ReplicaSet" and owner and owner not in objects and each.replicas:
                self._note(owner, reasons.NO_CONTROLLER, "")
            elif each.kind == "Job" and owner and owner not in objects and each.described not in timed:
                # Nothing would start the next Job, so the pods of this one stand for all of them.
                del objects[each.described]
                self._note(owner, reasons.NO_CONTROLLER, "")
            elif each.kind == "Job" and not owner and each.described in running and each.described not in timed:
                # An assumed end would free its nodes, which looks like a saving.
                objects[each.described] = changed(each, ("metadata", "annotations", KEPT), "true")
                self._note(each.described, reasons.RUN_TIME, "")
        for each in self.objects:
            if self._is_orphan(each):
                chain = self._live.chain(each)
                if self._frozen.keys().isdisjoint(chain):
                    advice = _TRY_WORKERS if Key.parse(chain[-1]).kind == WORKER else ""
                    self._note(chain[-1], reasons.NO_CONTROLLER, "", advice=advice)

    def _is_orphan(self, manifest: Manifest) -> bool:
        if manifest.kind != "Pod" or not manifest.dumped or manifest.controller.get("kind") == "Node":
            return False
        owner = self._owners.objects.get(manifest.owner)
        # vCluster makes its Service the controller of the pods that it syncs.
        return owner is None or owner.kind == "Service" or _is_of_replication_controller(manifest)

    # ---- what it does to objects

    def adjusted(self, manifest: Manifest, absent_schedulers: Collection[str]) -> Manifest:
        """A dumped pod or workload as the run takes it."""
        template = given = manifest.template
        if not template or not (manifest.dumped or self._spec.recording is not None):
            return manifest
        if scheduler_name(template) in absent_schedulers:
            template = put(template, ("spec", "schedulerName"), DEFAULT_SCHEDULER_NAME)
        if not manifest.dumped:
            return manifest if template is given else with_template(manifest, template)
        if self._devices.problem_of(manifest.namespace, claims_in(template)):
            template = self._without_claims(manifest, template)
        if manifest.kind == "Pod":
            template = self._pod(manifest, template)
        elif manifest.kind not in {"ReplicaSet", "Job"} and manifest.controller:
            # An operator's workload runs by its own controller, and is reported by its own name.
            manifest = changed(manifest, ("metadata", "ownerReferences"), [])
        return manifest if template is given else with_template(manifest, template)

    def _without_claims(self, manifest: Manifest, template: dict[str, Any]) -> dict[str, Any]:
        workload = self._live.top(manifest)
        spec = {name: value for name, value in template["spec"].items() if name != "resourceClaims"}
        if Key.parse(workload).kind == "DaemonSet":
            return {**template, "spec": spec}
        if len(types := self._types.get(workload, ())) == 1:
            spec["nodeSelector"] = {**at(spec, "nodeSelector"), _INSTANCE_TYPE: min(types)}
        return _annotated({**template, "spec": spec}, _STAYS)

    def _pod(self, manifest: Manifest, pod: dict[str, Any]) -> dict[str, Any]:
        is_orphan = self._is_orphan(manifest)
        # Nobody would remove other finalizers, and the pod would block the drain of its node for ever.
        finalizers = pod["metadata"].get("finalizers") or []
        removable = [each for each in finalizers if each == _JOB_TRACKING and not is_orphan]
        if removable != finalizers:
            pod = put(pod, ("metadata", "finalizers"), removable)
        return _annotated(pod, {KEPT: "true"}) if is_orphan and not _goes_with_its_node(manifest) else pod

    # ---- how much it is

    def summary(self) -> Frozen | None:
        """What is frozen; None if nothing is."""
        if not self._frozen:
            return None
        sums: defaultdict[str, list[int]] = defaultdict(lambda: [0, 0, 0])
        for pod, cpu, memory in _requests(self.objects):
            counted = sums[next((name for name in self._live.chain(pod) if name in self._frozen), "")]
            counted[:] = counted[0] + 1, counted[1] + cpu, counted[2] + memory
        workloads = [
            replace(each, pods=sums[name][0], cpu=sums[name][1] / NANOS, memory=sums[name][2] // NANOS)
            for name, each in self._frozen.items()
        ]
        cpu, memory = (sum(each[part] for each in sums.values()) for part in (1, 2))
        return Frozen(
            cpu_share=round((cpu - sums[""][1]) / (cpu or 1), 6),
            memory_share=round((memory - sums[""][2]) / (memory or 1), 6),
            workloads=tuple(sorted(workloads, key=lambda each: (-each.cpu, -each.memory, each.workload))),
        )


def is_kept(pod: Manifest) -> bool:
    """Whether it is a frozen pod that no controller of the run would replace, or a frozen Job."""
    return KEPT in at(pod.value, "metadata", "annotations")


def _scales_custom_resource(scaler: Manifest) -> bool:
    """Return whether an autoscaler's target is defined by a CRD, whose API group must contain a dot."""
    target = at(scaler.value, "spec", "scaleTargetRef")
    return "." in str(target.get("apiVersion")) and Key.parse(target_of(scaler)).kind not in REPLICATED


def _is_of_replication_controller(pod: Manifest) -> bool:
    return pod.controller.get("kind") == "ReplicationController"


def _is_revision(manifest: Manifest) -> bool:
    """Whether it is a ReplicaSet of some controller, which may be long out of use."""
    return manifest.kind == "ReplicaSet" and bool(manifest.owner)


def _schedule_problem(cron_job: Manifest) -> str:
    spec = at(cron_job.value, "spec")
    try:
        parse_schedule(str(spec.get("schedule") or ""), load_zone(str(spec.get("timeZone") or "")))
    except ScheduleError as error:
        return str(error)
    return ""


def _annotated(template: dict[str, Any], more: Mapping[str, str]) -> dict[str, Any]:
    path = ("metadata", "annotations")
    result: dict[str, Any] = put(template, path, {**at(template, *path), **more})
    return result


def _goes_with_its_node(pod: Manifest) -> bool:
    """Whether it is a daemon: of a DaemonSet, or tied to one node by name as such controllers do it."""
    required = at(pod.value, "spec", "affinity", "nodeAffinity", "requiredDuringSchedulingIgnoredDuringExecution")
    is_tied = any(term.get("matchFields") for term in entries(required, "nodeSelectorTerms"))
    owner = pod.controller
    operator = operator_of(str(owner.get("apiVersion")), str(owner.get("kind")))
    return is_tied or owner.get("kind") == "DaemonSet" or (operator is not None and operator.is_per_node)


def _requests(objects: Sequence[Manifest]) -> Iterator[tuple[Manifest, int, int]]:
    """Each pod with the CPU and memory that it requests, in nano units."""
    for each in objects:
        if each.kind == "Pod":
            requests = pod_requests(pod_of({}, each.value["spec"]), use_status=False, pod_level=True)
            yield each, requests.get("cpu", 0), requests.get("memory", 0)
