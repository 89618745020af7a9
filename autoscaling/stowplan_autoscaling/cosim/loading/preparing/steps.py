"""From the objects as they were read to those that a run begins with.

The dump is resumed, the candidate changes it, Rollouts become Deployments, and what cannot be modelled is frozen.
Whatever is taken from the dump (loads, mutations by webhooks, revisions) comes from the objects before the candidate's
changes, so that all candidates start from the same cluster.
"""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import dataclass, replace

from stowplan_autoscaling.base.text.terms import field_advice
from stowplan_autoscaling.cosim.loading.admission.added_rules import AddedRules
from stowplan_autoscaling.cosim.loading.admission.applying import applied, restarted, rolled_out
from stowplan_autoscaling.cosim.loading.admission.current_pods import DumpedPods, workload_behind
from stowplan_autoscaling.cosim.loading.admission.deleting import deletion_of
from stowplan_autoscaling.cosim.loading.admission.mutations import mutations_of, overwritten
from stowplan_autoscaling.cosim.loading.admission.needed_tolerations import toleration_gaps
from stowplan_autoscaling.cosim.loading.admission.patching import other_work, patched
from stowplan_autoscaling.cosim.loading.admission.pod_rules import Rules
from stowplan_autoscaling.cosim.loading.admission.readmission import readmitted, without_old_defaults
from stowplan_autoscaling.cosim.loading.admission.rule_gaps import overwritten_gaps, uncertain_gaps, uneven_gaps
from stowplan_autoscaling.cosim.loading.admission.runtime_classes import RuntimeClasses
from stowplan_autoscaling.cosim.loading.admission.sidecars import new_sidecars, resized_sidecars
from stowplan_autoscaling.cosim.loading.admission.vertical import Verticals
from stowplan_autoscaling.cosim.loading.dumps.converting import as_deployments
from stowplan_autoscaling.cosim.loading.dumps.paused import preview_gaps
from stowplan_autoscaling.cosim.loading.dumps.rebuilding import LACKING, rebuilt, with_live_replicas
from stowplan_autoscaling.cosim.loading.dumps.resuming import resumed, with_revisions, without_generated
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.manifests import Manifest, Manifests
from stowplan_autoscaling.cosim.loading.owners import RECORDED_POD, Owners, at, with_template
from stowplan_autoscaling.cosim.loading.providers import gke, kueue
from stowplan_autoscaling.cosim.loading.providers.unknown_nodes import absent_node_gaps, unknown_node_gaps
from stowplan_autoscaling.cosim.loading.schedulers import assigning as schedulers
from stowplan_autoscaling.cosim.loading.typed import check_manifest
from stowplan_autoscaling.cosim.loading.workloads.worker_queues import connect_queues
from stowplan_autoscaling.inputs.config_maps import AUTOSCALER_PRIORITIES
from stowplan_autoscaling.inputs.ecosystem.clouds import service_of
from stowplan_autoscaling.inputs.frozen import Frozen
from stowplan_autoscaling.inputs.keys import ROLLING
from stowplan_autoscaling.inputs.needs import Need
from stowplan_autoscaling.inputs.spec.candidates import Candidate, without_effect
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import Notices
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
from stowplan_scheduler.config import KubeSchedulerConfiguration
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME
from stowplan_scheduler.framework.handle import PluginFactory

from .freezing import Freezer
from .needs import needs_of, with_counted_budgets
from .observed import observed_loads
from .unmodelled import unmodelled_features


