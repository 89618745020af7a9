"""The one judge: it classes each difference as harm, a price, noise or undecided. docs/judge.md states the rules."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, field, replace
from statistics import fmean
from typing import TYPE_CHECKING, Final, NamedTuple, get_args

from msgspec import structs

from stowplan_autoscaling.base.text.amounts import amount, money
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.cosim.results.outages import RESTART
from stowplan_autoscaling.cosim.results.review import REBUILT
from stowplan_autoscaling.inputs.spec.measures import LOSS_RISKS, MESSAGE_WAIT, family_of, split_metric
from stowplan_autoscaling.questions.runs.storage.comparison import Difference, MetricReport, Ruling, RulingKind

from .outcomes import BILLS, COSTS, FOOTPRINT, HARMS, NOT_RUNNING, RULES, Accepted, is_repair
from .redundancy import loss_clause, loss_prediction, weigh_risks
from .statistics import Sample, Weight, is_likely, weigh, with_outcome

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.review import StaticFinding

    from .case import Case

_GRAVITY: Final[tuple[RulingKind, ...]] = get_args(RulingKind)
_COUNTS: Final = (Weight.REAL, Weight.UNDECIDED)
_ROUNDING: Final = 1e-4
_WHY: Final = {Accepted.RESTARTS: " in brief restarts", Accepted.WORK_OF_RESTARTS: " in brief restarts"}


@dataclass(slots=True)
class Decision:
    """The judge's decision about one candidate. All sets hold metrics.

    `differences` have their outcomes without noise. `harms` are worse, and no price. `repairs` remove most of a harm.
    `suspected` are undecided losses that a gate counts. `unsettled` are undecided either way, and bear on the verdict.
    `unresolved` are savings that no further seed could prove. If the user has goals, these three hold only goals.
    """

    rulings: list[Ruling] = field(default_factory=list)
    differences: dict[str, Difference] = field(default_factory=dict)
    harms: set[str] = field(default_factory=set)
    repairs: set[str] = field(default_factory=set)
    suspected: set[str] = field(default_factory=set)
    unsettled: set[str] = field(default_factory=set)
    unresolved: set[str] = field(default_factory=set)
    needs_more_seeds: bool = False

    @property
    def failed_checks(self) -> list[Ruling]:
        """Return the harm that static checks, drills or the usual peak found."""
        elsewhere = (ruling for ruling in self.rulings if not ruling.metric or ruling.check == "peak")
        return [ruling for ruling in elsewhere if ruling.kind != "price"]

    @property
    def later_cost(self) -> Ruling | None:
        """Return the rise in cost that only the rebuilt cluster shows."""
        return next((ruling for ruling in self.rulings if ruling.check == REBUILT and ruling.kind == "price"), None)


class _Weighed(NamedTuple):
    """A metric with its weight. If it is undecided, `matters` asks for more seeds, and a gate counts `is_suspect`."""

    metric: str
    sample: Sample
    weight: Weight
    is_price: bool = False
    matters: bool = False
    is_suspect: bool = False
    is_unresolved: bool = False


def judge(
    case: Case,
    differences: Iterable[Difference],
    metrics: Mapping[str, MetricReport],
    checked: Iterable[Ruling] = (),
    goals: Collection[str] = (),
) -> Decision:
    """Return the decision about a candidate's `differences` in outcomes, and in the metrics of the user's `goals`.

    `checked` is harm found elsewhere.
    """
    given = {each.metric: each for each in differences}
    samples = {
        name: _sample(case, metrics[name], _tolerance(case, difference, goals)) for name, difference in given.items()
    }
    found = [_as_goal(weighed) if weighed.metric in goals else weighed for weighed in _weighed(case, samples, goals)]
    decision = Decision(repairs={each.metric for each in found if _repairs(case, each)})
    # Requests that used to be dropped take time to answer.
    rescued = [demand for family, demand in map(split_metric, decision.repairs) if family == "unserved"]
    slower = {f"latency.{demand}" for demand in rescued if case.is_usually_as_fast(demand)}
    bill = "costPerMonth" if "costPerMonth" in given else "nodeHours"
    rulings = [each for each in checked if each.candidate == case.candidate]
    for weighed in found:
        name = weighed.metric
        judged = with_outcome(given[name], weighed.sample, weighed.weight)
        decision.differences[name] = structs.replace(judged, workload=case.workload_of(name))
        is_repeated = name in COSTS and name != bill
        decides = name in goals if goals else not is_repeated
        if decides and weighed.weight is Weight.UNDECIDED and weighed.matters:
            decision.unsettled.add(name)
        if decides and weighed.is_unresolved:
            decision.unresolved.add(name)
        if weighed.weight is Weight.NONE or weighed.sample.rise <= weighed.sample.tolerance:
            continue
        ruling = _ruling(case, weighed, metrics[name], is_price=weighed.is_price or name in slower)
        if ruling.kind == "harm":
            decision.harms.add(name)
        elif decides and ruling.kind == "undecided" and weighed.is_suspect:
            decision.suspected.add(name)
        if not is_repeated:
            rulings.append(ruling)
    decision.rulings = sorted(_without_totals(rulings), key=_gravity)
    if not goals and any(weighed.metric == bill and weighed.weight is Weight.REAL for weighed in found):
        # Replica-hours decide only where the cost does not.
        decision.unsettled.discard(FOOTPRINT)
    is_open = bool(decision.unsettled - decision.unresolved)
    if any(ruling.kind == "harm" for ruling in rulings):
        # Harm ends the question, unless the user's goals decide it.
        decision.needs_more_seeds = is_open and bool(goals) and not decision.failed_checks
    else:
        decision.needs_more_seeds = is_open or any(ruling.blocks and ruling.check != "peak" for ruling in rulings)
    return decision


def static_rulings(findings: Iterable[StaticFinding]) -> list[Ruling]:
    """Return the rulings on what static checks found. Each is harm, and needs no run."""
    return [
        Ruling(
            candidate=each.candidate,
            kind="harm",
            text=f"fails a check: {each.message}",
            workload=each.workload,
            blocks=True,
            check=each.check,
        )
        for each in findings
    ]


def is_longer_down(before: float, after: float) -> bool:
    """Return whether a fault causes a new outage, or one that has grown by more seconds than one restart takes."""
    return after > before + RESTART if before else after > 0


# ---- weighing --------------------------------------------------------------------------------------------------------


def _tolerance(case: Case, difference: Difference, goals: Collection[str]) -> float:
    """Return which difference is none. However many pods a workload lacks today, it may not lose one more."""
    if family_of(difference.metric) != NOT_RUNNING or difference.metric in {NOT_RUNNING, *goals}:
        return difference.tolerance
    half_a_pod = case.seconds / 3600 / 2
    return min(difference.tolerance, half_a_pod)


def _sample(case: Case, metric: MetricReport, tolerance: float) -> Sample:
    name = metric.name
    seeds = [pair for pair in zip(case.before, case.after, strict=True) if all(name in run.values for run in pair)]
    return Sample.of([(new.values[name], old.values[name]) for old, new in seeds], metric.better, tolerance)


def _weighed(case: Case, samples: Mapping[str, Sample], goals: Collection[str]) -> Iterator[_Weighed]:
    families: dict[str, dict[str, Sample]] = defaultdict(dict)
    for name, sample in samples.items():
        if name in BILLS and case.is_priced:
            yield _Weighed(name, sample, _priced(sample, is_goal=name in goals), is_price=True)
        elif name in COSTS:
            yield _cost(case, name, sample)
        elif name == FOOTPRINT:
            yield _footprint(case, sample)
        elif family_of(name) in {*HARMS, *LOSS_RISKS}:
            families[family_of(name)][name] = sample
        else:
            yield _Weighed(name, sample, weigh(sample), is_price=True)
    for family, members in families.items():
        if family in HARMS:
            yield from _harms(case, family, members)
            continue
        for name, weight in weigh_risks(case, family, members).items():
            yield _Weighed(name, members[name], weight, is_price=True, matters=members[name].rise > 0)


def _as_goal(weighed: _Weighed) -> _Weighed:
    """Make an undecided goal ask for seeds, and count against the candidate if it may be a loss."""
    if weighed.metric in COSTS:
        return weighed
    return weighed._replace(matters=True, is_suspect=True)


def _cost(case: Case, metric: str, sample: Sample) -> _Weighed:
    before, weight = fmean(sample.before), weigh(sample)
    saves = weight in _COUNTS and sample.rise < 0 and (weight is Weight.REAL or max(sample.steps) <= sample.tolerance)
    if sample.rise and before and not case.has_control and case.is_repacking(sample.rise / before):
        weight = Weight.NOISE
    elif saves and case.is_unresolved(sample.rise / before):
        return _Weighed(metric, sample, Weight.NOISE, is_price=True, is_unresolved=True)
    elif saves and weight is Weight.UNDECIDED and -min(sample.steps) < case.cost_error * before:
        # If more seeds proved it, it would still be within the backtest error.
        return _Weighed(metric, sample, weight, is_price=True, matters=True, is_unresolved=True)
    elif weight is Weight.NONE and weigh(replace(sample, tolerance=0.0)) is Weight.NOISE:
        # A gate's threshold for cost may be below the tolerance.
        weight = Weight.NOISE
    is_suspect = is_likely(sample) or (sample.is_unanimous and sample.rise > sample.noise)
    return _Weighed(metric, sample, weight, is_price=True, matters=True, is_suspect=is_suspect)


def _priced(sample: Sample, *, is_goal: bool) -> Weight:
    """Weigh a cost that follows from requests. Unless a goal sets the tolerance, it applies only to a rise."""
    if not replace(sample, tolerance=0.0).is_unanimous:
        return Weight.NOISE if any(sample.steps) else Weight.NONE
    is_slight = abs(sample.rise) <= sample.tolerance
    return Weight.NONE if is_slight and (is_goal or sample.rise > 0) else Weight.REAL


def _footprint(case: Case, sample: Sample) -> _Weighed:
    """Weigh the replica-hours. A change of some workloads answers only for theirs."""
    if not case.changes.is_cluster_wide:
        own = [name for member in case.members if case.is_changed(name := f"{FOOTPRINT}.{member}")]
        before = [sum(run.values.get(name, 0.0) for name in own) for run in case.before]
        after = [sum(run.values.get(name, 0.0) for name in own) for run in case.after]
        # The other workloads count with their mean, or their noise would hide the difference.
        others = fmean(sample.before) - fmean(before)
        sample = Sample([others + hours for hours in before], [others + hours for hours in after], sample.tolerance)
    return _Weighed(FOOTPRINT, sample, weigh(sample), is_price=True, matters=sample.rise < 0 and is_likely(sample))


def _harms(case: Case, family: str, samples: Mapping[str, Sample]) -> Iterator[_Weighed]:
    """Weigh each metric of a family: first the part that its workload does not accept, then the whole as a price."""
    harmful = {name: _unaccepted(case, name, sample) for name, sample in samples.items()}
    members = [name for name in samples if name != family]
    changed = [name for name in members if case.is_changed(name)]
    total_rises = _total_rises([harmful[name] for name in members], len(case.before))
    for name, whole in samples.items():
        own, is_changed = harmful[name], case.is_changed(name)
        if abs(own.rise) <= own.tolerance and abs(whole.rise) <= whole.tolerance:
            yield _Weighed(name, whole, Weight.NONE)
            continue
        peers = changed if is_changed else members
        if name == family:
            peers = []
        others = [harmful[peer] for peer in peers]
        weight = weigh(own, others)
        if weight in _COUNTS or own is whole:
            is_suspect = is_changed or name == family or (own.rise > 0 and (total_rises or is_likely(own, others)))
            matters = is_suspect or (own.is_unanimous and (own.rise > 0 or len(members) == 1))
            yield _Weighed(name, own, weight, matters=matters, is_suspect=is_suspect)
        elif family == "capacityWait" and case.pinned and case.workload_of(name) in {"", *case.pinned}:
            # Nothing waits where the size is chosen by hand, so there is no price either.
            yield _Weighed(name, own, Weight.NONE)
        else:
            weight = weigh(whole, [samples[each] for each in peers])
            is_own = (
                case.workload_of(name) in case.changes.exposed
                or bool(case.rescheduled)
                or (is_changed and whole.rise > 0)
            )
            if weight in _COUNTS and case.only_repacks and not is_own:
                weight = Weight.NOISE
            elif weight is Weight.UNDECIDED and not is_own and not case.changes.is_cluster_wide:
                # It would be no harm if it were real, and the change does not touch this workload.
                weight = Weight.NOISE
            yield _Weighed(name, whole, weight, is_price=True)


def _unaccepted(case: Case, metric: str, sample: Sample) -> Sample:
    """Return a sample without the part that the workload's own settings accept."""
    if RULES[family_of(metric)].accepted is Accepted.QUEUE_WAIT:
        usual, proposed = fmean(sample.before), fmean(sample.after)
        if proposed > case.longest_wait(metric, usual):
            return replace(sample, tolerance=_ROUNDING)
        return sample if proposed < usual else replace(sample, after=sample.before)
    seeds = [pair for pair in zip(case.before, case.after, strict=True) if all(metric in run.values for run in pair)]
    parts = [(case.accepted(metric, old), case.accepted(metric, new)) for old, new in seeds]
    if not any(map(any, parts)):
        return sample
    before, after = [], []
    for old, new, (old_part, new_part) in zip(sample.before, sample.after, parts, strict=True):
        if RULES[family_of(metric)].accepted is Accepted.RESTARTS:
            before.append(max(old - old_part, 0.0))
            after.append(max(new - new_part, 0.0))
        else:
            # Only a bound of the accepted part is known, so a difference within it is none.
            before.append(old)
            after.append(old if -old_part <= new - old <= new_part else new)
    return Sample(before, after, max(sample.tolerance, _ROUNDING))


