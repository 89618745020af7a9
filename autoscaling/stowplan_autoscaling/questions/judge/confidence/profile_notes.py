"""Note what keeps a changed scheduler profile from acting: its weights, a lack of pods, or who may run it."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator, Mapping
from typing import TYPE_CHECKING, Any, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.changed_fields import workload_of
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.providers.gke import PACKING
from stowplan_autoscaling.cosim.loading.schedulers.assigning import workloads_to_route
from stowplan_autoscaling.cosim.loading.schedulers.running import SECOND_PROCESS
from stowplan_autoscaling.cosim.loading.schedulers.weights import weak_packing
from stowplan_autoscaling.cosim.results.notes import Note, note
from stowplan_autoscaling.inputs.ecosystem.clouds import service_of
from stowplan_autoscaling.inputs.ecosystem.clouds.gcp import GKE
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.inputs.managed_schedulers import PROVIDERS
from stowplan_autoscaling.inputs.managed_schedulers.provider import packs, strategy_of
from stowplan_autoscaling.inputs.scheduler_files import in_v1
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.diff.scheduling import profiles_by_workload, used_profiles
from stowplan_scheduler.config import EffectiveProfile, effective_profiles, load_configuration
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.results.releases import AfterReleases
    from stowplan_autoscaling.questions.judge.plan import Plan

_RISE_WITH_PACKING: Final = frozenset({"replicas-on-node", "free-gpu-nodes", "fullest-node", "most-free"})
_SECOND_SCHEDULER: Final = "turn it into a SchedulerProfile with `stowplan profile convert`, and plan that"
_AS_PROFILE: Final = "Stowplan's operator can run these settings as a SchedulerProfile, beside kube-scheduler"
_SWITCH_GKE: Final = "run `gcloud container clusters update CLUSTER --autoscaling-profile {}`"


def profile_notes(plan: Plan, candidate: str, releases: AfterReleases | None, *, saves: bool) -> list[Note]:
    """Return the notes about the profiles that a candidate changes in a real cluster."""
    before, after = plan.first, plan.loaded[candidate]
    if before.spec.recording is None or before.scheduler.profiles == after.scheduler.profiles:
        return []
    old, new = before.profiles, after.profiles
    changed = {name: profile for name, profile in new.items() if name not in old or not _is_same(old[name], profile)}
    notes: list[Note] = []
    if DEFAULT_SCHEDULER_NAME in changed:
        notes += _of_managed_scheduler(changed[DEFAULT_SCHEDULER_NAME], before)
        # A recorded pod stands for those that will come, which can be routed although no dumped pod can.
        recorded = (dataclasses.replace(pod, dumped=False) for _, pod in before.timeline.pods.values())
        routed = sorted(set(map(workload_of, workloads_to_route([*before.objects, *recorded]))))
        notes.append(replace(note("as-profile", _AS_PROFILE), workloads=tuple(routed)))
    processes = {name: after.second_schedulers.get(name) for name in sorted(new.keys() - old.keys())}
    if on_workers := [name for name, process in processes.items() if process not in {None, SECOND_PROCESS}]:
        reason = f"only Stowplan's operator, with its scheduler, can run {some_of(on_workers)}"
        notes.append(note("needs-operator", reason, remedy="to try it as a Shadow first, see docs/adopt.md"))
    if idle := sorted(new.keys() - old.keys() - used_profiles(after) - {DEFAULT_SCHEDULER_NAME}):
        remedy = f"to route pods to a profile, plan it alone with {Term.SCHEDULER_FOR} NAMESPACE"
        notes.append(note("idle-profile", f"no pod uses {some_of(idle)} yet", remedy=remedy))
    if not _has_packed(releases, saves=saves):
        # The default spread applies to the replicas of a service, and not to Jobs or bare pods.
        users = profiles_by_workload(after)
        of_services = {users[workload] for workload in users if Key.parse(workload).kind in REPLICATED}
        for name, profile in changed.items():
            if name in of_services and (weak := weak_packing(profile)):
                reason = f"in the profile {name}, {weak.reason}"
                notes.append(note("weak-packing", reason, remedy=weak.cure, is_decisive=True))
    return [replace(found, candidates=(candidate,) if len(plan.loaded) > 2 else ()) for found in notes]


def _is_same(one: EffectiveProfile, other: EffectiveProfile) -> bool:
    """Return whether two profiles filter and score alike. A simulation may give all profiles one queueSort."""

    def rules(profile: EffectiveProfile) -> tuple[object, ...]:
        filters, scores = set(profile.points["filter"]), set(profile.points["score"])
        args = {name: args for name, args in profile.args.items() if name in filters | scores}
        weights = {name: weight for name, weight in profile.score_weights.items() if name in scores}
        return filters, weights, args, profile.percentage_of_nodes_to_score or 0

    return rules(one) == rules(other)


def _has_packed(releases: AfterReleases | None, *, saves: bool) -> bool:
    """Return whether the runs show that the pods move closer together."""
    if releases is None or (releases.yields_to_replay and saves):
        return saves
    has_row = any(row.figure in _RISE_WITH_PACKING and row.rise > 0 for row in releases.landings)
    return has_row or releases.rise < 0 or releases.places_pods


def _of_managed_scheduler(profile: EffectiveProfile, cluster: LoadedSimulation) -> Iterator[Note]:
    """Yield how a managed cluster can get this default profile. The remedy replaces the step of applying it."""

    def is_given_by(configuration: Mapping[str, Any] | None) -> bool:
        return _is_same(
            profile, effective_profiles(load_configuration(configuration, kubernetes=profile.kubernetes))[0]
        )

    service = next(filter(None, (service_of(labels_of_node(node)).name for node in cluster.of("Node"))), "")
    reason, step = f"{service} cannot give these settings to its default scheduler", _SECOND_SCHEDULER
    if service == GKE.name:
        if is_given_by(PACKING):
            reason = "GKE takes no scheduler configuration, and packs only through its autoscaling profile"
            step = _SWITCH_GKE.format("optimize-utilization")
            unsimulated = "GKE's optimize-utilization also removes nodes sooner, which was not simulated"
            yield note("scheduler", unsimulated, is_decisive=True)
        elif is_given_by(None):
            reason, step = "GKE takes no scheduler configuration", _SWITCH_GKE.format("balanced")
            yield note("scheduler", "GKE's balanced is taken to keep an unneeded node for 10 minutes", is_decisive=True)
        elif packs(strategy_of(profile)):
            reason += f". To plan its optimize-utilization, use {Term.SET} scheduler/default:scoring=MostAllocated"
    elif provider := PROVIDERS.get(service.lower()):
        if provider.has_named_profiles or is_given_by(in_v1(provider.write({}, profile), service)[0]):
            reason = f"`stowplan profile convert FILE --to {service.lower()}` writes the form that {service} takes"
            step = f"apply it as the scheduler setting of {service}"
    else:
        return
    yield note("managed-scheduler", reason, remedy=step)
