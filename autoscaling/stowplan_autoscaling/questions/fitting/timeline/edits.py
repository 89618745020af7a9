"""This module turns HPAs and requests that differed from today's during the window into edits for the backtest."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Callable, Iterator, Sequence
from copy import deepcopy
from typing import Any, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.timeline import Edit, Rollout
from stowplan_autoscaling.questions.fitting.history import Floats, History, Series, Signal, held, on_grid
from stowplan_autoscaling.questions.fitting.output import Output, quantity, timestamp
from stowplan_autoscaling.questions.fitting.snapshot import (
    Object,
    Owners,
    amount_of,
    containers_of,
    controller_key,
    dig,
    key_of,
    target_key,
)
from stowplan_autoscaling.questions.fitting.workloads import Workload

_HPA: Final = "HorizontalPodAutoscaler"
_TARGETS: Final = {"averageUtilization": "utilization", "averageValue": "average", "value": "value"}
_SOURCES: Final = ("resource", "containerResource", "pods", "object", "external")
_LONGEST_ROLLOUT: Final = 1800


class _Setting(NamedTuple):
    """A setting is a numeric field, with its value today and at `History.coarse_times`. `put` sets it in a spec."""

    title: str
    today: float
    values: Floats
    put: Callable[[Object, float], None]


def edits(
    objects: Sequence[Object],
    workloads: Sequence[Workload],
    deploys: Sequence[Rollout],
    history: History,
    owners: Owners,
    out: Output,
) -> Iterator[Edit]:
    """Yield the edits, and name each in a warning."""
    requests = owners.grouped(history.of(Signal.REQUESTS))
    times: dict[str, list[float]] = defaultdict(list)
    for deploy in deploys:
        times[deploy.workload].append(deploy.at)
    for each in workloads:
        settings = list(_requests(each.value, requests.get(each.key, ()), history))
        yield from _edits(each.key, each.value, settings, times[str(each.key)], history, out)
    recorded: dict[Key, list[Series]] = defaultdict(list)
    for series in history.of(Signal.HPA_SETTINGS):
        recorded[Key(_HPA, series.label("namespace"), series.label("horizontalpodautoscaler"))].append(series)
    targets = {each.key: each for each in workloads}
    for hpa in (each for each in objects if dig(each, "spec", "maxReplicas")):
        # The HPA of a ScaledObject is KEDA's, which the run creates again.
        is_own = (key := key_of(hpa)) in recorded and getattr(controller_key(hpa), "kind", "") != "ScaledObject"
        if is_own and (target := targets.get(target_key(hpa))):
            yield from _edits(key, hpa, list(_hpa_settings(hpa, recorded[key], target, history)), (), history, out)


def todays_replicas(
    found: list[Edit], objects: Sequence[Object], workloads: Sequence[Workload], history: History
) -> dict[Key, int]:
    """Return the initial replicas under today's CPU target and requests, where the window began with other values.

    The recorded replicas become part of the first edit in `found`, so the backtest still begins with them.
    """
    first = {each.object: each for each in found if not each.at}
    targets, result = {each.key: each for each in workloads}, {}
    for hpa in (each for each in objects if each["kind"] == _HPA):
        target = targets.get(target_key(hpa))
        if target is None or not any(
            first[name].patch["spec"] for name in {str(key_of(hpa)), str(target.key)} & first.keys()
        ):
            continue
        metrics = (dig(each, "resource") for each in dig(hpa, "spec", "metrics") or ())
        percent = next((dig(each, "target", "averageUtilization") for each in metrics if dig(each, "name") == "cpu"), 0)
        request = sum(amount_of(dig(each, "resources", "requests", "cpu")) for each in containers_of(target.value))
        recorded = int(target.running(history, history.times[:1])[0])
        if percent and request and recorded:
            wanted = math.ceil(held(target.cpu, history.times, history.times[:1])[0] / (request * percent / 100))
            result[target.key] = min(max(wanted, hpa["spec"].get("minReplicas") or 1), hpa["spec"]["maxReplicas"])
            if str(target.key) not in first:
                found.append(first.setdefault(str(target.key), Edit(at=0, object=str(target.key), patch={"spec": {}})))
            first[str(target.key)].patch["spec"]["replicas"] = recorded
    return result


def _edits(
    key: Key, value: Object, settings: Sequence[_Setting], deploys: Sequence[float], history: History, out: Output
) -> Iterator[Edit]:
    """Yield an edit for each period of constant settings. An edit seen soon after a rollout takes its time."""
    times = history.coarse_times
    differs = [~np.isclose(each.values, each.today, rtol=1e-3, atol=0) for each in settings]
    settings = [each for each, found in zip(settings, differs, strict=True) if found.any()]
    if not settings:
        return
    table = np.column_stack([each.values for each in settings])
    at = 0.0
    for index in np.flatnonzero(np.r_[True, (table[1:] != table[:-1]).any(axis=1)]).tolist():
        if index:
            seen = float(times[index]) - history.start
            recent = [time for time in deploys if max(at, seen - _LONGEST_ROLLOUT) <= time <= seen]
            at = max(recent, default=seen - history.coarse_step / 2)
        spec = deepcopy(value["spec"])
        for setting, amount in zip(settings, table[index].tolist(), strict=True):
            setting.put(spec, amount)
        yield Edit(at=at, object=str(key), patch={"spec": _difference(value["spec"], spec)})
    is_today = np.isclose(table[-1], [each.today for each in settings], rtol=1e-3, atol=0).all()
    when = f"at {timestamp(history.start + at)}" if is_today else "after the window"
    was = [
        (each, next(old for old in each.values.tolist() if not np.isclose(old, each.today, 1e-3, 0)))
        for each in settings
    ]
    text = ", ".join(f"{each.title} {_shown(each, old)} to {_shown(each, each.today)}" for each, old in was)
    out.warn(
        "history: the backtest uses the settings of the time, and the candidates today's. Edited were {}",
        f"{key} {when} ({text})",
    )


def _shown(setting: _Setting, amount: float) -> str:
    return f"{amount / 2**20:g}Mi" if setting.title.endswith("memory request") else quantity(amount)


def _difference(old: Any, new: Any) -> Any:
    """Return the merge patch from one value to another that has no fewer fields."""
    if not (isinstance(old, dict) and isinstance(new, dict)):
        return new
    return {name: _difference(old.get(name), each) for name, each in new.items() if each != old.get(name)}


def _coarse(found: Sequence[Series], history: History) -> Floats | None:
    values = on_grid(found, history.coarse_times, np.maximum)
    return None if np.isnan(values).all() else held(values, history.coarse_times, history.coarse_times)


def _requests(workload: Object, found: Sequence[Series], history: History) -> Iterator[_Setting]:
    for index, container in enumerate(containers_of(workload)):
        for resource in ("cpu", "memory"):
            today = amount_of(dig(container, "resources", "requests", resource))
            own = [s for s in found if (s.label("container"), s.label("resource")) == (container.get("name"), resource)]
            if today and (values := _coarse(own, history)) is not None:

                def put(spec: Object, amount: float, index: int = index, resource: str = resource) -> None:
                    resources = containers_of({"spec": spec})[index]["resources"]
                    resources["requests"][resource] = quantity(amount)
                    if 0 < amount_of(dig(resources, "limits", resource)) < amount:
                        resources["limits"][resource] = quantity(amount)

                yield _Setting(f"{container.get('name')} {resource} request", today, values, put)


def _hpa_settings(hpa: Object, found: Sequence[Series], target: Workload, history: History) -> Iterator[_Setting]:
    times = history.coarse_times
    replicas = target.running(history, times)
    # Until the HPA was created, the replicas were set by hand.
    recorded_from = min(float(each.times[0]) for each in history.of(Signal.HPA_SETTINGS))
    is_absent = (times >= recorded_from) & (times < min(float(each.times[0]) for each in found)) & (replicas > 0)
    for bound in ("min", "max"):
        name = f"{bound}Replicas"
        today = hpa["spec"].get(name, 1)
        values = _coarse([each for each in found if each.label("bound") == bound], history)

        def put_bound(spec: Object, amount: float, name: str = name) -> None:
            spec[name] = int(amount)
            spec["maxReplicas"] = max(spec["maxReplicas"], spec.get("minReplicas", 1))

        yield _Setting(name, today, np.where(is_absent, replicas, today if values is None else values), put_bound)
    sources = [
        (index, kind, dig(metric, kind, "name") or dig(metric, kind, "metric", "name"))
        for index, metric in enumerate(dig(hpa, "spec", "metrics") or ())
        for kind in _SOURCES
        if metric.get(kind)
    ]
    for index, kind, name in sources:
        for field, label in _TARGETS.items():
            today = amount_of(dig(hpa["spec"]["metrics"][index], kind, "target", field))
            own = [
                each for each in found if (each.label("metric_name"), each.label("metric_target_type")) == (name, label)
            ]
            # The series does not tell two metrics of one name apart.
            is_unique = sum(other == name for _, _, other in sources) == 1
            if today and is_unique and (values := _coarse(own, history)) is not None and values.all():

                def put(spec: Object, amount: float, index: int = index, kind: str = kind, field: str = field) -> None:
                    spec["metrics"][index][kind]["target"][field] = (
                        round(amount) if field == "averageUtilization" else quantity(amount)
                    )

                yield _Setting(f"{name} target", today, values, put)
