"""This module allocates the CPU of all nodes to the pods of the pod usage table, at each load update.

    plan = division.plan(rows)       # the demand of these rows has changed; None: that of any row
    plan.touched                     # workloads with pods that may use noticeably more or less
    division.put(plan)               # the plan becomes the current allocation
    division.available[row]

The rules are those of `CpuTree`. On a node with enough CPU for all, idle CPU is capacity minus demand, and every pod
may use it on top of its own demand. Saturated nodes are recomputed, and nodes with so little idle CPU that a pod may be
entitled to more are checked pod by pod. Amounts are whole nanocores, so sums do not depend on the order of additions.

One more pod changes the demand of all pods of its service, and thereby slightly changes the idle CPU of their nodes for
nearly all other services. Pods whose demand is fully met are re-evaluated only when such changes add up to `TRIFLE`, or
at the next plan for all rows. The allocation itself is always exact.

The previous allocation stays current until the new plan is passed to `put`.
"""

from __future__ import annotations

from dataclasses import dataclass
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np
from numpy.typing import NDArray

from stowplan_autoscaling.demand.contention.cpu import NANO, CpuTree, Weights, in_nano
from stowplan_autoscaling.demand.contention.qos import UNLIMITED
from stowplan_scheduler.cache.flags import all_true, any_true, true_at

if TYPE_CHECKING:
    from .usage_table import Roster

Ints = NDArray[np.int64]
Floats = NDArray[np.float64]
Booleans = NDArray[np.bool_]

TRIFLE: Final = 0.05
"""A node's pods count as touched once its idle cores have changed by more than this fraction."""

_EMPTY: Final = np.zeros(0, np.int64)


class _Move(NamedTuple):
    """A move records that a pod arrives on a node (`sign` 1) or leaves it (-1)."""

    sign: int
    node: int
    workload: int
    request: int
    weight: int
    qos: int


@dataclass(slots=True)
class Plan:
    """A plan holds one CPU allocation, in nanocores.

    By row of the pod usage table, `wanted` is a pod's demand, `asked` that demand capped by its limit, and `granted`
    what it gets. By node, `whole` is the capacity, `together` the sum of `asked`, and `idle` the remainder.
    """

    wanted: Floats
    """This column is kept up to date only while some pod has a limit."""
    asked: Floats
    granted: Floats
    whole: Floats
    together: Floats
    idle: Floats
    told: Floats
    """This is each node's idle CPU at the time its pods were last touched."""
    weights: Weights
    """These are the CPU weights of the pods, by node."""
    top: Floats
    """No pod of a node is entitled to more CPU than the node's value here."""
    works: Booleans
    all_work: bool
    """This is true if every node that has pods is working."""
    limited: int
    """This many pods have a CPU limit."""
    short: Ints
    """These nodes have less CPU than their pods ask for."""
    touched: Ints
    """These workloads (numbers, ascending) have pods whose available CPU has changed. New pods do not count."""

    @property
    def has_limits(self) -> bool:
        """Return whether any pod has a CPU limit."""
        return self.limited > 0

    @property
    def is_simple(self) -> bool:
        """Return whether every node that has pods is working and no pod has a CPU limit."""
        return self.all_work and not self.limited

    @property
    def least_idle(self) -> float:
        """Return the smallest number of idle cores on any node."""
        return float(self.idle.min(initial=np.inf)) / NANO


