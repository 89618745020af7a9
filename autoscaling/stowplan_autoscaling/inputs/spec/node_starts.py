"""Combine spec.provider with the start-up times that were measured for single pools."""

from __future__ import annotations

from typing import TYPE_CHECKING, Final

from .node_pools import BootTime, ProviderSpec

if TYPE_CHECKING:
    from .recording import MeasuredTime, Timing
    from .simulation import SimulationSpec

_BOOT_SPREAD: Final = 30 * 10**9
"""The standard deviation of a measured boot is at most this many nanoseconds. The default is that of a short boot."""


def _times_of(provider: ProviderSpec) -> dict[Timing, int]:
    return {"NodeBoot": provider.boot.median, "NodeReady": provider.initialization}


DEFAULT_TIMES: Final = _times_of(ProviderSpec())


def used_measurements(spec: SimulationSpec) -> list[MeasuredTime]:
    """Return the measured timings, without those for which somebody has put another value into spec.provider."""
    measured = spec.recording.measured if spec.recording else ()
    fitted = DEFAULT_TIMES | {each.timing: each.value for each in measured if not each.subject}
    # A measured time is rounded to seconds.
    stated = {timing for timing, value in _times_of(spec.provider).items() if abs(value - fitted[timing]) >= 10**9}
    return [each for each in measured if each.timing not in stated]


def provider_of(spec: SimulationSpec, pool: str) -> ProviderSpec:
    """Return spec.provider as it applies to the new nodes of a pool."""
    used = [each for each in used_measurements(spec) if each.subject in {"", pool}]
    times = _times_of(spec.provider) | {each.timing: each.value for each in used if each.subject}
    sigma = spec.provider.boot.sigma
    if sigma == BootTime().sigma and any(each.timing == "NodeBoot" for each in used):
        sigma = min(sigma, _BOOT_SPREAD / times["NodeBoot"])
    boot = spec.provider.boot.model_copy(update={"median": times["NodeBoot"], "sigma": sigma})
    return spec.provider.model_copy(update={"boot": boot, "initialization": times["NodeReady"]})


def providers_of(spec: SimulationSpec) -> dict[str, ProviderSpec]:
    """Return the provider of each pool that has times of its own, and that of all others under an empty name."""
    pools = [each.subject for each in used_measurements(spec) if each.timing in DEFAULT_TIMES]
    return {pool: provider_of(spec, pool) for pool in ("", *pools)}
