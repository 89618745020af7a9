"""This module holds advice, judges its runs over the whole history, and takes back the part that failed."""

from __future__ import annotations

from collections.abc import Callable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from statistics import fmean
from typing import Final, NamedTuple

from stowplan_autoscaling.questions.judge.plan import Plan
from stowplan_autoscaling.questions.judge.verdicts.outcomes import NOT_RUNNING

from .changes import Change, change_of
from .checks import Compared, Harm, risks
from .figures import Figures
from .finalists import WORTHWHILE, Subject
from .holds import joined
from .result import Edit
from .rules import Rules
from .settings import Setting
from .trials import Run

SAME_COST: Final = 0.01
"""Costs closer than this share are equal, as in `compare`."""
CLUSTER_GAIN: Final = 0.02
"""A cluster setting must save this share, and all advice together must free it if the cost stays."""
SCALING: Final = "CPU and replica settings of {}"
SMALLER: Final = "smaller requests of {}"
REPAIR: Final = "repair of {}"
FEWER: Final = "fewer replicas of {}"
PARTS: Final = (SCALING, SMALLER, REPAIR, FEWER)
"""These are the subjects under which a part of a workload's advice is given up."""
NO_SAVING: Final = "a riskier HPA would save no node"

_MEMORY_MARGIN: Final = 0.1
_SLIGHT_GROWTH: Final = 0.01


@dataclass(frozen=True, slots=True)
class Advice:
    """Settings by workload, and changes of the cluster, each with the cost that it saved in the search."""

    settings: Mapping[str, Setting] = field(default_factory=dict)
    cluster: tuple[tuple[Change, float], ...] = ()

    def plus(self, change: Change, saving: float = 0.0) -> Advice:
        """Return the advice with one more change of the cluster."""
        return replace(self, cluster=(*self.cluster, (change, saving)))


class Confirmed(NamedTuple):
    """Advice with its runs over the whole history and today's, by seed. `peak` has both on the most demanding day."""

    advice: Advice
    todays: Sequence[Run]
    runs: Sequence[Run]
    peak: Sequence[Run] = ()


