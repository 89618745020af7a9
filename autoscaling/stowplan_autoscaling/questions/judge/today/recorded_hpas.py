"""Find the HPAs that the recording shows flapping, held by a bound, a policy or memory, or misled by a release."""

from __future__ import annotations

import math
from collections.abc import Iterator
from itertools import pairwise
from typing import Final, NamedTuple

import numpy as np

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, target_of
from stowplan_autoscaling.cosim.loading.queries.amounts import CPU, MEMORY
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import autoscaler_of
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.hpa_history import (
    REVERSAL_WITHIN,
    SECONDS_AT_MAX,
    Spans,
    calming_window,
    is_flapping,
    is_minimum_idle,
    is_slow_scale_up,
    is_target_low,
    policies_in_words,
)
from stowplan_autoscaling.cosim.results.ledger import read_ledger
from stowplan_autoscaling.cosim.results.report import Finding, FindingCost
from stowplan_autoscaling.demand.hpa.defaults import DEFAULT_SCALE_UP, default_hpa
from stowplan_autoscaling.demand.hpa.objects import DISABLED_POLICY, HPAScalingRules
from stowplan_autoscaling.inputs.scaler_metrics import SCALER_KINDS
from stowplan_autoscaling.inputs.spec.timeline import Rollout
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.runs.measures.run_tables import Floats, Held

from .recorded_usage import RecordedUsage, UsageSeries
from .share_metrics import share_findings

_TOLERANCE: Final = 1.1
_LEAST_IDLE: Final = 4
"""Memory holds idle replicas if there are this many times as many as the CPU asks for."""
_RELEASE_LAG: Final = 180.0
"""Recorded CPU is a mean over some minutes, so it moves within this many seconds of a release."""
_WARM_UP: Final = 900.0
_STEADY: Final = 600.0
"""The load is read for this many seconds before a release, and after its pods have had `_WARM_UP` seconds."""
_JUMP: Final = 1.5
_STEP_LAG: Final = 30.0
"""An HPA's next step is recorded up to this many seconds after its policy allowed it."""


class _Step(NamedTuple):
    """A change of the recorded replicas."""

    seconds: float
    before: int
    after: int

    @property
    def is_up(self) -> bool:
        """Return whether it is a scale-up."""
        return self.after > self.before


def recorded_hpa_findings(loaded: LoadedSimulation) -> Iterator[Finding]:
    """Yield a finding for each such HPA."""
    hpas = loaded.of("HorizontalPodAutoscaler")
    if not loaded.of(*SCALER_KINDS):
        return
    cluster = RecordedCluster(Placement(loaded))
    usage, period = RecordedUsage(cluster), loaded.spec.sampling.period / SECOND
    yield from share_findings(loaded, cluster, usage)
    # What an HPA did before its last edit says nothing about today's settings.
    edited = {manifest.described: seconds for seconds, manifest in loaded.timeline.edits}
    for hpa in hpas:
        if requested := cluster.requested.get(target_of(hpa)):
            series = usage.of(target_of(hpa))
            yield from _held_by_memory(hpa, series, requested.pod, cluster)
            if loaded.recording is not None:
                yield from _at_bounds(hpa, series, float(requested.pod[CPU]), period)
                yield from _held_by_policy(hpa, series, float(requested.pod[CPU]), usage.seconds)
                yield from _flapping(hpa, requested.pods, edited.get(hpa.described, 0.0), loaded)
                yield from _inflated(hpa, series, usage.seconds, loaded)


def _utilization_target(hpa: Manifest, resource: str) -> int | None:
    sources = (metric.resource for metric in default_hpa(autoscaler_of(hpa)).spec.metrics if metric.resource)
    return next((source.target.average_utilization for source in sources if source.name == resource), None)


