"""These names describe what a run leaves behind: rows and events while it runs, and a report at the end."""

from stowplan_autoscaling.cosim.results.folder import FolderSink, read_summary
from stowplan_autoscaling.cosim.results.levels import Integrals
from stowplan_autoscaling.cosim.results.recorder import INTERRUPTED, Recorder, RunHeader, UnfinishedError
from stowplan_autoscaling.cosim.results.records import (
    AttemptRecord,
    AutoscalerSample,
    ClusterSample,
    EventRecord,
    NodeRecord,
    NodeSample,
    PodRecord,
    PoolSample,
    Row,
    ServiceSample,
    SupplyRecord,
    Waiting,
    WorkloadSample,
)
from stowplan_autoscaling.cosim.results.report import SCHEMA, LoopReport, RunReport, report_bytes
from stowplan_autoscaling.cosim.results.sink import MemorySink, NullSink, ResultSink, SinkGroup
from stowplan_autoscaling.cosim.results.supply_tallies import Paid

__all__ = [
    "INTERRUPTED",
    "SCHEMA",
    "AttemptRecord",
    "AutoscalerSample",
    "ClusterSample",
    "EventRecord",
    "FolderSink",
    "Integrals",
    "LoopReport",
    "MemorySink",
    "NodeRecord",
    "NodeSample",
    "NullSink",
    "Paid",
    "PodRecord",
    "PoolSample",
    "Recorder",
    "ResultSink",
    "Row",
    "RunHeader",
    "RunReport",
    "ServiceSample",
    "SinkGroup",
    "SupplyRecord",
    "UnfinishedError",
    "Waiting",
    "WorkloadSample",
    "read_summary",
    "report_bytes",
]
