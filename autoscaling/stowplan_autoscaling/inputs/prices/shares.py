"""Split a node's price between its CPU, its memory and its GPUs."""

from __future__ import annotations

from collections.abc import Sequence
from typing import Final, TypeVar

import numpy as np
from numpy.typing import NDArray

from .generic import PER_CPU, PER_GIB

_Amount = TypeVar("_Amount", float, NDArray[np.float64])
_PER_BYTE: Final = PER_GIB / 2**30
RATES: Final = np.array([PER_CPU, _PER_BYTE])
GPU_SHARE: Final = 0.95
"""A GPU node is bought for its GPUs, and is of little use to others once they are taken."""


def price_share(allocatable: Sequence[float], size: Sequence[_Amount]) -> _Amount:
    """Return the share of a node's price that a pod pays. Both begin with cores, bytes and GPUs."""
    whole = allocatable[0] * PER_CPU + allocatable[1] * _PER_BYTE
    share = (size[0] * PER_CPU + size[1] * _PER_BYTE) / (whole or np.inf)
    if allocatable[2]:
        return (1 - GPU_SHARE) * share + GPU_SHARE * size[2] / allocatable[2]
    return share