def _held_by_memory(hpa: Manifest, series: UsageSeries, pod: Floats, cluster: RecordedCluster) -> Iterator[Finding]:
    """Yield a finding if pods with next to no load stay, because their idle size is at the HPA's memory target."""
    spec = default_hpa(autoscaler_of(hpa)).spec
    on_cpu, on_memory = _utilization_target(hpa, "cpu"), _utilization_target(hpa, "memory")
    replicas = int(series.pods.min())
    if not (on_cpu and on_memory and pod[CPU] and pod[MEMORY] and series.cpu.any()) or len(spec.metrics) != 2:
        return
    wanted = max(math.ceil(series.cpu.max() / (pod[CPU] * on_cpu / 100)), spec.min_replicas or 1)
    if not _LEAST_IDLE * wanted <= replicas < spec.max_replicas:
        return
    used = float((100 * series.memory / (series.pods * pod[MEMORY])).min())
    if used >= on_memory:
        ledger = read_ledger(cluster.placement.loaded.source)
        monthly = ledger.pod_price(target_of(hpa)) * (replicas - wanted) if ledger else 0.0
        yield finding(
            "hpa-held-by-memory", (hpa.described, target_of(hpa)),
            FindingCost(monthly=monthly, currency=cluster.placement.loaded.prices.currency), metric="memory",
            replicas=replicas, wanted=wanted, value=round(used), target=on_memory,
        )  # fmt: skip


def _inflated(hpa: Manifest, series: UsageSeries, seconds: Floats, loaded: LoadedSimulation) -> Iterator[Finding]:
    """Yield a finding if a release made the CPU and the replicas jump, and both then fell back to where they were."""
    releases = (change for change in loaded.timeline.changes if isinstance(change, Rollout))
    moments = [release.at for release in releases if release.workload == target_of(hpa)]
    for began in moments if _utilization_target(hpa, "cpu") else ():
        before = (seconds >= began - _STEADY - _RELEASE_LAG) & (seconds < began - _RELEASE_LAG)
        during = (seconds >= began) & (seconds < began + _WARM_UP)
        after = (seconds >= began + _WARM_UP) & (seconds < began + _WARM_UP + _STEADY)
        if not (before.any() and after.any()):
            continue
        usual, most = int(series.pods[before].max()), int(series.pods[during].max())
        load = float(series.cpu[before].mean())
        burning = seconds[during & (series.cpu > _JUMP * load)]
        is_sudden = len(burning) > 0 and burning[0] <= began + _RELEASE_LAG
        is_over = series.cpu[after].mean() <= _TOLERANCE**2 * load and series.pods[after].min() <= usual + 1
        if is_sudden and is_over and most >= max(usual + 2, 1.3 * usual):
            yield finding(
                "hpa-inflated", (hpa.described, target_of(hpa)), FindingCost(), cause="release", replicas=most,
                wanted=usual, first=float(began), seconds=60 * math.ceil((burning[-1] - began) / 60),
                is_peak=int(series.cpu[during].max() == series.cpu.max()),
            )  # fmt: skip
            return


def _flapping(hpa: Manifest, replicas: Held, since: float, loaded: LoadedSimulation) -> Iterator[Finding]:
    """Yield a finding if the replicas of an HPA kept turning around after the second `since`."""
    steps = [
        _Step(float(seconds), int(before), int(after))
        for seconds, (before, after) in zip(replicas.times[1:], pairwise(replicas.values), strict=True)
        if before != after and seconds >= since
    ]
    reversals = [
        step
        for earlier, step in pairwise(steps)
        if earlier.is_up != step.is_up and step.seconds - earlier.seconds <= REVERSAL_WITHIN
    ]
    swing = sum(abs(step.after - step.before) / max(step.after, step.before) for step in reversals)
    if not is_flapping(len(reversals), swing, loaded.spec.duration / SECOND - since):
        return
    window = at(hpa.value, "spec", "behavior", "scaleDown").get("stabilizationWindowSeconds")
    if window is None:
        window = loaded.spec.controllers.hpa.downscale_stabilization / SECOND
    counts = [step.after for step in steps]
    yield finding(
        "hpa-flapping", (hpa.described, target_of(hpa)), cause="recorded", reversals=len(reversals), low=min(counts),
        high=max(counts), window=window, seconds=calming_window([step.seconds for step in steps if step.is_up], window),
    )  # fmt: skip


