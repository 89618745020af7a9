"""Word a message for a user who gave options, and never saw the Simulation that a command wrote from them."""

from __future__ import annotations

from contextlib import AbstractContextManager
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.text.terms import simulation_terms

if TYPE_CHECKING:
    from .simulation import Simulation

WRITTEN_NAME: Final = "plan"
"""The name of the Simulations that `plan`, `tune` and `drill` write."""

MIGRATED_SNAPSHOT: Final = "data/migrated.json"
_WRITTEN_SNAPSHOTS: Final = ("data/cluster.json", MIGRATED_SNAPSHOT)


def is_from_options(simulation: Simulation) -> bool:
    """Return whether a command wrote the Simulation."""
    return simulation.metadata.name == WRITTEN_NAME and simulation.spec.cluster.snapshot.endswith(_WRITTEN_SNAPSHOTS)


def terms_of(simulation: Simulation) -> AbstractContextManager[None]:
    """Return the context in which messages about a Simulation have the terms that its user knows."""
    return simulation_terms(knows_fields=not is_from_options(simulation))
