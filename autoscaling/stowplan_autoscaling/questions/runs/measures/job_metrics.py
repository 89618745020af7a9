"""The whole cluster's metrics about pods that run once, and about GPUs."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.cosim.loading.queries.job_groups import has_job_pods
from stowplan_autoscaling.cosim.results.report import JobsReport, RunReport

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_HOUR: Final = 3600


def job_metrics(report: RunReport, loaded: LoadedSimulation) -> Iterator[tuple[str, float]]:
    """Yield the waits and the kills of the pods that run once."""
    jobs = report.jobs or JobsReport()
    yield "podsKilled", sum(group.killed for group in jobs.groups)
    yield "workRepeated", sum(group.repeated_seconds for group in jobs.groups) / _HOUR
    if not has_job_pods(loaded):
        return
    yield "podsRetried", sum(group.retried for group in jobs.groups)
    yield "workLost", sum(group.lost_seconds for group in jobs.groups) / _HOUR
    yield "jobPods", jobs.waits.pods
    yield "podsWaited", jobs.waits.waited
    yield "meanWait", jobs.waits.mean
    yield "longestWait", jobs.waits.longest


def gpu_metrics(report: RunReport) -> Iterator[tuple[str, float]]:
    """Yield the requested and the stranded share of the GPUs, if any node had one."""
    if allocatable := sum(node.allocatable_seconds for node in report.gpus):
        yield "requested.gpu", sum(sum(node.requested_seconds.values()) for node in report.gpus) / allocatable
        yield "stranded.gpu", sum(node.stranded_seconds for node in report.gpus) / allocatable
