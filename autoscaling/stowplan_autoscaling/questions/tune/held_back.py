"""Find and word the advice that a workload would get if its evidence were enough."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Sequence
from dataclasses import replace
from typing import Final

from stowplan_autoscaling.questions.fitting.lookback.records import WEEK, WorkloadUse

from .equal_limits import EQUAL_LIMIT
from .holds import NOT_USUAL, Hold, Holds, joined
from .result import HeldBack
from .rules import CPU, HPA, MEMORY, Rules
from .settings import quantity
from .sizing import Sizing, sizing_of
from .workloads import Workload

_OPPORTUNITY: Final = "page-cache"
"""With this code, the cut is offered as the user's own choice."""
_WORTH_NAMING: Final = 1.25
"""Beside a repair, a peak is named if it would need this multiple of the new request."""


def held_back(workload: Workload, use: WorkloadUse, sizing: Sizing, rules: Rules) -> Iterator[HeldBack]:
    """Yield the holds that change a workload's advice. `sizing` is the one that obeys them."""
    holds = workload.holds
    if holds.hpa is not None and HPA in workload.free - workload.held:
        yield HeldBack(container="", setting=HPA, code=holds.hpa.code, reason=holds.hpa.reason)
    if not holds.cuts and not holds.raises and not holds.unproven:
        return
    unheld = sizing_of(replace(workload, holds=Holds(before_harm=holds.before_harm)), use, rules).sized
    for today, advised, free in zip(workload.today.sizes, sizing.sized.sizes, unheld.sizes, strict=True):
        for resource in (CPU, MEMORY):
            request, wanted = advised.of_resource(resource).request, free.of_resource(resource).request
            limit = today.of_resource(resource).limit
            stays = request == today.of_resource(resource).request
            hold: Hold | None = holds.cuts.get((today.container, resource))
            if wanted > request or free.of_resource(resource).limit > max(advised.of_resource(resource).limit, limit):
                is_repaired = request > today.of_resource(resource).request
                unproven = holds.unproven.get((today.container, resource))
                is_higher_peak = (
                    unproven is not None and unproven.code == NOT_USUAL and wanted > _WORTH_NAMING * request
                )
                if is_repaired and not is_higher_peak:
                    unproven = None
                hold = holds.raises.get(today.container, unproven)
            elif resource == CPU and workload.hpa is not None:
                # The screen sizes this request, so there is no other value to compare with.
                wanted = 0
            elif wanted == request:
                continue
            elif hold is not None and hold.code == "margin" and (not stays or use.seconds_of(today.container) >= WEEK):
                # A wider margin is part of the advice, unless a few more days would allow a cut.
                continue
            if hold is not None:
                yield HeldBack(
                    container=today.container, setting=resource, code=hold.code, reason=hold.reason, from_usage=wanted
                )


def why_held(workload: Workload, found: Sequence[HeldBack]) -> str:
    """Say what is held back, with each reason once. Opportunities are left to `opportunity`."""
    settings: dict[str, list[str]] = defaultdict(list)
    for held in found:
        if held.code not in {_OPPORTUNITY, EQUAL_LIMIT}:
            settings[held.reason].append(_named(workload, held))
    return joined(*(f"{reason} (this holds back {', '.join(names)})" for reason, names in settings.items()))


def opportunity(workload: Workload, found: Sequence[HeldBack]) -> str:
    """Say which cuts the user may choose, and what they risk."""
    cuts = [
        f"its working set would allow {_named(workload, held)} {quantity(MEMORY, held.from_usage)}, but {held.reason}"
        for held in found
        if held.code == _OPPORTUNITY
    ]
    return joined(*cuts, *(held.reason for held in found if held.code == EQUAL_LIMIT))


def _named(workload: Workload, held: HeldBack) -> str:
    if held.setting == HPA:
        return "HPA settings"
    return f"{held.container} {held.setting}" if len(workload.today.sizes) > 1 else held.setting
