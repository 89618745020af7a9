"""Check that the workloads which a change affects can roll out once more, at the peak replicas of their run."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Mapping, Sequence
from contextlib import suppress
from itertools import chain, zip_longest
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.cluster.controllers.deployment.arithmetic import canary_surge
from stowplan_autoscaling.cosim.engine.rehearsals.next_release import CongestedError, Holdup, ReleaseRehearsal
from stowplan_autoscaling.cosim.engine.rehearsals.rollout_course import MeasuredRehearsal
from stowplan_autoscaling.cosim.loading.admission.sidecars import pending_sidecars
from stowplan_autoscaling.cosim.loading.changed_fields import is_lower, rolls_out
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.queries.placeholders import placeholders_of
from stowplan_autoscaling.cosim.loading.queries.replicas import replica_bounds, usual_replicas
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of, problem_of
from stowplan_autoscaling.cosim.results.findings.causes.constraint import Constraint, Surge
from stowplan_autoscaling.cosim.results.review import (
    Check,
    RebuiltComparison,
    RehearsedRollout,
    RolloutCourse,
    StaticFinding,
)
from stowplan_autoscaling.inputs.converters import CONVERTERS
from stowplan_autoscaling.inputs.keys import ROLLING
from stowplan_autoscaling.inputs.needs import ONE_POD
from stowplan_autoscaling.inputs.spec.gaps import missing_node_gap, new_gap
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.questions.diff.cluster_checks import sends_requests
from stowplan_scheduler.objects import Affinity, claim_keys
from stowplan_scheduler.quantity import parse_quantity
from stowplan_scheduler.resources import pod_requests

from .failures import failed_check
from .filters import exposure
from .per_node_pods import per_node_gaps
from .references import may_be_off
from .static import unknown_node_sources
from .unsynced import unsynced_workloads, with_synced

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.questions.runs.measures.footprints import Footprint

_MOST_REHEARSED: Final = 20
"""Rollouts are rehearsed one after another, so this bounds the time that the check takes."""
_MOST_COMPARED: Final = 3
_WAITS_FOR_ROOM: Final = "a surge pod fits no node until an old pod has stopped"
_DOUBTFUL_SOURCES: Final = ("node-missing", "scale-up-fails")
"""With these gaps, a surge pod may or may not find a node. With the others, a provider creates one."""
_STRATEGY: Final = ("strategy", "updateStrategy", "minReadySeconds")


class RolloutFindings(NamedTuple):
    """The rollouts that hang with a change and did not before, and those with a side effect."""

    hanging: list[StaticFinding]
    slowed: list[StaticFinding]
    skipped: list[str]
    """The affected workloads that were too many to rehearse."""
    unfinished: list[str]
    """The workloads whose rehearsal congestion cut short, with the change or without it."""
    gaps: list[Gap]
    """What the rehearsed workloads' real rollouts need and the simulated ones do not."""
    compared: Sequence[RehearsedRollout] = ()
    rebuilt: RebuiltComparison | None = None
    """Set if the rollouts ran on the rebuilt cluster. Workloads that lack pods there count as `hanging`."""
    rehearsed: int = 0


