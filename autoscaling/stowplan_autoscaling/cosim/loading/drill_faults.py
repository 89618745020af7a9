"""Add a fault to a loaded drill, or take its faults away, without reading its objects again."""

from __future__ import annotations

from collections.abc import Mapping
from dataclasses import replace
from hashlib import sha256
from typing import Any

from pydantic import ValidationError

from stowplan_autoscaling.inputs.errors import FieldError, InputError
from stowplan_autoscaling.inputs.spec.errors import field_error
from stowplan_autoscaling.inputs.spec.faults import DrillSpec, Fault

from .checks.totals import loads_of
from .demand.loads import Clock
from .load import LoadedSimulation
from .manifests import Files


def without_faults(loaded: LoadedSimulation) -> LoadedSimulation:
    """Return the simulation as it runs before its first fault."""
    spec = loaded.spec.model_copy(update={"faults": ()})
    return replace(
        loaded,
        simulation=loaded.simulation.model_copy(update={"spec": spec}),
        loads={name: load.calm or load for name, load in loaded.loads.items()},
    )


def with_fault(calm: LoadedSimulation, written: Mapping[str, Any], until: str) -> LoadedSimulation:
    """Return a drill with one entry in spec.faults, and with this spec.drill.until. Raise InputError."""
    try:
        fault = Fault.model_validate(written)
    except ValidationError as error:
        raise InputError.of(calm.source, "fault", field_error(error, Fault)) from None
    drill = (calm.spec.drill or DrillSpec()).model_copy(update={"until": until})
    spec = calm.spec.model_copy(update={"faults": (fault,), "drill": drill})
    loads = calm.loads
    if fault.traffic is not None:
        try:
            loads = loads_of(spec, Clock.of(spec, Files(calm.source)))
        except FieldError as error:
            raise InputError.of(calm.source, f"traffic x{fault.traffic.factor:g}", error) from None
    return replace(
        calm,
        simulation=calm.simulation.model_copy(update={"spec": spec}),
        loads=loads,
        digest=sha256(f"{calm.digest} {fault.model_dump_json()} {until}".encode()).hexdigest(),
    )
