"""What a verdict takes for granted and would change with, each in one sentence that says how to replace it."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.spec.errors import some_of
from stowplan_autoscaling.spec.measures import split_metric

from .placeholders import placeholders_of
from .wording import seconds

if TYPE_CHECKING:
    from .goals import Bands
    from .plan import Plan

_DAY: Final = 24 * 3600
_FEWER: Final = 0.99


def assumptions_of(plan: Plan, bands: Bands, *, is_estimate: bool) -> Iterator[str]:
    """The most consequential first. `is_estimate`: whether a run paid for a node at an estimated price."""
    spec = plan.first.spec
    if is_estimate:
        yield "Prices are estimates from the built-in catalog; set spec.prices.file to use your own."
    if frozen := plan.first.frozen:
        yield (
            f"{frozen.cpu_share:.1%} of CPU requests and {frozen.memory_share:.1%} of memory requests are frozen: they "
            "keep their replicas in every run; the warning says why."
        )
    placeholders = {name for each in plan.loaded.values() for name in placeholders_of(each)}
    if shrunk := _shrunk_without_load(plan, bands, placeholders):
        yield f"No load is modelled for {some_of(shrunk)}, so fewer replicas show no harm; add it to spec.demand."
    if spec.recording is not None:
        yield from (f"{text[:1].upper()}{text[1:].rstrip('.')}." for text in spec.recording.warnings)
    if plan.first.has_prices and spec.duration < _DAY * 1e9:
        yield f"Monthly costs are extrapolated from {seconds(spec.duration / 1e9)}; simulate a whole day to check them."
    if placeholders:
        yield f"Placeholder pods count neither as waiting nor as down: {some_of(sorted(placeholders))}."


def _shrunk_without_load(plan: Plan, bands: Bands, placeholders: set[str]) -> list[str]:
    """Workloads that a candidate runs with fewer replicas, and that no demand would show to be too few."""
    targets = {str(entry.target) for entry in plan.first.spec.demand if entry.target is not None}
    known = {name.partition(" ")[2] for name in targets | placeholders}
    found = []
    for metric, before in bands[plan.baseline].items():
        family, member = split_metric(metric)
        if family == "replicaHours" and member and "/".join(member.split("/")[-2:]) not in known:
            if any(metric in own and own[metric].median < _FEWER * before.median for own in bands.values()):
                found.append(member)
    return found
