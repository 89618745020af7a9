"""Build and word a tuning report from the figures of a search, with or without runs of the whole cluster."""

from __future__ import annotations

from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import TYPE_CHECKING, Final, NamedTuple

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import amount, counted, money, percent, share_of
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.terms import Term, simulation_terms
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
from stowplan_autoscaling.cosim.loading.pools.estimation import estimated_from
from stowplan_autoscaling.cosim.results.review import StaticFinding
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.questions.fitting.lookback.records import WEEK, Lookback

from .changes import Change
from .containers import present_requests
from .figures import GIB, Demanded, Use
from .finalists import Subject, is_worthwhile
from .releases import release_notes
from .result import SCHEMA, Note, TuningReport
from .rules import CPU, MEMORY, Rules
from .settings import Setting
from .sizing import short_history, used
from .unpatched import operator_notes
from .validation import PARTS

if TYPE_CHECKING:
    from .quick.search import QuickSearch
    from .search import Search

_FEWER: Final = 0.95
_UNEVEN: Final = 1.5
_NOTICEABLE: Final = 0.005


class Cost(NamedTuple):
    """What advice saves in a month, which is negative for an added cost, and as a share of the cost.

    `doubt` says why there is no figure. `source` names what gave the figure, unless runs of the whole cluster did.
    """

    saving: float = 0.0
    share: float = 0.0
    is_estimate: bool = False
    doubt: str = ""
    has_autoscaler: bool = True
    source: str = ""


def new_report(search: Search | QuickSearch, subjects: Mapping[str, Subject]) -> TuningReport:
    """Return the part of a report that every search has, whatever it found."""
    loaded, lookback = search.trials.today, search.lookback
    length = loaded.spec.duration / 1e9
    history = lookback.seconds if lookback else length
    notice = short_history(history, search.rules, is_chosen=lookback is None or lookback.is_chosen)
    return TuningReport(
        schema=SCHEMA,
        name=loaded.name,
        status="unconfirmed",
        summary="",
        currency="",
        searched=search.trials.split,
        held_out=length - search.trials.split,
        seeds=0,
        screened=0,
        trials=0,
        dropped=given_up(search, search.dropped, subjects),
        history=history,
        notice=notice,
        has_short_history=bool(notice),
        job_savings=tuple(sorted(search.job_savings, key=lambda saving: -(saving.monthly or 0.0))),
        requests=present_requests(search.inventory, subjects, lookback),
        risk_resolution=lookback.resolution if lookback else 0.0,
    )


def notes_of(reasons: Mapping[str, str]) -> tuple[Note, ...]:
    """Return reasons by subject as notes."""
    return tuple(Note(subject=subject, reason=reason) for subject, reason in reasons.items())


def given_up(search: Search | QuickSearch, reasons: Mapping[str, str], workloads: Iterable[str]) -> tuple[Note, ...]:
    """Return the reasons against parts of the advice as notes, each with its workload and the values to show."""
    owners = {part.format(name): name for name in workloads for part in PARTS}
    return tuple(
        Note(subject=part, reason=reason, workload=owners.get(part, ""), edits=search.withheld.get(part, ()))
        for part, reason in reasons.items()
    )


def by_hand(
    search: Search | QuickSearch, subjects: Mapping[str, Subject], changes: Sequence[Change], jobs: Sequence[Change]
) -> Iterator[Note]:
    """Yield the advice that no patch reaches. `jobs` are changes of one-off pods for which no run showed a saving."""
    yield from release_notes(changes)
    yield from operator_notes(search.inventory, search.lookback, search.rules)
    for change in jobs:
        edits = ", ".join(edit.text for edit in change.edits)
        yield Note(subject=change.subject, reason=f"{edits} would cover its largest runs. No run showed a saving")
    for name, subject in subjects.items():
        yield from (Note(subject=name, reason=text) for text in subject.sizing.by_hand)


