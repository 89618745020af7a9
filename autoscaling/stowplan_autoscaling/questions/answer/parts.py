"""The sentences and the ranked table that answers about a comparison are made of.

Texts hold users' names as they are, so the code that shows them must escape them.
"""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from math import ceil
from statistics import median
from typing import Final

from stowplan_autoscaling.base.text.amounts import amount, counted, money, percent, share_of
from stowplan_autoscaling.base.text.blocks import Cell, Column, Paragraph, Table, Tone
from stowplan_autoscaling.base.text.clauses import sentence
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.results.backtest import Backtest
from stowplan_autoscaling.cosim.results.coverage import ChangeCoverage, Coverage
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.measures import family_of, split_metric
from stowplan_autoscaling.questions.judge.confidence.differences import describe_difference
from stowplan_autoscaling.questions.judge.differences import change
from stowplan_autoscaling.questions.judge.verdicts.candidate_outcome import POOR_BACKTEST, candidate_outcome, is_poor
from stowplan_autoscaling.questions.judge.verdicts.outcomes import HARMS
from stowplan_autoscaling.questions.judge.verdicts.stated_cost import SAME_COST, cost_by_seed
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import (
    CandidateReport,
    ComparisonReport,
    Difference,
    MetricReport,
)

from .profiles import with_credited_cost

MONTHLY: Final = "costPerMonth"

_USUAL: Final = ("downtime", "unserved", "slo", "latency", "capacityWait", "replicaHours")
"""These columns are shown, as far as there is room, even if all candidates are equal in them."""
_HEADINGS: Final = {
    "unserved": "not served",
    "slo": "SLO met",
    "latency": "latency",
    "nodes.mean": "nodes",
    "nodes.settled": "nodes",
}
_CLOSE_BACKTEST: Final = 0.05
_ENOUGH_SEEDS: Final = 8
_WORST: Final = 2
_COLUMNS: Final = 7
_ROWS: Final = 8
_TONES: Final[Mapping[str, Tone]] = {
    "better": "good",
    "recommended": "good",
    "not evaluated": "doubtful",
    "No harm found": "good",
    "Caution": "doubtful",
    "Not evaluated": "doubtful",
    "Harm": "bad",
    "worse": "bad",
    "misses a limit": "bad",
    "pods missing": "bad",
}


def incomplete(report: ComparisonReport) -> Paragraph:
    """Return the notice that runs are missing, which is empty if none are."""
    if report.is_complete:
        return Paragraph("")
    runs = [run for each in report.candidates for run in each.runs]
    missing = sum(not run.is_complete for run in runs)
    text = f"Not complete. {missing} of {len(runs)} runs are missing. The same command resumes."
    if not missing:
        text = "Not complete. The rollouts are not all rehearsed. The same command resumes."
    return Paragraph(text, badge=Cell("not complete", "bad"), is_apart=True)


def heading(report: ComparisonReport) -> str:
    """Return a line that says what was run."""
    text = f"{counted(len(report.candidates), 'candidate')}, {counted(len(report.seeds), 'seed')}"
    text = f"{text}, {period(report)}"
    return text if report.is_complete else f"{text}, not complete"


def has_manifests_alone(report: ComparisonReport) -> bool:
    """Return whether a report is about manifests without a cluster."""
    return any(found.code == "manifests-alone" for found in report.notes)


def period(report: ComparisonReport) -> str:
    """Return the simulated time with its start. The start of manifests without a cluster is arbitrary."""
    length = seconds(report.duration)
    return length if has_manifests_alone(report) else f"{length} from {report.start}"


