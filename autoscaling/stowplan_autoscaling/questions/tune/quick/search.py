"""Size workloads from their recorded usage, confirm those that scale in a small run, and check all of it together."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace
from functools import cached_property
from sys import maxsize
from typing import Final

from stowplan_autoscaling.cosim.loading.load import LoadedSimulation, parse_simulation
from stowplan_autoscaling.cosim.loading.queries.placement import Placement
from stowplan_autoscaling.cosim.results.backtest import Backtest
from stowplan_autoscaling.cosim.results.review import StaticFinding
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.fitting.lookback.records import Lookback
from stowplan_autoscaling.questions.judge.confidence.backtest import backtest_of
from stowplan_autoscaling.questions.judge.plan import Plan
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.plan.small_run.reach import reach_of
from stowplan_autoscaling.questions.runs.measures.run_tables import Held
from stowplan_autoscaling.questions.tune.checks import Harm
from stowplan_autoscaling.questions.tune.cluster import has_autoscaler
from stowplan_autoscaling.questions.tune.figures import Demanded, read_samples
from stowplan_autoscaling.questions.tune.finalists import Subject, grids_of
from stowplan_autoscaling.questions.tune.queues import queue_effect
from stowplan_autoscaling.questions.tune.result import Edit, JobSaving
from stowplan_autoscaling.questions.tune.rules import Budget, Rules
from stowplan_autoscaling.questions.tune.subjects import subjects_of
from stowplan_autoscaling.questions.tune.trials import Trials
from stowplan_autoscaling.questions.tune.validation import NO_SAVING, SCALING, SMALLER, Confirmed
from stowplan_autoscaling.questions.tune.workloads import Inventory, Workload

from .cluster_checks import ClusterChecks
from .effects import Effect, cluster_with, recorded_day
from .estimate import freed_nodes
from .saving import Saving, saving_of
from .small_search import SmallSearch, SmallTrials

_SHORT_WINDOW: Final = 7200
_FEW_WORKLOADS: Final = 10
_SOME_NODES: Final = 0.1
"""Riskier HPA settings must free a node for at least this share of the time."""


class QuickSearch:
    """One search that validates nothing on the whole cluster. After `run`, `effects` has its advice by workload.

    `left_out` says by subject which advice only a whole run could check. `small` is the search of the workloads in
    `reach`, if there are any, and `backtest` is theirs.
    """

    def __init__(self, trials: Trials, plan: Plan, rules: Rules, budget: Budget, lookback: Lookback | None) -> None:
        """Take the arguments of `Search`. Raises InputError."""
        self.trials, self.lookback = trials, lookback
        self.plan, self._budget = plan, budget
        # Only a drill shows whether fewer replicas survive the loss of a node.
        self.rules = replace(rules, min_replicas=maxsize)
        self.inventory = Inventory(trials.today, parse_simulation(trials.document_with(())).spec, self.rules)
        self.cluster = RecordedCluster(Placement(trials.today))
        self._days = [self.cluster]
        if trials.peak is not None:
            self._days.append(RecordedCluster(Placement(trials.peak.first)))
        recorded = [name for name, workload in self.inventory.workloads.items() if self._is_recorded(workload)]
        self._recorded_inventory = self.inventory.narrowed(recorded)
        self.effects: dict[str, Effect] = {}
        self.left_alone = dict(self.inventory.left_alone)
        self.left_out: dict[str, str] = {}
        self.dropped: dict[str, str] = {}
        self.withheld: dict[str, tuple[Edit, ...]] = {}
        """The values of the advice that is left out or dropped for the sake of other workloads, by subject."""
        self.job_savings: list[JobSaving] = []
        """The caller plans these after `run`."""
        self.saving: Saving | None = None
        """This is None until the advice is checked and priced."""
        self.slowed: list[StaticFinding] = []
        self.small: SmallSearch | None = None
        self.backtest: Backtest | None = None

    @cached_property
    def reach(self) -> frozenset[str]:
        """The workloads whose advice needs a run, with those that are tied to them."""
        names = [name for name, workload in self.inventory.workloads.items() if self._needs_run(workload)]
        return frozenset(reach_of(names, [self.cluster.placement]))

    @property
    def takes_long(self) -> bool:
        """Whether its runs take more than some seconds."""
        is_long = self.trials.today.spec.duration / 1e9 > _SHORT_WINDOW or len(self.reach) > _FEW_WORKLOADS
        return bool(self.reach) and is_long

    def provisional(self) -> dict[str, Effect]:
        """Return the advice from the recording and the lean model alone. Nothing has checked it."""
        effects = {name: Effect.of(subject, subject.fallback) for name, subject in self._recorded.items()}
        scaled = [subject for subject in self._recorded.values() if subject.has_grid and subject.samples.pods.any()]
        grids = grids_of(scaled, Demanded(self.trials.today), self.rules, self.trials.split, self._budget.stop())
        for name, grid in (grids or {}).items():
            if ranked := grid.ranked(self.rules.search_risk, more_replicas=False):
                hours = grid.screened.replica_hours
                ratio = hours[grid.settings.index(ranked[0])] / hours[0]
                effects[name] = Effect.of(self._recorded[name], ranked[0], ratio)
        return effects

    def run(self) -> None:
        """Find the advice and check it. Raises RunFailedError, InputError, and what the executor raises."""
        sized = {name: subject for name, subject in self._recorded.items() if name not in self.reach}
        effects = {name: Effect.of(subject, subject.fallback) for name, subject in sized.items()}
        self._note_left_alone(self._recorded_inventory, self._recorded_inventory.workloads.keys() - self.reach)
        if self.reach:
            effects |= self._searched()
        self.trials.progress.step("checking all patches together", 0)
        self._check(effects)
        freed = self._freed_by_risk()
        if freed is not None and freed.mean(0.0, self.trials.today.spec.duration / 1e9) < _SOME_NODES:
            self._take_back_risk()
        saving = self.saving = saving_of(self.trials, self.plan, self.cluster, self.effects, self.rules, self._budget)
        if saving.harms:
            self._take_back_savings(saving.harms)
        elif saving.hourly is not None and saving.hourly <= 0 and freed and self._riskier():
            # A run of quiet hours says nothing about settings that free nodes at the peak.
            if not saving.run_seconds or freed.mean(0.0, saving.run_seconds) > 0:
                self._take_back_risk()
                has_repairs = any(effect.subject.sizing.faults for effect in self.effects.values())
                self.saving = Saving() if has_repairs or saving.hourly else saving

    def _riskier(self) -> list[str]:
        return [name for name, effect in self.effects.items() if effect.subject.is_riskier(effect.setting)]

    def _without_risk(self) -> dict[str, Effect]:
        subjects = {name: self.effects[name].subject for name in self._riskier()}
        return self.effects | {name: Effect.of(subject, subject.fallback) for name, subject in subjects.items()}

    def _freed_by_risk(self) -> Held | None:
        """Return the nodes that the riskier HPA settings free over time, or None if there is nothing to weigh."""
        if not self._riskier() or not has_autoscaler(self.trials.today) or not self.cluster.placement.pool_of:
            return None
        sides = (cluster_with(self.cluster, effects.values()) for effects in (self._without_risk(), self.effects))
        return freed_nodes(*sides)

    def _take_back_risk(self) -> None:
        self.dropped |= {SCALING.format(name): NO_SAVING for name in self._riskier()}
        self._check(self._without_risk())

    def _take_back_savings(self, harms: Sequence[Harm]) -> None:
        """Keep only the repairs. Any cut may have caused a harm, and no run has tried the others without it."""
        own = {harm.workload: harm for harm in harms}
        names = [name for name, effect in self.effects.items() if effect.is_saving]
        self.left_out |= {SMALLER.format(name): f"in one run, {own.get(name, harms[0]).text}" for name in names}
        repairs = {name: self.effects[name].only_repaired() for name in names}
        for name in repairs.keys() - own.keys():
            self.withheld[SMALLER.format(name)] = self.effects[name].edits_beyond(repairs[name])
        if repairs:
            self._check(self.effects | repairs)

    def _check(self, effects: Mapping[str, Effect]) -> None:
        checks = ClusterChecks(self.trials, self._days, effects, self.rules)
        checks.run()
        self.effects, self.slowed = checks.effects, checks.slowed
        self.left_out |= checks.left_out
        self.withheld |= checks.withheld

    def _needs_run(self, workload: Workload) -> bool:
        if not self._is_recorded(workload) or (workload.has_tied_limits and self.rules.lower_limits):
            return True
        subject = self._recorded.get(workload.name)
        return workload.scaler is not None and not (subject is not None and subject.is_held_back)

    def _is_recorded(self, workload: Workload) -> bool:
        """Return whether a workload's usage and replicas are known without a run."""
        recording = self.trials.today.recording
        has_replicas = workload.scaler is None or (recording is not None and workload.name in recording.columns)
        return has_replicas and all(entry.usage is not None for entry in workload.demand)

    @cached_property
    def _recorded(self) -> dict[str, Subject]:
        """The workloads that can be sized without a run."""
        inventory = self._recorded_inventory
        days = [recorded_day(cluster, inventory.workloads.values()) for cluster in self._days]
        return subjects_of(inventory, days, None, self.trials.split, self.lookback, self.rules)

    def _note_left_alone(self, inventory: Inventory, names: Collection[str]) -> None:
        self.left_alone |= {name: reason for name, reason in inventory.left_alone.items() if name in names}

    def _searched(self) -> dict[str, Effect]:
        """Return the effects that the small run confirms."""
        trials, plan = SmallTrials(self.trials, self.reach), self.plan
        if trials.delay and len(plan.seeds) == 1:
            plan = plan.with_another_seed()
        plan = replace(plan, loaded={plan.baseline: trials.today}, rehearses=False)
        inventory = self.inventory.narrowed(self.reach)
        small = self.small = SmallSearch(trials, plan, self.rules, self._budget, self.lookback, inventory=inventory)
        small.run()
        self.dropped |= small.dropped
        self.withheld |= small.withheld
        self._note_left_alone(inventory, self.reach)
        if small.backtest is not None:
            self.backtest = backtest_of(trials.today, [small.backtest.folder])
        if small.confirmed is None or small.unchecked:
            self.left_out |= dict.fromkeys(inventory.workloads, "its simulation did not finish")
            return {}
        return _effects_of(small, small.confirmed)


