"""The report as tables for a terminal: a column per configuration."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Sequence
from typing import IO, Final

from stowplan_autoscaling.base.text.blocks import Answer, Block, Cell, Column, Listing, Table
from stowplan_autoscaling.questions.place.highlights import highlights
from stowplan_autoscaling.questions.place.report import Amount, ConfigurationReport, LargestPod, Report, ResourceReport

from .answer import print_answer
from .explain_tables import explanation_blocks

MOST_MESSAGES: Final = 10

_Text = Callable[[ConfigurationReport], str]


def print_report(report: Report, file: IO[str]) -> None:
    """Print the explanations, if any were asked for, and else the comparison, pending pods and what to look at."""
    explained = [(c.name, c.explanation) for c in report.configurations if c.explanation is not None]
    blocks = [block for name, explanation in explained for block in explanation_blocks(name, explanation)]
    if not explained:
        blocks = [_comparison(report), *_pending(report.configurations), Listing("What to look at", highlights(report))]
    print_answer(Answer("placement", blocks), file, {}, details=True)


# ---- side by side ------------------------------------------------------------------------------------------------


def _comparison(report: Report) -> Table:
    title = f"{report.cluster.nodes:,} nodes, {report.cluster.pods:,} pods"
    if report.reschedule_all:
        title += ", all rescheduled"
    columns = [Column("", "name"), *(Column(configuration.name, "figure") for configuration in report.configurations)]
    rows = [
        [Cell(label), *(Cell(text(configuration) if text else "") for configuration in report.configurations)]
        for label, text in _rows(report)
    ]
    return Table(title, columns, rows)


def _rows(report: Report) -> Iterator[tuple[str, _Text | None]]:
    configurations = report.configurations
    yield "pods placed", lambda c: f"{c.pods.placed:,}"
    if any(c.pods.kept for c in configurations):
        yield "pods that keep their node", lambda c: f"{c.pods.kept:,}"
    yield "pods pending", lambda c: f"{c.pods.pending:,}"
    if any(c.pods.other_schedulers for c in configurations):
        yield "pods of other schedulers", lambda c: f"{c.pods.other_schedulers:,}"
    if any(c.pods.victims for c in configurations):
        yield "pods removed by preemption", lambda c: f"{c.pods.victims:,}"
    yield "nodes in use", lambda c: f"{c.nodes.in_use:,} of {c.nodes.total:,}"
    names = list(dict.fromkeys(r.name for c in configurations for r in c.resources))
    yield "requested / allocatable", None
    for name in names:
        yield f"  {name}", _on(name, lambda r: f"{r.requested.text} / {r.allocatable.text}{_share(r)}")
    yield "stranded on full nodes", None
    for name in names:
        if name != "pods" and any(_has_requests(c, name) for c in configurations):
            yield f"  {name}", _on(name, lambda r: f"{r.stranded.text}{_part(r.stranded, r.allocatable)}")
    yield "balance: mean, deviation", None
    for name in names:
        if any(_has_requests(c, name) for c in configurations):
            yield f"  {name}", _on(name, _balance)
    yield "  |cpu - memory|", lambda c: f"{100 * c.cpu_memory_gap:.1f} points"
    yield from _room(configurations)
    yield from _decisions()


def _on(name: str, text: Callable[[ResourceReport], str]) -> _Text:
    """A cell about one resource."""

    def cell(configuration: ConfigurationReport) -> str:
        return next((text(resource) for resource in configuration.resources if resource.name == name), "")

    return cell


def _has_requests(configuration: ConfigurationReport, name: str) -> bool:
    return any(resource.name == name and resource.requested.raw > 0 for resource in configuration.resources)


def _share(resource: ResourceReport) -> str:
    return _part(resource.requested, resource.allocatable)


def _part(part: Amount, whole: Amount) -> str:
    """A share in percent, of a fixed width so that columns line up."""
    return f" {100 * part.raw / whole.raw:5.1f} %" if whole.raw else ""


def _balance(resource: ResourceReport) -> str:
    balance = resource.balance
    return "" if balance is None else f"{100 * balance.mean:.1f} %, {100 * balance.standard_deviation:.1f} points"


def _room(configurations: Sequence[ConfigurationReport]) -> Iterator[tuple[str, _Text | None]]:
    shape = next((c.largest_pod.shape for c in configurations if c.largest_pod is not None), None)
    if shape is not None:
        yield "room for pods like", lambda _: shape
        yield "  the largest that fits", _with_room(_largest)
        yield "  how many fit", _with_room(lambda room: f"{room.count:,}")


def _with_room(text: Callable[[LargestPod], str]) -> _Text:
    return lambda c: "" if c.largest_pod is None else text(c.largest_pod)


def _largest(room: LargestPod) -> str:
    if not room.node:
        return "none"
    return ", ".join(f"{name} {amount.text}" for name, amount in room.amounts.items())


def _decisions() -> Iterator[tuple[str, _Text | None]]:
    yield "decisions", lambda c: f"{c.decisions.attempts:,}"
    yield "  feasible of evaluated nodes", _fitting
    yield "  best nodes: one", lambda c: f"{c.decisions.tie_sets['1']:,}"
    yield "  best nodes: 2-10", lambda c: f"{c.decisions.tie_sets['2-10']:,}"
    yield "  best nodes: 11-100", lambda c: f"{c.decisions.tie_sets['11-100']:,}"
    yield "  best nodes: over 100", lambda c: f"{c.decisions.tie_sets['over 100']:,}"
    yield "  only one node fits", lambda c: f"{c.decisions.single_feasible:,}"
    yield "decisions per second", _speed


def _speed(configuration: ConfigurationReport) -> str:
    timing = configuration.timing
    return f"{timing.decisions_per_second:,.0f}" if timing is not None and configuration.decisions.attempts else ""


def _fitting(configuration: ConfigurationReport) -> str:
    decisions = configuration.decisions
    return f"{decisions.mean_feasible_nodes:,.1f} of {decisions.mean_evaluated_nodes:,.1f}"


# ---- pending pods ------------------------------------------------------------------------------------------------


def _pending(configurations: Sequence[ConfigurationReport]) -> Iterator[Block]:
    columns = [Column("pods", "figure"), Column("message")]
    for configuration in configurations:
        shown, left = configuration.pending[:MOST_MESSAGES], configuration.pending[MOST_MESSAGES:]
        groups = [(group.count, f"{group.message} (such as {group.pods[0]})") for group in shown]
        if left:
            groups.append(
                (sum(group.count for group in left), f"with {len(left):,} other messages, which -o json shows")
            )
        yield Table(
            f"Pending with {configuration.name}", columns, [[Cell(f"{count:,}"), Cell(text)] for count, text in groups]
        )
    for other in configurations[0].other_schedulers:
        row = [Cell(f"{other.count:,}"), Cell(f"such as {', '.join(other.pods)}")]
        yield Table(f"Not placed by any profile here: schedulerName {other.scheduler_name}", columns, [row])
