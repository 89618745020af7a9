"""Which Machines without a node a pool must spare, and what it tells the user to do with them.

A Node object can vanish while its machine runs, as after a restore of etcd or a careless `kubectl delete node`. One
lost node is most likely a dead machine, but several are not. The rule needs no memory, so it survives a restart.
"""

from __future__ import annotations

from collections.abc import Collection, Iterable
from typing import Final

from stowplan_autoscaling.inputs.spec.errors import some_of

from .machines import Machine
from .report import NODES_LOST, PoolError

_MOST_NAMES: Final = 10


def lost_together(lost: Iterable[Machine]) -> set[str]:
    """Return the names of a Cluster's lost Machines that may still run, if there are two or more."""
    names = {machine.metadata.name for machine in lost if not machine.is_terminated}
    return names if len(names) > 1 else set()


def nodes_lost(spared: Collection[str], namespace: str) -> PoolError:
    """Return the condition of a pool that spares these Machines."""
    message = (
        f"{len(spared)} Machines of the Cluster have lost their nodes and may still run, so the pool removes none of "
        f"them: {_listed(spared)}. To repair this, {_repair(namespace)}. "
        "When only one is left, the pool removes it after maxNodeProvisionTime"
    )
    return PoolError(NODES_LOST, message)


def foreign_or_lost(joined: Collection[str], namespace: str) -> str:
    """Return why a pool stops if none of the Machines with a nodeRef has a node here."""
    return (
        "no Machine of its Cluster has the provider ID of a node here. Check that spec.target belongs to this cluster. "
        f"If it does, its Machines ({_listed(joined)}) have lost their nodes: {_repair(namespace)}"
    )


def _listed(names: Collection[str]) -> str:
    return some_of(sorted(names), _MOST_NAMES)


def _repair(namespace: str) -> str:
    return (
        "restart the kubelet of each one that runs, and delete the others in the management cluster with "
        f"`kubectl delete machine -n {namespace} NAME`"
    )
