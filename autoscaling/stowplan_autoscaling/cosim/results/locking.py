"""Keeps two processes from writing to one results directory."""

from __future__ import annotations

import os
import sys
import threading
from collections.abc import Iterator
from contextlib import ExitStack, contextmanager, suppress
from pathlib import Path

from stowplan_autoscaling.inputs.errors import InputError

_held: set[tuple[int, Path]] = set()
"""Thread and directory of each lock of this process, so that a caller can lock around a function that locks too."""

_descriptors: set[int] = set()
"""The open directories that carry those locks."""


@contextmanager
def locked(directory: Path) -> Iterator[None]:
    """Creates the directory and locks it. The lock ends with the process, so a crash leaves none. Raises InputError."""
    try:
        directory.mkdir(parents=True, exist_ok=True)
    except (FileExistsError, NotADirectoryError):
        raise InputError(str(directory), "", "", "is not a directory") from None
    except OSError as error:
        raise unwritable(directory, error) from None
    key = threading.get_ident(), directory.resolve()
    with ExitStack() as stack:
        if key not in _held:
            _lock(directory, stack)
            _held.add(key)
            stack.callback(_held.discard, key)
        yield


def unwritable(directory: Path, error: OSError) -> InputError:
    """Return the error about a results directory that cannot be written."""
    message = f"cannot be written: {error.strerror}; name another directory with --results"
    return InputError(str(directory), "", "", message)


def _lock(directory: Path, stack: ExitStack) -> None:
    if sys.platform != "win32":
        import fcntl

        # Some network file systems cannot lock a directory; that is no reason to refuse them.
        with suppress(OSError):
            descriptor = os.open(directory, os.O_RDONLY)
            _descriptors.add(descriptor)
            stack.callback(_unlock, descriptor)
            try:
                fcntl.flock(descriptor, fcntl.LOCK_EX | fcntl.LOCK_NB)
            except BlockingIOError:
                message = "is in use by another run of stowplan: wait for it, or name another directory with --results"
                raise InputError(str(directory), "", "", message) from None


def _unlock(descriptor: int) -> None:
    if descriptor in _descriptors:
        _descriptors.remove(descriptor)
        os.close(descriptor)


def _leave_locks_to_parent() -> None:
    """Close a fork's copies of the locks, which would otherwise last until the fork ends."""
    for descriptor in list(_descriptors):
        _unlock(descriptor)


if sys.platform != "win32":
    os.register_at_fork(after_in_child=_leave_locks_to_parent)
