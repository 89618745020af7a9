"""Sample nodes, which describe a pool that has no node at the start of a run.

Node groups and instance types are derived from nodes, so the loader needs one even where the run must not have it.
"""

from __future__ import annotations

from collections.abc import Sequence
from dataclasses import replace
from typing import Final

from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.supply.pools import Pool

SAMPLE: Final = "stowplan.io/sample"
"""The annotation of a sample node."""


def without_samples(objects: Sequence[Manifest], pools: Sequence[Pool]) -> tuple[list[Manifest], tuple[Pool, ...]]:
    """Return the objects and the pools without the sample nodes."""
    nodes = (manifest for manifest in objects if manifest.kind == "Node")
    samples = {node.name for node in nodes if SAMPLE in at(node.value, "metadata", "annotations")}

    def emptied(pool: Pool) -> Pool:
        given = {name: machine for name, machine in pool.given.items() if name not in samples}
        return replace(pool, given=given, drifted=pool.drifted - samples)

    kept = [manifest for manifest in objects if manifest.kind != "Node" or manifest.name not in samples]
    return kept, tuple(map(emptied, pools))
