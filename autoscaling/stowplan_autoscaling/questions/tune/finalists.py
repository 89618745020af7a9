"""This module screens a grid of CPU requests and HPA settings, and names the few that the exact engine should try."""

from __future__ import annotations

import math
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from itertools import product
from typing import Final, NamedTuple

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.questions.fitting.lookback.records import ContainerUse, WorkloadUse
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats

from .figures import Demanded, PodModel, Samples, Use
from .result import HeldBack
from .rules import CPU, HPA, MEMORY, Rules
from .screen import STEP, Lanes, Screened, screen
from .settings import Setting
from .sizing import Sizing, needed, rounded
from .workloads import Workload

WORTHWHILE: Final = 0.05
"""A workload is changed only if that frees this share of its requests."""
_PROMISING: Final = 1 - 1.2 * WORTHWHILE

_REQUESTS: Final = [
    base * 10**power // 10 for power in range(1, 6) for base in (10, 12, 15, 20, 25, 30, 40, 50, 60, 80)
]
"""These millicores do not depend on today's values, so a second search finds the same ones."""
_LEAST_UNDER_HPA: Final = 50
"""Below this request, the CPU of a starting pod alone makes an HPA scale up."""
_TARGETS: Final = range(40, 101, 5)
_HIGHEST_TARGET: Final = 80
_HIGHEST_WITH_LATENCY: Final = 85
_LARGEST_RISE: Final = 15
_WINDOWS: Final = (120, 180, 300, 600)
_PER_FIELD: Final = 0.01
"""A changed field must pay for itself by this share."""
_USUAL_STARTUP: Final = 30.0
_RISK_FACTORS: Final = (1.0, 0.6, 1.4, 0.25)
"""The screen's risk is approximate, so finalists are taken on either side of the limit."""


def is_worthwhile(sizing: Sizing) -> bool:
    """Return whether the smaller requests free enough to be worth a change."""
    return sizing.sized.pod_price <= _PROMISING * sizing.repaired.pod_price


class Subject(NamedTuple):
    """A subject holds what is known of a workload before the search. `samples` are those of today's run.

    `choice` says how it could request less in ways that are not patched, and `held_back` is what lacks evidence.
    """

    workload: Workload
    use: WorkloadUse
    sizing: Sizing
    samples: Samples
    choice: str = ""
    held_back: tuple[HeldBack, ...] = ()

    @property
    def main(self) -> ContainerUse:
        """The use of its main container."""
        return self.use.containers.get(self.workload.today.sizes[0].container, ContainerUse())

    @property
    def fallback(self) -> Setting:
        """The setting that needs no search: the repairs, and the smaller requests if they are worth a change."""
        return self.sizing.sized if is_worthwhile(self.sizing) else self.sizing.repaired

    @property
    def has_grid(self) -> bool:
        """Whether its CPU requests and its HPA are screened together."""
        return bool(self.workload.hpa and self.main.cpu.level and {CPU, HPA} & self.workload.shrinkable)

    @property
    def is_held_back(self) -> bool:
        """Whether it has an HPA on CPU, and a lack of evidence leaves nothing of it to change or to search."""
        workload = self.workload
        if workload.hpa is None or workload.holds.hpa is None or self.fallback != workload.today:
            return False
        return workload.floor(workload.today.sizes[0].container, CPU).amount >= workload.today.cpu

    def freed(self, before: Use, after: Use) -> float:
        """Return the price of the requests that advice frees, against the setting that only repairs."""
        repaired = before.price * self.sizing.repaired.pod_price / self.workload.today.pod_price
        return max(repaired - after.price, 0.0)

    def is_riskier(self, setting: Setting) -> bool:
        """Return whether a setting leaves an HPA on CPU less reserve than today."""
        today = self.workload.today
        has_less = setting.target > today.target or setting.minimum < today.minimum or setting.window < today.window
        return self.workload.hpa is not None and has_less

    def is_searched(self, setting: Setting) -> bool:
        """Return whether a setting came from the screen, so that only exact runs speak for it."""
        return setting not in {self.fallback, self.sizing.repaired, self.workload.today}


