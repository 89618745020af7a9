"""Put tuning runs before the judge of `compare`, and hold them to the user's goals, allowances and accepted risk."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Sequence
from dataclasses import replace
from itertools import product
from statistics import fmean
from typing import Final, NamedTuple

import msgspec

from stowplan_autoscaling.base.text.amounts import amount, step
from stowplan_autoscaling.cosim.loading.queries.limits import NO_THROTTLING
from stowplan_autoscaling.demand.contention.quota import PERIOD
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.candidates import Goal
from stowplan_autoscaling.inputs.spec.measures import family_of
from stowplan_autoscaling.questions.diff.effects import changes_between
from stowplan_autoscaling.questions.judge.plan import Plan
from stowplan_autoscaling.questions.judge.verdicts.case import case_of
from stowplan_autoscaling.questions.judge.verdicts.judge import judge
from stowplan_autoscaling.questions.judge.verdicts.outcomes import COSTS, FOOTPRINT, HARMS
from stowplan_autoscaling.questions.judge.verdicts.ranking import outcome_of
from stowplan_autoscaling.questions.plan.reporting import report_of
from stowplan_autoscaling.questions.runs.executors.cell import Cell
from stowplan_autoscaling.questions.runs.measuring import Measures
from stowplan_autoscaling.questions.runs.storage.comparison import Ruling

from .changes import CURRENT, TUNED
from .rules import Rules
from .trials import Run

_PERIODS_AN_HOUR: Final = 3600 / PERIOD


class Harm(NamedTuple):
    """A Harm is something that got worse. `workload` and `family`, that of its metric, are empty if it has none."""

    workload: str
    text: str
    family: str = ""
    is_undecided: bool = False


class Compared:
    """Runs with advice against today's, paired by seed. `report` is what `compare` says about them."""

    def __init__(self, base: Plan, todays: Sequence[Run], runs: Sequence[Run], rules: Rules) -> None:
        """`base` has the user's goals."""
        self._todays, self._runs, self._rules = todays, runs, rules
        self._has_goals = bool(base.first.spec.goals)
        before, after = todays[0].loaded, runs[0].loaded
        pairs = enumerate(run for pair in zip(todays, runs, strict=True) for run in pair)
        found = {Cell(at, TUNED if at % 2 else CURRENT, run.loaded.spec.seed): run.measures for at, run in pairs}
        plan = replace(
            base,
            seeds=tuple(run.loaded.spec.seed for run in runs),
            candidates=after.spec.candidates,
            loaded={CURRENT: before, TUNED: after},
            cells=tuple(found),
        )
        self.report = report_of(plan, found)
        self._metrics = {each.name: each for each in self.report.metrics}
        seeds = [(run.measures, today.measures) for today, run in zip(todays, runs, strict=True)]
        self._case = case_of(before, after, changes_between(before, after), seeds)

    def harms(self) -> list[Harm]:
        """Return what the judge, the user's goals and CPU limits hold against the whole runs."""
        harms = [*self._harms_of(self.report.rulings), *self._missed_goals(), *self._new_throttling()]
        gaps = self.report.coverage.gaps_of(TUNED)
        for gap in gaps:
            if gap.code in {"wait-near-limit", "wait-still-grows"}:
                harms += [Harm(name, gap.reason) for name in gap.workloads]
        return harms

    def held_out_harms(self) -> list[Harm]:
        """Judge the work that was not served in the held-out part alone, so that the rest cannot cover for it."""
        names = set.intersection(*(set(run.held_out.unserved) for run in (*self._todays, *self._runs)))
        metrics = {f"unserved.{name}" for name in names}
        case = replace(
            self._case,
            before=[_held_out(run) for run in self._todays],
            after=[_held_out(run) for run in self._runs],
            seconds=self._runs[0].held_out_seconds,
        )
        differences = [each for each in self.report.differences if each.metric in metrics]
        return list(self._harms_of(judge(case, differences, self._metrics).rulings))

    def prices(self, family: str) -> dict[str, float]:
        """Return by how much each workload is worse off, if the judge names an outcome as a price or a possible one."""
        rulings = self.report.rulings_of(TUNED, "price", "undecided")
        named = {each.workload for each in rulings if family_of(each.metric) == family}
        added = {
            name: _mean(self._runs, f"{family}.{member}") - _mean(self._todays, f"{family}.{member}")
            for member, name in self._case.members.items()
            if name in named or "" in named
        }
        return {name: value for name, value in added.items() if value > 0}

    def _harms_of(self, rulings: Sequence[Ruling]) -> Iterator[Harm]:
        """Yield the rulings that block. Where the user has set an allowance, that decides, also about a price."""
        has_slo = any(family_of(each.metric) == "slo" for each in rulings) and "slo" not in self._rules.allowed
        for each in rulings:
            family = family_of(each.metric)
            if each.before is None or each.after is None:
                if each.blocks:
                    yield Harm(each.workload, f"it {each.text}")
            elif family in HARMS and each.kind != "noise" and not (family == "sloMisses" and has_slo):
                allowed, change = self._allowed(each.metric, each.before), each.after - each.before
                if each.blocks if allowed is None else abs(change) > allowed:
                    verb = "may get" if each.kind == "undecided" else "got"
                    text = f"{each.metric} {verb} worse ({step(change, self._metrics[each.metric].unit)})"
                    yield Harm(each.workload, text, family, is_undecided=each.kind == "undecided" and each.blocks)

    def _missed_goals(self) -> Iterator[Harm]:
        undecided = {ruling.metric for ruling in self.report.rulings_of(TUNED, "undecided")}
        for goal in self.report.goals if self._has_goals else ():
            name, before, after = goal.metric, outcome_of(goal, CURRENT), outcome_of(goal, TUNED)
            change = (after.value or 0.0) - (before.value or 0.0)
            allowed = self._allowed(name, before.value or 0.0)
            if before.passes and not after.passes:
                yield Harm(self._case.workload_of(name), f"{name} missed its limit")
            elif (after.against == "worse" or name in undecided) and name not in {*COSTS, FOOTPRINT}:
                if allowed is None or abs(change) > allowed:
                    verb = "may get" if name in undecided else "got"
                    text = f"{name} {verb} worse ({step(change, self._metrics[name].unit)})"
                    yield Harm(self._case.workload_of(name), text, family_of(name), is_undecided=name in undecided)

    def _new_throttling(self) -> Iterator[Harm]:
        """Yield the workloads whose fewer replicas are throttled more. A verdict tolerates some, and advice none."""
        for member, name in self._case.members.items():
            share, periods, hours = (f"{each}.{member}" for each in ("throttledShare", "throttledPeriods", FOOTPRINT))
            if share not in self._runs[0].measures.values or not self._case.is_changed(share):
                continue
            has_fewer = _mean(self._runs, hours) < _mean(self._todays, hours)
            added = _mean(self._runs, periods) - _mean(self._todays, periods)
            allowed = self._allowed(share, _mean(self._todays, share)) or NO_THROTTLING
            if has_fewer and added > allowed * _mean(self._runs, hours) * _PERIODS_AN_HOUR:
                yield Harm(name, f"its CPU limit would throttle fewer replicas in {added:,.0f} more periods")

    def _allowed(self, metric: str, before: float) -> float | None:
        """Return by how much the user lets a metric get worse, or None if they have not said."""
        text = self._rules.allowed.get(metric) or self._rules.allowed.get(family_of(metric))
        return None if text is None else Goal(metric=metric, tolerance=text).tolerance_of(before)


def risks(today: Run, run: Run, changed: Iterable[str], rules: Rules, day: str = "") -> Iterator[Harm]:
    """Yield the changed workloads whose CPU use above requests rises by more than --tolerance in a part of the history.

    `day` names the run if the search saw no part of it.
    """
    parts = (
        (f"on {day}" if day else "in the held-out history", today.held_out, run.held_out),
        (f"on {day}" if day else "in the searched history", today.searched, run.searched),
    )
    for name, (part, old, new) in product(sorted(changed), parts):
        if new.of(name).risk > old.of(name).risk + rules.tolerance:
            shares = f"{amount(new.of(name).risk, 'share')}, today {amount(old.of(name).risk, 'share')}"
            yield Harm(name, f"CPU use above requests of {Key.parse(name).path} {part} is {shares}")


def _held_out(run: Run) -> Measures:
    unserved = {f"unserved.{name}": share for name, share in run.held_out.unserved.items()}
    return msgspec.structs.replace(run.measures, values=run.measures.values | unserved)


def _mean(runs: Sequence[Run], metric: str) -> float:
    return fmean(run.measures.values.get(metric, 0.0) for run in runs)
