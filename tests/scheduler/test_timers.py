"""Whatever happens, the timer that was asked for last comes no later than there is something to do."""

from __future__ import annotations

from typing import Any

from hypothesis import given, settings
from hypothesis import strategies as st

from scheduler.running_world import Running, packing, profile
from scheduler.stepped_world import FAILED, SECOND
from stowplan_scheduler.effects import Bind, Effect, SetTimer
from support.builders import node, pod
from support.sweeps import sampled


class Timed(Running):
    """A world that remembers the timer that is set."""

    timer: int | None = None

    def heard(self, effects: list[Effect]) -> list[Bind]:
        """What there is to bind, after a check of the timer."""
        for effect in effects:
            if isinstance(effect, SetTimer):
                assert self.timer is None or effect.at < self.timer
                self.timer = effect.at
        due = self.scheduler.next_timer(self.now)
        assert due is None or (self.timer is not None and self.timer <= due)
        return [effect for effect in effects if isinstance(effect, Bind)]

    def pass_time(self, seconds: float) -> None:
        """TimerFired comes when it is due, and not before."""
        end = self.now + round(seconds * SECOND)
        while self.timer is not None and self.timer <= end:
            self.now, self.timer = max(self.now, self.timer), None
            self.heard(self.wait(0))
        self.now = end


STEPS = st.tuples(st.integers(0, 8), st.sampled_from([0.25, 0.75, 1.0, 3.5, 40.0, 290.0, 400.0]))


@settings(max_examples=sampled(100))
@given(st.lists(STEPS, min_size=1, max_size=30))
def test_the_timer_is_set_for_what_is_due_next(steps: list[tuple[int, float]]) -> None:
    world = Timed(node("n").capacity(cpu="4").build())
    binds: list[Bind] = []
    known: dict[str, Any] = {}
    for number, (step, amount) in enumerate(steps):
        world.pass_time(amount if step else 0)
        if step <= 2:
            made = pod(f"p{number}").req(cpu="1" if step else "100").build()
            known[made.key] = made
            world.heard(world.add(made))
        elif step <= 4:
            binds += world.heard(world.cycle())
        elif step == 5 and binds:
            world.heard(world.done(binds.pop(), FAILED))
        elif step == 6:
            world.heard(world.add(node(f"n{number}").capacity(cpu="200").build()))
        elif step == 7 and known:
            world.heard(world.delete(known.pop(min(known))))
        elif step == 8:
            profiles = [profile()] if number % 2 else [packing()]
            world.heard(world.by(*profiles, podMaxBackoffSeconds=10 if number % 3 else 1))


def test_a_failed_binding_sets_a_timer_earlier_than_that_of_a_pod_that_waits() -> None:
    world = Timed(node("n").build())
    world.heard(world.add(pod("big").req(cpu="100").build()))
    world.heard(world.cycle())
    assert world.timer == 330 * SECOND
    world.heard(world.add(pod("p").build()))
    (bind,) = world.heard(world.cycle())
    world.heard(world.done(bind, FAILED))
    assert world.timer == 2 * SECOND


def test_a_pod_that_waits_again_after_all_others_left_has_its_own_timer() -> None:
    world = Timed(node("n").build())
    world.heard(world.add(pod("p").build()))
    (bind,) = world.heard(world.cycle())
    world.heard(world.done(bind, FAILED))
    world.heard(world.add(pod("big").req(cpu="100").build()))
    world.pass_time(1)
    world.heard(world.cycle())
    world.pass_time(60)
    assert world.timer == 330 * SECOND