class Division:
    """This class holds the current CPU allocation and computes the next one."""

    def __init__(self, roster: Roster) -> None:
        self._roster = roster
        size, nothing = len(roster.keys), np.zeros(0)
        self.node: Ints = np.zeros(size, np.int64)
        """This is each row's node, as of the last plan (like `_quota`). An empty row has any node, and quota 0."""
        self._quota: Floats = np.zeros(size)
        """This is the CPU that each pod's limit allows, in nanocores."""
        none = np.zeros(size)
        self.now = Plan(
            none,
            none,
            none,
            nothing,
            nothing,
            nothing,
            nothing,
            Weights(0),
            nothing,
            np.zeros(0, np.bool_),
            True,
            0,
            _EMPTY,
            _EMPTY,
        )
        self._spare: Floats = none
        """No plan uses this array any more, so it can be reused."""
        self._renewed: set[int] = set()
        """These rows were added or removed since the last plan."""
        self._moves: list[_Move] = []
        """This lists the same additions and removals in order."""
        self._counts = np.zeros((0, 0), np.int32)
        """This is the number of pods by node and workload."""
        self._are_any = np.zeros((0, 0), np.bool_)
        """This is true where `_counts` is above zero."""
        self._limited = 0
        """This many pods have a CPU limit."""
        self._version = -1
        """This is the version of the node columns at the last plan."""
        self._columns: dict[str, Floats] = {}
        """This caches the columns that have been read from the current allocation."""

    def renew(self, row: int, *, is_new: bool) -> None:
        """Note that a row was added or is about to be removed. A new row has no CPU in the current allocation."""
        roster = self._roster
        self._renewed.add(row)
        sign = 1 if is_new else -1
        columns = roster.node, roster.workload, roster.request, roster.weight, roster.qos
        self._moves.append(_Move(sign, *[column.item(row) for column in columns]))
        self._limited += sign * (roster.limit.item(row) != UNLIMITED)

    # ---- the current allocation --------------------------------------------------------------

    @property
    def available(self) -> Floats:
        """Return the cores that each pod may use, by row."""
        return self._column("available")

    @property
    def granted(self) -> Floats:
        """Return the cores that each pod uses, by row."""
        return self._column("granted")

    @property
    def throttled(self) -> Floats:
        """Return the cores that each pod loses to throttling, by row."""
        return self._column("throttled")

    def _column(self, name: str) -> Floats:
        found = self._columns.get(name)
        if found is None or len(found) < len(self._roster.keys):
            found = self._columns[name] = self._made(name)
        return found

    def _made(self, name: str) -> Floats:
        plan = self._grown()
        if not len(plan.whole):
            # Before the first load update, or without nodes, no pod has any CPU.
            return np.zeros(len(self.node))
        if name == "available":
            found = self._available(plan, slice(None))
        elif name == "granted":
            found = plan.granted / NANO
        elif plan.has_limits:
            alone = np.maximum(plan.whole[self.node], plan.asked)
            found = (np.minimum(plan.wanted, alone) - plan.asked) / NANO
        else:
            found = np.zeros(len(plan.asked))
        return found

    def _available(self, plan: Plan, rows: Ints | slice) -> Floats:
        """Return the cores that pods may use. With the previous plan, `rows` must leave out pods added since."""
        node, quota, roster = self.node[rows], self._quota[rows], self._roster
        found: Floats = plan.granted[rows] + plan.idle[node]
        is_close = plan.idle < plan.top
        if any_true(is_close):
            which = (is_close[node] & (quota > 0)).nonzero()[0]
            close, its = which if isinstance(rows, slice) else rows[which], node[which]
            entitled = plan.weights.entitled(plan.whole, its, roster.weight[close], roster.qos[close])
            found[which] = np.maximum(found[which], entitled)
        np.minimum(found, quota, out=found)
        found /= NANO
        return found if plan.all_work else np.where(plan.works[node], found, 0.0)

    def put(self, plan: Plan) -> None:
        """Make a plan the current allocation."""
        self._spare = self.now.asked
        self.now = plan
        self._columns = {}

    # ---- the next allocation -----------------------------------------------------------------

    def plan(self, rows: Ints | None) -> Plan:
        """Compute the allocation for the current demand.

        `rows` lists, once each, the rows that are new or whose demand may have changed; row 0 is ignored. None means
        all rows.
        """
        before, nodes, is_partial = self._grown(), self._roster.nodes, rows is not None
        plan = Plan(
            before.wanted,
            self._copy(before.asked),
            before.granted,
            before.whole,
            before.together.copy(),
            before.idle,
            before.told,
            before.weights,
            before.top,
            before.works,
            before.all_work,
            before.limited,
            _EMPTY,
            _EMPTY,
        )
        dirty, renewed = np.zeros(len(before.whole), np.bool_), _EMPTY
        if self._version != nodes.version:
            self._version = nodes.version
            plan.whole = _whole(nodes.cpu)
            plan.works = nodes.works.copy()
            if not np.array_equal(before.works, plan.works):
                rows = None
            dirty |= plan.whole != before.whole
        if self._moves:
            renewed = self._take_in(plan, dirty)
        # A terminated instance never works again, but keeps its row.
        plan.all_work = all_true(plan.works) or not self._are_any[self._counted(~plan.works)].any()
        if plan.weights is not before.weights or plan.whole is not before.whole:
            which = dirty.nonzero()[0]
            plan.top = before.top.copy()
            plan.top[which] = plan.weights.most_entitled(plan.whole, which)
        if rows is None or plan.has_limits > before.has_limits:
            self._ask_all(plan)
        else:
            self._ask(plan, rows)
        self._fill(plan)
        if is_partial:
            plan.touched = self._touched(before, plan, dirty, renewed)
        else:
            plan.told = plan.idle
        return plan

    def _copy(self, column: Floats) -> Floats:
        """Copy a column into the spare array if it fits, which is much faster than writing to new memory."""
        if len(self._spare) != len(column):
            return column.copy()
        spare = self._spare
        np.copyto(spare, column)
        return spare

    def _grown(self) -> Plan:
        """Return the current allocation, padded to cover all rows and nodes."""
        plan, roster = self.now, self._roster
        more = len(roster.keys) - len(self.node)
        if more:
            self.node, self._quota = np.pad(self.node, (0, more)), np.pad(self._quota, (0, more))
            for name in ("wanted", "asked", "granted"):
                setattr(plan, name, np.pad(getattr(plan, name), (0, more)))
        new = len(roster.nodes.names) - len(plan.whole)
        if new:
            for name in ("whole", "together", "idle", "told", "top"):
                setattr(plan, name, np.pad(getattr(plan, name), (0, new)))
            plan.works = np.concatenate([plan.works, np.ones(new, np.bool_)])
            plan.weights = plan.weights.copy(len(plan.whole))
        return plan

    def _take_in(self, plan: Plan, dirty: Booleans) -> Ints:
        """Apply the added and removed rows to the plan, mark their nodes dirty, and return those rows."""
        roster = self._roster
        renewed = np.array(sorted(self._renewed), np.int64)
        # Subtract the demand of removed pods from their former nodes.
        plan.together -= _by_node(self.node[renewed], plan.asked[renewed], len(plan.together))
        plan.asked[renewed] = 0.0
        if plan.limited:
            plan.wanted = plan.wanted.copy()
            plan.wanted[renewed] = 0.0
        self.node[renewed], self._quota[renewed] = roster.node[renewed], roster.quota[renewed]
        weights = plan.weights = plan.weights.copy(len(plan.whole))
        for sign, node, _, request, weight, qos in self._moves:
            weights.move(sign, node, request, weight, qos)
            dirty[node] = True
        plan.limited = self._limited
        self._count()
        self._renewed.clear()
        self._moves.clear()
        return renewed

    def _count(self) -> None:
        """Update the pod counts for the pods that were added or removed."""
        node, workload = (max(move[column] for move in self._moves) for column in (1, 2))
        nodes, workloads = self._counts.shape
        if node >= nodes or workload >= workloads:
            wider = (
                (0, max(node + 1, 64) if node >= nodes else 0),
                (0, max(workload + 1, 16) if workload >= workloads else 0),
            )
            self._counts, self._are_any = np.pad(self._counts, wider), np.pad(self._are_any, wider)
        counts, are_any = self._counts, self._are_any
        for move in self._moves:
            place = move.node, move.workload
            counts[place] += move.sign
            are_any[place] = counts[place] > 0

    def _counted(self, nodes: Booleans) -> Ints:
        """Return the indices of the selected nodes that may ever have had a pod."""
        return true_at(nodes[: len(self._are_any)])

    def _rows_on(self, nodes: Booleans, but: Ints = _EMPTY) -> Ints:
        """Return the rows of the pods on the selected nodes, in ascending order."""
        found: Booleans = nodes[self.node] & (self._quota > 0)
        found[but] = False
        return found.nonzero()[0]

    def _ask_all(self, plan: Plan) -> None:
        wanted = self._wants(plan, slice(None))
        if plan.has_limits:
            plan.wanted = wanted
        np.minimum(wanted, self._quota, out=plan.asked)
        plan.together = _by_node(self.node, plan.asked, len(plan.whole))

    def _ask(self, plan: Plan, rows: Ints) -> None:
        """Update the demand of these rows and the totals of their nodes."""
        wanted = self._wants(plan, rows)
        if plan.has_limits:
            plan.wanted = plan.wanted.copy()
            plan.wanted[rows] = wanted
        asked = np.minimum(wanted, self._quota[rows])
        plan.together += _by_node(self.node[rows], asked - plan.asked[rows], len(plan.whole))
        plan.asked[rows] = asked

    def _wants(self, plan: Plan, rows: Ints | slice) -> Floats:
        wanted = in_nano(self._roster.demand[rows])
        return wanted if plan.all_work else np.where(plan.works[self.node[rows]], wanted, 0.0)

    def _fill(self, plan: Plan) -> None:
        """Compute the CPU that each pod gets and the idle CPU of each node."""
        plan.idle = np.maximum(plan.whole - plan.together, 0.0)
        plan.granted = plan.asked
        is_short = plan.together > plan.whole
        if not any_true(is_short):
            return
        roster, short = self._roster, true_at(is_short)
        rows = self._rows_on(is_short)
        tree = CpuTree(
            node=np.searchsorted(short, self.node[rows]),
            capacity=roster.nodes.cpu[short],
            request=roster.request[rows],
            limit=roster.limit[rows],
            qos=roster.qos[rows],
        )
        granted, idle = tree.fill(plan.asked[rows])
        plan.short, plan.granted = short, plan.asked.copy()
        plan.granted[rows], plan.idle[short] = granted, idle

    def _touched(self, before: Plan, plan: Plan, dirty: Booleans, renewed: Ints) -> Ints:
        """Return the workloads with pods whose available CPU has changed, ignoring new pods, and set `told`."""
        differs = np.abs(plan.idle - plan.told) > TRIFLE * np.minimum(plan.idle, plan.told)
        plan.told = np.where(differs, plan.idle, plan.told)
        # If a node's idle CPU is at least the largest entitlement, every pod with no limit and unchanged demand may use
        # the idle CPU on top of its demand, so a change affects all of them.
        close = ((before.idle < before.top) | (plan.idle < plan.top)) & (differs | dirty)
        close[before.short] = close[plan.short] = True
        if not (before.is_simple and plan.is_simple):
            close |= differs | (before.works != plan.works)
        wide = self._counted(differs & ~close)
        found: Booleans = np.logical_or.reduce(self._are_any[wide], axis=0)
        if any_true(close):
            rows = self._rows_on(close, but=renewed)
            changed = rows[self._available(before, rows) != self._available(plan, rows)]
            found[self._roster.workload[changed]] = True
        return found.nonzero()[0]


def _whole(cores: Floats) -> Floats:
    """Convert node capacities from cores to whole nanocores."""
    found: Floats = np.rint(np.maximum(cores, 0.0) * NANO)
    return found


def _by_node(node: Ints, amounts: Floats, count: int) -> Floats:
    """Sum the amounts for each of `count` nodes. Empty rows are on node 0, even if there is no node at all."""
    return np.bincount(node, weights=amounts, minlength=count).astype(np.float64, copy=False)[:count]