def with_headline(report: TuningReport, headline: str, *more: str) -> TuningReport:
    """Return the report with its headline, and with a summary that goes on with `more`, the doubt and the notice."""
    if saving := best_job_saving(report):
        headline += f" {sentence(f'besides, {saving}' if report.changes else saving)}"
    parts = (headline, *more, report.doubt, report.notice)
    return replace(report, headline=headline, summary=" ".join(filter(None, parts)))


def best_job_saving(report: TuningReport) -> str:
    """Return a clause on the setting for pods that run once that saves most, or "" if there is none."""
    if not report.job_savings:
        return ""
    best = report.job_savings[0]
    if best.monthly is None:
        return f"{best.measure} may free nodes"
    clause = f"{best.measure} would save about {money(best.monthly, report.currency)} a month"
    return f"{clause}, with a side effect" if best.has_side_effect else clause


def only_repairs(harm: str) -> str:
    """Say that the savings are left out because of a harm, and how to check them."""
    return f"The savings are left out, since {harm}. `stowplan tune` without --quick finds those that are safe."


def with_advice(
    report: TuningReport, subjects: Mapping[str, Subject], cost: Cost | None, side_effects: Sequence[str]
) -> TuningReport:
    """Return the report of some advice with its sentences. Provisional advice has no `cost`."""
    repaired = [subjects[change.subject] for change in report.changes if change.is_repair]
    report = replace(report, cost_basis=_cost_basis(cost) if cost else "", side_effects=tuple(side_effects))
    repairs = _repairs(repaired, report) if repaired else ""
    return with_summary(replace(report, about_repairs=repairs), cost)


def with_summary(report: TuningReport, cost: Cost | None) -> TuningReport:
    """Return the report of some advice with a headline and a summary that state this cost."""
    repaired = [change for change in report.changes if change.is_repair]
    if cost and cost.saving:
        size = f"{money(abs(cost.saving), report.currency)} a month ({share_of(cost.share)})"
        clauses = [f"{'saves' if cost.saving > 0 else 'adds'} {'an estimated ' if cost.is_estimate else ''}{size}"]
    else:
        clauses = list(_changed_requests(report))
    if repaired:
        clauses.append(f"repairs {'one workload' if len(repaired) == 1 else counted(len(repaired), 'workload')}")
    *others, last = clauses or ["hardly changes the total requests"]
    effect = f"{', '.join(others)}, and {last}" if others else last
    headline = f"This advice {effect}."
    if report.unchecked and not report.is_quick:
        headline = f"Not fully checked: {' and '.join(report.unchecked)} did not finish. {headline}"
    elif report.trade_offs:
        headline = f"Caution: this advice makes {counted(len(report.trade_offs), 'drill')} worse. It {effect}."
    return with_headline(
        report, headline, report.about_repairs, totals(report), report.cost_basis, *report.side_effects
    )


def _changed_requests(report: TuningReport) -> Iterator[str]:
    """Yield a clause for each resource whose total requests change noticeably."""
    before, after = report.totals
    for resource, old, new in (("CPU", before.cpu, after.cpu), ("memory", before.memory, after.memory)):
        if new and not old:
            yield f"adds {resource} requests"
        elif abs(new - old) > _NOTICEABLE * old:
            verb = "raises" if new > old else "lowers"
            yield f"{verb} the cluster's {resource} requests by {share_of(new / old - 1)}"


def _cost_basis(cost: Cost) -> str:
    if cost.doubt:
        return f"The effect on cost is not known: {cost.doubt}."
    if cost.saving:
        return f"The {'saving' if cost.saving > 0 else 'added cost'} is from {cost.source}." if cost.source else ""
    if not cost.has_autoscaler:
        return "The cost stays, because no node autoscaler adds or removes nodes."
    return f"The cost stays, going by {cost.source}." if cost.source else "The cost stays, because the same nodes run."


