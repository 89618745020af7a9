"""Read a change's cost and evictions against its control. docs/reference/rules/monthly-cost.md has the rules."""

from __future__ import annotations

from collections.abc import Collection, Mapping
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.diff.restarts import eases_consolidation, edits_scale_down, restarts_between
from stowplan_autoscaling.experiment.comparison import Control, CostAgainst
from stowplan_autoscaling.experiment.edit_effect import RunState, is_in
from stowplan_autoscaling.experiment.judging.outcomes import COSTS
from stowplan_autoscaling.experiment.judging.restart_costs import RestartCosts
from stowplan_autoscaling.experiment.judging.statistics import band, quantile
from stowplan_autoscaling.experiment.pricing.choice import Prices, choose_reference
from stowplan_autoscaling.results.levels import rounded

from .findings import findings_of
from .transitions import settled_nodes

if TYPE_CHECKING:
    from stowplan_autoscaling.diff.effects import Changes
    from stowplan_autoscaling.experiment.executors.cell import Cell
    from stowplan_autoscaling.experiment.measuring import Measures
    from stowplan_autoscaling.experiment.plan import Plan

_EVICTIONS: Final = "evictions"
_OF_NODES: Final = (*COSTS, "nodes.mean", "nodes.settled", "requested.cpu", "requested.memory")


class Controls:
    """The figures that stand in for the baseline's, for each candidate that has a control."""

    def __init__(
        self,
        plan: Plan,
        changed: Mapping[str, Changes],
        found: Mapping[Cell, Measures],
        control_runs: Mapping[str, Mapping[int, Measures] | None],
    ) -> None:
        self.is_complete = None not in control_runs.values()
        self._plan = plan
        self._untouched = {cell.seed: run for cell, run in found.items() if cell.candidate == plan.baseline}
        self._runs: dict[str, Mapping[int, Measures]] = {}
        self._figures: dict[str, dict[int, dict[str, float]]] = {}
        """By candidate, seed and metric."""
        self._changed = {(cell.candidate, cell.seed): run for cell, run in found.items()}
        self._against: dict[str, CostAgainst] = {}
        for name, runs in control_runs.items():
            if runs:
                self._add(name, changed[name], runs)

    def _add(self, candidate: str, changes: Changes, runs: Mapping[int, Measures]) -> None:
        """Read a candidate against the runs of its control, by seed."""
        self._runs[candidate], self._figures[candidate] = runs, {}
        for seed, run in runs.items():
            values = run.values | {"nodes.settled": settled_nodes(run)}
            known = values.keys() & self._untouched[seed].values.keys()
            self._figures[candidate][seed] = {name: values[name] for name in (*_OF_NODES, _EVICTIONS) if name in known}
        cost = self._costs(candidate).restarts
        before, after = self._plan.first, self._plan.loaded[candidate]
        if cost.rise < -cost.tolerance and (edits_scale_down(changes.records) or eases_consolidation(before, after)):
            # The policy keeps these nodes away for good, while a restart frees them only until the next peak.
            del self._figures[candidate]

    def keep_only_evictions(self, candidates: Collection[str]) -> None:
        """Stop reading the cost of these candidates against their controls, because their nodes do not set it."""
        for candidate in candidates:
            for figures in self._figures.get(candidate, {}).values():
                for name in _OF_NODES:
                    figures.pop(name, None)

    def choose_references(self, prices: Prices) -> None:
        """Decide for each candidate whether the bill overrules its control."""
        for name in filter(self.sets_cost, self._figures):
            restarts = restarts_between(self._plan.first, self._plan.loaded[name])
            # New Jobs are part of the bill, but run only once.
            if restarts is not None and not restarts.jobs:
                self._against[name] = choose_reference(self._costs(name), prices.added_requests(name))

    def sets_cost(self, candidate: str) -> bool:
        """Return whether a candidate's control has a say in its cost."""
        return any("nodeHours" in figures for figures in self._figures.get(candidate, {}).values())

    def reference(self, candidate: str, baseline: Measures, only: Collection[str] = ()) -> Measures:
        """Return a run of the baseline with the figures of a candidate's control: all of them, or `only` some."""
        figures = self._stand_ins(candidate, baseline.seed)
        chosen = {name: value for name, value in figures.items() if not only or name in only}
        return replace(baseline, values=baseline.values | chosen) if chosen else baseline

    def without_restarts(self, found: Mapping[Cell, Measures]) -> dict[Cell, Measures]:
        """Return the runs less the effect of their restarts, so that candidates with other controls can be compared."""
        runs = dict(found)
        for cell, run in found.items():
            if figures := self._stand_ins(cell.candidate, cell.seed):
                untouched = self._untouched[cell.seed].values
                names = (name for name in figures if name in run.values)
                own = {name: rounded(run.values[name] - figures[name] + untouched[name]) for name in names}
                runs[cell] = replace(run, values=run.values | own)
        return runs

    def report_of(self, candidate: str) -> Control | None:
        """Return the record of a candidate's control, or None if it has none."""
        if candidate not in self._figures:
            return None
        seeds = [self._figures[candidate].get(seed, {}) for seed in self._plan.seeds]
        bands = {name: band([figures.get(name) for figures in seeds]) for name in sorted(seeds[0])}
        restarts = restarts_between(self._plan.first, self._plan.loaded[candidate])
        assert restarts is not None
        restarted = RunState(findings_of(self._runs[candidate]))
        return Control(
            workloads=tuple(sorted(restarts.workloads)),
            nodes=len(restarts.nodes),
            jobs=tuple(sorted(restarts.jobs)),
            metrics={name: values for name, values in bands.items() if values is not None},
            moves_cost=self.sets_cost(candidate) and self._costs(candidate).restarts_matter,
            cost_against=self._against.get(candidate, "control"),
            ended_findings=tuple(found for found in findings_of(self._untouched) if not is_in(found, restarted)),
            unused_commitment=quantile([run.unused_commitment for run in self._runs[candidate].values()], 0.5),
        )

    def _stand_ins(self, candidate: str, seed: int) -> dict[str, float]:
        """Return the figures that replace the baseline's in a candidate's differences."""
        figures, against = self._figures.get(candidate, {}).get(seed, {}), self._against.get(candidate, "control")
        if against == "control":
            return figures
        stand_ins = {name: value for name, value in figures.items() if name not in _OF_NODES}
        if against == "neither":
            stand_ins |= {name: self._changed[candidate, seed].values[name] for name in COSTS if name in figures}
        return stand_ins

    def _costs(self, candidate: str) -> RestartCosts:
        """Return the costs of a candidate's three sides. Without prices, node-hours stand for them."""
        seeds = self._figures[candidate]
        metric = "costPerMonth" if all("costPerMonth" in figures for figures in seeds.values()) else "nodeHours"
        return RestartCosts(
            untouched=[self._untouched[seed].values[metric] for seed in seeds],
            restarted=[figures[metric] for figures in seeds.values()],
            changed=[self._changed[candidate, seed].values[metric] for seed in seeds],
        )
