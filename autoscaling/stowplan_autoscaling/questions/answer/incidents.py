"""Word the waits for a node and the outages that the history shows."""

from __future__ import annotations

from collections.abc import Collection, Sequence

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.results.survey import PastIncident
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.judge.verdicts.subject import Subject
from stowplan_autoscaling.questions.runs.storage.comparison import ComparisonReport, Finding


def usual_wait(report: ComparisonReport) -> PastIncident | None:
    """Return the longest recorded wait that is the rule for its workload, and no single event."""
    return next((wait for wait in report.incidents if wait.is_usual and report.selects(wait.workload)), None)


def usual_wait_sentence(wait: PastIncident) -> str:
    """Return how many pods had such a wait, and how long it was."""
    pods = f"All {wait.pods:,}" if wait.waited == wait.pods else f"{wait.waited:,} of {wait.pods:,}"
    return f"{pods} new pods of {_name(wait)} waited {_awaited(wait)}, for up to {seconds(wait.seconds)}{_cause(wait)}."


def slow_start_sentence(report: ComparisonReport) -> str:
    """Return the longest recorded wait of pods on their new nodes, or "" if there is none."""
    for start in report.slow_starts:
        if report.selects(start.subject):
            pods = f"On {counted(start.nodes, 'new node')}, the first pods of {start.subject}"
            return f"{pods} waited {seconds(start.seconds)} longer to start than others, probably for their image."
    return ""


def recorded_wait_sentence(
    report: ComparisonReport, findings: Collection[Finding], stated: PastIncident | None = None
) -> str:
    """Return the longest recorded waits besides the `stated` one and those of findings, or "" if there are none."""
    told = {name for found in findings if found.code == "recorded-waits" for name in found.objects}
    waits = [wait for wait in report.incidents if wait.kind != "outage" and wait != stated]
    waits = [wait for wait in waits if wait.workload not in told and report.selects(wait.workload)]
    if not waits:
        return ""
    longest, *others = waits
    text = f"In the history, new pods of {_name(longest)} waited {seconds(longest.seconds)} {_awaited(longest)}"
    if not others:
        return f"{text}, from {longest.at}{_cause(longest)}."
    second = others[0]
    text += f", and those of {_name(second)} {seconds(second.seconds)}"
    text += "." if second.lacked_node == longest.lacked_node else f" {_awaited(second)}."
    return f"{text} Those of {counted(len(others) - 1, 'more workload')} waited too." if others[1:] else text


def missed_incidents(report: ComparisonReport, subjects: Sequence[Subject] = ()) -> list[PastIncident]:
    """Return the incidents that the replay lacks. With `subjects`, return only those that a change reaches."""
    # A run of single workloads has none of the nodes and neighbours that cause an incident.
    missed = report.backtest.missed_incidents if report.backtest and report.scope.is_whole_cluster else ()
    if not subjects or any(subject.is_cluster_wide for subject in subjects):
        return [incident for incident in missed if report.selects(incident.workload)]
    return [incident for incident in missed if any(incident.workload in subject.objects for subject in subjects)]


def missed_incident_sentences(report: ComparisonReport, subjects: Sequence[Subject] = ()) -> str:
    """Return that the replay lacks a recorded wait or outage, or "" if it has them all."""
    missed = missed_incidents(report, subjects)
    if not missed:
        return ""
    first, name = missed[0], _name(missed[0])
    if first.kind == "outage":
        text = f"In the history, {name} was down for {seconds(first.seconds)}. The replay lacks that outage"
    else:
        wait = f"{seconds(first.seconds)} {_awaited(first)}"
        text = f"In the history, pods of {name} waited {wait}. The replay lacks that wait"
    if len(missed) > 1:
        text += f", and {counted(len(missed) - 1, 'other incident')}"
    reason = " Failed or slow launches are a likely reason." if first.may_be_launch else ""
    return f"{text}.{reason}"


def _awaited(wait: PastIncident) -> str:
    return "for a node" if wait.lacked_node else "to be scheduled"


def _cause(wait: PastIncident) -> str:
    return f", while {wait.reached_limit}" if wait.reached_limit else ""


def _name(incident: PastIncident) -> str:
    return Key.parse(incident.workload).path
