"""The recent past of models that only know the present."""

from __future__ import annotations

import numpy as np
import pytest
from hypothesis import given
from hypothesis import strategies as st

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.demand.metrics.usage_history import UsageHistory


class Noted:
    """A history, and the columns of the one who fills it: pods get rows as they are named."""

    def __init__(self, keep: int = MINUTE) -> None:
        self.history = UsageHistory(keep)
        self.used, self.size = np.zeros(64), np.zeros(64)
        self.rows: dict[str, int] = {}

    def note(self, seconds: float, load: str = "web", **pods: tuple[float, float]) -> None:
        """A look at a load: core seconds and bytes of its pods."""
        self.put(load, **pods)
        self.history.note(np.array([self.history.load(load)]), int(seconds * SECOND), self.used, self.size)

    def put(self, load: str, **pods: tuple[float, float]) -> None:
        """What pods have used by now."""
        for uid, (used, size) in pods.items():
            if uid not in self.rows:
                free = next(row for row in range(1, 64) if row not in self.rows.values())
                self.rows[uid] = free
                self.history.assign(free, self.history.load(load), uid)
            self.used[self.rows[uid]], self.size[self.rows[uid]] = used, size

    def gone(self, uid: str) -> None:
        """Its row is used again."""
        self.history.release(uid)
        del self.rows[uid]

    def cpu(self, uid: str, a: float, b: float) -> float:
        """Core seconds between two moments."""
        at = np.array([int(a * SECOND)]), np.array([int(b * SECOND)])
        return float(self.history.use_of(self.history.handles([uid]), *at)[0][0])

    def memory(self, uid: str, t: float) -> int:
        """Bytes at a moment."""
        at = np.array([int(t * SECOND)])
        return int(self.history.use_of(self.history.handles([uid]), at, at)[1][0])


def test_between_looks_cpu_time_grows_in_a_straight_line() -> None:
    """0, 4 and 5 core seconds at 0, 10 and 20 s: from 5 to 15 s that is 2 + 0.5."""
    history = Noted()
    for seconds, used in ((0, 0), (10, 4), (20, 5)):
        history.note(seconds, a=(used, 1))
    assert history.cpu("a", 5, 15) == pytest.approx(2.5)
    assert history.cpu("a", 0, 20) == 5


def test_outside_of_the_looks_nothing_is_used() -> None:
    """Before the first and after the last; unknown pods neither."""
    history = Noted()
    history.note(10, a=(2, 1))
    assert history.cpu("a", 0, 30) == 0
    history.note(20, a=(7, 1))
    assert history.cpu("a", 0, 30) == 5
    assert history.cpu("nobody", 0, 30) == 0
    assert history.memory("nobody", 5) == 0


def test_memory_is_that_of_the_look_before() -> None:
    """A pod that was not there at that look has the memory of the look after."""
    history = Noted()
    history.note(0, a=(0, 100))
    history.note(10, a=(0, 200), b=(0, 70))
    assert [history.memory("a", t) for t in (9.9, 10, 99)] == [100, 200, 200]
    assert history.memory("b", 9) == 70


def test_a_pod_that_is_gone_keeps_what_it_used() -> None:
    """It may still be asked about."""
    history = Noted()
    history.note(0, a=(0, 1), b=(0, 1))
    history.note(10, a=(1, 1), b=(2, 1))
    history.note(20, a=(2, 1))
    assert history.cpu("b", 0, 20) == 2
    assert history.cpu("a", 0, 20) == 2


def test_looks_in_quick_succession_are_thinned_out() -> None:
    """A thousand looks in 10 s leave about ten; the last one is there."""
    history = Noted()
    for step in range(1001):
        history.note(step / 100, a=(step / 100, 1))
    assert history.cpu("a", 0, 10) == 10
    assert history.history._counts()[0] <= 12


