"""Tell whether a pool is fluid: whether its nodes follow the sum of its requests.

The thresholds are chosen, and checked by `make test-small-run`.
"""

from __future__ import annotations

from collections.abc import Collection
from typing import TYPE_CHECKING, Final

import numpy as np

from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.queries.amounts import COMPUTE
from stowplan_autoscaling.cosim.loading.queries.placement import Placement, required_terms
from stowplan_autoscaling.supply.pools import HOSTNAME_LABEL

if TYPE_CHECKING:
    from .holds import Kind, PoolHold

LEAST_NODES: Final = 10
_SMALL_POD: Final = 1 / 8
_MOST_IN_LARGE_PODS: Final = 0.1
_LEAST_EXPLAINED: Final = 0.6
"""If the constraints force less than this share of the nodes, something else keeps them, such as a preferred rule."""
_BY_PODS: Final[tuple[Kind, ...]] = ("resource", "pod-slots", "anti-affinity", "host-port")
_HOLDERS: Final[dict[Kind, str]] = {
    "resource": "the resource {}",
    "pod-slots": "the limit of pods on a node",
    "anti-affinity": "the anti-affinity of {}",
    "host-port": "the host port {}",
    "minimum": "a minimum",
    "fixed": "the number of fixed nodes",
    "kept": "a rule against scale-down",
}


def title_of(hold: PoolHold) -> str:
    """Return a name for some pools in a sentence."""
    named = [pool for pool in hold.pools if pool]
    if len(named) > 1:
        return f"the pool {named[0]} (with those that share its pods)"
    return f"the pool {named[0]}" if named else "the set of fixed nodes"


def share_held_by_requests(hold: PoolHold) -> float:
    """Return the share of the window in which CPU or memory holds a pool above its minimum."""
    return float((hold.held_by("cpu", "memory") & ~hold.held_by("minimum", "fixed")).mean())


def why_not_fluid(hold: PoolHold, changed: Collection[str] = ()) -> str:
    """Return a clause that says why a pool is not fluid, or "" if it is. The `changed` workloads must be small too."""
    title = title_of(hold)
    if share_held_by_requests(hold) <= 0.5 or hold.held_by(*_BY_PODS).any():
        others = [name for name in hold.forced if name.kind in _HOLDERS and hold.held_by(name.kind).any()]
        if not others:
            return f"{title} is empty for most of the window"
        kind, subject = max(others, key=lambda name: (name.kind != "kept", hold.forced[name].max()))
        return f"{_HOLDERS[kind].format(subject)} sets the size of {title}"
    if max(len(hold.nodes), hold.needed.mean()) < LEAST_NODES:
        return f"{title} has fewer than {LEAST_NODES} nodes, so its cost moves in steps"
    requests = {name: pods.size * pods.number.mean() for name, pods in hold.workloads.items()}
    large = [name for name, pods in hold.workloads.items() if (pods.size > _SMALL_POD * hold.offered[COMPUTE]).any()]
    if own := [name for name in large if name in changed]:
        return f"the pods of {own[0]} are so large that their packing decides the cost"
    if np.any(sum(requests[name] for name in large) > _MOST_IN_LARGE_PODS * sum(requests.values())):
        return f"the pods of {title} are so large that their packing decides the cost"
    if max(hold.needed[0], hold.needed.mean()) < _LEAST_EXPLAINED * len(hold.nodes):
        return f"{title} has far more nodes than its requests need"
    if not hold.next_node_costs_the_mean:
        return f"commitments make the next node of {title} cost other than the mean"
    return ""


def may_get_own_nodes(placement: Placement, hold: PoolHold, workload: str) -> bool:
    """Return whether each new or larger pod of a workload may get a node, although others have room for it."""
    pod, spec = placement.pod(workload), placement.workloads[workload].pod_spec
    spreads = entries(spec, "topologySpreadConstraints")
    terms = required_terms(placement.workloads[workload], "podAntiAffinity")
    terms = [*terms, *(spread for spread in spreads if spread.get("whenUnsatisfiable") == "DoNotSchedule")]
    # Karpenter heeds preferences too, but can consolidate their nodes until each node has such a pod.
    is_on_every_node = hold.workloads[workload].number.max() > max(len(hold.nodes), hold.needed.max())
    if placement.loaded.spec.supply.karpenter is not None and is_on_every_node:
        preferred = entries(at(spec, "affinity", "podAntiAffinity"), "preferredDuringSchedulingIgnoredDuringExecution")
        terms += [*spreads, *(at(term, "podAffinityTerm") for term in preferred)]
    has_host_port = any(port.host_port for container in pod.spec.containers for port in container.ports)
    return has_host_port or any(term.get("topologyKey") == HOSTNAME_LABEL for term in terms)
