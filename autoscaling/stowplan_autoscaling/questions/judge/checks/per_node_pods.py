"""Check that added replicas leave new nodes room for the pods that an operator runs on each node.

No run gives a new node such pods, and no node autoscaler keeps room for them as it does for a DaemonSet.
"""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from contextlib import suppress
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.engine.rehearsals.next_release import CongestedError
from stowplan_autoscaling.cosim.engine.rehearsals.scaled_up import CrowdedNode, ScaledUpCluster
from stowplan_autoscaling.cosim.results.findings.causes.room import quantity
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.gaps import new_gap

if TYPE_CHECKING:
    from stowplan_autoscaling.inputs.spec.recording import Gap

    from .rollout import Releases


def per_node_gaps(before: Releases, after: Releases, changed: Sequence[str]) -> Iterator[Gap]:
    """Yield a gap if more new nodes lack that room once the changed workloads have their peak replicas."""
    grown = [name for name in changed if after.peaks.get(name, 0) > before.peaks.get(name, 0)]
    if not grown or not after.loaded.pools or not any(need.is_per_node for need in after.loaded.needs.values()):
        return
    # The rehearsal of the rollouts reports congestion.
    with suppress(CongestedError):
        crowded = _crowded_nodes(after, grown)
        if crowded and len(crowded) > len(_crowded_nodes(before, grown)):
            node = crowded[0]
            reason = (
                f"more replicas of {some_of(grown, 1)} leave a new node no room for the pods that an operator runs on "
                f"each node, such as that of {node.example}"
            )
            room = f"{quantity(node.resource, node.needed)} {node.resource}"
            remedy = f"choose requests or an instance type with which {room} stays free on each node"
            yield new_gap("operator-unknown", reason, remedy=remedy, workloads=grown, bears_on="Always")


def _crowded_nodes(side: Releases, grown: Sequence[str]) -> list[CrowdedNode]:
    peaks = {name: side.peaks[name] for name in grown if name in side.peaks}
    return ScaledUpCluster(side.loaded, {**side.usual, **peaks}).crowded_nodes(peaks)
