"""The kind Simulation as a custom resource: the spec of `stowplan simulate -f`, an envelope and a status.

A custom resource has no files beside it, so the fields that name files must be empty.
"""

from __future__ import annotations

from typing import Final, Literal

from stowplan_autoscaling.inputs.spec.base import Part, needed, option, parts
from stowplan_autoscaling.inputs.spec.simulation import KIND, SimulationSpec

from .envelope import Conditions, ModelStatus, ObjectMeta
from .run_status import LastResult, RunResult, Summary

__all__ = ["FILE_CHOICES", "FILE_FIELDS", "KIND", "Simulation", "SimulationStatus"]

FILE_FIELDS: Final = (
    "spec.instanceTypesFile",
    "spec.cluster.files",
    "spec.cluster.snapshot",
    "spec.schedulerProfiles.file",
    "spec.workloads.files",
    "spec.prices.file",
)
"""Fields that only `stowplan simulate -f` can follow."""

FILE_CHOICES: Final = (("spec.demand[].series", "csv"), ("spec.demand[]", "trace"))
"""Mappings of which one choice is made, and the choice that needs a file."""


class SimulationStatus(ModelStatus):
    """Whether it is valid, and how its run went."""

    conditions: Conditions = parts(
        "Accepted; Ready: it runs, or ran; Succeeded and Finished, with spec.run; Harmless, with spec.change. "
        "StatusRefused is added while the API server refuses the status of a run that is under way.",
        max_length=16,
    )
    summary: Summary | None = option(None, "The answer to this generation, in short.")
    result: RunResult | None = option(None, "The run of this generation. Absent without spec.run.")
    last_result: LastResult | None = option(None, "The last run that was completed, of any generation.")


class Simulation(Part):
    """One cluster in virtual time: what happens to these workloads on these nodes under this demand."""

    api_version: Literal["stowplan.io/v1alpha1"] = needed("stowplan.io/v1alpha1.")
    kind: Literal["Simulation"] = needed("Simulation.")
    metadata: ObjectMeta = needed("Standard object metadata.")
    spec: SimulationSpec = needed("What is simulated.")
    status: SimulationStatus = option({}, "Whether it is valid, and how its run went.")
