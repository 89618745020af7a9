"""Find the new startup taints that nothing in a cluster is known to remove. A run removes every one of them."""

from __future__ import annotations

import re
from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.loading.checks.pool_use import pod_of
from stowplan_autoscaling.loading.owners import at, entries, image_names, template_of
from stowplan_autoscaling.spec.gaps import new_gap
from stowplan_scheduler.tolerations import is_tolerated

if TYPE_CHECKING:
    from stowplan_autoscaling.loading.load import LoadedSimulation
    from stowplan_autoscaling.loading.manifests import Manifest
    from stowplan_autoscaling.spec.recording import Gap
    from stowplan_autoscaling.supply.pools import Pool
    from stowplan_scheduler.objects import Taint

_OF_KUBERNETES: Final = re.compile(
    r"node\.kubernetes\.io/(not-ready|network-unavailable)|node\.cloudprovider\.kubernetes\.io/uninitialized"
    r"|karpenter\.sh/unregistered"
)
"""The control plane removes these taints."""
_AGENTS: Final = {
    "node.cilium.io/agent-not-ready": "cilium",
    "ebs.csi.aws.com/agent-not-ready": "aws-ebs-csi-driver",
    "efs.csi.aws.com/agent-not-ready": "aws-efs-csi-driver",
    "fsx.csi.aws.com/agent-not-ready": "aws-fsx-csi-driver",
    "s3.csi.aws.com/agent-not-ready": "aws-mountpoint-s3-csi-driver",
}
"""Each of these taints goes when a DaemonSet with this text in its image is ready on the node."""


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
            if (pool.name, taint.key) in earlier or taint.key in removed or taint.effect == "PreferNoSchedule":
                continue
            if not (_OF_KUBERNETES.fullmatch(taint.key) or _has_agent(taint, pool, daemons)):
                reason = f"nothing in this cluster is known to remove the startup taint {taint.key} of pool {pool.name}"
                yield new_gap("startup-taint", reason)


def _has_taint(node: Manifest, key: str) -> bool:
    return any(taint.get("key") == key for taint in entries(at(node.value, "spec"), "taints"))


def _has_agent(taint: Taint, pool: Pool, daemons: Sequence[Manifest]) -> bool:
    """Return whether the agent that removes a taint runs here, and may start on a node that has the taint."""
    # Cilium's settings may give its taint another key.
    agent = "cilium" if taint in pool.agent_taints.values() else _AGENTS.get(taint.key)
    if agent is None:
        return False
    for template in map(template_of, daemons):
        is_agent = any(agent in image for image in image_names(template))
        if is_agent and is_tolerated(taint, pod_of({}, at(template, "spec")).spec.tolerations):
            return True
    return False
