"""This module finds how many nodes were recorded, what they cost, and which ones the run begins with.

The history has few labels of a node that is gone, so the most similar node of the snapshot stands in for it.
"""

from __future__ import annotations

import math
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Mapping, Sequence
from copy import deepcopy
from dataclasses import dataclass
from statistics import fmean
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.cosim.loading.pools.members import POOL_LABELS, offering_of
from stowplan_autoscaling.cosim.loading.queries.node_prices import hourly_curve, priced_nodes
from stowplan_autoscaling.inputs.prices.book import Offering, PriceBook, PricedNode
from stowplan_autoscaling.inputs.prices.generic import estimated_price, inferred
from stowplan_autoscaling.questions.fitting.history import Floats, History, Signal, held, largest, on_grid
from stowplan_autoscaling.questions.fitting.node_traits import (
    SAME_SIZE,
    NodeTraits,
    gpus_of,
    lasting_taints,
    node_traits,
    size_distance,
)
from stowplan_autoscaling.questions.fitting.output import Output, timestamp
from stowplan_autoscaling.questions.fitting.snapshot import Object, amount_of, dig, key_of
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL, INSTANCE_TYPE_LABEL, MachineType, Pool
from stowplan_scheduler.names import ZONE_LABEL

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

USUAL_SCRAPE: Final = 30
"""kube-state-metrics is usually scraped this often, even where cAdvisor is scraped more often."""
_UNKNOWN: Final = Offering("", "", "")


@dataclass(frozen=True, slots=True, kw_only=True)
class RecordedNode:
    """`there` is 1 or 0 at each of `History.run_times`. `like` names the same or most similar node of the snapshot."""

    name: str
    there: Floats
    like: str
    price: float | None
    created: float | None
    machine: MachineType | None = None
    """The instance type of a removed node, if no node of the snapshot has its size."""
    offering: Offering = _UNKNOWN
    """What it was bought as, which decides whether a commitment covers it."""
    is_alike: bool = True
    """Whether `like` can be of the same pool. The snapshot may have no node of a group that is empty now."""


def recorded_nodes(history: History, loaded: LoadedSimulation) -> list[RecordedNode]:
    """Return all nodes of the window. `loaded` is the snapshot with its pools and prices."""
    nodes = {each.name: each.value for each in loaded.of("Node")}
    priced = priced_nodes(loaded)
    prices = {name: node.price for name, node in priced.items()}
    pooled = {name: offer.price for pool in loaded.pools for name, (_, offer) in pool.given.items()}
    offerings = {name: offering_of(dig(each, "metadata", "labels") or {}) for name, each in nodes.items()}
    shapes = {
        name: tuple(amount_of(dig(each, "status", "allocatable", resource)) for resource in ("cpu", "memory"))
        for name, each in nodes.items()
    }
    # One node per pool, offering and shape is enough to choose from. Only nodes of pools are autoscaled.
    pools = {name: pool for pool in loaded.pools for name in pool.given}
    pool_names = {name: pool.name for name, pool in pools.items()}
    sorts = list(
        {(pool_names.get(name), offerings[name], shapes[name]): name for name in sorted(pooled or nodes)}.values()
    )
    traits = node_traits(history)
    taints = {key for name, node in nodes.items() for key in lasting_taints(node) & traits[name].taints}
    created = largest(history.of(Signal.NODE_CREATED), "node")
    times, ends = history.times, node_ends(history)
    recording = ~np.isnan(on_grid(history.of(Signal.NODES), times))
    presence = {}
    for series in history.of(Signal.NODES) if sorts else ():
        name = series.label("node")
        shown = np.where(times < ends.get(name, math.inf), np.nan_to_num(on_grid([series], times)), 0.0)
        presence[name] = held(np.where(recording, shown, np.nan), times, history.run_times)
    # Removed nodes whose zones and capacity types are not recorded get those of the nodes that came later.
    later = [name for name in nodes if name not in presence or not presence[name][0]]
    unmatched = Counter(offerings[name] for name in later)
    usual_prices = _mean_prices(nodes, pools) | _mean_prices(later, pools)
    found = []
    for name, there in sorted(presence.items()):
        like, price, machine = name, prices.get(name), None
        is_alike = True
        if name in nodes:
            offering = priced[name].offering if name in priced else offerings[name]
        else:
            own = traits[name]
            shape, kind = own.shape, own.instance_type
            like = min(
                sorts,
                key=lambda each: (
                    _contradictions(name, own, nodes[each], pools.get(each), taints),
                    offerings[each].capacity_type != own.capacity_type,
                    not kind or offerings[each].instance_type != kind,
                    round(size_distance(shape, shapes[each]), 2),
                    bool(own.zone) and offerings[each].zone != own.zone,
                    -unmatched[offerings[each]],
                ),
            )
            _, *signs, _ = _contradictions(name, own, nodes[like], pools.get(like), taints)
            is_same_size = size_distance(shape, shapes[like]) <= SAME_SIZE
            is_alike = own.pool == pool_names.get(like) or (is_same_size and not any(signs))
            unmatched[offerings[like]] -= int(there[0])
            bought = own.capacity_type or offerings[like].capacity_type
            price = loaded.prices.price(kind, offerings[like].zone, bought)
            if like in pools and size_distance(shape, shapes[like]) > SAME_SIZE:
                price, machine = _from_catalog(pools[like], like, kind, shape, bought) or (price, None)
            elif like in pools and price is None and bought != offerings[like].capacity_type:
                price, _ = _from_catalog(pools[like], like, kind, shape, bought) or (None, None)
            if price is None and like in prices and (ratio := _list_ratio(kind, offerings[like].instance_type, loaded)):
                price = prices[like] * ratio
            if price is None and like in prices:
                ratios = [mine / its for mine, its in zip(shape, shapes[like], strict=True) if mine and its]
                price = prices[like] * float(np.mean(ratios or [1.0]))
            if price and not there[0] and pooled.get(like) and not own.capacity_type:
                # It has no successor to show whether it was a spot node.
                model, offer = pools[like].given[like]
                price *= usual_prices[model.name] / offer.price
            offering = offerings[like]._replace(
                instance_type=machine.name if machine else kind or offerings[like].instance_type,
                zone=own.zone or offerings[like].zone,
                capacity_type=bought,
            )
        found.append(
            RecordedNode(
                name=name,
                there=there,
                like=like,
                price=price,
                created=created.get((name,)),
                machine=machine,
                offering=offering,
                is_alike=is_alike,
            )
        )
    return found


