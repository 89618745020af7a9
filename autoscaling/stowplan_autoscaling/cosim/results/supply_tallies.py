"""What the report says about node pools, what they cost, and the loops that decide about them."""

from __future__ import annotations

from bisect import bisect_left
from collections import Counter
from collections.abc import Iterator, Sequence
from dataclasses import dataclass
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.inputs.prices.book import Offering, PriceBook, PricedNode

from .findings import finding
from .levels import Curve, Held, Share, rounded
from .records import AutoscalerSample, NodeRecord, PoolSample, SupplyRecord
from .report import CostReport, Finding, LoopReport, PoolReport

_HOUR: Final = 3600.0

CHURN_WITHIN: Final = 600.0
"""A node that is asked for within ten minutes after its pool gave one up need not have gone."""
CHURN_CYCLES: Final = 6
"""So many times make a pool's coming and going a finding, if it goes on to the end."""
VOLUNTARY: Final = frozenset({"Unneeded", "Empty", "Underutilized"})
"""Reasons for which an engine gives up a node that it need not."""
SHORT_LIFE: Final = 3600.0
"""A node that expires within an hour after it was asked for was hardly worth it."""


class PoolTally:
    """One pool."""

    def __init__(self, name: str, duration: float) -> None:
        self._name = name
        self._nodes, self._starting = Held(), Held()
        self.shares = {
            name: Share()
            for name in (
                "cpu_requested",
                "cpu_used",
                "cpu_stranded",
                "memory_requested",
                "memory_used",
                "memory_stranded",
            )
        }
        self._curve = Curve(duration)
        self._counts: Counter[str] = Counter()
        self._gone: list[float] = []
        self._asked: list[float] = []
        self._short_lived: list[NodeRecord] = []
        """Nodes that have expired too soon."""

    def take(self, *rows: PoolSample) -> None:
        """Take samples, in the order of time."""
        column = dict(zip(PoolSample._fields, zip(*rows, strict=True), strict=True))
        times = column["seconds"]
        self._nodes.follow(times, column["ready"])
        self._starting.follow(times, column["starting"])
        self._curve.follow(times, [row.ready + row.leaving for row in rows])
        for resource in ("cpu", "memory"):
            for what in ("requested", "used", "stranded"):
                name = f"{resource}_{what}"
                self.shares[name].follow(times, column[name], column[f"{resource}_allocatable"])

    def take_node(self, row: NodeRecord) -> None:
        """A node that is gone, or one that is there at the end."""
        self._counts["started"] += row.registered is not None and row.registered >= 0 and row.began != "Initial"
        self._counts["ended"] += row.registered is not None and row.ended is not None
        self._counts["failed"] += row.registered is None and row.ended is not None
        self._counts["interrupted"] += row.end == "Interrupted"
        if row.began not in {"Initial", "Replacement"}:
            self._asked.append(row.requested)
        if row.end in VOLUNTARY and row.ended is not None and row.registered is not None:
            self._gone.append(_left(row))
        if row.end == "Expired" and row.ended is not None and _left(row) - row.requested < SHORT_LIFE:
            self._short_lived.append(row)

    def findings(self, until: float) -> Iterator[Finding]:
        """Node churn, by scale-down or by expiry."""
        yield from self._churn(until)
        if _is_endless([_left(row) for row in self._short_lived], until):
            times, unborn = len(self._short_lived), sum(row.ready is None for row in self._short_lived)
            yield finding("nodes-expire-early", [f"NodePool {self._name}"], nodes=times, unready=unborn)

    def _churn(self, until: float) -> Iterator[Finding]:
        asked = sorted(self._asked)
        cycles: list[float] = []
        following = 0
        for gone in sorted(self._gone):
            # Each request answers one node that went: the first that no earlier node has taken.
            following = bisect_left(asked, gone, following)
            if following < len(asked) and asked[following] <= gone + CHURN_WITHIN:
                cycles.append(asked[following])
                following += 1
        if _is_endless(cycles, until):
            yield finding("node-churn", [f"NodePool {self._name}"], cycles=len(cycles))

    def report(self, until: float, *, node_hours: float, cost: float) -> PoolReport:
        """What it comes to."""
        return PoolReport(
            pool=self._name,
            nodes=self._nodes.level(until),
            starting=self._starting.level(until),
            node_hours=rounded(node_hours),
            cost=rounded(cost),
            started=self._counts["started"],
            ended=self._counts["ended"],
            failed=self._counts["failed"],
            interrupted=self._counts["interrupted"],
            curve=self._curve.means(until),
            **{name: held.level(until) for name, held in self.shares.items()},
        )


def _left(row: NodeRecord) -> float:
    """When a node that is gone was given up."""
    assert row.ended is not None
    return row.ended if row.disrupted is None else row.disrupted


def _is_endless(times: Sequence[float], until: float) -> bool:
    """Whether something happened often enough, from the first half of the run on to its end."""
    return len(times) >= CHURN_CYCLES and max(times) >= 0.75 * until and min(times) <= 0.5 * until


