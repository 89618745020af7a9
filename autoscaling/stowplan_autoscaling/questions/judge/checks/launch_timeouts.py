"""Keep a lucky or an assumed boot time from hiding a timeout that new nodes do not meet."""

from __future__ import annotations

import dataclasses
from collections.abc import Iterator
from math import exp
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import MINUTE, SECOND
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.inputs.spec.gaps import new_gap
from stowplan_autoscaling.inputs.spec.node_pools import BootTime
from stowplan_autoscaling.inputs.spec.node_starts import providers_of
from stowplan_autoscaling.inputs.spec.recording import MeasuredTime

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.inputs.spec.recording import Gap

_NINTH_DECILE: Final = 1.2816
"""Nine in ten values of a normal distribution are at most this many standard deviations above its mean."""
_SAFE_TIMEOUT: Final = 3 * MINUTE
"""Below this, the verdict depends on how fast the cluster's own nodes boot."""


def with_slow_boots(simulation: LoadedSimulation) -> LoadedSimulation:
    """Return a simulation in which every node boots as long as the slowest tenth does at least."""
    spec = simulation.spec
    boots = {pool: provider.boot for pool, provider in providers_of(spec).items()}
    slow = {pool: int(boot.median * exp(_NINTH_DECILE * boot.sigma)) for pool, boot in boots.items()}
    boot = spec.provider.boot.model_copy(update={"median": slow[""], "sigma": 0.0})
    spec = spec.model_copy(update={"provider": spec.provider.model_copy(update={"boot": boot})})
    if spec.recording is not None:
        # Of two entries about one pool, the later counts.
        more = [
            MeasuredTime.model_construct(timing="NodeBoot", value=slow[pool], nodes=0, subject=pool) for pool in slow
        ]
        recording = spec.recording.model_copy(update={"measured": (*spec.recording.measured, *more)})
        spec = spec.model_copy(update={"recording": recording})
    return dataclasses.replace(simulation, simulation=simulation.simulation.model_copy(update={"spec": spec}))


def unknown_boot_time(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[Gap]:
    """Yield a gap if a change leaves new nodes little time to register, and their boot time is only assumed."""
    old, new = before.spec.supply.registration_limit, after.spec.supply.registration_limit
    if new < min(old, _SAFE_TIMEOUT) and after.spec.provider.boot == BootTime():
        reason = f"new nodes get {seconds(new / SECOND)} to register, and too few scale-ups show how long they need"
        yield new_gap("boot-time-not-known", reason)