def recorded_cost(nodes: Sequence[RecordedNode], book: PriceBook) -> Floats:
    """Return what the nodes cost per hour at each of `History.run_times`, commitments included."""
    counts: dict[PricedNode, Floats] = defaultdict(lambda: np.zeros(len(nodes[0].there)))
    for node in nodes:
        if node.price is not None:
            counts[PricedNode(node.offering, node.price)] += node.there
    return hourly_curve(book, counts)


def _list_ratio(instance_type: str, model: str, loaded: LoadedSimulation) -> float | None:
    """Return how many times the estimated price of `model` another type costs, if the shapes of both are built in."""
    place = loaded.estimation.places.get(model)
    if place is None or instance_type == model:
        return None
    shape, model_shape = inferred(instance_type), inferred(model)
    return estimated_price(shape, place) / estimated_price(model_shape, place) if shape and model_shape else None


def _mean_prices(nodes: Iterable[str], pools: Mapping[str, Pool]) -> dict[str, float]:
    """Return the mean price of each instance type among the nodes that are in `pools`."""
    prices: dict[str, list[float]] = defaultdict(list)
    for name in nodes:
        if name in pools:
            machine, offer = pools[name].given[name]
            prices[machine.name].append(offer.price)
    return {instance_type: fmean(paid) for instance_type, paid in prices.items()}


def _from_catalog(
    pool: Pool, like: str, kind: str, shape: Sequence[float], bought: str
) -> tuple[float, MachineType] | None:
    """Return the price and type of the pool's cheapest instance of this size and capacity type."""
    model, terms = pool.given[like]
    found = [
        (offer.price, each)
        for each in pool.types
        if kind in {"", each.name} and (each.architecture, each.os) == (model.architecture, model.os)
        if size_distance(shape, [amount_of(each.allocatable.get(name)) for name in ("cpu", "memory")]) <= SAME_SIZE
        for offer in each.offers
        if offer.capacity_type == (bought or terms.capacity_type) and offer.zone in {"", terms.zone}
    ]
    return min(found, key=lambda each: pool.weighted(each[1], each[0]), default=None)


