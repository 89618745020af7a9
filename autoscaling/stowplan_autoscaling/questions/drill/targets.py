"""Choose the nodes and zones that drills lose."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.results.report import NodeShare
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.needs import ONE_POD, Need

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_ALL_NODES: Final = 6
"""In a cluster of up to this many nodes, each is lost in turn."""


def exposed(nodes: Sequence[NodeShare], needs: Mapping[str, Need]) -> dict[str, set[str]]:
    """Return, by node, the workloads that have fewer replicas than they need on the other nodes."""
    totals = _totals(nodes)
    found: dict[str, set[str]] = {each.node: set() for each in nodes}
    for node in nodes:
        for name in node.pods:
            need = needs.get(name, ONE_POD)
            group = need.peers or (name,)
            serving = sum(totals[each] for each in group)
            if serving - sum(node.pods.get(each, 0) for each in group) < need.at(max(serving, need.replicas)):
                found[node.node].add(name)
    return found


def critical_nodes(nodes: Sequence[NodeShare], loaded: LoadedSimulation) -> list[NodeShare]:
    """Return the nodes whose loss should hurt most, one for each measure; in a small cluster, all nodes with pods."""
    used = [each for each in nodes if each.pods]
    if len(used) <= _ALL_NODES:
        return used or list(nodes[:1])
    totals, below = _totals(nodes), exposed(nodes, loaded.needs)
    measures: list[Callable[[NodeShare], float]] = [
        lambda node: len(below[node.node]),
        # Nobody expects these to go down, and the many single replicas would outweigh them.
        lambda node: sum(totals[name] > 1 for name in below[node.node]),
        lambda node: sum(count for name, count in node.pods.items() if Key.parse(name).kind != "Deployment"),
        lambda node: node.cpu,
    ]
    chosen: list[NodeShare] = []
    for measure in measures:
        rest = [each for each in used if each not in chosen]
        chosen.append(
            max(rest, key=lambda node: (measure(node), sum(n / totals[name] for name, n in node.pods.items())))
        )
    doubtful = max(used, key=lambda node: _majorities(node, totals, loaded.needs))
    if doubtful not in chosen and _majorities(doubtful, totals, loaded.needs):
        chosen.append(doubtful)
    return chosen


def pods_by_target(kind: str, nodes: Sequence[NodeShare]) -> dict[str, Counter[str]]:
    """Return the serving pods of each workload, by zone for the zone drill and else by node."""
    pods: dict[str, Counter[str]] = defaultdict(Counter)
    for node in nodes:
        if target := node.zone if kind == "zone" else node.node:
            pods[target].update(node.pods)
    return dict(pods)


def targets_after_fix(
    workloads: Collection[str], target: str, lost: Counter[str], pods: Mapping[str, Counter[str]]
) -> list[str]:
    """Return the few targets whose loss hits all these workloads, given where the `pods` are with a fix.

    Without the fix, `target` had the pods `lost`. A workload with fewer pods there now is hit where it has the most.
    """
    untested: list[list[str]] = []
    for name in sorted(workloads):
        if target in pods and pods[target][name] >= lost[name]:
            untested.append([target])
        elif most := max((counts[name] for counts in pods.values()), default=0):
            untested.append([place for place, counts in pods.items() if counts[name] == most])
    chosen = []
    while untested:
        hits = Counter(place for places in untested for place in places)
        _, _, best = max((count, place == target, place) for place, count in hits.items())
        chosen.append(best)
        untested = [places for places in untested if best not in places]
    return chosen


def _majorities(node: NodeShare, totals: Mapping[str, int], needs: Mapping[str, Need]) -> int:
    """Return how many StatefulSets whose need is not known would lose their majority with a node."""
    sets = [name for name in node.pods if Key.parse(name).traits.holds_data and totals[name] > 2]
    return sum(needs.get(name, ONE_POD).source == "default" and 2 * node.pods[name] >= totals[name] for name in sets)


def _totals(nodes: Sequence[NodeShare]) -> Counter[str]:
    totals: Counter[str] = Counter()
    for each in nodes:
        totals.update(each.pods)
    return totals
