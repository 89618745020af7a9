"""The CPU of pods that only wait to be scaled to zero is no load."""

import numpy as np
import pytest

from stowplan_autoscaling.questions.fitting.usage.idle import idle_before_zero


@pytest.mark.parametrize(
    ("per_pod", "pods", "idle"),
    [
        ([0, 0.45, 0.005, 0.008, 0], [0, 4, 4, 4, 0], [2, 3]),
        ([0.005, 0.45, 0.005, 0, 0.45, 0.004, 0], [4, 4, 1, 0, 2, 2, 0], [2, 5]),
        ([0, 0.45, 0.45, 0.45, 0], [0, 4, 4, 4, 0], []),
        ([0, 0.45, 0.005, 0.005, 0.005], [0, 4, 4, 4, 1], []),
        ([0, 2, 0.1, 0.1, 0], [0, 4, 4, 4, 0], []),
        ([0, 0.02, 0.01, 0.01, 0], [0, 4, 4, 4, 0], []),
        ([0, 0], [0, 0], []),
    ],
    ids=["cooldown", "twice", "busy-to-the-end", "never-zero", "light-work", "quiet-service", "no-pods"],
)
def test_only_the_quiet_end_of_a_busy_time_is_idle(per_pod, pods, idle):
    pods = np.array(pods, dtype=float)
    assert np.flatnonzero(idle_before_zero(pods * per_pod, pods)).tolist() == idle
