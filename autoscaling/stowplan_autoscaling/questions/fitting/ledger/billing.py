"""Price what pods held at the prices of their nodes, so that they and the rest add up to the nodes that ran."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator, Mapping, Sequence
from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final, NamedTuple

import numpy as np

from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.queries.amounts import COMPUTE, CPU, GPUS, MEMORY, PODS
from stowplan_autoscaling.cosim.loading.queries.node_prices import initial_rate, priced_nodes
from stowplan_autoscaling.cosim.results.allocation import COST_POINTS, Share, idle_of, with_unallocated
from stowplan_autoscaling.cosim.results.ledger import Entry, Ledger
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.inputs.ecosystem.clouds import is_serverless
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.prices.shares import price_share
from stowplan_autoscaling.questions.fitting.history import Floats, History
from stowplan_autoscaling.questions.fitting.jobs.pod_runs import PodRun
from stowplan_autoscaling.questions.fitting.node_traits import SAME_SIZE, node_traits, size_distance
from stowplan_autoscaling.questions.fitting.nodes.counts import RecordedNode, recorded_cost
from stowplan_autoscaling.questions.fitting.snapshot import Object

from .holders import Holder, Window, as_amounts, recorded_holders
from .snapshot_facts import LabelSet, SnapshotFacts, stated_amounts

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_NO_HISTORY: Final = History(start=2**40, end=2**40 + 60, step=60, coarse_step=60, rate_window=60)
"""A window in which all of the snapshot exists."""


class _Node(NamedTuple):
    """`price` is by the hour and without commitments, and `there` is the share of the window in which it ran."""

    size: Floats
    price: float
    there: float
    is_serverless: bool


@dataclass(slots=True)
class _Account:
    """What the pods of a workload with the same labels add up to. Amounts are means, as in a Holder."""

    requested: Floats = field(default_factory=lambda: np.zeros(4))
    used: Floats = field(default_factory=lambda: np.zeros(4))
    held: Floats = field(default_factory=lambda: np.zeros(4))
    shares: dict[tuple[str, bool], Floats] = field(default_factory=dict)
    """Its share of a node's price in each part of the window, by that node and by whether it is guessed."""


_Accounts = dict[tuple[Key, tuple[tuple[LabelSet, float], ...]], _Account]


def ledger_of(
    objects: Sequence[Object],
    loaded: LoadedSimulation,
    history: History = _NO_HISTORY,
    recorded: Sequence[RecordedNode] = (),
    runs: Sequence[PodRun] = (),
    groups: Mapping[Key, Key] | None = None,
) -> Ledger:
    """Return the bill of a history, or of the snapshot. `runs` are the one-off pods, and `groups` their workloads."""
    window = Window(history)
    facts = SnapshotFacts(objects, loaded, history, window, groups or {})
    nodes, hourly = _present_nodes(loaded), np.full(COST_POINTS, initial_rate(loaded))
    if recorded:
        parts = window.parts(history.run_times[:-1, None], history.run_times[1:, None])
        nodes = _past_nodes(recorded, nodes, history, parts)
        if any(node.price for node in recorded):
            hourly = recorded_cost(recorded, loaded.prices)[:-1] @ parts
    accounts: _Accounts = defaultdict(_Account)
    for holder in _holders(history, window, runs, facts):
        if any(held[PODS].any() for held in holder.held.values()):
            workload = facts.workload(holder)
            _add(accounts[workload, facts.labels(holder)], holder, str(workload), nodes, facts)
    monthly = hourly * HOURS_PER_MONTH
    prices = _monthly_prices(accounts, nodes, float(monthly.mean()))
    entries: list[Entry] = []
    curves: dict[str, Floats] = defaultdict(lambda: np.zeros(COST_POINTS))
    for (workload, label_sets), account in sorted(accounts.items(), key=lambda item: item[0]):
        costs = np.zeros((2, COST_POINTS))
        for (node, is_guessed), share in account.shares.items():
            costs[int(is_guessed)] += prices[node] * share
        curves[workload.namespace] += costs.sum(axis=0)
        entries += [_entry(str(workload), account, costs, labels, part) for labels, part in label_sets]
    return Ledger(
        monthly=rounded(float(monthly.mean())),
        entries=tuple(entries),
        over_time=with_unallocated(curves, monthly) if monthly.any() else {},
        fullness=_fullness(accounts, nodes, has_usage=history is not _NO_HISTORY),
    )


def _present_nodes(loaded: LoadedSimulation) -> dict[str, _Node]:
    priced = priced_nodes(loaded)
    return {
        node.name: _Node(
            size=stated_amounts(at(node.value, "status", "allocatable")),
            price=priced[node.name].price if node.name in priced else 0.0,
            there=1.0,
            is_serverless=is_serverless(labels_of_node(node)),
        )
        for node in loaded.of("Node")
    }


