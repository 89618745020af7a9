"""Give a snapshot to the detectors of `judge/today`."""

from __future__ import annotations

from collections.abc import Sequence

from stowplan_autoscaling.cosim.loading.dumps.taken_at import snapshot_seconds
from stowplan_autoscaling.cosim.results.quotes import ClusterMessage
from stowplan_autoscaling.questions.fitting.history import History
from stowplan_autoscaling.questions.fitting.snapshot import Object, Owners
from stowplan_autoscaling.questions.fitting.usage.incidents import NO_HISTORY
from stowplan_autoscaling.questions.judge.today.dump import Dump


def dump_of(objects: Sequence[Object], history: History | None, messages: Sequence[ClusterMessage]) -> Dump:
    """Return a snapshot as the detectors read it. The history knows the owners of deleted ReplicaSets and Jobs."""
    return Dump(objects, messages, snapshot_seconds(objects), Owners(objects, history or NO_HISTORY).top)