def _total_rises(samples: Sequence[Sample], seeds: int) -> bool:
    """Return whether the sum over the workloads is worse, or may be."""
    whole = [each for each in samples if len(each.steps) == seeds]
    if not whole:
        return False
    total = Sample(
        [sum(each.before[seed] for each in whole) for seed in range(seeds)],
        [sum(each.after[seed] for each in whole) for seed in range(seeds)],
        sum(each.tolerance for each in whole),
    )
    return total.rise > 0 and weigh(total) in _COUNTS


def _repairs(case: Case, found: _Weighed) -> bool:
    """Return whether a gain removes most of a harm. Fewer restarts do only if the change protects that workload."""
    if found.weight is not Weight.REAL or found.sample.rise >= 0:
        return False
    if found.is_price and case.workload_of(found.metric) not in case.changes.exposed:
        return False
    if family_of(found.metric) == MESSAGE_WAIT and (limit := case.max_waits.get(case.workload_of(found.metric))):
        return fmean(found.sample.after) <= limit < fmean(found.sample.before)
    return is_repair(found.metric, abs(fmean(found.sample.before)), abs(fmean(found.sample.after)))


# ---- rulings ---------------------------------------------------------------------------------------------------------


def _shortage(metric: MetricReport, workload: str, before: float, after: float) -> str:
    """Return what a workload lacks and for how long, or "" for a metric that is not about missing pods."""
    family = family_of(metric.name)
    if not workload or family not in {"capacityWait", "notRunning"}:
        return ""
    time = amount(after, metric.unit)
    if family == "notRunning":
        time += " summed over the missing pods"
    today = f" ({amount(before, metric.unit)} without the change)" if before else ""
    return f"{workload} with fewer ready pods than it needs, for {time}{today}"


