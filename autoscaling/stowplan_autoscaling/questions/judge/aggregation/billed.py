"""Make the rows of a real cluster from its bill. With a change, they move by the simulated difference."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Mapping
from typing import TYPE_CHECKING, Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.allocation import BYTES_PER_CORE, COST_POINTS, Allocation, Share
from stowplan_autoscaling.cosim.results.ledger import Entry, Ledger, read_ledger
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats

from .allocation import Rows, allocation_of

if TYPE_CHECKING:
    from stowplan_autoscaling.questions.judge.plan import Plan

_FIGURES: Final = (
    "monthly", "cpu_requested", "cpu_idle", "cpu_held", "memory_requested", "memory_idle", "memory_held",
    "gpus_requested",
)  # fmt: skip
_NOTHING: Final = Share(name="", cpu_idle=0.0, memory_idle=0.0)


def allocations_of(plan: Plan, simulated: Mapping[str, Rows]) -> dict[str, Allocation]:
    """Return the allocation of each candidate that has runs. Only a cluster without a bill has the simulated one."""
    rows, before = dict(simulated), simulated.get(plan.baseline)
    # A small run lacks most of the cluster, and the nodes of manifests alone are bought during the run.
    has_bill = plan.small_run is None and not (plan.first.spec.has_manifests_alone and before and before.shares)
    if before and has_bill and (ledger := read_ledger(plan.source)):
        if plan.first.recording is None and not before.curves:
            # Neither a history nor a run spans any time.
            ledger = replace(ledger, over_time={})
        rows[plan.baseline] = _billed_rows(ledger, plan.by)
        for name in simulated.keys() - {plan.baseline}:
            rows[name] = _changed_rows(ledger, plan.by, before, simulated[name])
    first = allocation_of(rows.pop(plan.baseline), plan.by) if before else None
    others = {name: allocation_of(own, plan.by, first) for name, own in rows.items()}
    return others | ({plan.baseline: first} if first else {})


def _billed_rows(ledger: Ledger, label: str) -> Rows:
    curves = {name: np.array(curve) for name, curve in ledger.over_time.items()}
    return Rows([(entry.share, entry.value_of(label)) for entry in ledger.entries], ledger.monthly, curves)


def _changed_rows(ledger: Ledger, label: str, before: Rows, after: Rows) -> Rows:
    """Return the bill with the difference between the runs without and with a change."""
    billed: dict[str, list[Entry]] = defaultdict(list)
    for entry in ledger.entries:
        billed[entry.share.name].append(entry)
    olds, news = _with_use_paid(before), _with_use_paid(after)
    shares = []
    for name in sorted({*billed, *news}):
        (old, old_value), (new, new_value) = (side.get(name, (_NOTHING, "")) for side in (olds, news))
        if _held(old) and not _held(new):
            # What the change removes costs nothing, whatever it held in the past.
            continue
        if name not in billed:
            unbilled = _moved(replace(_NOTHING, name=name), old, new, 1.0) if name in olds else new
            shares.append((unbilled, new_value))
        pods = sum(entry.pods for entry in billed[name])
        for entry in billed[name]:
            value = entry.value_of(label) if new_value == old_value else new_value
            shares.append((_moved(entry.share, old, new, entry.pods / pods), value))
    monthly = max(ledger.monthly + after.monthly - before.monthly, 0.0)
    if (allocated := sum(share.monthly for share, _ in shares)) > monthly:
        shares = [(replace(share, monthly=share.monthly * monthly / allocated), value) for share, value in shares]
    return Rows(shares, monthly, _moved_curves(ledger, before.curves, after.curves))


def _requested(share: Share) -> float:
    return share.cpu_requested * BYTES_PER_CORE + share.memory_requested


def _held(share: Share) -> float:
    return share.cpu_held * BYTES_PER_CORE + share.memory_held


def _with_use_paid(rows: Rows) -> dict[str, tuple[Share, str]]:
    """Return simulated rows by workload. A run prices only requests, so the use above them is added at their price."""
    priced = [share for share, _ in rows.shares if _requested(share) and not share.gpus_requested]
    usual = sum(share.monthly for share in priced) / (sum(map(_requested, priced)) or 1.0)
    paid = {}
    for share, value in rows.shares:
        (cores, memory), requested = rows.used[share.name], _requested(share)
        held = replace(share, cpu_held=max(share.cpu_requested, cores), memory_held=max(share.memory_requested, memory))
        price = share.monthly / requested if requested and not share.gpus_requested else usual
        paid[share.name] = replace(held, monthly=share.monthly + price * (_held(held) - requested)), value
    return paid


def _moved(share: Share, old: Share, new: Share, part: float) -> Share:
    """Return a share with a part of the difference between two others. An unknown figure does not move."""
    moved: dict[str, float] = {}
    for name in _FIGURES:
        own, before, after = (getattr(each, name) for each in (share, old, new))
        if None not in {own, before, after}:
            moved[name] = max(own + part * (after - before), 0.0)
    return replace(share, **moved)


def _moved_curves(ledger: Ledger, before: Mapping[str, Floats], after: Mapping[str, Floats]) -> Mapping[str, Floats]:
    if not (ledger.over_time and before and after):
        return after
    curves, none = {}, np.zeros(COST_POINTS)
    for name in {*ledger.over_time, *after}:
        difference = after.get(name, none) - before.get(name, none)
        curves[name] = np.maximum(np.array(ledger.over_time.get(name, none)) + difference, 0.0)
    return curves