def node_ends(history: History) -> dict[str, float]:
    """Return the Unix time of the first scrape that lacked each removed node.

    Prometheus ends a series there with a staleness marker. Other stores, and imported data, keep showing it.
    """
    seen = largest(history.of(Signal.NODE_LAST_SEEN), "node", "fact")
    last = {node: time for (node, fact), time in seen.items() if fact == "node"}
    newest, interval = max(last.values(), default=0.0), max(history.scrape_interval, USUAL_SCRAPE)
    return {node: time + interval for node, time in last.items() if round(newest - time) >= interval}


def _contradictions(
    name: str, traits: NodeTraits, model: Object, pool: Pool | None, taints: set[str]
) -> tuple[bool, ...]:
    """Return the signs that a removed node was of another pool than `model`, the strongest first.

    `taints` has the keys that tell pools apart. GKE and AKS name a node after its pool.
    """
    labels = dig(model, "metadata", "labels") or {}
    return (
        pool is None or traits.pool != pool.name,
        traits.taints & taints != lasting_taints(model) & taints,
        bool(traits.gpus) and not gpus_of(dig(model, "status", "allocatable") or {}),
        not any(f"-{labels[key]}-" in name for key in POOL_LABELS if key in labels),
    )


def nodes_at_start(
    nodes: Mapping[str, Object],
    recorded: Sequence[RecordedNode],
    pooled: Collection[str],
    pinned: Collection[str],
    out: Output,
    zones: Mapping[str, str] | None = None,
) -> dict[str, Object]:
    """Return the run's initial nodes: those of pools as they were at the start, and all others as they are today.

    They are keyed by their recorded names.
    A simulated node autoscaler manages the nodes in `pooled`. Those in `pinned` hold what cannot be recreated.
    `zones` has the zones of removed nodes, where they are known.
    """
    first = {each.name: each for each in recorded if each.there[0]}
    if not first:
        return dict(nodes)
    later = [name for name in nodes if name in pooled and name not in first]
    result = {name: each for name, each in nodes.items() if name not in later}
    for gone in (each for each in first.values() if each.name not in nodes and each.like in pooled):
        # A later node with the same pool, offering and CPU replaces the removed node, and keeps its own pods.
        model = nodes[gone.like] if gone.machine is None else _of_type(nodes[gone.like], gone.machine)
        if zones and gone.name in zones:
            model = _in_zone(model, zones[gone.name], nodes.values())
        heir = next((name for name in later if _sort(nodes[name]) == _sort(model)), None)
        if heir is not None:
            later.remove(heir)
        result[gone.name] = _as_node(nodes[heir] if heir else model, heir or gone.name, gone.created)
        out.warn("history: in place of {}, the run begins with copies of the snapshot's most similar nodes", gone.name)
    return result | {name: nodes[name] for name in later if name in pinned}


def _of_type(model: Object, machine: MachineType) -> Object:
    labels = {**model["metadata"]["labels"], **machine.labels, INSTANCE_TYPE_LABEL: machine.name}
    status = {**model["status"], "capacity": dict(machine.capacity), "allocatable": dict(machine.allocatable)}
    return {**model, "metadata": {**model["metadata"], "labels": labels}, "status": status}


def _in_zone(model: Object, zone: str, nodes: Iterable[Object]) -> Object:
    """Return the node in another zone. Providers and CSI drivers repeat the zone in labels of their own."""
    labelled = (dig(each, "metadata", "labels") or {} for each in nodes)
    theirs = next((each for each in labelled if each.get(ZONE_LABEL) == zone), {})
    labels = {
        key: theirs.get(key, text) if key.endswith(("/zone", "/zone-id")) else text
        for key, text in model["metadata"]["labels"].items()
    }
    return {**model, "metadata": {**model["metadata"], "labels": labels}}


def _sort(node: Object) -> object:
    labels = dig(node, "metadata", "labels") or {}
    return [labels.get(key) for key in POOL_LABELS], offering_of(labels), dig(node, "status", "allocatable", "cpu")


def _as_node(model: Object, name: str, created: float | None) -> Object:
    node = deepcopy(model)
    meta = node["metadata"]
    if name != key_of(model).name:
        meta |= {"name": name, "uid": f"recorded-{name}", "ownerReferences": []}
        meta["labels"] = {**(meta.get("labels") or {}), HOSTNAME_LABEL: name}
        (node.get("spec") or {}).pop("providerID", None)
    if created:
        meta["creationTimestamp"] = timestamp(created)
    return node
