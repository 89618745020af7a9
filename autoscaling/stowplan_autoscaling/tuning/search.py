"""The search: screen, try the finalists and the cluster settings exactly, and validate on the held-out history.

`confirmed` is always advice that has passed every check that was run, so the search can be stopped at any moment.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from statistics import fmean
from typing import Final, NamedTuple

from stowplan_autoscaling.experiment.plan import Plan
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.loading.load import parse_simulation

from .changes import Change, change_of
from .checks import Harm, harms_by_part, worse_outcomes
from .cluster import Knob, has_autoscaler, knobs_of
from .figures import Demanded, Figures, read_samples
from .finalists import WORTHWHILE, Grid, grids_of, is_capped, memory_peak, outgrows_memory, with_memory
from .rules import Budget, Rules
from .trials import Run, Trial, Trials
from .workloads import Inventory, Setting

SAME_COST: Final = 0.01
"""Costs closer than this share are equal, as in `compare`."""

_CLUSTER_GAIN: Final = 0.02
"""What a cluster setting must save, and what all advice together must free if the cost stays."""
_CLEAR_LOSS: Final = 0.05
_SHORTEST_HEAT: Final = 1800
_RESERVE: Final = 0.3
"""The least share of the budget that is kept for validation."""
_SCALING: Final = "CPU and replica settings of {}"
_BOLDER: Final = ((4, 0.1), (20, 0.0))
"""Points of the trade-off curve beyond the tolerance: times the accepted risk, and the margin."""


@dataclass(frozen=True, slots=True)
class Advice:
    """Settings by workload, and changes of the cluster, each with the cost that it saved in the search."""

    settings: Mapping[str, Setting] = field(default_factory=dict)
    cluster: tuple[tuple[Change, float], ...] = ()

    def plus(self, change: Change, saving: float = 0.0) -> Advice:
        """With one more change of the cluster."""
        return replace(self, cluster=(*self.cluster, (change, saving)))


class Finalist(NamedTuple):
    """A setting that has passed an exact trial."""

    price: float
    adds_replicas: bool
    setting: Setting


class Confirmed(NamedTuple):
    """Advice with its runs over the whole history, and today's, by seed."""

    advice: Advice
    todays: Sequence[Run]
    runs: Sequence[Run]


