"""Run the detectors that read a snapshot's objects and Events. They need no engine and no history."""

from __future__ import annotations

from stowplan_autoscaling.cosim.results.report import Finding

from .deleted_nodes import deleted_node_findings
from .dump import Dump
from .lost_work import lost_work_findings
from .repeated_events import repeated_event_findings
from .stopped_supply import stopped_supply_findings
from .symptoms import status_findings


def dump_findings(dump: Dump) -> list[Finding]:
    """Return what a snapshot shows as broken."""
    found = [*status_findings(dump), *deleted_node_findings(dump), *lost_work_findings(dump)]
    explained = {name for symptom in found for name in symptom.objects}
    return [*found, *stopped_supply_findings(dump, explained), *repeated_event_findings(dump, explained)]
