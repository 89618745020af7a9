"""One sync in progress, and what it leaves.

Texts and fields follow pkg/controller/podautoscaler/horizontal.go of Kubernetes v1.37.2, as those of `controller` do.
"""

from __future__ import annotations

from typing import Final

import msgspec

from .conditions import FALSE, Conditions, set_condition
from .history import History
from .objects import SCALING_ACTIVE, HorizontalPodAutoscaler, HorizontalPodAutoscalerStatus, MetricStatus
from .plan import HPAPlan

NORMAL: Final = "Normal"
WARNING: Final = "Warning"


class HPAEvent(msgspec.Struct, frozen=True, gc=False):
    """An event about the autoscaler."""

    type: str
    reason: str
    message: str


class Outcome(msgspec.Struct, frozen=True, kw_only=True, gc=False):
    """What a sync did.

    `status` is to be written if `changed`. `scale_to`: the new spec.replicas of the target if it was written, for
    `reason`. `proposal` and `metric`: what the metrics asked for and which of them, before stabilisation and limits;
    None and "" where none was computed. `error`: what the controller logs, "" without an error.
    """

    status: HorizontalPodAutoscalerStatus
    changed: bool
    scale_to: int | None = None
    reason: str = ""
    events: tuple[HPAEvent, ...] = ()
    error: str = ""
    proposal: int | None = None
    metric: str = ""


class Sync:
    """A sync in progress. `scale_to`: what to write to the target before `finish`, None for nothing."""

    __slots__ = (
        "conditions",
        "current",
        "desired",
        "error",
        "events",
        "history",
        "hpa",
        "metric",
        "plan",
        "proposal",
        "reason",
        "scale_to",
        "stable",
        "statuses",
        "stopped",
    )

    def __init__(self, hpa: HorizontalPodAutoscaler, plan: HPAPlan, history: History) -> None:
        """Nothing has happened yet."""
        self.hpa = hpa
        self.plan = plan
        self.history = history
        self.conditions: Conditions = list(hpa.status.conditions)
        self.events: list[HPAEvent] = []
        self.statuses: tuple[MetricStatus, ...] = ()
        self.current = 0
        self.desired = 0
        self.proposal: int | None = None
        self.metric = ""
        self.reason = ""
        self.error = ""
        self.scale_to: int | None = None
        self.stable: int | None = None
        self.stopped = False

    def tell(self, reason: str, message: str) -> None:
        """Emit an event that is no warning."""
        self.events.append(HPAEvent(NORMAL, reason, message))

    def warn(self, reason: str, message: str) -> None:
        """Emit a warning."""
        self.events.append(HPAEvent(WARNING, reason, message))

    def condition(self, type: str, status: str, reason: str, message: str, now: int) -> None:
        """Set a condition."""
        set_condition(self.conditions, type, status, reason, message, now)

    def stop(self, status: HorizontalPodAutoscalerStatus, error: str) -> Outcome:
        """The sync ends without a decision."""
        return Outcome(
            status=status,
            changed=status != self.hpa.status,
            events=tuple(self.events),
            error=error,
            proposal=self.proposal,
            metric=self.metric,
        )

    def status(self, desired: int, last_scale_time: int | None) -> HorizontalPodAutoscalerStatus:
        """What the sync has to say, with the replicas that it wants."""
        return HorizontalPodAutoscalerStatus(
            observed_generation=self.hpa.metadata.generation,
            last_scale_time=last_scale_time,
            current_replicas=self.current,
            desired_replicas=desired,
            current_metrics=self.statuses,
            conditions=tuple(self.conditions),
        )

    def give_up(self, error: str) -> None:
        """The metrics decide nothing: the sync ends here."""
        self.warn("FailedComputeMetricsReplicas", error)
        reference = self.plan.reference
        self.error = f"failed to compute desired number of replicas based on listed metrics for {reference}: {error}"
        self.stopped = True

    def refuse_selector(self, event: str, reason: str, error: str, message: str, now: int) -> None:
        """The selector of the target is no use, which ends the sync."""
        self.warn(event, error)
        self.condition(SCALING_ACTIVE, FALSE, reason, message, now)
        self.give_up(error)
