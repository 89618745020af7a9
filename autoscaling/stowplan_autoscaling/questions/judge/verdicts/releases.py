"""Judge a profile by rehearsed releases. docs/reference/rules/monthly-cost.md has the rules."""

from __future__ import annotations

from collections import Counter
from collections.abc import Callable, Collection, Iterator, Sequence
from dataclasses import dataclass
from functools import cached_property
from statistics import fmean, median
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import counted, money, share_of
from stowplan_autoscaling.cosim.results.findings.causes.constraint import Constraint
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.releases import (
    ONCE_REPLACED,
    RELEASES,
    AfterReleases,
    Obstacle,
    PendingWorkload,
    Reading,
    ReleasedState,
    ReleaseRun,
)
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.judge.checks.failures import failed_check
from stowplan_autoscaling.questions.runs.storage.comparison import Ruling

from .landing import compare_landings
from .statistics import Sample, Weight, weigh

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.review import StaticFinding
    from stowplan_autoscaling.questions.diff.scheduling import SchedulingChange
    from stowplan_autoscaling.questions.runs.measuring import Measures

_MONTHLY: Final = "costPerMonth"
_SPREAD: Final = "A topologySpreadConstraint with DoNotSchedule keeps them apart under any profile."


@dataclass(frozen=True, kw_only=True)
class Rehearsal:
    """The releases of one candidate. `before` has the runs without its profile and `after` those with it, by seed."""

    change: SchedulingChange
    obstacle: Obstacle = ""
    moves_jobs: bool = False
    """Whether the replay has pods under the profile that no release replaces, as those of Jobs."""
    is_mostly_jobs: bool = False
    """Whether those pods request more CPU than the released ones."""
    before: Sequence[ReleaseRun] = ()
    after: Sequence[ReleaseRun] = ()
    hanging_today: Collection[str] = ()
    """The workloads that stall only with the profile, but whose rollouts hang on today's untouched cluster too."""

    @cached_property
    def effect(self) -> AfterReleases:
        """Return the difference between the two sides."""
        effect = AfterReleases(
            is_whole_change=self.change.is_whole_change,
            obstacle=self.obstacle,
            restarts_one_side=bool(self.change.restarted),
            pending=tuple(self._pending_today()),
        )
        if stalled := [run.stalled for run in (*self.before, *self.after) if run.stalled]:
            effect = replace(effect, obstacle="stalled", stalled=stalled[0])
        if rejected := [run for run in self.after if run.is_rejected]:
            effect = replace(effect, stalled=rejected[0].stalled, rejection=rejected[0].holdup)
        if effect.obstacle:
            return effect
        before, after = _state(self.before), _state(self.after)
        rises = [_state([new]).monthly_cost - _state([old]).monthly_cost for old, new in self._seeds]
        is_unanimous = min(rises) > 0 or max(rises) < 0
        half_a_node = before.monthly_cost / max(before.nodes, 1) / 2
        freed = [run.start.nodes - _state([run]).nodes for run in self.before]
        compared = compare_landings(_read(self.before), _read(self.after), len(self.before))
        return replace(
            effect,
            before=before,
            after=after,
            rises=tuple(map(rounded, rises)),
            is_clear=is_unanimous and abs(fmean(rises)) > half_a_node,
            freed_nodes=rounded(fmean(freed)) if min(freed) > 0 else 0.0,
            landings=tuple(row.landing for row in compared if row.is_clear),
            unclear_landings=tuple(row.landing for row in compared if not row.is_clear),
        )

    def _pending_today(self) -> Iterator[PendingWorkload]:
        if self.before and all(run.rounds for run in (*self.before, *self.after)):
            for name in self.before[0].start.pending:
                before, after = _placed(self.before, name), _placed(self.after, name)
                yield PendingWorkload(workload=name, runs=len(self.after), before=before, after=after)

    def beside_replay(
        self, runs: Sequence[Measures], untouched: Sequence[Measures], controls: Sequence[Measures]
    ) -> AfterReleases:
        """Return the effect with what the candidate's replays show. Without a control, pass `untouched` for it."""
        billed, own = _replayed_rise(runs, untouched), _replayed_rise(runs, controls)
        matters_more = self.moves_jobs and abs(own) > abs(self.effect.rise)
        return replace(
            self.effect,
            replayed_rise=min(billed, max(own, 0.0)),
            yields_to_replay=self.is_mostly_jobs or matters_more,
        )

    def harms(self) -> Iterator[StaticFinding]:
        """Yield a finding for each workload whose pods lack a node only with the profile, in every seed."""
        candidate = self.change.after.candidate
        if not self.after or any(run.stalled for run in self.before):
            return
        if len(self._new_stalls) == len(self.after):
            first = self.after[0]
            cause = Constraint("unplaced", said=first.holdup or "its new pods do not become ready")
            yield failed_check(candidate, "rollout", first.stalled, cause, f"{first.stalled} cannot finish a rollout")
        elif not self.effect.obstacle:
            for name in self.after[0].rounds[-1].pending:
                lost = min(_pending(new, name) - _pending(old, name) for old, new in self._seeds)
                if lost > 0:
                    cause = Constraint("unplaced", said="no node takes them")
                    yield failed_check(
                        candidate, "rollout", name, cause, f"{name} lacks {counted(lost, 'pod')} {ONCE_REPLACED}"
                    )

    def side_effects(self, *, yields_to_replay: bool = False) -> Iterator[Ruling]:
        """Yield a price for occasional stalls, for lost redundancy, and for a cost that no other ruling states."""
        effect, candidate = self.effect, self.change.after.candidate
        stalls = self._new_stalls
        if 0 < len(stalls) < len(self.after) and not any(run.stalled for run in self.before):
            title = f"a rollout of {stalls[0]} may not finish"
            why: tuple[str, ...] = (
                f"One stalled in {len(stalls)} of {len(self.after)} runs with the profile, and in none without it.",
            )
            text = f"may stall a rollout of {stalls[0]}"
            yield Ruling(
                candidate=candidate, kind="price", text=text, title=title, why=why, workload=stalls[0], check=RELEASES
            )
        if effect.obstacle:
            return
        on_one_node = self._gathered(lambda reading: reading.on_one_node)
        in_one_zone = [name for name in self._gathered(lambda reading: reading.in_one_zone) if name not in on_one_node]
        for names, place in ((on_one_node, "on one node"), (in_one_zone, "in one zone")):
            if names:
                text = f"puts all replicas of {some_of(names, 1)} {place}, {ONCE_REPLACED}"
                title = f"all replicas of {some_of(names, 1)} would run {place}"
                why = (f"The profile would put the replicas together {ONCE_REPLACED}.", _SPREAD)
                yield Ruling(
                    candidate=candidate,
                    kind="price",
                    text=text,
                    title=title,
                    why=why,
                    workload=names[0],
                    check=RELEASES,
                )
        if effect.rise > 0 and (yields_to_replay or not effect.is_whole_change):
            amount = money(effect.rise, self.change.after.prices.currency)
            text = f"costs about {amount} a month ({share_of(effect.share or 0.0)}) more {ONCE_REPLACED}"
            yield Ruling(candidate=candidate, kind="price", text=text, check=RELEASES)

    @property
    def _new_stalls(self) -> list[str]:
        return [run.stalled for run in self.after if run.stalled and run.stalled not in self.hanging_today]

    @property
    def _seeds(self) -> list[tuple[ReleaseRun, ReleaseRun]]:
        return list(zip(self.before, self.after, strict=True))

    def _gathered(self, together: Callable[[Reading], Sequence[str]]) -> list[str]:
        """Return the workloads whose replicas the profile puts together, the most often first.

        That must happen in half of the readings more than without it. Where every seed has more such workloads, chance
        decides only which are hit, so all that are hit more often count.
        """
        rises = Counter[str]()
        is_trend = True
        for old, new in self._seeds:
            without, with_profile = (
                [name for reading in _read([run]) for name in together(reading)] for run in (old, new)
            )
            rises.update(with_profile)
            rises.subtract(without)
            is_trend = is_trend and len(with_profile) > len(without)
        least = 1 if is_trend else len(_read(self.after)) / 2
        return sorted((name for name, rise in rises.items() if rise >= least), key=lambda name: (-rises[name], name))


