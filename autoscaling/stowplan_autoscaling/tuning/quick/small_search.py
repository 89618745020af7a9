"""Search and validate the settings of some workloads in runs that have no other pod."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from dataclasses import replace

from stowplan_autoscaling.experiment.run_tables import read_rows
from stowplan_autoscaling.experiment.small_run.cutting import cut_down, node_start, with_late_pods
from stowplan_autoscaling.loading.load import LoadedSimulation
from stowplan_autoscaling.tuning.cluster import Knob, has_autoscaler
from stowplan_autoscaling.tuning.finalists import Grid
from stowplan_autoscaling.tuning.search import Search
from stowplan_autoscaling.tuning.trials import Run, Trial, Trials
from stowplan_autoscaling.tuning.validation import Advice, Confirmed


class SmallTrials(Trials):
    """The trials of the workloads in `reach`, on the first nodes as fixed ones unless `keeps_pools` is set.

    Those nodes have room that the real ones lack. So where a node autoscaler runs, each new pod waits as if for a
    node, with every second seed and on the most demanding day.
    """

    def __init__(self, whole: Trials, reach: Collection[str], *, keeps_pools: bool = False) -> None:
        self._whole, self._reach, self._keeps_pools = whole, reach, keeps_pools
        self.delay = node_start(whole.today.spec) if has_autoscaler(whole.today) and not keeps_pools else 0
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
        small = cut_down(whole, self._reach)
        if not self._keeps_pools:
            return small
        supply = {name: getattr(whole.spec, name) for name in ("instance_types", "node_pools", "supply")}
        simulation = small.simulation.model_copy(update={"spec": small.spec.model_copy(update=supply)})
        small = replace(small, simulation=simulation, pools=whole.pools, node_offers=whole.node_offers)
        return small.with_seed(whole.spec.seed)


class SmallSearch(Search):
    """A search without the steps that compare the cost of nodes."""

    def _knobs(self, *, are_advised: bool) -> list[Knob]:
        return []

    def _attribute(self, confirmed: Confirmed) -> None:
        """Leave the price of the repairs to the estimate."""

    def _curve(self, advice: Advice, grids: Mapping[str, Grid]) -> None:
        """Trace no curve of cost against risk."""


def lacks_nodes(run: Run) -> bool:
    """Return whether a pod found no node in a run."""
    return any(result == "Unschedulable" for (result,) in read_rows(run.folder, "attempts.csv", "result"))
