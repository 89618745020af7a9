"""Work out from the records of a change which workloads it affects, and how."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import dataclass, field
from itertools import product
from typing import TYPE_CHECKING, Any, Final

from stowplan_autoscaling.cosim.loading.changed_fields import changed_fields, is_lower, is_running, workload_of
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import all_containers, at, entries, image_names
from stowplan_autoscaling.cosim.loading.schema.fields import ARGUMENTS, Use
from stowplan_autoscaling.cosim.loading.typed import OWN_READERS
from stowplan_autoscaling.cosim.loading.workloads.schedules import idle_schedules, schedules_of
from stowplan_autoscaling.inputs.ecosystem.workload_kinds import kinds_that
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import applies, new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap

from .records import ChangeRecord
from .running_pods import RunningPods

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.inputs.spec.simulation import SimulationSpec
    from stowplan_scheduler.objects import PodSpec

_CLUSTER: Final = ""
_LEAST_REPLICAS: Final = ("spec.replicas", "spec.minReplicas", "spec.minReplicaCount")
_BEARS_LOAD: Final = kinds_that(lambda kind: kind.serves_load)


@dataclass(slots=True)
class Changes:
    """The records of a change, and the sets of workloads that the judge reads from them."""

    records: Sequence[ChangeRecord] = ()
    affected: dict[str, set[str]] = field(default_factory=dict)
    """This has the values of `Gap.bears_on` that apply, by workload, and under "" for the whole cluster."""
    tightened: dict[str, set[str]] = field(default_factory=dict)
    """These dumped workloads get a lower limit, or their first one. The keys are "cpu" and "memory"."""
    capped: set[str] = field(default_factory=set)
    """Those of `tightened` in which that is more than the limit of an additional container."""
    reduced: dict[str, set[str]] = field(default_factory=dict)
    """These dumped workloads get a lower request, by resource. "cpu" also has those that get fewer replicas."""
    shrunk: set[str] = field(default_factory=set)
    """These workloads, which are only manifests, get a lower request or limit."""
    idle: list[str] = field(default_factory=list)
    """These changed objects have a schedule that is not due during the run. Each entry names that schedule."""
    ended: list[str] = field(default_factory=list)
    """These workloads are deleted, suspended or scaled to zero."""
    started: list[str] = field(default_factory=list)
    """These workloads are new, or scaled up from zero."""
    successors: dict[str, str] = field(default_factory=dict)
    """For a service that ends, this has the one that starts with its name or image."""
    constrained: set[str] = field(default_factory=set)
    """These workloads may run on other nodes, or at other times, than before."""
    exposed: set[str] = field(default_factory=set)
    """An eviction hurts these workloads more or less than before: their placement, PDB or minimum replicas change."""
    releases: list[str] = field(default_factory=list)
    """These workloads are new, or get another image, arguments or environment."""

    @property
    def simulated(self) -> list[str]:
        """Return the changed fields and objects that a run uses, as in "Deployment shop/web: spec.replicas"."""
        return [record.name for record in self.records if record.is_listed and record.use.is_simulated]

    @property
    def no_bearing(self) -> list[str]:
        """Return the changed fields and objects that do not affect capacity."""
        return [record.name for record in self.records if record.is_listed and record.use is Use.NO_BEARING]

    @property
    def not_simulated(self) -> list[str]:
        """Return the changed fields and objects that may affect capacity, and that a run leaves out."""
        return [record.name for record in self.records if record.is_gap]

    @property
    def workloads(self) -> list[str]:
        """Return the workloads whose capacity the change affects directly."""
        return [name for name in self.affected if name != _CLUSTER]

    @property
    def stopped(self) -> list[str]:
        """Return the workloads that no longer run. A Deployment that becomes a Rollout keeps running."""
        return [name for name in self.ended if name not in self.started]

    @property
    def is_cluster_wide(self) -> bool:
        """Return whether the change affects nodes, pools, policies or settings."""
        return _CLUSTER in self.affected

    def is_affected_by(self, gap: Gap) -> bool:
        """Return whether a gap bears on this change."""
        return applies(gap, self.affected)

    def gaps(self) -> Iterator[Gap]:
        """Yield the gaps that the change itself has."""
        for code, is_whole in (("kind-not-simulated", True), ("field-not-simulated", False)):
            by_remedy: dict[str, list[str]] = defaultdict(list)
            for record in self.records:
                if record.is_gap and record.is_whole == is_whole:
                    by_remedy[record.remedy].append(record.name)
            for remedy, names in by_remedy.items():
                yield not_simulated_gap(code, names, remedy or None)
        if self.idle:
            yield new_gap("schedule-not-due", f"{_subject(self.idle)} not due in the run")
        for old, new in self.successors.items():
            # A converted workload has the name of the Deployment that it replaces.
            move = f"{Key.parse(new).path} changes its kind" if new == old else f"{new} may take over from {old}"
            yield new_gap("load-not-moved", f"{move}, and a run does not move load")

    def affect(self, workload: str, use: Use) -> None:
        """Record which gaps bear on a workload because a field of that use changed."""
        if isinstance(use.value, tuple) and use.value:
            self.affected.setdefault(workload, set()).update(use.value)
        if use is Use.PLACEMENT:
            self.constrained.add(workload)
            self.exposed.add(workload)


def not_simulated_gap(code: str, names: Sequence[str], remedy: str | None = None) -> Gap:
    """Return the gap for changed fields or objects that no run uses."""
    return new_gap(code, f"{_subject(names)} not simulated", remedy=remedy)


def _subject(names: Sequence[str]) -> str:
    return f"{some_of(names, 2)} {'is' if len(names) == 1 else 'are'}"


def changes_between(before: LoadedSimulation, after: LoadedSimulation) -> Changes:
    """Return what `after` changes of `before`."""
    # A review of the manifests alone need not import the node autoscalers.
    from stowplan_autoscaling.cosim.loading.admission.readmission import readmitted, with_resized_sidecars

    from .loaded import records_between

    found = Changes(records=records_between(before, after))
    objects: dict[Key, ChangeRecord] = {}
    running = RunningPods(before.written)
    for record in found.records:
        _add_effect(found, record)
        if record.versions and not record.is_whole:
            objects[record.target] = record
            if record.action == "changed":
                _add_field(found, record, running)
    for record in objects.values():
        _add_object(found, record.was, record.now, record.versions[-1])
        if after.spec.recording is not None:
            _check_schedule(found, record.was, record.now, after.spec)
    if after.spec.recording is not None:
        for workload, old, new in readmitted(before.objects, after.objects, after.timeline.pods.values()):
            _add_defaults(found, workload, old, new)
        for workload, old, new in with_resized_sidecars(before.objects, after.objects, after.resized_sidecars):
            _add_defaults(found, workload, old, new)
    found.successors = dict(_successors(found, before.written, after.written))
    return found


def _successors(found: Changes, before: Sequence[Manifest], after: Sequence[Manifest]) -> Iterator[tuple[str, str]]:
    ended = [each for each in before if each.kind in _BEARS_LOAD and workload_of(each) in found.ended]
    started = [each for each in after if each.kind in _BEARS_LOAD and workload_of(each) in found.started]
    for old, new in product(ended, started):
        if old.name == new.name or set(image_names(old.template)) & set(image_names(new.template)):
            yield workload_of(old), workload_of(new)


def _check_schedule(found: Changes, was: Manifest | None, now: Manifest | None, spec: SimulationSpec) -> None:
    """Record a workload whose changed capacity depends on a schedule that the run does not reach."""
    if now is None or not is_running(now) or not workload_of(now) or workload_of(now) not in found.affected:
        return
    window = spec.start, spec.start + spec.duration
    if now.kind == "CronJob":
        was_due = was is not None and is_running(was) and not idle_schedules(was.value, *window)
        # The static checks cover one pod. A Job that moves out of the window would look like a saving.
        if not was_due and (at(now.value, "spec", "jobTemplate", "spec").get("parallelism") or 1) == 1:
            return
    elif was is not None and _keeps_scheduled_replicas(was, now):
        return
    idle = idle_schedules(now.value, *window)
    # A cron trigger that either starts or ends during the run is active in it.
    if idle and len(idle) == len(list(schedules_of(now.value))):
        found.idle.append(f"the schedule of {now.described} ({idle[0]})")


def _keeps_scheduled_replicas(was: Manifest, now: Manifest) -> bool:
    """Return whether only an autoscaler's maximum changes, and limits none of its cron triggers before or after."""
    if [leaf.path for leaf in changed_fields(was.value, now.value)] != ["spec.maxReplicaCount"]:
        return False
    maxima = [at(scaler.value, "spec").get("maxReplicaCount") for scaler in (was, now)]
    triggers = entries(at(now.value, "spec"), "triggers")
    wanted = [at(trigger, "metadata").get("desiredReplicas", 0) for trigger in triggers]
    return not any(is_lower(most, count) for most, count in product(maxima, wanted))