class Judge:
    """The Judge finds what speaks against advice. `dropped` collects why advice was given up, by subject."""

    def __init__(self, plan: Plan, peak: Plan | None, subjects: Mapping[str, Subject], rules: Rules) -> None:
        self._plan, self._peak, self._subjects, self._rules = plan, peak, subjects, rules
        self.dropped: dict[str, str] = {}
        self.withheld: dict[str, tuple[Edit, ...]] = {}
        """The values of the dropped advice that harmed another workload, by subject."""
        self._selected: dict[str, Setting] = {}

    def advice(self, settings: Mapping[str, Setting]) -> Advice:
        """Return the advice with those of the settings that differ from today's."""
        return Advice({name: each for name, each in settings.items() if each != self._subjects[name].workload.today})

    def repairs(self, advice: Advice) -> Advice:
        """Return the repairs of the advice, without its savings."""
        return self.advice({name: self._subjects[name].sizing.repaired for name in advice.settings})

    def worse(self, before: Run, run: Run) -> list[Harm]:
        """Return the outcomes that are worse in one run than in another."""
        return Compared(self._plan, [before], [run], self._rules).harms() if run is not before else []

    def accepted_downtime(self, advice: Advice, todays: Sequence[Run], runs: Sequence[Run]) -> dict[str, float]:
        """Return the added seconds of brief restarts, by workload."""
        return Compared(self._plan, todays, runs, self._rules).prices("downtime")

    def accepted_waits(self, todays: Sequence[Run], runs: Sequence[Run]) -> dict[str, float]:
        """Return the added seconds that Jobs wait for a node, by workload."""
        return Compared(self._plan, todays, runs, self._rules).prices("capacityWait")

    def objection(self, name: str, setting: Setting, today: Run, run: Run) -> str:
        """Return what the searched part of the history says against a setting that the screen proposed."""
        subject, before, after = self._subjects[name], today.searched.of(name), run.searched.of(name)
        if not subject.is_searched(setting):
            return ""
        if after.risk > max(before.risk, self._rules.search_risk):
            return "too much of its CPU would be above its requests"
        repaired = before.price * subject.sizing.repaired.pod_price / subject.workload.today.pod_price
        is_slight = after.price >= (1 - WORTHWHILE) * repaired
        return self._lacks_memory(name, setting, today, run) or "it would free too little" * is_slight

    def harms(self, found: Confirmed, without_cluster: Confirmed | None) -> list[Harm]:
        """Return all that speaks against the advice. `without_cluster` is what was confirmed before its last step."""
        advice, todays, runs, peak = found
        searched = [name for name, each in advice.settings.items() if self._subjects[name].is_searched(each)]
        days = [(self._plan, todays, runs, "")]
        if peak and self._peak is not None:
            days.append((self._peak, peak[:1], peak[1:], "the most demanding day"))
        objections = list(self._refused(advice, todays[0], runs[0]))
        if not advice.cluster:
            objections += self._first_objections(advice, todays[0], runs[0])
        harms: list[Harm] = []
        for plan, before, after, day in days:
            # Advice that already fails will be cut back and judged again, so its rollouts can wait until then.
            fails = bool(objections) or any(risks(before[0], after[0], advice.settings, self._rules))
            compared = Compared(replace(plan, rehearses=plan.rehearses and not fails), before, after, self._rules)
            where = f" on {day}" if day else ""
            harms += [each._replace(text=each.text + where) for each in compared.harms()]
            where = where or " in the held-out history"
            harms += [each._replace(text=each.text + where) for each in compared.held_out_harms()]
            for today, run in zip(before, after, strict=True):
                harms += risks(today, run, advice.settings, self._rules, day)
                lacks = ((name, self._lacks_memory(name, advice.settings[name], today, run)) for name in searched)
                harms += [Harm(name, text) for name, text in lacks if text]
        harms += objections
        if harms:
            return harms
        if without_cluster is not None:
            alone = (without_cluster.runs or without_cluster.todays)[0]
            if not saves(alone.held_out, runs[0].held_out, SAME_COST):
                return [Harm("", "it saved nothing in the held-out history")]
        # Repairs may cost more than the savings bring.
        return [] if self.repairs(advice).settings else _without_gain(advice, todays, runs)

    def _first_objections(self, advice: Advice, today: Run, run: Run) -> Iterator[Harm]:
        """Yield the objections to settings that are new.

        They select a setting, by stricter bounds than harm has. Among hundreds, some would cross these in every run.
        """
        for name, setting in advice.settings.items():
            if self._selected.get(name) == setting:
                continue
            if text := self.objection(name, setting, today, run):
                yield Harm(name, text)
            else:
                self._selected[name] = setting

    def without(self, advice: Advice, harms: Sequence[Harm]) -> Advice:
        """Take back one step. The cluster's last change goes first, as the workloads' settings passed without it."""
        if advice.cluster:
            self.dropped[described(advice.cluster[-1][0])] = harms[0].text
            return replace(advice, cluster=advice.cluster[:-1])
        settings = dict(advice.settings)
        for name, harm in self._blamed(advice, harms).items():
            subject, setting = self._subjects[name], settings[name]
            today, repaired = subject.workload.today, subject.sizing.repaired
            if subject.is_searched(setting):
                part, reason, settings[name] = SCALING.format(name), harm.text, subject.fallback
            elif setting != repaired:
                part, reason, settings[name] = SMALLER.format(name), harm.text, repaired
            else:
                faults = joined(*subject.sizing.faults)
                part, reason, settings[name] = REPAIR.format(name), f"{faults}, but with more, {harm.text}", today
            is_for_another = harm.workload not in {"", name}
            self.dropped[part] = reason
            self.withheld[part] = change_of(subject.workload, settings[name], setting).edits if is_for_another else ()
        return self.advice(settings)

    def _blamed(self, advice: Advice, harms: Sequence[Harm]) -> dict[str, Harm]:
        """Return the workloads whose advice is cut back, each with its harm.

        A workload answers for its own harm, unless it only got smaller requests and its pods found no node.
        """
        repairs = self.repairs(advice).settings
        searched = [name for name, each in advice.settings.items() if self._subjects[name].is_searched(each)]
        own = {
            each.workload: each
            for each in reversed(harms)
            if each.workload in advice.settings
            and (each.family != NOT_RUNNING or each.workload in repairs or each.workload in searched)
        }
        larger = list(repairs) if any(each.family == NOT_RUNNING for each in harms) else []
        return own or dict.fromkeys(larger or searched or advice.settings, harms[0])

    def _lacks_memory(self, name: str, setting: Setting, today: Run, run: Run) -> str:
        """Object if fewer pods each hold so much more work that the request or the limit lacks its margin."""
        subject = self._subjects[name]
        holds_work = any(
            (each.web and each.web.memory_per_request)
            or (each.worker and each.worker.memory_per_message)
            or (each.usage and each.usage.memory_per_core)
            for each in subject.workload.demand
        )
        before, after = (each.searched.pod_memory.get(name, 0.0) for each in (today, run))
        peak, memory = subject.main.memory.peak, setting.sizes[0].memory
        wanted = (peak + after - before) * (1 + (_MEMORY_MARGIN if self._rules.margin is None else self._rules.margin))
        is_short = holds_work and peak and after > (1 + _SLIGHT_GROWTH) * before and 0 < memory.request < wanted
        return "its pods would hold more work each, and need more memory than they request" * bool(is_short)

    def _refused(self, advice: Advice, today: Run, run: Run) -> Iterator[Harm]:
        """Yield the larger pods that a quota refuses. The old ones keep running, so no outcome shows it."""
        limited = {each.namespace for each in run.loaded.of("ResourceQuota")}
        for name, setting in advice.settings.items():
            own = self._subjects[name].workload
            is_larger = setting.pod_cpu > own.today.pod_cpu or setting.pod_memory > own.today.pod_memory
            if own.manifest.namespace in limited and is_larger and not own.is_batch:
                if today.searched.final.get(name) == run.searched.final.get(name):
                    yield Harm(name, "its new pods would not fit the namespace's ResourceQuota")


