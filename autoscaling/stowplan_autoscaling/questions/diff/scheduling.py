"""Find the part of a change that alters how pods are scored or routed, and build the simulations that isolate it."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, replace
from hashlib import sha256
from typing import TYPE_CHECKING, Any, Final, NamedTuple

from stowplan_autoscaling.cluster.admission.routing import CRITICAL_CLASSES, OPT_OUT_LABEL, PROFILE_LABEL
from stowplan_autoscaling.cosim.loading.admission.readmission import readmitted
from stowplan_autoscaling.cosim.loading.changed_fields import SCHEDULER, SIMULATION, rolls_out, workload_of
from stowplan_autoscaling.cosim.loading.owners import at, put, with_template
from stowplan_autoscaling.cosim.loading.queries.placeholders import placeholders_of
from stowplan_autoscaling.cosim.loading.schedulers.assigning import profile_names, scheduler_name
from stowplan_autoscaling.cosim.loading.schedulers.native_groups import is_left_unrouted
from stowplan_autoscaling.inputs.keys import SERVICES
from stowplan_scheduler.config.plugin_args import NodeAffinityArgs
from stowplan_scheduler.defaulting import DEFAULT_SCHEDULER_NAME

from .loaded import records_between

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_scheduler.config import KubeSchedulerConfiguration

    from .records import ChangeRecord

_SHARED_SCORING: Final = frozenset({"percentageOfNodesToScore", "extenders"})
"""These fields of the whole scheduler bear on the choice of a node in every profile."""


class Move(NamedTuple):
    """The profiles that place a workload's new pods, without a change and with it. The names may be the same."""

    old: str
    new: str

    @property
    def alias(self) -> str:
        """Return the schedulerName that stands for the old profile on one side, and for the new one on the other."""
        return f"{self.old}-or-{self.new}"


@dataclass(frozen=True, slots=True, kw_only=True)
class SchedulingChange:
    """How `after` schedules otherwise than `before`."""

    before: LoadedSimulation
    after: LoadedSimulation
    moves: Mapping[str, Move]
    """The Deployments and StatefulSets that are scheduled otherwise, and whose rollouts replace their pods."""
    others: frozenset[str]
    """The other workloads that are scheduled otherwise, such as Jobs."""
    restarted: frozenset[str]
    """The workloads that the change itself rolls out, because their template gets a schedulerName or other edits."""
    resized: frozenset[str]
    """Those of them whose template also changes in a way that bears on capacity."""
    names_profile: bool
    """Whether the candidate gives workloads a schedulerName. In a profile's first gate, the baseline does so too."""
    is_whole_change: bool

    def sides(self) -> tuple[LoadedSimulation, LoadedSimulation]:
        """Return the simulations whose releases use the old profiles, and the new ones.

        Both give the released pods the same schedulerName, and differ only in the profile of that name. Pods then have
        the same names and random draws on both sides, so a profile that scores as the old one has no effect at all.
        """
        released = {workload: move.alias for workload, move in self.moves.items()}
        moves = sorted(set(self.moves.values()))
        present = _with_missing_profiles(self.before.scheduler, self.after.scheduler)
        old = _with_aliases(present, self.before.scheduler, {move.alias: move.old for move in moves})
        new = _with_aliases(present, self.after.scheduler, {move.alias: move.new for move in moves})
        routes = self.before.routes
        labels = tuple(sorted({*_affinity_labels(self.before), *_affinity_labels(self.after)}))
        without_change = replace(self._variant("old profiles", old), dropped_filters=None)
        return (
            replace(without_change, released=released, routes=routes, affinity_labels=labels),
            replace(self._variant("new profiles", new), released=released, routes=routes, affinity_labels=labels),
        )

    def _variant(self, purpose: str, scheduler: KubeSchedulerConfiguration) -> LoadedSimulation:
        """Return the candidate, with each restarted workload as it was but for its resizing."""
        former = {workload.described: workload for workload in self.before.of(*SERVICES)}
        objects = []
        for manifest in self.after.objects:
            name = manifest.described
            if name not in self.restarted:
                objects.append(manifest)
            elif name in self.resized:
                old_name = scheduler_name(former[name].template)
                objects.append(with_template(manifest, put(manifest.template, ("spec", "schedulerName"), old_name)))
            else:
                objects.append(with_template(manifest, former[name].template))
        return replace(self.after, objects=tuple(objects), scheduler=scheduler, digest=self._digest(purpose))

    def _digest(self, purpose: str) -> str:
        return sha256(f"{purpose} {self.before.digest} {self.after.digest}".encode()).hexdigest()


