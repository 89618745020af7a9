"""Describe the pools that have no node in the snapshot, or none at the start of the window."""

from __future__ import annotations

from collections.abc import Collection, Iterator, Sequence
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.node_groups import MAX_PODS
from stowplan_autoscaling.cosim.loading.owners import at, entries, put
from stowplan_autoscaling.cosim.loading.pools.sample_nodes import SAMPLE
from stowplan_autoscaling.inputs.spec.cluster import Taint
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.node_pools import NodePool
from stowplan_autoscaling.questions.fitting.history import History, Signal
from stowplan_autoscaling.questions.fitting.jobs.pod_runs import PodRun
from stowplan_autoscaling.questions.fitting.node_traits import (
    SAME_SIZE,
    NodeTraits,
    gpus_of,
    lasting_taints,
    node_traits,
    shape_of,
    size_distance,
)
from stowplan_autoscaling.questions.fitting.output import Output, quantity, timestamp
from stowplan_autoscaling.questions.fitting.snapshot import Object, dig, key_of
from stowplan_autoscaling.questions.fitting.spellings import resource_names
from stowplan_autoscaling.supply.pools import (
    HOSTNAME_LABEL,
    KARPENTER_POOL_LABEL,
    ON_DEMAND,
    POOL_LABEL,
    MachineType,
    Offer,
    Pool,
)

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

    from .counts import RecordedNode

_NOTABLE_SHARE: Final = 0.05
"""An unknown node group withholds a verdict if it has this share of the recorded node-hours."""


def rebuilt_nodes(history: History, loaded: LoadedSimulation) -> list[Object]:
    """Return one removed node for each offering that a NodePool without nodes had in the window."""
    pools = [*loaded.pools, *_pools_without_types(loaded)]
    if all(pool.given for pool in pools):
        return []
    traits = node_traits(history)
    recorded = {series.label("node") for series in history.of(Signal.NODES)}
    found: dict[tuple[str, str, Offer], Object] = {}
    for name in sorted(recorded - {node.name for node in loaded.of("Node")}):
        node = traits[name]
        pool = _pool_of(node, pools, knows_taints=Signal.NODE_TRAITS in history.signals)
        if pool is None or pool.given or not pool.origin or not all(node.shape):
            continue
        machine = _machine_of(node, pool) or MachineType(name=node.instance_type, capacity={}, allocatable={})
        usual = min(machine.offers, key=lambda offer: offer.price, default=Offer("", ON_DEMAND, 0.0))
        offer = Offer(node.zone or usual.zone, node.capacity_type or usual.capacity_type, 0.0)
        if machine.name and (pool.name, machine.name, offer) not in found:
            found[pool.name, machine.name, offer] = _node(name, node, pool, machine, offer, history.start)
    return list(found.values())


def sample_nodes(
    objects: Sequence[Object], first: Collection[str], recorded: Sequence[RecordedNode], pools: Sequence[Pool]
) -> Iterator[Object]:
    """Yield a sample node for each offering of the pools that had none of the recorded nodes in `first`."""
    nodes = {key_of(value).name: value for value in objects if value["kind"] == "Node"}
    models = {*first, *(node.like for node in recorded if node.name in first)}
    for pool in pools:
        if models.isdisjoint(pool.given):
            offerings = {(machine.name, offer): name for name, (machine, offer) in pool.given.items()}
            yield from (put(nodes[name], ("metadata", "annotations", SAMPLE), "true") for name in offerings.values())


