"""Make the curves of the workloads whose autoscalers the candidates change."""

from __future__ import annotations

from collections.abc import Collection, Iterator
from typing import Final

import numpy as np

from stowplan_autoscaling.base.text.amounts import counted
from stowplan_autoscaling.cosim.results.levels import rounded
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.questions.runs.measuring import Measures, RunCurve

READY: Final = "changedReady"
UTILIZATION: Final = "changedUtilization"


def changed_curves(run: Measures, workloads: Collection[str]) -> Iterator[RunCurve]:
    """Yield the ready replicas and the CPU utilization of the workloads together, if the run has them for all."""
    footprints = [footprint for name, footprint in run.footprints.items() if name in workloads]
    if not workloads or sum(bool(own.ready and own.utilization) for own in footprints) < len(workloads):
        return
    whose = Key.parse(next(iter(workloads))).path if len(workloads) == 1 else counted(len(workloads), "workload")
    ready = np.sum([footprint.ready for footprint in footprints], axis=0)
    yield RunCurve(
        name=READY, title=f"Ready replicas of {whose}", unit="pods", values=tuple(map(rounded, ready.tolist()))
    )
    weights = [footprint.cpu_requested for footprint in footprints]
    if any(weights) and any(footprint.cpu_used for footprint in footprints):
        shares = np.average([footprint.utilization for footprint in footprints], axis=0, weights=weights)
        values = tuple(map(rounded, shares.tolist()))
        yield RunCurve(name=UTILIZATION, title=f"CPU utilization of {whose}", unit="share", values=values)