def scheduling_change(before: LoadedSimulation, after: LoadedSimulation) -> SchedulingChange | None:
    """Return how a candidate schedules otherwise, or None if no rehearsed rollout could show that."""
    records = records_between(before, after)
    of_scheduling = [record for record in records if _is_of_scheduling(record)]
    rest = other_edits(records)
    named = {side.scheduler_name for side in after.spec.candidates if side.name == after.candidate} - {""}
    if not of_scheduling and (rest or not named):
        return None
    rescored = named.union(*(_rescored_profiles(record, after) for record in of_scheduling))
    former = {manifest.described: manifest for manifest in before.objects}
    old_names, new_names = profile_names(before.scheduler), profile_names(after.scheduler)
    # No rollout could place the pods of an extender.
    staying = {*placeholders_of(after), *(after.frozen.of_other_schedulers if after.frozen else ())}
    moves, others, restarted = {}, set(), set()
    for now in after.objects:
        name, was = now.described, former.get(now.described)
        if was is None or not now.template or now.kind in {"Pod", "ReplicaSet", "DaemonSet"}:
            continue
        is_released = now.kind in SERVICES and rolls_out(now) and name not in staying
        if is_released and was.dumped and was.template != now.template:
            restarted.add(name)
        move = Move(_profile_of(was.template, was.namespace, before), _profile_of(now.template, now.namespace, after))
        is_simulated = move.old in old_names and move.new in new_names
        if not is_simulated or (move.old == move.new and move.new not in rescored):
            continue
        if is_released:
            moves[name] = move
        else:
            others.add(workload_of(now))
    # A rehearsal has the old and the new profiles in one scheduler, which has one queue.
    if not moves or _queue_sort(before) != _queue_sort(after):
        return None
    old_jobs = _profiles_of_arrivals(before)
    others.update(
        name for name, new in _profiles_of_arrivals(after).items() if new != old_jobs.get(name) or new in rescored
    )
    resized = {name for record in rest if "template" in record.leaf.keys for name in record.workloads}
    # A LimitRange resizes pods too, and is no record of their workloads.
    resized.update(name for name, _, _ in readmitted(before.objects, after.objects))
    return SchedulingChange(
        before=before,
        after=after,
        moves=moves,
        others=frozenset(others),
        restarted=frozenset(restarted),
        resized=frozenset(resized & restarted),
        names_profile=bool(named),
        is_whole_change=not rest,
    )


def reached_workloads(before: LoadedSimulation, after: LoadedSimulation) -> set[str]:
    """Return the workloads whose next pods a change gives to another profile, or to a changed one."""
    records = filter(_is_of_scheduling, records_between(before, after))
    rescored = {name for record in records for name in _rescored_profiles(record, after)}
    old, new = profiles_by_workload(before), profiles_by_workload(after)
    return {name for name, profile in new.items() if profile in rescored or profile != old.get(name, profile)}


def other_edits(records: Iterable[ChangeRecord]) -> list[ChangeRecord]:
    """Return the edits that may bear on capacity, and do not change how pods are scored or routed."""
    return [record for record in records if record.bearing in {"capacity", "unknown"} and not _is_of_scheduling(record)]


def used_profiles(loaded: LoadedSimulation) -> set[str]:
    """Return the scheduler names that the next pod of any workload has."""
    used = set(_profiles_of_arrivals(loaded).values())
    for manifest in loaded.objects:
        if template := manifest.template:
            used.add(_profile_of(template, manifest.namespace, loaded))
    return used


def profiles_by_workload(loaded: LoadedSimulation) -> dict[str, str]:
    """Return the scheduler name that the next pod of each workload has."""
    profiles = {}
    known = {manifest.described for manifest in loaded.objects}
    for manifest in loaded.objects:
        if (template := manifest.template) and manifest.owner not in known:
            # The pods of a controller that is not simulated stand for it.
            owner = manifest.owner if manifest.kind == "Pod" else ""
            profiles[owner or workload_of(manifest)] = _profile_of(template, manifest.namespace, loaded)
    for entry in loaded.spec.demand:
        if entry.trace is not None:
            profiles[f"Trace {entry.name}"] = DEFAULT_SCHEDULER_NAME
    return profiles | _profiles_of_arrivals(loaded)


