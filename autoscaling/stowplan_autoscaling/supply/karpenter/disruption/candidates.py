"""Candidates: nodes that may be taken away, with what that costs and what it saves.

Follows NewCandidate of pkg/controllers/disruption/types.go, GetCandidatesWithTotals of helpers.go and the checks of
pkg/controllers/state/statenode.go, Karpenter core v1.15.0.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Collection, Iterable, Sequence
from dataclasses import dataclass
from operator import attrgetter
from typing import NamedTuple

from stowplan_autoscaling.supply.karpenter.budget_limits import BudgetLimits
from stowplan_autoscaling.supply.karpenter.change_log import ChangeLog
from stowplan_autoscaling.supply.karpenter.instance_types import InstanceType
from stowplan_autoscaling.supply.karpenter.labels import CAPACITY_TYPE, DO_NOT_DISRUPT, INSTANCE_TYPE, TRUE, ZONE
from stowplan_autoscaling.supply.karpenter.node_claims import NodeClaim
from stowplan_autoscaling.supply.karpenter.node_pools import BALANCED, NodePool
from stowplan_autoscaling.supply.karpenter.pods import is_disruptable
from stowplan_autoscaling.supply.karpenter.scheduler import Catalogue
from stowplan_autoscaling.supply.karpenter.shapes import Shape
from stowplan_autoscaling.supply.karpenter.snapshot import Snapshot
from stowplan_autoscaling.supply.karpenter.state_nodes import KnownPod, StateNode

from .cost import disruption_cost, eviction_cost, lifetime_left, node_price
from .loads import PodLoad, load_of

_turn = attrgetter("turn")


@dataclass(frozen=True, slots=True)
class Candidate:
    """A node that may be taken away. `price` per hour; `cost` see `disruption_cost`; `pods` will need another place.

    `load`: what the pods demand. `is_guarded`: a pod on the node has the annotation that protects it, perhaps no
    longer. `turn`: the order of `by_ratio`, the most saved per disruption first, then by name.
    """

    node: StateNode
    claim: NodeClaim
    pool: NodePool
    instance_type: InstanceType | None
    pods: tuple[KnownPod, ...]
    price: float
    cost: float
    load: PodLoad
    is_guarded: bool
    turn: tuple[float, str]
    shapes: frozenset[Shape] = frozenset()
    """These are the shapes of all pods on the node."""
    evictions: float = 0.0
    """The eviction cost of all pods on the node, those of DaemonSets too. Only `by_disruption` needs it."""

    @property
    def name(self) -> str:
        """The node's name."""
        return self.node.name

    @property
    def key(self) -> str:
        """The provider id."""
        return self.claim.provider_id

    @property
    def capacity_type(self) -> str:
        """The terms on which the node was had."""
        return self.node.labels.get(CAPACITY_TYPE, "")

    @property
    def ratio(self) -> float:
        """What is saved per unit of disruption: the more, the sooner the node goes."""
        return self.price / self.cost

    @property
    def is_empty(self) -> bool:
        """Return whether no pod needs another node. Since v1.15.2, a pod that costs nothing to evict counts too."""
        return not self.pods


Condition = Callable[[Candidate], bool]


class PoolTotals(NamedTuple):
    """Price per hour and disruption cost of all nodes of a pool."""

    price: float
    cost: float


class _Found(NamedTuple):
    """What was found out about nodes at one moment. `barred`: those that may not be taken away then."""

    snapshot: Snapshot
    catalogue: Catalogue
    until: int | None
    """The moment for which it holds; None: nothing in it runs out with time."""
    barred: set[StateNode]
    totals: dict[str, PoolTotals]
    wanted: dict[Condition, list[Candidate]]
    """The candidates that a method wants, of those methods that have asked."""

    def holds(self, snapshot: Snapshot, catalogue: Catalogue, now: int) -> bool:
        """Whether a look at these would find the same."""
        return self.snapshot is snapshot and self.catalogue is catalogue and self.until in {None, now}


