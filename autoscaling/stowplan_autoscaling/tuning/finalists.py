"""Screens a grid of settings for each workload, and names the few that the exact engine should try."""

from __future__ import annotations

import math
from bisect import bisect_left
from collections.abc import Callable, Iterable, Mapping, Sequence
from dataclasses import dataclass
from itertools import product
from typing import Final

import numpy as np

from stowplan_autoscaling.experiment.run_tables import Floats

from .figures import GIB, Demanded, Samples, room_price
from .rules import CPU, HPA, MEMORY, Rules
from .screen import STEP, Lanes, Screened, screen
from .workloads import Setting, Workload

WORTHWHILE: Final = 0.05
"""A workload is changed only if that frees this share of its requests."""

_PROMISING: Final = 1 - 1.2 * WORTHWHILE
_MIB: Final = 2**20
_MEMORY_STEP: Final = 16 * _MIB
_LEAST_MEMORY: Final = 32 * _MIB
_MEMORY_GAIN: Final = 0.1
_REQUESTS: Final = [
    base * 10**power // 10 for power in range(1, 6) for base in (10, 12, 15, 20, 25, 30, 40, 50, 60, 80)
]
"""Millicores. The grid does not depend on today's values, so a second search finds the same ones."""
_LEAST_UNDER_HPA: Final = 50
"""Below this, the CPU of a starting pod alone makes an HPA scale up."""
_TARGETS: Final = range(40, 101, 5)
_WINDOWS: Final = (120, 180, 300, 600)
_PER_FIELD: Final = 0.01
"""A changed field must pay for itself by this share."""
_USUAL_STARTUP: Final = 30.0
_OFTEN: Final = 0.05
_RISK_FACTORS: Final = (1.0, 0.6, 1.4, 0.25)
"""The screen's risk is approximate, so finalists are taken on either side of the limit."""


def memory_peak(workload: Workload, simulated: float) -> float:
    """The most bytes that its main container used; 0 if that is not known. `simulated`: those of a whole pod."""
    costs = [each.costs for each in workload.demand if each.costs]
    own = simulated - sum(sidecar.memory for each in costs for sidecar in each.sidecars)
    peak = max(own + sum(each.startup.memory for each in costs), workload.stated_memory)
    return peak if own > 0 and workload.stated_memory else 0.0


def outgrows_memory(workload: Workload, setting: Setting, before: float, after: float, rules: Rules) -> bool:
    """Whether fewer pods each hold so much more work that the request lacks its margin. In bytes of a whole pod."""
    holds_work = any(
        (each.web and each.web.memory_per_request) or (each.worker and each.worker.memory_per_message)
        for each in workload.demand
    )
    return holds_work and after > before and 0 < setting.memory < memory_peak(workload, after) * (1 + rules.margin)


def with_memory(workload: Workload, peak: float, rules: Rules) -> Setting:
    """Today's setting, with a smaller memory request if the peak and the margin leave room for one."""
    needed = max(math.ceil(peak * (1 + rules.margin) / _MEMORY_STEP) * _MEMORY_STEP, _LEAST_MEMORY)
    today = workload.today
    if MEMORY not in workload.free or peak <= 0:
        return today
    sizes = range(needed, int((1 - _MEMORY_GAIN) * today.memory) + 1, _MEMORY_STEP)
    first = bisect_left(sizes, True, key=lambda size: workload.admits(today._replace(memory=size)))
    return today._replace(memory=sizes[first]) if first < len(sizes) else today


def is_capped(workload: Workload, samples: Samples) -> bool:
    """Whether it was often throttled, or out of replicas, in today's run."""
    is_full = (samples.replicas >= workload.most) & (workload.most > 0)
    if workload.hpa is not None:
        is_full &= samples.cpu_used > samples.cpu_requested * workload.today.target / 100
    is_short = (samples.throttled > _OFTEN * samples.cpu_used) | is_full
    return bool(is_short.mean() > _OFTEN)


@dataclass(frozen=True, slots=True, kw_only=True)
class Grid:
    """The screened settings of one workload. The first has today's CPU request and HPA.

    headroom: the share by which its CPU request exceeds the use that it is sized for.
    """

    workload: Workload
    settings: Sequence[Setting]
    screened: Screened
    headroom: Floats

    @property
    def _prices(self) -> Floats:
        """Of each setting, as a share of today's."""
        own, hours = self.workload, self.screened.replica_hours
        cpu, memory = np.array([own.today, *self.settings], dtype=np.float64).T[:2]
        per_pod = room_price(np.ones(len(cpu)), (cpu + own.other_cpu) / 1000, (memory + own.other_memory) / GIB)
        return np.asarray(hours * per_pod[1:] / (hours[0] * per_pod[0]))

    @property
    def fallback(self) -> Setting:
        """What is left if no finalist passes: the smaller memory request, if that alone is worth a change."""
        return self.settings[0] if self._prices[0] <= _PROMISING else self.workload.today

    def penalty(self, setting: Setting) -> float:
        """A factor for its price: of two settings that are about equal, the one that changes less wins."""
        return 1 + _PER_FIELD * sum(mine != first for mine, first in zip(setting, self.settings[0], strict=True))

    def ranked(self, risk: float, margin: float, *, more_replicas: bool, factor: float = 1.0) -> list[Setting]:
        """Those that are cheaper than the first and within the risk, or today's if that is higher; the best first."""
        hours, risks, peaks = self.screened
        price = self._prices * [self.penalty(each) for each in self.settings]
        is_fit = (price < price[0]) & (self._prices <= _PROMISING) & (self.headroom >= margin - 1e-9)
        is_fit &= risks <= factor * max(risk, risks[0])
        # maxReplicas stays, and must still leave room for twice the peak.
        is_fit &= peaks <= max(peaks[0], self.workload.most / 2)
        is_fit &= more_replicas | (hours <= hours[0])
        return [self.settings[index] for index in np.argsort(price, kind="stable") if is_fit[index]]

    def finalists(self, rules: Rules, *, more_replicas: bool) -> list[Setting]:
        """The most promising first. `more_replicas`: one of them may trade more replicas for smaller requests."""
        lists = [self.ranked(rules.search_risk, rules.margin, more_replicas=False, factor=f) for f in _RISK_FACTORS]
        if more_replicas:
            lists.insert(1, self.ranked(rules.search_risk, rules.margin, more_replicas=True, factor=0.8))
        found = dict.fromkeys([*(each[0] for each in lists if each), *lists[0][: len(lists)]])
        return list(found)[: len(lists)] or [self.fallback]


