"""Find the new startup taints that nothing in a cluster is known to remove. A run removes every one of them."""

from __future__ import annotations

import re
from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.owners import at, entries, image_names
from stowplan_autoscaling.cosim.loading.schema.marks import CLOUD_DOMAINS, is_in_domains
from stowplan_autoscaling.cosim.loading.workloads.pool_use import pod_of, problem_of
from stowplan_autoscaling.inputs.ecosystem.clouds import group_labels
from stowplan_autoscaling.inputs.ecosystem.node_agents import TAINT_AGENTS
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_scheduler.tolerations import is_tolerated

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest
    from stowplan_autoscaling.inputs.spec.recording import Gap
    from stowplan_autoscaling.supply.pools import Pool
    from stowplan_scheduler.objects import Pod, Taint

_OF_KUBERNETES: Final = re.compile(
    r"node\.kubernetes\.io/(not-ready:\w+|network-unavailable:NoSchedule)"
    r"|node\.cloudprovider\.kubernetes\.io/uninitialized:\w+|karpenter\.sh/unregistered:NoExecute"
)
"""The control plane removes these taints, each written as key:effect."""


def startup_taint_gaps(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[Gap]:
    """Yield a gap for each startup taint that a change gives to a pool of a real cluster, if it may stay for good."""
    nodes = {node.name: node for node in before.of("Node") if node.dumped}
    if not nodes:
        return
    # A pool whose node has lost the taint shows that this cluster removes it.
    removed = {
        taint.key
        for pool in before.pools
        for taint in pool.startup_taints
        if any(name in nodes and not _has_taint(nodes[name], taint.key) for name in pool.given)
    }
    earlier = {(pool.name, taint.key) for pool in before.pools for taint in pool.startup_taints}
    daemons = after.of("DaemonSet")
    for pool in after.pools:
        for taint in pool.startup_taints:
            if (pool.name, taint.key) in earlier or taint.effect == "PreferNoSchedule":
                continue
            agents = list(_agents_for(taint, pool, daemons))
            labelled = replace(pool, open_labels={**_cloud_labels(nodes.values()), **pool.open_labels})
            is_removed = any(_starts_on(labelled, pod, taint) for pod in agents) if agents else taint.key in removed
            if not (is_removed or _OF_KUBERNETES.fullmatch(f"{taint.key}:{taint.effect}")):
                reason = f"nothing in this cluster is known to remove the startup taint {taint.key} of pool {pool.name}"
                yield new_gap("startup-taint", reason)


def _has_taint(node: Manifest, key: str) -> bool:
    return any(taint.get("key") == key for taint in entries(at(node.value, "spec"), "taints"))


def _cloud_labels(nodes: Iterable[Manifest]) -> dict[str, str]:
    """Return the labels that the cloud has given to all nodes, and that those of a new pool are taken to get too."""
    shared = set.intersection(*(set(at(node.value, "metadata", "labels").items()) for node in nodes))
    return {key: value for key, value in shared if is_in_domains(key, CLOUD_DOMAINS) and key not in group_labels()}


def _agents_for(taint: Taint, pool: Pool, daemons: Sequence[Manifest]) -> Iterator[Pod]:
    """Yield a pod of each DaemonSet that is known to remove a taint."""
    # Cilium's settings may give its taint another key.
    agent = "cilium" if taint in pool.agent_taints.values() else TAINT_AGENTS.get(taint.key)
    if agent is None:
        return
    for template in (daemon.template for daemon in daemons):
        if any(agent in image.rpartition("/")[2] for image in image_names(template)):
            yield pod_of({}, at(template, "spec"))


def _starts_on(pool: Pool, agent: Pod, taint: Taint) -> bool:
    """Return whether an agent may start on a node of a pool while that has a startup taint."""
    return is_tolerated(taint, agent.spec.tolerations) and not problem_of(agent, pool)
