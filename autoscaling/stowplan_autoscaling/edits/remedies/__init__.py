"""The one table of remedies, by the code and the cause of a finding."""

from __future__ import annotations

from dataclasses import replace
from typing import Final

from . import autoscalers, constraints, evictions, jobs, limits, node_groups, node_pools, nodes, placement, replicas
from .remedy import ANY, REASON, Problem, Remedy, Row

ROWS: Final[tuple[tuple[tuple[str, str], Row], ...]] = (
    *autoscalers.ROWS.items(),
    *constraints.ROWS.items(),
    *evictions.ROWS.items(),
    *jobs.ROWS.items(),
    *limits.ROWS.items(),
    *node_groups.ROWS.items(),
    *node_pools.ROWS.items(),
    *nodes.ROWS.items(),
    *placement.ROWS.items(),
    *replicas.ROWS.items(),
)
"""A code and cause may have several rows, each for other kinds of object."""


def remedy_for(problem: Problem) -> Remedy | None:
    """Return the remedy of the first row that has one. A reason decides, whatever the symptom is."""
    if "reason" in problem.evidence:
        problem = replace(problem, code=REASON, cause=str(problem.evidence["reason"]))
    for (code, cause), row in ROWS:
        if code in {ANY, problem.code} and cause in {ANY, problem.cause}:
            remedy = row(problem)
            if remedy.settings or remedy.added or remedy.spec:
                return remedy
    return None