@pytest.mark.parametrize("earlier", range(20))
def test_a_look_after_a_long_gap_has_one_to_interpolate_from(earlier: int) -> None:
    """Also where the two before the gap came in quick succession, and whenever old ones are dropped."""
    history = Noted()
    for seconds in (*range(100 - 2 * earlier, 100, 2), 100, 100.5, 1000):
        history.note(seconds, a=(seconds, 1))
    assert history.cpu("a", 980, 1000) == pytest.approx(20)


def test_what_is_too_old_is_forgotten() -> None:
    """An hour of looks every 5 s, of pods that live a minute each: room for a minute of looks."""
    history = Noted()
    for step in range(720):
        if step % 12 == 0 and step:
            history.gone(f"p{step // 12 - 1}")
        pods = {f"p{step // 12}": (step / 12, 1.0), "stays": (5.0 * step, 1.0)}
        history.note(step * 5, "web", **pods)
    assert history.history._times.shape == (1, 17)
    assert history.history._cpu.shape == (16, 64)
    assert history.cpu("stays", 3540, 3595) == pytest.approx(55)
    assert history.cpu("p0", 0, 60) == 0


def test_looks_do_not_go_back() -> None:
    """The model runs forward."""
    history = Noted()
    history.note(10, a=(1, 1))
    with pytest.raises(ValueError, match="cannot go back from 10000000000 to 9000000000"):
        history.note(9, a=(1, 1))


@given(
    rates=st.lists(st.tuples(st.integers(1, 20), st.integers(0, 8)), min_size=1, max_size=30),
    ends=st.tuples(st.floats(0, 1), st.floats(0, 1)),
)
def test_the_integral_of_use_that_is_constant_between_looks_is_exact(
    rates: list[tuple[int, int]], ends: tuple[float, float]
) -> None:
    """Looks 1 to 20 s apart with 0 to 8 cores in between; two loads do not disturb each other."""
    history = Noted(10 * MINUTE)
    time, used = 0, 0.0
    steps = [(0, 0.0)]
    history.note(0, a=(0, 1))
    for wait, cores in rates:
        time, used = time + wait, used + wait * cores
        history.note(time, a=(used, 1))
        history.note(time, load="other", z=(3 * used, 1))
        steps.append((time, used))
    a, b = sorted(end * time for end in ends)
    curve = np.array(steps)
    expected = np.interp(np.array([a, b]), curve[:, 0], curve[:, 1])
    assert history.cpu("a", a, b) == pytest.approx(expected[1] - expected[0], abs=1e-6)


@pytest.mark.slow
@given(
    waits=st.lists(st.lists(st.integers(0, 30), min_size=40, max_size=40), min_size=3, max_size=3),
    questions=st.lists(
        st.tuples(st.integers(0, 2), st.integers(-5, 700), st.integers(-5, 700)), min_size=1, max_size=20
    ),
)
def test_many_pods_are_answered_as_each_by_itself(
    waits: list[list[int]], questions: list[tuple[int, int, int]]
) -> None:
    """Three loads with a pod each, looked at 1 to 30 s apart or not at all, and questions of any spread."""
    history = Noted(20 * MINUTE)
    looks: list[dict[int, tuple[float, float]]] = [{}, {}, {}]
    for load, waited in enumerate(waits):
        time = 0
        for wait in waited:
            time += max(wait, 1)
            if wait and time < 700:
                looks[load][time] = float(time * time % 9973), float(1 + time)
    for time in sorted({time for of_load in looks for time in of_load}):
        for load, of_load in enumerate(looks):
            if time in of_load:
                history.note(time, f"load-{load}", **{f"p{load}": of_load[time]})
    asked = [(pod, min(ends), max(ends)) for pod, *ends in questions if looks[pod]]
    a, b = (np.array([each[i] * SECOND for each in asked], np.int64) for i in (1, 2))
    used, size = history.history.use_of(history.history.handles([f"p{pod}" for pod, _, _ in asked]), a, b)
    for (pod, begin, end), found, held in zip(asked, used.tolist(), size.tolist(), strict=True):
        times, values = list(looks[pod]), [value for value, _ in looks[pod].values()]
        at = np.interp([begin, end], times, values)
        assert found == pytest.approx(at[1] - at[0], abs=1e-6)
        assert held == 1 + max((time for time in times if time <= end), default=times[0])


