"""Collect the notes of a comparison: what its verdict takes for granted, and how to replace that."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.text.amounts import share_of
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.base.text.terms import Term, field_advice
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.pools.estimation import estimated_from
from stowplan_autoscaling.cosim.loading.providers.charges import other_charges
from stowplan_autoscaling.cosim.loading.queries.placeholders import placeholders_of
from stowplan_autoscaling.cosim.results.notes import GPU_SLOTS, Note, note
from stowplan_autoscaling.inputs.gpus import is_gpu
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.prices.generic import SPOT_DISCOUNT, inferred
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.measures import split_metric
from stowplan_autoscaling.inputs.spec.timeline import LoseNode
from stowplan_autoscaling.questions.judge.verdicts.outcomes import FOOTPRINT
from stowplan_autoscaling.supply.pools import INSTANCE_TYPE_LABEL, SPOT
from stowplan_scheduler.quantity import NANOS, parse_quantity

from .boot_time import boot_time_notes
from .manifests import manifest_notes
from .measured import measured_notes
from .minor_caveats import minor_frozen
from .probed_starts import long_delay_notes

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.questions.judge.plan import Plan
    from stowplan_autoscaling.questions.judge.verdicts.ranking import Bands

_DAY: Final = 24 * 3600
_UNKNOWN_PODS: Final = ("missing-pods", "held-replicas", "overcounted-jobs")
_FEWER: Final = 0.99
_MORE: Final = 1.01
_SAME_SPOT_SHARE: Final = 0.01


def notes_of(
    plan: Plan, bands: Bands, of_changes: Sequence[Note], *, is_estimate: bool, states_wait: bool = False
) -> tuple[Note, ...]:
    """Return the notes, the most consequential first. `is_estimate` says that a run paid an estimated price."""
    of_input = [found for found in plan.first.notes if found.is_decisive]
    assumed = (gap for gap in plan.first.gaps if gap.code == "new-metric-assumed")
    of_changes = [*(note(gap.code, gap.reason, is_decisive=True) for gap in assumed), *of_changes]
    of_prices = _spot_discount(plan, bands) if is_estimate else ()
    general = list(_general(plan, bands, is_estimate=is_estimate))
    if states_wait and any(found.code == "boot-time" for found in general):
        # A stated wait includes the boot time, so the first screen must have room for this note.
        of_boot = [found for loaded in plan.loaded.values() for found in boot_time_notes(loaded, is_decisive=True)]
        of_changes = [of_boot[0], *of_changes]
        general = [found for found in general if found.code != "boot-time"]
    of_manifests = dict.fromkeys([*assumed_load_notes(plan.first), *_unknown_pods_of_changes(plan)])
    return *of_manifests, *of_prices, *of_changes, *of_input, *general


def _unknown_pods_of_changes(plan: Plan) -> Iterator[Note]:
    """Yield the notes about pods that the price of changed manifests may count wrongly."""
    for name, loaded in plan.loaded.items():
        if name != plan.baseline and loaded.spec.has_manifests_alone:
            yield from (found for found in manifest_notes(loaded) if found.code in _UNKNOWN_PODS)


def assumed_load_notes(loaded: LoadedSimulation) -> Iterator[Note]:
    """Yield the notes about the pool and the load that are assumed for manifests without a cluster."""
    if loaded.spec.has_manifests_alone:
        yield from manifest_notes(loaded)
    if names := loaded.spec.assumed_load:
        text = f"the load of {some_of(names, 2)} is assumed: the written replicas run at their HPA's CPU target"
        yield note("assumed-load", text, is_decisive=True)


def _nodes_with_gpu_slots(loaded: LoadedSimulation) -> Iterator[str]:
    """Yield the nodes that advertise each card several times, as with time-slicing or HAMi."""
    for node in loaded.of("Node"):
        amounts = at(node.value, "status", "allocatable")
        if offered := sum(parse_quantity(str(amount)) // NANOS for name, amount in amounts.items() if is_gpu(name)):
            hardware = inferred(at(node.value, "metadata", "labels").get(INSTANCE_TYPE_LABEL, ""))
            if hardware is not None and 0 < hardware.gpus < offered:
                yield node.name


def _general(plan: Plan, bands: Bands, *, is_estimate: bool) -> Iterator[Note]:
    spec = plan.first.spec
    if spec.has_manifests_alone:
        yield note(
            "manifests-alone", "only these manifests run, and a real cluster's DaemonSets and add-ons need room too"
        )
    yield from _unpaid_savings(plan, bands)
    if is_estimate:
        yield _prices(plan, bands)
    if spec.recording is not None and (charges := other_charges(plan.first.objects)):
        yield note("other-charges", f"the cost is that of the nodes alone, without {' or '.join(charges)}")
    if plan.first.frozen is not None and not minor_frozen(plan.first):
        yield note("frozen", plan.first.frozen.summary)
    if len(plan.loaded) == 1 and (sharing := list(_nodes_with_gpu_slots(plan.first))):
        text = f"nodes such as {sharing[0]} offer more GPUs than their instance type has"
        yield note(GPU_SLOTS, text, "their cards may be full although slots count as not requested", is_decisive=True)
    placeholders = {name for each in plan.loaded.values() for name in placeholders_of(each)}
    if shrunk := _shrunk_without_load(plan, bands, placeholders):
        no_load = f"no load is modelled for {some_of(shrunk)}, so fewer replicas show no harm"
        yield note(
            "no-load", no_load, remedy=field_advice("add it to spec.demand"), is_decisive=spec.has_manifests_alone
        )
    if spec.recording is not None:
        yield from _spot_rate(plan, bands)
        yield from _boot_time(plan, bands)
        yield from measured_notes(plan, bands)
        if len(plan.candidates) == 1:
            yield from long_delay_notes(plan.first)
        for found in spec.recording.as_notes():
            if not found.is_decisive:
                yield found if found.code == "missing-series" else note("history-warning", *found.clauses)
        yield from (note("usual", text) for text in spec.recording.assumptions)
    if plan.first.has_prices and spec.duration < _DAY * 1e9:
        extrapolated = f"monthly costs are extrapolated from {seconds(spec.duration / 1e9)}"
        yield note("usual", extrapolated, remedy="simulate a whole day to check them")
    if placeholders:
        yield note(
            "placeholders", f"placeholder pods count neither as waiting nor as down: {some_of(sorted(placeholders))}"
        )


def _prices(plan: Plan, bands: Bands) -> Note:
    """Return the one line on estimated prices. A Simulation file that a user wrote has a warning instead."""
    basis = estimated_from([loaded.estimation for loaded in plan.loaded.values()])
    text = f"prices are estimated from {basis}" if basis else "prices are estimates"
    if basis and any(not found.is_decisive for found in _spot_discount(plan, bands)):
        text += ", with an assumed discount for spot"
    is_shown = bool(basis) and plan.first.spec.recording is not None
    return note("prices", text, remedy=f"use your own with {Term.PRICES}", is_decisive=is_shown)


def _spot_discount(plan: Plan, bands: Bands) -> Iterator[Note]:
    """Yield each assumed discount of spot nodes. It is decisive if the candidates differ in their share of spot."""
    shares = {name: metrics["spotShare"].median if "spotShare" in metrics else 0.0 for name, metrics in bands.items()}
    discounts = set()
    for name, share in shares.items():
        loaded = plan.loaded[name]
        if share and any(capacity_type == SPOT for _, capacity_type, _ in loaded.estimated_prices):
            given = loaded.spec.provider.spot.discount
            discounts.add(SPOT_DISCOUNT if given is None else given)
    for discount in sorted(discounts):
        yield note(
            "spot-discount",
            f"spot nodes without a known price get an assumed discount of {discount * 100:g}%",
            remedy=f"give your spot prices with {Term.PRICES}",
            is_decisive=max(shares.values()) - min(shares.values()) > _SAME_SPOT_SHARE,
        )


def _spot_rate(plan: Plan, bands: Bands) -> Iterator[Note]:
    """Yield the rate of interruptions that `plan` has chosen, if any candidate pays for spot."""
    spec, timeline = plan.first.spec, plan.first.timeline
    if any("spotShare" in own and own["spotShare"].median for own in bands.values()):
        is_recorded = any(isinstance(each, LoseNode) and each.spot for each in timeline.changes)
        yield note(
            "spot-rate",
            f"spot nodes{f' beyond the recorded {timeline.spot_nodes}' * bool(timeline.spot_nodes)} are interrupted "
            f"{spec.provider.spot.interruptions_per_hour:.2g} times per node-hour, "
            f"{'as in the window' if is_recorded else 'an assumed rate'}",
            remedy=field_advice("set spec.provider.spot.interruptionsPerHour"),
        )


def _boot_time(plan: Plan, bands: Bands) -> Iterator[Note]:
    """Yield the assumed boot time if a run launched a node. It decides if a change makes more depend on new nodes."""

    def median(name: str, metric: str) -> float:
        return bands[name][metric].median if metric in bands[name] else 0.0

    def depends_on_boot(name: str) -> bool:
        if len(bands) == 1:
            return median(name, "unserved") > 0
        metrics = ("nodesStarted", "waiting.node")
        return any(median(name, metric) > _MORE * median(plan.baseline, metric) for metric in metrics)

    if launching := [name for name in bands if median(name, "nodesStarted")]:
        is_decisive = any(median(name, "waiting.node") and depends_on_boot(name) for name in launching)
        yield from boot_time_notes(plan.loaded[launching[0]], is_decisive=is_decisive)


def _unpaid_savings(plan: Plan, bands: Bands) -> Iterator[Note]:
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
            yield note("requests", f"candidate {name} has fewer replicas but requests {' and '.join(more)} in total")
    if plan.first.has_prices and any(not plan.loaded[name].pools for name in fewer):
        yield note("fixed-nodes", "no node autoscaler is simulated, so fewer replicas do not lower the cost")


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
