"""The virtual clock and what is to happen when.

    kernel = Kernel(start)
    kernel.at(kernel.now + SECOND, wake)       # timers: what controllers and the scheduler sleep for
    kernel.later(kernel.now + SECOND, act)     # the agenda: what the world around them does
    kernel.soon(work)                          # right after the present action
    kernel.run(until)

Three kinds of things happen at one instant, in this order: timers, then deliveries of the change feed (`Feed`), then
the agenda. An item of the agenda therefore finds a cluster in which everything of that instant has settled. Within a
kind the order is (time, sequence of planning). What is planned with `soon` runs right after the action that planned it:
so a worker takes up what has just come into its queue. Nothing here reads a wall clock.

The order is that of the comparison with the real controllers in tests/conformance/controllers: there a watch event is
delivered only when every goroutine is blocked, and stubs act only when no event waits.

Periodic loops skip the rounds whose result is known (`Rest`; docs/contributing/architecture/cosim.md).
"""

from __future__ import annotations

from collections import deque
from collections.abc import Callable
from heapq import heappop, heappush
from operator import itemgetter
from typing import Final, Protocol

import msgspec

MICROSECOND: Final = 1_000
MILLISECOND: Final = 1_000_000
SECOND: Final = 1_000_000_000
MINUTE: Final = 60 * SECOND
FOREVER: Final = 2**63 - 1

Action = Callable[[], None]


def nanoseconds(seconds: float) -> int:
    """Seconds as whole microseconds, in nanoseconds."""
    return round(seconds * 1e6) * MICROSECOND


def whole_seconds(now: int) -> int:
    """A time as API objects have it: the second at or before it, in nanoseconds."""
    return now - now % SECOND


class Feed(Protocol):
    """Delivers changes, one per call."""

    @property
    def due(self) -> int | None:
        """When the next change is due; None if none waits."""

    def deliver(self) -> None:
        """Hand out the next change, which is due."""


class Timer(msgspec.Struct, eq=False):
    """A planned action that can be called off; `action` is None then."""

    when: int
    action: Action | None
    periodic: bool = False

    def cancel(self) -> None:
        """Make it not happen."""
        self.action = None


class LivelockError(RuntimeError):
    """Something reacts to itself for ever without virtual time passing."""


class Kernel:
    """The clock. `now`: nanoseconds since 1970-01-01T00:00:00Z.

    `step`: time that passes with each delivery, in nanoseconds; it makes the order of reactions to one cause a fact of
    the clock. `most_per_instant` bounds how much may happen within one millisecond.

    An action that is planned as `periodic` is a round of a loop. It changes the cluster only by writes to the API
    server, or calls `disturb` first. Every other action, every delivery and every write counts as a change.
    """

    def __init__(self, start: int, *, step: int = 1, most_per_instant: int = 20_000_000) -> None:
        self.start = start
        self.now = start
        self.step = step
        self.most_per_instant = most_per_instant
        self.feed: Feed | None = None
        self._timers: list[tuple[int, int, Timer]] = []
        self._agenda: list[tuple[int, int, Timer]] = []
        self._soon: deque[Action] = deque()
        self._sequence = 0
        self._until = start
        """Where the present run ends."""
        self.skips = True
        """Whether loops may skip rounds. Tests turn it off to compare."""
        self.changed_at = start
        """When the last change was."""
        self.is_catching_up = False
        self._behind: list[Rest] = []
        """Loops with skipped rounds that they still have to redo."""
        self.before_change: Action | None = None
        """This ends the present outlook, if there is one (`cosim.engine.ahead`)."""

    @property
    def elapsed(self) -> float:
        """Seconds since the start."""
        return (self.now - self.start) / SECOND

    def at(self, when: int, action: Action, *, periodic: bool = False) -> Timer:
        """Plan a timer."""
        timer = Timer(when, action, periodic)
        self._sequence = sequence = self._sequence + 1
        heappush(self._timers, (when, sequence, timer))
        return timer

    def later(self, when: int, action: Action, *, periodic: bool = False) -> Timer:
        """Plan an item of the agenda: it happens when everything of its instant has settled."""
        timer = Timer(when, action, periodic)
        self._sequence = sequence = self._sequence + 1
        heappush(self._agenda, (when, sequence, timer))
        return timer

    def first(self, when: int, action: Action) -> None:
        """Plan an item of the agenda ahead of those that `later` plans for the same instant."""
        self._sequence += 1
        heappush(self._agenda, (when, self._sequence - FOREVER, Timer(when, action)))

    def soon(self, action: Action) -> None:
        """Run the action right after the present one, before time passes or anything else happens."""
        self._soon.append(action)

    def skip_to(self, when: int) -> bool:
        """Let time pass to `when` within an action, if nothing is to happen until then; returns whether it did.

        For what repeats itself without any effect. A timer set for that time would have been the next thing to happen.
        """
        if self._soon or when >= self._until or (self._timers and self._timers[0][0] <= when):
            return False
        if self._agenda and self._agenda[0][0] <= when:
            return False
        due = self.feed.due if self.feed is not None else None
        if due is not None and due <= when:
            return False
        self.now = max(self.now, when)
        return True

    def next_change(self) -> int:
        """Return when the first action is planned that is not periodic, or else the end of the present run."""
        if self._soon or (self.feed is not None and self.feed.due is not None):
            return self.now
        planned = (when for when, _, timer in (*self._timers, *self._agenda) if timer.action and not timer.periodic)
        return min(self._until, min(planned, default=FOREVER))

    def disturb(self, *, keeps_outlook: bool = False) -> None:
        """Something is about to change: loops catch up first, and stop skipping.

        `keeps_outlook` is for a change that cannot affect usage or metrics, such as the status of an HPA.
        """
        if self.before_change is not None and not keeps_outlook:
            self.before_change()
        if self._behind:
            self.catch_up()
        self.changed_at = self.now

    def catch_up(self) -> None:
        """Bring the state of resting loops up to date, for a reader. They keep resting.

        The last rounds that they skipped are redone in their original order, with the clock set back.
        """
        if self.before_change is not None:
            self.before_change()
        if not self._behind:
            return
        rounds = sorted((each for rest in self._behind for each in rest.take_skipped()), key=itemgetter(0))
        self._behind.clear()
        now, self.is_catching_up = self.now, True
        try:
            for _, self.now, redo in rounds:
                redo()
        finally:
            self.now, self.is_catching_up = now, False

    def _note_skipped(self, rest: Rest, *, is_first: bool) -> int:
        """Returns the round's place in the order of events."""
        if is_first:
            self._behind.append(rest)
        self._sequence += 1
        return self._sequence

    def run(self, until: int, *, stop: Callable[[], bool] | None = None) -> bool:
        """Let time pass up to `until`, exclusive for the agenda. `stop` is asked between items of the agenda.

        Returns whether the end was reached. Raises LivelockError.
        """
        self.disturb()
        is_done = self._run(until, stop)
        self.catch_up()
        return is_done

    def resume(self, until: int) -> None:
        """Let more time pass, for a caller that has only read the API server since the last run. Loops keep resting."""
        self._run(until, None)

    def _run(self, until: int, stop: Callable[[], bool] | None) -> bool:
        self._until = until
        timers, agenda, feed, soon = self._timers, self._agenda, self.feed, self._soon
        horizon, count, most, step = self.now + MILLISECOND, 0, self.most_per_instant, self.step
        while True:
            if soon:
                while soon and count <= most:
                    soon.popleft()()
                    count += 1
                if soon:
                    raise self._livelock()
            now, timer = self.now, None
            if timers and timers[0][0] <= now:
                timer = heappop(timers)[2]
            elif feed is not None and (due := feed.due) is not None and due <= now:
                # If this change matters to an outlook, its write has ended it.
                self.disturb(keeps_outlook=True)
                feed.deliver()
                # The reaction to a change, as far as it takes no time, belongs to the moment of the delivery.
                while soon and count <= most:
                    soon.popleft()()
                    count += 1
                self.now += step
            elif agenda and agenda[0][0] <= now and agenda[0][0] < until:
                if stop is not None and stop():
                    return False
                timer = heappop(agenda)[2]
            elif not self._advance(until):
                return True
            if timer is not None and (action := timer.action) is not None:
                if not timer.periodic:
                    self.disturb()
                action()
            count += 1
            if self.now >= horizon:
                horizon, count = self.now + MILLISECOND, 0
            elif count > most:
                raise self._livelock()

    def _livelock(self) -> LivelockError:
        most = self.most_per_instant
        return LivelockError(f"at {self.elapsed:.3f} s: more than {most:,} events within a millisecond")

    def _advance(self, until: int) -> bool:
        """Move to the next moment at which something happens, or to the end. Nothing is due now."""
        timers, agenda, following = self._timers, self._agenda, until
        if timers and timers[0][0] < following:
            following = timers[0][0]
        if self.feed is not None and (due := self.feed.due) is not None and due < following:
            following = due
        if agenda and agenda[0][0] < following:
            following = agenda[0][0]
        if following < until:
            self.now = following
            return True
        self.now = max(self.now, until)
        return False


