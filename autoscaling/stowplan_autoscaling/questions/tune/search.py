"""Run the search: the first advice, its validation and its drills, and then finalists and cluster settings.

`confirmed` is always advice that has passed every check that was run, so the search can be stopped at any moment.
"""

from __future__ import annotations

import math
from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import replace
from typing import Final, NamedTuple

from stowplan_autoscaling.cosim.loading.load import parse_simulation
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.prices.rates import family_name
from stowplan_autoscaling.questions.fitting.lookback.records import Lookback
from stowplan_autoscaling.questions.judge.confidence.backtest import backtest_of
from stowplan_autoscaling.questions.judge.plan import Plan

from .changes import Change, changes_of
from .checks import Harm
from .cluster import Knob, has_autoscaler, knobs_of, opportunities_of
from .figures import Demanded, Figures, read_samples
from .finalists import Grid, Subject, grids_of
from .job_groups import JobGroups
from .losses import Loss, Rehearse, with_more_reserve
from .profiles import credit_of
from .queues import QueueSearch, is_speed_known, why_target_stays
from .result import JobSaving
from .rules import ARM64, BALANCED, HPA, SPOT, Budget, Rules
from .settings import Setting
from .sizing import sizing_of
from .subjects import Day, doubt_about_nodes, subjects_of
from .trials import Run, Trial, Trials
from .validation import (
    CLUSTER_GAIN,
    FEWER,
    NO_SAVING,
    SCALING,
    SMALLER,
    Advice,
    Confirmed,
    Judge,
    described,
    is_dearer,
    saves,
)
from .wording import churn, effect
from .workloads import Inventory

_DRILLING: Final = "drilling the loss of a node and of a zone"
_MOST_JOB_GROUPS: Final = 5
"""Smaller requests are simulated for this many groups of one-off pods, since each takes runs of its own."""
_CLEAR_LOSS: Final = 0.05
_SLIGHT_SAVING: Final = 0.002
"""The same nodes may differ by this share of their cost, because they boot and go at other moments."""
_SHORTEST_HEAT: Final = 1800
_RESERVE: Final = 0.3
"""While better advice is searched, at least this share of the budget is kept to check it."""
_AFTER_SEEDS: Final = 0.7
"""A validation adds seeds only while this share of the time that it began with is left."""
_FIRST_SEEDS: Final = 2
"""One seed cannot tell harm from chance, which among many workloads would fail one validation after another."""
_BOLDER: Final = ((4, 0.05), (20, 0.0))
"""The points of the trade-off curve beyond the tolerance have so many times the accepted risk, and this margin."""


class Finalist(NamedTuple):
    """A setting that has passed an exact trial."""

    price: float
    adds_replicas: bool
    setting: Setting


def _best(advice: Advice, finalists: Mapping[str, Sequence[Finalist]]) -> Advice:
    return Advice({**advice.settings, **{name: min(own).setting for name, own in finalists.items() if own}})