@dataclass(frozen=True, slots=True, kw_only=True)
class Grid:
    """A grid holds the screened settings of one workload. The first has today's CPU requests and HPA.

    `prices` are shares of the price of the setting that only repairs. `is_possible` is false where a pod would pass its
    memory limit, or maxReplicas would leave too little room.
    """

    settings: Sequence[Setting]
    screened: Screened
    prices: Floats
    is_possible: Floats

    def penalty(self, setting: Setting) -> float:
        """Return a factor for a setting's price, so that of two equal ones the one that changes less wins."""
        first = self.settings[0]
        pairs = zip((setting.cpu, *setting[1:]), (first.cpu, *first[1:]), strict=True)
        return 1 + _PER_FIELD * sum(mine != other for mine, other in pairs)

    def ranked(self, risk: float, *, more_replicas: bool, factor: float = 1.0) -> list[Setting]:
        """Return the settings that beat the first and stay within the risk, or today's if that is higher."""
        hours, risks = self.screened.replica_hours, self.screened.risk
        price = self.prices * [self.penalty(each) for each in self.settings]
        is_fit = (price < price[0]) & (self.prices <= _PROMISING) & (self.is_possible > 0)
        is_fit &= risks <= max(factor * risk, min(factor, 1.0) * risks[0])
        is_fit &= more_replicas | (hours <= hours[0])
        return [self.settings[index] for index in np.argsort(price, kind="stable") if is_fit[index]]

    def finalists(self, rules: Rules, *, more_replicas: bool) -> list[Setting]:
        """Return the most promising first. With `more_replicas`, one may trade more replicas for smaller requests."""
        lists = [self.ranked(rules.search_risk, more_replicas=False, factor=each) for each in _RISK_FACTORS]
        if more_replicas:
            lists.insert(1, self.ranked(rules.search_risk, more_replicas=True, factor=0.8))
        found = dict.fromkeys([*(each[0] for each in lists if each), *lists[0][: len(lists)]])
        return list(found)[: len(lists)]


def grids_of(
    subjects: Sequence[Subject], demanded: Demanded, rules: Rules, seconds: float, stop: Callable[[], bool]
) -> dict[str, Grid] | None:
    """Screen workloads with a tuned HPA on the first `seconds` of the load. Return None if `stop` said yes."""
    if not subjects:
        return {}
    times = np.arange(STEP / 2, seconds, STEP, dtype=np.float64)
    loads = np.column_stack([demanded.load(each.workload.name, times) for each in subjects])
    pods = [demanded.pods[each.workload.name] for each in subjects]
    grids = [_settings(each, pod, rules) for each, pod in zip(subjects, pods, strict=True)]
    lanes = [lanes_of(at, grids[at], each.samples, pods[at]) for at, each in enumerate(subjects)]
    screened = screen(loads, Lanes(*np.hstack(lanes)), stop)
    if screened is None:
        return None
    parts = np.split(np.array(screened), np.cumsum([len(each) for each in grids])[:-1], axis=1)
    return {
        each.workload.name: _grid(each, grids[at], Screened(*parts[at]), pods[at], float(loads[:, at].max()), rules)
        for at, each in enumerate(subjects)
    }


def _grid(
    subject: Subject, settings: Sequence[Setting], screened: Screened, pod: PodModel, cores: float, rules: Rules
) -> Grid:
    """`cores` is the highest load that was screened; other days of the history may have had more."""
    growth = pod.memory_per_core * np.maximum(screened.busiest - screened.busiest[0], 0)
    grown = [_with_memory(subject, each, extra, rules) for each, extra in zip(settings, growth.tolist(), strict=True)]
    settings = [new or old for new, old in zip(grown, settings, strict=True)]
    peaks = screened.peak * max(subject.use.peak_cores / (cores + pod.idle * screened.peak[0] or 1.0), 1.0)
    hours, today = screened.replica_hours, subject.sizing.repaired
    return Grid(
        settings=settings,
        screened=screened,
        prices=hours * [each.pod_price for each in settings] / (hours[0] * today.pod_price),
        is_possible=(peaks <= max(peaks[0], today.maximum / 2)) * np.array([float(bool(each)) for each in grown]),
    )


def _with_memory(subject: Subject, setting: Setting, extra: float, rules: Rules) -> Setting | None:
    """Return the setting with room for `extra` more bytes in its busiest pod, or None if the limit has none."""
    workload, use, main = subject.workload, subject.main.memory, setting.sizes[0]
    if not extra or not use.level:
        return setting
    grown = replace(use, level=use.level + extra, peak=use.peak + extra)
    request = needed(MEMORY, grown, subject.use.seconds, rules, is_ceiling=workload.is_tied(main.container, MEMORY))
    if request <= main.memory.request:
        return setting
    limit = subject.sizing.repaired.sizes[0].memory.limit
    larger = setting.with_size(main._replace(memory=workload.moved(main.container, MEMORY, main.memory, request)))
    if workload.changed_read(main.container, MEMORY, main.memory, larger.sizes[0].memory):
        return None
    return larger if MEMORY in workload.free and request <= (limit or request) and workload.admits(larger) else None


