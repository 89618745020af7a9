"""I9: a gang is bound whole or not at all, wherever its worker dies between Permit and Bind."""

from __future__ import annotations

from collections import Counter

import msgspec
import pytest

from stowplan_operator.worker.requests import BindPod
from stowplan_operator.worker.settings import MachineSettings, ProfileSettings
from stowplan_scheduler.config import load_configuration
from stowplan_scheduler.gangs import LABEL
from stowplan_scheduler.objects import PodGroup
from support.builders import node, pod

from .checks import Checks
from .plan import SECOND, Plan
from .profiles import CONFIG
from .simulation import WARM_UP, Simulation

ON = {"enabled": [{"name": "Coscheduling"}]}
PROFILE = {"schedulerName": "stowplan", "plugins": {"multiPoint": ON, "queueSort": {**ON, "disabled": [{"name": "*"}]}}}
SIZE = 10


class GangChecks(Checks):
    """The scalar reference knows no gangs, so it judges no decision here."""

    def decided(self, process, record):
        self._decisions = 0
        super().decided(process, record)

    def post_filtered(self, process, pod, result):
        pass

    def check_places(self, process):
        process.machine.scheduler.queue.check_invariants()

    def at_rest(self):
        assert not any(self.overcommitted(name) for name in self._sim.world.nodes)
        assert [each.machine.scheduler.attempts.waiting for each in self._sim.processes] == [{}, {}]


class TwoGangs:
    """Each fits only alone. Nine nodes are there at first, so that one gang waits in Permit for a while."""

    def __init__(self, simulation, scale_up):
        self._sim, self._scale_up = simulation, scale_up

    def _saw(self, kind, happened):
        for process in self._sim.processes:
            process.watches[kind].poke()

    def begin(self):
        self._sim.world.listeners.append(self._saw)
        self._nodes(range(SIZE - 1))
        self._sim.kernel.after(WARM_UP, self._gangs)
        self._sim.kernel.after(WARM_UP + self._scale_up * SECOND, lambda: self._nodes(range(SIZE - 1, SIZE + 3)))

    def _nodes(self, numbers):
        for number in numbers:
            self._sim.world.create(node(f"n{number}").capacity(cpu="1", memory="4Gi", pods="9").build())

    def _gangs(self):
        for name in "ab":
            raw = {"metadata": {"name": name, "namespace": "default"}, "spec": {"minMember": SIZE}}
            self._sim.world.create(msgspec.convert(raw, PodGroup))
        for number in range(SIZE):
            for name in "ab":
                made = pod(f"{name}-{number}").req(cpu="1").scheduler("stowplan").labels(**{LABEL: name})
                self._sim.world.create(made.build())

    def heal(self):
        pass


class GangSimulation(Simulation):
    def __init__(self, seed, scale_up=5):
        plan = Plan(seed, only=frozenset())
        plan.workers, plan.fault_seconds, plan.nodes, plan.apps, plan.max_binds = 2, 30, 0, 0, 2
        plan.kinds = ("PodGroup", "Node", "Pod")
        super().__init__(plan)
        self.world.objects["PodGroup"], self.world.history["PodGroup"] = {}, []
        self.checks, self.actors = GangChecks(self), TwoGangs(self, scale_up)

    def _note(self, kind, happened):
        if kind != "PodGroup":
            super()._note(kind, happened)

    def settings(self):
        configuration = load_configuration({**CONFIG, "profiles": [PROFILE]})
        profiles = (ProfileSettings(scheduler_name="stowplan"),)
        return MachineSettings(configuration=configuration, profiles=profiles, max_binds_in_flight=self.plan.max_binds)

    def leader(self):
        (found,) = [process for process in self.processes if process.leading]
        return found

    def bound(self):
        return Counter(each.metadata.labels[LABEL] for each in self.world.pods.values() if each.spec.node_name)


@pytest.mark.parametrize("boundary", range(2 * SIZE))
def test_the_successor_completes_the_gang_that_was_partly_bound(boundary):
    simulation, seen = GangSimulation(boundary), []

    def passes(process, request, what):
        if isinstance(request, BindPod) and process.alive:
            seen.append(request)
            if len(seen) == boundary + 1:
                simulation.crash(process)

    simulation.on_boundary = passes
    simulation.run()
    assert len(seen) > boundary
    assert list(simulation.bound().values()) == [SIZE]


@pytest.mark.parametrize("seed", range(3))
def test_a_crash_while_members_wait_in_permit_leaves_nothing_behind(seed):
    simulation = GangSimulation(seed)

    def crash():
        assert (len(simulation.leader().machine.scheduler.attempts.waiting), simulation.bound()) == (SIZE - 1, {})
        simulation.crash(simulation.leader())

    simulation.kernel.after(WARM_UP + 4 * SECOND, crash)
    simulation.run()
    assert list(simulation.bound().values()) == [SIZE]


def test_a_worker_that_loses_its_lease_gives_back_what_waits_in_permit():
    simulation, former = GangSimulation(0, scale_up=28), []

    def lose():
        former.append(simulation.leader())
        former[0].loses_lease_until = simulation.kernel.now + 25 * SECOND

    def look():
        assert (former[0].leading, former[0].machine.scheduler.attempts.waiting) == (False, {})

    simulation.kernel.after(WARM_UP + 4 * SECOND, lose)
    simulation.kernel.after(WARM_UP + 25 * SECOND, look)
    simulation.run()
    assert list(simulation.bound().values()) == [SIZE]
