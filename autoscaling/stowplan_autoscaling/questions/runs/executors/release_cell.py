"""Run one side of a rehearsal of releases with one seed, and keep its result in a folder."""

from __future__ import annotations

from collections.abc import Callable
from contextlib import suppress
from dataclasses import replace
from pathlib import Path
from typing import TYPE_CHECKING, Final

import msgspec

from stowplan_autoscaling.cosim.engine.rehearsals.releases import ReleasedCluster, StalledError
from stowplan_autoscaling.cosim.loading.queries.replicas import usual_replicas
from stowplan_autoscaling.cosim.results.releases import Reading, ReleaseRun
from stowplan_autoscaling.cosim.results.report import report_bytes
from stowplan_autoscaling.inputs.formats.result_files import write_result
from stowplan_autoscaling.questions.runs.monthly.conditions import scale_down_wait
from stowplan_scheduler import __version__

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation

_RELEASES_FILE: Final = "releases.json"
_ROUNDS: Final = 3
_DRAIN_SECONDS: Final = 180
"""After its timer, a node autoscaler needs up to this long to look at a node again and to remove it."""


def run_releases(
    loaded: LoadedSimulation, folder: str, progress: Callable[[float], None], stop: Callable[[], bool]
) -> None:
    """Release the workloads in `loaded.released`, and write the result. Raises StoppedError, LivelockError, OSError."""
    quiet = scale_down_wait(loaded) + _DRAIN_SECONDS
    cluster = ReleasedCluster(_without_interruptions(loaded), usual_replicas(loaded), quiet, stop)
    start = cluster.settled()
    rounds: list[Reading] = []
    with suppress(StalledError):
        for number in range(_ROUNDS):
            # The share stays below 1, which would say that the run has ended.
            cluster.release_all(number, lambda share: progress((len(rounds) + 0.9 * share) / _ROUNDS), start.pending)
            rounds.append(cluster.settled())
    run = ReleaseRun(
        digest=loaded.digest,
        version=__version__,
        start=start,
        rounds=tuple(rounds),
        misplacements=cluster.misplacements,
    )
    if cluster.stalls:
        stall = cluster.stalls[0]
        run = msgspec.structs.replace(run, stalled=stall.workload, holdup=stall.holdup, is_rejected=stall.is_rejected)
    write_result(Path(folder, _RELEASES_FILE), report_bytes(run))


def stored_releases(folder: str, digest: str) -> ReleaseRun | None:
    """Return the result in a folder, or None unless this version made it from the same input."""
    try:
        run = msgspec.json.decode(Path(folder, _RELEASES_FILE).read_bytes(), type=ReleaseRun)
    except (OSError, msgspec.DecodeError):
        return None
    return run if (run.digest, run.version) == (digest, __version__) else None


def _without_interruptions(loaded: LoadedSimulation) -> LoadedSimulation:
    """Return the simulation without interruptions of spot nodes, with which a large cluster would never settle."""
    provider = loaded.spec.provider
    spot = provider.spot.model_copy(update={"interruptions_per_hour": 0.0})
    spec = loaded.spec.model_copy(update={"provider": provider.model_copy(update={"spot": spot})})
    return replace(loaded, simulation=loaded.simulation.model_copy(update={"spec": spec}))
