"""Profiles whose pods no worker schedules. Such pods get no event, so only the profile's status can tell."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final

from stowplan_operator.handlers.conditions import Condition, condition
from stowplan_operator.handlers.names import UNSERVED
from stowplan_operator.handlers.observed import Health, WorkerReport
from stowplan_operator.worker.settings import Mode
from stowplan_scheduler.config.defaults import DEFAULT_SCHEDULER_NAME

from .choosing import CONFLICT, Verdict

PODS_NOT_SCHEDULED: Final = "PodsNotScheduled"


def why_unserved(verdict: Verdict, reports: Sequence[WorkerReport]) -> str:
    """Return why nobody schedules the profile's pods, or "" if somebody does. `reports` are those of all groups."""
    name, running = verdict.profile.scheduler_name, verdict.running
    if verdict.refusal is not None and verdict.refusal.reason == CONFLICT:
        # These are the older profile's pods.
        return ""
    if any(_binds(report, name) for report in reports):
        return ""
    if running is None:
        # Until a profile has taken over, kube-scheduler has the pods with its name.
        return "" if name == DEFAULT_SCHEDULER_NAME else "no generation of the profile runs"
    if running.mode == Mode.SHADOW and name in (running.compiled.shadow_of, DEFAULT_SCHEDULER_NAME):
        return ""
    if running.mode != Mode.ACTIVE:
        return f"generation {running.accepted.generation} runs in mode {running.mode}"
    return "no worker reports that it is ready to bind them"


def unserved_condition(verdict: Verdict, why: str, pods: int) -> Condition:
    """Return the condition of a profile with this many pending pods that nobody schedules."""
    profile = verdict.profile
    count = "1 pending pod" if pods == 1 else f"{pods} pending pods"
    message = f"nobody schedules {count} with schedulerName {profile.scheduler_name}: {why}"
    return condition(UNSERVED, True, PODS_NOT_SCHEDULED, message, profile.generation)


def _binds(report: WorkerReport, scheduler_name: str) -> bool:
    if report.health is not Health.ANSWERS or not report.is_leading or not report.is_synced:
        return False
    return any(each.scheduler_name == scheduler_name and each.mode == Mode.ACTIVE for each in report.profiles.values())
