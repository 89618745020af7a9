"""Refuse an output file that the user names if it would replace something else than an earlier output."""

from __future__ import annotations

import gzip
import zlib
from contextlib import suppress
from pathlib import Path
from typing import Final

from .application import BadInput

_REPORT_OPENING: Final = (
    b'<!DOCTYPE html>\n<html lang="en"><head><meta charset="utf-8">'
    b'<meta http-equiv="Content-Security-Policy" content="default-src '
)
_JUNIT_OPENING: Final = b"<?xml version='1.0' encoding='utf-8'?>\n<testsuites name="
_FIRST_MEMBER: Final = 30
"""The name of a zip archive's first member begins at this byte."""
_OPENING_BYTES: Final = 256


def check_report_file(file: str) -> None:
    """Raise BadInput if an HTML report would replace another kind of file."""
    opening = _opening(file)
    if opening and not opening.startswith(_REPORT_OPENING):
        raise _in_the_way(file, "report of Stowplan")


def check_junit_file(file: str) -> None:
    """Raise BadInput if the results of a scaling test would replace another kind of file."""
    opening = _opening(file)
    if opening and not opening.startswith(_JUNIT_OPENING):
        raise _in_the_way(file, "JUnit file of Stowplan")


def check_snapshot_file(file: str) -> None:
    """Raise BadInput unless the file is new, empty, a snapshot, a recording, or a dump of a cluster."""
    from stowplan_autoscaling.cosim.loading.manifests import is_dumped
    from stowplan_autoscaling.inputs.errors import InputError
    from stowplan_autoscaling.questions.fitting.snapshot import read_objects
    from stowplan_operator.sources.recording.layout import CLUSTER
    from stowplan_operator.sources.snapshot.writing import OPENING

    opening = _opening(file)
    is_recording = opening.startswith(b"PK") and opening.startswith(CLUSTER.encode(), _FIRST_MEMBER)
    if not opening or opening.startswith(OPENING) or is_recording:
        return
    with suppress(InputError):
        objects = read_objects(file)
        has_nodes = any(value["kind"] == "Node" and is_dumped(value) for value in objects)
        # A snapshot has no Secrets, so it cannot stand in for a backup.
        if has_nodes and all(value["kind"] != "Secret" for value in objects):
            return
    raise _in_the_way(file, "snapshot, recording, or dump with nodes and without Secrets")


def _opening(file: str) -> bytes:
    """Return the first bytes of a file, unpacked if it is gzip. A missing file, a device and a pipe have none."""
    path = Path(file)
    try:
        if not path.is_file():
            return b""
        with suppress(gzip.BadGzipFile, EOFError, zlib.error), gzip.open(path) as packed:
            return packed.read(_OPENING_BYTES)
        with path.open("rb") as plain:
            return plain.read(_OPENING_BYTES)
    except OSError as error:
        raise BadInput(f"{file}: cannot be read, so it is not replaced: {error.strerror}") from None


def _in_the_way(file: str, allowed: str) -> BadInput:
    return BadInput(f"{file}: is no {allowed}, so it is not replaced: name another file, or remove this one")
