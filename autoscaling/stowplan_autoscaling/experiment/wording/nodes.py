"""Say why the snapshot has as many nodes as it does: by pool, and node by node."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from typing import Final

from stowplan_autoscaling.answers.blocks import Cell, Column, Listing, Table
from stowplan_autoscaling.experiment.comparison import ComparisonReport
from stowplan_autoscaling.results.findings.wording import kept_because
from stowplan_autoscaling.results.survey import NodeBlocker, NodeState, PoolSize, SurveyedNode
from stowplan_autoscaling.spec.errors import some_of

from . import counted

_NEEDS: Final = {
    "cpu": "the CPU requests need",
    "memory": "the memory requests need",
    "resource": "the requests for {} need",
    "pod-slots": "the limit of pods per node needs",
    "anti-affinity": "the required anti-affinity of {} needs",
    "host-port": "the hostPort {} needs",
}
_TIMERS: Final = "the autoscaler's timers"
_STATES: Final[dict[NodeState, str]] = {
    "spare": f"nothing but {_TIMERS}",
    "replaceable": "its blockers",
    "needed": "its pods fit on no other node that stays",
    "unmanaged": "no node autoscaler manages it",
    "not-ready": "it is NotReady",
}
"""What keeps a node without a blocker, in the order of the table."""


def pool_listing(report: ComparisonReport) -> Listing:
    """Return what holds each pool at its size. It is folded if the question is about some workloads."""
    surveyed = {node.name: node for node in report.nodes}
    lines = [
        _pool_line(size, [surveyed[name] for name in size.nodes if name in surveyed]) for size in report.pool_sizes
    ]
    return Listing(f"Why {counted(len(report.nodes), 'node')}", lines, most=3, least=2, is_folded=bool(report.only))


def _pool_line(size: PoolSize, nodes: Sequence[SurveyedNode]) -> str:
    count, pools = len(size.nodes), some_of([f"NodePool {name}" for name in size.pools], 2)
    spare = [node for node in nodes if node.state == "spare"]
    # The need is in nodes of the mean size, and those that stay may be the larger ones.
    needed = min(size.needed, count - len(spare)) if spare else size.needed
    need = f"{_NEEDS[size.constraint].format(size.subject)} {needed:,}" if needed else "no workload needs one"
    if size.fixed == count:
        return f"{counted(count, 'node')} that no known autoscaler removes ({pools or some_of(size.nodes, 1)}): {need}"
    clauses = [need]
    if spare:
        verb = "stays" if len(spare) == 1 else "stay"
        clauses.append(f"{len(spare):,} could go, but {verb} because {_main_keeper(spare) or f'of {_TIMERS}'}")
    if unready := sum(node.state == "not-ready" for node in nodes):
        clauses.append(f"{unready:,} {'is' if unready == 1 else 'are'} NotReady")
    rest = count - len(spare) - unready - max(needed, size.fixed)
    if not spare and size.fixed + size.minimum >= count:
        clauses.append(f"the minimum size is {size.minimum:,}")
    elif rest > 0:
        rule = _main_keeper([node for node in nodes if node.state == "needed"])
        clause = f"{rest:,} more {'has' if rest == 1 else 'have'} pods that fit on no other node"
        clauses.append(f"{clause}, partly because {rule}" if rule else clause)
    beside = f" and {size.fixed:,} that no known autoscaler removes" if size.fixed else ""
    return f"{counted(count - size.fixed, 'node')} in {pools}{beside}: {'; '.join(clauses)}"


def _main_keeper(nodes: Sequence[SurveyedNode]) -> str:
    """Return what keeps most of these nodes, or "" if none has a blocker."""
    blockers = [blocker for node in nodes for blocker in node.blockers]
    causes = Counter(blocker.cause for blocker in blockers)
    if not causes:
        return ""
    main = causes.most_common(1)[0][0]
    (text,) = _keepers(blocker for blocker in blockers if blocker.cause == main)
    return text if len(causes) == 1 else f"{text} (--details has more causes)"


def node_table(report: ComparisonReport) -> Table:
    """Return the folded table of what keeps each node."""
    columns = [
        Column("node", "name"),
        Column("type", "name"),
        Column("CPU", "figure", "requested"),
        Column("memory", "figure", "requested"),
        Column("cost/month", "figure", report.currency),
        Column("state", "status"),
        Column("what keeps it"),
    ]
    order = list(_STATES)
    nodes = sorted(report.nodes, key=lambda node: (order.index(node.state), -(node.monthly or 0), node.name))
    title = f"Nodes in the snapshot: CPU and memory requested, {report.currency or 'cost'} a month, what keeps each"
    return Table(title, columns, [_node_row(node) for node in nodes], is_folded=True)


def _node_row(node: SurveyedNode) -> list[Cell]:
    kind = node.instance_type or "-"
    return [
        Cell(node.name),
        Cell(f"{kind} (spot)" if node.capacity_type == "spot" else kind),
        Cell(f"{node.cpu:.0%}"),
        Cell(f"{node.memory:.0%}"),
        Cell("-" if node.monthly is None else f"{node.monthly:,.0f}"),
        Cell(node.state),
        Cell("; ".join(clause.removeprefix("of ") for clause in _keepers(node.blockers)) or _STATES[node.state]),
    ]


def _keepers(found: Iterable[NodeBlocker]) -> list[str]:
    """Return, for each cause, the words that follow "because"."""
    by_cause: dict[str, list[NodeBlocker]] = defaultdict(list)
    for blocker in found:
        by_cause[blocker.cause].append(blocker)
    clauses = []
    for cause, blockers in by_cause.items():
        objects = sorted({blocker.object for blocker in blockers})
        details = sorted({blocker.detail for blocker in blockers})
        clauses.append(kept_because(cause, objects, some_of(details)))
    return clauses