class Search:
    """One search. After `run`: `confirmed`, or None if time ran out before there was any answer.

    dropped: why advice was given up, by subject. points: the trials of the trade-off curve. unfinished: the steps that
    were cut short. tried, screened: how many candidates the exact engine has run, and how many settings the screen.
    """

    def __init__(self, trials: Trials, plan: Plan, rules: Rules, budget: Budget) -> None:
        """`plan`: of the Simulation with the candidate `current` alone. Raises InputError."""
        self.trials = trials
        self.rules = rules
        self.budget = budget
        self.inventory = Inventory(trials.today, parse_simulation(trials.document_with(())).spec, rules)
        self.today: Run | None = None
        self.confirmed: Confirmed | None = None
        self.cluster_alone: Run | None = None
        """The confirmed changes of the cluster without those of the workloads."""
        self.peaks: dict[str, float] = {}
        self.dropped: dict[str, str] = {}
        self.points: list[tuple[str, Figures]] = []
        self.unfinished: list[str] = []
        self.tried = self.screened = 0
        self._plan = plan
        self._safe: dict[str, Setting] = {}
        """What each workload falls back to."""
        self._reserve = 0.0
        self._was_interrupted = False

    def changes(self, advice: Advice) -> list[Change]:
        """Those of the workloads, then those of the cluster."""
        own = [change_of(self.inventory.workloads[name], each) for name, each in sorted(advice.settings.items())]
        return [*own, *(change for change, _ in advice.cluster)]

    def run(self) -> None:
        """Raises RunFailedError, InputError, and what the executor raises."""
        began = self.budget.left()
        (self.today,) = self._run("simulating today", [Trial()], self.budget.stop())
        if self.today is None:
            return
        if math.isfinite(began):
            self._reserve = max(_RESERVE * began, 2.5 * (began - self.budget.left()))
        grids = self._screen(self.today)
        if grids is None:
            self._cut_short("screening")
            return
        self._confirm(self._finalists(grids), 1)
        if self.confirmed is None:
            return
        self._cluster(self.confirmed)
        if self.confirmed.advice != Advice() and len(self._plan.seeds) > 1:
            self._confirm(self.confirmed.advice, len(self._plan.seeds))
        if self.confirmed is not None:
            self._attribute(self.confirmed.advice)
            self._curve(self.confirmed.advice, grids)

    # ---- trials ------------------------------------------------------------------------------------------------------

    def _run(self, what: str, trials: Sequence[Trial], stop: Callable[[], bool]) -> list[Run | None]:
        runs = self.trials.run(what, trials, stop)
        if any(run is None for run in runs):
            self._cut_short(what)
        return runs

    def _cut_short(self, what: str) -> None:
        """After an interrupt, only the step that it hit is named."""
        if what not in self.unfinished and not self._was_interrupted:
            self.unfinished.append(what)
        self._was_interrupted = self.budget.is_interrupted()

    def _allowed(self, count: int) -> int:
        """How many of so many more trials the fixed number leaves."""
        return count if self.rules.trials is None else min(count, self.rules.trials - self.tried)

    def _try(
        self, what: str, reference: Advice, others: Sequence[Advice], seconds: int, reserve: float
    ) -> tuple[Run | None, list[Run | None]]:
        """The runs of a reference and of others on the beginning of the history."""
        trials = [Trial(self.changes(each), seconds) for each in (reference, *others)]
        first, *runs = self._run(what, trials, self.budget.stop(reserve))
        return first, runs

    def _advice(self, settings: Mapping[str, Setting]) -> Advice:
        return Advice({name: each for name, each in settings.items() if each != self.inventory.workloads[name].today})

    # ---- workloads ---------------------------------------------------------------------------------------------------

    def _screen(self, today: Run) -> dict[str, Grid] | None:
        self.trials.progress.step("screening settings", 0)
        samples, starts = read_samples(today.folder), []
        for name, workload in self.inventory.workloads.items():
            if name not in samples:
                continue
            if is_capped(workload, samples[name]):
                self.inventory.left_alone[name] = "it is often throttled or at maxReplicas"
                continue
            self.peaks[name] = memory_peak(workload, samples[name].pod_memory)
            starts.append((workload, with_memory(workload, self.peaks[name], self.rules)))
        grids = grids_of(starts, samples, Demanded(today.loaded), self.trials.split, self.budget.stop())
        for name, grid in (grids or {}).items():
            self.screened += len(grid.settings)
            self._safe[name] = grid.fallback
        return grids

    def _finalists(self, grids: Mapping[str, Grid]) -> Advice:
        """Workloads hardly affect each other's replicas, so one run tries one finalist of each."""
        is_elastic = has_autoscaler(self.trials.today)
        finalists = {name: grid.finalists(self.rules, more_replicas=is_elastic) for name, grid in grids.items()}
        rounds = [
            self._advice({name: each[min(rank, len(each) - 1)] for name, each in finalists.items()})
            for rank in range(max(map(len, finalists.values()), default=1))
        ]
        wanted = rounds[: self._allowed(len(rounds))] if rounds[0].settings else []
        if not wanted:
            return rounds[0]
        today, runs = self._try("trying the finalists", Advice(), wanted, self.trials.split, self._reserve)
        done = [(advice, run) for advice, run in zip(wanted, runs, strict=True) if run is not None]
        if today is None or not done:
            # Validation is exact, too, and checks both parts of the history.
            return rounds[0]
        self.tried += len(done)
        self.points += [(f"finalists {number}", run.searched) for number, (_, run) in enumerate(done, 1)]
        passed = self._passed(today, done, grids)
        fewer = self._best({name: [each for each in own if not each.adds_replicas] for name, own in passed.items()})
        cheapest = self._best(passed) if is_elastic else fewer
        if cheapest == fewer or not self._allowed(1):
            return fewer
        # More and smaller replicas are worth it only if they make nodes go away.
        first, (other,) = self._try("trying smaller pods", fewer, [cheapest], self.trials.split, self._reserve)
        self.tried += other is not None
        return cheapest if first and other and _saves(first.searched, other.searched, _CLUSTER_GAIN) else fewer

    def _passed(
        self, today: Run, done: Sequence[tuple[Advice, Run]], grids: Mapping[str, Grid]
    ) -> dict[str, list[Finalist]]:
        """By workload. One whose finalists all fail is noted as dropped."""
        passed: dict[str, list[Finalist]] = {name: [] for name in grids}
        objections: dict[str, str] = {}
        for advice, run in done:
            harms = {each.workload: each.text for each in self._worse(today, run)}
            for name, setting in advice.settings.items():
                before, after = today.searched.of(name), run.searched.of(name)
                if not (objection := harms.get(name) or self._objection(name, setting, today, run)):
                    adds_replicas = after.replica_hours > before.replica_hours * 1.001
                    passed[name].append(Finalist(after.price * grids[name].penalty(setting), adds_replicas, setting))
                elif setting != self._safe[name]:
                    objections.setdefault(name, objection)
        self.dropped |= {_SCALING.format(name): text for name, text in objections.items() if not passed[name]}
        return passed

    def _best(self, finalists: Mapping[str, Sequence[Finalist]]) -> Advice:
        return self._advice({name: min(own).setting if own else self._safe[name] for name, own in finalists.items()})

    def _worse(self, today: Run, run: Run) -> list[Harm]:
        return worse_outcomes(self._plan, [today], [run], self.rules) if run is not today else []

    def _objection(self, name: str, setting: Setting, today: Run, run: Run) -> str:
        """Against a workload's setting, from the part of the history that is searched."""
        before, after = today.searched.of(name), run.searched.of(name)
        if setting != self._safe[name] and after.risk > max(before.risk, self.rules.search_risk):
            return "too much of its CPU would be above its requests"
        is_slight = after.price >= (1 - WORTHWHILE) * before.price
        return self._lacks_memory(name, setting, today, run) or "it would free too little" * is_slight

    def _lacks_memory(self, name: str, setting: Setting, today: Run, run: Run) -> str:
        before, after = (each.searched.pod_memory.get(name, 0.0) for each in (today, run))
        is_short = outgrows_memory(self.inventory.workloads[name], setting, before, after, self.rules)
        return "its pods would hold more work each, and need more memory than they request" * is_short

    # ---- the cluster -------------------------------------------------------------------------------------------------

    def _cluster(self, before: Confirmed) -> None:
        """One knob after the other, each on top of what is best so far."""
        advice = before.advice
        for knob in knobs_of(self.trials.today, self.inventory, self.rules.keep):
            advice = self._turn(advice, knob)
        if advice != before.advice:
            self._confirm(advice, 1, without_cluster=before)

    def _turn(self, advice: Advice, knob: Knob) -> Advice:
        """With the best of the knob's alternatives, if one saves enough. A short first run drops the clear losers."""
        if self.budget.stop(self._reserve)():
            self._cut_short(f"trying settings of {knob[0].subject}")
            return advice
        changes = [each for each in knob[: self._allowed(len(knob))] if self._can_run(advice.plus(each), each)]
        self.tried += len(changes)
        if (heat := self.trials.split // 4) >= _SHORTEST_HEAT:
            changes = [change for change, _ in self._race(advice, changes, heat, -_CLEAR_LOSS)]
        winner = next(self._race(advice, changes, self.trials.split, _CLUSTER_GAIN), None)
        return advice if winner is None else advice.plus(*winner)

    def _race(
        self, advice: Advice, changes: Sequence[Change], seconds: int, gain: float
    ) -> Iterator[tuple[Change, float]]:
        """The changes that save this share of the cost and harm nothing, with their savings; the best first."""
        if not changes:
            return
        what = f"trying settings of {changes[0].subject}"
        best, runs = self._try(what, advice, [advice.plus(each) for each in changes], seconds, self._reserve)
        done = [(change, run) for change, run in zip(changes, runs, strict=True) if run is not None]
        for change, run in sorted(done, key=lambda each: each[1].searched.cost):
            if best and _saves(best.searched, run.searched, gain) and self._is_harmless(change, run, seconds):
                yield change, best.searched.cost - run.searched.cost

    def _is_harmless(self, change: Change, run: Run, seconds: int) -> bool:
        today, _ = self._try("simulating today", Advice(), (), seconds, self._reserve)
        harms = self._worse(today, run) if today else ()
        if harms:
            self.dropped[_described(change)] = harms[0].text
        return today is not None and not harms

    def _can_run(self, advice: Advice, change: Change) -> bool:
        try:
            loaded = self.trials.load(Trial(self.changes(advice)))
        except InputError as error:
            self.dropped[_described(change)] = f"cannot be simulated: {error.message}"
            return False
        # Pods that no profile takes, and instances with a guessed price beside known ones, would look like a saving.
        today = self.trials.today
        is_guess = bool(loaded.estimated_prices) and not today.estimated_prices
        return loaded.unscheduled.keys() <= today.unscheduled.keys() and not is_guess

    # ---- validation --------------------------------------------------------------------------------------------------

    def _confirm(self, advice: Advice, seeds: int, without_cluster: Confirmed | None = None) -> None:
        """Runs the whole history and drops what fails, until the rest passes or time runs out."""
        what = "validating" if seeds == 1 else f"validating with {seeds} seeds"
        while advice != Advice() and not (without_cluster and advice == without_cluster.advice):
            trials = [Trial(changes, None, seed) for seed in range(seeds) for changes in ((), self.changes(advice))]
            found = self._run(what, trials, self.budget.stop())
            pairs = [(today, run) for today, run in zip(found[::2], found[1::2], strict=True) if today and run]
            # The comparison takes consecutive seeds.
            pairs = pairs[: next((at for at, each in enumerate(found) if each is None), len(found)) // 2]
            if not pairs:
                return
            result = Confirmed(advice, *zip(*pairs, strict=True))
            harms = self._harms(result, without_cluster)
            if not harms:
                self.confirmed = result
                return
            if self.confirmed is not None and self.confirmed.advice == advice:
                self.confirmed = None
            advice = self._without(advice, harms)
        assert self.today is not None
        self.confirmed = without_cluster or Confirmed(advice, [self.today], [])

    def _harms(self, found: Confirmed, without_cluster: Confirmed | None) -> list[Harm]:
        advice, todays, runs = found
        harms = worse_outcomes(self._plan, todays, runs, self.rules)
        for today, run in zip(todays, runs, strict=True):
            harms += harms_by_part(today, run, self.rules)
            lacks = ((name, self._lacks_memory(name, each, today, run)) for name, each in advice.settings.items())
            harms += [Harm(name, text) for name, text in lacks if text]
        if not advice.cluster:
            objections = (
                (name, self._objection(name, each, todays[0], runs[0])) for name, each in advice.settings.items()
            )
            harms += [Harm(name, text) for name, text in objections if text]
        if harms:
            return harms
        if without_cluster is not None:
            before = (without_cluster.runs or without_cluster.todays)[0]
            if not _saves(before.held_out, runs[0].held_out, SAME_COST):
                return [Harm("", "it saved nothing in the held-out history")]
        return _without_gain(advice, todays, runs)

    def _without(self, advice: Advice, harms: Sequence[Harm]) -> Advice:
        """The cluster's last change goes first, since the workloads' settings have passed without it."""
        if advice.cluster:
            self.dropped[_described(advice.cluster[-1][0])] = harms[0].text
            return replace(advice, cluster=advice.cluster[:-1])
        blamed = {each.workload: each.text for each in reversed(harms) if each.workload in advice.settings}
        if not blamed:
            bold = [name for name, each in advice.settings.items() if each != self._safe[name]]
            blamed = dict.fromkeys(bold or advice.settings, harms[0].text)
        settings = dict(advice.settings)
        for name, text in blamed.items():
            if settings[name] == self._safe[name]:
                self.dropped[f"memory request of {name}"] = text
                del settings[name]
            else:
                self.dropped[_SCALING.format(name)] = text
                settings[name] = self._safe[name]
        return self._advice(settings)

    # ---- runs for the report -----------------------------------------------------------------------------------------

    def _attribute(self, advice: Advice) -> None:
        if advice.settings and advice.cluster:
            alone = Advice(cluster=advice.cluster)
            self.cluster_alone, _ = self._try("attributing the saving", alone, (), self.trials.split, 0.0)

    def _curve(self, advice: Advice, grids: Mapping[str, Grid]) -> None:
        """What more risk would buy. These points are never advised."""
        bolder: list[Advice] = []
        for times, margin in _BOLDER:
            risk, least = times * self.rules.search_risk, min(margin, self.rules.margin)
            ranked = {name: grid.ranked(risk, least, more_replicas=False, factor=1.5) for name, grid in grids.items()}
            settings = {**advice.settings, **{name: each[0] for name, each in ranked.items() if each}}
            if (found := replace(advice, settings=settings)) not in (advice, *bolder):
                bolder.append(found)
        trials = [Trial(self.changes(each), self.trials.split) for each in bolder[: self._allowed(len(bolder))]]
        runs = [each for each in self._run("tracing the trade-off curve", trials, self.budget.stop()) if each]
        self.tried += len(runs)
        self.points += [(f"riskier {number}", run.searched) for number, run in enumerate(runs, 1)]


def _saves(before: Figures, after: Figures, share: float) -> bool:
    return after.cost < (1 - share) * before.cost


def _described(change: Change) -> str:
    return f"{', '.join(f'{each.field} {each.after}' for each in change.edits)} of {change.subject}"


def _without_gain(advice: Advice, todays: Sequence[Run], runs: Sequence[Run]) -> list[Harm]:
    """Cost decides, then replica-hours, then requests."""

    def change(of: Callable[[Figures], float], *, held_out: bool = False) -> float:
        before, after = (
            fmean(of(run.held_out) + (0 if held_out else of(run.searched)) for run in each) for each in (todays, runs)
        )
        return after / before - 1 if before else 0.0

    cost = change(lambda each: each.cost)
    if max(cost, change(lambda each: each.cost, held_out=True)) > SAME_COST:
        return [Harm("", "it would cost more")]
    if cost < -SAME_COST:
        return []
    if change(lambda each: each.total.replica_hours) > SAME_COST:
        today, run = todays[0].searched, runs[0].searched
        more = [name for name in advice.settings if run.of(name).replica_hours > today.of(name).replica_hours]
        return [Harm(name, "it would take more replicas and save no node") for name in more or [""]]
    is_slight = change(lambda each: each.total.price) > -_CLUSTER_GAIN
    return [Harm(name, "it would free too little") for name in advice.settings or [""]] * is_slight