def _ruling(case: Case, found: _Weighed, metric: MetricReport, *, is_price: bool) -> Ruling:
    kind: RulingKind = "price" if is_price else "harm"
    if found.weight is not Weight.REAL:
        kind = "noise" if found.weight is Weight.NOISE else "undecided"
    before, after = abs(fmean(found.sample.before)), abs(fmean(found.sample.after))
    shown = money if metric.name == "costPerMonth" else amount
    verb = "raise" if after > before else "cut"
    verb = f"may {verb}" if kind == "undecided" else f"{verb}s"
    rule = RULES.get(family_of(metric.name))
    why = _WHY.get(rule.accepted, "") if rule and is_price else ""
    text = f"{verb} {metric.title} from {shown(before, metric.unit)} to {shown(after, metric.unit)}{why}"
    title = ""
    if family_of(metric.name) in LOSS_RISKS and metric.name not in LOSS_RISKS:
        text = loss_clause(metric.name, before, after, is_undecided=kind == "undecided")
        title = loss_prediction(case, metric.name, after)
    elif (
        family_of(metric.name) == "capacityWait"
        and is_price
        and (name := case.workload_of(metric.name)) in case.no_smaller
    ):
        text = f"leaves the autoscaler of {name} wanting more replicas than it may add, for {shown(after, metric.unit)}"
        title = f"the autoscaler of {name} would want more replicas than it may add, for {shown(after, metric.unit)}"
    elif after > before and (shortage := _shortage(metric, case.workload_of(metric.name), before, after)):
        text = f"{'may leave' if kind == 'undecided' else 'leaves'} {shortage}{why}"
    return Ruling(
        candidate=case.candidate,
        kind=kind,
        text=text,
        title=title if kind != "undecided" else "",
        metric=metric.name,
        workload=case.workload_of(metric.name),
        before=rounded(before),
        after=rounded(after),
        blocks=kind == "harm" or (kind == "undecided" and found.is_suspect and not is_price),
    )


def _without_totals(rulings: Sequence[Ruling]) -> list[Ruling]:
    """Return the rulings without the totals that only repeat what their members say."""
    told = {
        (family_of(each.metric), each.kind, each.blocks) for each in rulings if family_of(each.metric) != each.metric
    }
    return [each for each in rulings if (each.metric, each.kind, each.blocks) not in told]


def _gravity(ruling: Ruling) -> tuple[int, bool, int, float]:
    row = list(RULES).index(family_of(ruling.metric)) if family_of(ruling.metric) in RULES else -1
    return _GRAVITY.index(ruling.kind), not ruling.blocks, row, -abs((ruling.after or 0.0) - (ruling.before or 0.0))
