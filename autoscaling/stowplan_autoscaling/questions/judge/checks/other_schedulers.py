"""Find what a change does to the pods of another scheduler, an extender or a scheduler's webhook."""

from __future__ import annotations

from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cluster.admission.routing import OPT_OUT_LABEL
from stowplan_autoscaling.cosim.loading.admission.current_pods import is_current
from stowplan_autoscaling.cosim.loading.owners import Owners
from stowplan_autoscaling.cosim.loading.preparing.extender_pods import extended_resources, is_sent_to_extender
from stowplan_autoscaling.cosim.loading.providers.gke import PACKING_SCHEDULER
from stowplan_autoscaling.cosim.loading.schedulers.assigning import scheduler_name
from stowplan_autoscaling.cosim.loading.schedulers.routing import profile_label
from stowplan_autoscaling.cosim.results.review import StaticFinding
from stowplan_autoscaling.inputs.frozen import EXTENDER, FrozenWorkload
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_autoscaling.questions.diff.scheduling import newly_routed, profiles_by_workload
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME

from .checked import Checked
from .shared_nodes import newly_shared_nodes

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.inputs.spec.recording import Gap

_TRY_IT: Final = "try it on a test cluster"


def check_other_schedulers(before: LoadedSimulation, after: LoadedSimulation) -> Checked:
    """Return gaps for the pods that a change adds or reroutes and a run cannot place, and for bypassed webhooks.

    The side effects include nodes that two schedulers would newly share.
    """
    side_effects = list(newly_shared_nodes(before, after))
    chosen = _chosen_by_webhooks(before)
    frozen: dict[str, FrozenWorkload] = {}
    for side in (before, after):
        frozen |= side.frozen.of_other_schedulers if side.frozen else {}
    # A run does not carry out the change of a DaemonSet with an extender's resource either.
    held = after.frozen.workloads if after.frozen else ()
    frozen |= {entry.workload: entry for entry in held if entry.reason == EXTENDER}
    if not (chosen or frozen or after.uncalled_extenders):
        return Checked(side_effects=side_effects)
    old, new = profiles_by_workload(before), profiles_by_workload(after)
    edited = _edited(before, after)
    rerouted = _rerouted(before, after, old, new)
    bypassing = sorted(name for name in rerouted & chosen.keys() if new[name] != DEFAULT_SCHEDULER_NAME)
    gaps = []

    if names := [name for name in bypassing if extended_resources(chosen[name].value)]:
        reason = f"{_bypass(names, chosen)}, so its pods may get no device"
        gaps.append(_gap(reason, _to_leave_out(names, before, after), names))
    elif bypassing:
        side_effects.append(
            StaticFinding(
                candidate=after.candidate,
                check="admission",
                workload=bypassing[0],
                message=f"takes {some_of(bypassing)} away from the scheduler that a webhook chooses",
                title=_bypass(bypassing, chosen),
                why=(sentence(f"to keep that scheduler, {_to_leave_out(bypassing, before, after)}"),),
            )
        )
    if names := sorted(edited & frozen.keys()):
        reason = f"the change affects {some_of(names, 1)}, which the run keeps frozen ({frozen[names[0]].cause})"
        gaps.append(_gap(reason, frozen[names[0]].remedy, names))

    unplaceable = []
    for workload in after.written:
        name, template = workload.described, workload.template
        is_new_to_scheduler = name in rerouted or (name in edited and name not in frozen)
        if not is_new_to_scheduler or workload.kind == "DaemonSet" or name in bypassing:
            continue
        extenders = [own for side in (old, new) for own in after.uncalled_extenders.get(side.get(name, ""), ())]
        # A pod that has only the name of a deleted profile needs nothing that a run lacks.
        is_named = scheduler_name(template) != DEFAULT_SCHEDULER_NAME
        if is_sent_to_extender(template, extenders) or (
            name in frozen and (is_named or frozen[name].reason == EXTENDER)
        ):
            unplaceable.append(name)
    unplaceable += sorted(_with_new_devices(before, after, chosen) - {*unplaceable, *frozen})
    if unplaceable:
        reason = f"pods of {some_of(unplaceable, 1)} may need a scheduler or an extender that is not simulated"
        remedy = _to_leave_out(unplaceable, before, after) if rerouted.issuperset(unplaceable) else _TRY_IT
        gaps.append(_gap(reason, remedy, unplaceable))
    return Checked(side_effects=side_effects, gaps=gaps)


