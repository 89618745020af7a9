"""The name, real nodes and symptoms of a cluster, which commands store beside their Simulation."""

from __future__ import annotations

from pathlib import Path
from typing import Final, Literal

import msgspec

from .report import Finding, ReportPart

SURVEY_FILE: Final = "data/nodes.json"
SYMPTOMS_FILE: Final = "data/symptoms.json"
NAME_FILE: Final = "data/cluster-name.txt"

NodeState = Literal["spare", "replaceable", "needed", "unmanaged", "not-ready"]


class NodeBlocker(ReportPart, frozen=True, kw_only=True):
    """A cause of the finding node-kept, and the object to change."""

    cause: str
    object: str
    detail: str = ""


class SurveyedNode(ReportPart, frozen=True, kw_only=True):
    """A node as the snapshot shows it. `cpu` and `memory` are the requested shares; `monthly` is its price.

    Without their `blockers`, all spare nodes could be removed together, and a replaceable one could be a cheaper type.
    The blockers of a needed node are the scheduling rules that keep its pods off nodes with room.
    """

    name: str
    pool: str
    instance_type: str
    capacity_type: str
    cpu: float
    memory: float
    monthly: float | None
    state: NodeState
    blockers: tuple[NodeBlocker, ...] = ()


def read_survey(source: str) -> tuple[SurveyedNode, ...]:
    """Return the nodes that are stored beside a Simulation file, if there are any."""
    try:
        return msgspec.json.decode((Path(source).parent / SURVEY_FILE).read_bytes(), type=tuple[SurveyedNode, ...])
    except (OSError, msgspec.DecodeError):
        return ()


def read_symptoms(source: str) -> tuple[Finding, ...]:
    """Return the symptoms that are stored beside a Simulation file, if there are any."""
    try:
        return msgspec.json.decode((Path(source).parent / SYMPTOMS_FILE).read_bytes(), type=tuple[Finding, ...])
    except (OSError, msgspec.DecodeError):
        return ()


def read_cluster_name(folder: Path) -> str:
    """Return the name of the cluster that a results directory is about, or "" if it has none."""
    try:
        return (folder / NAME_FILE).read_text(encoding="utf-8", errors="replace").strip()
    except OSError:
        return ""