def _past_nodes(
    recorded: Sequence[RecordedNode], present: Mapping[str, _Node], history: History, parts: Floats
) -> dict[str, _Node]:
    """Return the nodes of a history. `parts` has the share that each of its steps has of each part of the window."""
    traits, nodes = node_traits(history), {}
    for node in recorded:
        like, size = present[node.like], as_amounts(traits[node.name].allocatable)
        if node.name in present:
            size = like.size
        elif size_distance(size[COMPUTE].tolist(), like.size[COMPUTE].tolist()) <= SAME_SIZE:
            # Not every kind of GPU has a series.
            size = np.where(size > 0, size, like.size)
        there = float((node.there[:-1] @ parts).mean())
        nodes[node.name] = _Node(size, node.price or 0.0, there, like.is_serverless)
    return nodes


def _holders(history: History, window: Window, runs: Sequence[PodRun], facts: SnapshotFacts) -> Iterator[Holder]:
    recorded: set[Key] = set()
    for holder in recorded_holders(history, window, runs, facts.recorded_labels):
        recorded.update(key for key in (holder.pod, facts.owners.top(holder.owner)) if key and key.name)
        yield facts.with_unseen_requests(holder)
    yield from facts.unrecorded(recorded)


def _add(account: _Account, holder: Holder, workload: str, nodes: Mapping[str, _Node], facts: SnapshotFacts) -> None:
    account.requested += holder.requested
    account.used += holder.used
    for recorded, held in holder.held.items():
        account.held += held.mean(axis=1)
        is_guessed = recorded not in nodes
        hosts = facts.likely_nodes(workload, has_gpus=bool(held[GPUS].any())) if is_guessed else {recorded: 1}
        total = sum(hosts.values())
        for node in (node for node in hosts if node in nodes):
            share = price_share(nodes[node].size.tolist(), list(held)) * (hosts[node] / total)
            account.shares[node, is_guessed] = account.shares.get((node, is_guessed), 0.0) + share


def _monthly_prices(accounts: _Accounts, nodes: Mapping[str, _Node], bill: float) -> dict[str, float]:
    """Return what pods pay for holding all of each node throughout."""
    taken: dict[str, float] = defaultdict(float)
    on_record: dict[str, float] = defaultdict(float)
    for account in accounts.values():
        for (name, is_guessed), share in account.shares.items():
            taken[name] += (mean := float(share.mean()))
            on_record[name] += 0.0 if is_guessed else mean
    prices = {}
    for name, node in nodes.items():
        prices[name] = node.price
        if node.is_serverless and taken[name]:
            # The pod of a serverless node pays all of it.
            prices[name] *= node.there / taken[name]
        elif on_record[name] > node.there:
            # One pod may use what another requests, but together they never pay more than their node cost.
            prices[name] *= node.there / on_record[name]
    listed = sum(node.price * node.there for node in nodes.values())
    allocated = sum(price * taken[name] for name, price in prices.items())
    # Commitments make all nodes cheaper, or more expensive, by the same factor.
    factor = bill / max(listed, allocated) if listed else 0.0
    return {name: price * factor for name, price in prices.items()}


def _entry(workload: str, account: _Account, costs: Floats, labels: LabelSet, part: float) -> Entry:
    """Return a part of an account. `costs` has its monthly rates on recorded nodes and on guessed ones."""
    requested, used, held = ((amounts * part).tolist() for amounts in (account.requested, account.used, account.held))
    on_record, guessed = (costs.mean(axis=1) * part).tolist()
    share = Share(
        name=workload,
        monthly=on_record + guessed,
        monthly_guessed=guessed,
        cpu_requested=requested[CPU],
        cpu_idle=idle_of(requested[CPU], used[CPU]),
        cpu_held=held[CPU],
        memory_requested=requested[MEMORY],
        memory_idle=idle_of(requested[MEMORY], used[MEMORY]),
        memory_held=held[MEMORY],
        gpus_requested=held[GPUS],
    )
    return Entry(share=share, pods=held[PODS], labels=dict(labels.recorded), exact_labels=dict(labels.exact))


def _fullness(accounts: _Accounts, nodes: Mapping[str, _Node], *, has_usage: bool) -> dict[str, float]:
    """Return the shares of the nodes that pods requested and used. Serverless nodes offer no room, and do not count."""
    offered = sum((node.size * node.there for node in nodes.values() if not node.is_serverless), np.zeros(4))
    requested, used = np.zeros((2, 4))
    for account in accounts.values():
        if not any(nodes[node].is_serverless for node, _ in account.shares):
            requested, used = requested + account.requested, used + account.used
    metrics = {}
    for resource, index in (("cpu", CPU), ("memory", MEMORY)):
        whole = float(offered[index]) or np.inf
        metrics[f"requested.{resource}"] = min(float(requested[index]) / whole, 1.0)
        if has_usage:
            metrics[f"used.{resource}"] = float(used[index]) / whole
    return metrics