def _add_field(found: Changes, record: ChangeRecord, running: RunningPods) -> None:
    """Record what a changed field of an existing object does to its workload."""
    path, workload = record.leaf.path, workload_of(record.versions[-1])
    # The records of one object are adjacent.
    if workload not in found.releases[-1:] and (ARGUMENTS.search(path) or path.endswith("ontainers.image")):
        found.releases.append(workload)
    if path in _LEAST_REPLICAS:
        found.exposed.add(workload)
    _add_cut(found, workload, record, running)


def _add_defaults(found: Changes, workload: str, old: PodSpec, new: PodSpec) -> None:
    """Record the resources that admission changes in a workload's pods, as if its template had changed."""
    earlier = {container.name: container for container in (*old.init_containers, *old.containers)}
    sidecars = [container for container in new.init_containers if container.restart_policy == "Always"]
    for now in (*sidecars, *new.containers):
        was = earlier.get(now.name, now)
        for resource, use in (("cpu", Use.CPU), ("memory", Use.MEMORY)):
            requests = [(container.resources.requests or {}).get(resource, 0) for container in (now, was)]
            limits = [(container.resources.limits or {}).get(resource) for container in (now, was)]
            if requests[0] != requests[1] or limits[0] != limits[1]:
                found.affect(workload, use)
            if is_lower(*requests):
                found.reduced.setdefault(resource, set()).add(workload)
            if is_lower(*limits):
                found.tightened.setdefault(resource, set()).add(workload)
                found.capped.add(workload)


