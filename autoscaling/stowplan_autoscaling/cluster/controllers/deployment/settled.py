"""Deployments about which nothing is to be done: known, so that most syncs need not look at everything again."""

from __future__ import annotations

from collections.abc import Sequence
from typing import TYPE_CHECKING

import msgspec

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cluster.objects.apps import (
    Deployment,
    DeploymentSpec,
    DeploymentStatus,
    ReplicaSet,
    ReplicaSetSpec,
)
from stowplan_autoscaling.cluster.objects.conditions import condition_of
from stowplan_scheduler.objects import ObjectMeta

from . import status

if TYPE_CHECKING:
    from stowplan_autoscaling.cluster.work_queue import WorkQueue


class Settled(msgspec.Struct, frozen=True):
    """Nothing is to be done for a Deployment of this version, but to look again before `until` (None: for ever).

    `fails_then`: the rollout fails at `until`. One that was complete before is looked at again and again instead, as
    long as a pod is missing: upstream never lets it fail.
    """

    version: int
    until: int | None
    fails_then: bool

    @classmethod
    def of(cls, deployment: Deployment, made: DeploymentStatus) -> Settled:
        """What the status that a sync has made says about the next one."""
        progress = condition_of(deployment.status.conditions, status.PROGRESSING)
        fails = progress is None or progress.reason != status.NEW_AVAILABLE
        return cls(deployment.version, status.watch_until(deployment, made), fails)


class Steady(msgspec.Struct, frozen=True):
    """With these specs and metadata nothing is under way: a sync only brings the status up to date."""

    spec: DeploymentSpec
    metadata: ObjectMeta
    parts: tuple[ReplicaSetSpec | ObjectMeta, ...]
    """Of the ReplicaSets in their order, spec and metadata in turn."""
    new: int
    """Index of the new ReplicaSet."""

    def holds_for(self, deployment: Deployment, replica_sets: Sequence[ReplicaSet]) -> bool:
        """Whether nothing but statuses has changed."""
        if deployment.spec is not self.spec or deployment.metadata is not self.metadata:
            return False
        if 2 * len(replica_sets) != len(self.parts):
            return False
        parts = iter(self.parts)
        return all(each.spec is next(parts) and each.metadata is next(parts) for each in replica_sets)


def look_again(queue: WorkQueue, key: str, until: int | None, now: int) -> None:
    """Plan the next look at a rollout that fails at `until`."""
    if until is None:
        return
    if until - now < SECOND:
        queue.add_rate_limited(key)
    else:
        queue.add_after(key, until - now + SECOND)
