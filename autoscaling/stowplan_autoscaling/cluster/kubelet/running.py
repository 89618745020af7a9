"""How the containers of one pod run: from their start to an end that comes by itself, and at which speed."""

from __future__ import annotations

from typing import TYPE_CHECKING

if TYPE_CHECKING:
    from .containers import ContainerState
    from .pod_worker import PodWorker


class Running:
    """Instances of a pod's containers. `speed`: how fast their work passes; 1.0 where CPU is not short."""

    __slots__ = ("_worker", "speed")

    def __init__(self, worker: PodWorker) -> None:
        self._worker = worker
        self.speed = 1.0

    def launch(self, each: ContainerState, now: int) -> None:
        """A new instance of a container runs."""
        worker, model = self._worker, each.model
        run = model.run
        each.begin(now, worker.draw("start", model.start, each), None if run is None else worker.run_time(run, each))
        self._plan_end(each)
        if each.probes:
            answers_from = each.answers_from(self.speed)
            for probe in each.probes:
                probe.unplan()
                probe.new_container(now, answers_from)

    def set_speed(self, speed: float) -> None:
        """Work passes at another speed from now on."""
        if speed == self.speed:
            return
        worker = self._worker
        now = worker.env.kernel.now
        alive = [each for each in (*worker.init, *worker.main) if each.is_running]
        for each in alive:
            each.settle(now, self.speed)
            for probe in each.probes:
                probe.settle(now)
        self.speed = speed
        for each in alive:
            self._plan_end(each)
            if each.work < each.start_work:
                for probe in each.probes:
                    probe.answers_from = each.answers_from(speed)
                    worker.probing.plan(each, probe)

    def _plan_end(self, each: ContainerState) -> None:
        if each.run_work is None:
            return
        if each.end_timer is not None:
            each.end_timer.cancel()
            each.end_timer = None
        ends = each.ends(self.speed)
        if ends is not None:
            kernel = self._worker.env.kernel
            each.end_timer = kernel.later(max(ends, kernel.now), lambda: self._is_over(each))

    def _is_over(self, each: ContainerState) -> None:
        worker = self._worker
        if worker.is_frozen or not each.is_running:
            return
        code = each.model.exit_code
        if each.model.failure_share and worker.uniform("failure", each) < each.model.failure_share:
            code = 1
        worker.container_ended(each, code)
