"""Findings about nodes that pods wait for in vain.

The provider had no capacity; the instances of a pool never registered; no pool can run some pods; others stay Pending.
"""

from __future__ import annotations

from bisect import bisect_right
from collections.abc import Callable, Collection, Iterable, Mapping, Sequence
from math import inf
from typing import Final, NamedTuple

from .findings import finding
from .records import ClusterSample, NodeRecord, PodRecord, SupplyRecord
from .report import Finding, FindingCost

WORTH_TELLING: Final = 60.0
"""Pods that no pool can take are a finding once one of them has waited for so many seconds."""
STUCK: Final = 600.0
"""A pod is stuck that has no node at the end of a run, so many seconds or more after it was made."""
_MOST_POOLS: Final = 3


def is_stuck(created: float, scheduled: float | None, ended: float | None, until: float = inf) -> bool:
    """Whether a pod with these times is stuck in a run that ends at `until`; without that, whether it can be."""
    return scheduled is None and ended is None and until - created >= STUCK


class _Misfit(NamedTuple):
    """A pod that no pool can take, and when it was made."""

    workload: str
    reasons: str
    created: float


class _Waits(NamedTuple):
    """How many such pods, the longest of their waits, and the sum."""

    pods: int = 0
    longest: float = 0.0
    total: float = 0.0

    def and_one(self, seconds: float) -> _Waits:
        return _Waits(self.pods + 1, max(self.longest, seconds), self.total + seconds)


