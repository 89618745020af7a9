"""Find the gangs that a change leaves with fewer pods than their minMember. One that runs shows that in no run."""

from __future__ import annotations

from collections import Counter
from collections.abc import Iterator
from typing import TYPE_CHECKING

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.cosim.loading.owners import at
from stowplan_autoscaling.cosim.loading.queries.replicas import replica_bounds
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.cosim.results.review import StaticFinding
from stowplan_autoscaling.inputs.keys import REPLICATED
from stowplan_scheduler.gangs import LABEL

from .failures import stated_check

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def newly_short_gangs(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[StaticFinding]:
    """Yield a side effect for each gang that could not start again only with the change."""
    earlier = {group for group, _, _ in _short_gangs(before)}
    for group, pods, minimum in _short_gangs(after):
        if group not in earlier:
            symptom = f"leaves {group} unable to start once all of its pods have stopped"
            reason = f"its minMember is {minimum}, and its workloads have {counted(pods, 'pod')}"
            found = Finding(fix=f"set minMember to at most {pods}, or add replicas")
            yield stated_check(after.candidate, "reference", group, (symptom, reason), found, subject="It")


def _short_gangs(loaded: LoadedSimulation) -> Iterator[tuple[str, int, int]]:
    """Yield each PodGroup with its pods and its minimum, if only replicas make its pods and they are too few."""
    bounds = replica_bounds(loaded)
    pods: Counter[tuple[str, str]] = Counter()
    uncounted = set()
    for workload in loaded.objects:
        name = workload.pod_labels.get(LABEL)
        if not name or workload.controller.get("kind") in REPLICATED:
            continue
        if workload.kind in REPLICATED and workload.described not in bounds:
            pods[workload.namespace, name] += workload.replicas
        else:
            uncounted.add((workload.namespace, name))
    for group in loaded.of("PodGroup"):
        key, minimum = (group.namespace, group.name), at(group.value, "spec").get("minMember") or 0
        if key not in uncounted and 0 < pods[key] < minimum:
            yield group.described, pods[key], minimum
