"""Memory that still grows has shown no peak, and other memory is not mistaken for it."""

import numpy as np
import pytest

from stowplan_autoscaling.questions.fitting.usage.memory import still_grows

SHAPES = {
    "a leak": (lambda at: 20 + 200 * at, True),
    "a slow leak": (lambda at: 200 + 10 * at, True),
    "a late start": (lambda at: 100 + 300 * np.maximum(at - 0.7, 0), True),
    "a cache that fills ever more slowly": (lambda at: 256 * (1 - np.exp(-2 * at)), True),
    "a leak with a restart": (lambda at: 20 + 200 * (at % 0.7), True),
    "steady": (lambda at: 200 + 0 * at, False),
    "a slight creep": (lambda at: 200 + at, False),
    "a full cache": (lambda at: np.minimum(20 + 400 * at, 256), False),
    "one step": (lambda at: 100 + 50 * (at > 0.6), False),
    "a daily wave": (lambda at: 200 + 50 * np.sin(2 * np.pi * at), False),
}


@pytest.mark.parametrize("steps", [11, 288])
@pytest.mark.parametrize("shape", SHAPES)
def test_growth_is_told_from_other_shapes(shape, steps):
    size_at, grows = SHAPES[shape]
    assert still_grows(size_at(np.linspace(0, 1, steps))) == grows


@pytest.mark.parametrize("steps", [11, 288])
def test_noise_seldom_passes_for_growth_or_hides_it(steps):
    noise = np.random.default_rng(1).normal(200, 4, (300, steps))
    assert np.mean([still_grows(sizes) for sizes in noise + np.linspace(0, 2, steps)]) < 0.05
    assert np.mean([still_grows(sizes) for sizes in noise + np.linspace(0, 100, steps)]) > 0.98
