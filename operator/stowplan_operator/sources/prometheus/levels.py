"""Read the levels of two weeks, from which `plan` and `drill` find the usual peak."""

from __future__ import annotations

from collections.abc import Callable, Mapping
from contextlib import suppress
from typing import Final, NamedTuple

from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.fitting.history import History, Series, Signal
from stowplan_autoscaling.questions.fitting.levels.records import DAY, STEP, TWO_WEEKS, WEEK

from .client import Client
from .endpoint import PrometheusError
from .lookback import _LookbackQueries, _queries, _Reader
from .queries import _CONTAINERS, _MEMORY, _ONE_OFF, _OWNED, _OWNER, _union
from .reading import state_window

_COARSE_STEP: Final = 3 * STEP
_REPLICAS: Final = (Signal.DEPLOYMENT_REPLICAS, Signal.STATEFULSET_REPLICAS, Signal.ROLLOUT_REPLICAS)
_OF_NODES: Final = (Signal.NODE_ALLOCATABLE, Signal.NODE_TYPES, Signal.NODE_TRAITS)
_OWNERS: Final = (Signal.REPLICASET_OWNERS, Signal.JOB_OWNERS)
_MINUTE: Final = 60


class _Range(NamedTuple):
    """A query that is evaluated every `step` seconds, over the last `length` seconds."""

    query: str
    step: int
    length: int = TWO_WEEKS
    every: int = 0
    """If this is set, a step has the highest value of the query, which is evaluated so many seconds apart."""

    def over_span(self, span: int) -> str:
        """Return the query for a step of `span` seconds."""
        if not self.every:
            return self.query
        # Prometheus 2 includes the start of a range, which belongs to the step before.
        return f"max_over_time(({self.query})[{span - 1}s:{self.every}s])"


class _LevelQueries(_LookbackQueries):
    """These queries read each sample of usage about once, and only a few samples of what seldom changes."""

    def of_usage(self, window: int, glance: int) -> dict[Signal, _Range]:
        """Return the queries for CPU and memory. A rate spans `window` seconds, and `glance` seconds hold a scrape."""
        cores = self._owned(self._pod_cores(window), window)
        memory = self._owned(self._containers("max_over_time", _MEMORY, _COARSE_STEP), _COARSE_STEP, _OWNED)
        summaries = self.summaries(glance)
        return {
            Signal.CPU: _Range(f"sum by ({_OWNER}) ({cores})", STEP),
            Signal.LARGEST_MEMORY: _Range(f"max by ({_OWNER}, container) ({memory})", _COARSE_STEP),
            **{signal: _highest(summaries[signal], DAY, _COARSE_STEP) for signal in _OWNERS},
            Signal.REVISIONS: _Range(f"{self._revisions(STEP)} or {self._replaced_pods()}", STEP),
            Signal.ONE_OFF_REQUESTS: _Range(self._one_off_requests(), STEP),
        }

    def _replaced_pods(self) -> str:
        """Return the query for the StatefulSets of which a pod was created again, under its old name."""
        created = self.series("kube_pod_created", f'{"exported_pod" if self._is_exported else "pod"}=~".+-[0-9]+"')
        now, before = (f"max by (namespace, pod) ({created}{shift})" for shift in ("", f" offset {STEP}s"))
        named = f'label_replace({now} > {before}, "statefulset", "$1", "pod", "(.+)-[0-9]+")'
        return f"count by (namespace, statefulset) ({named})"

    def _one_off_requests(self) -> str:
        """Return the query for what the running pods of Jobs and the like request, and for their number."""
        owned, used = self.series("kube_pod_owner", _ONE_OFF), self.series(_MEMORY, *_CONTAINERS)
        running = f"max by (namespace, pod) ({owned}) and on (namespace, pod) {used}"
        requests = self.series("kube_pod_container_resource_requests", 'resource=~"cpu|memory|.+_gpu"')
        of_running = f"max by (namespace, pod, container, resource) ({requests}) and on (namespace, pod) ({running})"
        pods = _union("resource", {"pods": f"count by (namespace) ({running})"})
        return f"sum by (namespace, resource) ({of_running}) or {pods}"

    def of_replicas(self, glance: int) -> dict[Signal, _Range]:
        """Return the queries for replicas. An HPA keeps a count for five minutes by default, so none is missed."""
        fine = self.fine(glance)
        return {signal: _highest(fine[signal], _COARSE_STEP, STEP) for signal in _REPLICAS}

    def of_nodes(self, glance: int) -> dict[Signal, _Range]:
        """Return the queries that price the nodes of the last week."""
        summaries = self.summaries(glance)
        traits = {signal: _highest(summaries[signal], DAY, _COARSE_STEP, WEEK) for signal in _OF_NODES}
        return {Signal.NODES: _Range(self.fine(glance)[Signal.NODES], _COARSE_STEP, WEEK), **traits}


def _highest(query: str, step: int, every: int, length: int = TWO_WEEKS) -> _Range:
    """Return the highest value in each step, of a query that is evaluated `every` few seconds."""
    return _Range(query, step, length, every)


def read_weeks(
    client: Client, window: History, labels: Mapping[str, str], report: Callable[[str, int, int], None],
    *, with_load: bool = True,
) -> History:  # fmt: skip
    """Return the series of the two weeks that end with a window. Raises PrometheusError, also for partial data.

    Usage is read for the window's namespaces. The replicas of all others tell how much room they take.
    Without `with_load`, only the nodes are read. They only price the week, so they are left out if a query fails.
    """
    end, scrape = window.end, window.scrape_interval
    rate_window = max(STEP + scrape, 3 * scrape)
    glance = max(max(scrape, _MINUTE) + _MINUTE // 4, state_window(client, window.start, end, labels))
    has_owners = _queries(client, labels, window.start, end).has_owners
    whole = _LevelQueries(labels, has_owners=has_owners)
    # With an end between two steps, each series would come in two parts.
    reader = _Reader(client, whole, end // _COARSE_STEP * _COARSE_STEP)
    signals: dict[Signal, list[Series]] = {}

    def read(title: str, ranges: Mapping[Signal, _Range]) -> dict[Signal, list[Series]]:
        found = {}
        for done, (signal, asked) in enumerate(ranges.items()):
            report(title, done, len(ranges))
            if asked.step == DAY:
                found[signal] = reader.daily(asked.over_span, asked.length)
            else:
                found[signal] = reader.over(asked.over_span(asked.step), end - asked.length + 1, asked.step)
            if warned := client.partial:
                raise PrometheusError(f"{client.name} warned that the data may be partial: {some_of(warned)}")
        return found

    if with_load:
        narrow = _LevelQueries(
            labels, has_owners=has_owners, namespaces=window.namespaces, is_exported=reader.is_exported
        )
        signals |= read("reading two weeks of usage", narrow.of_usage(rate_window, glance) | whole.of_replicas(glance))
    with suppress(PrometheusError):
        signals |= read("reading the nodes of the last week", whole.of_nodes(glance))
    return History(
        start=end - TWO_WEEKS, end=end, step=STEP, coarse_step=_COARSE_STEP, rate_window=rate_window,
        scrape_interval=scrape, signals=signals,
    )  # fmt: skip
