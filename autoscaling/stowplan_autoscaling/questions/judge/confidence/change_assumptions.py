"""This module states the assumptions that follow from what a candidate changes. They are shown with the verdict."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import share_of
from stowplan_autoscaling.base.text.terms import Term, field_advice
from stowplan_autoscaling.cosim.loading.checks.run_times import RUN_TIME, without_run_time
from stowplan_autoscaling.cosim.loading.owners import Owners, at, entries
from stowplan_autoscaling.cosim.loading.pools.group_objects import group_objects, is_fixed_group
from stowplan_autoscaling.cosim.loading.schedulers.native_groups import is_left_unrouted
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import reason_has
from stowplan_autoscaling.cosim.results.notes import Note, note
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.prices.hardware import traits_of_name
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.group_edits import GroupEdit
from stowplan_autoscaling.questions.diff.memory_metrics import off_memory
from stowplan_autoscaling.questions.diff.other_controllers import owner_assumptions, sidecar_assumptions
from stowplan_autoscaling.questions.diff.restarts import outdated_nodes
from stowplan_autoscaling.questions.runs.monthly.weekdays import days_seen
from stowplan_scheduler.config import default_configuration
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .minor_caveats import minor_gaps
from .probed_starts import shorter_delay_notes

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.diff.effects import Changes
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.judge.verdicts.ranking import Bands
    from stowplan_autoscaling.questions.runs.measuring import Measures

_NOTICEABLE: Final = 0.05
"""An assumption is stated if this share of the cost moves to spot or to other processors."""


def change_assumptions(
    plan: Plan, changes: Mapping[str, Changes], bands: Bands, runs: Mapping[str, Sequence[Measures]]
) -> list[Note]:
    """Return each assumption once, with the candidates that it is about if there are several."""
    about: dict[Note, list[str]] = {}
    for name, change in changes.items():
        loaded = plan.loaded[name]
        minor = minor_gaps(plan.first, [change])
        costs = (gap for gap in loaded.gaps if gap.code == "cost-incomplete" and not change.is_affected_by(gap))
        for found in (
            *(note("owner", text) for text in owner_assumptions(change, loaded)),
            *(note("sidecars", text) for text in sidecar_assumptions(change, loaded)),
            *_no_autoscaler(loaded, runs[name]),
            *_of_groups(plan.first, loaded),
            *(note(gap.code, gap.reason) for gap in costs if gap not in minor),
            *(note("weekdays", text) for text in days_seen(change, loaded)),
            *_scheduler(plan.first, loaded),
            *_skipped_rollouts(plan, name),
            *_spot(
                loaded, *({metric: each.median for metric, each in bands[who].items()} for who in (plan.baseline, name))
            ),
            *_zones(plan.first, loaded),
            *_addresses(plan.first, loaded),
            *_processors(*(_cost_by_processor(plan.loaded[who], runs[who]) for who in (plan.baseline, name))),
            *shorter_delay_notes(plan.first, loaded),
            *_of_workloads(change, loaded),
        ):
            about.setdefault(found, []).append(name)
    return [
        replace(found, is_decisive=True, candidates=tuple(names) if len(changes) > 1 else ())
        for found, names in about.items()
    ]


def _no_autoscaler(loaded: LoadedSimulation, runs: Sequence[Measures]) -> Iterator[Note]:
    """Yield that the nodes of a real cluster are taken as fixed, if a pod finds no room on them."""
    reasons = (str(found.evidence.get("reason")) for run in runs for found in run.finding_details)
    lacks_nodes = any(reason_has(reason, Trait.NEEDS_MORE_NODES) for reason in reasons)
    if lacks_nodes and loaded.spec.recording is not None and not loaded.pools:
        yield note("no-autoscaler", "no node autoscaler is known in this cluster, so Pending pods get no new node")


def _of_groups(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[Note]:
    """Yield what is assumed of the node groups that a change adds, resizes or allows more pods."""
    if after.spec.group_edits is None or after.spec.group_edits == before.spec.group_edits:
        return
    edits = after.spec.group_edits.groups
    fixed = {value["metadata"]["name"] for value in group_objects(before.written) if is_fixed_group(value)}
    if resized := [name for name, edit in edits.items() if name in fixed and edit.max]:
        yield note(
            "fixed-group",
            f"no autoscaler scales {some_of(resized, 2)}, since the snapshot shows none: the change sets its size",
        )
    for pool in after.pools:
        edit = edits.get(pool.name, GroupEdit())
        if edit.add:
            zones = f" in {some_of(pool.spec.zones)}" if pool.spec.zones else ""
            yield note(
                "new-group",
                f"the node group {pool.name} is new{zones}, and has no labels or taints but its provider's and yours",
            )
        if edit.kubelet.max_pods:
            yield note(
                "addresses",
                f"each of the {edit.kubelet.max_pods} pods on a node of {pool.name} gets an IP address",
                "the network may allow fewer, as the VPC CNI does without prefix delegation",
            )


def _scheduler(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[Note]:
    """Yield the assumptions of a change to the profiles of a real cluster, or to the pods that they take."""
    rerouted = sorted(
        name for name in {*before.routes, *after.routes} if before.routes.get(name) != after.routes.get(name)
    )
    is_changed = bool(rerouted) or before.scheduler.profiles != after.scheduler.profiles
    is_assumed = not before.knows_scheduler and default_configuration().profiles[0] in before.scheduler.profiles
    if is_changed and is_assumed and before.spec.recording is not None:
        yield note(
            "scheduler", "kube-scheduler runs its default profile", remedy=f"if not, give its own with {Term.PROFILES}"
        )
    old, new = (
        {candidate.scheduler_name for candidate in side.spec.candidates if candidate.name == side.candidate}
        for side in (before, after)
    )
    if before.spec.recording is not None:
        for name in new - old - {""}:
            yield note("routing", f"workloads are given schedulerName: {name}", "the profile alone moves no pod")
    if rerouted:
        namespaces = "namespace" if len(rerouted) == 1 else "namespaces"
        if not before.has_routing_policy:
            yield note(
                "routing",
                "the label routes pods only with the Helm value namespaceProfiles.enabled=true, on Kubernetes 1.36+",
            )
        yield note(
            "routing",
            f"only new pods in the {namespaces} {some_of(rerouted)} change their scheduler. Running pods stay",
        )
        routed = (manifest for manifest in after.objects if manifest.namespace in after.routes.keys() & rerouted)
        owners = Owners(after.objects)
        if grouped := sorted({owners.top(manifest) for manifest in routed if is_left_unrouted(manifest.template)}):
            yield note(
                "routing", f"the pods of {some_of(grouped)} have a schedulingGroup, so the label does not route them"
            )


def _skipped_rollouts(plan: Plan, candidate: str) -> Iterator[Note]:
    rollouts = plan.rehearsed.get((plan.first.digest, plan.loaded[candidate].digest, candidate))
    if rollouts is not None and rollouts.skipped:
        yield note(
            "rollouts",
            f"it is assumed that {some_of(rollouts.skipped, 1)} can still roll out",
            "too many workloads are affected to rehearse all",
        )


def _of_workloads(change: Changes, loaded: LoadedSimulation) -> Iterator[Note]:
    recorded = {str(entry.target) for entry in loaded.spec.demand if entry.usage is not None}
    if stopped := [name for name in change.stopped if name in recorded]:
        yield note(
            "stopped",
            f"stopping {some_of(stopped)} is taken to be on purpose: the load is not served, and moves nowhere else",
        )
    guessed = [name for name in without_run_time(loaded.spec, loaded.objects) if name in change.affected]
    if guessed and loaded.spec.recording is not None:
        assumed = f"the pods of {some_of(guessed)} are assumed to run for a minute"
        if any(Key.parse(name).kind != "Job" for name in guessed):
            assumed += ", and the cost depends on that"
        yield note("run-time", assumed, remedy=f"state the real time with the annotation {RUN_TIME}")
    if flat := [name for gap in loaded.gaps for name in off_memory(gap, change, loaded)]:
        yield note(
            "memory", f"each pod of {some_of(flat)} uses as much memory as today, however many replicas share the load"
        )
    if unsized := _without_requests(change, loaded):
        yield note(
            "requests",
            f"the new pods of {some_of(unsized)} have no requests, so they take no room and cost nothing in the run",
        )
    if change.releases and loaded.spec.recording is not None:
        yield note("release", "usage stays as recorded, whatever new code or configuration does")


def _without_requests(change: Changes, loaded: LoadedSimulation) -> list[str]:
    """Return the started workloads that get no requests from their containers, their pod or a LimitRange."""
    started, names = set(change.started), []
    with_defaults = {manifest.namespace for manifest in loaded.of("LimitRange")}
    for manifest in loaded.objects if started else ():
        if manifest.described not in started or manifest.namespace in with_defaults:
            continue
        pod = manifest.pod_spec
        containers = [*entries(pod, "containers"), *entries(pod, "initContainers")]
        sizes = (at(part, "resources", kind) for part in (pod, *containers) for kind in ("requests", "limits"))
        if containers and not any(sizes):
            names.append(manifest.described)
    return names


def _spot(loaded: LoadedSimulation, before: Mapping[str, float], after: Mapping[str, float]) -> Iterator[Note]:
    share = after.get("spotShare", 0.0)
    is_calm = not (loaded.spec.provider.spot.interruptions_per_hour or after.get("interrupted"))
    if is_calm and share > before.get("spotShare", 0.0) + _NOTICEABLE:
        yield note(
            "spot-interruptions",
            f"spot instances make up {share_of(share)} of the cost, and the run has no interruptions",
            remedy=field_advice("set spec.provider.spot.interruptionsPerHour, or ") + "lose them with `stowplan drill`",
        )


def _zones(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[Note]:
    """Yield an assumption if Karpenter replaces nodes in several zones, and a pool leaves the zone to the cloud."""
    if after.spec.supply.karpenter is None:
        return
    replaced = outdated_nodes(after) - outdated_nodes(before)
    zones = {offer.zone for pool in after.pools for name, (_, offer) in pool.given.items() if name in replaced}
    if len(zones) > 1 and any(len(pool.spec.zones) > 1 and not pool.is_deleted for pool in after.pools):
        yield note(
            "zones", "the new nodes are assumed to be spread over the zones as today's are, though the cloud chooses"
        )


def _addresses(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[Note]:
    """Yield an assumption if a changed EC2NodeClass lets nodes run more pods than any of their type could before."""
    old, new = (
        {
            each.name: at(each.value, "spec", "kubelet").get("maxPods")
            for each in one.pool_objects
            if each.kind == "EC2NodeClass"
        }
        for one in (before, after)
    )
    if all(limit is None or limit == old.get(name) for name, limit in new.items()):
        return
    had = _pod_limits(before)
    raised = [(name, limit) for name, limit in _pod_limits(after).items() if limit > had.get(name, 0)]
    if raised:
        name, limit = min(raised, key=lambda each: had.get(each[0], each[1]))
        earlier = f" instead of {had[name]}" if name in had else ""
        yield note(
            "addresses",
            f"maxPods allows {limit} pods on {name}{earlier}, and each is assumed to get an IP address",
            "above the limit of its network interfaces, the VPC CNI needs prefix delegation",
        )


def _pod_limits(loaded: LoadedSimulation) -> dict[str, int]:
    limits: dict[str, int] = {}
    for machine in (machine for pool in loaded.pools for machine in pool.preferred_types):
        pods = parse_quantity(machine.allocatable.get("pods", "0")) // NANOS
        limits[machine.name] = max(pods, limits.get(machine.name, 0))
    return limits


def _cost_by_processor(loaded: LoadedSimulation, runs: Sequence[Measures]) -> dict[str, float]:
    """Return the shares of the cost by CPU architecture and instance generation, as in "arm64 generation 7"."""
    architectures = {machine.name: machine.architecture for pool in loaded.pools for machine in pool.all_types}
    costs = [each for run in runs for each in run.cost_by_instance_type.items()]
    whole = sum(cost for _, cost in costs)
    shares: dict[str, float] = {}
    for name, cost in costs if whole else ():
        traits = traits_of_name(name)
        generation = traits.get("generation") or traits.get("version")
        processor = architectures.get(name, "amd64") + f" generation {generation}" * bool(generation)
        shares[processor] = shares.get(processor, 0.0) + cost / whole
    return shares


def _processors(before: Mapping[str, float], after: Mapping[str, float]) -> Iterator[Note]:
    more = [name for name, share in sorted(after.items()) if share > before.get(name, 0.0) + 4 * _NOTICEABLE]
    more += [name for name, share in sorted(after.items()) if share > _NOTICEABLE and name not in (*before, *more)]
    if more and before:
        is_ported = any(Key.parse(name).kind not in {Key.parse(each).kind for each in before} for name in more)
        images = ", and the images to run on that architecture" * is_ported
        yield note(
            "processors",
            f"work moves to other processors ({some_of(more)}): their cores are assumed to be as fast{images}",
        )
