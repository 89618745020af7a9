"""The status of a NodePool, from the report of the last scan."""

from __future__ import annotations

from typing import Any

from stowplan_operator.handlers.conditions import Condition, condition, conditions_of, written
from stowplan_operator.handlers.names import ACCEPTED, DEGRADED, PAUSED, READY
from stowplan_operator.handlers.node_pools.engine import report as words
from stowplan_operator.handlers.node_pools.engine.report import Figures, PoolReport
from stowplan_operator.handlers.observed import Observed
from stowplan_operator.resources.node_pool import KWOK, LISTED_NODES, RECOMMEND


def pool_status(about: Observed, report: PoolReport, now: int) -> dict[str, Any]:
    """The whole status. `now`: nanoseconds since the epoch."""
    status: dict[str, Any] = {
        "observedGeneration": report.generation,
        "conditions": written(_conditions(report), conditions_of(about.status), now),
    }
    figures = report.figures
    if figures is None:
        return status
    status |= {
        "nodes": figures.ready + figures.starting + figures.leaving,
        "readyNodes": figures.ready,
        "desiredNodes": figures.desired,
        "pendingPods": figures.pending,
        "costPerHour": _money(figures.cost),
    }
    if report.mode == RECOMMEND:
        status["recommendation"] = _recommendation(figures)
    return status


def _recommendation(figures: Figures) -> dict[str, Any]:
    return {
        "add": figures.add,
        "remove": len(figures.remove),
        "nodes": list(figures.remove[:LISTED_NODES]),
        "savingsPerHour": _money(figures.savings),
        "kept": [{"node": name, "reason": reason} for name, reason in figures.kept.items()][:LISTED_NODES],
    }


def _money(amount: float) -> str:
    """Two decimals, up to four where they matter."""
    text = f"{round(amount, 4) + 0.0:.4f}"
    return text[:-2] + text[-2:].rstrip("0")


def _conditions(report: PoolReport) -> list[Condition]:
    stopped, generation = report.stopped, report.generation
    states = {
        READY: (True, *_running(report)),
        ACCEPTED: (True, "Accepted", f"generation {generation} is valid"),
        DEGRADED: (False, "AsExpected", ""),
        PAUSED: (False, "NotPaused", ""),
    }
    if report.trouble is not None:
        states[DEGRADED] = (True, report.trouble.reason, report.trouble.message)
    if stopped is not None:
        why = (stopped.reason, stopped.message)
        states[READY] = (False, *why)
        if stopped.reason in words.REFUSALS:
            states[ACCEPTED] = (False, *why)
        elif stopped.reason != words.STARTING:
            states[PAUSED if stopped.reason == words.PAUSED else DEGRADED] = (True, *why)
    if report.trouble is not None and report.trouble.reason == words.CORDON_NOT_REMOVED:
        # Ready still says why a pool has stopped.
        states[DEGRADED] = (True, report.trouble.reason, report.trouble.message)
    return [condition(type, *state, generation) for type, state in states.items()]


def _running(report: PoolReport) -> tuple[str, str]:
    if report.mode == RECOMMEND:
        reason, message = "Recommending", "reports what it would do and changes nothing"
    else:
        reason, message = "Scaling", "creates and deletes fake nodes" if report.mode == KWOK else "scales its target"
    return reason, f"{message}; {report.note}" if report.note else message
