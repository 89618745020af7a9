"""Weigh the findings of a run against what the snapshot and the history show."""

from __future__ import annotations

from collections.abc import Iterator, Sequence
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.cosim.results import report
from stowplan_autoscaling.cosim.results.findings.causes import faults
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.edits import Fixes
from stowplan_autoscaling.cosim.results.findings.symptom_code import SYMPTOM
from stowplan_autoscaling.cosim.results.findings.wording import all_codes, has_trait, reason_has
from stowplan_autoscaling.cosim.results.survey import PastIncident, PastOutage
from stowplan_autoscaling.questions.runs.storage.comparison import Finding

from .merging import fault_of, is_urgent, restated

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_SAME_TIME: Final = 180
"""An outage of the replay is a recorded one if they begin within this many seconds."""
_THROTTLING_PER_HOLD: Final = 4
"""A slow scale-up explains throttling that lasts up to this many times as long, since its pods still have to start."""


def with_recorded_outages(
    of_runs: Sequence[Finding], past: Sequence[report.Finding], incidents: Sequence[PastIncident], start: float
) -> tuple[list[Finding], list[report.Finding]]:
    """Give each outage of a replay the figures of the recorded one that it matches, and leave the others in `past`.

    `start` is the Unix time at which the replay begins.
    """
    unmatched = {incident.workload: list(incident.outages) for incident in incidents if incident.outages}
    findings = []
    for found in of_runs:
        outages = unmatched.get(found.objects[0], []) if found.objects else []
        real = next((outage for outage in outages if _is_same_outage(found, outage, start)), None)
        if real is None:
            findings.append(found)
            continue
        outages.remove(real)
        cost = replace(found.cost, outage_seconds=real.seconds, unserved=0.0)
        figures: dict[str, int | float | str] = {"seconds": real.seconds, "outages": 1, "recorded_at": real.at}
        findings.append(restated(replace(found, cost=cost), found.evidence | figures, recorded=figures))
    return findings, [_with_only(ended, unmatched.get(ended.objects[0], [])) for ended in past]


def _is_same_outage(found: Finding, real: PastOutage, start: float) -> bool:
    """Return whether a finding is an outage of the replay, at the time of a recorded one and of a like length."""
    if found.code != "no-ready-pod" or found.lasted is not None or found.down_workload:
        return False
    shift = abs(start + float(found.evidence["first"]) - real.begin)
    return shift <= _SAME_TIME and found.cost.outage_seconds >= real.seconds / 2


def _with_only(ended: report.Finding, outages: Sequence[PastOutage]) -> report.Finding:
    """Return a finding of recorded outages with only these, if they are some but not all of its own."""
    if ended.code != "recorded-outages" or not 0 < len(outages) < int(ended.evidence["outages"]):
        return ended
    longest = max(outages, key=lambda outage: outage.seconds)
    total = sum(outage.seconds for outage in outages)
    return restated(ended, {"outages": len(outages), "seconds": total, "at": longest.at, "is_unmatched": 1})


def with_possibilities(of_runs: Sequence[Finding], read: Sequence[report.Finding]) -> Iterator[Finding]:
    """Yield the findings of a run. Harm that nothing `read` from the cluster bears out is told with "could"."""
    facts = [found for found in (*read, *of_runs) if is_urgent(found) and not _needs_proof(found)]
    for found in of_runs:
        lacks_proof = _needs_proof(found) and not any(_bears_out(fact, found) for fact in facts)
        if lacks_proof or _is_unseen_policy(found, read):
            yield restated(found, {**found.evidence, "is_possible": 1})
        else:
            yield found


def _is_unseen_policy(found: Finding, read: Sequence[report.Finding]) -> bool:
    """Return whether a scale-up policy held replicas back only in the replay. It may be newer than the history."""
    if found.cause != "up-policy" or found.causes_throttling:
        return False
    return not any(fact.cause == found.cause and _is_about(fact, found) for fact in read)


def _needs_proof(found: report.Finding) -> bool:
    """Return whether a finding is simulated harm whose cause is no rule or limit in the snapshot."""
    from stowplan_autoscaling.cosim.results.findings.codes import CONSTRAINTS

    code, reason = all_codes().get(found.code), str(found.evidence.get("reason"))
    if code is None or not code.possible_title or found.lasted is not None or found.down_workload:
        return False
    return (
        "recorded_at" not in found.evidence and reason not in CONSTRAINTS and not reason_has(reason, Trait.OF_ANOTHER)
    )