class Search:
    """One search. After `run`, `confirmed` is its advice, or None if time ran out before there was any.

    `dropped` says why advice was given up, and `opportunities` what changes that are not advised would bring; both are
    by subject. `points` are the trials of the trade-off curve, and `unfinished` the steps that were cut short. `tried`
    counts the candidates that the exact engine has run, and `screened` the settings that were ranked without it.
    """

    def __init__(
        self,
        trials: Trials,
        plan: Plan,
        rules: Rules,
        budget: Budget,
        lookback: Lookback | None = None,
        rehearse: Rehearse | None = None,
        inventory: Inventory | None = None,
    ) -> None:
        """`plan` has the candidate `current` alone. `lookback` has more history than it. Raises InputError."""
        self.trials = trials
        self.plan = plan
        self.rules = rules
        self.budget = budget
        self.lookback = lookback
        self.inventory = inventory or Inventory(trials.today, parse_simulation(trials.document_with(())).spec, rules)
        self.job_groups = JobGroups(trials.today, rules, lookback)
        self.subjects: dict[str, Subject] = {}
        self.judge = Judge(plan, trials.peak, self.subjects, rules)
        self.today: Run | None = None
        self.backtest: Run | None = None
        """This is today's run, unless settings were edited during the history."""
        self.confirmed: Confirmed | None = None
        self.cluster_alone: Run | None = None
        """This run has the confirmed changes of the cluster without those of the workloads."""
        self.repairs_alone: Run | None = None
        """This run has the confirmed repairs without the savings."""
        self.doubt = ""
        """If this says why the runs cannot speak for the nodes, no cluster setting is advised."""
        self.dropped, self.withheld = self.judge.dropped, self.judge.withheld
        self.opportunities: dict[str, str] = {}
        self.job_savings: list[JobSaving] = []
        """The caller plans these after `run`."""
        self.points: list[tuple[str, Figures]] = []
        self.unfinished: list[str] = []
        self.tried = self.screened = 0
        self.rehearse = rehearse
        self._rehearsed: tuple[Advice, Sequence[Loss]] = Advice(), ()
        self._seeds, self._most_seeds = len(plan.seeds), plan.most_seeds
        self._first_seeds = min(self._seeds, _FIRST_SEEDS)
        self._needing_reserve: set[str] = set()
        self._reserve = 0.0
        self._was_interrupted = False
        self._has_checked_advice = False

    @property
    def losses(self) -> Sequence[Loss] | None:
        """The losses of a node or a zone that the confirmed advice makes worse, or None if it was not drilled."""
        advice, losses = self._rehearsed
        return losses if self.confirmed is not None and self.confirmed.advice == advice else None

    @property
    def unchecked(self) -> list[str]:
        """The checks of the confirmed advice that did not finish."""
        if self.confirmed is None or self.confirmed.advice == Advice():
            return []
        checks = []
        if missing := max(self._seeds - len(self.confirmed.runs), 0):
            checks.append(f"{missing} of {self._seeds} validation seeds")
        if self.rehearse is not None and self.losses is None:
            checks.append("the node and zone drills")
        return checks

    @property
    def _saves_nodes(self) -> bool:
        """Whether the runs show the nodes that advice frees."""
        return has_autoscaler(self.trials.today)

    def changes(self, advice: Advice) -> list[Change]:
        """Return the repairs and the savings of the workloads, then the changes of the cluster."""
        settings = sorted(advice.settings.items())
        found = [change for name, setting in settings for change in changes_of(self.subjects[name], setting)]
        return [*found, *(change for change, _ in advice.cluster)]

    def run(self) -> None:
        """Run all steps that fit the budget. Raises RunFailedError, InputError, and what the executor raises."""
        began = self.budget.left()
        days = [Trial(), Trial(is_backtest=True), *[Trial(on_peak=True)] * (self.trials.peak is not None)]
        seeds = [Trial(seed=seed) for seed in range(1, self._first_seeds)]
        later = [Trial(seed=seed) for seed in range(self._first_seeds, self._seeds)]
        runs = self._run("simulating today", [*days, *seeds], self._stop_checks, later)
        self.today, self.backtest, *peak = runs[: len(days)]
        if self.today is None or self.backtest is None or None in peak:
            return
        grids = self._screen(self.today, self.backtest, [each for each in peak if each is not None])
        if grids is None:
            self._cut_short("screening")
            return
        finalists = {name: grid.finalists(self.rules, more_replicas=self._saves_nodes) for name, grid in grids.items()}
        finalists = {name: settings for name, settings in finalists.items() if settings}
        before_checks = self.budget.left()
        self._check(self._ranked(finalists, 0))
        if self.confirmed is None or self.unchecked:
            return
        self._has_checked_advice = True
        if math.isfinite(began):
            self._reserve = max(_RESERVE * began, before_checks - self.budget.left())
        self._improve(self.confirmed, self._finalists(self.confirmed.advice, finalists, grids))
        self._tune_queues(self.today)
        self._improve(self.confirmed, self._cluster(self.confirmed.advice))
        self._drop_needless_risk(self.confirmed)
        self._attribute(self.confirmed)
        for knob in self._knobs(are_advised=False):
            self._turn(self.confirmed.advice, knob, 0.0)
        self._curve(self.confirmed.advice, grids)

    # ---- trials ------------------------------------------------------------------------------------------------------

    def _run(
        self, what: str, trials: Sequence[Trial], stop: Callable[[], bool], later: Sequence[Trial] = ()
    ) -> list[Run | None]:
        runs = self.trials.run(what, trials, stop, later)
        if any(run is None for run in runs):
            self._cut_short(what)
        return runs

    def _stop_checks(self) -> bool:
        """Return whether to give up the steps that lead to checked advice."""
        if self.budget.bounds_only_search and not self._has_checked_advice:
            return self.budget.is_interrupted()
        return self.budget.stop()()

    def _cut_short(self, what: str) -> None:
        """After an interrupt, only the step that it hit is named."""
        if what not in self.unfinished and not self._was_interrupted:
            self.unfinished.append(what)
        self._was_interrupted = self.budget.is_interrupted()

    def _allowed(self, count: int) -> int:
        """Return how many of `count` further trials `Rules.trials` allows."""
        return count if self.rules.trials is None else min(count, self.rules.trials - self.tried)

    def _try(
        self, what: str, reference: Advice, others: Sequence[Advice], seconds: int, reserve: float
    ) -> tuple[Run | None, list[Run | None]]:
        """Run a reference and other advice on the first `seconds` of the history."""
        trials = [Trial(self.changes(each), seconds) for each in (reference, *others)]
        first, *runs = self._run(what, trials, self.budget.stop(reserve))
        return first, runs

    # ---- workloads ---------------------------------------------------------------------------------------------------

    def _screen(self, today: Run, backtest: Run, peak: Sequence[Run]) -> dict[str, Grid] | None:
        self.trials.progress.step("screening settings", 0)
        self.doubt = doubt_about_nodes(today, backtest)
        days = [Day(run.loaded, read_samples(run.folder, run.loaded), run) for run in (today, *peak)]
        fit = backtest_of(today.loaded, [backtest.folder])
        self.subjects |= subjects_of(self.inventory, days, fit, self.trials.split, self.lookback, self.rules)
        self.opportunities |= {name: each.choice for name, each in self.subjects.items() if each.choice}
        scaled = [subject for subject in self.subjects.values() if subject.has_grid]
        grids = grids_of(scaled, Demanded(today.loaded), self.rules, self.trials.split, self._stop_checks)
        self.screened = len(self.subjects) + sum(len(each.settings) - 1 for each in (grids or {}).values())
        return grids

    def _with(self, settings: Mapping[str, Setting]) -> Advice:
        """Return the advice with these settings, and with what needs no search for the other workloads."""
        return self.judge.advice({name: settings.get(name, each.fallback) for name, each in self.subjects.items()})

    def _ranked(self, finalists: Mapping[str, Sequence[Setting]], rank: int) -> Advice:
        """Return the advice with each workload's finalist of this rank, or with its last."""
        return self._with({name: settings[min(rank, len(settings) - 1)] for name, settings in finalists.items()})

    def _finalists(
        self, checked: Advice, finalists: Mapping[str, Sequence[Setting]], grids: Mapping[str, Grid]
    ) -> Advice:
        """Return the `checked` advice with each workload's best finalist.

        Workloads hardly affect each other's replicas, so one run tries one finalist of each.
        """
        finalists = {name: settings for name, settings in finalists.items() if name not in self._needing_reserve}
        ranks = self._allowed(max(map(len, finalists.values()), default=0))
        wanted = [self._ranked(finalists, rank) for rank in range(ranks)]
        if not wanted:
            return checked
        today, runs = self._try("trying the finalists", Advice(), wanted, self.trials.split, self._reserve)
        done = [(advice, run) for advice, run in zip(wanted, runs, strict=True) if run is not None]
        if today is None or not done:
            return checked
        self.tried += len(done)
        self.points += [(f"finalists {number}", run.searched) for number, (_, run) in enumerate(done, 1)]
        passed = self._passed(today, done, {name: grids[name] for name in finalists})
        for name, settings in finalists.items():
            if checked.settings.get(name) != settings[0]:
                # This one has already failed its validation.
                passed[name] = [finalist for finalist in passed[name] if finalist.setting != settings[0]]
        fewer = _best(checked, {name: [each for each in own if not each.adds_replicas] for name, own in passed.items()})
        cheapest = _best(checked, passed) if self._saves_nodes else fewer
        if cheapest == fewer or not self._allowed(1):
            return fewer
        # More and smaller replicas are worth it only if they make nodes go away.
        first, (other,) = self._try("trying smaller pods", fewer, [cheapest], self.trials.split, self._reserve)
        self.tried += other is not None
        return cheapest if first and other and saves(first.searched, other.searched, CLUSTER_GAIN) else fewer

    def _passed(
        self, today: Run, done: Sequence[tuple[Advice, Run]], grids: Mapping[str, Grid]
    ) -> dict[str, list[Finalist]]:
        """Return the finalists that passed, by workload."""
        passed: dict[str, list[Finalist]] = {name: [] for name in grids}
        for advice, run in done:
            harms = {harm.workload for harm in self.judge.worse(today, run)}
            for name, grid in grids.items():
                setting, before, after = advice.settings[name], today.searched.of(name), run.searched.of(name)
                if name not in harms and not self.judge.objection(name, setting, today, run):
                    adds_replicas = after.replica_hours > before.replica_hours * 1.001
                    passed[name].append(Finalist(after.price * grid.penalty(setting), adds_replicas, setting))
        return passed

    def _tune_queues(self, today: Run) -> None:
        """Add each queue worker's cheapest setting to the advice, or its second if that fails the checks."""
        assert self.confirmed is not None
        searches = self._search_queues(self.confirmed.advice, today)
        finalists = {name: search.finalists() for name, search in searches.items()}
        for rank in range(2):
            settings = dict(self.confirmed.advice.settings)
            for name, own in finalists.items():
                if rank < len(own) and not (name in settings and self.subjects[name].is_searched(settings[name])):
                    settings[name] = own[rank]
            self._improve(self.confirmed, Advice(settings))

    def _search_queues(self, checked: Advice, today: Run) -> dict[str, QueueSearch]:
        """Return the finished search of each queue worker. One run tries a setting of each."""
        searches = {}
        for name, subject in self.subjects.items():
            workload = subject.workload
            if workload.scales_on_queue and HPA in workload.free:
                if reason := why_target_stays(workload, today):
                    self.inventory.left_alone.setdefault(name, reason)
                if is_speed_known(workload) and HPA in workload.shrinkable:
                    start = checked.settings.get(name, workload.today)
                    searches[name] = QueueSearch(subject, start, may_wait_longer=not reason)
        while self._allowed(1):
            proposed = {name: search.proposal for name, search in searches.items() if search.proposal}
            if not proposed:
                break
            advice = Advice({**checked.settings, **proposed})
            reference, (run,) = self._try("trying queue targets", Advice(), [advice], self.trials.split, self._reserve)
            if reference is None or run is None:
                break
            self.tried += 1
            for name in proposed:
                searches[name].record(reference, run)
        return searches

    # ---- the cluster -------------------------------------------------------------------------------------------------

    def _knobs(self, *, are_advised: bool) -> list[Knob]:
        """Return the knobs that may become advice, or those that are only reported."""
        today = self.trials.today
        offered = [(each, each[0].opportunity in self.rules.include) for each in opportunities_of(today, self.rules)]
        knobs = [*((each, True) for each in knobs_of(today, self.inventory, self.rules.keep)), *offered]
        if has_autoscaler(today):
            knobs = [*(([change], True) for change in self.job_groups.changes[:_MOST_JOB_GROUPS]), *knobs]
        return [knob for knob, is_wanted in knobs if (is_wanted and not self.doubt) == are_advised]

    def _cluster(self, advice: Advice) -> Advice:
        """Turn one knob after the other, each on top of what is best so far."""
        for knob in self._knobs(are_advised=True):
            advice = self._turn(advice, knob, self._reserve)
        return advice

    def _turn(self, advice: Advice, knob: Knob, reserve: float) -> Advice:
        """Add the best of the knob's alternatives, if one saves enough. A short first run drops the clear losers."""
        if self.budget.stop(reserve)():
            self._cut_short(f"trying settings of {knob[0].subject}")
            return advice
        changes = [each for each in knob[: self._allowed(len(knob))] if self._can_run(advice.plus(each), each)]
        self.tried += len(changes)
        if (heat := self.trials.split // 4) >= _SHORTEST_HEAT:
            shown = [each for each in changes if each.opportunity]
            others = [each for each in changes if not each.opportunity]
            changes = [*(each for each, _, _ in self._race(advice, others, heat, -_CLEAR_LOSS, reserve)), *shown]
        for change, best, run in self._race(advice, changes, self.trials.split, CLUSTER_GAIN, reserve):
            saving = self._own_saving(change, best, run, reserve)
            if saving is None:
                continue
            if self.doubt:
                self.opportunities.setdefault(described(change), effect(change, best, run, (), self.doubt))
            elif change.opportunity in {"", BALANCED, *self.rules.include}:
                self.opportunities.pop(described(change), None)
                with_churn = replace(change, reason=f"{change.reason} Churn: {churn(best, run)}.")
                return advice.plus(with_churn, saving)
        return advice

    def _own_saving(self, change: Change, best: Run, run: Run, reserve: float) -> float | None:
        """Return what a change saves by its own doing, or None if that is too little or is not known."""
        credit = credit_of(best, run, self.trials, self.budget.stop(reserve))
        if credit is None:
            self._cut_short(f"trying settings of {change.subject}")
        elif credit.saving > CLUSTER_GAIN * best.searched.cost:
            return credit.saving
        else:
            self.dropped[described(change)] = credit.objection or "it shows no clear saving after rollouts"
        return None

    def _race(
        self, advice: Advice, changes: Sequence[Change], seconds: int, gain: float, reserve: float
    ) -> Iterator[tuple[Change, Run, Run]]:
        """Yield the changes that save this share and harm nothing, the best first, with the runs before and after."""
        if not changes:
            return
        what = f"trying settings of {changes[0].subject}"
        best, runs = self._try(what, advice, [advice.plus(each) for each in changes], seconds, reserve)
        done = [(change, run) for change, run in zip(changes, runs, strict=True) if run is not None]
        if best is None:
            return
        for change, run in (each for each in done if each[0].opportunity):
            harms = [each.text for each in self.judge.worse(best, run)]
            self.opportunities[described(change)] = effect(change, best, run, harms, self.doubt)
        for change, run in sorted(done, key=lambda each: each[1].searched.cost):
            if not saves(best.searched, run.searched, gain):
                continue
            if not (found := self.judge.worse(best, run)):
                yield change, best, run
            elif not change.opportunity:
                self.dropped[described(change)] = found[0].text

    def _can_run(self, advice: Advice, change: Change) -> bool:
        try:
            loaded = self.trials.load(Trial(self.changes(advice)))
        except InputError as error:
            self.dropped[described(change)] = f"cannot be simulated: {error.message}"
            return False
        # Pods that no profile takes, and instances with a guessed price beside known ones, would look like a saving.
        today = self.trials.today
        is_first_estimate = bool(loaded.estimated_prices) and not today.estimated_prices
        new_families = set(map(family_name, loaded.estimation.places)) - set(map(family_name, today.estimation.places))
        is_guess = (is_first_estimate or bool(new_families)) and change.opportunity not in {SPOT, ARM64}
        return loaded.unscheduled.keys() <= today.unscheduled.keys() and not is_guess

    # ---- validation --------------------------------------------------------------------------------------------------

    def _check(self, advice: Advice, without_cluster: Confirmed | None = None) -> None:
        """Validate and drill advice, and give replicas back to the workloads that lack them in a drill.

        What is still worse then is a trade-off, and so is what a setting of the cluster makes worse.
        """
        while True:
            left, self.confirmed = self.budget.left(), None
            confirmed = self._validate(advice, without_cluster)
            losses = self._drill()
            if confirmed is None or without_cluster is not None:
                return
            took = left - self.budget.left() if math.isfinite(left) else 0.0
            advice = self._with_reserve(confirmed.advice, losses, is_last=self.budget.left() < 2 * took)
            if advice == confirmed.advice:
                return

    def _validate(self, advice: Advice, without_cluster: Confirmed | None) -> Confirmed | None:
        """Drop what fails with the first seeds, so that the others run only for advice that is likely to stay."""
        self._confirm(advice, self._first_seeds, without_cluster)
        if self.confirmed is not None and 0 < len(self.confirmed.runs) < self._seeds:
            self._confirm(self.confirmed.advice, self._seeds, without_cluster)
        return self.confirmed

    def _drop_needless_risk(self, checked: Confirmed) -> None:
        """Take back the riskier settings of HPAs, unless the nodes cost less with them than with the other advice.

        This comes last, because fewer replicas may save nodes only together with a setting of the cluster.
        """
        advice, rehearsed = checked.advice, self._rehearsed
        riskier = [name for name, setting in advice.settings.items() if self.subjects[name].is_riskier(setting)]
        if not riskier or not self._saves_nodes:
            return
        self._has_checked_advice = False
        fallbacks = {name: self.subjects[name].fallback for name in riskier}
        safer = replace(self.judge.advice({**advice.settings, **fallbacks}), cluster=advice.cluster)
        (without,) = self._run("pricing the HPA settings", [Trial(self.changes(safer))], self._stop_checks)
        if without is not None and checked.runs[0].cost >= (1 - _SLIGHT_SAVING) * without.cost:
            self._check(safer)
            if self.confirmed is None:
                self.confirmed, self._rehearsed = checked, rehearsed
            else:
                self.dropped.update({SCALING.format(name): NO_SAVING for name in riskier})
        self._has_checked_advice = True

    def _improve(self, checked: Confirmed, advice: Advice) -> None:
        """Replace the checked advice, but only by advice that has finished the same checks and is no worse."""
        if advice == checked.advice:
            return
        rehearsed, dropped = self._rehearsed, dict(self.dropped)
        for name, setting in advice.settings.items():
            if setting != checked.advice.settings.get(name):
                self.dropped.pop(SCALING.format(name), None)
                self.dropped.pop(SMALLER.format(name), None)
        self._check(advice, checked if advice.cluster else None)
        if self.confirmed is None or self.unchecked or is_dearer(self.confirmed, checked):
            self.confirmed, self._rehearsed = checked, rehearsed
            self.dropped.clear()
            self.dropped.update(dropped)

    def _confirm(self, advice: Advice, seeds: int, without_cluster: Confirmed | None = None) -> None:
        """Run the whole history and the most demanding day, and drop what fails until the rest passes."""
        # Undecided advice is dropped before further seeds use up the time of the drills.
        wanted_seeds, time_to_keep = seeds, _AFTER_SEEDS * self.budget.left()
        while advice != Advice() and not (without_cluster and advice == without_cluster.advice):
            what = "validating" if seeds == 1 else f"validating with {seeds} seeds"
            sides = ((), self.changes(advice))
            on_peak = [Trial(changes, on_peak=True) for changes in sides if self.trials.peak is not None]
            trials = [Trial(changes, None, seed) for seed in range(seeds) for changes in sides]
            later = [Trial(changes, None, seed) for seed in range(seeds, self._seeds) for changes in sides]
            found = self._run(what, [*on_peak, *trials], self._stop_checks, later)
            # The comparison takes consecutive seeds.
            done = [each for each in found[: found.index(None) if None in found else None] if each is not None]
            peak, runs = done[: len(on_peak)], done[len(on_peak) : len(done) // 2 * 2]
            if not runs:
                return
            result = Confirmed(advice, runs[::2], runs[1::2], peak)
            harms = self.judge.harms(result, without_cluster)
            if not harms:
                self.confirmed = result
                return
            has_time = seeds < self._seeds or self.budget.left() >= time_to_keep
            if has_time and all(each.is_undecided for each in harms) and len(result.runs) == seeds < self._most_seeds:
                seeds += 1
                continue
            if self.confirmed is not None and self.confirmed.advice == advice:
                self.confirmed = None
            advice, seeds = self.judge.without(advice, harms), wanted_seeds
            if self._clears_the_rest(result, harms):
                self.confirmed = result._replace(advice=advice)
                return
        assert self.today is not None
        self.confirmed = without_cluster or Confirmed(advice, [self.today], [])

    def _clears_the_rest(self, found: Confirmed, harms: Sequence[Harm]) -> bool:
        """Return whether runs also confirm the advice without its failed part. On shared nodes, they never do."""
        return False

    def _drill(self) -> Sequence[Loss]:
        """Drill the confirmed advice, unless that was done, and return the losses that it is known to make worse."""
        if self.rehearse and self.confirmed and self.confirmed.advice != Advice() and self.losses is None:
            advice, stop = self.confirmed.advice, self._stop_checks
            found = None
            if not stop():
                self.trials.progress.step(_DRILLING, 0)
                found = self.rehearse(self.trials.document_with(self.changes(advice)), stop)
            if found is None:
                self._cut_short(_DRILLING)
            else:
                self._rehearsed = advice, found
        return self.losses or ()

    def _with_reserve(self, advice: Advice, losses: Sequence[Loss], *, is_last: bool) -> Advice:
        """Give the workloads that drills leave worse off their next safer setting, or in the last round the safest."""
        drills = {name: loss.drill for loss in reversed(losses) for name in loss.workloads}
        settings = dict(advice.settings)
        for name, setting in advice.settings.items():
            if name in drills and self.subjects[name].is_searched(setting):
                subject = self.subjects[name]
                settings[name] = subject.fallback if is_last else with_more_reserve(subject, setting)
                self.dropped[FEWER.format(name)] = f"the loss of {drills[name]} would get worse"
                self._needing_reserve.add(name)
        return self.judge.advice(settings)

    # ---- runs for the report -----------------------------------------------------------------------------------------

    def _attribute(self, confirmed: Confirmed) -> None:
        advice, repairs = confirmed.advice, self.judge.repairs(confirmed.advice)
        if repairs.settings and self._saves_nodes:
            (self.repairs_alone,) = self._run("pricing the repairs", [Trial(self.changes(repairs))], self.budget.stop())
        if advice.settings != repairs.settings and advice.cluster:
            alone = replace(repairs, cluster=advice.cluster)
            self.cluster_alone, _ = self._try("attributing the saving", alone, (), self.trials.split, 0.0)

    def _curve(self, advice: Advice, grids: Mapping[str, Grid]) -> None:
        """Try what more risk would buy. These points are never advised."""
        bolder: list[Advice] = []
        for times, margin in _BOLDER:
            rules = replace(self.rules, tolerance=times * self.rules.tolerance, margin=margin)
            ranked = {name: each.ranked(rules.search_risk, more_replicas=False) for name, each in grids.items()}
            sized = {name: sizing_of(each.workload, each.use, rules).sized for name, each in self.subjects.items()}
            settings = {
                name: next(iter(ranked.get(name, ())), each)
                if name in grids
                else sized[name]._replace(maximum=each.maximum)
                for name, each in advice.settings.items()
            }
            if (found := replace(advice, settings=settings)) not in (advice, *bolder):
                bolder.append(found)
        trials = [Trial(self.changes(each), self.trials.split) for each in bolder[: self._allowed(len(bolder))]]
        runs = [each for each in self._run("tracing the trade-off curve", trials, self.budget.stop()) if each]
        self.tried += len(runs)
        self.points += [(f"riskier {number}", run.searched) for number, run in enumerate(runs, 1)]
