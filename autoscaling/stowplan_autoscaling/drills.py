"""Rehearses faults on a Simulation: writes a candidate for each drill, has the engine run it, and judges the result."""

from stowplan_autoscaling.questions.drill.rehearsal import Rehearsal
from stowplan_autoscaling.questions.drill.result import DrillReport, DrillResult
from stowplan_autoscaling.questions.drill.settings import Settings

__all__ = ["DrillReport", "DrillResult", "Rehearsal", "Settings"]