def newly_routed(before: LoadedSimulation, after: LoadedSimulation) -> set[str]:
    """Return the workloads whose next pods a new route of their namespace gives to a profile."""
    routes = {namespace: name for namespace, name in after.routes.items() if before.routes.get(namespace) != name}
    return {
        manifest.described
        for manifest in after.written
        if manifest.namespace in routes and (template := manifest.template)
        if _profile_of(template, manifest.namespace, after) == routes[manifest.namespace]
    }


def _affinity_labels(loaded: LoadedSimulation) -> Iterator[str]:
    """Yield the node labels that the addedAffinity of any profile names."""
    for profile in loaded.profiles.values():
        args = profile.args.get("NodeAffinity")
        if isinstance(args, NodeAffinityArgs) and (affinity := args.added_affinity):
            terms = [term.preference for term in affinity.preferred_during_scheduling_ignored_during_execution]
            if required := affinity.required_during_scheduling_ignored_during_execution:
                terms += required.node_selector_terms
            yield from (expression.key for term in terms for expression in term.match_expressions)


def _queue_sort(loaded: LoadedSimulation) -> tuple[str, object]:
    """Return the name and the arguments of the plugin that sorts the scheduler's queue."""
    profile = next(iter(loaded.profiles.values()))
    plugin = profile.points["queueSort"][0]
    return plugin, profile.args.get(plugin)


def _is_of_scheduling(record: ChangeRecord) -> bool:
    kind, keys = record.target.kind, record.leaf.keys
    if kind == SIMULATION:
        return not {"schedulerName", "schedulerFor"}.isdisjoint(keys)
    if kind == "Namespace":
        return record.action == "added" or PROFILE_LABEL in keys
    return kind == SCHEDULER or (record.action == "changed" and keys[-1:] == ("schedulerName",))


def _rescored_profiles(record: ChangeRecord, after: LoadedSimulation) -> set[str]:
    """Return the profiles that may choose other nodes because of one changed field."""
    if record.target.kind != SCHEDULER or record.leaf.path == "namespaces":
        return set()
    if record.target.name:
        return {record.target.name}
    return set() if _SHARED_SCORING.isdisjoint(record.leaf.keys) else profile_names(after.scheduler)


def _profiles_of_arrivals(loaded: LoadedSimulation) -> dict[str, str]:
    """Return the profile of the recorded one-off pods and of the Jobs of spec.demand, by their workload."""
    profiles = {name: _profile_of(pod.value, pod.namespace, loaded) for name, pod in loaded.timeline.pods.values()}
    for entry in loaded.spec.demand:
        if entry.jobs is not None:
            template, namespace = at(entry.jobs.template, "spec", "template"), entry.jobs.namespace
            profiles[f"Job {namespace}/{entry.name}"] = _profile_of(template, namespace, loaded)
    return profiles


def _profile_of(template: Mapping[str, Any], namespace: str, loaded: LoadedSimulation) -> str:
    """Return the schedulerName that a workload's next pod has after admission."""
    name = scheduler_name(template)
    is_critical = at(template, "spec").get("priorityClassName") in CRITICAL_CLASSES
    has_opted_out = at(template, "metadata", "labels").get(OPT_OUT_LABEL) == "false"
    if name != DEFAULT_SCHEDULER_NAME or is_critical or has_opted_out or is_left_unrouted(template):
        return name
    return loaded.routes.get(namespace, name)


def _with_missing_profiles(
    config: KubeSchedulerConfiguration, other: KubeSchedulerConfiguration
) -> KubeSchedulerConfiguration:
    """Return a configuration that also has the profiles which only the other one has."""
    missing = sorted(profile_names(other) - profile_names(config))
    extended = _with_aliases(config, other, {name: name for name in missing})
    return config.model_copy(update={"profiles": extended.profiles, "score_versions": extended.score_versions})


def _with_aliases(
    present: KubeSchedulerConfiguration, source: KubeSchedulerConfiguration, aliases: Mapping[str, str]
) -> KubeSchedulerConfiguration:
    """Return the settings of `source`, with the `present` profiles and with some of its own under other names."""
    by_name = {profile.scheduler_name: profile for profile in source.profiles}
    versions = dict(source.score_versions)
    copies = [by_name[name].model_copy(update={"scheduler_name": alias}) for alias, name in aliases.items()]
    copied_versions = [(alias, versions[name]) for alias, name in aliases.items() if name in versions]
    return source.model_copy(
        update={"profiles": (*present.profiles, *copies), "score_versions": (*present.score_versions, *copied_versions)}
    )