def _replayed_rise(after: Sequence[Measures], before: Sequence[Measures]) -> float:
    """Return how much more a month costs in some replays than in others of the same seeds, or 0 if that is noise."""
    seeds = [(new.values, old.values) for new, old in zip(after, before, strict=True)]
    pairs = [(new[_MONTHLY], old[_MONTHLY]) for new, old in seeds if _MONTHLY in new and _MONTHLY in old]
    sample = Sample.of(pairs, "lower", 0.0)
    return rounded(median(sample.steps)) if pairs and weigh(sample) is not Weight.NOISE else 0.0


def _read(runs: Sequence[ReleaseRun]) -> list[Reading]:
    """Return the readings that count. After the first round, today's placement still shows."""
    return [reading for run in runs for reading in run.rounds[1:]]


def _state(runs: Sequence[ReleaseRun]) -> ReleasedState:
    readings = _read(runs)
    return ReleasedState(
        nodes=rounded(fmean(reading.nodes for reading in readings)),
        monthly_cost=rounded(fmean(reading.monthly_cost for reading in readings)),
    )


def _pending(run: ReleaseRun, workload: str) -> int:
    return min(reading.pending.get(workload, 0) for reading in _read([run]))


def _placed(runs: Sequence[ReleaseRun], workload: str) -> int:
    """Return how many of the runs end with a node for all pods of a workload."""
    return sum(workload not in run.rounds[-1].pending for run in runs)
