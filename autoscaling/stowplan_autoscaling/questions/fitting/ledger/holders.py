"""Read from a history what pods requested, used and held, and on which nodes."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterator, Mapping, Sequence
from functools import cache
from itertools import pairwise
from typing import Final, NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.loading.queries.amounts import COMPUTE, PODS
from stowplan_autoscaling.cosim.results.allocation import COST_POINTS
from stowplan_autoscaling.inputs.gpus import cards_of
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spelled import LABEL_PREFIX
from stowplan_autoscaling.questions.fitting.history import Floats, History, Series, Signal, on_grid
from stowplan_autoscaling.questions.fitting.history import held as last_known
from stowplan_autoscaling.questions.fitting.jobs.pod_runs import RESERVED_FACTS, PodRun
from stowplan_autoscaling.questions.fitting.snapshot import owner_key
from stowplan_autoscaling.questions.fitting.workloads import by_container

UNKNOWN_NODE: Final = ""

Labels = tuple[tuple[str, str], ...]
"""Sorted pairs of a key and a value. Recorded keys are spelled as kube-state-metrics does."""
Samples = Mapping[Key, Mapping[Labels, float]]
"""The number of samples with each set of labels, by object."""


class Holder(NamedTuple):
    """The pods of one controller, or a one-off pod while it had one size. Amounts are cores, bytes, GPUs and pods.

    `requested` and `used` are means over the window. `held` is by node, with a column for each part of the window.
    `labels` has each set of labels that was recorded, with the number of its samples. `reserved_facts` are those
    of RESERVED_FACTS that the amounts include.
    """

    owner: Key
    pod: Key | None
    requested: Floats
    used: Floats
    held: Mapping[str, Floats]
    labels: Mapping[Labels, float] = {}
    ended: float = np.inf
    reserved_facts: frozenset[str] = frozenset()

    def reserve(self, least: Floats, overhead: Floats | float = 0.0) -> Holder:
        """Raise each pod to `least`, and add `overhead`. Both have one column, or one for each part of the window."""
        held = {node: np.maximum(each, least * each[PODS]) + overhead * each[PODS] for node, each in self.held.items()}
        pods = sum((each[PODS] for each in self.held.values()), np.zeros((4, COST_POINTS)))
        weights = pods * self.requested[PODS] / (pods[0].sum() or 1.0)
        requested = np.maximum(self.requested, (least * weights).sum(axis=1)) + (overhead * weights).sum(axis=1)
        return self._replace(requested=requested, held=held)


@cache
def _unit(resource: str) -> Floats:
    return np.array([resource == "cpu", resource == "memory", cards_of(resource), resource == "pods"])


def as_amounts(resources: Mapping[str, float]) -> Floats:
    """Return the cores, bytes, GPUs and pods among some resources."""
    return sum((amount * _unit(resource) for resource, amount in resources.items()), np.zeros(4))


class Window:
    """The window of a history, in equal parts. A sample stands for the time nearest to it, so gaps are bridged."""

    def __init__(self, history: History) -> None:
        self._bounds = np.linspace(history.start, history.end, COST_POINTS + 1)
        self.middles = (self._bounds[:-1] + self._bounds[1:]) / 2
        self.times = history.coarse_times[~np.isnan(on_grid(history.of(Signal.PODS), history.coarse_times))]
        middles = (self.times[1:] + self.times[:-1]) / 2
        edges = np.r_[history.start, middles, history.end][: len(self.times) + 1]
        self.weights = self.parts(edges[:-1, None], edges[1:, None])
        """Multiplied by this, values at `times` become means of the parts."""
        self._fine_times = history.times[~np.isnan(on_grid(history.of(Signal.CPU), history.times))]
        self._nearest = np.searchsorted(middles, self._fine_times)

    def parts(self, first: float | Floats, last: float | Floats) -> Floats:
        """Return the share of each part that lies between two Unix times."""
        low, high = self._bounds[:-1], self._bounds[1:]
        seconds: Floats = np.maximum(np.minimum(last, high) - np.maximum(first, low), 0.0)
        return seconds / (high - low)

    def coarse(self, found: Sequence[Series]) -> Floats:
        """Return the sum of some coarse series at `times`."""
        return np.nan_to_num(on_grid(found, self.times))

    def fine(self, found: Sequence[Series]) -> Floats:
        """Return the sum of some fine series, as its mean around each of `times`."""
        sums = np.bincount(self._nearest, np.nan_to_num(on_grid(found, self._fine_times)), len(self.times))
        means: Floats = sums / np.bincount(self._nearest, minlength=len(self.times)).clip(1)
        return means


def recorded_holders(history: History, window: Window, runs: Sequence[PodRun], labels: Samples) -> Iterator[Holder]:
    """Yield the holders of the one-off pods in `runs`, and one for each controller of other pods."""
    yield from _one_offs(history, window, runs, labels)
    of_one_offs = {run.owner for run in runs}
    for holder in _controllers(history, window):
        if holder.owner not in of_one_offs:
            yield holder._replace(labels=labels.get(holder.owner, {}))


def _one_offs(history: History, window: Window, runs: Sequence[PodRun], labels: Samples) -> Iterator[Holder]:
    found: dict[tuple[Signal, Key], list[Series]] = defaultdict(list)
    for signal in (Signal.ONE_OFF_CPU, Signal.ONE_OFF_MEMORY, Signal.ONE_OFF_SIZES):
        for series in history.of(signal):
            found[signal, Key("Pod", series.label("namespace"), series.label("pod"))].append(series)
    namesakes = Counter(run.pod for run in runs)
    for run in runs:
        if run.began is None:
            continue
        ended = run.ended if run.is_over else np.inf
        sizes = [each for each in found[Signal.ONE_OFF_SIZES, run.pod] if each.label("uid") == run.uid]
        resizes = {time for each in sizes for time in each.times[1:][np.diff(each.values) != 0]}
        own_labels = labels.get(_instance_key(run.pod, run.uid)) or labels.get(run.pod, {})
        init, overhead = (as_amounts(run.reserved.get(fact, {}))[:, None] for fact in RESERVED_FACTS)
        for first, last in pairwise([run.began, *sorted(time for time in resizes if run.began < time < ended), ended]):
            then = {each.label("resource"): last_known(each.values, each.times, np.r_[first])[0] for each in sizes}
            requested = as_amounts(run.requests | then | {"pods": 1.0})
            # Usage is recorded by name, and a sample looks back: the first ones may show the pod or the size before.
            since = first + history.rate_window
            span = (since, last) if sizes or namesakes[run.pod] > 1 else (-np.inf, np.inf)
            cpu = _mean_between(found[Signal.ONE_OFF_CPU, run.pod], *span, default=run.cpu)
            memory = _mean_between(found[Signal.ONE_OFF_MEMORY, run.pod], *span, default=run.memory)
            used = as_amounts({"cpu": cpu, "memory": memory})
            life = window.parts(first, last)
            held = {run.node: np.outer(np.maximum(requested, used), life)}
            holder = Holder(run.owner, run.pod, requested * life.mean(), used * life.mean(), held, own_labels, ended)
            yield holder.reserve(init, overhead)._replace(reserved_facts=frozenset(run.reserved))


def _mean_between(found: Sequence[Series], first: float, last: float, *, default: float) -> float:
    values = np.concatenate([[], *(each.values[(first <= each.times) & (each.times <= last)] for each in found)])
    return float(values.mean()) if len(values) else default


def _instance_key(key: Key, uid: str) -> Key:
    """Return a key that tells a pod from others of the same name."""
    return key._replace(name=f"{key.name}/{uid}") if uid else key


def recorded_labels(history: History) -> Samples:
    """Return the labels of one-off pods, of the pods of each controller, and of namespaces."""
    found: dict[Key, dict[Labels, float]] = defaultdict(lambda: defaultdict(float))
    for series in history.of(Signal.POD_LABELS):
        key = Key("Namespace", "", series.label("namespace"))
        if series.label("pod"):
            key = Key("Pod", series.label("namespace"), series.label("pod"))
        elif series.label("owner_name"):
            key = owner_key(series)
        names = sorted(name for name in series.labels if name.startswith(LABEL_PREFIX))
        labels = tuple((name.removeprefix(LABEL_PREFIX), series.labels[name]) for name in names)
        found[_instance_key(key, series.label("uid"))][labels] += series.values.sum()
    return found


def _controllers(history: History, window: Window) -> Iterator[Holder]:
    memory = Signal.MEAN_MEMORY if history.of(Signal.MEAN_MEMORY) else Signal.MEMORY
    by_owner: dict[Key, dict[Signal, list[Series]]] = defaultdict(lambda: defaultdict(list))
    for signal in (Signal.PODS, Signal.HELD, Signal.REQUESTS, Signal.RESERVED, Signal.CPU, memory):
        for series in history.of(signal):
            by_owner[owner_key(series)][signal].append(series)
    # A value of HELD stands for all samples since the previous one.
    ends = np.unique(np.concatenate([[history.end], *(series.times for series in history.of(Signal.HELD))]))
    of_periods = np.zeros((len(ends), COST_POINTS))
    np.add.at(of_periods, np.searchsorted(ends, window.times), window.weights)
    to_mean = window.weights.mean(axis=1)
    for owner, found in by_owner.items():
        if not (found[Signal.PODS] or found[Signal.HELD]):
            continue
        requested, used, larger = _of_containers(found, memory, window)
        held: dict[str, Floats] = defaultdict(lambda: np.zeros((4, COST_POINTS)))
        for series in found[Signal.HELD]:
            means = series.values @ of_periods[np.searchsorted(ends, series.times)]
            held[series.label("node")] += np.outer(_unit(series.label("resource")), means)
        # An older recording knows neither the nodes nor single pods.
        held = held or {UNKNOWN_NODE: larger @ window.weights}
        yield _add_reserved(Holder(owner, None, requested @ to_mean, used @ to_mean, held), requested, found, window)


def _add_reserved(
    holder: Holder, requested: Floats, found: Mapping[Signal, Sequence[Series]], window: Window
) -> Holder:
    """Add the init containers and the overhead that a controller's pods had. `requested` is by sample."""
    pods = requested[PODS]
    sampled = {fact: np.zeros((4, len(pods))) for fact in RESERVED_FACTS}
    amounts = {fact: np.zeros((4, COST_POINTS)) for fact in RESERVED_FACTS}
    for series in found[Signal.RESERVED]:
        unit = _unit(series.label("resource"))
        values = window.coarse([series])
        sampled[series.label("fact")] += np.outer(unit, values * pods)
        in_parts = last_known(values[pods > 0], window.times[pods > 0], window.middles)
        amounts[series.label("fact")] += np.outer(unit, in_parts)
    mean = (np.maximum(requested, sampled["init"]) + sampled["overhead"]) @ window.weights.mean(axis=1)
    facts = frozenset(series.label("fact") for series in found[Signal.RESERVED])
    return holder.reserve(amounts["init"], amounts["overhead"])._replace(requested=mean, reserved_facts=facts)


def _of_containers(found: Mapping[Signal, Sequence[Series]], memory: Signal, window: Window) -> Floats:
    """Return what a controller's pods requested and used at each sample, and each container's larger amount."""
    pods = window.coarse(found[Signal.PODS])
    requests, cores, sizes = (by_container(found[signal]) for signal in (Signal.REQUESTS, Signal.CPU, memory))
    totals = np.zeros((3, 4, len(pods)))
    for container in sorted({*requests, *cores, *sizes}):
        requested, used = np.zeros((2, 4, len(pods)))
        for series in requests.get(container, ()):
            requested += np.outer(_unit(series.label("resource")), window.coarse([series]) * pods)
        used[COMPUTE] = window.fine(cores.get(container, ())), window.coarse(sizes.get(container, ())) * pods
        totals += requested, used, np.maximum(requested, used)
    totals[:, PODS] = pods
    return totals