class Releases:
    """The workloads of a simulation that replace their pods by themselves, with their peak replicas in its run."""

    def __init__(self, loaded: LoadedSimulation, footprints: Mapping[str, Footprint]) -> None:
        self.loaded, self.footprints = loaded, footprints
        self.workloads = {
            workload.described: workload
            for workload in loaded.of(*ROLLING)
            if rolls_out(workload) and not loaded.needs.get(workload.described, ONE_POD).is_per_node
        }
        self.bounds = replica_bounds(loaded)
        self._unsynced = unsynced_workloads(loaded)
        self.usual = usual_replicas(loaded)
        self.peaks: dict[str, int] = {}
        for name, usual in self.usual.items():
            peak = max(usual, footprints[name].peak_replicas) if name in footprints else usual
            self.peaks[name] = self.bounds[name].of(peak) if name in self.bounds else peak

    def rehearsed_replicas(self, name: str) -> int:
        """Return the replicas at which a rollout is rehearsed: its peak, unless Git has another number."""
        in_git = self._unsynced.get(name)
        if in_git is None:
            return self.peaks[name]
        return max(self.peaks[name], in_git.replicas) if name in self.bounds else in_git.replicas

    def stops_all_pods(self, name: str) -> bool:
        """Return whether a rollout at the workload's usual size may leave it without a ready pod."""
        replicas = self.usual.get(name, 0)
        if name not in self.workloads or not replicas:
            return False
        if self.workloads[name].traits.has_stable_names:
            strategy = at(self.workloads[name].value, "spec", "updateStrategy")
            return replicas == 1 or strategy.get("type") == "Recreate"
        strategy = at(self.workloads[name].value, "spec", "strategy")
        if strategy.get("type") == "Recreate":
            return True
        surge, unavailable = (_pods(strategy, field, replicas) for field in ("maxSurge", "maxUnavailable"))
        # Without a surge, the controller takes down at least one pod.
        return unavailable >= replicas or (not surge and replicas == 1)

    def is_redundant_service(self, name: str) -> bool:
        """Return whether a workload has several replicas behind a Service, and does not accept downtime."""
        workload = self.workloads[name]
        services = (service for service in self.loaded.of("Service") if service.namespace == workload.namespace)
        is_served = any(sends_requests(service.value, workload.value) for service in services)
        return is_served and self.usual[name] > 1 and not may_be_off(workload)

    def strategy(self, name: str) -> list[object]:
        """Return the settings of a workload that only a rollout shows."""
        return [at(self.workloads[name].value, "spec").get(field) for field in _STRATEGY]

    def course(self, name: str) -> RolloutCourse | None:
        """Return how a rollout goes at the workload's usual size, or None if that cannot be rehearsed."""
        with suppress(CongestedError):
            return MeasuredRehearsal(self.loaded, self.usual).course(self.workloads[name].ref)
        return None

    def rehearse(self, names: Sequence[str], cluster: ReleaseRehearsal | None = None) -> dict[str, Holdup | None]:
        """Return what holds up the next rollout of each workload. Those that congestion left no time for are absent.

        Without a `cluster`, they run on today's nodes.
        """
        workloads = [self.workloads[name] for name in names if name in self.workloads]
        if not workloads:
            return {}
        rehearsal = cluster or ReleaseRehearsal(self.loaded, self.usual)
        holdups: dict[str, Holdup | None] = {}
        with suppress(CongestedError):
            for workload in workloads:
                rehearsal.settle(workload.ref)
            for workload in workloads:
                holdup = self._restart(workload, rehearsal)
                sources = _sources_of_room(self.loaded, workload.described, holdup)
                is_provided = any(source.code not in _DOUBTFUL_SOURCES for source in sources)
                holdups[workload.described] = None if is_provided else holdup
        return holdups

    def _restart(self, workload: Manifest, rehearsal: ReleaseRehearsal) -> Holdup | None:
        """Rehearse one rollout. A workload that Git has resized since the snapshot gets a cluster of its own."""
        name = workload.described
        if in_git := self._unsynced.get(name):
            replicas = self.usual | {name: in_git.replicas} if name in self.usual else self.usual
            rehearsal = ReleaseRehearsal(with_synced(self.loaded, name, in_git), replicas)
        return rehearsal.restart(workload.ref, self.rehearsed_replicas(name) if name in self.peaks else None)

    def hangs_today(self, name: str) -> bool:
        """Return whether a workload's rollout hangs on today's nodes, where no other rollout has made room for it."""
        holdup = self.rehearse([name]).get(name)
        return holdup is not None and holdup.hangs