def _bears_out(fact: report.Finding, found: Finding) -> bool:
    """Return whether a fault of the real cluster shows a simulated harm, or its cause."""
    is_disruption = has_trait(found, Trait.CHURN | Trait.PLANNED) and not has_trait(found, Trait.LACKS_MEMORY)
    if is_disruption or not _is_about(fact, found):
        return False
    if has_trait(fact, Trait.ENDED):
        # That finding has the real figures, so only a known cause is worth more.
        return fact.code == "recorded-outages" and found.cause == "node-lost"
    if fact.code == "recorded-throttling" or fact.causes_throttling or has_trait(fact, Trait.EXPLAINS_HARM):
        return has_trait(found, Trait.OVERLOAD)
    return True


def _is_about(found: report.Finding, other: report.Finding) -> bool:
    return not {*found.objects, *found.involved}.isdisjoint(other.objects)


def unexplained(past: Sequence[report.Finding], findings: Sequence[Finding]) -> list[report.Finding]:
    """Return the ended incidents of which no other finding says the cause, or that they still last."""
    urgent = list(filter(is_urgent, findings))
    return [ended for ended in past if not any(_explains(found, ended) for found in urgent)]


def with_cause(
    ended: report.Finding, explanations: Sequence[report.Finding], loaded: LoadedSimulation
) -> report.Finding:
    """Return a recorded wait with what kept its workload Pending at the same time of the replay, and with a fix."""
    if ended.code != "recorded-waits":
        return ended
    for wait in explanations:
        is_own = wait.code == "replicas-waited" and wait.objects == ended.objects
        if is_own and int(wait.evidence["begin"]) <= int(ended.evidence["midpoint"]) <= int(wait.evidence["end"]):
            # No pod is left to try an edit on, and only a higher limit cannot keep the next ones from a node.
            trial = (lambda *_: True) if wait.evidence["reason"] == "pool-limit" else None
            return Fixes(loaded, trial).added_to(restated(ended, wait.evidence | ended.evidence))
    return ended


def with_recorded_time(found: Finding, past: Sequence[report.Finding]) -> Finding:
    """Return a run's finding with the time of the ended incident that it explains, if there is one."""
    if is_urgent(found) and found.code != SYMPTOM and found.lasted is None and not has_trait(found, Trait.RECORDED):
        for ended in past:
            if _explains(found, ended):
                return restated(found, {**found.evidence, "recorded_at": ended.evidence["at"]})
    return found


def _explains(found: Finding, ended: report.Finding) -> bool:
    if not _is_about(found, ended) or ended.code in {"recorded-full-node", "recorded-busy-node"}:
        return False
    if ended.code == "recorded-outages":
        if "is_unmatched" in ended.evidence and "recorded_at" in found.evidence:
            # That finding is the cause of another outage of the workload.
            return False
        is_outage = bool(found.down_workload or found.cost.outage_seconds)
        return is_outage or fault_of(found) in {faults.CRASHES, faults.EVICTED}
    if "reason" in ended.evidence and ended.evidence["reason"] == found.evidence.get("reason"):
        return True
    lacks_pods = fault_of(found) in {faults.NO_NODE, faults.NO_NEW_NODE, faults.NOT_CREATED}
    return lacks_pods and found.lasted is not None and found.lasted >= int(ended.evidence["ago"])


def with_throttling(found: Finding, loaded: LoadedSimulation) -> Finding:
    """Return the finding of a slow scale-up as the cause of its workload's recorded throttling, if it can be that."""
    if not has_trait(found, Trait.SLOWS_SCALE_UP) or loaded.spec.recording is None:
        return found
    shares = [incident.throttled for incident in loaded.spec.recording.incidents if incident.workload in found.objects]
    throttled = float(max(shares, default=0)) * loaded.spec.duration / SECOND
    if 0 < throttled <= _THROTTLING_PER_HOLD * float(found.evidence.get("seconds", 0)):
        return restated(found, {**found.evidence, "throttled": throttled})
    return found
