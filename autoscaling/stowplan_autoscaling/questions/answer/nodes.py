"""Say why the snapshot has as many nodes as it does: by pool, and node by node."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterator, Sequence
from typing import Final, NamedTuple

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.base.text.blocks import Cell, Column, Table, bar
from stowplan_autoscaling.cosim.results.findings.wording import kept_because
from stowplan_autoscaling.cosim.results.survey import NodeBlocker, NodeState, PoolSize, SurveyedNode, surveyed_pools
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport

from .labels import group_names_in

_NEEDED_FOR: Final = {
    "cpu": "CPU",
    "memory": "memory",
    "resource": "{}",
    "pod-slots": "pod slots",
    "anti-affinity": "rules",
    "host-port": "rules",
}
_RULES: Final = {
    "pod-slots": "the limit of pods per node",
    "anti-affinity": "the required anti-affinity of {}",
    "host-port": "the hostPort {}",
}
NO_POOL: Final = "(no pool)"
_POOLS: Final = 5
_BAR: Final = 10
_TIMERS: Final = "the autoscaler's timers"
_STATES: Final[dict[NodeState, str]] = {
    "spare": f"nothing but {_TIMERS}",
    "replaceable": "its blockers",
    "needed": "its pods fit on no other node that stays",
    "unmanaged": "no node autoscaler manages it",
    "not-ready": "it is NotReady",
    "leaving": "its deletion has not finished",
}
"""What keeps a node without a blocker, in the order of the table."""


class Keeper(NamedTuple):
    """One cause that keeps nodes. `clause` follows the word "because"."""

    clause: str
    nodes: Sequence[str]


class _Counts(NamedTuple):
    """The nodes of a pool: those that its requests need, those that stay besides, and those that could go."""

    needed: int
    staying: int
    spare: int


def pool_table(report: ComparisonReport) -> Table:
    """Return the nodes, the cost and the requests of each pool. It is folded if the question is about some objects."""
    pools = surveyed_pools(report.nodes)
    has_prices = any(pool.monthly is not None for pool in pools)
    columns = [Column("Pool", "name", longest=30), Column("Nodes now", "figure"), Column("Could go", "figure")]
    if has_prices:
        label = "estimated" if report.is_estimate else ""
        columns.append(Column(f"{report.currency} a month now".strip(), "figure", label))
    columns.append(Column("CPU requested", "figure"))
    has_fuller_memory = any(pool.memory > pool.cpu for pool in pools)
    if has_fuller_memory:
        columns.append(Column("Memory", "figure"))
    rows = []
    for pool in pools:
        texts = [pool.name or NO_POOL, f"{pool.nodes:,}", f"{pool.spare:,}"]
        if has_prices:
            texts.append("-" if pool.monthly is None else f"{pool.monthly:,.0f}")
        texts.append(f"{pool.cpu:.0%}")
        if has_fuller_memory:
            texts.append(f"{pool.memory:.0%}")
        rows.append([Cell(text) for text in texts])
    return Table("", columns, rows, most=_POOLS, is_folded=bool(report.only), keeps_columns=True, is_plain=True)


def pool_size_table(report: ComparisonReport) -> Table:
    """Return the folded table of what holds each pool at its size. Pools that share their pods share a row."""
    surveyed = {node.name: node for node in report.nodes}
    largest = max((len(size.nodes) for size in report.pool_sizes), default=0)
    rows = []
    for size in report.pool_sizes:
        nodes = [surveyed[name] for name in size.nodes if name in surveyed]
        total, counts = len(size.nodes), _counts(size, nodes)
        texts = (
            some_of(sorted({node.pool or NO_POOL for node in nodes}), 2),
            f"{total - size.fixed:,} + {size.fixed:,}" if 0 < size.fixed < total else f"{total:,}",
            f"{counts.needed:,}",
            _NEEDED_FOR[size.constraint].format(size.subject) if counts.needed else "-",
            f"{counts.spare:,}",
            bar(counts, min(_BAR / max(largest, 1), 1.0)),
            "; ".join(_reasons(size, nodes, counts)) or "-",
        )
        rows.append([Cell(text) for text in texts])
    columns = [
        Column("pool", "name", longest=18),
        Column("nodes", "figure"),
        Column("needed", "figure"),
        Column("for", "name", longest=14),
        Column("could go", "figure"),
        Column("", "bar"),
        Column("kept by", "remark"),
    ]
    title, parts = f"Why {counted(len(report.nodes), 'node')}", ("needed", "also stays", "could go")
    return Table(title, columns, rows, is_folded=True, keeps_columns=True, bar_parts=parts)


def _counts(size: PoolSize, nodes: Sequence[SurveyedNode]) -> _Counts:
    spare = sum(node.state == "spare" for node in nodes)
    # The need is in nodes of the mean size, and those that stay may be the larger ones.
    needed = min(size.needed, len(size.nodes) - spare) if spare else size.needed
    return _Counts(needed, max(len(size.nodes) - spare - needed, 0), spare)


def _reasons(size: PoolSize, nodes: Sequence[SurveyedNode], counts: _Counts) -> Iterator[str]:
    """Yield what keeps more nodes in a pool than its requests need, the nodes that could go first."""
    total = len(size.nodes)
    if spare := [node for node in nodes if node.state == "spare"]:
        yield _main_keeper(spare) or _TIMERS
    if counts.needed > 1 and size.constraint in _RULES:
        yield _RULES[size.constraint].format(size.subject)
    if size.fixed == total:
        yield "no known autoscaler removes these"
        return
    if size.fixed:
        yield f"no known autoscaler removes the other {size.fixed:,}"
    if unready := sum(node.state == "not-ready" for node in nodes):
        yield f"{unready:,} NotReady"
    rest = total - counts.spare - unready - max(counts.needed, size.fixed)
    if not spare and size.fixed + size.minimum >= total:
        yield f"the minimum size ({size.minimum:,})"
    elif rest > 0:
        rule = _main_keeper([node for node in nodes if node.state == "needed"])
        clause = f"{rest:,} with pods that fit on no other node"
        yield f"{clause}, partly because {rule}" if rule else clause


def _main_keeper(nodes: Sequence[SurveyedNode]) -> str:
    """Return what keeps most of these nodes, or "" if none has a blocker."""
    keepers = keepers_of(nodes, most_objects=1)
    if len(keepers) > 1:
        return f"{keepers[0].clause}, and {counted(len(keepers) - 1, 'other cause')}"
    return keepers[0].clause if keepers else ""


def keepers_of(nodes: Sequence[SurveyedNode], groups: Collection[str] = (), most_objects: int = 3) -> list[Keeper]:
    """Return the causes that keep these nodes, the most frequent first. `groups` are the pools that are node groups."""
    blockers: dict[str, list[NodeBlocker]] = defaultdict(list)
    names: dict[str, list[str]] = defaultdict(list)
    for node in nodes:
        for blocker in node.blockers:
            blockers[blocker.cause].append(blocker)
        for cause in dict.fromkeys(blocker.cause for blocker in node.blockers):
            names[cause].append(node.name)
    keepers = []
    for cause, own in blockers.items():
        objects = some_of(sorted({blocker.object for blocker in own}), most_objects)
        clause = kept_because(cause, [objects], some_of(sorted({blocker.detail for blocker in own}), most_objects))
        keepers.append(Keeper(group_names_in(clause, groups), names[cause]))
    return sorted(keepers, key=lambda keeper: -len(keeper.nodes))


def stay_sentence(node: SurveyedNode, groups: Collection[str] = ()) -> str:
    """Return why a node of the snapshot stays."""
    causes = ", and because ".join(keeper.clause for keeper in keepers_of([node], groups))
    if node.state == "spare":
        return f"Node {node.name} could go, but stays because {causes or f'of {_TIMERS}'}."
    if node.state == "replaceable":
        return f"Node {node.name} could be a cheaper type, but stays because {causes}."
    if node.state == "needed":
        return f"Node {node.name} is needed, because {causes or _STATES['needed']}."
    return f"Node {node.name} stays because {_STATES[node.state]}."


def node_table(report: ComparisonReport) -> Table:
    """Return the folded table of what keeps each node."""
    columns = [
        Column("node", "name"),
        Column("type", "name"),
        Column("CPU", "figure", "requested"),
        Column("memory", "figure", "requested"),
        Column("cost/month", "figure", f"{report.currency}, estimated" if report.is_estimate else report.currency),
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
        Cell("; ".join(keeper.clause for keeper in keepers_of([node])) or _STATES[node.state]),
    ]
