"""The scheduling cycle of a pod that extenders are interested in.

It is a generator: it yields the calls to make and is sent their outcomes, in the same order. The snapshot must not
change in between. Follows findNodesThatFitPod, findNodesThatPassExtenders and prioritizeNodes in
pkg/scheduler/schedule_one.go of Kubernetes v1.37.2.
"""

from __future__ import annotations

from collections.abc import Callable, Generator, Mapping, Sequence
from typing import TYPE_CHECKING, Final, TypeVar

import numpy as np

from stowplan_scheduler.cache.node_info import NodeInfo
from stowplan_scheduler.cache.node_view import BareView, NodeView
from stowplan_scheduler.config.gotext import quote
from stowplan_scheduler.effects import Outcome
from stowplan_scheduler.framework.cycle_state import CycleState
from stowplan_scheduler.framework.diagnosis import NO_NODES, Diagnosis, SchedulingError, Verdicts
from stowplan_scheduler.framework.runtime import Decision, FitFailure, NoNodesError, Profile
from stowplan_scheduler.framework.scoring import score_table
from stowplan_scheduler.framework.search import Found, Search, as_array
from stowplan_scheduler.framework.selection import HeapOrder, Rng, TieBreak, choose
from stowplan_scheduler.framework.status import Code, Status, unresolvable
from stowplan_scheduler.plugins.image_locality import ImageLocality

from .calls import EXTENDER, ExtenderCall, Verb
from .replies import ExtenderError, read_filter, read_priorities

if TYPE_CHECKING:
    from stowplan_scheduler.config import Extender
    from stowplan_scheduler.framework.interface import Scores
    from stowplan_scheduler.framework.pod_info import PodInfo
    from stowplan_scheduler.scheduler import Scheduler

T = TypeVar("T")

Steps = Generator[Sequence[ExtenderCall], Sequence[Outcome], T]
"""Work that stops for extender calls, and ends with a T."""

Ignored = Callable[[ExtenderCall, str], None]
"""Told of a failed call that the cycle goes on without, and why it failed."""

_SCORE_SCALE: Final = 10
"""Extenders score from 0 to 10, plugins from 0 to 100."""

_HEAP_ORDER: Final = HeapOrder()


class ExtendedDiagnosis(Diagnosis):
    """`unknown`: the reasons that extenders gave for nodes that do not exist. Upstream's message counts them too."""

    unknown: tuple[str, ...] = ()

    def reason_counts(self) -> Mapping[str, int]:
        """As `Diagnosis.reason_counts`."""
        counts = dict(super().reason_counts())
        for reason in self.unknown:
            counts[reason] = counts.get(reason, 0) + 1
        return counts

    @property
    def _missing(self) -> int:
        return super()._missing - len(self.unknown)

    def message(self) -> str:
        """As `Diagnosis.message`."""
        return self.counted_message() if self.unknown else super().message()


def body_of(outcome: Outcome) -> bytes:
    """The reply of a call. Raises ExtenderError if the call failed."""
    if not outcome.is_done:
        raise ExtenderError(outcome.message)
    return outcome.body


