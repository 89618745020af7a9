"""Search and validate the settings of some workloads in runs that have no other pod."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from dataclasses import replace

from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
from stowplan_autoscaling.inputs.spec.node_pools import NEVER
from stowplan_autoscaling.questions.plan.small_run.cutting import cut_down, node_start, with_late_pods
from stowplan_autoscaling.questions.runs.measuring import Measures
from stowplan_autoscaling.questions.tune.checks import Harm
from stowplan_autoscaling.questions.tune.cluster import Knob, has_autoscaler
from stowplan_autoscaling.questions.tune.finalists import Grid
from stowplan_autoscaling.questions.tune.search import Search
from stowplan_autoscaling.questions.tune.trials import Run, Trial, Trials
from stowplan_autoscaling.questions.tune.validation import Advice, Confirmed


class SmallTrials(Trials):
    """The trials of the workloads in `reach`. The node autoscaler adds nodes for them, but removes none.

    Those nodes have room that the real ones lack. So where a node autoscaler runs, each new pod waits as if for a
    node, with every second seed and on the most demanding day.
    """

    def __init__(self, whole: Trials, reach: Collection[str]) -> None:
        self._whole, self._reach = whole, reach
        self.delay = node_start(whole.today.spec) if has_autoscaler(whole.today) else 0
        super().__init__(whole.source, whole.document, whole.executor, whole.progress, today=self._cut(whole.today))
        self.peak = whole.peak and replace(whole.peak, rehearses=False)

    def load(self, trial: Trial) -> LoadedSimulation:
        """Return the Simulation that a trial runs. Raises InputError."""
        if trial._replace(is_backtest=False) == Trial():
            return super().load(trial)
        return self._delayed(trial, self._cut(self._whole.load(trial)))

    def _reseeded(self, trial: Trial, waiting: Mapping[str, LoadedSimulation]) -> LoadedSimulation | None:
        loaded = super()._reseeded(trial, waiting)
        return loaded and self._delayed(trial, loaded)

    def _delayed(self, trial: Trial, small: LoadedSimulation) -> LoadedSimulation:
        return with_late_pods(small, self.delay) if self.delay and (trial.seed % 2 or trial.on_peak) else small

    def _cut(self, whole: LoadedSimulation) -> LoadedSimulation:
        small = replace(cut_down(whole, self._reach), is_diagnosed=False)
        return _with_growing_pools(small, whole) if has_autoscaler(whole) else small

    def _run_of(self, folder: str, loaded: LoadedSimulation, measures: Measures) -> Run:
        """Return a run without a cost, since that of its nodes says nothing about the cluster's."""
        run = super()._run_of(folder, loaded, measures)
        return replace(run, searched=replace(run.searched, cost=0.0), held_out=replace(run.held_out, cost=0.0))


class SmallSearch(Search):
    """A search without the steps that compare the cost of nodes."""

    @property
    def _saves_nodes(self) -> bool:
        return False

    def _clears_the_rest(self, found: Confirmed, harms: Sequence[Harm]) -> bool:
        """Return whether each harm is a workload's own, and its usage alone decides the advice that remains.

        Among hundreds of HPAs some always fail. A search for better advice needs the figures of new runs, though.
        """
        return self.rules.trials == 0 and all(self._keeps_only_sizes(harm.workload, found.advice) for harm in harms)

    def _keeps_only_sizes(self, name: str, advice: Advice) -> bool:
        if name not in advice.settings or not (subject := self.subjects[name]).is_searched(advice.settings[name]):
            return False
        is_recorded = all(entry.usage is not None for entry in subject.workload.demand)
        may_get_lower_limits = subject.workload.has_tied_limits and self.rules.lower_limits
        return is_recorded and not may_get_lower_limits and not subject.sizing.faults

    def _knobs(self, *, are_advised: bool) -> list[Knob]:
        return []

    def _curve(self, advice: Advice, grids: Mapping[str, Grid]) -> None:
        """Trace no curve of cost against risk."""


def _with_growing_pools(small: LoadedSimulation, whole: LoadedSimulation) -> LoadedSimulation:
    """Give a small run the pools back, without scale-down. The first nodes may be too few for the peak."""
    pools, supply = [], whole.spec.supply
    for pool in whole.pools:
        disruption = pool.spec.disruption.model_copy(update={"consolidate_after": NEVER})
        pools.append(replace(pool, spec=pool.spec.model_copy(update={"disruption": disruption}), drifted=frozenset()))
    if supply.cluster_autoscaler is not None:
        autoscaler = supply.cluster_autoscaler.model_copy(update={"scale_down_enabled": False})
        supply = supply.model_copy(update={"cluster_autoscaler": autoscaler})
    parts = {
        "supply": supply,
        "node_pools": tuple(pool.spec for pool in pools),
        "instance_types": whole.spec.instance_types,
    }
    simulation = small.simulation.model_copy(update={"spec": small.spec.model_copy(update=parts)})
    small = replace(small, simulation=simulation, pools=tuple(pools), node_offers=whole.node_offers)
    return small.with_seed(whole.spec.seed)
