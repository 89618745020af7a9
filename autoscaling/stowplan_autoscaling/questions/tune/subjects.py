"""This module decides what each workload needs before anything is searched, from its history and today's run."""

from __future__ import annotations

import math
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import replace
from functools import partial
from typing import Final, NamedTuple

import msgspec
import numpy as np

from stowplan_autoscaling.base.text.amounts import percent
from stowplan_autoscaling.base.text.terms import Term
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.queries.limits import why_not_cleared
from stowplan_autoscaling.cosim.results.backtest import Backtest
from stowplan_autoscaling.inputs.spec.gaps import NODES, applies
from stowplan_autoscaling.questions.fitting.lookback.records import Lookback, ResourceUse, WorkloadUse
from stowplan_autoscaling.questions.judge.confidence.backtest import backtest_of
from stowplan_autoscaling.questions.judge.confidence.coverage import (
    common_gaps,
    node_figures,
    poorly_fitted,
    poorly_fitted_backlogs,
)
from stowplan_autoscaling.questions.judge.confidence.wait_backtest import wait_gap

from .equal_limits import without_lower_limits
from .evidence import Evidence
from .figures import Demanded, Samples, lowest_request
from .finalists import Subject
from .floors import growth_floors, limit_floors, request_floors, todays_limits
from .held_back import held_back, opportunity, why_held
from .holds import joined
from .queues import misses_wait
from .result import HeldBack
from .rules import CPU, HPA, MEMORY, Rules
from .run_use import use_of, with_incidents
from .settings import Floor
from .sizing import OFTEN, Sizing, rounded, sizing_of
from .trials import Run
from .unpatched import guaranteed_choice
from .workloads import Inventory, Workload

_DEPENDS_ON: Final = {CPU: ("CPU",), MEMORY: ("Memory",), HPA: ("CPU", "Replicas")}
"""A setting is not lowered if a gap applies to what it depends on."""
_RAISE_MAXIMUM: Final = 1.5
_HPA_TOLERANCE: Final = 1.1
_OF_TOLERANCE: Final = 0.8
"""The rest of the tolerance is left for the rollout and for other seeds."""
_SPIKE: Final = 1.02
_ALIKE: Final = 0.9
_FEW_SCRAPES: Final = 120
_FEW_RATES: Final = 600


class Day(NamedTuple):
    """A day with today's settings, and the samples of each workload. Without a run, they are the recorded ones."""

    loaded: LoadedSimulation
    samples: Mapping[str, Samples]
    run: Run | None = None


def subjects_of(
    inventory: Inventory,
    days: Sequence[Day],
    backtest: Backtest | None,
    split: int,
    lookback: Lookback | None,
    rules: Rules,
) -> dict[str, Subject]:
    """Size each workload that the samples can speak for. The inventory gets the reasons for what is left alone.

    The typical day comes first. Each is judged before and after `split` seconds.
    """
    loaded, left_alone = days[0].loaded, inventory.left_alone
    loads = [(Demanded(day.loaded), day.samples) for day in days]
    demanded, samples = loads[0]
    workloads = dict(inventory.workloads)
    for name, held, reason in _doubts(workloads, loaded, backtest):
        if name in workloads:
            left_alone.setdefault(name, reason)
            workloads[name] = replace(workloads[name], held=workloads[name].held | held)
            if not held:
                del workloads[name]
    subjects = {}
    for name, workload in workloads.items():
        own = samples.get(name) or Samples(*np.zeros((len(Samples._fields), 1)))
        use = _joined(
            use_of(workload, loaded, own, demanded), lookback.workloads.get(name) if lookback else None, workload
        )
        pods, start_cores = inventory.pods.get(name, ()), demanded.pods[name].startup
        use = _with_startup(with_incidents(use, name, loaded), workload, start_cores)
        evidence = Evidence(
            workload=workload,
            use=use,
            pods=pods,
            loaded=loaded,
            lookback=lookback,
            rules=rules,
            start_cores=start_cores,
        )
        limited = replace(_with_cpu_floor(workload, loads, split, rules), holds=evidence.holds())
        subject = _subject(limited, use, own, pods, days, rules)
        subjects[name] = subject
        if subject.sizing.unrepaired:
            left_alone[name] = joined(*subject.sizing.unrepaired)
        elif not use.containers:
            left_alone.setdefault(name, "its load is not known")
        elif subject.workload.held and not subject.sizing.faults:
            left_alone.setdefault(name, "it is often throttled or at maxReplicas, so its true demand is not known")
        elif subject.sizing.floored:
            left_alone.setdefault(name, joined(*subject.sizing.floored))
        if reason := why_held(workload, subject.held_back):
            left_alone[name] = joined(left_alone.get(name, ""), reason)
    return subjects


