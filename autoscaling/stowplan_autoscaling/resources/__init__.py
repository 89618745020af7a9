"""The kind Simulation (stowplan.io/v1alpha1): its models, its schema, and how it is read.

loaded = load_simulation("simulation.yaml")      # InputError: one line with the path in the YAML
loaded.spec                                      # the models: durations in nanoseconds, quantities as numbers
loaded.objects, loaded.scheduler, loaded.loads   # what it names, read and checked
"""

from __future__ import annotations

from stowplan_autoscaling.cosim.loading.checks.faults import fault_nodes
from stowplan_autoscaling.cosim.loading.demand.loads import Load
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation, load_simulation, parse_simulation
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.typed import typed_object
from stowplan_autoscaling.cosim.loading.workloads.autoscalers import autoscaler_of, scaled_object_of
from stowplan_autoscaling.inputs.spec.schema import reference_text, schema_text, simulation_schema
from stowplan_autoscaling.inputs.spec.simulation import API_VERSION, KIND, Simulation, SimulationSpec
from stowplan_autoscaling.inputs.spec.values import format_duration, parse_duration

__all__ = [
    "API_VERSION",
    "KIND",
    "Load",
    "LoadedSimulation",
    "Manifest",
    "Simulation",
    "SimulationSpec",
    "autoscaler_of",
    "fault_nodes",
    "format_duration",
    "load_simulation",
    "parse_duration",
    "parse_simulation",
    "reference_text",
    "scaled_object_of",
    "schema_text",
    "simulation_schema",
    "typed_object",
]
