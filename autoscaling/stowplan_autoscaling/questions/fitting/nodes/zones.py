"""Infer the zones of removed nodes, where no series records them, from the pods on them that spread over zones."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.owners import pod_spec_in
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.history import History
from stowplan_autoscaling.questions.fitting.node_traits import node_traits
from stowplan_autoscaling.questions.fitting.snapshot import Owners, dig
from stowplan_scheduler.names import ZONE_LABEL

from .placement import first_pods

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

    from .counts import RecordedNode

_PASSES: Final = 3


def likely_zones(
    recorded: Sequence[RecordedNode], history: History, loaded: LoadedSimulation, owners: Owners
) -> dict[str, str]:
    """Return the zones in which removed nodes spread the window's first pods most evenly.

    A recorded zone is kept. Other nodes without such pods are left out.
    """
    pods = _spread_pods(history, loaded, owners)
    todays = {each.name: dig(each.value, "metadata", "labels", ZONE_LABEL) for each in loaded.of("Node")}
    found = {name: node.zone for name, node in node_traits(history).items() if node.zone and name not in todays}
    todays |= found
    in_zone: dict[str, Counter[Key]] = defaultdict(Counter)
    for name in pods.keys() & todays.keys():
        in_zone[todays[name]].update(pods[name])
    gone = [each for each in recorded if each.there[0] and each.name in pods and each.name not in todays]
    gone.sort(key=lambda each: -pods[each.name].total())
    choices = {each.name: zones for each in gone if (zones := _possible_zones(each, loaded))}
    for _ in range(_PASSES):
        for name, zones in choices.items():
            own = pods[name]
            if name in found:
                in_zone[found[name]].subtract(own)
            siblings = [sum(count * in_zone[zone][key] for key, count in own.items()) for zone in zones]
            found[name] = zones[siblings.index(min(siblings))]
            in_zone[found[name]].update(own)
    return found


def _spread_pods(history: History, loaded: LoadedSimulation, owners: Owners) -> dict[str, Counter[Key]]:
    """Return how many pods each node had at the start, for each ReplicaSet that spreads over zones."""
    spreading = {
        each.ref
        for each in loaded.of("ReplicaSet")
        for rule in pod_spec_in(each.value).get("topologySpreadConstraints") or ()
        if rule.get("topologyKey") == ZONE_LABEL
    }
    found: dict[str, Counter[Key]] = defaultdict(Counter)
    for replica_set, pods in first_pods(history, loaded, owners).items():
        for pod in pods if replica_set in spreading else ():
            found[pod.label("node")][replica_set] += 1
    return found


def _possible_zones(node: RecordedNode, loaded: LoadedSimulation) -> list[str]:
    """Return the zones of the pool's nodes that offer this node's type, beginning with that of its stand-in."""
    pool = next((each for each in loaded.pools if node.like in each.given), None)
    if pool is None:
        return []
    machine, terms = pool.given[node.like]
    kind = (node.machine or machine).name
    offers = [offer for each in pool.types if each.name == kind for offer in each.offers]
    offered = {each.zone for each in offers if each.capacity_type == terms.capacity_type}
    used = {offer.zone for _, offer in pool.given.values()}
    return sorted(offered & used - {""}, key=lambda zone: (zone != terms.zone, zone))
