"""This module sizes containers from their use. It first repairs what is too small, and then shrinks what is too large.

docs/reference/rules/sizing.md gives the rules, and `make study-usage` measures them on real usage.
"""

from __future__ import annotations

import math
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.queries.limits import CLEAR_RAISE
from stowplan_autoscaling.inputs.ecosystem.controllers import INJECTORS, Injector
from stowplan_autoscaling.questions.fitting.lookback.records import (
    DAY,
    WEEK,
    WHOLE_DAY,
    ContainerUse,
    ResourceUse,
    WorkloadUse,
)
from stowplan_scheduler.quantity import format_cpu

from .rules import CPU, MEMORY, Rules
from .settings import Amount, Setting, Size, quantity
from .workloads import Workload

OFTEN: Final = 0.05
"""A state that lasts this share of the time needs a repair."""

_MIB: Final = 2**20
_HOUR: Final = 3600
_BASE_MARGIN: Final = {CPU: 0.05, MEMORY: 0.15}
_PER_VOLATILITY: Final = 0.5
_WITHOUT_HISTORY: Final = 0.3
"""The margin that is added for a history of no length. It falls to zero at a week."""
_TOO_TIGHT: Final = {CPU: 1.0, MEMORY: 1.1}
"""A request below this multiple of the level is raised."""
_RAISE_LIMIT: Final = {CPU: 2.0, MEMORY: CLEAR_RAISE}
_LEAST: Final = {CPU: 10, MEMORY: 32 * _MIB}
_GAIN: Final = 0.1
"""A request is lowered only by at least this share."""
SIDECAR_ANNOTATIONS: Final = {
    injector.containers[0]: injector for injector in INJECTORS if injector.request_annotations
}


class Sizing(NamedTuple):
    """A sizing fits a workload to its usage. `repaired` only raises today's setting, and `sized` also lowers it.

    `faults` say what is repaired. `unrepaired` are the faults that stay, and `by_hand` is advice that no patch applies.
    `floored` says why requests stay above what their usage needs.
    """

    repaired: Setting
    sized: Setting
    faults: tuple[str, ...] = ()
    unrepaired: tuple[str, ...] = ()
    by_hand: tuple[str, ...] = ()
    floored: tuple[str, ...] = ()


def needed(resource: str, use: ResourceUse, length: float, rules: Rules, *, is_ceiling: bool = False) -> int:
    """Return the request in millicores or bytes for a use that was seen for `length` seconds.

    `is_ceiling` is set where passing the request does more harm, or the samples miss more: the limit equals the
    request, or the pods are short-lived. The request then covers the peak, with twice the margin.
    """
    if rules.margin is None:
        margin = _BASE_MARGIN[resource] + _WITHOUT_HISTORY * max(1 - length / WEEK, 0)
        margin += _PER_VOLATILITY * use.volatility / use.level
    else:
        margin = rules.margin
    if is_ceiling:
        amount = use.peak * (1 + margin + max(margin, _BASE_MARGIN[MEMORY]))
    else:
        amount = max(use.level * (1 + margin), use.covering(rules.search_risk))
    return rounded(resource, amount * (1000 if resource == CPU else 1))


def least_for_cut(resource: str, level: float, length: float) -> int:
    """Return the lowest request that a cut may reach: a level in cores or bytes, with a margin of 1 / days."""
    amount = level * (1 + DAY / max(length, DAY))
    return rounded(resource, amount * (1000 if resource == CPU else 1))


def rounded(resource: str, amount: float) -> int:
    """Round millicores or bytes up to a step of at most a few percent."""
    step = 16 * _MIB if resource == MEMORY else 5 if amount < 200 else 10 if amount < 2000 else 50
    return max(math.ceil(round(amount / step, 6)) * step, _LEAST[resource])


