"""Offer schedulerName in the workloads where a cluster is too old to route a namespace by its label."""

from __future__ import annotations

import shlex
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass
from typing import Final

from stowplan_autoscaling.cluster.admission.routing import CRITICAL_CLASSES, OPT_OUT_LABEL, PROFILE_LABEL
from stowplan_autoscaling.cosim.edits.edit import Identity, Object, ObjectEdit, written_key
from stowplan_autoscaling.cosim.loading.owners import at, controller_in, put, template_in, with_template
from stowplan_autoscaling.cosim.loading.schedulers.assigning import scheduler_name
from stowplan_autoscaling.cosim.loading.schedulers.native_groups import is_left_unrouted
from stowplan_autoscaling.cosim.loading.schedulers.routing import FIRST_POLICY_VERSION, Routing, asked_routes
from stowplan_autoscaling.cosim.loading.schedulers.running import RunningSchedulers
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.questions.fitting import Change
from stowplan_autoscaling.questions.fitting.cluster_version import cluster_version
from stowplan_autoscaling.questions.patches.component import Components, components_of, manifest_of
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.versions import KubernetesVersion

from .overrides.job_groups import group_of

COMPONENT_NAME: Final = "scheduler-name"
_NOT_PATCHED: Final = ("Pod", "Job", "PodTemplate")


@dataclass(frozen=True, slots=True, kw_only=True)
class MissingRoutes:
    """The namespaces whose new label would route no pod, and what takes its place."""

    namespaces: Sequence[str]
    version: KubernetesVersion | None
    components: Components | None
    """The patches that set schedulerName, if a workload can have one."""
    by_hand: Sequence[str]
    """The Jobs and pods that are created without a workload that a patch could change."""
    scheduler_for: Sequence[str]
    """The namespaces whose one-off pods only --scheduler-for can point at the profile."""

    def options(self, folder: str) -> list[str]:
        """Return the options that plan the replacement, with the patches in `folder`."""
        options = ["--patch", folder] if self.components else []
        for namespace in self.scheduler_for:
            options += ["--scheduler-for", namespace]
        return options

    def gap(self, folder: str) -> Gap:
        """Return the gap of the change. Without a `folder`, its remedy names no option."""
        reason = (
            f"the label {PROFILE_LABEL} of {some_of(self.namespaces)} needs Kubernetes {FIRST_POLICY_VERSION}, "
            f"and the nodes run {self.version}, so no pod would reach the profile"
        )
        sentences = ["set schedulerName in the pod templates instead"]
        if self.by_hand:
            sentences.append(f"Do that by hand for {some_of(self.by_hand)}")
        if folder and (options := self.options(folder)):
            sentences.append(f"To plan that, add `{shlex.join(options)}`")
        return new_gap("route-not-available", reason, remedy=". ".join(sentences))


def missing_routes(
    change: Change, cluster: Sequence[Object], running: RunningSchedulers, recorded: Callable[[], Sequence[Object]]
) -> MissingRoutes | None:
    """Return the routes that a change adds and the cluster cannot have, or None if there are none.

    `recorded` returns the templates of the history's one-off pods.
    """
    namespaces = [manifest_of(value) for value in (*cluster, *change.objects) if value["kind"] == "Namespace"]
    asked = asked_routes(namespaces, {**running.routes, **change.routes})
    if not asked:
        return None
    routing = Routing.of(list(map(manifest_of, cluster)), running, cluster_version(cluster))
    after = {Identity.of(value): value for value in (*cluster, *change.objects) if _namespace(value) in asked}
    pointed = {_namespace(value) for value in change.objects if _names(value, asked)}
    edits = [_pointed(value, asked) for value in after.values() if _is_patchable(value, after)]
    # A change that sets schedulerName in all workloads of a namespace has replaced the label already.
    replaced = {*change.scheduler_for, *(pointed - {edit.target.namespace for edit in edits})}
    missing = sorted(name for name in asked.keys() - replaced if routing.is_impossible(name, asked[name]))
    if not missing:
        return None
    edits = [edit for edit in edits if edit.target.namespace in missing]
    groups = {group_of(template) for template in recorded() if _namespace(template) in missing}
    groups -= {edit.target for edit in edits}
    bare = [value for value in after.values() if _namespace(value) in missing and _is_bare(value)]
    grouped = {group.namespace for group in groups}
    by_hand = sorted({*map(str, groups), *(str(written_key(pod)) for pod in bare if _namespace(pod) not in grouped)})
    comments = [f"These patches take the place of the label {PROFILE_LABEL}. Apply them once the profile is Ready."]
    comments += [f"Set schedulerName by hand wherever this is created: {name}" for name in by_hand]
    has_one_new_profile = len(change.routes) == 1 and {asked[name] for name in missing} == set(change.routes.values())
    return MissingRoutes(
        namespaces=missing,
        version=routing.version,
        components=components_of(edits, list(map(written_key, cluster)), comments) if edits else None,
        by_hand=by_hand,
        scheduler_for=sorted(grouped) if has_one_new_profile else (),
    )


def _namespace(value: Object) -> str:
    return written_key(value).namespace


def _names(value: Object, asked: Mapping[str, str]) -> bool:
    return scheduler_name(template_in(value)) == asked.get(_namespace(value))


def _is_routable(value: Object) -> bool:
    """Return whether the admission policy would route the pods of a workload."""
    template = template_in(value)
    return (
        bool(template)
        and value["kind"] != "DaemonSet"
        and scheduler_name(template) == DEFAULT_SCHEDULER_NAME
        and at(template, "spec").get("priorityClassName") not in CRITICAL_CLASSES
        and at(template, "metadata", "labels").get(OPT_OUT_LABEL) != "false"
        and not is_left_unrouted(template)
    )


def _is_patchable(value: Object, objects: Mapping[Identity, Object]) -> bool:
    if value["kind"] in _NOT_PATCHED or not _is_routable(value) or at(template_in(value), "spec").get("nodeName"):
        return False
    owner = controller_in(value)
    group = str(owner.get("apiVersion")).rpartition("/")[0]
    # A ReplicaSet follows its Deployment.
    return Identity(group, str(owner.get("kind")), _namespace(value), str(owner.get("name"))) not in objects


def _is_bare(value: Object) -> bool:
    return value["kind"] in {"Job", "Pod"} and not controller_in(value) and _is_routable(value)


def _pointed(workload: Object, asked: Mapping[str, str]) -> ObjectEdit:
    template = put(template_in(workload), ("spec", "schedulerName"), asked[_namespace(workload)])
    return ObjectEdit("", workload, with_template(manifest_of(workload), template).value)