def grids_of(
    starts: Iterable[tuple[Workload, Setting]],
    samples: Mapping[str, Samples],
    demanded: Demanded,
    seconds: float,
    stop: Callable[[], bool],
) -> dict[str, Grid] | None:
    """By workload, from the first `seconds` of today's run. `starts`: with its memory request. None if stopped."""
    grids: dict[str, Grid] = {}
    scaled: list[tuple[Workload, list[Setting]]] = []
    lanes: list[Floats] = []
    for workload, start in starts:
        own = Samples(*(each[samples[workload.name].seconds < seconds] for each in samples[workload.name]))
        by_pod = demanded.by_pod(workload.name, own)
        if workload.hpa is None or not by_pod.any():
            grids[workload.name] = _with_given_replicas(workload, start, own, by_pod)
        else:
            settings = _settings(workload, start)
            lanes.append(lanes_of(len(scaled), workload, settings, own, demanded.idle[workload.name]))
            scaled.append((workload, settings))
    if scaled:
        times = np.arange(STEP / 2, seconds, STEP, dtype=np.float64)
        loads = np.column_stack([demanded.load(workload.name, times) for workload, _ in scaled])
        screened = screen(loads, Lanes(*np.hstack(lanes)), stop)
        if screened is None:
            return None
        parts = np.split(np.array(screened), np.cumsum([len(each) for _, each in scaled])[:-1], axis=1)
        for (workload, settings), part in zip(scaled, parts, strict=True):
            # A target that is high today may stay.
            headroom = [100 / each.target - 1 if each.target != workload.today.target else np.inf for each in settings]
            grids[workload.name] = Grid(
                workload=workload, settings=settings, screened=Screened(*part), headroom=np.array(headroom)
            )
    return grids


def _requests(workload: Workload, least: int) -> list[int]:
    """Today's and smaller ones. No history shows that a larger pod would do more work."""
    costs = [each.costs for each in workload.demand if each.costs]
    others = min(max(sum(float(sidecar.share) for sidecar in each.sidecars) for each in costs), 0.99)
    # It must not live on the requests of its sidecars.
    least = max(least, math.ceil(workload.other_cpu * min((1 - others) / max(others, 0.01), 1)))
    smaller = [each for each in _REQUESTS if least <= each <= 0.9 * workload.today.cpu and CPU in workload.free]
    admitted = [each for each in smaller if workload.admits(workload.today._replace(cpu=each))]
    return [workload.today.cpu, *reversed(admitted)]


def _settings(workload: Workload, start: Setting) -> list[Setting]:
    targets, minimums, windows = [start.target], [start.minimum], [start.window]
    if HPA in workload.free:
        assert workload.hpa is not None
        targets += _TARGETS
        minimums += [workload.fewest, (workload.fewest + start.minimum) // 2, min(start.minimum + 1, workload.most)]
        # autoscaling/v1 has no window.
        windows += _WINDOWS * (workload.hpa.api_version != "autoscaling/v1")
    grid = product(_requests(workload, _LEAST_UNDER_HPA), [start.memory], targets, minimums, windows)
    return [Setting(*each) for each in dict.fromkeys(grid)]


def lanes_of(column: int, workload: Workload, settings: Sequence[Setting], samples: Samples, idle: float) -> Floats:
    """The fields of Lanes as rows. Pods take as long to become ready as they did in today's run, nodes included."""
    cpu, _, target, minimum, window = np.array(settings, dtype=np.float64).T
    added = np.maximum(np.diff(samples.replicas), 0).sum()
    missing = (np.maximum(samples.replicas - samples.ready, 0)[:-1] * np.diff(samples.seconds)).sum()
    startup = missing / added if added else _USUAL_STARTUP
    request, first = (cpu + workload.other_cpu) / 1000, samples.replicas[0]
    return np.array(
        np.broadcast_arrays(column, request, target / 100, minimum, workload.most, window, idle, startup, first)
    )


def _with_given_replicas(workload: Workload, start: Setting, samples: Samples, by_pod: Floats) -> Grid:
    """Its replicas do not depend on its CPU request, so today's run already shows what each request would do."""
    work = float((by_pod * samples.ready).sum())
    settings = [start._replace(cpu=each) for each in _requests(workload, 0)] if work else [start]
    cores = (np.array([each.cpu for each in settings]) + workload.other_cpu) / 1000
    above = (np.maximum(by_pod - cores[:, None], 0) * samples.ready).sum(axis=1)
    usual = float(np.quantile(by_pod[samples.ready > 0], 0.95)) if work else 0.0
    ones = np.ones(len(settings))
    screened = Screened(ones, above / (work or 1.0), ones)
    return Grid(workload=workload, settings=settings, screened=screened, headroom=cores / max(usual, 1e-9) - 1)