def sizing_of(workload: Workload, use: WorkloadUse, rules: Rules) -> Sizing:
    """Size every container of a workload. The CPU requests under a tuned HPA are left to the screen."""
    repaired = sized = workload.today
    faults: list[str] = []
    unrepaired: list[str] = []
    by_hand: list[str] = []
    floored: list[str] = []
    for today in workload.today.sizes:
        own = use.containers.get(today.container, ContainerUse())
        if today.container in workload.injected:
            by_hand += _injected(workload, today, own, use.seconds, rules)
            continue
        for resource in (CPU, MEMORY):
            seen: ResourceUse = getattr(own, resource)
            if not seen.level or resource not in workload.resizable:
                continue
            before: Amount = getattr(today, resource)
            is_tied = workload.is_tied(today.container, resource)
            wanted = _wanted(workload, today, resource, seen, use.seconds, rules)
            proven = _proven(workload, today.container, resource, seen)
            enough = _wanted(workload, today, resource, proven, use.seconds, rules) if proven.level else 0
            after, fault = _repair(workload, resource, before, proven, enough, is_tied=is_tied)
            if today.container in workload.holds.raises:
                after, fault = before, ""
            if earlier := workload.holds.before_harm.get((today.container, resource)):
                after = _restored(workload, resource, after, earlier, is_tied=is_tied)
                fault = fault or _harm_after_cut(resource, seen)
                fault += f". It had {_shown(resource, earlier, before)} before that was lowered"
            if not fault:
                sized = _shrunk(workload, sized, today.container, resource, wanted)
                floored += _floored(workload, sized, today, resource, wanted)
                continue
            fault = f"container {today.container} {fault}" if len(workload.today.sizes) > 1 else f"it {fault}"
            read = workload.changed_read(today.container, resource, before, after)
            if read and after.limit != before.limit and not is_tied:
                # The higher limit alone ends the kills or the throttling.
                after = after._replace(request=before.request)
                read = workload.changed_read(today.container, resource, before, after)
            if not rules.repairs:
                unrepaired.append(f"{fault}. {Term.NO_REPAIRS} leaves that")
            elif read:
                unrepaired.append(f"{fault}, but {read.text}, so check the program before you raise that")
            elif after == before:
                unrepaired.append(f"{fault}, but a higher limit would move the request that its autoscaler depends on")
            elif not workload.admits(_with(repaired, today.container, resource, after)):
                unrepaired.append(f"{fault}, but a LimitRange allows no more")
            else:
                repaired, sized = (_with(each, today.container, resource, after) for each in (repaired, sized))
                faults.append(fault)
    return Sizing(repaired, sized, tuple(faults), tuple(unrepaired), tuple(by_hand), tuple(floored))


def _proven(workload: Workload, container: str, resource: str, use: ResourceUse) -> ResourceUse:
    """Return the part of a usage that is evidence for a raise."""
    return use.current if use.current and (container, resource) in workload.holds.unproven else use


def _wanted(workload: Workload, today: Size, resource: str, use: ResourceUse, length: float, rules: Rules) -> int:
    is_ceiling = workload.is_tied(today.container, resource) or workload.is_batch
    amount = needed(resource, use, length, rules, is_ceiling=is_ceiling)
    return _in_whole_cores(workload, resource, today.of_resource(resource), amount)


def _in_whole_cores(workload: Workload, resource: str, today: Amount, amount: int) -> int:
    """Round up where the static CPU manager may give exclusive cores: to Guaranteed pods that ask for whole ones."""
    is_pinned = workload.is_guaranteed and resource == CPU and today.request % 1000 == 0
    return math.ceil(amount / 1000) * 1000 if is_pinned else amount


def _repair(
    workload: Workload, resource: str, today: Amount, use: ResourceUse, wanted: int, *, is_tied: bool
) -> tuple[Amount, str]:
    """Return the raised amount and the fault that it repairs, which is empty if there is none.

    The amount is today's if the fault cannot be repaired.
    """
    may_raise = _may_raise(workload, resource)
    is_strained = today.limit and use.strain > (OFTEN if resource == CPU else 0)
    if is_strained:
        limit = rounded(resource, _RAISE_LIMIT[resource] * today.limit)
        request = max(today.request, min(wanted, limit)) if may_raise else today.request
        if resource == CPU:
            fault = f"was throttled at its limit {use.strain:.0%} of the time"
        else:
            fault = f"was OOM-killed {use.strain:.0f} time{'s' * (use.strain > 1)}. A leak would only take longer"
        if is_tied:
            return Amount(limit, limit) if may_raise else today, fault
        return Amount(request, limit), fault
    # A limit that did no harm stays: a page cache fills whatever it is given.
    request, level = min(wanted, today.limit or wanted), use.level * (1000 if resource == CPU else 1)
    if may_raise and today.request < min(_TOO_TIGHT[resource] * level, (1 - _GAIN / 2) * request):
        asked = quantity(resource, today.request) if today.request else "none"
        when = "" if use.reached_ago is None else f" (latest peak {ago(use.reached_ago)})"
        return today._replace(request=request), f"{used(resource, use)} and requests {asked}{when}"
    return today, ""


def _may_raise(workload: Workload, resource: str) -> bool:
    return resource in workload.free and not (resource == CPU and workload.hpa is not None)


def _restored(workload: Workload, resource: str, repaired: Amount, earlier: Amount, *, is_tied: bool) -> Amount:
    """Return a repair that is at least the earlier amount, as far as the request may be raised."""
    limit = max(repaired.limit, earlier.limit) if repaired.limit else 0
    if not _may_raise(workload, resource):
        return repaired if is_tied else Amount(repaired.request, limit)
    request = max(repaired.request, earlier.request)
    if is_tied:
        request = max(request, limit)
    return Amount(request, max(limit, request) if limit else 0)


def _harm_after_cut(resource: str, use: ResourceUse) -> str:
    if resource == CPU:
        return "was throttled"
    return "was OOM-killed" if use.strain else "was evicted"


def _shown(resource: str, earlier: Amount, today: Amount) -> str:
    if earlier.request > today.request:
        return f"a {resource} request of {quantity(resource, earlier.request)}"
    return f"a {resource} limit of {quantity(resource, earlier.limit)}"


