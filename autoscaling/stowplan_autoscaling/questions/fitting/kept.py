"""Keep a fit in its results directory, so that the next question about the same history reuses it."""

from __future__ import annotations

from collections.abc import Callable, Mapping, Sequence
from functools import cache
from hashlib import sha256
from pathlib import Path
from typing import Any, Final, NamedTuple

import msgspec
import numpy as np
from pydantic import BaseModel

import stowplan_autoscaling
import stowplan_scheduler
from stowplan_scheduler import __version__

from .output import DATA

FIT_FILE: Final = f"{DATA}/fit.json"


class Fit(NamedTuple):
    """The spec of the unchanged cluster, and its data files by path."""

    spec: dict[str, Any]
    files: dict[str, bytes]


class _Stored(msgspec.Struct):
    """The contents of FIT_FILE. `checksum` covers the spec and the files, which a user may have edited since."""

    key: str
    checksum: str
    spec: dict[str, Any]
    files: list[str]


class KeptFit:
    """The fit in the results directory `root`."""

    def __init__(self, root: str) -> None:
        self._root = root
        self._computed: dict[str, Fit] = {}
        self.was_reused = False

    def get(self, inputs: Sequence[object], compute: Callable[[], Fit]) -> Fit:
        """Return the kept fit if the same code made it from the same inputs, and a computed one otherwise.

        Every field of a dataclass among the inputs counts. The files include FIT_FILE, so writing them keeps the fit.
        """
        key = _digest(__version__, _code_digest(), *inputs)
        kept = _read(self._root, key)
        self.was_reused = kept is not None
        fitted = self._computed[key] = kept or self._computed.get(key) or compute()
        stored = _Stored(key, _checksum(fitted), fitted.spec, list(fitted.files))
        return Fit(fitted.spec, {**fitted.files, FIT_FILE: msgspec.json.encode(stored)})


def _read(root: str, key: str) -> Fit | None:
    """Return the fit in a results directory, or None unless it has this key and is intact."""
    try:
        stored = msgspec.json.decode(Path(root, FIT_FILE).read_bytes(), type=_Stored)
        if stored.key != key or not all(map(_is_data_file, stored.files)):
            return None
        fitted = Fit(stored.spec, {name: Path(root, name).read_bytes() for name in stored.files})
    except (OSError, ValueError, RecursionError, msgspec.DecodeError):
        return None
    return fitted if _checksum(fitted) == stored.checksum else None


def _is_data_file(name: str) -> bool:
    return name.startswith(f"{DATA}/") and ".." not in Path(name).parts


def _checksum(fitted: Fit) -> str:
    return _digest(msgspec.json.encode(fitted.spec), *fitted.files.items())


@cache
def _code_digest() -> str:
    """Return a digest of the fit's source code, because all commits between two releases have the same version."""
    packages = Path(stowplan_autoscaling.__file__).parent, Path(stowplan_scheduler.__file__).parent
    return _digest(*(path.read_bytes() for package in packages for path in sorted(package.rglob("*.py"))))


def _digest(*values: object) -> str:
    digest, encoder = sha256(), msgspec.msgpack.Encoder(enc_hook=_encodable)
    for value in values:
        digest.update(encoder.encode(value))
    return digest.hexdigest()


def _encodable(value: object) -> object:
    if isinstance(value, np.ndarray | np.generic):
        return sha256(value.tobytes()).digest()
    if isinstance(value, BaseModel):
        return value.model_dump(mode="json")
    if isinstance(value, Mapping):
        return dict(value)
    raise TypeError(f"a {type(value).__name__} cannot be part of the key of a fit")
