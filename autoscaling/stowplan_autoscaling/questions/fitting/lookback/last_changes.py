"""Find when requests, limits and HPA settings last changed, from the history and the snapshot's ReplicaSets."""

from __future__ import annotations

import math
from collections import defaultdict
from collections.abc import Iterator, Sequence
from typing import Final, NamedTuple

import numpy as np

from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal
from stowplan_autoscaling.questions.fitting.snapshot import (
    Object,
    Owners,
    amount_of,
    containers_of,
    dig,
    key_of,
    seconds_of,
    target_key,
)

from .records import DAY, WEEK, LastChange

_HPA: Final = "HorizontalPodAutoscaler"
_SAME: Final = 1e-3
_SLACK_STEPS: Final = 2
"""Two series that began together may get their first values this many coarse steps apart."""


class Change(NamedTuple):
    """The Unix time at which a setting got today's value, and the value that it had before."""

    at: float
    earlier: float


def last_change(found: Sequence[Series], today: float) -> Change | None:
    """Return the latest change of one setting, or None if the series show none.

    Without a value for `today`, the last recorded one stands in. An earlier value counts only while today's is not
    recorded beside it, because a failed pod keeps its old requests for as long as it exists.
    """
    if not found:
        return None
    times = np.concatenate([series.times for series in found])
    values = np.concatenate([series.values for series in found])
    is_today = np.isclose(values, today or values[times.argmax()], rtol=_SAME, atol=0)
    is_earlier = ~np.isin(times, times[is_today])
    if not is_earlier.any():
        return None
    last_seen = times[is_earlier].max()
    since = times[is_today & (times > last_seen)]
    return Change(float(since.min() if len(since) else last_seen), float(values[times == last_seen].max()))


class LastChanges:
    """The changes of a cluster's workloads, up to the end of a history."""

    def __init__(self, objects: Sequence[Object], history: History, limits: Sequence[Series], owners: Owners) -> None:
        """`history` has the requests and the HPA settings, and `limits` the limits by owner and container."""
        self._history = history
        self._slack = _SLACK_STEPS * history.coarse_step
        self._recorded = {"requests": owners.grouped(history.of(Signal.REQUESTS)), "limits": owners.grouped(limits)}
        self._recorded_from = _first_time(history.of(Signal.REQUESTS))
        self._replica_sets: dict[Key, list[Object]] = defaultdict(list)
        self._hpas: dict[Key, Object] = {}
        for value in objects:
            if value["kind"] == "ReplicaSet":
                self._replica_sets[owners.top(key_of(value))].append(value)
            elif value["kind"] == _HPA:
                self._hpas[target_key(value)] = value
        self._hpa_settings: dict[Key, list[Series]] = defaultdict(list)
        for series in history.of(Signal.HPA_SETTINGS):
            key = Key(_HPA, series.label("namespace"), series.label("horizontalpodautoscaler"))
            self._hpa_settings[key].append(series)

    def of_resource(self, workload: Key, container: Object, resource: str, runs_from: float) -> LastChange | None:
        """Return the latest change of a container's request or limit. Its usage begins at the time `runs_from`."""
        request, limit = (self._change(workload, container, part, resource, runs_from) for part in self._recorded)
        if request is None and limit is None:
            return None
        latest = max(change.at for change in (request, limit) if change)
        return LastChange(
            seconds_ago=max(self._history.end - latest, 0.0),
            request=request.earlier if request else 0.0,
            limit=limit.earlier if limit else 0.0,
        )

    def of_hpa(self, workload: Key) -> LastChange | None:
        """Return the latest change of a target or of the minimum of a workload's HPA."""
        if (hpa := self._hpas.get(workload)) is None:
            return None
        found = self._hpa_settings[key_of(hpa)]
        changes = [last_change([series], _today(hpa, series)) for series in found if series.label("bound") != "max"]
        times = [change.at for change in changes if change]
        return LastChange(seconds_ago=max(self._history.end - max(times), 0.0)) if times else None

    def are_known(self, workload: Key, created: float) -> bool:
        """Return whether a change in the last week would show. The workload exists since the time `created`."""
        needed_from = max(self._history.end - WEEK, created + self._slack)
        hpa = self._hpas.get(workload)
        if hpa is not None and _first_time(self._hpa_settings[key_of(hpa)]) > needed_from:
            return False
        templates_from = min(map(created_at, self._replica_sets[workload]), default=math.inf)
        return min(_first_time(self._recorded["requests"].get(workload, ())), templates_from) <= needed_from

    def _change(self, workload: Key, container: Object, part: str, resource: str, runs_from: float) -> Change | None:
        today, wanted = _amount(container, part, resource), (container.get("name"), resource)
        found = [
            series
            for series in self._recorded[part].get(workload, ())
            if (series.label("container"), series.label("resource")) == wanted
        ]
        # A series that begins later than the usage was not set before. Samples miss many pods of a CronJob, though.
        unset_until = _first_time(found) - self._slack
        if found and workload.kind != "CronJob" and unset_until > max(runs_from, self._recorded_from):
            found.append(_point(unset_until, 0.0))
        if today:
            found += self._in_replica_sets(workload, container, part, resource)
        change = last_change(found, today)
        oldest = min(self._history.start, self._history.end - 7 * DAY)
        return change if change and change.at >= oldest else None

    def _in_replica_sets(self, workload: Key, container: Object, part: str, resource: str) -> Iterator[Series]:
        """Yield the amount that each revision of a Deployment began with."""
        for replica_set in self._replica_sets[workload]:
            for other in containers_of(replica_set):
                if other.get("name") == container.get("name") and (created := created_at(replica_set)):
                    yield _point(created, _amount(other, part, resource))


def created_at(value: Object) -> float:
    """Return the Unix time at which an object was created, or 0 if it does not say."""
    return seconds_of(dig(value, "metadata", "creationTimestamp")) or 0.0


def _amount(container: Object, part: str, resource: str) -> float:
    """Return a request or a limit. The API server fills in a missing request from the limit."""
    resources = container.get("resources")
    return amount_of(dig(resources, part, resource) or dig(resources, "limits", resource))


def _today(hpa: Object, series: Series) -> float:
    """Return the HPA's value of the setting in a series, or 0 for a target that is not a utilization."""
    if series.label("bound") == "min":
        return float(dig(hpa, "spec", "minReplicas") or 1)
    if series.label("metric_target_type") == "utilization":
        for metric in dig(hpa, "spec", "metrics") or ():
            if dig(metric, "resource", "name") == series.label("metric_name"):
                return amount_of(dig(metric, "resource", "target", "averageUtilization"))
    return 0.0


def _point(time: float, value: float) -> Series:
    return Series({}, np.array([time]), np.array([value]))


def _first_time(found: Sequence[Series]) -> float:
    return min((float(series.times[0]) for series in found), default=math.inf)
