"""These names rehearse faults on a Simulation, as `stowplan drill` does."""

from stowplan_autoscaling.questions.drill.rehearsal import Rehearsal
from stowplan_autoscaling.questions.drill.result import DrillReport, DrillResult
from stowplan_autoscaling.questions.drill.settings import Settings

__all__ = ["DrillReport", "DrillResult", "Rehearsal", "Settings"]
