"""Decide whether the answer about today needs a short run, and keep of that run only what explains the cluster."""

from __future__ import annotations

from collections.abc import Mapping, Sequence
from pathlib import Path
from typing import TYPE_CHECKING, Final

from msgspec.structs import replace

from stowplan_autoscaling.cosim.results.findings.causes.faults import CRASHES
from stowplan_autoscaling.cosim.results.findings.causes.traits import Trait
from stowplan_autoscaling.cosim.results.findings.templates import number_range
from stowplan_autoscaling.cosim.results.findings.wording import has_trait
from stowplan_autoscaling.cosim.results.node_map import read_node_map
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.cosim.results.survey import HpaReading, StartedCluster, read_started, read_symptoms
from stowplan_autoscaling.inputs.keys import Key

from .findings import NODE_KEPT
from .merging import fault_of, with_real_figures
from .recorded_hpas import recorded_hpa_findings

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_ONE_OFF: Final = ("Pod", "Job", "CronJob", "PodGroup", "ScaledJob")
"""A run groups such pods under other names than the snapshot has."""


class Suspects:
    """The objects of a cluster about which a run may find more than the snapshot and the history show."""

    def __init__(self, whole: LoadedSimulation) -> None:
        self._whole = whole
        self.started = read_started(whole.source) or StartedCluster()
        self._symptoms = read_symptoms(whole.source)
        self._incidents = (
            {incident.workload for incident in whole.spec.recording.incidents} if whole.spec.recording else set()
        )
        self._recorded = list(recorded_hpa_findings(whole))
        self._names = {*self.started.unsettled, *self._incidents}
        for found in (*self._symptoms, *self._recorded):
            if not has_trait(found, Trait.CONCLUSIVE):
                self._names.update(found.objects)

    @property
    def need_run(self) -> bool:
        """Return whether a run may find a cause."""
        return bool(self._names)

    @property
    def need_load(self) -> bool:
        """Return whether a finding, or the trial of its fix, depends on the recorded load."""
        has_scaler = any(Key.parse(name).kind == "HorizontalPodAutoscaler" for name in self._names)
        crashes = any(fault_of(found) == CRASHES for found in self._symptoms)
        return bool(self._incidents or self._recorded) or has_scaler or crashes

    @property
    def broken_workloads(self) -> int:
        """Count the workloads that the snapshot shows as broken."""
        names = {name for found in self._symptoms for name in found.objects}
        return sum(bool(Key.parse(name).traits.name) for name in names)

    def explained_by(self, findings: Sequence[Finding]) -> list[Finding]:
        """Return the findings of a short run that are about the suspects, and that the snapshot does not contradict."""
        healthy = self._healthy()
        kept = []
        for found in findings:
            # Within minutes, it is chance which pods are moved or replaced. Such findings are left to the replay.
            if found.code == NODE_KEPT or has_trait(found, Trait.CHURN | Trait.PLANNED):
                continue
            if has_trait(found, Trait.OF_ONE_MOMENT):
                continue
            is_preempted = found.code == "pods-preempted" or found.evidence.get("reason") == "preempted"
            ends_pods = is_preempted or found.cost.outage_seconds > 0 or has_trait(found, Trait.LACKS_MEMORY)
            if ends_pods and healthy.issuperset(found.objects):
                continue
            if self._is_about_suspect(found):
                kept.append(found)
        return with_real_figures(kept, self.started.young_waits)

    def _is_about_suspect(self, found: Finding) -> bool:
        names = [name for name in (*found.objects, *found.involved) if Key.parse(name).namespace]
        if not names:
            # It is about a pool, or about the whole cluster.
            return self.need_run
        return any(name in self._names or Key.parse(name).kind in _ONE_OFF for name in names) and self.need_run

    def _healthy(self) -> set[str]:
        """Return the workloads whose pods all have a node and no symptom."""
        node_map = read_node_map(Path(self._whole.source).parent)
        pods = node_map.pods if node_map else ()
        troubled = {pod.owner for pod in pods if not pod.node} | self._incidents
        troubled.update(name for symptom in self._symptoms for name in symptom.objects)
        return {pod.owner for pod in pods} - troubled


def as_prediction(explanation: Finding, readings: Mapping[str, HpaReading]) -> Finding:
    """Return an explanation of a short run as a prediction. One about replicas starts from those of the snapshot."""
    explanation = replace(explanation, evidence={**explanation.evidence, "simulated": 1})
    subject, why = explanation.objects[0], explanation.why
    now = readings.get(subject)
    predicted = number_range([float(explanation.evidence.get("replicas", 0))], "replica")
    if now is None and "when" in explanation.evidence:
        title = explanation.title
    elif now is None:
        title = f"In a short simulation, {explanation.title}"
    elif "decided" in explanation.evidence:
        title = f"A short simulation shows that another rule would hold {subject} at {predicted} for a time"
    else:
        title = f"{subject} has {number_range([now.replicas], 'replica')}"
        if now.metric:
            metric = "CPU" if now.metric == "cpu" else now.metric
            title += f", and its HPA reads {now.value}% of the {metric} request against a target of {now.target}%"
        why = (f"A short simulation predicts {predicted}, for the following reason.", *why)
    return replace(explanation, title=title, why=why, message=" ".join([f"{title}.", *why]))
