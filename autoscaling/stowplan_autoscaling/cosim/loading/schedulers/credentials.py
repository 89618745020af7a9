"""Keep the credentials of the profiles in a stored Simulation in memory. Its file has the mask in their place."""

from __future__ import annotations

import json
from collections.abc import Callable
from typing import Any, Final

from stowplan_autoscaling.cosim.loading.owners import at, entries, put
from stowplan_autoscaling.cosim.loading.schema.plugin_args import MASK, masked_configuration
from stowplan_autoscaling.inputs.leaves import Object

_CONFIGURATION: Final = ("spec", "schedulerProfiles", "configuration")
"""This path holds for a Simulation, and for each of its candidates."""

_given: dict[tuple[str, str], Object] = {}
"""What this process has masked, by its place and its masked form. Runs get theirs with the loaded Simulation."""


def withheld(configuration: Object, place: str = "spec") -> Object:
    """Return a scheduler's configuration as it may be stored. This process still loads it with its credentials.

    Today's and a proposed one may differ only under the mask, so each has a `place` of its own.
    """
    masked = masked_configuration(configuration)
    if masked != configuration:
        _given[place, _text(masked)] = configuration
    return masked


def restored(stored: Object, place: str = "spec") -> Object:
    """Return a stored configuration with the credentials that this process has withheld from it."""
    return _given.get((place, _text(stored)), stored)


def without_credentials(simulation: Any) -> Any:
    """Return the plain values of a Simulation, with each configuration `withheld`."""
    return _with_configurations(simulation, withheld)


def masked_simulation(simulation: Any) -> Any:
    """Return the plain values of a Simulation that this process does not run, with its credentials masked for good."""
    return _with_configurations(simulation, masked_configuration)


def with_credentials(simulation: Any) -> Any:
    """Return the plain values of a Simulation, with the credentials that this process has withheld from it."""
    return _with_configurations(simulation, restored)


def has_masked_candidate(simulation: Any) -> bool:
    """Return whether a candidate's profile has a masked credential, which another process cannot fill in."""
    candidates = entries(at(simulation, "spec"), "candidates")
    return any(MASK in _text(at(candidate, *_CONFIGURATION)) for candidate in candidates)


def _with_configurations(value: Any, replaced: Callable[[Object], Object]) -> Any:
    """Return a Simulation or a candidate with other configurations. Malformed parts stay for the loader to refuse."""
    configuration = at(value, *_CONFIGURATION)
    if entries(configuration, "profiles") == configuration.get("profiles"):
        value = put(value, _CONFIGURATION, replaced(configuration))
    candidates = at(value, "spec").get("candidates")
    if isinstance(candidates, list):
        value = put(value, ("spec", "candidates"), [_with_configurations(each, replaced) for each in candidates])
    return value


def _text(configuration: Object) -> str:
    return json.dumps(configuration, sort_keys=True, default=str)