def check_pools_known(runs: Sequence[PodRun], history: History, loaded: LoadedSimulation, out: Output) -> None:
    """Report the removed nodes that ran one-off pods, and had GPUs or a taint that nothing in the snapshot has."""
    todays = [node.value for node in loaded.of("Node")]
    known_taints = {key for node in todays for key in lasting_taints(node)}
    known_taints |= {taint.key for pool in loaded.pools for taint in (*pool.taints, *pool.startup_taints)}
    offered = [dig(node, "status", "allocatable") or {} for node in todays]
    has_gpus = any(map(gpus_of, [*offered, *(machine.allocatable for pool in loaded.pools for machine in pool.types)]))
    traits, unknown = node_traits(history), set()
    for run in runs:
        node = traits[run.node]
        if run.traits.tolerated_keys & node.taints - known_taints or (node.gpus and not has_gpus):
            unknown.add(run.node)
    unknown -= {key_of(node).name for node in todays}
    if not unknown:
        return
    samples = {series.label("node"): len(series.times) for series in history.of(Signal.NODES)}
    is_large = sum(samples.get(name, 0) for name in unknown) >= _NOTABLE_SHARE * sum(samples.values())
    reason = f"the snapshot does not describe the node group of {some_of(sorted(unknown), 2)}, which ran one-off pods"
    out.gap("pool-unknown", reason, bears_on="Nodes" if is_large else "Nothing")


def _pools_without_types(loaded: LoadedSimulation) -> Iterator[Pool]:
    """Yield Karpenter's NodePools that allow no type of any node or of the catalog, and so were not loaded."""
    known = {pool.name for pool in loaded.pools}
    known |= {dig(node.value, "metadata", "labels", KARPENTER_POOL_LABEL) for node in loaded.of("Node")}
    for manifest in loaded.pool_objects:
        if manifest.kind == "NodePool" and manifest.api_version.startswith("karpenter.") and manifest.name not in known:
            template = at(manifest.value, "spec", "template")
            rules = [rule for rule in entries(at(template, "spec"), "requirements") if rule.get("operator") == "In"]
            labels = {rule["key"]: rule["values"][0] for rule in rules if len(rule.get("values") or ()) == 1}
            spec = NodePool.model_construct(
                name=manifest.name,
                labels={**labels, **at(template, "metadata", "labels")},
                taints=tuple(Taint.model_construct(**taint) for taint in entries(at(template, "spec"), "taints")),
            )
            yield Pool(spec=spec, types=(), origin=manifest.described)


def _pool_of(node: NodeTraits, pools: Sequence[Pool], *, knows_taints: bool) -> Pool | None:
    """Return the recorded pool, or else the one that has the most of the node's taints and can launch its like."""
    if node.pool:
        return next((pool for pool in pools if pool.name == node.pool), None)
    possible = [pool for pool in pools if _machine_of(node, pool)]
    if not knows_taints:
        return max(possible, key=lambda pool: bool(pool.given), default=None)
    possible = [pool for pool in possible if all(taint.key in node.taints for taint in pool.taints)]
    return max(possible, key=lambda pool: (len(pool.taints), bool(pool.given)), default=None)


def _machine_of(node: NodeTraits, pool: Pool) -> MachineType | None:
    """Return the recorded instance type, or else the pool's cheapest of the node's size."""
    if node.instance_type:
        return next((machine for machine in pool.types if machine.name == node.instance_type), None)
    alike = (
        machine
        for machine in pool.types
        if machine.offers and gpus_of(machine.allocatable) >= node.gpus
        if size_distance(node.shape, shape_of(machine.allocatable)) <= SAME_SIZE
    )
    return min(
        alike, key=lambda machine: min(pool.weighted(machine, offer.price) for offer in machine.offers), default=None
    )


def _node(name: str, traits: NodeTraits, pool: Pool, machine: MachineType, offer: Offer, start: int) -> Object:
    labels = pool.labels(machine, offer)
    del labels[POOL_LABEL]
    labels |= {HOSTNAME_LABEL: name, "karpenter.sh/registered": "true", "karpenter.sh/initialized": "true"}
    names = resource_names(machine.allocatable)
    recorded = {names[spelled]: quantity(amount) for spelled, amount in traits.allocatable.items() if spelled in names}
    allocatable = {"pods": MAX_PODS, **machine.allocatable, **recorded}
    return {
        "apiVersion": "v1",
        "kind": "Node",
        "metadata": {"name": name, "uid": f"recorded-{name}", "creationTimestamp": timestamp(start), "labels": labels},
        "spec": {"taints": [{"key": taint.key, "value": taint.value, "effect": taint.effect} for taint in pool.taints]},
        "status": {
            "capacity": {**allocatable, **machine.capacity},
            "allocatable": allocatable,
            "conditions": [{"type": "Ready", "status": "True"}],
        },
    }
