"""Turn the nodes that could go, and their blockers, into one finding for each cause."""

from __future__ import annotations

from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Iterator, Sequence
from dataclasses import dataclass, field
from typing import NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.inputs.spec.errors import some_of

from .findings import finding
from .findings.wording import kept_because
from .report import Finding, FindingCost
from .survey import NodeBlocker


class KeptNode(NamedTuple):
    """A node that could go, or be cheaper, by this `monthly` amount. `owners` are the workloads on it."""

    name: str
    monthly: float
    blockers: Sequence[NodeBlocker]
    owners: set[str]


@dataclass(slots=True)
class _Charge:
    """A charge is one cause's cost. `monthly` sums it by object over all checks; `nodes` are the most in one check."""

    monthly: dict[str, float] = field(default_factory=lambda: defaultdict(float))
    details: dict[str, str] = field(default_factory=dict)
    nodes: Sequence[str] = ()
    involved: set[str] = field(default_factory=set)
    shared: int = 0
    """This many of `nodes` have another cause too."""
    alone: dict[str, float] = field(default_factory=dict)
    """The monthly amount of each node that only this cause keeps."""


class KeptCharges:
    """The mean cost of each cause over some checks of a cluster. The survey of a snapshot is one check."""

    def __init__(self) -> None:
        self._checks = 0
        self._charges: dict[str, _Charge] = defaultdict(_Charge)

    def add(self, kept: Iterable[KeptNode]) -> None:
        """Add one check. A node with several causes is charged to each in equal parts."""
        self._checks += 1
        nodes: dict[str, list[str]] = defaultdict(list)
        for node in kept:
            causes = Counter(blocker.cause for blocker in node.blockers)
            for cause in causes:
                nodes[cause].append(node.name)
                if len(causes) == 1:
                    self._charges[cause].alone[node.name] = node.monthly
            for blocker in node.blockers:
                charge = self._charges[blocker.cause]
                charge.monthly[blocker.object] += node.monthly / len(causes) / causes[blocker.cause]
                charge.details[blocker.object] = blocker.detail
                # A budget names the workload that it guards, and a rule of a node or a pool holds for all.
                charge.involved |= node.owners & {blocker.object, blocker.detail} or node.owners
        counts = Counter(name for names in nodes.values() for name in names)
        for cause, names in nodes.items():
            charge = self._charges[cause]
            if len(names) >= len(charge.nodes):
                charge.nodes, charge.shared = sorted(names), sum(counts[name] > 1 for name in names)

    def findings(self, prices: FindingCost, real: Collection[str]) -> Iterator[Finding]:
        """Yield one finding per cause. `prices` gives the currency, and only `real` nodes are named."""
        for cause, charge in self._charges.items():
            objects, detail = _named(charge)
            nodes, monthly = charge.nodes, sum(charge.monthly.values()) / self._checks
            evidence: dict[str, float | str] = {"detail": detail, "shared": charge.shared, **self._also_kept(cause)}
            if self._checks > 1:
                evidence["is_mean"] = 1
            elif charge.alone and charge.shared:
                # The finding counts and prices the nodes that its own fix would free.
                nodes, monthly = sorted(charge.alone), sum(charge.alone.values())
                evidence |= {"shared": 0, "further": charge.shared}
            names = some_of(nodes) if all(name in real for name in nodes) else ""
            cost = replace(prices, monthly=monthly)
            kept = finding("node-kept", objects, cost, cause=cause, nodes=len(nodes), names=names, **evidence)
            yield replace(kept, involved=tuple(sorted(charge.involved.difference(objects))))

    def _also_kept(self, cause: str) -> dict[str, str]:
        """Return the evidence of another cause that keeps all nodes of this one too, if there is one."""
        for other, charge in self._charges.items():
            if other != cause and set(self._charges[cause].nodes) <= set(charge.nodes):
                return {"also_kept": kept_because(other, *_named(charge))}
        return {}


def _named(charge: _Charge) -> tuple[list[str], str]:
    """Return the objects of a cause, the costliest first, and their details."""
    objects = sorted(charge.monthly, key=lambda name: (-round(charge.monthly[name], 9), name))
    return objects, some_of(list(dict.fromkeys(filter(None, map(charge.details.get, objects)))))