def rollout_findings(
    before: Releases,
    after: Releases,
    changed: Sequence[str],
    scopes: Collection[str] = (),
    clusters: tuple[ReleaseRehearsal | None, ReleaseRehearsal | None] = (None, None),
) -> RolloutFindings:
    """Return the rollouts that a change of the workloads `changed` holds up.

    `scopes` has the namespace of each other changed object, or "" if it has none. `clusters` are those to
    rehearse on, without the change and with it.
    """
    old_cluster, new_cluster = clusters
    affected = _affected(after, changed, scopes)
    names = _to_rehearse(affected, before, after)
    rehearsed = after.rehearse(names, new_cluster)
    holdups = {name: holdup for name, holdup in rehearsed.items() if holdup}
    # The same rollouts in the same order, since each one moves pods.
    earlier = before.rehearse(list(rehearsed), old_cluster) if holdups else {}
    unfinished = [name for name in names if name not in rehearsed]
    unfinished += [name for name in holdups if name in before.workloads and name not in earlier]
    resized = [name for name in affected if name in changed]
    has_less_room = _has_less_room(before.loaded, after.loaded)
    gaps = list(_left_out(after.loaded, affected if has_less_room else resized))
    gaps += per_node_gaps(before, after, changed)
    if has_less_room:
        is_namespaced = bool(scopes) and "" not in scopes
        gaps += pending_sidecars(after.loaded.written, scopes if is_namespaced else None)
    skipped = [name for name in affected if name not in names]
    findings = RolloutFindings([], [], skipped=skipped, unfinished=unfinished, gaps=gaps, rehearsed=len(rehearsed))
    placeholders = placeholders_of(after.loaded)
    for name, holdup in holdups.items():
        # On which node the new pod of an unchanged workload lands is chance, unless it has only one today.
        is_chance = holdup.has_nodes and name not in changed and not _has_one_node(before, name)
        if name in unfinished or is_chance:
            continue
        was = earlier.get(name)
        is_new_hang = holdup.hangs and not (was and was.hangs)
        if is_new_hang and not _starts_rollout(before, after, name) and before.hangs_today(name):
            continue
        if sources := _sources_of_room(after.loaded, name, holdup):
            is_broken = any(source.code == "scale-up-fails" for source in sources)
            if is_new_hang or (holdup.hangs and is_broken and _starts_rollout(before, after, name)):
                reason = f"the next rollout of {name} needs another node, and {sources[0].reason}"
                findings.gaps.append(missing_node_gap(reason, [name], sources[0]))
        elif is_new_hang:
            findings.hanging.append(_finding(after, name, holdup))
        elif was is None and name in before.workloads and name not in placeholders:
            findings.slowed.append(_finding(after, name, holdup))
    for name in changed:
        if before.usual.get(name) and after.stops_all_pods(name) and not before.stops_all_pods(name):
            findings.slowed.append(_downtime(after, "rollout", name, Constraint("stops-all-pods")))
            if after.is_redundant_service(name):
                reason = f"each rollout of {name} would stop all its pods at once"
                findings.gaps.append(new_gap("all-pods-stopped", reason, workloads=[name]))
    return findings._replace(compared=list(_compared(before, after, changed)))


def _starts_rollout(before: Releases, after: Releases, name: str) -> bool:
    """Return whether the change itself replaces the pods of a workload."""
    return name in before.workloads and before.workloads[name].template != after.workloads[name].template


def _has_one_node(releases: Releases, name: str) -> bool:
    """Return whether the pools that a workload may use have a single node."""
    if name not in releases.workloads:
        return False
    pod = pod_of({}, releases.workloads[name].pod_spec)
    return sum(len(pool.given) for pool in releases.loaded.pools if not problem_of(pod, pool)) == 1


def _sources_of_room(loaded: LoadedSimulation, workload: str, holdup: Holdup | None) -> list[Gap]:
    """Return the gaps that may give a held-up rollout the node that it waits for."""
    return unknown_node_sources(loaded, workload) if holdup and not holdup.is_refused else []


def _compared(before: Releases, after: Releases, changed: Sequence[str]) -> Iterator[RehearsedRollout]:
    """Yield the rollouts of the largest workloads whose strategy changes, under both strategies."""
    kept = (name for name in changed if name in before.workloads and name in after.workloads)
    names = [name for name in kept if before.strategy(name) != after.strategy(name)]
    for name in sorted(names, key=lambda name: -after.usual.get(name, 0))[:_MOST_COMPARED]:
        if (old := before.course(name)) and (new := after.course(name)):
            yield RehearsedRollout(candidate=after.loaded.candidate, workload=name, before=old, after=new)