def _with_new_devices(before: LoadedSimulation, after: LoadedSimulation, chosen: Mapping[str, Manifest]) -> set[str]:
    """Return the workloads that newly ask for a resource for which a webhook may choose another scheduler."""
    watched = {name for pod in chosen.values() for name in extended_resources(pod.value)}
    watched.update(name for extenders in after.uncalled_extenders.values() for managed in extenders for name in managed)
    today = {manifest.described: manifest.template for manifest in before.written}
    return {
        manifest.described
        for manifest in after.written
        if manifest.kind != "DaemonSet" and scheduler_name(template := manifest.template) == DEFAULT_SCHEDULER_NAME
        if watched & (extended_resources(template) - extended_resources(today.get(manifest.described, {})))
    }


def _gap(reason: str, remedy: str, workloads: list[str]) -> Gap:
    return new_gap("workload-frozen", reason, remedy=remedy, workloads=workloads, bears_on="Always")


def _edited(before: LoadedSimulation, after: LoadedSimulation) -> set[str]:
    """Return the workloads whose capacity a change affects. The label that only ends their routing does not count."""
    changes = changes_between(before, after)
    of_label = {name for record in changes.records if OPT_OUT_LABEL in record.leaf.keys for name in record.workloads}
    of_rest = {name for record in changes.records if OPT_OUT_LABEL not in record.leaf.keys for name in record.workloads}
    return set(changes.workloads) - (of_label - of_rest)


def _rerouted(
    before: LoadedSimulation, after: LoadedSimulation, old: Mapping[str, str], new: Mapping[str, str]
) -> set[str]:
    """Return the workloads whose next pods get another scheduler."""
    rerouted = {name for name, profile in new.items() if old.get(name, profile) != profile}
    # A run gives the default scheduler to a workload that names Volcano, but no label routes it in the real cluster.
    written, simulated = (
        {manifest.described for manifest in objects if scheduler_name(manifest.template) != DEFAULT_SCHEDULER_NAME}
        for objects in (after.written, after.objects)
    )
    daemon_sets = {manifest.described for manifest in after.written if manifest.kind == "DaemonSet"}
    return rerouted - (written - simulated) - daemon_sets


def _to_leave_out(names: list[str], before: LoadedSimulation, after: LoadedSimulation) -> str:
    """Return the step that lets these workloads keep their scheduler."""
    if newly_routed(before, after).issuperset(names):
        return f'add the label {OPT_OUT_LABEL}: "false" to the pod template of {some_of(names, 10)}'
    return f"give the profile only to other workloads than {some_of(names, 10)}, with {Term.SCHEDULER_FOR}"


def _bypass(names: list[str], pods: Mapping[str, Manifest]) -> str:
    scheduler = scheduler_name(pods[names[0]].value)
    return f"the profile would take {some_of(names, 1)} away from {scheduler}, which a webhook chooses for it"


def _chosen_by_webhooks(today: LoadedSimulation) -> dict[str, Manifest]:
    """Return a pod of each workload whose current pods name a scheduler that their template lacks."""
    no_webhooks = {DEFAULT_SCHEDULER_NAME, PACKING_SCHEDULER, *today.worker_names, *today.paused_schedulers}
    owners = Owners(today.written)
    chosen = {}
    for pod in today.written:
        if pod.kind != "Pod" or (scheduler := scheduler_name(pod.value)) in no_webhooks:
            continue
        owner, workload = owners.objects.get(pod.owner), owners.objects.get(owners.top(pod))
        if owner is None or workload is None or not is_current(pod, owner):
            continue
        if any(scheduler_name(source.template) != DEFAULT_SCHEDULER_NAME for source in (owner, workload)):
            continue
        # In a labelled namespace, it is the name of a deleted profile, unless devices point to a webhook.
        namespace = owners.objects.get(f"Namespace {pod.namespace}")
        label = profile_label(namespace.value) if namespace else ""
        if not label or (label != scheduler and extended_resources(pod.value)):
            chosen[workload.described] = pod
    return chosen