def test_a_question_about_no_pods_has_an_empty_answer() -> None:
    """A round of metrics-server before anything runs."""
    nothing = np.zeros(0, np.int64)
    used, size = UsageHistory(MINUTE).use_of(nothing, nothing, nothing)
    assert used.size == size.size == 0


def test_a_pod_that_comes_back_kept_what_it_used_meanwhile() -> None:
    """Named at 0, 10, 40 and 50 s with 0, 2, 3 and 8 core seconds; "b" is always there."""
    history = Noted()
    for step, used in enumerate((0, 2, None, None, 3, 8)):
        a = {} if used is None else {"a": (float(used), 1.0)}
        history.note(10 * step, "web", b=(step, 1.0), **a)
    assert history.cpu("a", 0, 30) == 2
    assert history.cpu("a", 30, 50) == 6


def test_looks_at_several_loads_are_noted_at_once() -> None:
    """Two loads with two and one pods; the second is looked at every other time."""
    history = Noted()
    history.put("web", a=(0, 0), b=(0, 0))
    history.put("api", c=(0, 0))
    for step in range(5):
        history.put("web", a=(step, step), b=(2 * step, 2 * step))
        if step % 2 == 0:
            history.put("api", c=(3 * step, 3 * step))
        history.history.note(np.arange(2 - step % 2), 10 * step * SECOND, history.used, history.size)
    assert [history.cpu(uid, 0, 25) for uid in "abc"] == [2.5, 5.0, 7.5]
    assert [history.memory(uid, 35) for uid in "abc"] == [3, 6, 6]


def test_a_load_that_is_not_looked_at_any_more_takes_no_room() -> None:
    """One look at one load, then an hour of looks at another: what the first one used is still known."""
    history = Noted()
    history.note(0, "web", a=(3, 1))
    history.note(10, "web", a=(5, 1))
    for step in range(3, 720):
        history.note(5 * step, "api", b=(step, 1))
    assert history.history._unused()
    assert len(history.history._cpu) == 16
    assert history.cpu("a", 0, 3600) == 0
    assert history.memory("a", 3600) == 1
    history.note(3600, "web", a=(9, 1))
    assert history.cpu("a", 20, 3600) == pytest.approx(4 * 3580 / 3590)


def test_a_row_that_is_used_again_starts_without_a_past() -> None:
    """The new pod has used nothing before its first look, whatever the old one did there."""
    history = Noted()
    history.note(0, a=(0, 5), z=(0, 1))
    history.note(10, a=(7, 5), z=(1, 1))
    history.gone("a")
    history.note(20, b=(1, 6), z=(2, 1))
    assert history.cpu("b", 0, 20) == 1
    assert history.memory("b", 15) == 6
    assert history.cpu("a", 0, 20) == 0


def test_what_was_said_of_a_row_does_not_hold_for_its_next_pod() -> None:
    """The old pod was asked about up to 5 s; the new one begins with 0 there."""
    history = Noted()
    for step in range(3):
        history.note(10 * step, a=(7 * step, 5))
    assert history.cpu("a", 0, 5) == 3.5
    history.gone("a")
    history.note(30, b=(2, 5))
    assert history.cpu("b", 5, 30) == 2


@pytest.mark.parametrize(
    ("last", "again", "expected"),
    [(10.5, 11, 8 - 0.25 * 8), (12, 12, 8 - 0.125 * 8)],
    ids=["too soon after the one before", "at the same moment"],
)
def test_what_was_said_does_not_hold_once_the_last_look_is_replaced(last: float, again: float, expected: float) -> None:
    """Nothing is used until 10 s. The question up to 10.25 s is answered by a look that then gives way to another."""
    history = Noted()
    for seconds, used in ((0, 0), (10, 0), (last, 1)):
        history.note(seconds, a=(used, 1))
    history.cpu("a", 0, 10.25)
    history.note(again, a=(8, 1))
    assert history.cpu("a", 10.25, again) == pytest.approx(expected)


