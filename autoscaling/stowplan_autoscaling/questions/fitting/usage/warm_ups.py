"""Find the CPU that new pods use after they are ready, where an autoscaler took that CPU for load.

Load comes before the pods that serve it. A warm-up begins with each pod, and ends a fixed time later.
"""

from __future__ import annotations

from typing import Final, NamedTuple

import numpy as np

from stowplan_autoscaling.questions.fitting.history import Floats, History
from stowplan_autoscaling.questions.fitting.workloads import Workload

from .startup_usage import mean_pods, start_spans

_LENGTHS: Final = range(60, 601, 30)
_FEWEST_STARTS: Final = 3
_EXPLAINED: Final = 0.8
"""New pods must explain this share of the changes in CPU use around their starts."""
_SCALED_OUT: Final = 1.5
_SCRAPE_LAG: Final = 30
"""A change of the replicas shows in their series within this many seconds."""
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
    before, most = _largest_rise(replicas, starting + warming > _NO_POD, begins, history)
    if most < _SCALED_OUT * before:
        return None
    cpu = np.fmin(max(start_cores, 0.0) * starting + cores * warming, np.nan_to_num(workload.cpu))
    return WarmUp(seconds, round(float(cores), 2), cpu, before, most)


def _largest_rise(
    replicas: Floats, has_new_pods: np.typing.NDArray[np.bool_], begins: Floats, history: History
) -> tuple[int, int]:
    """Return the first and the highest count of replicas in the stretch with new pods in which they rose most.

    A stretch that begins with a scale-out does not count. Load caused it, and a spike of load looks like a warm-up.
    """
    indexes = np.flatnonzero(has_new_pods & (replicas > 0))
    rises = []
    for stretch in np.split(indexes, np.flatnonzero(np.diff(indexes) > 1) + 1):
        if not len(stretch) or stretch[0] == 0:
            continue
        next_begins = begins[begins >= history.times[stretch[0] - 1]]
        if len(next_begins) and _keeps_replicas(replicas, history.times, float(next_begins[0])):
            rises.append((int(replicas[stretch[0]]), int(replicas[stretch].max())))
    return max(rises, key=lambda rise: rise[1] / rise[0], default=(1, 1))


def _keeps_replicas(replicas: Floats, times: Floats, start: float) -> bool:
    """Return whether a pod started without a change of the replicas, as in a release."""
    before, after = replicas[times <= start - _SCRAPE_LAG], replicas[times >= start + _SCRAPE_LAG]
    return bool(len(before) and len(after) and before[-1] == after[0])
