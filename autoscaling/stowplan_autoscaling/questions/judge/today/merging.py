"""Keep one finding for each object and fault."""

from __future__ import annotations

from collections.abc import Collection, Sequence
from typing import TypeVar

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results import report
from stowplan_autoscaling.cosim.results.findings import is_broken, merged, sentence
from stowplan_autoscaling.cosim.results.findings.causes import faults
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.wording import all_codes, has_trait
from stowplan_autoscaling.questions.runs.storage.comparison import Finding

_Found = TypeVar("_Found", bound=report.Finding)


def fault_of(found: report.Finding) -> faults.Fault:
    """Return the fault that a finding describes."""
    code = all_codes().get(found.code)
    if code is None:
        return faults.Fault()
    if has_trait(found, Trait.NOT_READY) and "reason" in found.evidence:
        # The run knows what the pods wait for.
        return faults.HELD_UP
    cause = code.causes.get(found.cause)
    return cause.fault if cause is not None and cause.fault is not None else code.fault


def one_for_each_fault(read: Sequence[Finding], simulated: Sequence[Finding]) -> list[Finding]:
    """Return the findings that were read from the cluster and those of its runs, with each fault once.

    A run knows the cause, so its finding stays, and takes the real figures. A conclusive finding stays instead.
    """
    concluded = {subject for found in read if has_trait(found, Trait.CONCLUSIVE) for subject in _subjects(found)}
    simulated = [found for found in simulated if concluded.isdisjoint(_subjects(found))]
    caused = {subject for found in simulated for subject in _subjects(found)}
    return [*(found for found in read if caused.isdisjoint(_subjects(found))), *with_real_figures(simulated, read)]


def with_real_figures(simulated: Sequence[_Found], read: Sequence[report.Finding]) -> list[_Found]:
    """Return the findings of a run, each with the figures that were read from the cluster about the same fault."""
    shown = {subject: found for found in read for subject in _subjects(found)}
    return [
        _with_facts(found, [shown[subject] for subject in _subjects(found) if subject in shown]) for found in simulated
    ]


def one_for_each_object(findings: Sequence[Finding]) -> list[Finding]:
    """Return the findings with each further fault of a broken object told under its first, unless both have a fix."""
    kept: list[Finding] = []
    places: dict[tuple[str, ...], int] = {}
    for found in findings:
        can_join = is_present(found) and not found.is_verbatim
        place = places.setdefault(found.objects, len(kept)) if can_join else len(kept)
        if place == len(kept) or (found.edits and _has_own_remedy(kept[place])):
            kept.append(found)
            continue
        first = kept[place]
        lead = found if found.edits or not first.fix else first
        quoting = first if first.quote else found
        kept[place] = replace(
            lead,
            title=first.title,
            where=first.where,
            why=tuple(dict.fromkeys((*first.why, f"{found.title}.", *found.why))),
            evidence=found.evidence | first.evidence if lead is first else first.evidence | found.evidence,
            quote=quoting.quote,
            further_quotes=quoting.further_quotes,
            text=first.text,
        )
    return kept


def _has_own_remedy(found: Finding) -> bool:
    return bool(found.edits) or "more_nodes" in found.evidence


def is_urgent(found: report.Finding) -> bool:
    """Return whether a finding is about something that does not work today, and that most clusters do not have."""
    return is_broken(found) and not has_trait(found, Trait.COMMON)


def is_present(found: Finding) -> bool:
    """Return whether a finding is urgent, and is not about an incident that has ended."""
    return is_urgent(found) and not has_trait(found, Trait.ENDED)


def _subjects(found: report.Finding) -> list[tuple[str, str]]:
    """Return each object of a finding with the name of its fault."""
    name = fault_of(found).name or found.code
    if has_trait(found, Trait.SLOWS_SCALE_UP):
        # One HPA can be slow in both directions, and those are two faults.
        name = found.cause
    return [(subject, name) for subject in found.objects]


def _with_facts(found: _Found, symptoms: Sequence[report.Finding]) -> _Found:
    """Return a run's finding with the real cluster's duration and count of pods, and with the workload that is down."""
    evidence = dict(found.evidence)
    for symptom in symptoms:
        if found.simulated:
            evidence.setdefault("real_title", symptom.title)
        is_down = bool(symptom.down_workload)
        is_unready = has_trait(found, Trait.NOT_READY) and not found.cost.outage_seconds
        if is_down and (is_unready or found.code == "no-ready-pod" or has_trait(found, Trait.RECORDED)):
            evidence["down"] = symptom.down_workload
        # An outage, or a count of kills, has the duration of a symptom only if no pod is spared.
        needs_all_pods = found.cost.outage_seconds or has_trait(found, Trait.RECORDED)
        if symptom.lasted is not None and (is_down or not needs_all_pods):
            evidence["lasted"] = max(symptom.lasted, float(evidence.get("lasted", 0)))
        if "pods" in evidence and "pods" in symptom.evidence and has_trait(found, Trait.LACKS_NODE):
            evidence["pods"] = symptom.evidence["pods"]
    return found if evidence == found.evidence else restated(found, evidence)


def restated(found: _Found, evidence: dict[str, int | float | str], recorded: Collection[str] = ()) -> _Found:
    """Return a finding with other evidence, and with its sentences. The `recorded` keys now have real values."""
    real = set(recorded)
    if "lasted" in evidence:
        real |= {"seconds", "longest", "pods"} if has_trait(found, Trait.LACKS_NODE) else {"seconds", "longest"}
    simulated = tuple(key for key in found.simulated if key not in real)
    stated = merged([replace(found, evidence=evidence, simulated=simulated)])
    return replace(stated, text=sentence(stated)) if isinstance(stated, Finding) else stated