@dataclass(frozen=True, slots=True, kw_only=True)
class Paid:
    """A node that is paid for: per hour, from its launch on, at least `minimum` seconds."""

    pool: str
    instance_type: str
    zone: str
    capacity_type: str
    price: float
    launched: float
    minimum: float = 0.0

    @property
    def offering(self) -> Offering:
        """What it is bought as."""
        return Offering(self.instance_type, self.zone, self.capacity_type)

    def seconds(self, until: float) -> float:
        """The time that is paid for, if it ends at `until`; nothing before the run counts."""
        return max(until - self.launched, self.minimum)


class CostTally:
    """What nodes cost, each at its own price, and what the book's commitments make of that."""

    def __init__(
        self,
        book: PriceBook,
        duration: float,
        *,
        has_pools: bool = False,
        estimates: frozenset[tuple[str, str, float]] = frozenset(),
    ) -> None:
        """`has_pools`: there is something to buy, so that buying nothing has a cost, too.

        `estimates`: instance type, capacity type and price of the offerings whose price is an estimate.
        """
        self._estimates = estimates
        self._book = book
        self._is_known = has_pools or bool(book.commitments)
        self._running: Counter[PricedNode] = Counter()
        self._saved = Held()
        """By which commitments change the rate per hour."""
        self._open: dict[str, Paid] = {}
        self._closed: dict[tuple[str, str, str, float], float] = {}
        """Seconds by pool, type, capacity type and price."""
        self._rate = Held()
        self._curve = Curve(duration)
        self.hourly = 0.0
        """What all of it costs per hour now."""
        self._set(0.0)

    def begin(self, node: str, paid: Paid) -> None:
        """A node is paid for from now on. Does nothing for one that is so already."""
        if node in self._open:
            return
        self._open[node] = paid
        self._running[PricedNode(paid.offering, paid.price)] += 1
        self._set(paid.launched)

    def end(self, node: str, seconds: float) -> None:
        """No longer. Does nothing for one that never was."""
        paid = self._open.pop(node, None)
        if paid is not None:
            self._add(self._closed, paid, seconds)
            self._running[PricedNode(paid.offering, paid.price)] -= 1
            self._set(seconds)

    def _set(self, seconds: float) -> None:
        billed = self._book.hourly(self._running)
        self._saved.set(seconds, billed - sum(node.price * count for node, count in self._running.items()))
        rate = self.hourly = rounded(billed)
        self._rate.set(seconds, rate)
        self._curve.set(seconds, rate)

    @staticmethod
    def _add(sums: dict[tuple[str, str, str, float], float], paid: Paid, until: float) -> None:
        key = (paid.pool, paid.instance_type, paid.capacity_type, paid.price)
        sums[key] = sums.get(key, 0.0) + paid.seconds(until)

    def hours(self, until: float) -> dict[str, tuple[float, float]]:
        """By pool: hours of nodes, and what they cost."""
        found: dict[str, tuple[float, float]] = {}
        for (pool, _, _, price), seconds in self._all(until).items():
            hours, cost = found.get(pool, (0.0, 0.0))
            found[pool] = (hours + seconds / _HOUR, cost + price * seconds / _HOUR)
        return found

    def _all(self, until: float) -> dict[tuple[str, str, str, float], float]:
        sums = dict(self._closed)
        for paid in self._open.values():
            self._add(sums, paid, until)
        return {key: sums[key] for key in sorted(sums)}

    def report(self, until: float) -> CostReport | None:
        """What it comes to; None if nothing has a price."""
        sums = self._all(until)
        if not any(price for _, _, _, price in sums) and not self._is_known:
            return None
        commitments = self._saved.level(until).mean * until / _HOUR
        parts: tuple[dict[str, float], ...] = ({}, {}, {})
        for (*names, price), seconds in sums.items():
            for part, name in zip(parts, names, strict=True):
                part[str(name)] = part.get(str(name), 0.0) + price * seconds / _HOUR
        by_pool, by_type, by_capacity = ({name: rounded(cost) for name, cost in sorted(part.items())} for part in parts)
        return CostReport(
            currency=self._book.currency,
            total=rounded(commitments + sum(price * seconds / _HOUR for (*_, price), seconds in sums.items())),
            hourly=self._rate.level(until),
            node_hours=rounded(sum(sums.values()) / _HOUR),
            by_pool=by_pool,
            by_instance_type=by_type,
            by_capacity_type=by_capacity,
            commitments=rounded(commitments),
            curve=self._curve.means(until),
            estimated=any(key[1:] in self._estimates for key in sums),
        )


class LoopTally:
    """One control loop; `about` says what is known before the run."""

    def __init__(self, about: LoopReport) -> None:
        self._about = about
        self.runs = 0
        self._decisions = 0
        self._stopped: Counter[str] = Counter()

    def take(self, row: SupplyRecord) -> None:
        """A decision, or what stopped one."""
        if row.is_stopped:
            self._stopped[row.reason] += 1
        else:
            self._decisions += 1

    def take_syncs(self, rows: Sequence[AutoscalerSample]) -> None:
        """Syncs of an autoscaler: it acts, is stopped for a reason, or there is nothing to do."""
        self.runs += len(rows)
        for row in rows:
            if row.desired != row.current:
                self._decisions += 1
            elif row.reason and row.proposed != row.current:
                self._stopped[row.reason] += 1

    def report(self) -> LoopReport:
        """What it comes to."""
        return replace(
            self._about, runs=self.runs, decisions=self._decisions, stopped_by=dict(sorted(self._stopped.items()))
        )