def saves(before: Figures, after: Figures, share: float) -> bool:
    """Return whether the cost falls by more than a share."""
    return after.cost < (1 - share) * before.cost


def is_dearer(found: Confirmed, other: Confirmed) -> bool:
    """Return whether advice costs more than other advice, or requests more at the same cost."""

    def mean(confirmed: Confirmed, of: Callable[[Figures], float]) -> float:
        return fmean(of(run.searched) + of(run.held_out) for run in confirmed.runs or confirmed.todays)

    cost, other_cost = (mean(confirmed, lambda part: part.cost) for confirmed in (found, other))
    if abs(cost - other_cost) > SAME_COST * other_cost:
        return cost > other_cost
    price, other_price = (mean(confirmed, lambda part: part.total.price) for confirmed in (found, other))
    return price > (1 + SAME_COST) * other_price


def described(change: Change) -> str:
    """Name a change of the cluster in a few words."""
    return f"{', '.join(f'{each.field} {each.after}' for each in change.edits)} of {change.subject}"


def _without_gain(advice: Advice, todays: Sequence[Run], runs: Sequence[Run]) -> list[Harm]:
    """Return a harm if the advice gains nothing. Cost decides, then replica-hours, then requests."""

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
    is_slight = change(lambda each: each.total.price) > -CLUSTER_GAIN
    return [Harm(name, "it would free too little") for name in advice.settings or [""]] * is_slight