def doubt_about_nodes(today: Run, replayed: Run) -> str:
    """Return why coverage would refuse a verdict on a change of the whole cluster, or an empty string."""
    backtest = backtest_of(today.loaded, [replayed.folder])
    if backtest is not None and backtest.displaces_work:
        return wait_gap(backtest.missed_waits).reason
    totals = node_figures(backtest)
    poor = [f"the backtest of {each.title} is too far off" for each in poorly_fitted(totals, today.loaded)]
    gaps = [each for each in common_gaps(today.loaded) if applies(each, NODES)]
    return next(iter([*poor, *(each.reason for each in gaps)]), "")


def _doubts(
    workloads: dict[str, Workload], loaded: LoadedSimulation, backtest: Backtest | None
) -> Iterator[tuple[str, set[str], str]]:
    """Yield what coverage calls unreliable: a workload, the settings that it holds (none: all), and the reason."""
    for figure in poorly_fitted(backtest.workloads if backtest else (), loaded):
        error = "" if figure.error is None else f" ({percent(figure.error)})"
        yield figure.name, set(), f"its backtest is too far off{error}"
    for wait in backtest.missed_waits if backtest else ():
        yield wait.workload, set(), "the replay does not reproduce how long its pods waited"
    for figure in poorly_fitted_backlogs(backtest, loaded):
        yield figure.name, {CPU, HPA}, "the backtest of its backlog is too far off"
    for gap in loaded.gaps:
        for name in list(workloads):
            if applies(gap, {name: ("Any",)}):
                yield name, set(), gap.reason
            elif gap.code == "usage-incomplete" and name in gap.workloads:
                yield name, {CPU, MEMORY, HPA}, gap.reason
            elif held := {setting for setting, aspects in _DEPENDS_ON.items() if applies(gap, {name: aspects})}:
                yield name, held, gap.reason
    for name, each in list(workloads.items()):
        run_time = each.task.run_time.median / 1e9 if each.task else math.inf
        if each.is_guaranteed and run_time < _FEW_SCRAPES:
            yield name, {CPU, MEMORY}, "its Jobs end too soon for scrapes to show the peak that its limits must cover"
            continue
        if run_time < _FEW_SCRAPES:
            yield name, {MEMORY}, "its Jobs end too soon for scrapes to show their peak of memory"
        if len(each.today.sizes) > 1 and run_time < _FEW_RATES:
            yield name, {CPU}, "its Jobs end too soon for rates to show the CPU use of each container"


def _joined(run: WorkloadUse, recorded: WorkloadUse | None, workload: Workload) -> WorkloadUse:
    """Prefer the longer record. Its rates understate a short Job, and memory needs the highest peak of either."""
    if recorded is None:
        return run
    containers = dict(recorded.containers)
    for name, own in run.containers.items():
        other = containers.get(name, own)
        is_higher = workload.is_batch and own.cpu.peak > other.cpu.peak
        cpu = own.cpu if is_higher or not other.cpu.level else other.cpu
        memory = _with_peak(other.memory, own.memory.peak)
        with_cache = other.memory_with_cache or own.memory_with_cache
        containers[name] = msgspec.structs.replace(other, cpu=cpu, memory=memory, memory_with_cache=with_cache)
    return msgspec.structs.replace(recorded, containers=containers)


def _with_peak(memory: ResourceUse, replayed: float) -> ResourceUse:
    """Add the peak of the replayed day, which may include a spike between two samples."""
    peak = max(memory.peak, replayed)
    if replayed <= _SPIKE * memory.peak:
        return msgspec.structs.replace(memory, level=peak, peak=peak)
    # A spike names no release. It counts for today's pods if their samples look like those of the others.
    current = memory.current if memory.current and memory.current.peak < _ALIKE * memory.peak else None
    return msgspec.structs.replace(memory, level=peak, peak=peak, reached_ago=None, current=current)


def _with_startup(use: WorkloadUse, workload: Workload, cores: float) -> WorkloadUse:
    """Raise the main container's CPU peak to what it uses while it starts, which rates spread over five minutes."""
    name = workload.today.sizes[0].container
    if (own := use.containers.get(name)) is None or cores <= own.cpu.peak:
        return use
    own = msgspec.structs.replace(own, cpu=msgspec.structs.replace(own.cpu, peak=cores))
    return msgspec.structs.replace(use, containers={**use.containers, name: own})


