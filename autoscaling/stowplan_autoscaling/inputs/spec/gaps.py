"""Create gaps, collect them, and decide whether one applies to a question."""

from __future__ import annotations

from collections.abc import Collection, Iterable, Mapping, Sequence
from dataclasses import dataclass, field
from typing import Final

from .errors import some_of
from .gap_codes import GAP_CODES
from .recording import BearsOn, Gap

Scope = Mapping[str, Collection[str]]
"""What a question depends on: values of `BearsOn`, by workload, CLUSTER or EVERY_WORKLOAD."""

CLUSTER: Final = ""
EVERY_WORKLOAD: Final = "*"
NODES: Final[Scope] = {CLUSTER: ("Any", "Nodes")}
"""The scope of a question about the nodes, and about no particular workload."""


class SupplyGap(Gap):
    """A gap that a broken pool or node autoscaler causes. `subject` names it, as in "NodePool default"."""

    subject: str


class NodeGap(Gap):
    """A gap that concerns only these nodes."""

    nodes: tuple[str, ...]


def caused_by(subject: str, gap: Gap) -> SupplyGap:
    """Return a gap with the broken object that causes it."""
    return SupplyGap(**dict(gap), subject=subject)


def missing_node_gap(reason: str, workloads: Iterable[str], source: Gap) -> Gap:
    """Return the gap for workloads that need a node, with the remedy and the cause of the gap of its `source`."""
    gap = new_gap("node-not-simulated", reason, remedy=source.remedy, workloads=workloads)
    return caused_by(source.subject, gap) if isinstance(source, SupplyGap) else gap


def new_gap(
    code: str, reason: str, *, remedy: str | None = None, workloads: Iterable[str] = (), bears_on: BearsOn | None = None
) -> Gap:
    """Return a gap with the defaults of its row in GAP_CODES."""
    row = GAP_CODES[code]
    return Gap(
        code=code,
        reason=reason,
        remedy=row.advice if remedy is None else remedy,
        part=row.part,
        bears_on=bears_on or row.bears_on,
        workloads=tuple(workloads),
    )


def applies(gap: Gap, scope: Scope) -> bool:
    """Return whether a gap could change the answer to a question with this scope."""
    if gap.bears_on == "Always":
        return True
    subjects = (*gap.workloads, EVERY_WORKLOAD) if gap.workloads else scope
    return any(gap.bears_on in scope.get(subject, ()) for subject in subjects)


@dataclass(slots=True)
class Notices:
    """Notices collects warnings, which only inform, and gaps, which can withhold a verdict."""

    warnings: list[str] = field(default_factory=list)
    gaps: list[Gap] = field(default_factory=list)

    def warn(self, *texts: str) -> None:
        """Add warnings."""
        self.warnings.extend(texts)

    def gap(self, *gaps: Gap) -> None:
        """Add gaps, each only once."""
        for each in gaps:
            if each not in self.gaps:
                self.gaps.append(each)

    @property
    def texts(self) -> tuple[str, ...]:
        """Return the warnings and then the gaps, for printing."""
        return (*self.warnings, *(each.text for each in self.gaps))


def unplaced_gap(workloads: Sequence[str], provider: Gap) -> Gap:
    """Return the gap for workloads that lack a node. `provider` is the gap that says who may create one."""
    if isinstance(provider, SupplyGap) or provider.code == "type-not-known":
        reason = f"{some_of(workloads, 2)} would need new nodes, and {provider.reason}"
        return missing_node_gap(reason, workloads, provider)
    if provider.code == "rule-uncertain":
        reason = f"{some_of(workloads, 2)} would lack a node, but {provider.reason}"
        return new_gap(provider.code, reason, workloads=workloads, bears_on="Always")
    if provider.code == "workload-frozen":
        reason = f"the run cannot place all pods of {some_of(workloads, 2)} ({provider.reason})"
        return new_gap(provider.code, reason, remedy=provider.remedy, workloads=workloads, bears_on="Always")
    reason = f"no simulated node or pool takes all pods of {some_of(workloads, 2)}, and {provider.reason}"
    return new_gap("node-not-simulated", reason, workloads=workloads)
