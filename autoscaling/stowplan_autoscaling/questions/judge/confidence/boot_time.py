"""Name the assumed boot time of nodes, for plans and drills."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING

from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.base.text.terms import Term, field_advice
from stowplan_autoscaling.cosim.results.notes import Note, note
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.node_pools import BootTime
from stowplan_autoscaling.inputs.spec.node_starts import provider_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation


def pools_with_assumed_boot(loaded: LoadedSimulation) -> list[str]:
    """Return the pools whose boot time neither the cluster nor the user has given."""
    return [pool.name for pool in loaded.pools if provider_of(loaded.spec, pool.name).boot == BootTime()]


def boot_time_notes(loaded: LoadedSimulation, *, is_decisive: bool) -> Iterator[Note]:
    """Yield the note on the default boot time, unless the cluster or the user has given another."""
    boot = loaded.spec.provider.boot
    if pools := pools_with_assumed_boot(loaded):
        subject = f" of {some_of(pools)}" if len(pools) < len(loaded.pools) else ""
        remedy = f"if yours take longer, set {Term.BOOT_TIME}"
        yield note(
            "boot-time",
            f"a new node{subject} is assumed to register {seconds(boot.median / 1e9)} after its launch",
            remedy=remedy if is_decisive else field_advice(remedy),
            is_decisive=is_decisive,
        )