class Rest:
    """The time in which the rounds of a periodic loop are known: until a deadline, or until an input changes.

        if not rest.skips():            # in each round
            work()
            if is_settled():
                rest.begin(until)

    The loop keeps planning its timer, which keeps its phase and its place among the events of an instant.

    `inputs` returns what the rounds depend on. Without it, any change ends the rest (see `Kernel`). A loop with state
    that moves on from round to round gives `redo`, which updates that state and has no other effect: the kernel calls
    it for the last `keep` skipped rounds before anything changes, and in `Kernel.catch_up`.
    """

    __slots__ = ("_began", "_inputs", "_kernel", "_redo", "_seen", "_skipped", "rounds", "until")

    def __init__(
        self, kernel: Kernel, *, inputs: Callable[[], object] | None = None, redo: Action | None = None, keep: int = 1
    ) -> None:
        self._kernel = kernel
        self._inputs = inputs
        self._redo = redo
        self._skipped: deque[tuple[int, int, Action]] = deque(maxlen=keep)
        self._began = self.until = kernel.now
        self._seen: object = None
        self.rounds = 0
        """How many were skipped in all."""

    def begin(self, until: int) -> None:
        """The rounds before `until` are known, as long as the inputs stay as they are now."""
        kernel = self._kernel
        if kernel.skips:
            self._began, self.until = kernel.now, until
            if self._inputs is not None:
                self._seen = self._inputs()

    def end(self) -> None:
        """The next round is to run."""
        self.until = self._began

    @property
    def holds(self) -> bool:
        """Whether a round of this moment is known."""
        kernel = self._kernel
        if kernel.now >= self.until:
            return False
        return kernel.changed_at < self._began if self._inputs is None else self._inputs() == self._seen

    def skips(self) -> bool:
        """A round is due. Returns whether it is skipped; if not, the loop has caught up."""
        kernel = self._kernel
        if not self.holds:
            if self._skipped:
                kernel.catch_up()
            return False
        self.rounds += 1
        if self._redo is not None:
            order = kernel._note_skipped(self, is_first=not self._skipped)  # noqa: SLF001
            self._skipped.append((order, kernel.now, self._redo))
        return True

    def take_skipped(self) -> list[tuple[int, int, Action]]:
        """For the kernel: order, time and action of the rounds to redo."""
        rounds = list(self._skipped)
        self._skipped.clear()
        return rounds