def backtest_sentence(backtest: Backtest | None) -> str:
    """Return how well the unchanged cluster was reproduced: one figure for a close match, and otherwise each total."""
    if backtest is None:
        return ""

    def error(share: float | None) -> str:
        return "none recorded" if share is None else percent(share)

    if not backtest.totals:
        return "The recording has nothing to compare the replay with."
    largest = max(1.0 if total.error is None else abs(total.error) for total in backtest.totals)
    totals = ", ".join(f"{total.title} {error(total.error)}" for total in backtest.totals)
    text = f"The replay differs from the recording: {totals}"
    if largest <= _CLOSE_BACKTEST:
        text = f"The replay matches the recording within {share_of(max(ceil(1000 * largest), 1) / 1000)}"
    if missed := [Key.parse(wait.workload).path for wait in backtest.missed_waits]:
        text = f"The replay misses the recorded waits of {some_of(missed, _WORST)}. Other errors: {totals}"
    worst = [figure for figure in backtest.workloads if abs(figure.error or 0.0) > POOR_BACKTEST][:_WORST]
    if worst:
        text += ". Furthest off: " + ", ".join(f"{Key.parse(one.name).path} {error(one.error)}" for one in worst)
    return f"{text}. This is a poor match: do not rely on the figures." if is_poor(backtest) else f"{text}."


def cost_range(report: ComparisonReport, name: str) -> str:
    """Return the range of a candidate's saving or added cost over the seeds, or "" if they all agree."""
    amounts = cost_by_seed(report, name)
    if not amounts:
        return ""
    verb, sign = ("saved", -1) if median(amounts) < 0 else ("added", 1)
    low, high = (money(bound(sign * amount for amount in amounts), report.currency) for bound in (min, max))
    if max(amounts) - min(amounts) <= SAME_COST * abs(median(amounts)) or low == high:
        return ""
    text = sentence(f"the runs {verb} between {low} and {high} a month")
    if len(amounts) < _ENOUGH_SEEDS:
        text += f" --seeds {_ENOUGH_SEEDS} narrows that."
    return text


def poor_replay(backtest: Backtest | None) -> str:
    """Return the sentence for a headline whose figures rest on a replay that is far off, or else ""."""
    return sentence(far_off(backtest))


def far_off(backtest: Backtest | None) -> str:
    """Return the same as a clause."""
    if backtest is None or not is_poor(backtest):
        return ""
    worst = max(backtest.decisive_totals, key=lambda total: abs(total.error or 0.0))
    return f"the replay is far off the recording ({worst.title} {percent(worst.error or 0.0)}), so this is rough"


def difference_sentence(backtest: Backtest | None) -> str:
    """Return what differs most in a replay that is far off, or else ""."""
    if backtest is None or not is_poor(backtest):
        return ""
    totals = sorted(backtest.decisive_totals, key=lambda total: -abs(total.error or 0.0))
    differences = backtest.differences_of(totals)
    return sentence(describe_difference(differences[0], backtest)) if differences else ""


def is_close(backtest: Backtest | None) -> bool:
    """Return whether a backtest gives no reason for doubt."""
    if backtest is None:
        return True
    errors = [1.0 if total.error is None else abs(total.error) for total in backtest.decisive_totals]
    return max(errors, default=1.0) <= _CLOSE_BACKTEST and not backtest.missed_waits


def coverage_lines(coverage: Coverage | None, *, with_blocking: bool = True) -> list[str]:
    """Return the coverage as sentences: gaps that bear on a change, the three parts, and other notable gaps."""
    if coverage is None:
        return []
    is_alone = len(coverage.change) == 1
    blocking, others = [], []
    for gap in coverage.notable_gaps:
        if gap.candidates:
            label = "Gap" if is_alone else f"Gap ({some_of(gap.candidates)})"
            blocking.append(sentence(f"{label}: {gap.reason}", gap.remedy))
        else:
            label = "Gap elsewhere" if coverage.change else "Gap"
            others.append(sentence(f"{label}: {gap.reason}", gap.remedy))
    # With several candidates, the gaps say all that matters about the changes.
    parts = [_change_sentence(coverage.change[0])] if is_alone else []
    load = coverage.load
    # The note on missing series names them too, but is left out if they cost nothing.
    facts = [f"missing series: {some_of(load.missing_series)}"] if load.missing_series else []
    if load.cpu is not None and load.requests is not None and min(load.cpu, load.requests) < 1:
        facts.insert(0, f"replayed {load.cpu:.0%} of the recorded CPU usage and {load.requests:.0%} of the requests")
    if facts:
        parts.append(sentence(f"Load: {facts[0]}", *facts[1:]))
    errors = [
        f"{figure.title} {'none recorded' if figure.error is None else percent(figure.error)}"
        for figure in coverage.fit
        if figure.error is None or abs(figure.error) > _CLOSE_BACKTEST
    ]
    if errors:
        parts.append(f"Backtest error of what changes: {some_of(errors)}.")
    return [*(blocking if with_blocking else ()), *parts, *others]


