"""Random numbers by name: one stream per purpose and entity, so that two runs that differ elsewhere meet the same luck.

A draw depends on (seed, purpose, key) and on how often that very stream was asked before, never on what other streams
did. Candidates of a comparison that share a seed therefore share their random numbers (common random numbers).
"""

from __future__ import annotations

import hashlib
from typing import Final

import numpy as np
import numpy.typing as npt

Seeds = npt.NDArray[np.uint64]


class Streams:
    """All random streams of one run."""

    def __init__(self, seed: int) -> None:
        self._root = seed
        self.is_used = False
        """Whether anything depends on the seed."""
        self._generators: dict[tuple[str, str], np.random.Generator] = {}

    @property
    def seed(self) -> int:
        """Return the seed of the run. Every draw goes through here."""
        self.is_used = True
        return self._root

    def generator(self, purpose: str, key: str = "") -> np.random.Generator:
        """The stream of a purpose ("pull", "boot", "arrivals") for an entity (a pod's or node's name)."""
        found = self._generators.get((purpose, key))
        if found is None:
            found = self._generators[purpose, key] = np.random.default_rng(self._seed(purpose, key))
        return found

    def uniform(self, purpose: str, key: str = "") -> float:
        """One number in [0, 1) that depends on the seed and the names only: asked twice, it is the same."""
        return self.own_seed(purpose, key) / (1 << 53)

    def own_seed(self, purpose: str, key: str) -> int:
        """53 bits that depend on the seed and the names only: an entity's stream for `uniforms`."""
        return self._seed(purpose, key) >> 75

    def _seed(self, purpose: str, key: str) -> int:
        digest = hashlib.blake2b(f"{self.seed}\0{purpose}\0{key}".encode(), digest_size=16).digest()
        return int.from_bytes(digest, "big")


# These are arrays without dimensions, because numpy converts a scalar into one at each use.
_STEP: Final = np.array(0x9E3779B97F4A7C15, np.uint64)
_FIRST: Final = np.array(0xBF58476D1CE4E5B9, np.uint64)
_SECOND: Final = np.array(0x94D049BB133111EB, np.uint64)
_ONE, _11, _27, _30, _31 = (np.array(number, np.uint64) for number in (1, 11, 27, 30, 31))


def uniforms(seed: Seeds, draw: npt.NDArray[np.int64]) -> npt.NDArray[np.float64]:
    """Number `draw[i]` of the stream `seed[i]`, in [0, 1): SplitMix64 (Steele, Lea and Flood, 2014)."""
    x = seed + (draw.astype(np.uint64) + _ONE) * _STEP
    x ^= x >> _30
    x *= _FIRST
    x ^= x >> _27
    x *= _SECOND
    x ^= x >> _31
    x >>= _11
    drawn: npt.NDArray[np.float64] = x.astype(np.float64)
    drawn *= 2.0**-53
    return drawn