def _add_cut(found: Changes, workload: str, record: ChangeRecord, running: RunningPods) -> None:
    """Record whether a changed field leaves a workload with less than its template and its running pods have."""
    leaf, is_dumped = record.leaf, record.versions[0].dumped
    if is_dumped and leaf.path == "spec.replicas" and leaf.old is not None and is_lower(leaf.new, leaf.old):
        found.reduced.setdefault("cpu", set()).add(workload)
    part, _, resource = leaf.path.partition("resources.")[2].partition(".")
    if resource not in {"cpu", "memory"} or part not in {"requests", "limits"}:
        return
    container = leaf
    while container.parent is not None and "resources" in container.keys:
        container = container.parent
    if part == "limits":
        amount, cuts = leaf.new, found.tightened
        is_cut = is_lower(amount, leaf.old)
    else:
        amount, cuts = _request(container.new, resource), found.reduced
        # A container that is removed needs no request.
        is_cut = bool(container.new) and is_lower(amount, _request(container.old, resource))
    name = str(at(container.new).get("name"))
    if is_cut and not is_dumped and container.old:
        found.shrunk.add(workload)
    elif is_cut and is_dumped and not running.have_at_most(record.versions[0], name, part, resource, amount):
        cuts.setdefault(resource, set()).add(workload)
        if part == "limits" and not _is_additional(name, record):
            found.capped.add(workload)


def _is_additional(name: str, record: ChangeRecord) -> bool:
    """Return whether a container is new, and the workload loses none whose work it may take over."""
    old, new = (
        {container.get("name") for container in all_containers(version.pod_spec)}
        for version in (record.versions[0], record.versions[-1])
    )
    return name in new - old and old <= new


def _request(container: Any, resource: str) -> Any:
    """Return a container's request. One that is left out is the limit, or zero."""
    for part in ("requests", "limits"):
        if (amount := at(container, "resources", part).get(resource)) is not None:
            return amount
    return 0


def _add_object(found: Changes, was: Manifest | None, now: Manifest | None, latest: Manifest) -> None:
    """Record whether a changed workload starts or ends, and whether a changed autoscaler scales on memory."""
    workload = workload_of(latest)
    if latest.template and is_running(was) != is_running(now):
        (found.started if is_running(now) else found.ended).append(workload)
    if latest.template and was is None:
        found.releases.append(workload)
    if was and now and workload in found.affected and now.kind in OWN_READERS:
        if any(leaf.new == "memory" for leaf in changed_fields(None, now.value)):
            found.affected[workload].add("Memory")


def _add_effect(found: Changes, record: ChangeRecord) -> None:
    """Record which gaps bear on the workloads of a record."""
    if record.target.kind != "PodDisruptionBudget" or not record.workloads:
        for workload in record.workloads or (_CLUSTER,):
            found.affect(workload, record.use)
    elif record.use.is_simulated and record.use is not Use.ROLLOUT:
        # A budget that always allows an eviction only slows a drain down. Any other may keep nodes from being removed.
        can_block = any(at(budget.value, "spec").get("maxUnavailable") in (None, 0, "0%") for budget in record.versions)
        for workload in record.workloads:
            found.affect(workload, Use.PLACEMENT if can_block else Use.TIMING)
            found.exposed.add(workload)