def field_classes(change: ChangeCoverage) -> list[tuple[str, tuple[str, ...]]]:
    """Return the classes of changed fields that are not empty, each with its name."""
    classes = (
        ("simulated", change.simulated),
        ("with no effect on capacity", change.no_bearing),
        ("not simulated", change.not_simulated),
    )
    return [(words, fields) for words, fields in classes if fields]


def _change_sentence(change: ChangeCoverage) -> str:
    counts = ", ".join(f"{len(fields):,} {words}" for words, fields in field_classes(change))
    return f"Changed fields and objects: {counts or 'none'}."


def _shown_metrics(report: ComparisonReport) -> list[MetricReport]:
    """Return one metric per family. Those that differ are chosen first, but the order never depends on the result."""
    metrics = {each.name: each for each in report.metrics if any(each.name in one.metrics for one in report.candidates)}
    goals = [goal.metric for goal in report.goals]
    differing = [each for each in report.differences if each.outcome != "no difference"]
    decisive = [each for each in differing if each.metric in goals or split_metric(each.metric)[0] in HARMS]
    decisive.sort(key=lambda each: (each.metric not in goals, each.outcome != "worse"))
    wanted = [
        MONTHLY if MONTHLY in metrics else "nodeHours",
        *(goal.metric for goal in report.goals if goal.limit is not None),
        *(each.metric for each in decisive),
        # Churn is what sets one node autoscaler apart from another.
        *("nodesStarted", "evictions") * any(each.path == "supply.karpenter" for each in report.settings),
        *(goals if len(goals) < len(_USUAL) else ()),
        *(name for family in _USUAL for name in metrics if split_metric(name)[0] == family),
    ]
    chosen: dict[str, str] = {"cost": "cost"}
    for name in wanted:
        family = split_metric(name)[0]
        if name in metrics:
            chosen.setdefault(family, name)
    del chosen["cost"]
    order = [wanted[0], *map(family_of, goals if report.has_own_goals else ()), *_USUAL, *map(family_of, metrics)]
    return [metrics[chosen[family]] for family in sorted(list(chosen)[:_COLUMNS], key=order.index)]


def price_doubt(candidate: CandidateReport) -> str:
    """Return the sentences on why the prices give no amount for a change, or "" if they give one."""
    choice = candidate.cost_choice
    start = "the cost is not known" if choice.basis == "unknown" else "the change in cost is uncertain"
    return sentence(f"{start}, because {choice.reason}", choice.remedy) if choice.reason else ""


def cost_title(report: ComparisonReport) -> str:
    """Return the title of a table's monthly costs, which says if they are estimates."""
    return f"{report.currency} a month{', estimated' if report.is_estimate else ''}"


def _column(report: ComparisonReport, metric: MetricReport, metrics: dict[str, MetricReport]) -> Column:
    family, member = split_metric(metric.name)
    if family == MONTHLY:
        # The table of a user's own Simulation is wide, so `table_note` labels it.
        label = "estimated" if report.is_estimate and report.review is not None else ""
        return Column(f"{metric.unit} a month", "figure", label)
    title = _HEADINGS.get(family) or (metrics[family].title if family in metrics else metric.title)
    return Column(title.strip(), "figure", member)


def ranking_table(report: ComparisonReport, names: Sequence[str] = ()) -> Table:
    """Return the candidates, the best first, with the named metrics or else with their outcomes."""
    metrics = {metric.name: metric for metric in report.metrics}
    shown = [metrics[name] for name in names if name in metrics] or _shown_metrics(report)
    candidates = {each.name: with_credited_cost(report, each) for each in report.candidates}
    differences = {(each.candidate, each.metric): each for each in report.differences}
    # A goal on cost says what counts as a difference in it.
    judged = "cost" if any(goal.metric == "cost" for goal in report.goals) else MONTHLY
    rows = []
    for name, status in _ranking(report):
        row = [Cell(name), Cell(status, _TONES.get(status, ""))]
        for metric in shown:
            difference = differences.get((name, judged if metric.name == MONTHLY else metric.name))
            row.append(_figure(candidates[name], metric, difference))
        rows.append(row)
    columns = [Column("candidate", "name"), Column("verdict", "status")]
    columns += [_column(report, metric, metrics) for metric in shown]
    baseline = next((place for place, row in enumerate(rows) if row[0].text == report.baseline), 0)
    return Table("", columns, rows, most=_ROWS, pinned=baseline)


