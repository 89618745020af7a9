"""Say what a scheduler profile does to the cost, and when."""

from __future__ import annotations

from typing import Final

from msgspec.structs import replace

from stowplan_autoscaling.base.text.amounts import counted, money, share_of
from stowplan_autoscaling.cosim.results.releases import ONCE_REPLACED, AfterReleases, ReleasedState
from stowplan_autoscaling.questions.judge.verdicts.needed_checks import why_unknown
from stowplan_autoscaling.questions.judge.verdicts.stated_cost import deciding_releases
from stowplan_autoscaling.questions.runs.storage.comparison import CandidateReport, ComparisonReport, Difference

_MONTHLY: Final = "costPerMonth"


def has_own_nodes(candidate: CandidateReport) -> bool:
    """Return whether the nodes of a candidate's replay are those that its difference in cost stands for."""
    effect = candidate.after_releases
    if candidate.control is not None and "nodes.mean" in candidate.control.metrics:
        return True
    return effect is None or not (effect.sets_cost or effect.restarts_one_side)


def with_credited_cost(report: ComparisonReport, candidate: CandidateReport) -> CandidateReport:
    """Return a candidate with the cost that tables show. Where its nodes set the price, its runs give that."""
    if state := _after_releases(report, candidate):
        figures = {_MONTHLY: state.monthly_cost, "nodes.mean": state.nodes, "nodes.settled": state.nodes}
        bands = {name: replace(band, median=figures.get(name, band.median)) for name, band in candidate.metrics.items()}
        return replace(candidate, metrics=bands)
    if has_own_nodes(candidate) and candidate.cost_choice.basis != "requests":
        return candidate
    baseline = next(side for side in report.candidates if side.is_baseline)
    for cost in report.differences:
        if (cost.candidate, cost.metric) == (candidate.name, _MONTHLY):
            band = replace(candidate.metrics[_MONTHLY], median=baseline.metrics[_MONTHLY].median + cost.median)
            return replace(candidate, metrics=candidate.metrics | {_MONTHLY: band})
    return candidate


def _after_releases(report: ComparisonReport, candidate: CandidateReport) -> ReleasedState | None:
    """Return a candidate's cluster after the releases, if those set the cost of every change."""
    effects = [side.after_releases for side in report.candidates if not side.is_baseline]
    deciding = [effect for effect in effects if effect is not None and effect.sets_cost]
    if len(deciding) < len(effects) or len({effect.before for effect in deciding}) != 1:
        return None
    return candidate.after_releases.after if candidate.after_releases else deciding[0].before


def no_saving_sentences(effect: AfterReleases, *, has_caution: bool) -> str:
    """Return the headline's sentences about a change of scheduling that does not clearly change the cost."""
    if effect.obstacle:
        return "The profile's saving is not known."
    if effect.places_pods:
        return f"The profile makes room for Pending pods, {ONCE_REPLACED}. It shows no clear saving."
    if effect.landings:
        return f"There is no clear saving. {_freed(effect)}".strip()
    # A caution may be about replicas that gather in only some runs.
    if effect.unclear_landings and not has_caution:
        return f"No clear saving, even after rollouts, and no clear change in where pods land. {_freed(effect)}".strip()
    return f"No clear saving, even after rollouts. {_freed(effect)}".strip()


def profile_lines(candidate: CandidateReport, cost: Difference | None, currency: str) -> list[str]:
    """Return what the releases show, and the headline does not say."""
    effect = candidate.after_releases
    if effect is None or cost is None:
        return []
    if deciding_releases(candidate):
        return [] if cost.outcome == "no difference" else [_freed(effect)]
    return [_own_share(effect, currency), _freed(effect)]


def pending_lines(effect: AfterReleases | None) -> list[str]:
    """Return whether the pods that are Pending today get a node after the releases."""
    if effect is None:
        return []
    lines = []
    for pending in sorted(effect.pending, key=lambda pending: -pending.after):
        if pending.after or pending.before:
            lines.append(
                f"The Pending pods of {pending.workload} get a node after rollouts in {pending.after} of "
                f"{pending.runs} runs with the profile, and in {pending.before or 'none'} without it."
            )
        else:
            lines.append(f"Pods of {pending.workload} would stay Pending, even {ONCE_REPLACED}.")
    return lines


def _own_share(effect: AfterReleases, currency: str) -> str:
    leaves_out_jobs = effect.is_whole_change or effect.yields_to_replay
    if leaves_out_jobs and not effect.is_clear:
        # The headline has the figure of the replay, which shows the Jobs.
        found = (
            f"is not known, because {why_unknown(effect)}" if effect.obstacle else "is not clear, even after rollouts"
        )
        saving = "A saving" if effect.is_whole_change else "The profile's own saving"
        return f"{saving} for Deployments and StatefulSets {found}."
    if effect.obstacle:
        return _unknown(effect)
    if not effect.is_clear:
        return "The profile itself shows no clear saving, even after rollouts."
    amount = f"about {money(abs(effect.rise), currency)} a month ({share_of(effect.share or 0.0)})"
    if leaves_out_jobs:
        amount = f"about {money(abs(effect.rise), currency)} a month"
    does = f"save {amount}" if effect.rise < 0 else f"cost {amount} more"
    subject = "For Deployments and StatefulSets, the profile" if leaves_out_jobs else "The profile itself"
    return f"{subject} would {does}, {ONCE_REPLACED}."


def _unknown(effect: AfterReleases) -> str:
    return f"The profile's saving is not known, because {why_unknown(effect)}."


def _freed(effect: AfterReleases) -> str:
    if effect.freed_nodes < 1:
        return ""
    return f"Rollouts alone would free {counted(round(effect.freed_nodes), 'node')}."