class ExtendedCycle:
    """One pod's cycle. `start` is the search's start index: the next one, once `decide` has ended or raised."""

    def __init__(
        self,
        scheduler: Scheduler,
        profile: Profile,
        pod: PodInfo,
        extenders: Sequence[Extender],
        *,
        start: int,
        ignored: Ignored,
    ) -> None:
        """`extenders`: those that are interested in the pod, in calling order."""
        self.start = start
        self._s = scheduler
        self._profile = profile
        self._pod = pod
        self._extenders = extenders
        self._ignored = ignored
        self._table = scheduler.cluster.table
        self._refused: dict[str, Status] = {}
        """What extenders said against nodes, by name."""
        self._is_bare = False
        """Whether the feasible nodes came back as objects: upstream then scores them without their pods."""

    def decide(self) -> Steps[Decision | FitFailure]:
        """As `Profile.schedule`, with the extenders. Raises SchedulingError."""
        profile, table, state = self._profile, self._table, CycleState()
        if not table.size:
            raise NoNodesError(NO_NODES)
        profile.resume()
        search, outcome = profile.search(self._pod, state, self._s.cluster, self._s.queue)
        if not outcome.status.is_success:
            return FitFailure(profile.rejected(outcome, table.size), search, state)
        diagnosis = ExtendedDiagnosis(
            node_count=table.size, absent=unresolvable(), unschedulable_plugins=outcome.plugins
        )
        rows = yield from self._nominated(search, diagnosis)
        if not rows:
            rows = yield from self._feasible(search, outcome.node_names, diagnosis)
        self._merge_refusals(diagnosis)
        if not rows:
            return FitFailure(diagnosis, search, state)
        index, ties = (yield from self._select(search, rows)) if len(rows) > 1 else (0, 1)
        evaluated = len(rows) + len(diagnosis.rows) + len(diagnosis.unknown)
        return Decision(table.infos[rows[index]].name, rows[index], evaluated, len(rows), ties, state)

    # ---- filter ------------------------------------------------------------------------------

    def _nominated(self, search: Search, diagnosis: Diagnosis) -> Steps[list[int]]:
        """The nominated node's row, if plugins and extenders accept it. An error only leads to the normal search."""
        name = self._pod.pod.status.nominated_node_name
        if not name or not self._profile.nominated_fits(search, name, diagnosis):
            return []
        try:
            return (yield from self._filtered([self._table.row_of[name]]))
        except SchedulingError:
            return []
        finally:
            self._profile.resume()

    def _feasible(self, search: Search, names: frozenset[str] | None, diagnosis: Diagnosis) -> Steps[list[int]]:
        table = self._table
        found, failed = self._profile.search_nodes(search, names, diagnosis, self.start, diagnose=True)
        if self._refused:
            for row in diagnosis.rows.tolist():
                self._refused.pop(table.infos[row].name, None)
        self.start = (self.start + found.count + failed + len(self._refused)) % table.size
        self._is_bare = False
        rows = yield from self._filtered(_in_visiting_order(found))
        if len(rows) != found.count:
            diagnosis.unschedulable_plugins |= {EXTENDER}
        return rows

    def _filtered(self, rows: list[int]) -> Steps[list[int]]:
        for extender in self._extenders:
            if not rows or not extender.filter_verb:
                continue
            call = self._call(extender, Verb.FILTER, rows)
            (outcome,) = yield (call,)
            try:
                rows = self._survivors(call, rows, body_of(outcome))
            except ExtenderError as error:
                if not extender.ignorable:
                    raise SchedulingError(str(error), source=call.error_source) from None
                self._ignored(call, str(error))
        return rows

    def _survivors(self, call: ExtenderCall, rows: list[int], body: bytes) -> list[int]:
        reply = read_filter(call.url, body)
        by_name = call.extender.node_cache_capable and reply.names is not None
        names = (reply.names if by_name else reply.nodes) or []
        offered = {self._table.infos[row].name: row for row in rows}
        for name in names:
            # Upstream checks names only. A node object that it did not offer would be taken, with room or without.
            if name not in offered:
                claim = f"extender {quote(call.extender.url_prefix)} claims a filtered node {quote(name)}"
                raise ExtenderError(f"{claim} which is not found in the input node list")
        self._is_bare |= not by_name
        self._refused |= {name: Status(Code.UNSCHEDULABLE, (text,)) for name, text in reply.failed.items()}
        self._refused |= {name: unresolvable(text) for name, text in reply.unresolvable.items()}
        return [offered[name] for name in dict.fromkeys(names)]

    def _merge_refusals(self, diagnosis: ExtendedDiagnosis) -> None:
        """Verdicts of extenders are negative, so that they differ from those of plugins."""
        row_of = self._table.row_of
        known = {row_of[name]: status for name, status in self._refused.items() if name in row_of}
        diagnosis.unknown = tuple(status.message for name, status in self._refused.items() if name not in row_of)
        if known:
            ids = {status: -1 - index for index, status in enumerate(dict.fromkeys(known.values()))}
            verdicts = np.array([ids[status] for status in known.values()], np.int32)
            statuses = {verdict: status for status, verdict in ids.items()}
            diagnosis.failed = diagnosis.failed.then(Verdicts(np.array(list(known), np.intp), verdicts, statuses))

    # ---- prioritize --------------------------------------------------------------------------

    def _select(self, search: Search, rows: list[int]) -> Steps[tuple[int, int]]:
        """The index of the chosen row, and how many had the best total."""
        totals = self._plugin_totals(search, rows)
        names = [self._table.infos[row].name for row in rows]
        calls = [self._call(each, Verb.PRIORITIZE, rows) for each in self._extenders if each.prioritize_verb]
        # An extender without the verb gives every node a zero.
        extra = dict.fromkeys(names, 0) if len(calls) < len(self._extenders) else {}
        outcomes = (yield calls) if calls else ()
        for call, outcome in zip(calls, outcomes, strict=True):
            try:
                for name, score in read_priorities(call.url, body_of(outcome)):
                    extra[name] = extra.get(name, 0) + score * call.extender.weight * _SCORE_SCALE
            except ExtenderError as error:
                self._ignored(call, str(error))
        totals = totals + np.array([_as_int64(extra.get(name, 0)) for name in names], np.int64)
        best = np.flatnonzero(totals == totals.max()).tolist()
        scored = {names[index]: index for index in best if names[index] in extra}
        if scored and self._s.tie_break is TieBreak.HEAP:
            return scored[draw_node(list(scored), self._s.rng)], len(best)
        if self._s.tie_break is TieBreak.STABLE:
            return min(best, key=rows.__getitem__), len(best)
        return choose(totals, 0, self._s.tie_break, _HEAP_ORDER, self._s.rng)

    def _plugin_totals(self, search: Search, rows: list[int]) -> Scores:
        self._profile.resume()
        table, numbers = self._table, np.array(rows, np.intp)
        if not self._is_bare:
            return self._profile.totals(search, NodeView(table, numbers))
        view = BareView(table, numbers, [_without_pods(table.infos[row]) for row in rows])
        totals = np.zeros(len(rows), np.int64)
        for scores in score_table(search.plan, self._pod, search.cluster, view):
            # Such nodes have no image states either.
            if scores.plugin != ImageLocality.name:
                totals += scores.normalized * scores.weight
        return totals

    def _call(self, extender: Extender, verb: Verb, rows: list[int]) -> ExtenderCall:
        nodes = [node for row in rows if (node := self._table.infos[row].node) is not None]
        return ExtenderCall(extender, verb, self._pod.pod, nodes)


def draw_node(names: Sequence[str], rng: Rng) -> str:
    """Upstream breaks ties at random among the nodes that an extender has scored."""
    return names[rng.integers(0, len(names))] if len(names) > 1 else names[0]


def _in_visiting_order(found: Found) -> list[int]:
    rows: list[int] = np.roll(as_array(found.rows), -found.shift).tolist()
    return rows


def _without_pods(info: NodeInfo) -> NodeInfo:
    bare = NodeInfo()
    bare.node, bare.allocatable = info.node, info.allocatable
    return bare


def _as_int64(number: int) -> int:
    """Overflow as in Go: upstream does not check the range of an extender's scores."""
    return (number + (1 << 63)) % (1 << 64) - (1 << 63)