def saving_reason(subject: Subject, setting: Setting, before: Use, after: Use, on_queue: str) -> str:
    """Say why a workload can do with a setting. `on_queue` is the effect of a searched setting on its messages."""
    sentences = [on_queue] if on_queue else []
    scales_on_cpu = subject.is_searched(setting) and not on_queue
    if scales_on_cpu:
        sentences.append(
            f"It uses {amount(before.wanted / before.core_hours, 'share')} of the CPU that it requests. Effect: CPU "
            f"requests {percent(after.core_hours / before.core_hours - 1)}, replica-hours "
            f"{percent(after.replica_hours / before.replica_hours - 1)}, CPU use above requests "
            f"{amount(after.risk, 'share')} (today {amount(before.risk, 'share')})."
        )
    for old, new in zip(subject.sizing.repaired.sizes, setting.sizes, strict=True):
        if (use := subject.use.containers.get(new.container)) is None:
            continue
        clauses = []
        if old.cpu != new.cpu and not scales_on_cpu:
            clauses.append(used(CPU, use.cpu))
        if old.memory != new.memory:
            clauses.append(used(MEMORY, use.memory))
        if clauses:
            who = f"Container {new.container}" if len(setting.sizes) > 1 else "Its busiest pod"
            sentences.append(f"{who} {' and '.join(clauses)}.")
    return " ".join(sentences)


def totals(report: TuningReport) -> str:
    """Say how the cluster's replicas and requests change."""
    before, after = report.totals
    changes = ", ".join(
        f"{title} {percent(getattr(after, name) / getattr(before, name) - 1)}"
        for title, name in (("replica-hours", "replica_hours"), ("CPU requests", "cpu"), ("memory requests", "memory"))
        if getattr(before, name)
    )
    return f"In total: {changes}." if changes else ""


def _repairs(repaired: Sequence[Subject], report: TuningReport) -> str:
    """Say how many workloads have too little of what, and what their repair adds."""
    cores = gib = 0.0
    lacking = set()
    for subject in repaired:
        today, setting, pods = subject.workload.today, subject.sizing.repaired, float(subject.samples.pods.mean())
        cores += pods * (setting.pod_cpu - today.pod_cpu) / 1000
        gib += pods * (setting.pod_memory - today.pod_memory) / GIB
        lacking |= _lacking(today, setting)
    is_one = len(repaired) == 1
    if lacking <= {"CPU", "memory"}:
        fault = f"{'requests' if is_one else 'request'} too little {' or '.join(sorted(lacking))}"
    else:
        *others, last = sorted({"requests" if name in {"CPU", "memory"} else name for name in lacking}, reverse=True)
        settings = f"{', '.join(others)} or {last}" if others else last
        fault = f"{'needs' if is_one else 'need'} higher {settings}"
    text = f"{counted(len(repaired), 'workload')} {fault}"
    adds = [f"{added:,.2f} {unit}" for added, unit in ((cores, "cores"), (gib, "GiB")) if added]
    if report.repair_cost is not None and report.repair_cost > 0:
        adds.append(f"{money(report.repair_cost, report.currency)} a month")
    return f"{text}. The repair adds {' and '.join(adds)}." if adds else f"{text}."


def _lacking(today: Setting, repaired: Setting) -> set[str]:
    """Return what a repair raises: the requests of CPU or memory, limits, or maxReplicas."""
    sizes = list(zip(today.sizes, repaired.sizes, strict=True))
    is_raised = {
        "CPU": repaired.pod_cpu > today.pod_cpu,
        "memory": repaired.pod_memory > today.pod_memory,
        "limits": any(new.cpu.limit > old.cpu.limit or new.memory.limit > old.memory.limit for old, new in sizes),
        "maxReplicas": repaired.maximum > today.maximum,
    }
    return {name for name, is_so in is_raised.items() if is_so}


def slower_rollouts(slowed: Sequence[StaticFinding]) -> Iterator[str]:
    """Yield the sentences about the rollouts that the advice makes slower."""
    if slowed:
        yield sentence(f"the advice {slowed[0].message}")
    if others := [finding.workload for finding in slowed[1:]]:
        yield f"It also affects the rollouts of {some_of(others, 2)}."


