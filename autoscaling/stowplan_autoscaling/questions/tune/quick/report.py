"""Turn the effects of a quick search into the report of `stowplan tune`."""

from __future__ import annotations

from collections.abc import Iterator, Mapping, Sequence
from typing import Final

import numpy as np
from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.edits.origins import rollouts_of
from stowplan_autoscaling.cosim.loading.queries.amounts import CPU, MEMORY
from stowplan_autoscaling.cosim.results.review import Review
from stowplan_autoscaling.inputs.formats.amounts import HOURS_PER_MONTH
from stowplan_autoscaling.inputs.keys import REPLICATED, Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.option_terms import terms_of
from stowplan_autoscaling.questions.judge.aggregation.reviewing import without_runs
from stowplan_autoscaling.questions.judge.confidence.coverage import coverage_of
from stowplan_autoscaling.questions.judge.pricing.holds import pool_holds
from stowplan_autoscaling.questions.judge.pricing.recorded import RecordedCluster
from stowplan_autoscaling.questions.judge.today.spare_replicas import without_spare_replica
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, Rank, Scope
from stowplan_autoscaling.questions.tune import sentences
from stowplan_autoscaling.questions.tune.changes import CURRENT, TUNED, batches_of
from stowplan_autoscaling.questions.tune.cluster import has_autoscaler
from stowplan_autoscaling.questions.tune.containers import containers_of
from stowplan_autoscaling.questions.tune.figures import Demanded, Use, total, use_between
from stowplan_autoscaling.questions.tune.job_groups import JobGroups
from stowplan_autoscaling.questions.tune.result import ChangeReport, ContainerAdvice, Point, TuningReport
from stowplan_autoscaling.questions.tune.sentences import Cost, notes_of

from .drains import evicted_workloads
from .effects import Effect, changes_in, cluster_with
from .search import QuickSearch

_UNCHECKED: Final = ("node pools", "scheduler profiles", "drills")
_HOUR: Final = 3600


def quick_report(search: QuickSearch, effects: Mapping[str, Effect]) -> TuningReport:
    """Return the report of a search's provisional or final effects."""
    return _Reporter(search, effects).report()


def quick_comparison(search: QuickSearch, report: TuningReport) -> ComparisonReport:
    """Return the comparison that goes with a report. It has no metrics, since the cluster did not run."""
    review = Review(stage="static", slowed=tuple(search.slowed))
    empty = without_runs(review, (), search.trials.today.warnings, name=report.name, baseline=CURRENT, candidate=TUNED)
    ranking = Rank(candidate=CURRENT, status="baseline"), Rank(candidate=TUNED, status="no results")
    return replace(
        empty,
        verdict=replace(empty.verdict, summary=report.summary, ranking=ranking),
        currency=report.currency,
        backtest=report.backtest,
        coverage=report.coverage,
        rollouts=report.rollouts,
        scope=Scope(is_whole_cluster=False, workloads=tuple(sorted(search.reach))),
    )


