"""Gather what the started cluster of a snapshot shows before any pod moves."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

from stowplan_autoscaling.cosim.engine.diagnosis.survey import survey
from stowplan_autoscaling.cosim.loading.known import labels_of_node
from stowplan_autoscaling.cosim.loading.pools.members import offering_of
from stowplan_autoscaling.cosim.results.findings.edits import Fixes
from stowplan_autoscaling.cosim.results.report import Finding, FindingCost
from stowplan_autoscaling.cosim.results.survey import StartedCluster, SurveyedNode

from .dump import Dump
from .spare_replicas import spare_replica_findings
from .unsettled import hpa_readings, lacking_pods, pending_findings, unsettled_scalers

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.engine.assembly import Assembly
    from stowplan_autoscaling.cosim.results.node_map import NodeMap
    from stowplan_autoscaling.supply.pools import Offer


def read_cluster(
    cluster: Assembly, node_map: NodeMap, dump: Dump, symptoms: Sequence[Finding]
) -> tuple[list[SurveyedNode], StartedCluster]:
    """Return the nodes of a cluster that has not run yet, and the other facts about it."""
    loaded = cluster.world.simulation
    is_estimate = _has_estimated_price(cluster)
    prices = FindingCost(currency=loaded.prices.currency if loaded.has_prices else "", is_estimate=is_estimate)
    nodes, findings = survey(cluster, node_map, prices)
    lacking = lacking_pods(dump)
    down = {symptom.down_workload for symptom in symptoms if symptom.down_workload}
    broken = {name for symptom in symptoms for name in symptom.objects}
    return nodes, StartedCluster(
        findings=tuple(findings),
        spare_replicas=tuple(map(Fixes(loaded).added_to, spare_replica_findings(loaded, lacking | down))),
        unsettled=tuple(sorted(lacking.union(unsettled_scalers(dump)))),
        young_waits=tuple(found for found in pending_findings(dump) if found.objects[0] not in broken),
        readings=hpa_readings(dump),
        is_estimate=is_estimate,
    )


def _has_estimated_price(cluster: Assembly) -> bool:
    loaded = cluster.world.simulation
    offers = [(offering_of(labels_of_node(node)), _offer_of(cluster, node.name)) for node in loaded.of("Node")]
    return any(
        offer is not None and (offering.instance_type, offer.capacity_type, offer.price) in loaded.estimated_prices
        for offering, offer in offers
    )


def _offer_of(cluster: Assembly, node: str) -> Offer | None:
    machine = cluster.provider.machines.get(node) if cluster.provider else None
    return machine.offer if machine else cluster.world.simulation.node_offers.get(node)