def _with_cpu_floor(
    workload: Workload, loads: Sequence[tuple[Demanded, Mapping[str, Samples]]], split: int, rules: Rules
) -> Workload:
    """Keep the CPU request where validation accepts it. A size that fits all days together can fail on one of them."""
    if workload.hpa is not None:
        return workload
    name, risk = workload.name, _OF_TOLERANCE * rules.tolerance
    cores = [
        lowest_request(name, samples[name], demanded, split, risk) for demanded, samples in loads if name in samples
    ]
    floor = Floor(rounded(CPU, 1000 * max(cores, default=0.0)))
    return replace(workload, floors={(workload.today.sizes[0].container, CPU): floor})


def _subject(
    workload: Workload,
    use: WorkloadUse,
    samples: Samples,
    pods: Sequence[Manifest],
    days: Sequence[Day],
    rules: Rules,
) -> Subject:
    is_throttled = any(each.cpu.strain > OFTEN for each in use.containers.values())
    is_throttled |= any(each.usage and each.usage.throttled for each in workload.demand)
    wanted = _wanted_replicas(workload, use, samples, days[0].run)
    if is_throttled or wanted:
        workload = replace(workload, held=workload.held | {CPU, HPA})
    workload = replace(workload, floors=growth_floors(workload, use))
    workload, choice = replace(workload, floors=request_floors(workload, pods)), ""
    held_by_limits: list[HeldBack] = []
    if workload.has_tied_limits:
        limits = limit_floors(workload, pods, partial(_objection, days, workload.name))
        if rules.lower_limits:
            workload = replace(workload, floors=limits)
        elif workload.is_guaranteed:
            choice = guaranteed_choice(workload, limits, use, float(samples.pods.mean()), rules)
            workload = replace(workload, floors=todays_limits(workload))
        else:
            workload, held_by_limits = without_lower_limits(workload, limits, use, rules)
    sizing = sizing_of(workload, use, rules)
    held = (*held_back(workload, use, sizing, rules), *held_by_limits)
    choice = joined(choice, opportunity(workload, held))
    if workload.today.sizes[0].container not in workload.holds.raises:
        if wanted and use.current_peak_cores is not None:
            current = msgspec.structs.replace(use, peak_cores=use.current_peak_cores)
            wanted = _wanted_replicas(workload, current, samples, days[0].run)
        sizing = _with_maximum(workload, sizing, wanted, rules)
    return Subject(workload, use, sizing, samples, choice, held)


def _objection(days: Sequence[Day], name: str, container: str, resource: str, limit: int) -> str | None:
    """Say why the evidence does not clear a limit in millicores or bytes, or return None if every day clears it."""
    amount = limit / 1000 if resource == CPU else limit
    return next(filter(None, (why_not_cleared(day.loaded, name, container, resource, amount) for day in days)), None)


def _wanted_replicas(workload: Workload, use: WorkloadUse, samples: Samples, run: Run | None) -> int:
    """Return at least how many replicas it wanted if its autoscaler's maximum was the ceiling, and otherwise 0."""
    today = workload.today
    if workload.scales_on_queue:
        # Its demand is known even at the maximum, and the wait of its messages says whether that is too low.
        is_too_low = samples.replicas.max() >= today.maximum and run is not None and misses_wait(workload, run)
        return today.maximum if is_too_low else 0
    is_full = (samples.replicas >= today.maximum) & (today.maximum > 0)
    if workload.hpa is None:
        return today.maximum if is_full.mean() > OFTEN else 0
    is_full &= samples.cpu_used > samples.cpu_requested * today.target / 100
    at_peak = math.ceil(use.peak_cores / (today.pod_cpu * today.target / 1e5))
    is_short = is_full.mean() > OFTEN or at_peak > math.ceil(_HPA_TOLERANCE * today.maximum)
    return max(at_peak, today.maximum) if is_short else 0


def _with_maximum(workload: Workload, sizing: Sizing, wanted: int, rules: Rules) -> Sizing:
    """Raise a maxReplicas that was the ceiling. A pinned HPA is a decision, and more pods hold no less memory each."""
    today = workload.today
    metrics = entries(at(workload.scaler.value, "spec"), "metrics") if workload.scaler else ()
    on_memory = any(
        at(each, part).get("name") == MEMORY for each in metrics for part in ("resource", "containerResource")
    )
    if not wanted or HPA not in workload.free or today.minimum == today.maximum or on_memory:
        return sizing
    fault = f"its HPA wanted more than its {today.maximum} replicas"
    if not rules.repairs:
        return sizing._replace(unrepaired=(*sizing.unrepaired, f"{fault}. {Term.NO_REPAIRS} leaves that"))
    maximum = math.ceil(_RAISE_MAXIMUM * wanted)
    return sizing._replace(
        repaired=sizing.repaired._replace(maximum=maximum),
        sized=sizing.sized._replace(maximum=maximum),
        faults=(*sizing.faults, f"{fault}. Check that what it depends on can take {maximum}"),
    )
