"""Quick questions about arrays of flags.

`ndarray.all()`, `any()` and `flatnonzero` go through Python; for a few hundred rows that is most of their cost.
The position of the smallest or largest element is found in C, and stops at the first hit for booleans.
"""

from __future__ import annotations

from typing import Any

import numpy as np
from numpy.typing import NDArray


def all_true(flags: NDArray[Any]) -> bool:
    """Whether every element is true (non-zero, for arrays without negative numbers)."""
    return not flags.size or bool(flags.item(flags.argmin()))


def any_true(flags: NDArray[Any]) -> bool:
    """Whether some element is true (non-zero, for arrays without negative numbers)."""
    return bool(flags.size) and bool(flags.item(flags.argmax()))


def true_at(flags: NDArray[np.bool_]) -> NDArray[np.intp]:
    """The positions of the true elements of an array of one dimension, ascending."""
    return flags.nonzero()[0]
