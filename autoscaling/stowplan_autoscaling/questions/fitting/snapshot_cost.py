"""Price the nodes of a snapshot. That needs neither its workloads nor their usage, so it is the first figure."""

from __future__ import annotations

from collections.abc import Sequence

from stowplan_autoscaling.base.text.amounts import counted, money
from stowplan_autoscaling.cosim.engine.diagnosis.kept_nodes import HOURS_A_MONTH
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.pool_objects import is_pool_kind
from stowplan_autoscaling.cosim.loading.queries.node_prices import initial_rate, priced_nodes
from stowplan_autoscaling.inputs.ecosystem.clouds.aws import FARGATE
from stowplan_autoscaling.inputs.errors import InputError

from .history import History
from .output import Output
from .preparing import load_snapshot, snapshot_spec
from .settings import Settings
from .snapshot import Object, key_of


def snapshot_cost(objects: Sequence[Object], prices: History | None, settings: Settings) -> str:
    """Return a sentence with the monthly cost of the snapshot's nodes, or "" if none of them has a price yet."""
    supply = [
        found
        for found in objects
        if found["kind"] == "Node" or is_pool_kind(found["kind"], found.get("apiVersion", ""))
    ]
    # A Fargate node costs what its pod does.
    fargate = {key_of(node).name for node in supply if FARGATE in at(node, "metadata", "labels").items()}
    supply += [pod for pod in objects if pod["kind"] == "Pod" and at(pod, "spec").get("nodeName") in fargate]
    out = Output()
    try:
        loaded = load_snapshot(snapshot_spec(supply, prices, settings, out), out.files, settings)
    except InputError:
        # The history may supply what is missing. If it does not, the fit reports the error.
        return ""
    nodes = priced_nodes(loaded).values()
    monthly = HOURS_A_MONTH * initial_rate(loaded) if nodes else 0.0
    if not monthly:
        return ""
    parts = [f"{money(monthly, loaded.prices.currency)} a month at today's {counted(len(nodes), 'node')}"]
    estimates = {(capacity_type, price) for _, capacity_type, price in loaded.estimated_prices}
    if estimated := sum((node.offering.capacity_type, node.price) in estimates for node in nodes):
        parts.append(f"{estimated:,} of them at an estimated price")
    if unpriced := len(loaded.of("Node")) - len(nodes):
        parts.append(f"plus {counted(unpriced, 'node')} without a price")
    if loaded.prices.commitments:
        parts.append("with commitments")
    return f"{', '.join(parts)}; the answer averages the nodes over time"
