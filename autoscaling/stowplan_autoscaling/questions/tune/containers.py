"""List the advice by container, for the table of the answer and for `-o csv`."""

from __future__ import annotations

import csv
import io
import math
from collections import defaultdict
from collections.abc import Iterator, Mapping
from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.lines import text_cell
from stowplan_autoscaling.inputs.ecosystem.real_names import RealNames
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.fitting.lookback.records import ContainerUse, Lookback

from .changes import change_of
from .finalists import Subject
from .holds import joined
from .result import ContainerAdvice, PresentRequests, ResourceAdvice, TuningReport, edits_text
from .settings import Amount, Setting
from .workloads import Inventory

_FIELDS: Final = ("request", "advised_request", "limit", "advised_limit", "usage")


def containers_of(subject: Subject, setting: Setting, replica_ratio: float, share: float) -> Iterator[ContainerAdvice]:
    """Yield a workload's containers, which split its `share` of the saving by the requests that each frees.

    `replica_ratio` is its replica-hours with the advice over those of today.
    """
    workload, repaired = subject.workload, subject.sizing.repaired
    freed = [
        max(Setting((old,)).pod_price - replica_ratio * Setting((new,)).pod_price, 0.0)
        for old, new in zip(repaired.sizes, setting.sizes, strict=True)
    ]
    hpa_edits = change_of(workload, workload.today._replace(sizes=setting.sizes), setting).edits
    for today, advised, amount in zip(workload.today.sizes, setting.sizes, freed, strict=True):
        use = subject.use.containers.get(today.container, ContainerUse())
        yield ContainerAdvice(
            workload=workload.manifest.described,
            container=today.container,
            cpu=_resource(today.cpu, advised.cpu, 1000 * use.cpu.level),
            memory=_resource(today.memory, advised.memory, use.memory.level),
            hpa_edits=hpa_edits,
            share=round(share * amount / (sum(freed) or 1.0), 4),
        )


def present_requests(
    inventory: Inventory, subjects: Mapping[str, Subject], lookback: Lookback | None
) -> tuple[PresentRequests, ...]:
    """Return the requests and usage of the containers of all selected workloads, with the evidence of sized ones."""
    rows = []
    for workload, sizes in inventory.sizes.items():
        simulated = str(Key.parse(workload).simulated)
        subject, recorded = subjects.get(simulated), lookback.workloads.get(simulated) if lookback else None
        use = subject.use if subject else recorded
        for name, cpu, memory in sizes:
            own = use.containers.get(name, ContainerUse()) if use else ContainerUse()
            row = PresentRequests(
                workload=workload,
                container=name,
                cpu=cpu.request,
                memory=memory.request,
                cpu_limit=cpu.limit,
                memory_limit=memory.limit,
                cpu_usage=_whole(1000 * own.cpu.level),
                memory_usage=_whole(own.memory.level),
            )
            if subject and name in subject.use.containers:
                held = tuple(held for held in subject.held_back if held.container in {name, ""})
                row = replace(row, history=subject.use.seconds_of(name), held_back=held)
            rows.append(row)
    return tuple(rows)


def _whole(usage: float) -> int:
    return math.ceil(round(usage, 6))


def _resource(today: Amount, advised: Amount, usage: float) -> ResourceAdvice:
    return ResourceAdvice(
        request=today.request,
        advised_request=advised.request,
        limit=today.limit,
        advised_limit=advised.limit,
        usage=_whole(usage),
    )


def _as_it_is(row: PresentRequests) -> ContainerAdvice:
    cpu, memory = Amount(row.cpu, row.cpu_limit), Amount(row.memory, row.memory_limit)
    return ContainerAdvice(
        workload=row.workload,
        container=row.container,
        cpu=_resource(cpu, cpu, row.cpu_usage),
        memory=_resource(memory, memory, row.memory_usage),
        hpa_edits=(),
        share=0.0,
    )


def _reasons(report: TuningReport) -> dict[str, list[str]]:
    """Return why a workload, or a part of it, is not changed, by the name that it has in runs."""
    reasons: dict[str, list[str]] = defaultdict(list)
    names = RealNames(report.rollouts)
    for note in (*report.left_alone, *report.left_out, *report.dropped, *report.by_hand, *report.opportunities):
        values = f" ({edits_text(note.edits)})" if note.edits else ""
        about = f"{note.subject}{values}: " if note.workload else ""
        reasons[note.workload or note.subject].append(names.view(about + note.reason))
    groups = {row.workload for row in report.job_requests}
    for change in report.changes:
        if change.manual and change.subject in groups:
            reasons[change.subject].append(f"{change.text}. {change.manual}")
    return reasons


def _plain_reason(report: TuningReport, row: ContainerAdvice) -> str:
    """Return why a container that no note is about stays as it is, or "" if it is changed."""
    resources = row.cpu, row.memory
    if any((each.request, each.limit) != (each.advised_request, each.advised_limit) for each in resources):
        return ""
    if report.unfinished:
        return "the search is not finished"
    if not any(each.usage for each in resources):
        return "its usage is not recorded"
    return "" if row.hpa_edits else "no change that is allowed would free enough"


def csv_of(report: TuningReport) -> str:
    """Return a row for each container of a selected workload. A cell is empty where nothing is set or known."""
    text = io.StringIO()
    writer = csv.writer(text, lineterminator="\n")
    amounts = [*(f"cpu_{name}_millicores" for name in _FIELDS), *(f"memory_{name}_bytes" for name in _FIELDS)]
    others = ["hpa_changes", "share_of_saving", "saving_per_month", "currency", "unfinished_checks", "not_changed"]
    writer.writerow(["kind", "namespace", "workload", "container", *amounts, *others])
    advised, reasons = {row.workload for row in report.containers}, _reasons(report)
    unchanged = [_as_it_is(row) for row in report.requests if row.workload not in advised]
    listed = advised | {row.workload for row in unchanged}
    unchanged += [_as_it_is(row) for row in report.job_requests if row.workload not in listed]
    for row in (*report.containers, *unchanged):
        reason = joined(*reasons[str(Key.parse(row.workload).simulated)]) or _plain_reason(report, row)
        writer.writerow(
            [
                *map(text_cell, (*Key.parse(row.workload), row.container)),
                *(getattr(resource, name) or "" for resource in (row.cpu, row.memory) for name in _FIELDS),
                text_cell("; ".join(edit.text for edit in row.hpa_edits)),
                row.share,
                "" if report.saving is None or report.is_quick else f"{report.saving * row.share:.2f}",
                text_cell(report.currency),
                "; ".join(report.unchecked),
                text_cell(reason),
            ]
        )
    return text.getvalue()