def test_a_row_that_is_used_again_starts_without_a_past_where_its_load_has_not_been_looked_at_since() -> None:
    """The old look at the load is taken as made now, in a slot where the old pod was still there."""
    history = Noted()
    history.note(0, "api", z=(0, 1))
    for step in range(1, 20):
        history.note(5 * step, "web", a=(step, 5))
    history.gone("a")
    history.put("api", b=(0, 6))
    history.history._forget(95 * SECOND)
    history.note(100, "api", b=(3, 6))
    assert history.cpu("b", 90, 100) == pytest.approx(0.3)
    assert history.cpu("b", 0, 100) == 3


def test_slots_that_are_not_needed_any_more_are_given_back_when_there_are_more_rows() -> None:
    """100 looks a second apart take 64 slots for a minute; then one every 10 s, and 100 rows: 16 are enough."""
    history = Noted()
    for step in range(100):
        history.note(step, a=(step, 1))
    assert len(history.history._cpu) == 64
    for step in range(10, 18):
        history.note(10 * step, a=(10 * step, step))
    wider = np.zeros(100)
    wider[:64], history.size = history.used, np.pad(history.size, (0, 36))
    history.used = wider
    history.note(180, a=(180, 18))
    assert history.history._cpu.shape == (16, 128)
    assert history.cpu("a", 123, 177) == pytest.approx(54)
    assert [history.memory("a", 10 * step + 1) for step in range(12, 19)] == list(range(12, 19))


def test_a_pod_that_moves_takes_its_past_along() -> None:
    """From row 1 to row 9, as a container that starts again does."""
    history = Noted()
    history.note(0, a=(0, 1))
    history.note(10, a=(4, 1))
    history.history.assign(9, 0, "a")
    history.rows["a"] = 9
    history.note(20, a=(6, 1))
    assert history.cpu("a", 0, 20) == 6


@pytest.mark.slow
@given(
    looks=st.lists(
        st.tuples(st.integers(0, 40), st.sets(st.integers(0, 2), min_size=1), st.integers(0, 3)),
        min_size=1,
        max_size=150,
    )
)
def test_looks_at_loads_are_those_of_a_plain_list(looks: list[tuple[int, set[int], int]]) -> None:
    """Three loads with a pod each, looked at up to 4 s apart: what the last 20 s say is as a list of looks has it.

    After each look all are asked what they used since the last question, up to a moment that some look may have passed.
    """
    history, keep = Noted(20 * SECOND), 20.0
    loads = ["web", "api", "job"]
    plain: list[list[tuple[float, float, int]]] = [[], [], []]
    now, used, asked = 0.0, 0.0, 0.0

    def agree(number: int, a: float, b: float) -> None:
        times = [time for time, _, _ in plain[number]]
        total = np.interp([a, b], times, [used for _, used, _ in plain[number]]) if times else np.zeros(2)
        assert history.cpu(loads[number], a, b) == pytest.approx(total[1] - total[0], abs=1e-6)

    for load in loads:
        history.put(load, **{load: (0.0, 0.0)})
    for wait, chosen, cores in looks:
        now, used = now + wait / 10, used + cores
        for number in sorted(chosen):
            history.put(loads[number], **{loads[number]: (used * (number + 1), 1.0 + len(plain[number]))})
            known, look = plain[number], (now, used * (number + 1), 1 + len(plain[number]))
            if known and (known[-1][0] == now or (len(known) > 1 and known[-1][0] - known[-2][0] < 0.9999)):
                known[-1] = look
            else:
                known.append(look)
        history.history.note(np.array(sorted(chosen)), round(now * SECOND), history.used, history.size)
        until = max(asked, now - cores / 2)
        for number in range(3):
            agree(number, asked, until)
        asked = until
    for number in range(3):
        for a in (now - keep, now - 7.7, now - 1.3):
            agree(number, a, now)
