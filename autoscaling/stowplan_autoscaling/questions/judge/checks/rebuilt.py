"""Compare the rebuilt cluster with a change and without it. docs/reference/rules/rebuilt-cluster.md has the rules."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import suppress
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.cosim.engine.rehearsals.caps import can_add, with_wider_caps, without_caps
from stowplan_autoscaling.cosim.engine.rehearsals.next_release import CongestedError
from stowplan_autoscaling.cosim.engine.rehearsals.rebuilt import RebuiltCluster, Shortfall
from stowplan_autoscaling.cosim.engine.rehearsals.releases import ReleasedCluster, StalledError, StoppedError
from stowplan_autoscaling.cosim.engine.rehearsals.stripping import Stripped, stripped
from stowplan_autoscaling.cosim.loading.admission.applying import CHANGED
from stowplan_autoscaling.cosim.loading.changed_fields import is_running
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.queries.migration import is_migration
from stowplan_autoscaling.cosim.loading.queries.placeholders import excused_workloads
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of
from stowplan_autoscaling.cosim.results.findings.causes.constraint import Constraint
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.report import Misplacement
from stowplan_autoscaling.cosim.results.review import (
    REBUILT,
    Check,
    RebuiltComparison,
    RebuiltState,
    Spread,
    StaticFinding,
)
from stowplan_autoscaling.inputs.keys import REPLICATED, SERVICES
from stowplan_autoscaling.inputs.spec.gaps import new_gap, unplaced_gap
from stowplan_autoscaling.questions.diff.exercised import chooses_other_nodes, edited_pools, is_exercised
from stowplan_autoscaling.questions.diff.restarts import outdated_nodes
from stowplan_autoscaling.questions.diff.scheduling import scheduling_change
from stowplan_scheduler.names import ZONE_LABEL
from stowplan_scheduler.resources import pod_requests

from .choice_cost import Bill, packing_loss, with_cost_of_choice
from .daemon_sets import lost_daemons
from .expiry import more_frequent_expiry
from .failures import failed_check
from .filters import filter_harms
from .launch_timeouts import unknown_boot_time, with_slow_boots
from .rollout import Releases, RolloutFindings, rollout_findings
from .static import may_get_unknown_nodes, unknown_node_sources

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.questions.diff.effects import Changes

_MOST_EXPLAINED: Final = 20
"""The cause and the fix are looked for only for this many workloads, since each takes a trial."""
_SPARSEST: Final = 2
"""Pods of just over half a node need nodes for this multiple of their requests."""
_SPREADING: Final = frozenset({"topologySpreadConstraints", "podAntiAffinity", "podAffinity"})


class _Side:
    """The rebuilt cluster of the baseline or of a candidate. It is built at its usual replicas."""

    def __init__(self, releases: Releases, start: Stripped, changes: Changes) -> None:
        self.releases, self.loaded = releases, releases.loaded
        at_zero = {name for name, peak in releases.peaks.items() if not peak and name not in changes.stopped}
        woken = at_zero.intersection(_woken_workloads(releases))
        self.parked = at_zero - woken
        """The workloads without replicas that nothing scales."""
        self.cluster = RebuiltCluster(start, releases.usual, releases.peaks | dict.fromkeys(woken, 1))
        self.restarted = {
            name
            for name, workload in releases.workloads.items()
            if not workload.dumped or CHANGED in at(workload.template, "metadata", "annotations")
        }
        """The workloads whose pods the replay creates too."""
        self.cluster.rebuild(last={*self.restarted, *changes.workloads})
        self.bill = Bill(self.loaded, self.cluster)
        self.state = RebuiltState(
            nodes=self.bill.nodes(),
            monthly_cost=rounded(self.bill.monthly_cost()) if self.loaded.has_prices else None,
            missing_pods=sum(shortfall.pods for shortfall in self.shortfalls().values()),
            spreads={name: self._spread(name) for name in _with_other_spreading(changes)},
        )

    def _spread(self, workload: str) -> Spread:
        nodes = self.cluster.nodes_of(workload)
        return Spread(nodes=len(nodes), zones=len({node.metadata.labels.get(ZONE_LABEL) for node in nodes} - {None}))

    def shortfalls(self) -> dict[str, Shortfall]:
        """Return the workloads that lack pods, without those that are meant to wait or may get unknown nodes."""
        placeholders = excused_workloads(self.loaded)
        return {
            name: shortfall
            for name, shortfall in self.cluster.shortfalls().items()
            if name not in placeholders and (shortfall.refused or not may_get_unknown_nodes(self.loaded, name))
        }

    def unknown_shortfalls(self) -> dict[str, Shortfall]:
        """Return the workloads that lack pods unless they get nodes that no simulated pool has."""
        others = {*self.shortfalls(), *excused_workloads(self.loaded)}
        return {name: shortfall for name, shortfall in self.cluster.shortfalls().items() if name not in others}


def _woken_workloads(releases: Releases) -> Iterator[str]:
    """Yield the workloads that an autoscaler or the controller that owns them can start from zero."""
    yield from (name for name, bounds in releases.bounds.items() if bounds.wakes)
    yield from (workload.described for workload in releases.loaded.of(*REPLICATED) if workload.controller)


def _with_other_spreading(changes: Changes) -> list[str]:
    records = (record for record in changes.records if _SPREADING.intersection(record.leaf.keys))
    return sorted({name for record in records for name in record.workloads})


def may_crowd_out_jobs(before: Releases, after: Releases, changes: Changes) -> bool:
    """Return whether more replicas may take the room of a CronJob that was not due, in a cluster near its caps."""
    ran = {name for name, footprint in after.footprints.items() if footprint.pods}
    has_idle_job = any(is_running(job) and job.described not in ran for job in after.loaded.of("CronJob"))
    if not has_idle_job or all(after.peaks.get(name, 0) <= before.peaks.get(name, 0) for name in changes.workloads):
        return False
    growth = Counter[str]()
    for workload in after.loaded.of(*SERVICES):
        added = max(after.peaks[workload.described] - before.usual.get(workload.described, 0), 0)
        requests = pod_requests(pod_of({}, workload.pod_spec), use_status=False, pod_level=True)
        growth.update({resource: _SPARSEST * added * amount for resource, amount in requests.items()})
    return not can_add(after.loaded, growth)


def rebuilt_findings(before: Releases, after: Releases, changes: Changes) -> RolloutFindings:
    """Return what the rebuilt cluster shows of a change, and what the next rollouts on that cluster do."""
    pools = edited_pools(before.loaded, after.loaded)
    try:
        old, new = (_Side(side, stripped(side.loaded, pools, before.loaded), changes) for side in (before, after))
        comparison = RebuiltComparison(
            candidate=after.loaded.candidate,
            before=old.state,
            after=new.state,
            currency=after.loaded.prices.currency,
            # The run of a move gets Karpenter's own nodes, and keeps those that run Karpenter.
            is_replayed=is_migration(after.loaded) or _is_replayed(old, new),
        )
        expiries = list(more_frequent_expiry(before.loaded, after, new.cluster))
        daemons = lost_daemons(old.cluster, new.cluster, changes.stopped)
        harms = [*_harms(old, new, "once pods and nodes are replaced"), *daemons.harms]
        if not harms:
            new.cluster.grow()
        # The baseline's peak takes as long to run, and matters only if pods are missing at the candidate's.
        if not harms and (new.shortfalls() or new.unknown_shortfalls()):
            old.cluster.grow()
            harms = list(_harms(old, new, "at the peak, once pods and nodes are replaced"))
        unknown_nodes = list(_unknown_nodes(old, new))
        if not harms:
            comparison, harms = _from_nothing(comparison, old, new, changes)
    except CongestedError:
        gap = new_gap("rollout-not-rehearsed", "too many pods stay Pending to rehearse the replacement of all pods")
        return RolloutFindings([], [], skipped=[], unfinished=[], gaps=[gap])
    harms = filter_harms(after.loaded, new.cluster.misplacements) or harms
    if harms:
        return RolloutFindings(harms, [], skipped=[], unfinished=[], gaps=[], rebuilt=comparison)
    scopes = {record.target.namespace for record in changes.records if not (record.workloads or is_exercised(record))}
    rollouts = rollout_findings(before, after, changes.workloads, scopes, (old.cluster, new.cluster))
    slowed = [*daemons.side_effects, *expiries, *rollouts.slowed]
    with suppress(CongestedError):
        slowed += _parked_without_room(old, new)
    unplaced = {name for gap in unknown_nodes for name in gap.workloads}
    of_rollouts = [gap for gap in rollouts.gaps if unplaced.isdisjoint(gap.workloads)]
    gaps = [*unknown_nodes, *of_rollouts, *unknown_boot_time(before.loaded, after.loaded)]
    harms = filter_harms(after.loaded, new.cluster.misplacements) or rollouts.hanging
    return rollouts._replace(hanging=harms, rebuilt=comparison, slowed=slowed, gaps=gaps)


def rebuilt_misplacements(
    before: LoadedSimulation, after: LoadedSimulation, changes: Changes, stop: Callable[[], bool]
) -> list[Misplacement]:
    """Return the bindings that a dropped filter refuses when all pods of a real cluster are placed again."""
    if after.dropped_filters is None or before.spec.recording is None:
        return []
    try:
        side = _Side(Releases(after, {}), stripped(after, edited_pools(before, after), before), changes)
    except CongestedError:
        return []
    misplacements = list(side.cluster.misplacements)
    if not misplacements and (change := scheduling_change(before, after)):
        # Most pods have returned to their nodes, and only a release asks the profile where they go.
        released = ReleasedCluster(change.sides()[1], side.releases.usual, 0, stop)
        with suppress(StalledError, StoppedError):
            released.release_all(0, lambda _: None, released.settled().pending)
        misplacements += released.misplacements
    return misplacements


def _from_nothing(
    comparison: RebuiltComparison, old: _Side, new: _Side, changes: Changes
) -> tuple[RebuiltComparison, list[StaticFinding]]:
    """Return the comparison with the cost of another choice of nodes, and the harms of launches that fail.

    The successors have judged the caps. Here packing would decide which pods they leave over, so they are lifted.
    """
    has_other_choice = not comparison.is_replayed and chooses_other_nodes(old.loaded, new.loaded)
    has_other_autoscaler = old.loaded.spec.supply != new.loaded.spec.supply
    if not has_other_choice and not has_other_autoscaler:
        return comparison, []
    pools = edited_pools(old.loaded, new.loaded)

    def filled(side: _Side, simulation: LoadedSimulation) -> _Side:
        return _Side(side.releases, stripped(with_slow_boots(simulation), pools, None), changes)

    old_fill, new_fill = (filled(side, without_caps(side.loaded)) for side in (old, new))
    harms = []
    if has_other_autoscaler:
        harms = list(_harms(old_fill, new_fill, "once the node autoscaler has to launch their nodes"))
    if harms or not has_other_choice:
        return comparison, harms
    # A cap that holds today's nodes is not to send pods to another pool only because they are packed worse.
    loss = packing_loss(old.bill, old_fill.bill, new_fill.bill)
    old_capped, new_capped = (with_wider_caps(side.loaded, loss) for side in (old, new))
    if old_fill.bill.beyond_caps(old_capped) or new_fill.bill.beyond_caps(new_capped):
        old_fill, new_fill = filled(old, old_capped), filled(new, new_capped)
        comparison = replace(comparison, is_approximate=True)
    if old_fill.state.missing_pods == new_fill.state.missing_pods:
        comparison = with_cost_of_choice(comparison, old.bill, old_fill.bill, new_fill.bill)
    return comparison, []


def _is_replayed(old: _Side, new: _Side) -> bool:
    """Return whether the replay replaces all that the change moves in the rebuilt cluster."""
    if replaced := new.cluster.replaced_nodes - (old.cluster.replaced_nodes & outdated_nodes(old.loaded)):
        return replaced <= outdated_nodes(new.loaded)
    return bool(new.restarted - old.restarted) and new.cluster.displaced - old.cluster.displaced <= new.restarted


def _harms(old: _Side, new: _Side, when: str) -> Iterator[StaticFinding]:
    """Yield a finding for each workload that fares worse with the change, those that lose the most pods first."""
    before, after = old.shortfalls(), new.shortfalls()
    more = {name: _lost_pods(before.get(name), short) for name, short in after.items()}
    harmed = [name for name in more if more[name] > 0]
    for number, name in enumerate(sorted(harmed, key=lambda name: -more[name])):
        short = after[name]
        today = ""
        if was := before.get(name):
            of_wanted = "" if was.wanted == short.wanted else f" of {was.wanted:,}"
            today = f" ({was.pods:,}{of_wanted} without the change)"
        symptom = f"{name} lacks {short.pods:,} of {counted(short.wanted, 'pod')}{today} {when}"
        yield _finding(new, REBUILT, name, short, symptom, is_diagnosed=number < _MOST_EXPLAINED)


def _unknown_nodes(old: _Side, new: _Side) -> Iterator[Gap]:
    """Yield a gap for the workloads that fare worse with the change, unless they get nodes that are not simulated."""
    before = old.cluster.shortfalls()
    by_source: dict[Gap, list[str]] = {}
    for name, short in sorted(new.unknown_shortfalls().items()):
        if _lost_pods(before.get(name), short) > 0:
            by_source.setdefault(unknown_node_sources(new.loaded, name)[0], []).append(name)
    for source, names in by_source.items():
        yield unplaced_gap(names, source)


def _lost_pods(before: Shortfall | None, after: Shortfall) -> int:
    """Return how many more pods a workload lacks, or how many fewer it runs, since asking for fewer excuses nothing."""
    if before is None:
        return after.pods
    return max(after.pods - before.pods, (before.wanted - before.pods) - (after.wanted - after.pods))


def _parked_without_room(old: _Side, new: _Side) -> Iterator[StaticFinding]:
    """Yield a side effect for each workload at zero whose first pod has no place with the change, and had one."""
    parked = sorted(old.parked & new.parked)
    if not parked:
        return
    new.cluster.wake(parked)
    after = {name: shortfall for name, shortfall in new.shortfalls().items() if name in parked}
    if not after:
        return
    old.cluster.wake(parked)
    for number, name in enumerate(sorted(after.keys() - old.shortfalls().keys())):
        symptom = f"leaves no room to start {name}, which has 0 replicas"
        check: Check = "fit" if after[name].unplaced else "admission"
        found = _finding(new, check, name, after[name], symptom, is_diagnosed=number < _MOST_EXPLAINED)
        yield replace(found, title=f"there would be no room to start {name}, which has 0 replicas")


def _finding(
    side: _Side, check: Check, name: str, short: Shortfall, symptom: str, *, is_diagnosed: bool
) -> StaticFinding:
    holdup = side.cluster.why_short(name, short, is_diagnosed=is_diagnosed)
    cause = Constraint("unplaced" if short.unplaced else "not-admitted", said=holdup.message)
    found = failed_check(side.loaded.candidate, check, name, cause, symptom)
    return replace(found, cause=holdup.cause, fix=holdup.fix, edits=holdup.edits) if holdup.cause else found