class CandidateFinder:
    """Finds candidates; what the pods of a node add up to is kept until they change, and so is what was found."""

    def __init__(self) -> None:
        self._catalogue: Catalogue | None = None
        self._changes: ChangeLog | None = None
        self._seen = 0
        """The moment up to which changes have been taken in."""
        self._known: dict[StateNode, Candidate | None] = {}
        """What nodes would be if nothing that runs out with time speaks against that.

        Only where a method may want them, unless a pool is Balanced: then all count for its totals.
        """
        self._wanted: dict[Condition, dict[StateNode, Candidate]] = {}
        self._guarded: set[StateNode] = set()
        self._found: dict[bool, _Found] = {}
        self._order: tuple[Sequence[Candidate], list[Candidate]] = (), []

    def find(
        self, snapshot: Snapshot, catalogue: Catalogue, wanted: Condition, now: int, taken: Collection[str], *,
        eventual: bool,
    ) -> tuple[list[Candidate], dict[str, PoolTotals]]:  # fmt: skip
        """The candidates that a method wants, by name, and the totals of their pools, where these are Balanced.

        `wanted` depends on the candidate alone, and holds for none that is neither consolidatable nor drifted. `taken`:
        nodes (by provider id) that a command holds already. The lists are not to be changed; the very same list comes
        again as long as nothing has changed, not even with time.
        """
        self._take_in(snapshot, catalogue)
        of_interest = self._of_interest(wanted)
        if not of_interest:
            return [], {}
        found = self._found.get(eventual)
        if found is None or not found.holds(snapshot, catalogue, now):
            found = self._found[eventual] = self._look(snapshot, catalogue, now, taken, eventual=eventual)
        chosen = found.wanted.get(wanted)
        if chosen is None:
            chosen = [each for each in map(of_interest.get, snapshot.nodes) if each is not None]
            if found.barred:
                chosen = [each for each in chosen if each.node not in found.barred]
            found.wanted[wanted] = chosen
        return chosen, found.totals

    def kept_by_pods(
        self, snapshot: Snapshot, catalogue: Catalogue, wanted: Sequence[Condition], now: int, taken: Collection[str]
    ) -> dict[str, Candidate] | None:
        """Of each pool the first wanted node that its pods, or budgets of these, do not let go now.

        None: nobody has looked at these.
        """
        looked = self._found.get(False)
        if looked is None or not looked.holds(snapshot, catalogue, now):
            return None
        found: dict[str, Candidate] = {}
        for node in snapshot.nodes if looked.barred else ():
            each = self._known[node] if node in looked.barred else None
            if each is None or each.pool.name in found or node.is_nominated(now) or each.key in taken:
                continue
            if any(condition(each) for condition in wanted):
                found[each.pool.name] = each
                if len(found) == len(catalogue.pools):
                    break
        return found

    def holds_only_for(self, now: int) -> bool:
        """Whether something that was found at this moment may run out with time."""
        return any(found.until == now for found in self._found.values())

    def by_ratio(self, candidates: Sequence[Candidate]) -> list[Candidate]:
        """See the function; the same list again for the very same candidates."""
        of, order = self._order
        if of is not candidates:
            # Most stand where they stood before, and what is nearly in order is quickly sorted.
            there = {each.node: each for each in candidates}
            before = [there.pop(each.node) for each in order if each.node in there]
            order = by_ratio([*before, *there.values()])
            self._order = candidates, order
        return order

    def _take_in(self, snapshot: Snapshot, catalogue: Catalogue) -> None:
        """Bring what is known of nodes up to date."""
        changes = snapshot.changes
        most_are_gone = len(self._known) > 2 * len(snapshot.nodes)
        if self._catalogue is not catalogue or self._changes is not changes or most_are_gone:
            self._catalogue, self._changes, self._seen = catalogue, changes, 0
            self._known.clear()
            self._wanted.clear()
            self._guarded.clear()
        if self._seen == changes.moment:
            return
        for node in changes.since(self._seen):
            candidate = self._known[node] = self._read(node, catalogue)
            for wanted, of_interest in self._wanted.items():
                if candidate is not None and wanted(candidate):
                    of_interest[node] = candidate
                else:
                    of_interest.pop(node, None)
        self._seen = changes.moment

    def _read(self, node: StateNode, catalogue: Catalogue) -> Candidate | None:
        """Return the node as a candidate if a method may want it, which none does before it has settled."""
        claim = node.claim
        (self._guarded.add if node.guards else self._guarded.discard)(node)
        if claim is None or (claim.consolidatable is None and claim.drifted is None and not catalogue.is_any_balanced):
            return None
        return _candidate(node, catalogue)

    def _of_interest(self, wanted: Condition) -> dict[StateNode, Candidate]:
        """The candidates that a method wants, of all that are known, those of nodes among them that have gone."""
        found = self._wanted.get(wanted)
        if found is None:
            known = self._known.items()
            found = self._wanted[wanted] = {node: each for node, each in known if each is not None and wanted(each)}
        return found

    def _look(
        self, snapshot: Snapshot, catalogue: Catalogue, now: int, taken: Collection[str], *, eventual: bool
    ) -> _Found:
        known, limits, nodes = self._known, snapshot.limits, snapshot.nodes
        barred = {node for node in nodes if node.nominated_until is not None and node.nominated_until > now}
        runs_out = bool(barred) or (bool(self._guarded) and not self._guarded.isdisjoint(nodes))
        if taken or self._guarded or limits.are_any:
            for node in nodes:
                candidate = known[node]
                if candidate is not None and not self._may_go(candidate, limits, now, taken, eventual=eventual):
                    barred.add(node)
        totals: dict[str, PoolTotals] = {}
        if catalogue.is_any_balanced:
            found = [each for each in map(known.__getitem__, nodes) if each is not None and each.node not in barred]
            totals = self._totals(nodes, found, catalogue)
        return _Found(snapshot, catalogue, now if runs_out else None, barred, totals, {})

    @staticmethod
    def _may_go(
        candidate: Candidate, limits: BudgetLimits, now: int, taken: Collection[str], *, eventual: bool
    ) -> bool:
        """Whether no command holds the node, and its pods and their budgets let it go, now or eventually."""
        if candidate.key in taken:
            return False
        if eventual and candidate.claim.termination_grace_period is not None:
            return True
        pods = candidate.node.bound.values()
        if candidate.is_guarded and not all(is_disruptable(bound.pod, now) for bound in pods):
            return False
        return not limits.may_block_any(candidate.shapes, fully=False) or limits.can_evict(pods, now)

    @staticmethod
    def _totals(
        nodes: Iterable[StateNode], found: Sequence[Candidate], catalogue: Catalogue
    ) -> dict[str, PoolTotals]:  # fmt: skip
        """Over all nodes of the pools that have candidates, not only over these."""
        prices: dict[str, float] = {}
        costs: dict[str, float] = {}
        pools = {c.pool.name for c in found if c.pool.disruption.policy == BALANCED}
        if not pools:
            return {}
        candidates = {candidate.name: candidate for candidate in found}
        for node in nodes:
            pool = node.pool
            if pool is None or pool not in pools:
                continue
            candidate = candidates.get(node.name)
            if candidate is not None:
                costs[pool] = costs.get(pool, 0.0) + candidate.cost
            else:
                others = (bound.pod for bound in node.bound.values() if not bound.is_daemon)
                costs[pool] = costs.get(pool, 0.0) + disruption_cost(others)
            if node.claim is not None:
                table = catalogue.tables[pool]
                row = table.rows.get(node.claim.labels.get(INSTANCE_TYPE, ""))
                item = None if row is None else table.types[row]
                prices[pool] = prices.get(pool, 0.0) + node_price(node.claim.labels, item)
        for pool in pools:
            if not prices.get(pool):
                prices[pool] = sum(c.price for c in found if c.pool.name == pool)
        return {pool: PoolTotals(prices[pool], costs[pool]) for pool in sorted(pools)}


