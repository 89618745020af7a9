"""Notice when an extender or a third-party plugin keeps a profile's pods from being scheduled."""

from __future__ import annotations

from dataclasses import dataclass, field
from typing import TYPE_CHECKING, Final

from stowplan_scheduler.extender import interested_in
from stowplan_scheduler.failure import truncated
from stowplan_scheduler.queue import SECOND

if TYPE_CHECKING:
    from collections.abc import Collection

    from stowplan_scheduler.effects import AttemptFailed
    from stowplan_scheduler.framework.status import ErrorSource
    from stowplan_scheduler.objects import Pod
    from stowplan_scheduler.scheduler import Scheduler

EXTENSION_FAILING: Final = "ExtensionFailing"
PATIENCE: Final = 60 * SECOND


@dataclass(slots=True)
class _Streak:
    """The errors of one extender or plugin in one profile, since a pod that needs it was last bound."""

    minute_began: int
    waiting: set[str] = field(default_factory=set)
    """The UIDs of the pods whose last attempt ended with one of these errors."""
    message: str = ""
    """It is empty during the first minute. It then changes once a minute at most, since each change is a write."""


class ExtensionErrors:
    """The errors of one worker's extenders and third-party plugins."""

    def __init__(self, scheduler: Scheduler, third_party: Collection[str]) -> None:
        self._scheduler = scheduler
        self._third_party = third_party
        self._streaks: dict[tuple[str, ErrorSource], _Streak] = {}
        """The keys are scheduler names and sources."""

    def failing(self) -> dict[str, str]:
        """Return what has failed for a minute, by scheduler name."""
        return {name: streak.message for (name, _), streak in self._streaks.items() if streak.message}

    def attempt_failed(self, attempt: AttemptFailed, now: int) -> None:
        """Take a failed attempt of any cause."""
        pod, source = attempt.pod, attempt.error_source
        self.pod_left(pod, unless_for=source)
        if source is None or not (source.is_extender or source.name in self._third_party):
            return
        newest = self._scheduler.pods.of_uid(pod.metadata.uid)
        if newest is None or newest.spec.node_name:
            return
        streak = self._streaks.setdefault((pod.spec.scheduler_name, source), _Streak(now))
        streak.waiting.add(pod.metadata.uid)
        if now - streak.minute_began >= PATIENCE:
            kind = "extender" if source.is_extender else "plugin"
            streak.minute_began = now
            streak.message = truncated(
                f"{kind} {source.name} has returned errors for over a minute, and no pod that needs it was bound. "
                f"For pod {pod.key}: {attempt.message}"
            )

    def pod_bound(self, pod: Pod) -> None:
        """End the streaks of what the pod needed. Every pod of a profile needs its plugins."""
        if not self._streaks:
            return
        self.pod_left(pod)
        profile = self._scheduler.profiles.get(pod.spec.scheduler_name)
        called = {extender.url_prefix for extender in interested_in(pod, profile.extenders)} if profile else set()
        for name, source in list(self._streaks):
            if name == pod.spec.scheduler_name and (not source.is_extender or source.name in called):
                del self._streaks[name, source]

    def pod_left(self, pod: Pod, unless_for: ErrorSource | None = None) -> None:
        """Note that the pod no longer waits because of an error. A streak ends with its last pod."""
        for (name, source), streak in list(self._streaks.items()):
            if source != unless_for:
                streak.waiting.discard(pod.metadata.uid)
                if not streak.waiting:
                    del self._streaks[name, source]

    def keep_only(self, scheduler_names: Collection[str]) -> None:
        """End the streaks of all other profiles."""
        self._streaks = {
            (name, source): streak for (name, source), streak in self._streaks.items() if name in scheduler_names
        }
