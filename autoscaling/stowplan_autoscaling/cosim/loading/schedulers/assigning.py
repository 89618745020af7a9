"""Which scheduler profile takes which pods. A profile with its own schedulerName runs beside the default one."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import Any

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import RECORDED_POD, at, put, with_template
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key
from stowplan_autoscaling.inputs.spec.candidates import Candidate
from stowplan_autoscaling.inputs.spec.demand import Demand
from stowplan_autoscaling.inputs.spec.errors import near
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_scheduler.config import KubeSchedulerConfiguration, load_configuration
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.framework.handle import PluginFactory

from .one_queue import joined
from .routing import NEVER_ROUTED, profile_label

_SYSTEM = "kube-system"


def scheduler_name(template: Mapping[str, Any]) -> str:
    """That of a pod or a pod template."""
    return str(at(template, "spec").get("schedulerName") or DEFAULT_SCHEDULER_NAME)


def profile_names(config: KubeSchedulerConfiguration) -> set[str]:
    """The scheduler names that a configuration answers to."""
    return {profile.scheduler_name for profile in config.profiles}


def pointed(
    objects: Sequence[Manifest], spec: SimulationSpec, candidate: Candidate, profiles: set[str], field: str
) -> tuple[list[Manifest], SimulationSpec]:
    """The objects, and the Jobs of spec.demand, with the candidate's schedulerName. Raises FieldError."""
    name, wanted = candidate.scheduler_name, set(candidate.scheduler_for)
    if not name:
        return list(objects), spec
    if name not in {*profiles, DEFAULT_SCHEDULER_NAME}:
        message = f"{shown(name)}: is not a profile in {Term.PROFILES}{near(name, sorted(profiles))}"
        raise FieldError(f"{field}.schedulerName", message)
    seen: set[str] = set()

    def is_meant(namespace: str, key: str, *, is_daemon: bool = False) -> bool:
        seen.update((namespace, key))
        return key in wanted or (not is_daemon and (namespace in wanted if wanted else namespace != _SYSTEM))

    result = [
        with_template(each, put(each.template, ("spec", "schedulerName"), name))
        if _can_change(each) and is_meant(each.namespace, _workload_path(each), is_daemon=each.kind == "DaemonSet")
        else each
        for each in objects
    ]
    demand = [
        _with_jobs_for(entry, name)
        if entry.jobs is not None and is_meant(entry.jobs.namespace, f"{entry.jobs.namespace}/{entry.name}")
        else entry
        for entry in spec.demand
    ]
    for index, each in enumerate(candidate.scheduler_for):
        if each not in seen:
            message = f"{shown(each)}: is not a namespace or the namespace/name of a workload{near(each, sorted(seen))}"
            raise FieldError(f"{field}.schedulerFor[{index}]", message)
    return result, spec.model_copy(update={"demand": tuple(demand)})


def workloads_to_route(objects: Iterable[Manifest]) -> list[Manifest]:
    """Return the default scheduler's workloads whose pods run once, or all that `pointed` can reach if it has none."""
    own = [each for each in objects if _can_change(each) and scheduler_name(each.template) == DEFAULT_SCHEDULER_NAME]
    reached = [each for each in own if each.kind != "DaemonSet" and each.namespace not in NEVER_ROUTED]
    return [each for each in reached if each.kind not in LONG_RUNNING] or reached


def _workload_path(manifest: Manifest) -> str:
    return Key.parse(manifest.value["workload"]).path if manifest.kind == RECORDED_POD else manifest.key


def _can_change(manifest: Manifest) -> bool:
    """Pods and Jobs that exist cannot, and ReplicaSets follow their Deployments."""
    if manifest.dumped and (manifest.kind in {"Pod", "Job"} or (manifest.kind == "ReplicaSet" and manifest.owner)):
        return False
    return bool(manifest.template)


def _with_jobs_for(entry: Demand, name: str) -> Demand:
    assert entry.jobs is not None
    template = put(entry.jobs.template, ("spec", "template", "spec", "schedulerName"), name)
    return entry.model_copy(update={"jobs": entry.jobs.model_copy(update={"template": template})})


def users_of(objects: Sequence[Manifest], spec: SimulationSpec) -> dict[str, str]:
    """The scheduler name of each workload and bare pod, and of each namespace that the spec routes."""
    found = {
        each.described: scheduler_name(template)
        for each in objects
        if (template := each.template) and not (each.kind == "ReplicaSet" and each.owner)
    }
    for manifest in objects:
        if manifest.kind == "Namespace" and (name := spec.scheduler_profiles.routes.get(profile_label(manifest.value))):
            found[manifest.described] = name
    for entry in spec.demand:
        if entry.jobs is not None:
            found[f"the Jobs of {entry.name}"] = scheduler_name(at(entry.jobs.template, "spec", "template"))
        elif entry.trace is not None:
            found[f"the objects of {entry.name}"] = DEFAULT_SCHEDULER_NAME
    return found


def with_default_profile(
    config: KubeSchedulerConfiguration,
    base: KubeSchedulerConfiguration,
    users: Mapping[str, str],
    third_party: Mapping[str, PluginFactory],
    *,
    even_unused: bool = False,
) -> KubeSchedulerConfiguration:
    """A second scheduler does not replace the first: pods that name none keep the default profile of `base`."""
    if DEFAULT_SCHEDULER_NAME in profile_names(config) or not (even_unused or DEFAULT_SCHEDULER_NAME in users.values()):
        return config
    source = base if DEFAULT_SCHEDULER_NAME in profile_names(base) else load_configuration(None)
    profile = next(each for each in source.profiles if each.scheduler_name == DEFAULT_SCHEDULER_NAME)
    if profile.percentage_of_nodes_to_score is None and (
        source.percentage_of_nodes_to_score != config.percentage_of_nodes_to_score
    ):
        profile = profile.model_copy(update={"percentage_of_nodes_to_score": source.percentage_of_nodes_to_score or 0})
    both = joined(config, source.model_copy(update={"profiles": (profile,)}), third_party)
    if both is None:
        raise FieldError("spec.schedulerProfiles", f"{DEFAULT_SCHEDULER_NAME} sorts the queue differently: list it too")
    return both


def idle_profiles(
    config: KubeSchedulerConfiguration, base: KubeSchedulerConfiguration, users: Mapping[str, str]
) -> Iterator[str]:
    """Warnings about profiles that take no pods, but for those that stand ready in `base` beside one that does."""
    used = set(users.values())
    has_work = not used.isdisjoint(profile_names(config))
    for profile in config.profiles:
        name = profile.scheduler_name
        if used and name not in {*used, DEFAULT_SCHEDULER_NAME} and not (has_work and profile in base.profiles):
            yield (
                f"the profile {shown(name)} takes no pods and changes nothing: no workload has that schedulerName. "
                f"`schedulerName: {name}` in a candidate points the workloads at it"
            )


def unscheduled(config: KubeSchedulerConfiguration, users: Mapping[str, str]) -> dict[str, str]:
    """The workloads whose pods no profile takes, with the name that they ask for."""
    known = profile_names(config)
    return {workload: name for workload, name in users.items() if name not in known}


def pending_warnings(config: KubeSchedulerConfiguration, left: Mapping[str, str]) -> Iterator[str]:
    """One for each scheduler name of `unscheduled`."""
    first = {name: workload for workload, name in reversed([*left.items()])}
    for name, workload in sorted(first.items()):
        hint = near(name, sorted(profile_names(config)))
        yield f"{workload}: schedulerName {shown(name)} matches no profile, so its pods stay pending{hint}"
