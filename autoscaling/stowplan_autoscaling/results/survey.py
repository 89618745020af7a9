"""The name, real nodes and symptoms of a cluster, which commands store beside their Simulation."""

from __future__ import annotations

from pathlib import Path
from typing import Final, Literal, TypeVar

import msgspec

from .report import Finding, ReportPart

SURVEY_FILE: Final = "data/nodes.json"
POOL_SIZES_FILE: Final = "data/pool-sizes.json"
SYMPTOMS_FILE: Final = "data/symptoms.json"
NAME_FILE: Final = "data/cluster-name.txt"

_Part = TypeVar("_Part", bound=ReportPart)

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


class PoolSize(ReportPart, frozen=True, kw_only=True):
    """Pools of the snapshot that share their pods. Of the pods' constraints, `constraint` forces most nodes: `needed`.

    `subject` is its resource, workload or port. No autoscaler removes `fixed` of the nodes, and `minimum` of the others
    stay for the pools' minimum sizes.
    """

    pools: tuple[str, ...]
    nodes: tuple[str, ...]
    constraint: str
    subject: str
    needed: int
    fixed: int
    minimum: int


def read_survey(source: str) -> tuple[SurveyedNode, ...]:
    """Return the nodes that are stored beside a Simulation file, if there are any."""
    return _stored(source, SURVEY_FILE, SurveyedNode)


def read_pool_sizes(source: str) -> tuple[PoolSize, ...]:
    """Return the pools that are stored beside a Simulation file, if there are any."""
    return _stored(source, POOL_SIZES_FILE, PoolSize)


def read_symptoms(source: str) -> tuple[Finding, ...]:
    """Return the symptoms that are stored beside a Simulation file, if there are any."""
    return _stored(source, SYMPTOMS_FILE, Finding)


def _stored(source: str, name: str, kind: type[_Part]) -> tuple[_Part, ...]:
    try:
        items = msgspec.json.decode((Path(source).parent / name).read_bytes(), type=list[msgspec.Raw])
        return tuple(msgspec.json.decode(item, type=kind) for item in items)
    except (OSError, msgspec.DecodeError):
        return ()


def read_cluster_name(folder: Path) -> str:
    """Return the name of the cluster that a results directory is about, or "" if it has none."""
    try:
        return (folder / NAME_FILE).read_text(encoding="utf-8", errors="replace").strip()
    except OSError:
        return ""