def may_be_disrupted(node: StateNode, now: int) -> bool:
    """Whether the node itself allows it: initialized, not on its way out, not awaited by a pod, not protected."""
    return node.claim is not None and node.pool is not None and not node.is_nominated(now) and _is_settled(node)


def _is_settled(node: StateNode) -> bool:
    is_there = node.node is not None and node.is_initialized and not node.is_deleting
    return is_there and node.annotations.get(DO_NOT_DISRUPT) != TRUE


def _candidate(node: StateNode, catalogue: Catalogue) -> Candidate | None:
    """The node as a candidate: initialized, not on its way out, not protected, of a pool that has types."""
    claim = node.claim
    pool = catalogue.by_name.get(node.pool or "")
    table = catalogue.tables.get(node.pool or "")
    if claim is None or pool is None or table is None or not len(table) or not _is_settled(node):
        return None
    row = table.rows.get(node.labels.get(INSTANCE_TYPE, ""))
    item = None if row is None else table.types[row]
    pods = tuple([bound for bound in node.bound.values() if bound.is_reschedulable])
    price, cost = node_price(node.labels, item), disruption_cost([bound.pod for bound in pods])
    turn, shapes = (-price / cost, node.name), frozenset([bound.shape for bound in node.bound.values()])
    evictions = 0.0
    if not catalogue.options.rules.orders_by_saving:
        # An exact sum does not depend on the order in which the pods came, so equal nodes stay equal.
        evictions = math.fsum([eviction_cost(bound.pod) for bound in node.bound.values()])
    is_guarded = bool(node.guards)
    return Candidate(node, claim, pool, item, pods, price, cost, load_of(pods), is_guarded, turn, shapes, evictions)


def by_ratio(candidates: Iterable[Candidate]) -> list[Candidate]:
    """The most saved per disruption first; equals by name, which upstream leaves to chance."""
    return sorted(candidates, key=_turn)


def by_disruption(candidates: Iterable[Candidate], now: int) -> list[Candidate]:
    """Return the least disruptive first, and equals by name. A node's pods count less as it nears its expiry."""
    return sorted(candidates, key=lambda one: (one.evictions * lifetime_left(one.claim, now), one.name))


def is_priceable(candidate: Candidate) -> bool:
    """Whether type, zone and terms of the node are known, without which prices cannot be compared."""
    labels = candidate.node.labels
    return candidate.instance_type is not None and CAPACITY_TYPE in labels and ZONE in labels


def total_price(candidates: Sequence[Candidate]) -> float:
    """What the candidates cost per hour."""
    total = 0.0
    for candidate in candidates:
        total += candidate.price
    return total