def check_separable(loaded: LoadedSimulation, source: str) -> None:
    """Raise InputError if a Simulation has a part that only a run of all of its workloads can honor."""
    spec = loaded.spec
    parts = {
        "spec.goals": spec.goals,
        "spec.slo": spec.slo,
        "spec.faults": spec.faults,
        "spec.drill": spec.drill,
        "spec.provider.stockOuts": spec.provider.stock_outs,
        "spec.cluster.podIPs": spec.cluster.pod_ips,
        "spec.nodePools[].changes": any(pool.changes for pool in loaded.pools),
        "spec.demand[].jobs": any(not entry.target for entry in spec.demand),
    }
    for field, is_set in parts.items():
        if is_set:
            raise InputError(source, "", field, "needs runs of the whole cluster: remove it, or tune the whole cluster")


def _effects_of(search: SmallSearch, confirmed: Confirmed) -> dict[str, Effect]:
    effects = {
        name: Effect(subject, subject.workload.today, subject.samples) for name, subject in search.subjects.items()
    }
    if not confirmed.runs:
        return effects
    today, run = confirmed.todays[0], confirmed.runs[0]
    samples = read_samples(run.folder, run.loaded)
    for name, setting in confirmed.advice.settings.items():
        subject = search.subjects[name]
        if not subject.is_searched(setting) and setting.maximum == subject.workload.today.maximum:
            # Any difference in its replicas would be chance.
            effects[name] = Effect.of(subject, setting)
            continue
        on_queue = ""
        if subject.workload.scales_on_queue and subject.is_searched(setting):
            ratio = samples[name].replicas.mean() / subject.samples.replicas.mean()
            on_queue = queue_effect(subject.workload, today, run, ratio)
        effects[name] = Effect(subject, setting, samples[name], on_queue)
    return effects
