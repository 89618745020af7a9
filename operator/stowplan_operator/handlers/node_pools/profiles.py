"""The SchedulerProfiles as node pools need to know them."""

from __future__ import annotations

from collections.abc import Iterable, Sequence

from stowplan_autoscaling.supply.own_pools.profiles import NOT_BINDING
from stowplan_operator.handlers.node_pools.engine.workers import LiveProfiles
from stowplan_operator.handlers.observed import WorkerReport
from stowplan_operator.handlers.profiles.choosing import CONFLICT, Verdict
from stowplan_operator.handlers.profiles.unserved import why_unserved
from stowplan_operator.worker.settings import Mode


def live_profiles(verdicts: Sequence[Verdict], reports: Sequence[WorkerReport], served: Iterable[str]) -> LiveProfiles:
    """Return the rules that hold now. `served` has the scheduler names that profiles have had, deleted ones too."""
    rules = dict.fromkeys(sorted(served), NOT_BINDING)
    active = {}
    for verdict in verdicts:
        name, running = verdict.profile.scheduler_name, verdict.running
        if verdict.refusal is not None and verdict.refusal.reason == CONFLICT:
            continue
        if why_unserved(verdict, reports):
            rules[name] = NOT_BINDING
        elif running is not None and running.mode == Mode.ACTIVE:
            rules[name] = running.compiled.rules
            active[verdict.profile.name] = name
    return LiveProfiles(rules, active)
