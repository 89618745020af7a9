"""What a verdict takes for granted and would change with, each in one sentence that says how to replace it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.loading.placeholders import placeholders_of
from stowplan_autoscaling.loading.providers.charges import other_charges
from stowplan_autoscaling.spec.errors import some_of
from stowplan_autoscaling.spec.measures import split_metric
from stowplan_autoscaling.spec.node_pools import BootTime
from stowplan_autoscaling.spec.option_terms import worded_for
from stowplan_autoscaling.spec.timeline import LoseNode

from .judging.outcomes import FOOTPRINT
from .wording import extrapolation, seconds, sentence, share_of

if TYPE_CHECKING:
    from .judging.ranking import Bands
    from .plan import Plan

_DAY: Final = 24 * 3600
_FEWER: Final = 0.99
_MORE: Final = 1.01


def assumptions_of(plan: Plan, bands: Bands, *, is_estimate: bool, of_changes: Sequence[str] = ()) -> Iterator[str]:
    """Yield the assumptions, the most consequential first. `of_changes` are those that follow from the changes.

    `is_estimate` says whether a run paid for a node at an estimated price.
    """
    yield from premises_of(plan, of_changes)
    for text in _general(plan, bands, is_estimate=is_estimate):
        yield worded_for(plan.first.simulation, text)


def _general(plan: Plan, bands: Bands, *, is_estimate: bool) -> Iterator[str]:
    spec = plan.first.spec
    yield from _unpaid_savings(plan, bands)
    if is_estimate:
        yield "Prices are estimates; use your own with plan --prices or spec.prices.file."
    if spec.recording is not None and (charges := other_charges(plan.first.objects)):
        yield f"The cost is that of the nodes alone, without {' or '.join(charges)}."
    if (frozen := plan.first.frozen) and frozen.is_notable:
        yield (
            f"{frozen.cpu_share:.1%} of CPU requests and {frozen.memory_share:.1%} of memory requests are frozen: they "
            "keep their replicas in every run; the warning says why."
        )
    placeholders = {name for each in plan.loaded.values() for name in placeholders_of(each)}
    if shrunk := _shrunk_without_load(plan, bands, placeholders):
        yield f"No load is modelled for {some_of(shrunk)}, so fewer replicas show no harm; add it to spec.demand."
    if spec.recording is not None:
        yield from _spot_rate(plan, bands)
        yield from _boot_time(plan, bands)
        yield from map(sentence, (*spec.recording.warnings, *spec.recording.assumptions))
    if plan.first.has_prices and spec.duration < _DAY * 1e9:
        yield extrapolation(spec.duration / 1e9)
    if placeholders:
        yield f"Placeholder pods count neither as waiting nor as down: {some_of(sorted(placeholders))}."


def premises_of(plan: Plan, of_changes: Sequence[str]) -> tuple[str, ...]:
    """Return the assumptions that even the shortest answer states."""
    recording = plan.first.spec.recording
    premises = (*of_changes, *map(sentence, recording.notes if recording else ()))
    return tuple(worded_for(plan.first.simulation, text) for text in premises)


def _spot_rate(plan: Plan, bands: Bands) -> Iterator[str]:
    """Yield the rate of interruptions that `plan` has chosen, if any candidate pays for spot."""
    spec, timeline = plan.first.spec, plan.first.timeline
    if any("spotShare" in own and own["spotShare"].median for own in bands.values()):
        is_recorded = any(isinstance(each, LoseNode) and each.spot for each in timeline.changes)
        yield (
            f"Spot nodes{f' beyond the recorded {timeline.spot_nodes}' * bool(timeline.spot_nodes)} are interrupted "
            f"{spec.provider.spot.interruptions_per_hour:.2g} times per node-hour, "
            f"{'as in the window' if is_recorded else 'an assumed rate'}; set spec.provider.spot.interruptionsPerHour."
        )


def _boot_time(plan: Plan, bands: Bands) -> Iterator[str]:
    """Yield the default boot time of a node, if the cluster showed no other and a run launched one."""
    boot = plan.first.spec.provider.boot
    launches = any("nodesStarted" in metrics and metrics["nodesStarted"].median for metrics in bands.values())
    if launches and boot == BootTime():
        yield (
            f"A new node is assumed to register {seconds(boot.median / 1e9)} after its launch, because too few "
            "scale-ups show the real time. If it takes longer, so do the waits; set spec.provider.boot.median."
        )


def _unpaid_savings(plan: Plan, bands: Bands) -> Iterator[str]:
    """Where fewer replicas run on the same nodes: whether they free any room, and why the cost stays."""

    def ratio(name: str, metric: str) -> float:
        before, after = bands[plan.baseline].get(metric), bands[name].get(metric)
        return after.median / before.median if before and after and before.median else 1.0

    fewer = [name for name in bands if ratio(name, FOOTPRINT) < _FEWER <= ratio(name, "nodeHours") <= _MORE]
    for name in fewer:
        more = [
            f"{share_of(ratio(name, metric) - 1)} more {resource}"
            for resource, metric in (("CPU", "requested.cpu"), ("memory", "requested.memory"))
            if ratio(name, metric) > _MORE
        ]
        if more:
            yield f"{name} has fewer replicas but requests {' and '.join(more)} in total."
    if plan.first.has_prices and any(not plan.loaded[name].pools for name in fewer):
        yield "No node autoscaler is simulated, so fewer replicas do not lower the cost."


def _shrunk_without_load(plan: Plan, bands: Bands, placeholders: set[str]) -> list[str]:
    """Workloads that a candidate runs with fewer replicas, and that no demand would show to be too few."""
    targets = {str(entry.target) for entry in plan.first.spec.demand if entry.target is not None}
    known = {Key.parse(name).path for name in targets | placeholders}
    found = []
    for metric, before in bands[plan.baseline].items():
        family, member = split_metric(metric)
        if family == "replicaHours" and member and "/".join(member.split("/")[-2:]) not in known:
            if any(metric in own and own[metric].median < _FEWER * before.median for own in bands.values()):
                found.append(member)
    return found
