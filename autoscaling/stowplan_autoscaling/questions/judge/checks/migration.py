"""Find what the node groups did for workloads, and Karpenter's NodePools do not."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.text.clauses import capitalized
from stowplan_autoscaling.cosim.loading.changed_fields import is_running, workload_of
from stowplan_autoscaling.cosim.loading.owners import at, target_of
from stowplan_autoscaling.cosim.loading.pools.autoscaler_groups import empty_groups
from stowplan_autoscaling.cosim.loading.queries.job_groups import with_recorded_memory
from stowplan_autoscaling.cosim.loading.queries.migration import (
    CLASSES_FILE,
    POOLS_FILE,
    bare_pods,
    groups_of_pods,
    is_migration,
    kept_nodes,
    moved_workloads,
    to_replace,
    without_memory_request,
)
from stowplan_autoscaling.cosim.loading.queries.placeholders import placeholders_of
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of, problem_of
from stowplan_autoscaling.cosim.results.notes import APPLY_STEPS, EVICTS_BARE_PODS, UNREPLACED_GROUP, Note, note
from stowplan_autoscaling.cosim.results.review import LOST_GROUP, LOST_PROTECTION, StaticFinding
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.supply.cluster_autoscaler.pods import SAFE_TO_EVICT
from stowplan_autoscaling.supply.karpenter.labels import DO_NOT_DISRUPT
from stowplan_scheduler.quantity import parse_quantity

from .checked import Checked

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.inputs.spec.candidates import Candidate
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.supply.pools import Pool

_POOLS_PATH: Final = f"data/{POOLS_FILE}"
_CLASSES_PATH: Final = f"data/{CLASSES_FILE}"
_IN_TEMPLATE: Final = "to the pod template"
_ON_PODS: Final = "with `kubectl annotate` to the running pods"


def check_migration(before: LoadedSimulation, after: LoadedSimulation) -> Checked:
    """Return what no run shows of a move to Karpenter."""
    if not is_migration(after):
        return Checked()
    return Checked(
        side_effects=[*_lost_protection(before, after), *_kept_groups(after), *_lost_groups(before, after)],
        gaps=list(_gaps(before, after)),
        notes=list(_notes(before, after)),
    )


def _gaps(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[Gap]:
    """Yield a gap for the workloads whose memory is not known, and one for those that no NodePool takes."""
    scaled = {target_of(scaler) for scaler in after.written if scaler.kind == "ScaledObject"}
    stopped = {workload_of(own) for own in after.objects if not is_running(own) and own.described not in scaled}
    unsized = set(map(workload_of, without_memory_request(before.objects, after.objects)))
    if names := sorted(unsized.difference(stopped, with_recorded_memory(after), placeholders_of(after))):
        reason = f"Karpenter sizes nodes by requests, and the main containers of {some_of(names, 2)} request no memory"
        remedy = "give them memory requests, or plan with their recorded usage"
        yield new_gap("usage-unknown", reason, remedy=remedy, workloads=names, bears_on="Always")
    groups = empty_groups(before.written)
    if groups and (names := sorted(_without_pool(before, after))):
        reason = f"no NodePool takes {some_of(names, 2)}, since none replaces the empty group {some_of(groups, 2)}"
        yield new_gap("pool-unknown", reason, remedy=_to_add_pool(after), workloads=names, bears_on="Always")


def _without_pool(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[str]:
    """Yield the workloads that run on no node today, and fit none that Karpenter can launch."""
    pools = list(map(_within_limits, after.pools))
    for workload, pods in moved_workloads(before.objects, after.objects):
        pod = pod_of({}, workload.pod_spec)
        if not pods and all(problem_of(pod, pool) for pool in pools):
            yield workload_of(workload)


def _within_limits(pool: Pool) -> Pool:
    """Return the pool without the types of which a single node exceeds its limits."""
    types = pool.types
    for name, limit in pool.spec.limits.items():
        types = tuple(own for own in types if parse_quantity(own.capacity.get(name, 0)) <= parse_quantity(limit))
    return replace(pool, types=types)


def _kept_groups(after: LoadedSimulation) -> Iterator[StaticFinding]:
    """Yield a side effect if node groups stay, because the user's NodePools accept none of their pods."""
    if groups := sorted(set(kept_nodes(after.objects).values())):
        yield StaticFinding(
            candidate=after.candidate,
            check="fit",
            cause=LOST_GROUP,
            workload="",
            message=f"moves no pod of node group {some_of(groups)}",
            title=f"node group {some_of(groups, 2)} would stay at its present size",
            why=("None of your NodePools accepts any pod of that group, by its labels and taints.",),
            fix=f"keep node group {some_of(groups, 10)}, and do not drain it",
        )