def in_batches(report: TuningReport) -> Iterator[str]:
    """Yield a sentence if the patches are too many to apply at once."""
    if report.batches > 1:
        yield (
            f"Apply the patches in at least {report.batches} batches of similar size, and let each finish its rollout. "
            "All at once, they would saturate kube-controller-manager and delay scale-ups."
        )


def nothing_to_change(report: TuningReport, subjects: Mapping[str, Subject]) -> str:
    """Say why a report has no patch."""
    if report.unfinished:
        return "Nothing worth changing was found so far, but the search is not finished."
    if report.doubt:
        return "Nothing is patched, since the advice may do harm."
    if report.left_out:
        return (
            f"Nothing is patched: only runs of the whole cluster can check {counted(len(report.left_out), 'change')}."
        )
    if any(subject.sizing.faults or subject.sizing.unrepaired for subject in subjects.values()):
        return "Nothing is patched, although workloads need repairs: see why below."
    if held := [subject for subject in subjects.values() if subject.held_back]:
        return f"Nothing is patched: the advice for {counted(len(held), 'workload')} is held back. See why below."
    if report.by_hand or any(subject.choice for subject in subjects.values()):
        return "Nothing is patched, but there are changes to consider: see below."
    if report.job_savings:
        return "Nothing is patched."
    if report.dropped:
        return "Nothing worth changing: every change that looked promising was dropped in the exact runs."
    if not report.screened:
        return "Nothing worth changing: no workload can be tuned."
    return "Nothing worth changing: no setting saves enough within the tolerance."


def usage_caveats(
    loaded: LoadedSimulation,
    subjects: Mapping[str, Subject],
    replica_ratios: Mapping[str, float],
    lookback: Lookback | None,
    rules: Rules,
) -> Iterator[str]:
    """Yield what the usage cannot show. `replica_ratios` has each changed workload's replicas over today's."""
    fewer = [name for name, ratio in replica_ratios.items() if ratio < _FEWER]
    if busier := [name for name in fewer if subjects[name].workload.today.sizes[0].cpu.limit]:
        yield f"Each pod of {some_of(busier)} gets more load under its CPU limit: watch its throttled periods."
    if lookback and lookback.seconds >= WEEK:
        # The history of a CronJob lacks the time before its first and after its last Job.
        uses = {name: subject.use for name, subject in subjects.items() if not subject.workload.is_batch}
        if young := [name for name, use in uses.items() if use.containers and use.seconds < WEEK]:
            yield f"There is less than a week of history of {some_of(young)}. A weekly peak may be missing."
    cut = [name for name in replica_ratios if is_worthwhile(subjects[name].sizing) or subjects[name].has_grid]
    if lookback and (unknown := [Key.parse(name).path for name in cut if not subjects[name].use.shows_changes]):
        yield (
            f"It is not known when the settings of {some_of(unknown, 2)} last changed. "
            "Lower them only if that was over a week ago."
        )
    pods = Demanded(loaded).pods
    if uneven := [name for name in subjects if pods[name].skew >= _UNEVEN]:
        yield f"One pod of {some_of(uneven)} gets far more than its share of the load. Even balancing would free more."
    if any(entry.usage for entry in loaded.spec.demand):
        yield "Recorded usage has no latency: busier pods may answer more slowly."
    if rules.lower_limits:
        yield "A heap size that is set in an image, a file or envFrom cannot be seen: check each lower memory limit."


def estimated_prices(loaded: LoadedSimulation, lookback: Lookback | None) -> str:
    """Say how to replace estimated prices. Only a Simulation file has no lookback."""
    with simulation_terms(knows_fields=not lookback):
        basis = estimated_from([loaded.estimation])
        start = f"Prices are estimated from {basis}" if basis else "Prices are estimates"
        return f"{start}. Name your own with {Term.PRICES}."
