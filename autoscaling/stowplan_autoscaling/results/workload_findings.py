"""What a person should know of a run's workloads, where a low cost and short waits would hide it."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import Final

from stowplan_autoscaling.spec.errors import some_of

from .report import AutoscalerReport, WorkloadReport

BLIND_SHARE: Final = 0.1
BLIND_SYNCS: Final = 20
"""An autoscaler is a finding without metrics in this share of its syncs, and in so many: each has none at first."""


def workload_findings(
    workloads: Sequence[WorkloadReport], autoscalers: Sequence[AutoscalerReport], jobs_failed: int
) -> Iterator[str]:
    """Jobs that failed, replicas never made or long not ready, kills, autoscalers without metrics: a sentence each."""
    if jobs_failed:
        yield f"Jobs have failed or were replaced: {jobs_failed:,} in all; pods.csv says how their pods ended"
    short = [each for each in workloads if each.never_made]
    if short:
        yield (
            f"replicas of {some_of([each.workload for each in short])} were never made: "
            f"{sum(each.never_made for each in short):,} at the end; a quota may refuse them (FailedCreate in "
            "events.jsonl), or a StatefulSet wait for the pod before"
        )
    down = [each for each in workloads if each.unavailable_seconds]
    if down:
        yield (
            f"replicas of {some_of([each.workload for each in down])} were wanted and not ready for ten minutes on end "
            f"or longer: {sum(each.unavailable_seconds for each in down) / 60:,.0f} min of a replica in all; "
            "series/workloads.csv says when"
        )
    killed = [each for each in workloads if each.oom_kills]
    if killed:
        yield (
            f"containers of {some_of([each.workload for each in killed])} were killed for memory: "
            f"{sum(each.oom_kills for each in killed):,} in all; OOMKilling in events.jsonl says why"
        )
    blind = [each for each in autoscalers if _failed(each) >= max(BLIND_SYNCS, BLIND_SHARE * each.syncs)]
    if blind:
        yield (
            f"the autoscaler {some_of([each.autoscaler for each in blind])} could not read metrics in "
            f"{sum(map(_failed, blind)):,} of {sum(each.syncs for each in blind):,} syncs; under- and "
            "over-provisioning say nothing of that time"
        )


def _failed(autoscaler: AutoscalerReport) -> int:
    return sum(
        count
        for reason, count in autoscaler.stopped_by.items()
        if reason.startswith("FailedGet") and reason.endswith("Metric")
    )
