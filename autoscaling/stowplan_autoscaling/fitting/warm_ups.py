"""Find the CPU that new pods use after they are ready, where an autoscaler took that CPU for load.

Load comes before the pods that serve it. A warm-up begins with each pod, and ends a fixed time later.
"""

from __future__ import annotations

from typing import Final, NamedTuple

import numpy as np

from .history import Floats, History
from .startup_usage import mean_pods, start_spans
from .workloads import Workload

_LENGTHS: Final = range(60, 601, 30)
_FEWEST_STARTS: Final = 3
_EXPLAINED: Final = 0.8
"""New pods must explain this share of the changes in CPU use around their starts."""
_SCALED_OUT: Final = 1.5
_NO_POD: Final = 1e-6
"""A mean count of pods below this is an error of rounding."""


class WarmUp(NamedTuple):
    """Each new pod used `cores` more for `seconds` after it was ready, and the replicas rose meanwhile.

    `cpu` is the part of the workload's cores at `History.times` that went into starts and warm-ups.
    """

    seconds: int
    cores: float
    cpu: Floats
    replicas_before: int
    most_replicas: int


def warm_up_of(workload: Workload, history: History) -> WarmUp | None:
    """Return the warm-up of a workload with an autoscaler, or None unless the history clearly shows one."""
    (begins, ends), replicas = start_spans(workload), workload.replicas
    if replicas is None or len(begins) < _FEWEST_STARTS:
        return None
    changes, starting = np.diff(workload.cpu), mean_pods(begins, ends, history)
    is_near = (mean_pods(begins, ends + _LENGTHS[-1] + history.rate_window, history) > _NO_POD)[1:]
    is_near &= ~np.isnan(changes)
    if not changes[is_near].any():
        return None

    def fitted(*pods: Floats) -> tuple[float, Floats]:
        """Return the share of the changes that these counts of pods leave unexplained, and the cores of one pod."""
        steps = np.diff(pods).T[is_near]
        cores = np.linalg.lstsq(steps, changes[is_near])[0].astype(np.float64)
        return float(((changes[is_near] - steps @ cores) ** 2).sum() / (changes[is_near] ** 2).sum()), cores

    seconds = min(_LENGTHS, key=lambda length: fitted(starting, mean_pods(ends, ends + length, history))[0])
    warming = mean_pods(ends, ends + seconds, history)
    unexplained, (start_cores, cores) = fitted(starting, warming)
    usual = float(np.nanmedian(workload.cpu / np.fmax(replicas, 1)))
    if unexplained > min(1 - _EXPLAINED, fitted(starting)[0] / 2) or cores < usual:
        return None
    before, most = _largest_rise(replicas, starting + warming > _NO_POD)
    if most < _SCALED_OUT * before:
        return None
    cpu = np.fmin(max(start_cores, 0.0) * starting + cores * warming, np.nan_to_num(workload.cpu))
    return WarmUp(seconds, round(float(cores), 2), cpu, before, most)


def _largest_rise(replicas: Floats, has_new_pods: np.typing.NDArray[np.bool_]) -> tuple[int, int]:
    """Return the first and the highest count of replicas in the stretch with new pods in which they rose most."""
    indexes = np.flatnonzero(has_new_pods & (replicas > 0))
    stretches = [replicas[part] for part in np.split(indexes, np.flatnonzero(np.diff(indexes) > 1) + 1) if len(part)]
    rises = [(int(counts[0]), int(counts.max())) for counts in stretches]
    return max(rises, key=lambda rise: rise[1] / rise[0], default=(1, 1))
