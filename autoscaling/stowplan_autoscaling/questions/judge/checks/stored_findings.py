"""Store beside a Simulation what the review of the manifests has found, since its loader cannot find that again."""

from __future__ import annotations

from pathlib import Path
from typing import Final

import msgspec

from stowplan_autoscaling.cosim.results.review import StaticFinding

from .checked import Checked

_HARMS_FILE: Final = "data/harms.json"
_SIDE_EFFECTS_FILE: Final = "data/deleted-jobs.json"


def files_of_findings(found: Checked) -> dict[str, bytes]:
    """Return the files with the harms and the side effects, by their paths in the results."""
    parts = {_HARMS_FILE: found.harms, _SIDE_EFFECTS_FILE: found.side_effects}
    return {path: msgspec.json.encode(findings) for path, findings in parts.items() if findings}


def read_findings(source: str, candidate: str) -> Checked:
    """Return a candidate's findings that are stored beside a Simulation file, if there are any."""

    def read(path: str) -> list[StaticFinding]:
        try:
            stored = msgspec.json.decode((Path(source).parent / path).read_bytes(), type=list[StaticFinding])
        except (OSError, msgspec.DecodeError):
            return []
        return [finding for finding in stored if finding.candidate == candidate]

    return Checked(harms=read(_HARMS_FILE), side_effects=read(_SIDE_EFFECTS_FILE))