def _shrunk(workload: Workload, setting: Setting, container: str, resource: str, wanted: int) -> Setting:
    """Return the setting with the smallest request from `wanted` on that the LimitRanges admit."""
    if resource not in workload.shrinkable or (resource == CPU and workload.hpa is not None):
        return setting
    today: Amount = getattr(next(each for each in setting.sizes if each.container == container), resource)
    floor = workload.floor(container, resource, setting)
    wanted = _in_whole_cores(workload, resource, today, max(wanted, floor.amount))
    while wanted <= (1 - _GAIN) * today.request:
        if workload.admits(
            smaller := _with(setting, container, resource, workload.moved(container, resource, today, wanted))
        ):
            return smaller
        wanted = rounded(resource, 1.01 * wanted)
    return setting


def _floored(workload: Workload, setting: Setting, today: Size, resource: str, wanted: int) -> Iterator[str]:
    """Name the floor that keeps a request above what it would otherwise get."""
    floor, request = workload.floor(today.container, resource, setting), getattr(today, resource).request
    if floor.reason and resource in workload.free and wanted < floor.amount and wanted <= (1 - _GAIN) * request:
        what = f"the {resource} of {today.container}" if len(workload.today.sizes) > 1 else f"its {resource}"
        yield f"{what} is not lowered below {quantity(resource, min(floor.amount, request))}: {floor.reason}"


def _with(setting: Setting, container: str, resource: str, amount: Amount) -> Setting:
    size = next(each for each in setting.sizes if each.container == container)
    return setting.with_size(size._replace(cpu=amount) if resource == CPU else size._replace(memory=amount))


def _injected(workload: Workload, today: Size, use: ContainerUse, length: float, rules: Rules) -> Iterator[str]:
    """Name the annotations that size an injected sidecar. No run has them, so they count in no figure."""
    amounts, differs = [], False
    for resource, before, seen in ((CPU, today.cpu, use.cpu), (MEMORY, today.memory, use.memory)):
        is_free = (
            resource in workload.shrinkable and not (resource == CPU and workload.hpa) and not workload.is_guaranteed
        )
        after = needed(resource, seen, length, rules) if is_free and seen.level else before.request
        if after > before.request:
            proven = _proven(workload, today.container, resource, seen)
            after = max(before.request, needed(resource, proven, length, rules) if proven.level else 0)
        after = max(after, min(workload.floor(today.container, resource).amount, before.request))
        after = min(after, before.limit or after)
        if today.container in workload.holds.raises:
            after = min(after, before.request)
        differs |= abs(after - before.request) > 2 * _GAIN * before.request
        amounts.append(quantity(resource, after))
    if differs and (injector := SIDECAR_ANNOTATIONS.get(today.container)):
        yield _annotation_advice(injector, today, amounts)
    elif differs:
        yield f"have the webhook that injects {today.container} request {amounts[0]} CPU and {amounts[1]} of memory"


def _annotation_advice(injector: Injector, today: Size, amounts: Sequence[str]) -> str:
    """Name the annotations for new requests, and for the limits that the injector would otherwise change with them."""
    requests, limits = [], []
    for (resource, request_key, limit_key), amount in zip(injector.size_annotations, amounts, strict=True):
        requests.append(f"{request_key}: {amount}")
        limit = getattr(today, resource).limit
        if injector.without_annotation == "paired" or (limit and injector.without_annotation == "unset"):
            limits.append(f'{limit_key}: "{quantity(resource, limit) if limit else 0}"')
    advice = f"annotate the pod template with {' and '.join(requests)}"
    advice += f", and keep the limits of the injected {today.container}"
    return f"{advice} with {' and '.join(limits)}" if limits else advice


def used(resource: str, use: ResourceUse) -> str:
    """Say in a clause what the busiest pod used."""
    if resource == CPU:
        return f"uses {format_cpu(math.ceil(use.level * 1000))} CPU (95th percentile)"
    return f"peaks at {quantity(MEMORY, math.ceil(use.level / _MIB) * _MIB)} of memory"


def ago(length: float) -> str:
    """Say how long ago something was, as in "3 days ago"."""
    if length < _HOUR:
        return "in the last hour"
    return f"{round(length / _HOUR)} h ago" if length < 2 * DAY else f"{round(length / DAY)} days ago"


def short_history(length: float, rules: Rules, *, is_chosen: bool = True) -> str:
    """Return the sentence that a history of less than a week gets, or an empty one."""
    if length >= WEEK:
        return ""
    if not is_chosen and length < WHOLE_DAY:
        return f"Only {seconds(length)} of history, so nothing is lowered. Ask again tomorrow."
    if rules.margin is not None:
        consequence = ""
    elif is_chosen:
        consequence = f", so the advice includes {_WITHOUT_HISTORY * (1 - length / WEEK):.0%} more headroom"
    else:
        consequence = f", so a lowered request keeps at least {DAY / max(length, DAY):.0%} of headroom"
    return f"Only {seconds(length)} of history{consequence}. A weekly peak may be missing."