class SupplyFindings:
    """Those of one run. `sold_out`: times (begin, end), in seconds, in which nothing of any pool can be had.

    `registration_limit`: after so many seconds a machine is given up that has not become a node.
    """

    def __init__(self, sold_out: Sequence[tuple[float, float]], registration_limit: float) -> None:
        self.sold_out = sold_out
        self._registration_limit = registration_limit
        self._times: list[float] = []
        self._pending: list[int] = []
        """Pods without a node from each of the times on."""
        self._refused: list[float] = []
        """When a machine could not be had."""
        self._registered: set[str] = set()
        """Pools of which a machine that was asked for has become a node."""
        self._silent: dict[str, list[float]] = {}
        """By pool: when machines were launched that were given up because they never registered."""
        self._misfits: dict[str, _Misfit] = {}
        """By key of the pod."""
        self._waited: dict[tuple[str, str], _Waits] = {}
        """By workload and reasons: such pods that have a node after all, or are gone."""
        self._left: list[PodRecord] = []
        """Other pods that have no node at the end."""

    # ---- rows --------------------------------------------------------------------------------

    def take_cluster(self, row: ClusterSample) -> None:
        """A sample."""
        if not self._pending or self._pending[-1] != row.pending:
            self._times.append(row.seconds)
            self._pending.append(row.pending)

    def take_supply(self, row: SupplyRecord) -> None:
        """What stopped a loop."""
        if row.is_stopped and row.reason == "OutOfStock":
            self._refused.append(row.seconds)

    def take_node(self, row: NodeRecord) -> None:
        """A machine that is gone, or one that is there at the end; only those that were asked for say something."""
        if row.began == "Initial":
            return
        if row.registered is not None:
            self._registered.add(row.pool)
        elif row.launched is not None and row.end == "Failed":
            self._silent.setdefault(row.pool, []).append(row.launched)

    def cannot_take(self, pod: str, workload: str, created: float, reasons: Mapping[str, str]) -> None:
        """No pool can ever take that pod; `reasons` by pool."""
        texts = [f"{pool}: {reason}" for pool, reason in list(reasons.items())[:_MOST_POOLS]]
        more = len(reasons) - len(texts)
        whole = "; ".join(texts) + f"; and {more} other pool{'s' * (more > 1)}" * bool(more)
        self._misfits[pod] = _Misfit(workload or f"Pod {pod}", whole, created)

    def take_pod(self, row: PodRecord) -> None:
        """A pod that is gone, or is there at the end; the same key may come again."""
        misfit = self._misfits.pop(row.pod, None)
        if misfit is None:
            if is_stuck(row.created, row.scheduled, row.ended) and row.has_waited():
                self._left.append(row)
            return
        end = row.scheduled if row.scheduled is not None else row.ended
        if end is None:
            self._misfits[row.pod] = misfit
        elif end > 0:
            # A pod that a change replaced while the cluster settled says nothing about the pods that it created.
            key = (misfit.workload, misfit.reasons)
            self._waited[key] = self._waited.get(key, _Waits()).and_one(end - misfit.created)

    # ---- findings ----------------------------------------------------------------------------

    def findings(
        self, until: float, why_pending: Callable[[str], str] = lambda _: "", stalled: Collection[str] = ()
    ) -> tuple[Finding, ...]:
        """All of them, as of that moment. `why_pending(pod)`: what the scheduler said last.

        The workloads in `stalled` have a rollout that is past its deadline, and no outage.
        """
        stuck = self._stuck(until, why_pending, stalled)
        return (*self._stock_outs(until), *self._unregistered(until), *self._unfit(until), *stuck)

    def _stock_outs(self, until: float) -> Iterable[Finding]:
        times = [(begin, min(end, until)) for begin, end in self.sold_out if begin < until]
        times = [each for each in times if self._most_pending(*each) and self._was_refused(*each)]
        if times:
            yield finding(
                "no-capacity",
                (),
                FindingCost(waiting_seconds=sum(pods * span for each in times for pods, span in self._spans(*each))),
                seconds=sum(end - begin for begin, end in times),
                first=times[0][0],
                pods=max(self._most_pending(*each) for each in times),
                waited=sum(span for each in times for _, span in self._spans(*each)),
            )

    def _unregistered(self, until: float) -> Iterable[Finding]:
        for pool in sorted(self._silent.keys() - self._registered):
            begin = min(self._silent[pool])
            yield finding(
                "nodes-never-register",
                [f"NodePool {pool}"],
                FindingCost(waiting_seconds=sum(pods * span for pods, span in self._spans(begin, until))),
                instances=len(self._silent[pool]),
                limit=self._registration_limit,
                seconds=until - begin,
                pods=self._most_pending(begin, until),
            )

    def _unfit(self, until: float) -> Iterable[Finding]:
        waits = dict(self._waited)
        for misfit in self._misfits.values():
            key = (misfit.workload, misfit.reasons)
            waits[key] = waits.get(key, _Waits()).and_one(until - misfit.created)
        for (workload, reasons), found in sorted(waits.items()):
            if found.longest >= WORTH_TELLING:
                objects, cost = [workload], FindingCost(waiting_seconds=found.total)
                yield finding("no-pool-fits", objects, cost, reasons=reasons, pods=found.pods, longest=found.longest)

    def _stuck(self, until: float, why_pending: Callable[[str], str], stalled: Collection[str]) -> Iterable[Finding]:
        stuck: dict[str, list[PodRecord]] = {}
        for row in self._left:
            if is_stuck(row.created, row.scheduled, row.ended, until):
                stuck.setdefault(row.workload or f"Pod {row.pod}", []).append(row)
        for name, rows in stuck.items():
            waits = [until - row.created for row in rows]
            cost, detail = FindingCost(waiting_seconds=sum(waits)), why_pending(rows[0].pod)
            rollout = {"rollout": "stuck"} if name in stalled else {}
            yield finding("pods-pending", [name], cost, pods=len(rows), longest=max(waits), detail=detail, **rollout)

    # ---- pods that wait ----------------------------------------------------------------------

    def _most_pending(self, begin: float, end: float) -> int:
        """The most pods without a node at any sample of a time, and at the last one before it."""
        first = max(bisect_right(self._times, begin) - 1, 0)
        last = bisect_right(self._times, end)
        return max(self._pending[first:last], default=0)

    def _spans(self, begin: float, end: float) -> list[tuple[int, float]]:
        """The parts of a time in which pods had no node: how many pods, and for how many seconds."""
        edges = zip(self._times, [*self._times[1:], end], self._pending, strict=False)
        return [(pods, max(min(after, end) - max(at, begin), 0.0)) for at, after, pods in edges if pods]

    def _was_refused(self, begin: float, end: float) -> bool:
        return any(begin <= seconds <= end for seconds in self._refused)