def _requests(subject: Subject, pod: PodModel, rules: Rules) -> list[Setting]:
    """Return today's CPU requests and smaller ones. No history shows that a larger pod would do more work."""
    workload, start = subject.workload, subject.sizing.sized

    def least(container: str) -> int:
        use = subject.use.containers.get(container, ContainerUse()).cpu
        if not use.level:
            return 0
        wanted = needed(CPU, use, subject.use.seconds, rules, is_ceiling=workload.is_guaranteed)
        return max(wanted, workload.floor(container, CPU).amount)

    def shrunk(request: int) -> Setting:
        sizes = [main._replace(cpu=workload.moved(main.container, CPU, main.cpu, request))]
        for each, floor in zip(start.sizes[1:], floors, strict=True):
            # A sidecar keeps its share of the load, however much of it a pod gets.
            share = pod.shares.get(each.container, 0.0) / pod.main_share
            wanted = max(floor, rounded(CPU, request * share))
            is_sized = floor and each.container not in workload.injected and wanted <= 0.9 * each.cpu.request
            sizes.append(each._replace(cpu=workload.moved(each.container, CPU, each.cpu, wanted)) if is_sized else each)
        return start._replace(sizes=tuple(sizes))

    def frees_all_it_cuts(setting: Setting) -> bool:
        # Beside smaller sidecars, an init container keeps more of the main container's request.
        return setting.cpu >= workload.floor(main.container, CPU, setting).amount

    main, floors = start.sizes[0], [least(each.container) for each in start.sizes[1:]]
    floor = max(_LEAST_UNDER_HPA, least(main.container) if workload.is_guaranteed else 0)
    floor = max(floor, workload.floor(main.container, CPU).amount)
    step = 1000 if workload.is_guaranteed and start.cpu % 1000 == 0 else 1
    smaller = [each for each in _REQUESTS if floor <= each <= 0.9 * start.cpu and not each % step]
    found = map(shrunk, reversed(smaller) if CPU in workload.shrinkable else ())
    return [start, *(each for each in found if workload.admits(each) and frees_all_it_cuts(each))]


def highest_target(workload: Workload, rules: Rules) -> int:
    """Return the highest CPU target in percent. Without latency figures it stays near what was seen to work."""
    if rules.max_target is not None:
        return round(100 * rules.max_target)
    has_latency = all(each.web is not None for each in workload.demand)
    highest = _HIGHEST_WITH_LATENCY if has_latency else min(workload.today.target + _LARGEST_RISE, _HIGHEST_TARGET)
    return min(highest, math.floor(100 / (1 + (rules.margin or 0.0))))


def _settings(subject: Subject, pod: PodModel, rules: Rules) -> list[Setting]:
    workload, start = subject.workload, subject.sizing.sized
    targets, minimums, windows = [start.target], [start.minimum], [start.window]
    if HPA in workload.shrinkable:
        assert workload.hpa is not None
        targets += [each for each in _TARGETS if each <= highest_target(workload, rules)]
        minimums += [workload.fewest, (workload.fewest + start.minimum) // 2, min(start.minimum + 1, start.maximum)]
        # autoscaling/v1 has no window.
        windows += _WINDOWS * (workload.hpa.api_version != "autoscaling/v1")
    grid = product([each.sizes for each in _requests(subject, pod, rules)], targets, minimums, windows, [start.maximum])
    return [Setting(*each) for each in dict.fromkeys(grid)]


def lanes_of(column: int, settings: Sequence[Setting], samples: Samples, pod: PodModel) -> Floats:
    """Return the fields of Lanes as rows. Pods take as long to become ready as they did in today's run."""
    figures = [
        (each.pod_cpu / 1000, each.cpu / 1000, each.target, each.minimum, each.window, each.maximum)
        for each in settings
    ]
    request, main, target, minimum, window, maximum = np.array(figures, dtype=np.float64).T
    added = np.maximum(np.diff(samples.replicas), 0).sum()
    missing = (np.maximum(samples.replicas - samples.ready, 0)[:-1] * np.diff(samples.seconds)).sum()
    startup = missing / added if added else _USUAL_STARTUP
    hpa = (request, target / 100, minimum, maximum, window)
    own = (np.minimum(request, main / pod.main_share), pod.skew, pod.startup)
    return np.array(np.broadcast_arrays(column, *hpa, pod.idle, startup, samples.replicas[0], *own))