class _Reporter:
    def __init__(self, search: QuickSearch, effects: Mapping[str, Effect]) -> None:
        self._search, self._effects, self._loaded = search, effects, search.trials.today
        self._subjects = {name: effect.subject for name, effect in effects.items()}
        self._todays = {name: effect.undone() for name, effect in effects.items()}
        self._changed = {name: effects[name] for name in sorted(effects) if effects[name].is_change}
        self._changes = changes_in(effects)
        self._demanded = Demanded(self._loaded)
        self._length = self._loaded.spec.duration / 1e9
        self._old_use, self._new_use = self._uses(self._todays), self._uses(effects)
        self._before = cluster_with(search.cluster, self._todays.values())
        self._after = cluster_with(self._before, self._changed.values())
        self._saving = (search.saving.hourly or 0.0) if search.saving else 0.0

    def report(self) -> TuningReport:
        search, loaded, small = self._search, self._loaded, self._search.small
        jobs = JobGroups(loaded, search.rules, search.lookback)
        by_hand = sentences.by_hand(search, self._subjects, self._changes, jobs.changes)
        with terms_of(loaded.simulation):
            coverage = coverage_of(search.plan, {}, None)
        report = replace(
            sentences.new_report(search, self._subjects),
            status="unconfirmed" if small and small.confirmed is None else "nothing to change",
            currency=loaded.prices.currency if loaded.has_prices else "",
            seeds=len(small.confirmed.todays) if small and small.confirmed else 0,
            screened=len(self._effects.keys() - search.reach) + (small.screened if small else 0),
            trials=small.tried if small else 0,
            totals=self._points(0.0, self._old_use, self._new_use),
            left_alone=notes_of(search.left_alone | jobs.left_alone),
            job_requests=tuple(jobs.requests),
            left_out=sentences.given_up(search, search.left_out, self._subjects),
            unfinished=tuple(small.unfinished) if small else (),
            caveats=tuple(self._caveats()),
            backtest=search.backtest,
            by_hand=(*notes_of(jobs.shortages), *by_hand),
            opportunities=notes_of({name: own.choice for name, own in self._subjects.items() if own.choice}),
            coverage=coverage,
            unchecked=_UNCHECKED,
            rollouts=rollouts_of([loaded]),
            is_quick=True,
            doubt=sentences.only_repairs(search.saving.doubt) if search.saving and search.saving.harms else "",
        )
        if not self._changed:
            return sentences.with_headline(report, sentences.nothing_to_change(report, self._subjects))
        shares, split = self._shares(), search.trials.split
        report = replace(
            report,
            status="tuned",
            changes=tuple(sorted(self._change_reports(shares), key=lambda row: (not row.is_repair, -row.share))),
            containers=tuple(sorted(self._containers(shares), key=lambda row: -row.share)),
            validation=self._points(split, self._uses(self._todays, split), self._uses(self._effects, split)),
            batches=batches_of(self._changes),
            saving=round(self._saving * HOURS_PER_MONTH, 2) if self._saving > 0 else None,
        )
        return sentences.with_advice(report, self._subjects, self._cost(), list(self._side_effects(report)))

    def _uses(self, effects: Mapping[str, Effect], begin: float = 0.0) -> dict[str, Use]:
        uses = {}
        for name, effect in effects.items():
            pod, setting = self._demanded.pods[name], effect.setting
            cover = min(setting.cpu / pod.main_share / (setting.pod_cpu or 1), 1.0) if pod.shares else 1.0
            uses[name] = use_between(begin, self._length, name, effect.samples, self._demanded, cover)
        return uses

    def _points(self, begin: float, old: Mapping[str, Use], new: Mapping[str, Use]) -> tuple[Point, ...]:
        """Return the whole cluster's figures from `begin` on. The risk is that of the sized services."""
        hours = (self._length - begin) / _HOUR

        def point(name: str, cluster: RecordedCluster, uses: Mapping[str, Use], saving: float) -> Point:
            pods = {workload: own.pods.mean(begin, self._length) for workload, own in cluster.requested.items()}
            requests = sum((count * cluster.requested[workload].pod for workload, count in pods.items()), np.zeros(4))
            replicas = sum(count for workload, count in pods.items() if Key.parse(workload).kind in REPLICATED)
            services = (use for workload, use in uses.items() if not self._subjects[workload].workload.is_batch)
            return Point(
                name=name,
                cost=round((cluster.hourly - saving) * hours, 6),
                replica_hours=round(replicas * hours, 6),
                cpu=round(float(requests[CPU]), 6),
                memory=round(float(requests[MEMORY])),
                risk=round(total(services).risk, 6),
            )

        today = point(CURRENT, self._before, old, 0.0)
        return (today, point(TUNED, self._after, new, self._saving)) if self._changed else (today,)

    def _shares(self) -> dict[str, float]:
        """Return each workload's share of the freed requests."""
        freed = {
            name: effect.subject.freed(self._old_use[name], self._new_use[name]) if effect.is_saving else 0.0
            for name, effect in self._changed.items()
        }
        whole = sum(freed.values()) or 1.0
        return {name: round(amount / whole, 4) for name, amount in freed.items()}

    def _change_reports(self, shares: Mapping[str, float]) -> Iterator[ChangeReport]:
        for change in self._changes:
            name, reason = change.subject, change.reason
            subject, setting, _, on_queue = self._changed[name]
            if not change.is_repair:
                reason = sentences.saving_reason(subject, setting, self._old_use[name], self._new_use[name], on_queue)
                if subject.is_searched(setting):
                    reason += " It is not tested for the loss of a node or a zone."
            share = 0.0 if change.is_repair else shares[name]
            yield ChangeReport(subject=name, edits=change.edits, reason=reason, share=share, is_repair=change.is_repair)

    def _replica_ratio(self, name: str) -> float:
        before = self._old_use[name].replica_hours
        return self._new_use[name].replica_hours / before if before else 1.0

    def _containers(self, shares: Mapping[str, float]) -> Iterator[ContainerAdvice]:
        for name, effect in self._changed.items():
            yield from containers_of(effect.subject, effect.setting, self._replica_ratio(name), shares[name])

    def _caveats(self) -> Iterator[str]:
        search = self._search
        replica_ratios = {name: self._replica_ratio(name) for name in self._changed}
        yield from sentences.usage_caveats(self._loaded, self._subjects, replica_ratios, search.lookback, search.rules)
        if self._saving and self._loaded.estimated_prices:
            yield sentences.estimated_prices(self._loaded, search.lookback)

    def _side_effects(self, report: TuningReport) -> Iterator[str]:
        if self._may_remove_nodes and (single := self._moved_without_spare()):
            yield (
                f"Removing nodes briefly stops {counted(len(single), 'workload')} without a spare "
                f"replica ({some_of(single, 2)})."
            )
        yield from sentences.slower_rollouts(self._search.slowed)
        yield from sentences.in_batches(report)

    def _cost(self) -> Cost | None:
        saving = self._search.saving
        if saving is None:
            return None
        if saving.harms:
            return Cost(doubt="no run has tried the repairs alone")
        if saving.doubt or not has_autoscaler(self._loaded):
            return Cost(doubt=saving.doubt, has_autoscaler=False)
        if saving.hourly is None:
            return Cost(doubt="only a replay can price it. Give the patches to `stowplan plan --patch`")
        source = f"one run of {seconds(saving.run_seconds)}" if saving.run_seconds else "the requests"
        return Cost(saving.hourly * HOURS_PER_MONTH, saving.share, is_estimate=True, source=source)

    @property
    def _may_remove_nodes(self) -> bool:
        saving = self._search.saving
        if saving is None or not has_autoscaler(self._loaded):
            return False
        is_cut = any(effect.is_saving for effect in self._changed.values())
        return is_cut if saving.hourly is None else saving.hourly > 0

    def _moved_without_spare(self) -> Sequence[str]:
        placement = self._after.placement
        evicted = {name for hold in pool_holds(self._after) for name in evicted_workloads(placement, hold)}
        return [Key.parse(name).path for name in without_spare_replica(self._loaded) if name in evicted]
