"""Print the answer of `stowplan simulate -f`: what went wrong, then the workloads, the nodes and other figures."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from functools import partial
from typing import IO, Final

from stowplan_autoscaling.base.text.amounts import amount, counted
from stowplan_autoscaling.base.text.blocks import Answer, Block, Cell, Column, FindingList, Paragraph, Table
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.results.findings import chains, is_broken, top
from stowplan_autoscaling.cosim.results.report import CostReport, Finding, Level, RunReport, WaitingReport
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.answer.finding_cards import finding_card

from .answer import print_answer
from .console import console_of
from .sparklines import sparkline, sparks_of

_MOST_ROWS: Final = 20
_MOST_EVENTS: Final = 8
_MOST_SCALED: Final = 3
_MOST_FINDINGS: Final = 10
_MOST_WAITS: Final = 4
_WIDE: Final = 120
_ALL_SERVED: Final = 0.99995
"""From this share, the table shows 100.00%."""
_WAITS: Final = {
    "metric": "metric delay",
    "queue": "scheduler's queue",
    "supply": "waiting for a node",
    "node": "node start",
    "image": "image pull",
    "start": "container start",
}

_Spark = Callable[[Sequence[float]], str]


def print_run(report: RunReport, file: IO[str]) -> None:
    """Print what happened, workload by workload, and what it cost."""
    spark = partial(sparkline, sparks=sparks_of(file), columns=24 if console_of(file).width >= _WIDE else 8)
    findings = chains(report.finding_details)
    shown = findings if len(findings) <= _MOST_FINDINGS else top(findings, _MOST_FINDINGS)
    inputs = report.inputs
    heading = f"Simulated: {inputs.name}, {seconds(report.reached)} from {inputs.start}, seed {inputs.seed}"
    blocks = [
        Paragraph(_headline(report, findings), "headline"),
        FindingList([finding_card(found) for found in shown]),
        _others(len(findings) - len(shown)),
        Paragraph(heading, is_apart=True),
        *_workloads(report, spark),
        *_services(report, spark),
        *_objectives(report),
        *_pools(report, spark),
        Table("", [Column("", "value"), Column("")], [list(map(Cell, row)) for row in _facts(report)], is_plain=True),
        _next_step(shown),
    ]
    print_answer(Answer(inputs.name, blocks), file, {}, details=True)


def _headline(report: RunReport, findings: Sequence[Finding]) -> str:
    if not report.complete:
        return (
            f"Not complete ({report.stopped}): the run reached {seconds(report.reached)} of {seconds(report.duration)}."
        )
    if broken := next(filter(is_broken, findings), None):
        return sentence(finding_card(broken).title, _served(report))
    if missed := [objective.name for objective in report.objectives if not objective.met]:
        return f"The run misses the SLO {some_of(missed, 2)}."
    text = f"The run has {counted(len(findings), 'finding')}." if findings else "No fault was found."
    if report.cost is None:
        return text
    return f"{text} The nodes cost {report.cost.total:,.2f} {report.cost.currency} in {seconds(report.reached)}."


def _served(report: RunReport) -> str:
    """Return the clause on how much load was served, or "" if the run has none."""
    shares = {service.demand: service.served / service.offered for service in report.services if service.offered}
    if not shares:
        return ""
    worst = min(shares, key=lambda demand: shares[demand])
    if shares[worst] >= _ALL_SERVED:
        return "all load was served"
    return f"only {shares[worst]:.2%} of the demand {worst} was served"


def _next_step(findings: Sequence[Finding]) -> Paragraph:
    if not findings or not findings[0].edits:
        return Paragraph("")
    text = "Next: run `stowplan compare`, with the edit of finding 1 as a candidate."
    return Paragraph(text, is_apart=True)


def _others(count: int) -> Paragraph:
    return Paragraph(f"and {count:,} more, which -o json shows" if count > 0 else "", "note")


def _table(labels: Sequence[str], figures: Sequence[str], rows: Sequence[Sequence[str]]) -> list[Block]:
    columns = [*(Column(title, "value") for title in labels), *(Column(title, "figure") for title in figures)]
    return [Table("", columns, [list(map(Cell, row)) for row in rows[:_MOST_ROWS]]), _others(len(rows) - _MOST_ROWS)]


def _workloads(report: RunReport, spark: _Spark) -> list[Block]:
    figures = ["min", "mean", "max", "pending", "created", "wait p50", "wait p99"]
    # The percentiles are those of pods that became ready: a starved workload has short ones.
    if has_starved := any(workload.waiting.never_ready for workload in report.workloads):
        figures.append("never ready")
    rows = []
    for workload in sorted(report.workloads, key=lambda workload: -workload.ready.maximum):
        ready = workload.waiting.ready
        row = [_short(workload.workload), spark(workload.curve), *_levels(workload.ready)]
        row += [f"{workload.pending.maximum:,.0f}", f"{workload.pods_created:,}"]
        row += [seconds(ready.p50), seconds(ready.p99)] if ready.count else ["-", "-"]
        rows.append([*row, f"{workload.waiting.never_ready:,}"] if has_starved else row)
    return _table(["workload", "ready"], figures, rows)


def _services(report: RunReport, spark: _Spark) -> list[Block]:
    rows = [
        [
            service.demand,
            spark(service.curve),
            f"{service.offered:,.0f}",
            f"{service.served / service.offered:.2%}" if service.offered else "-",
            *("-" if latency is None else seconds(latency) for latency in (service.latency, service.worst_latency)),
            f"{service.queue_length.maximum:,.0f}",
            seconds(service.worst_queue_age),
        ]
        for service in report.services
    ]
    return _table(["demand", "offered"], ["total", "served", "latency", "worst", "longest queue", "oldest item"], rows)


def _objectives(report: RunReport) -> list[Block]:
    rows = [
        [slo.name, "met" if slo.met else "missed", f"{slo.wanted:.2%}", f"{slo.share:.2%}", seconds(slo.missed_seconds)]
        for slo in sorted(report.objectives, key=lambda slo: slo.met)
    ]
    return _table(["SLO", ""], ["target", "attained", "missed for"], rows)


def _pools(report: RunReport, spark: _Spark) -> list[Block]:
    """Return the pools if nodes come and go, or cost something. Otherwise the facts say enough."""
    if not any(pool.started or pool.ended or pool.failed for pool in report.pools) and report.cost is None:
        return []
    rows = [
        [
            pool.pool or "(none)",
            spark(pool.curve),
            *_levels(pool.nodes),
            *(f"{count:,}" for count in (pool.started, pool.ended, pool.failed)),
            f"{pool.cpu_requested.mean:.1%}",
            "-" if report.cost is None else f"{pool.cost:,.2f}",
        ]
        for pool in report.pools
    ]
    cost = f"cost {report.cost.currency}" if report.cost else "cost"
    return _table(["pool", "nodes"], ["min", "mean", "max", "added", "removed", "failed", "CPU requested", cost], rows)


def _facts(report: RunReport) -> Iterator[tuple[str, str]]:
    cluster, scheduling, contention = report.cluster, report.scheduling, report.contention
    yield "nodes", f"{_range(cluster.nodes)}, in use {_range(cluster.in_use)}"
    yield "CPU", f"requested {_percent(cluster.cpu_requested)}, used {_percent(cluster.cpu_used)}"
    yield "memory", f"requested {_percent(cluster.memory_requested)}, used {_percent(cluster.memory_used)}"
    if report.cost is not None:
        yield "cost", _cost(report.cost)
    yield "time to ready", _waiting(report.waiting)
    if split := _split(report.waiting):
        yield "", f"on average: {split}"
    # The wait of a workload with an autoscaler begins before there is a pod.
    scaled = [workload for workload in report.workloads if workload.waiting.split.get("autoscaler")]
    for workload in sorted(scaled, key=lambda workload: -workload.ready.maximum)[:_MOST_SCALED]:
        if (own := _split(workload.waiting)) != split:
            yield "", f"{_short(workload.workload)}: {own}"
    attempts = [f"{scheduling.scheduled:,} placed", f"{scheduling.unschedulable:,} found no node"]
    for count, noun in ((scheduling.errors, "error"), (scheduling.preemptions, "preemption")):
        if count:
            attempts.append(counted(count, noun))
    yield "scheduling", f"{counted(scheduling.attempts, 'attempt')}: {', '.join(attempts)}"
    yield "nodes per attempt", f"{scheduling.evaluated.mean:,.1f} filtered, {scheduling.feasible.mean:,.1f} scored"
    losses = {
        "core seconds throttled": round(contention.throttled_core_seconds),
        "OOM kills": contention.oom_kills,
        "evictions": contention.evictions,
        "preempted": contention.preempted,
    }
    yield "contention", ", ".join(f"{count:,} {what}" for what, count in losses.items() if count) or "none"
    if report.autoscalers:
        ups = sum(autoscaler.scale_ups for autoscaler in report.autoscalers)
        downs = sum(autoscaler.scale_downs for autoscaler in report.autoscalers)
        syncs = sum(autoscaler.syncs for autoscaler in report.autoscalers)
        yield "autoscalers", f"{syncs:,} syncs, {ups:,} up, {downs:,} down"
    if report.events:
        most = sorted(report.events.items(), key=lambda entry: (-entry[1], entry[0]))[:_MOST_EVENTS]
        yield "events", ", ".join(f"{reason} {count:,}" for reason, count in most)


def _cost(cost: CostReport) -> str:
    text = f"{cost.total:,.2f} {cost.currency} for {cost.node_hours:,.1f} node hours"
    if len(cost.by_capacity_type) > 1:
        text += f" ({', '.join(f'{name} {part:,.2f}' for name, part in cost.by_capacity_type.items())})"
    if cost.commitments:
        text += f", commitments {cost.commitments:+,.2f}"
    text += f", {cost.hourly.mean:,.2f} an hour, at most {cost.hourly.maximum:,.2f}"
    return f"an estimated {text}" if cost.estimated else text


def _waiting(waiting: WaitingReport) -> str:
    ready = waiting.ready
    if waiting.never_ready and not ready.count:
        return f"all {waiting.never_ready:,} were never ready"
    text = f"p50 {seconds(ready.p50)}, p90 {seconds(ready.p90)}, p99 {seconds(ready.p99)}"
    text += f", at most {seconds(ready.maximum)}"
    return f"{text}, without {waiting.never_ready:,} that were never ready" if waiting.never_ready else text


def _split(waiting: WaitingReport) -> str:
    """Return the longest parts of the mean time to ready."""
    longest = sorted(waiting.split.items(), key=lambda part: -part[1])[:_MOST_WAITS]
    return ", ".join(f"{_WAITS.get(name, name)} {seconds(length)}" for name, length in longest if length >= 0.0005)


def _short(workload: str) -> str:
    return workload.removeprefix("Deployment ")


def _levels(level: Level) -> list[str]:
    return [f"{level.minimum:,.0f}", f"{level.mean:,.1f}", f"{level.maximum:,.0f}"]


def _range(level: Level) -> str:
    least, mean, most = _levels(level)
    return most if level.minimum == level.maximum else f"{least} to {most} (mean {mean})"


def _percent(level: Level) -> str:
    return f"{amount(level.mean, 'share')} (at most {amount(level.maximum, 'share')})"
