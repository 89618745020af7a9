"""Report the pools and node autoscalers that launch nothing, as every run assumes."""

from __future__ import annotations

from collections.abc import Collection, Iterator

from stowplan_autoscaling.cosim.loading.dumps.fields import Object, key_of
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import dig
from stowplan_autoscaling.cosim.loading.pools.supply_faults import supply_faults
from stowplan_autoscaling.cosim.loading.schema.cluster_settings import ClusterSettings
from stowplan_autoscaling.cosim.results.findings import finding
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.cosim.results.report import Finding, FindingCost

from .dump import Dump

_WITHOUT_NAMESPACE = ("Node", "NodePool")


def stopped_supply_findings(dump: Dump, explained: Collection[str]) -> Iterator[Finding]:
    """Yield a finding for each broken pool or autoscaler that has none. A backoff shows in the pods that wait."""
    settings = ClusterSettings()
    for value in dump.of("ConfigMap", "MachineSet", "MachineDeployment", "MachinePool"):
        settings.take(value, value["kind"], str(value.get("apiVersion")))
    manifests = [
        _manifest(value) for value in dump.of(*_WITHOUT_NAMESPACE, "Deployment", "Pod") if value.get("metadata")
    ]
    for fault in supply_faults(manifests, settings, dump.now):
        if fault.subject not in explained and fault.cause not in {"backoff", "pool"}:
            lasted = {"lasted": fault.lasted} if fault.lasted else {}
            yield finding(SYMPTOM, [fault.subject], FindingCost(), cause=fault.cause, **lasted)


def _manifest(value: Object) -> Manifest:
    key = key_of(value)
    return Manifest(
        kind=key.kind,
        api_version=str(value.get("apiVersion")),
        namespace="" if key.kind in _WITHOUT_NAMESPACE else key.namespace,
        name=key.name,
        value=value,
        place="",
        dumped=bool(dig(value, "metadata", "uid")),
    )