@dataclass(frozen=True, slots=True, kw_only=True)
class Setting:
    """A specification with its scheduler configuration."""

    spec: SimulationSpec
    scheduler: KubeSchedulerConfiguration
    masked: frozenset[str] = frozenset()
    """The scheduler names of the profiles that are left out, since a credential in their args is masked."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Prepared:
    """`spec` has the observed loads as demand; `unscheduled`: workloads that no profile takes."""

    objects: list[Manifest]
    written: list[Manifest]
    spec: SimulationSpec
    scheduler: KubeSchedulerConfiguration
    frozen: Frozen | None
    needs: Mapping[str, Need]
    unscheduled: Mapping[str, str]
    warnings: list[str]
    gaps: list[Gap]
    scheduler_warnings: list[str]
    resized_sidecars: frozenset[str]
    added_rules: Mapping[str, Rules]


def prepared(
    manifests: Manifests,
    wanted: Setting,
    base: Setting,
    candidate: Candidate | None,
    extenders: Mapping[str, list[list[str]]],
    third_party: Mapping[str, PluginFactory],
    diff: bytes = b"",
) -> Prepared:
    """`wanted` is with the candidate's changes of spec, `base` without. Raises FieldError, InputError."""
    given, warnings = resumed(manifests.objects)
    notices = Notices(warnings)
    is_packing = gke.uses_packing(given) and gke.PACKING_SCHEDULER not in schedulers.profile_names(wanted.scheduler)
    if is_packing:
        given = gke.with_default_scheduler(given)
        warnings.append(gke.PACKING_WARNING + field_advice(gke.PACKING_ADVICE))
    given, made = rebuilt(given)
    live = objects = as_deployments(given, given)
    spec, profiles = wanted.spec, schedulers.profile_names(wanted.scheduler)
    unknown = [replace(each, place="") for each in manifests.unknown]
    written = today = [*given, *manifests.pool_objects.all, *unknown]
    if candidate is not None:
        field = f"spec.candidates[{spec.candidates.index(candidate)}]"
        priorities_before = manifests.settings.data(AUTOSCALER_PRIORITIES)
        changes = manifests.apart()
        changes.add_inline(candidate.objects, f"{field}.objects")
        changes.add_files(candidate.files, f"{field}.files")
        pools = manifests.pool_objects
        pools_before = [each.value for each in pools.all]
        pools.apply(changes.pool_objects.all)
        written = patched([*applied(given, changes.objects, as_written=True), *pools.all], candidate, field)
        deletion = deletion_of(candidate.delete, [*written, *unknown])
        warnings += deletion.warnings
        notices.gap(*deletion.gaps, *candidate.gaps)
        written = [*deletion.without([*written, *unknown]), *changes.unknown]
        unpatched = [*applied(given, changes.objects), *pools.all]
        objects = pools.apply(list(map(rolled_out, unpatched, patched(unpatched, candidate, field))))
        pools.remove(deletion.names)
        objects, spec = schedulers.pointed(
            as_deployments(deletion.stopped(objects), given), spec, candidate, profiles | base.masked, field
        )
        objects = with_live_replicas(objects, live)
        is_same = base.spec == spec and [each.value for each in live] == [each.value for each in objects]
        is_same = is_same and not changes.unknown and not candidate.gaps
        is_same = is_same and pools_before == [each.value for each in pools.all]
        is_same = is_same and priorities_before == manifests.settings.data(AUTOSCALER_PRIORITIES)
        warnings.extend(without_effect(spec.candidates, candidate, is_same=is_same))
        warnings.extend(other_work(candidate, spec.workloads, field))

    objects, spec = kueue.admitted(gke.with_default_scheduler(objects) if is_packing else objects, spec, notices)
    spec = connect_queues(spec, objects, warnings)
    owners = Owners(live)
    pods = DumpedPods(owners, manifests.objects)
    mutations = mutations_of(pods.running, pods.owners)
    driven = {str(entry.target) for entry in spec.demand}
    observed = {name: each for name, each in observed_loads(live, owners, mutations).items() if name not in driven}
    if observed:
        spec = spec.model_copy(update={"demand": (*spec.demand, *(each.demand() for each in observed.values()))})
    changed = [each for each in objects if candidate and each != owners.objects.get(each.described)]
    verticals = Verticals(owners, objects)
    objects, mutations = verticals.objects(), verticals.others(mutations)
    runtimes = RuntimeClasses(written, owners)
    notices.gap(*verticals.gaps(), *overwritten(mutations, changed), *runtimes.gaps(changed), *preview_gaps(given))
    rules = AddedRules(owners, pods.current(made), [*unknown, *changed])
    with_rules = rules.workloads_among(objects)
    uncertain = list(uncertain_gaps(rules, with_rules, today, written, diff))
    # A PriorityClass that no template names stays in the run although the change deletes it.
    deleted = {(target.kind, target.name) for target in candidate.delete} if candidate else set()
    remaining = [found for found in written if found.namespace or (found.kind, found.name) not in deleted]
    notices.gap(
        *uneven_gaps(rules, today, remaining, [base.spec, spec]),
        *overwritten_gaps(rules, changed, owners),
        *uncertain,
    )
    sidecars = new_sidecars(changed, written, owners, mutations, made, notices) if spec.recording else {}
    resized = resized_sidecars(changed, written, owners, mutations, given) if spec.recording else {}
    sidecars |= resized
    objects = [restarted(manifest) if manifest.described in resized else manifest for manifest in objects]
    dumped = {schedulers.scheduler_name(each.template) for each in filter(_is_dumped, live) if each.template}
    others = (dumped | base.masked) - {DEFAULT_SCHEDULER_NAME}
    absent = others - profiles
    freezer = Freezer(
        without_generated(objects),
        owners,
        spec,
        observed,
        extenders,
        basic_groups=manifests.settings.basic_groups,
        masked=base.masked,
    )
    freezer.freeze(others - (profiles & schedulers.profile_names(base.scheduler)), made)
    arm_taints = {service_of(labels_of_node(node)).arm_taint for node in live if node.kind == "Node"}

    def adjusted(manifest: Manifest) -> Manifest:
        template = manifest.template if mutations and manifest.kind != "Pod" else None
        if template and (mutation := mutations.get(workload_behind(manifest, owners))):
            if manifest.described in resized:
                mutation = replace(mutation, injected={})
            manifest = with_template(manifest, {**template, "spec": mutation.of(at(template, "spec"))})
        if sidecar := sidecars.get(manifest.described):
            template = manifest.template
            manifest = with_template(manifest, {**template, "spec": sidecar.of(at(template, "spec"))})
        for taint in filter(None, arm_taints):
            manifest = gke.tolerating_what_it_selects(manifest, taint)
        manifest = runtimes.admitted(rules.admitted(manifest))
        return freezer.adjusted(verticals.admitted(gke.tolerating_its_class(manifest)), absent)

    for each in freezer.objects:
        check_manifest(each)
    notices.gap(*toleration_gaps(rules, changed, owners, uncertain))
    running = (adjusted(each) for each in live if each.traits.rolls_out and each.traits.owns_pods)
    objects = with_revisions([adjusted(each) for each in freezer.objects], running)
    if spec.recording is not None:
        # Otherwise no replay would show what the new pods do under load.
        with_other_pods = {found.workload for found in readmitted(live, objects)}
        objects = [
            restarted(manifest) if manifest.described in with_other_pods and manifest.kind in ROLLING else manifest
            for manifest in objects
        ]
        recorded = [manifest for manifest in objects if manifest.kind == RECORDED_POD]
        successors = {pod.described: pod for pod in without_old_defaults(recorded, live, objects)}
        objects = [successors.get(manifest.described, manifest) for manifest in objects]
    frozen = freezer.summary()
    if spec.recording is not None:
        has_pools = manifests.pool_objects.has_karpenter or bool(spec.node_pools)
        notices.gap(*unknown_node_gaps(objects, has_pools=has_pools), *absent_node_gaps(objects))
        notices.warn(*unmodelled_features(objects))
    needs, ignored = needs_of(freezer.objects, live, manifests.objects)
    warnings += ignored
    notes = {
        LACKING: made,
        "snapshot: pods of {} have containers that their template lacks: new pods get them, too": [
            name for name, each in mutations.items() if each.injected
        ],
        "snapshot: pods of {} have other requests than their template, as from a webhook: new pods get them, too": [
            name for name, each in mutations.items() if each.resized
        ],
        "no demand for {}: the load is constant, at what the status of the HPA shows": list(observed),
    }
    users = schedulers.users_of(objects, spec)
    # Manifests alone may have no system pod that stays with kube-scheduler, whose profile would then seem deleted.
    scheduler = schedulers.with_default_profile(
        wanted.scheduler, base.scheduler, users, third_party, even_unused=spec.has_manifests_alone
    )
    left = schedulers.unscheduled(scheduler, users)
    return Prepared(
        objects=with_counted_budgets(objects, needs),
        written=written,
        spec=spec,
        scheduler=gke.with_packing(scheduler) if is_packing else scheduler,
        frozen=frozen,
        needs=needs,
        unscheduled=left,
        warnings=[
            *freezer.warnings,
            *(text.format(some_of(sorted(names))) for text, names in notes.items() if names),
            *warnings,
        ],
        gaps=notices.gaps,
        resized_sidecars=frozenset(resized),
        added_rules={workload.described: rules.of(workload) for workload in with_rules},
        scheduler_warnings=[
            *schedulers.idle_profiles(wanted.scheduler, base.scheduler, users),
            *schedulers.pending_warnings(scheduler, left),
        ],
    )


def _is_dumped(manifest: Manifest) -> bool:
    return manifest.dumped
