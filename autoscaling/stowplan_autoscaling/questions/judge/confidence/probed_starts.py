"""Say where the delay of a probe hides how long the real pods took to start."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.loading.owners import at, entries, target_of
from stowplan_autoscaling.cosim.results.notes import Note, note
from stowplan_autoscaling.inputs.spec.errors import some_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest

_DEFAULT_PERIOD: Final = 10
_LONG_DELAY: Final = 60
"""The answer about today names a delay from this many seconds."""


def long_delay_notes(loaded: LoadedSimulation) -> Iterator[Note]:
    """Yield a note on the autoscaled workloads whose start is hidden by a delay of a minute or more."""
    scaled = {target_of(hpa) for hpa in loaded.of("HorizontalPodAutoscaler")}
    if names := [name for name, delay in _hiding_delays(loaded).items() if name in scaled and delay >= _LONG_DELAY]:
        yield note("probed-start", _not_known(names), "a lower initialDelaySeconds may make them ready sooner")


def shorter_delay_notes(before: LoadedSimulation, after: LoadedSimulation) -> Iterator[Note]:
    """Yield a note on the workloads whose start is hidden by a delay that a change shortens."""
    delays = _hiding_delays(before)
    workloads = (manifest for manifest in after.objects if manifest.described in delays)
    gains = {workload.described: delays[workload.described] - _first_probe(workload)[0] for workload in workloads}
    if names := [name for name, gain in gains.items() if gain > 0]:
        sooner = f"new pods may be ready up to {seconds(max(gains.values()))} sooner than simulated"
        yield note("probed-start", _not_known(names), sooner)


def _not_known(names: list[str]) -> str:
    return f"the pods of {some_of(names, 2)} were ready at their first probe, so their real start-up time is not known"


def _hiding_delays(loaded: LoadedSimulation) -> dict[str, int]:
    """Return the delay of each workload of a real cluster whose fitted start ends at its first probe."""
    if loaded.spec.recording is None:
        return {}
    starts = {str(startup.target): startup.median / SECOND for startup in loaded.spec.kubelet.startups}
    delays = {}
    for workload in loaded.objects:
        if workload.described in starts:
            delay, period = _first_probe(workload)
            # The kubelet probes in steps of the period, so the first probe comes up to one period after the delay.
            if delay > period and abs(starts[workload.described] - delay) <= period:
                delays[workload.described] = delay
    return delays


def _first_probe(workload: Manifest) -> tuple[int, int]:
    """Return the longest initialDelaySeconds among the probes that decide readiness, and that probe's period."""
    containers = entries(workload.pod_spec, "containers")
    probes = [at(container, kind) for container in containers for kind in ("readinessProbe", "startupProbe")]
    times = [(probe.get("initialDelaySeconds") or 0, probe.get("periodSeconds") or _DEFAULT_PERIOD) for probe in probes]
    return max(times, default=(0, _DEFAULT_PERIOD))