def _held_by_policy(hpa: Manifest, series: UsageSeries, request: float, seconds: Floats) -> Iterator[Finding]:
    """Yield a finding if the replicas rose as fast as an HPA's own policy allows, while the CPU asked for more."""
    spec, target = default_hpa(autoscaler_of(hpa)).spec, _utilization_target(hpa, "cpu")
    rules = spec.behavior.scale_up if spec.behavior else None
    if not (target and request and rules and rules.policies):
        return
    if rules.policies == DEFAULT_SCALE_UP.policies or rules.select_policy == DISABLED_POLICY:
        return
    needed = series.cpu / (request * target / 100)
    missing = np.minimum(np.ceil(needed), spec.max_replicas) - series.pods
    wants_more = (missing > 0) & (needed > _TOLERANCE * series.pods)
    is_limited = wants_more & (series.pods >= _allowed_replicas(rules, series.pods, seconds))
    limited = Spans()
    for moment, holds in zip(seconds.tolist(), is_limited.tolist(), strict=True):
        limited.take(moment, holds=holds)
    worst = int(np.argmax(missing * is_limited))
    if is_slow_scale_up(limited, int(missing[worst])):
        replicas = int(series.pods[worst])
        begin, end = limited.times[-1]
        present = {"lasted": end - begin} if limited.is_open and end > begin else {}
        yield finding(
            "hpa-held-back", (hpa.described, target_of(hpa)), FindingCost(), cause="up-policy", metric="cpu",
            value=round(target * needed[worst] / replicas), target=target, metric_unit="%", replicas=replicas,
            wanted=math.ceil(needed[worst]), policies=policies_in_words(rules), seconds=limited.seconds, **present,
        )  # fmt: skip


def _allowed_replicas(rules: HPAScalingRules, pods: Floats, seconds: Floats) -> Floats:
    """Return the most replicas that the scale-up policies allowed at each sample."""
    limits = []
    for policy in rules.policies or ():
        before = pods[np.searchsorted(seconds, seconds - policy.period_seconds - _STEP_LAG)]
        step = np.ceil(before * policy.value / 100) if policy.type == "Percent" else policy.value
        limits.append(before + step)
    allowed: Floats = np.min(limits, axis=0) if rules.select_policy == "Min" else np.max(limits, axis=0)
    return allowed


def _at_bounds(hpa: Manifest, series: UsageSeries, request: float, period: float) -> Iterator[Finding]:
    """Yield the findings of one HPA, whose pods request so many cores and are sampled every `period` seconds."""
    spec, objects = default_hpa(autoscaler_of(hpa)).spec, (hpa.described, target_of(hpa))
    target = _utilization_target(hpa, "cpu")
    if not target or not request or not series.cpu.any():
        return
    needed = series.cpu / (request * target / 100)
    least, most, peak = spec.min_replicas or 1, spec.max_replicas, float(needed.max())
    if period * int(((series.pods == most) & (needed > _TOLERANCE * most)).sum()) >= SECONDS_AT_MAX:
        # The title states the whole time at the maximum, and not only that in which the load asked for more.
        seconds = period * int((series.pods[:-1] >= most).sum())
        cause = "low-target" if is_target_low(target, target * peak / most) else "load"
        yield finding(
            "hpa-at-max", objects, cause=cause, metric="cpu", value=round(target * peak / most), target=target,
            unit="%", metric_unit="%", replicas=most, useful=most, seconds=seconds, wanted=math.ceil(peak),
            lasted=seconds,
        )  # fmt: skip
    # Another metric may need the replicas that the CPU does not.
    if len(spec.metrics) == 1 and is_minimum_idle(least, math.ceil(peak), period * (series.pods == least).sum()):
        yield finding("hpa-at-min", objects, replicas=least, metric="cpu", wanted=math.ceil(peak))