def _ranking(report: ComparisonReport) -> list[tuple[str, str]]:
    verdict = report.verdict
    if verdict.ranking:
        words: dict[str, str] = {}
        if report.review is not None and not report.has_own_goals:
            # A change of a real cluster gets the word of its headline.
            changes = (side for side in report.candidates if not side.is_baseline)
            words = {side.name: candidate_outcome(Subject(report, side)).word for side in changes}
        return [(row.candidate, words.get(row.candidate, row.status)) for row in verdict.ranking]
    names = sorted((each.name for each in report.candidates), key=lambda name: name != verdict.recommended)
    statuses = {verdict.recommended: "recommended", report.baseline: "baseline"}
    return [(name, statuses.get(name, "")) for name in names]


def _figure(candidate: CandidateReport, metric: MetricReport, difference: Difference | None) -> Cell:
    band = candidate.predicted(metric.name)
    if band is None:
        return Cell("-")
    value = amount(band.median, metric.unit)
    if metric.name == MONTHLY:
        value = money(band.median, metric.unit).removesuffix(f" {metric.unit}")
    if difference is None or (difference.outcome == "no difference" and difference.backtest_error is None):
        return Cell(value)
    moved, control = change(difference, metric.unit), candidate.control
    if (
        metric.name == MONTHLY
        and control is not None
        and control.moves_cost
        and candidate.cost_choice.against == "control"
    ):
        moved += " vs. one-time" if control.jobs else " vs. restart"
    if difference.backtest_error is not None:
        return Cell(value, change=moved)
    if abs(difference.median) <= difference.tolerance and metric.name != MONTHLY:
        seeds = max(difference.better, difference.worse)
        return Cell(value, _TONES[difference.outcome], f"in {seeds} of {difference.seeds} seeds")
    return Cell(value, _TONES[difference.outcome], moved)


def table_note(report: ComparisonReport) -> str:
    """Return the note that says what the table's figures are."""
    count = len(report.seeds)
    seeds = "One seed" if count == 1 else f"Medians of {count} seeds"
    if not report.is_complete:
        seeds = "Medians of the runs that finished"
    if any(each.kind == "undecided" for each in report.rulings) or (count == 1 and len(report.candidates) > 1):
        seeds += " (too few to be conclusive)"
    return f"{seeds}. Costs are estimates." if report.is_estimate else f"{seeds}."


def warnings(report: ComparisonReport) -> list[str]:
    """Return each warning that is neither a note nor a notable gap, with its candidates unless that is all of them."""
    stated = {clause for found in report.notes for clause in found.clauses}
    stated.update(gap.text for gap in (report.coverage.notable_gaps))
    return by_candidate({one.name: [text for text in one.warnings if text not in stated] for one in report.candidates})


def by_candidate(lines: Mapping[str, Sequence[str]]) -> list[str]:
    """Return each line once, after the names of the candidates that have it unless all do."""
    about: dict[str, list[str]] = {}
    for name, own in lines.items():
        for text in dict.fromkeys(filter(None, own)):
            about.setdefault(text, []).append(name)
    return [text if len(names) == len(lines) else f"{some_of(names)}: {text}" for text, names in about.items()]


def listed_metrics(report: ComparisonReport) -> list[MetricReport]:
    """Return the metrics for the full table. Those of single workloads appear only if they differ or have a limit."""
    telling = {each.metric for each in report.differences if each.outcome != "no difference"}
    telling |= {goal.metric for goal in report.goals if goal.limit is not None}
    return [each for each in report.metrics if each.name in telling or "/" not in split_metric(each.name)[1]]