def _left_out(loaded: LoadedSimulation, names: Collection[str]) -> Iterator[Gap]:
    for workload in loaded.written:
        name = str(workload.ref.simulated)
        if workload.kind in CONVERTERS and name in names:
            for part in CONVERTERS[workload.kind].left_out(workload.value):
                reason = f"the next rollout of {workload.described} was rehearsed without {part}"
                yield new_gap("rollout-not-simulated", reason, workloads=[name])


def _pods(strategy: Mapping[str, object], field: str, replicas: int) -> float:
    """Return maxSurge or maxUnavailable as a number of pods, before it is rounded."""
    amount = at(strategy, "rollingUpdate").get(field)
    text = "25%" if amount is None else str(amount)
    return replicas * int(text[:-1]) / 100 if text.endswith("%") else int(text)


def _downtime(releases: Releases, check: Check, name: str, cause: Constraint) -> StaticFinding:
    found = failed_check(releases.loaded.candidate, check, name, cause, subject="the change")
    return replace(found, is_downtime=True)


def _affected(after: Releases, changed: Sequence[str], scopes: Collection[str]) -> list[str]:
    """Return the workloads to rehearse: first by dropped filters, then by edits, quotas and the size of a pod."""
    edited = {name for name in changed if name in after.workloads}
    with_quota = {quota.namespace for quota in after.loaded.of("ResourceQuota")}
    namespaces = {after.workloads[name].namespace for name in edited} & with_quota
    namespaces.update(scopes)
    exposed = {name: exposure(after.loaded, workload) for name, workload in after.workloads.items()}

    def risk(workload: Manifest) -> tuple[int, bool, bool, bool, int]:
        requests = pod_requests(pod_of({}, workload.pod_spec), use_status=False, pod_level=True)
        name, namespace = workload.described, workload.namespace
        return exposed[name], name in edited, namespace in namespaces, namespace in with_quota, requests.get("cpu", 0)

    affected = [
        workload
        for name, workload in after.workloads.items()
        if exposed[name] or name in edited or workload.namespace in namespaces or ("" in scopes and _surges(workload))
        if after.peaks.get(name) != 0
        if exposed[name] or workload.namespace in with_quota or not _gets_a_new_node(workload, after.loaded)
    ]
    return [workload.described for workload in sorted(affected, key=risk, reverse=True)]


