"""Measure one rehearsed rollout: how long it takes, how many pods stay available, and how many nodes it launches."""

from __future__ import annotations

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.results.review import RolloutCourse
from stowplan_autoscaling.inputs.keys import Key

from .next_release import ReleaseRehearsal


class MeasuredRehearsal(ReleaseRehearsal):
    """A rehearsal for a single rollout, since the nodes that one launches would serve the next."""

    def course(self, workload: Key) -> RolloutCourse | None:
        """Restart a workload and return how that went, or None if it has no pod. Raises CongestedError."""
        if self._server.find(workload.kind, workload.path) is None:
            return None
        before = self._wait(workload)
        if not before.wanted:
            return None
        # A machine counts from its launch, since the rollout may be over before it becomes a node.
        machines = self._assembly.provider.machines if self._assembly.provider else {}
        available, present, seen = [before.available], len(machines), set(machines)

        def observe(*_: object) -> None:
            available.append(self._progress(workload).available)
            seen.update(machines)

        self._server.observe(observe, workload.kind)
        begin = self._kernel.now
        self._begin_rollout(workload)
        after = self._wait(workload)
        return RolloutCourse(
            replicas=before.wanted,
            seconds=(self._kernel.now - begin) / SECOND,
            fewest_available=min(available),
            new_nodes=len(seen.union(machines)) - present,
            hangs=not after.is_complete,
        )
