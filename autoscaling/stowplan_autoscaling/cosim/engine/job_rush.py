"""Play the recorded one-off pods in a traffic drill, and note the groups whose pods queue up."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Iterator
from functools import partial
from typing import TYPE_CHECKING

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.loading.demand.job_arrivals import RUSH_SECONDS, repeats
from stowplan_autoscaling.cosim.loading.queries.job_groups import placeholder_groups
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.outages import RESTART
from stowplan_autoscaling.cosim.results.report import WorkloadHarm

from .diagnosis.shortages import Shortages
from .observers.job_pods import group_of
from .observers.pods import PENDING, PodLife

if TYPE_CHECKING:
    from stowplan_autoscaling.inputs.spec.timeline import RunPod

    from .assembly import Assembly


class JobRush:
    """The busiest half hour of the one-off pods, multiplied. It takes the place of the pods that the drill began with.

    `begin`, `ramp` and `end` are seconds of the run. `harms` has the groups whose pods were late, or were refused.
    """

    def __init__(self, assembly: Assembly, begin: float, factor: float, ramp: float) -> None:
        self._assembly, self._world, self._pods = assembly, assembly.world, assembly.timeline.pods
        self._shortages = Shortages(assembly)
        self._begin, self._factor, self._ramp = begin, factor, ramp
        self._placeholders = placeholder_groups(self._world.simulation)
        self.end = begin + max(RUSH_SECONDS, ramp + 2 * RESTART)
        self.harms: dict[str, WorkloadHarm] = {}
        self._world.kernel.later(self._world.time_of(begin), self._start)

    def _start(self) -> None:
        self._pods.clear()
        for run in self._arrivals():
            self._world.kernel.later(self._world.time_of(self._begin + run.at), partial(self._pods.run, run))

    def _arrivals(self) -> Iterator[RunPod]:
        """Yield the recorded arrivals and their copies. Early copies are held back, so that they follow the ramp."""
        copies: list[RunPod] = []
        for run, count in repeats(self._world.simulation.timeline.rush, self._factor):
            if count:
                yield run
                copies += [run] * (count - 1)
        early = sorted((run for run in copies if run.at < self._ramp), key=lambda run: run.at)
        for number, run in enumerate(early, start=1):
            at = max(run.at, self._ramp * number / len(early))
            # A copy still ends with its original, or it would overlap with more pods than the factor says.
            if (left := run.at + run.seconds - at) > 0:
                yield replace(run, at=at, seconds=left)
        yield from (run for run in copies if run.at >= self._ramp)

    def sampled(self, seconds: float) -> None:
        """Note the pods that have waited for longer than a node takes to start, beyond twice their recorded wait."""
        if not self._begin < seconds <= self.end:
            return
        now = self._world.kernel.now
        late: dict[str, list[PodLife]] = defaultdict(list)
        for key, attempt in self._pods.attempts.items():
            life = self._assembly.book.lives[key]
            if life.state == PENDING and (now - life.created) / SECOND > RESTART + 2 * (attempt.run.waited or 0.0):
                late[group_of(life)].append(life)
        self.harms = {group: replace(harm, is_losing=False) for group, harm in self.harms.items()}
        for group, lives in late.items():
            self._note(group, len(lives), (now - lives[0].created) / SECOND, self._shortages.of_pending(lives[0]))
        for group, count in self._pods.refused.items():
            self._note(group, count, seconds - self._begin, ("quota", ""))

    def _note(self, group: str, pods: int, waited: float, reason: tuple[str, str]) -> None:
        if group in self._placeholders:
            return
        before = self.harms.get(group) or WorkloadHarm(workload=group, replicas=0, has_load=True)
        cause, detail = reason
        self.harms[group] = replace(
            before,
            queued=max(before.queued, pods),
            lost_seconds=max(before.lost_seconds, rounded(waited)),
            is_losing=True,
            cause=cause,
            detail=detail,
        )