def _to_rehearse(affected: list[str], before: Releases, after: Releases) -> list[str]:
    """Return the first of the affected workloads, and those with the largest pods by each bounded resource."""
    if len(affected) <= _MOST_REHEARSED:
        return affected
    old, new = _caps(before.loaded), _caps(after.loaded)
    namespaces = {quota.described: quota.namespace for quota in after.loaded.of("ResourceQuota")}
    lowered = [cap for cap, amount in new.items() if is_lower(amount, old.get(cap))]
    rankings = []
    # Any node bounds the memory, and `affected` is ordered by CPU.
    for owner, resource in [*(lowered or new), ("", "memory")]:
        bounded = (name for name in affected if namespaces.get(owner) in {None, after.workloads[name].namespace})
        sizes = {name: (_pod_size(after.workloads[name], resource), after.peaks.get(name, 0)) for name in bounded}
        rankings.append(sorted(sizes, key=sizes.__getitem__, reverse=True))
    largest = list(dict.fromkeys(filter(None, chain(*zip_longest(*rankings)))))
    room = max(_MOST_REHEARSED // 2, len(lowered))
    chosen = list(dict.fromkeys([*largest[:room], *affected]))[:_MOST_REHEARSED]
    return [name for name in affected if name in chosen]


def _pod_size(workload: Manifest, resource: str) -> float:
    """Return what one pod counts against a cap such as memory or limits.cpu."""
    pod = pod_of({}, workload.pod_spec)
    if resource.startswith("limits."):
        limits = (container.resources.limits or {} for container in pod.spec.containers)
        return float(sum(parse_quantity(limit.get(resource.removeprefix("limits."), 0)) for limit in limits))
    return pod_requests(pod, use_status=False, pod_level=True).get(resource.removeprefix("requests."), 0)


def _surges(workload: Manifest) -> bool:
    """Return whether a rollout may need room for more pods than the workload has."""
    surge = at(workload.value, "spec", "updateStrategy", "rollingUpdate").get("maxSurge")
    return workload.kind == "Deployment" or surge not in {None, 0, "0%"}


def _gets_a_new_node(workload: Manifest, loaded: LoadedSimulation) -> bool:
    """Return whether a working pool without a cap would take any further pod, so that no rollout can lack room."""
    pod = pod_of({}, workload.pod_spec)
    affinity, supply = pod.spec.affinity or Affinity(), loaded.spec.supply
    rules = (rule for rule in (affinity.pod_affinity, affinity.pod_anti_affinity) if rule is not None)
    depends_on_pods = any(rule.required_during_scheduling_ignored_during_execution for rule in rules)
    if workload.kind != "Deployment" or depends_on_pods or any(claim_keys(pod)) or supply.karpenter is None:
        return False
    working = (pool for pool in loaded.pools if pool.name not in loaded.failing_pools)
    uncapped = (pool for pool in working if pool.spec.max is None and pool.replicas is None and not pool.spec.limits)
    return any(not problem_of(pod, pool) for pool in uncapped)


def _has_less_room(before: LoadedSimulation, after: LoadedSimulation) -> bool:
    """Return whether a pool is gone, or a cap of a pool or of a quota is new or lower."""
    old, new = _caps(before), _caps(after)
    is_pool_gone = not {pool.name for pool in before.pools} <= {pool.name for pool in after.pools}
    return is_pool_gone or any(is_lower(amount, old.get(cap)) for cap, amount in new.items())


def _caps(loaded: LoadedSimulation) -> dict[tuple[str, str], object]:
    """Return each cap by its pool or quota, and by what it counts."""
    caps: dict[tuple[str, str], object] = {}
    for pool in loaded.pools:
        limits = {**pool.spec.limits, "max": pool.spec.max, "replicas": pool.replicas}
        caps |= {(pool.name, name): amount for name, amount in limits.items()}
    for quota in loaded.of("ResourceQuota"):
        caps |= {(quota.described, name): amount for name, amount in at(quota.value, "spec", "hard").items()}
    return caps


def _finding(releases: Releases, name: str, holdup: Holdup) -> StaticFinding:
    size = f" at {counted(releases.rehearsed_replicas(name), 'replica')}" if name in releases.peaks else ""
    fault = f"{name} cannot finish a rollout" if holdup.hangs else f"slows the rollouts of {name}"
    if not holdup.hangs and not holdup.is_refused:
        # The rollout ended without a new node, so its old pods made the room.
        holdup = holdup._replace(message=_WAITS_FOR_ROOM)
    surge, subject = _surge(releases, name, holdup), "" if holdup.hangs else "the change"
    found = failed_check(releases.loaded.candidate, "rollout", name, surge, f"{fault}{size}", subject=subject)
    if holdup.cause and surge.rule == "surge-pod":
        return replace(found, cause=holdup.cause, fix=holdup.fix, edits=holdup.edits)
    return found


def _surge(releases: Releases, name: str, holdup: Holdup) -> Surge:
    """Return how many extra pods the strategy of a held-up rollout needs."""
    strategy = at(releases.workloads[name].value, "spec", "strategy")
    if weights := strategy.get("canaryWeights"):
        rule, pods = "canary-step", canary_surge(weights, releases.rehearsed_replicas(name))
    elif "canaryWeights" in strategy:
        rule, pods = "canary-step-unknown", 1
    elif strategy.get("keepsOldPods"):
        rule, pods = "keeps-old-pods", releases.rehearsed_replicas(name)
    else:
        rule, pods = "surge-pod", 1
    return Surge(rule, said=holdup.message, pods=pods, within="the quota" if holdup.is_refused else "")
