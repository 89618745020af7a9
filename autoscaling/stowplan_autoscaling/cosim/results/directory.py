"""The results directory of a comparison. It is used only if it is empty or was written by Stowplan."""

from __future__ import annotations

from collections.abc import Iterator
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final

import msgspec

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.result_files import listing
from stowplan_autoscaling.inputs.formats.sources import RESULTS_MARKER

from .locking import locked, unwritable
from .records import SUMMARY_FILE
from .report import SCHEMA as RUN_SCHEMA

MARKER_FILE: Final = RESULTS_MARKER
_MARKER: Final = b"This directory holds results of Stowplan.\n"

COMPARISON_SCHEMA: Final = "stowplan.io/comparison/v1"
"""Changes when a field changes its meaning or goes; new fields may come at any time."""

COMPARISON_FILE: Final = "comparison.json"
RUNS_FOLDER: Final = "runs"


class _Head(msgspec.Struct):
    schema: str


@contextmanager
def claimed(root: str) -> Iterator[None]:
    """Creates, locks, marks and lists the directory. Raises InputError if it is in use, or holds something else."""
    folder = Path(root)
    with locked(folder), ExitStack() as stack:
        try:
            names = sorted(path.name for path in folder.iterdir())
            if MARKER_FILE not in names:
                if names and not _is_of_first_release(folder):
                    message = f"holds {names[0]} and no earlier comparison: name an empty or a new directory"
                    raise InputError(root, "", "", message)
                (folder / MARKER_FILE).write_bytes(_MARKER)
            stack.enter_context(listing(folder))
        except OSError as error:
            raise unwritable(folder, error) from None
        yield


def claim(root: str) -> None:
    """Creates and marks the directory without keeping it locked. Raises InputError as `claimed` does."""
    with claimed(root):
        pass


def _is_of_first_release(folder: Path) -> bool:
    """Those have no marker. One that was killed has runs, but no comparison yet."""
    summaries = folder.glob(f"{RUNS_FOLDER}/*/seed-*/{SUMMARY_FILE}")
    return _schema(folder / COMPARISON_FILE) == COMPARISON_SCHEMA or any(
        _schema(path) == RUN_SCHEMA for path in summaries
    )


def _schema(path: Path) -> str:
    try:
        return msgspec.json.decode(path.read_bytes(), type=_Head).schema
    except (OSError, msgspec.MsgspecError, RecursionError):
        return ""