def _lost_groups(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[StaticFinding]:
    """Yield a side effect if the written NodePools leave out groups, whose pods may exist only now and then."""
    if _POOLS_PATH in _written(after) and (groups := _unclaimed_groups(before, after)):
        yield StaticFinding(
            candidate=after.candidate,
            check="fit",
            cause=LOST_GROUP,
            workload="",
            message=f"writes no NodePool for the empty group {some_of(groups)}",
            title=f"no NodePool would replace the empty group {some_of(groups, 2)}",
            why=("No known workload needs the empty group, but pods such as CI runners exist only during a job.",),
            fix=f"if anything uses {some_of(groups, 10)}, first {_to_add_pool(after)}",
        )


def _unclaimed_groups(before: LoadedSimulation, after: LoadedSimulation) -> list[str]:
    """Return the groups without nodes, unless a gap names them because a workload fits no NodePool."""
    groups = empty_groups(before.written)
    return groups if groups and not any(_without_pool(before, after)) else []


def _lost_protection(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[StaticFinding]:
    """Yield a side effect if pods ask only the Cluster Autoscaler not to evict them."""
    names = []
    by_place: defaultdict[str, list[str]] = defaultdict(list)
    for workload, pods in moved_workloads(before.objects, after.objects):
        annotations = at(pods[0].value, "metadata", "annotations") if pods else {}
        annotations = annotations | at(workload.template, "metadata", "annotations")
        if annotations.get(SAFE_TO_EVICT) == "false" and annotations.get(DO_NOT_DISRUPT, "false") == "false":
            names.append(workload_of(workload))
            # A Job's template is immutable, and a bare pod has none.
            by_place[_ON_PODS if workload.kind in {"Job", "Pod"} else _IN_TEMPLATE].append(names[-1])
    if names:
        places = ", and ".join(f"{place} of {some_of(own, 10)}" for place, own in by_place.items())
        yield StaticFinding(
            candidate=after.candidate,
            check="eviction",
            cause=LOST_PROTECTION,
            workload=names[0],
            objects=tuple(names),
            message=f"ends the protection of {some_of(names)} from eviction",
            title=f"{some_of(names, 2)} would no longer be safe from eviction",
            why=('Karpenter ignores safe-to-evict: "false".',),
            fix=f'add the annotation {DO_NOT_DISRUPT}: "true" {places}',
        )


def _notes(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[Note]:
    """Yield what the runs of a move leave out, and a note whose remedy makes the move."""
    drains = "their drains interrupt Jobs, and workloads with one replica or without a PodDisruptionBudget"
    yield note("migration", "replacing the nodes was not simulated", drains, is_decisive=True)
    if _POOLS_PATH not in _written(after) and (groups := _unclaimed_groups(before, after)):
        assumed = f"your NodePools are assumed to replace the empty group {some_of(groups)}"
        yield note("empty-groups", assumed, is_decisive=True)
    yield from _of_bare_pods(before, after)
    if _POOLS_PATH not in _written(after):
        yield from _of_unreplaced_groups(before, after)
    step = f'{_applying(after)} as "Steps of a move" in the manual (docs/karpenter.md) describes'
    for lost in (*_kept_groups(after), *_lost_groups(before, after)):
        step = f"{step}. {capitalized(lost.fix)}"
    yield note(APPLY_STEPS, "the runs begin after the move", remedy=step)


def _of_bare_pods(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[Note]:
    """Yield how the NodePools treat pods without an owner, if the node groups run any."""
    recorded = ((workload, pod.value) for workload, pod in before.timeline.pods.values())
    by_group = bare_pods(before.objects, recorded)
    if not by_group:
        return
    reason = f"no controller owns {some_of(sorted(set().union(*by_group.values())), 2)}"
    groups = some_of(sorted(by_group))
    if _POOLS_PATH in _written(after):
        policy = f"the written policy is WhenEmpty for {groups}, since consolidation would end pods for good"
        yield note("bare-pods", policy, reason, is_decisive=True)
    else:
        remedy = (
            f"set consolidationPolicy WhenEmpty in the NodePool that replaces node group {groups}, "
            f'or give the pods without an owner the annotation {DO_NOT_DISRUPT}: "true". Then plan again'
        )
        yield note(EVICTS_BARE_PODS, reason, remedy=remedy)


def _of_unreplaced_groups(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[Note]:
    """Yield a note for each node group that goes, although no NodePool takes some of its workloads."""
    stranded: defaultdict[str, list[str]] = defaultdict(list)
    for workload, pods in moved_workloads(before.objects, after.objects):
        pod = pod_of({}, workload.pod_spec)
        if pods and all(problem_of(pod, pool) for pool in after.pools):
            for group in groups_of_pods(before.objects, pods):
                stranded[group].append(workload_of(workload))
    for group, names in sorted(stranded.items()):
        reason = f"no NodePool takes {some_of(names, 2)} from node group {group}"
        yield Note(code=UNREPLACED_GROUP, clauses=(reason,), remedy=to_replace([group]), workloads=tuple(names))


def _candidate(after: LoadedSimulation) -> Candidate | None:
    return next((own for own in after.spec.candidates if own.name == after.candidate), None)


def _written(after: LoadedSimulation) -> list[str]:
    """Return the paths of the node classes and the NodePools, unless the user gave their own."""
    candidate = _candidate(after)
    return [path for path in (_CLASSES_PATH, _POOLS_PATH) if candidate and path in candidate.files]


def _to_add_pool(after: LoadedSimulation) -> str:
    """Return the step that gives an empty group a NodePool."""
    written = _written(after)
    if _POOLS_PATH not in written:
        return "add a NodePool for it to your files, and plan again"
    step = f"add a NodePool for it to a copy of {_POOLS_PATH} of the results. Then plan again with -f for that"
    return f"{step} and for a copy of {_CLASSES_PATH}" if _CLASSES_PATH in written else step


def _applying(after: LoadedSimulation) -> str:
    """Say how to apply the files of a move: the user's own, and the written ones, which the next plan replaces."""
    candidate, written = _candidate(after), _written(after)
    if candidate is None or not written:
        return "apply your files"
    own = "your own changes, and then " if candidate.patches or len(candidate.files) > len(written) else ""
    copies = "the copies" if len(written) > 1 else "the copy"
    return f"copy {' and '.join(written)} of the results into your repository, and apply {own}{copies}"
