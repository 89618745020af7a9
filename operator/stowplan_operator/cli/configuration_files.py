"""Find a scheduler's configuration among files, for the answer's next step. This imports no part of the engine."""

from __future__ import annotations

from collections.abc import Iterable
from contextlib import suppress
from pathlib import Path

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.json_reader import plain_documents
from stowplan_scheduler.config.schema import CONFIGURATION_KIND


def configuration_among(files: Iterable[str]) -> str:
    """Return the file that has only a KubeSchedulerConfiguration of one profile, which kubectl cannot apply, or ""."""
    for file in files:
        with suppress(InputError, OSError):
            # A pipe cannot be read again, and most files need no parsing.
            if Path(file).is_file() and CONFIGURATION_KIND.encode() in (data := Path(file).read_bytes()):
                match [value for _, value in plain_documents(data, file)]:
                    case [{"kind": kind, "profiles": [_]}] if kind == CONFIGURATION_KIND:
                        return file
    return ""
