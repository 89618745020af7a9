"""Give a snapshot to the detectors of `experiment/today`."""

from __future__ import annotations

from collections.abc import Sequence

from stowplan_autoscaling.experiment.today.detectors import dump_findings
from stowplan_autoscaling.experiment.today.dump import Dump
from stowplan_autoscaling.results.quotes import ClusterMessage
from stowplan_autoscaling.results.report import Finding
from stowplan_scheduler.quantity import NANOS

from .clock import is_dated, taken_at
from .history import History
from .incidents import NO_HISTORY
from .snapshot import Object, Owners


def dump_of(objects: Sequence[Object], history: History | None, messages: Sequence[ClusterMessage]) -> Dump:
    """Return a snapshot as the detectors read it. The history knows the owners of deleted ReplicaSets and Jobs."""
    now = taken_at(objects) / NANOS if is_dated(objects) else None
    return Dump(objects, messages, now, Owners(objects, history or NO_HISTORY).top)


def symptoms_of(
    objects: Sequence[Object], history: History | None = None, messages: Sequence[ClusterMessage] = ()
) -> list[Finding]:
    """Return what a snapshot shows as broken."""
    return dump_findings(dump_of(objects, history, messages))
