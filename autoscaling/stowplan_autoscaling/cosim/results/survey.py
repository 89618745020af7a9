"""The name, real nodes and symptoms of a cluster, which commands store beside their Simulation."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Sequence
from pathlib import Path
from statistics import fmean
from typing import Final, Literal, NamedTuple, TypeVar

import msgspec

from .findings.wording import with_title
from .report import Finding, ReportPart

SURVEY_FILE: Final = "data/nodes.json"
POOL_SIZES_FILE: Final = "data/pool-sizes.json"
SYMPTOMS_FILE: Final = "data/symptoms.json"
PAST_FILE: Final = "data/past.json"
JOB_NODES_FILE: Final = "data/job-nodes.json"
INCIDENTS_FILE: Final = "data/incidents.json"
STARTED_FILE: Final = "data/started.json"
NAME_FILE: Final = "data/cluster-name.txt"
_FEWEST_WAITS: Final = 3

_Part = TypeVar("_Part", bound=ReportPart)

NodeState = Literal["spare", "replaceable", "needed", "unmanaged", "not-ready", "leaving"]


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
    cores: float = 0.0
    memory_bytes: int = 0
    """These two are allocatable."""
    saving: float = 0.0
    """What a month would cost less without a spare node, or with a cheaper type for a replaceable one."""
    timer_seconds: float = 0.0
    """The longest that the timers of its autoscaler can keep a spare node."""
    calm_seconds: float = 0.0
    """For how long the snapshot shows no pod arriving on a spare node, or leaving it."""
    spare_seconds: float = 0.0
    """For how long the node is known to have been spare."""

    @property
    def causes(self) -> list[str]:
        """Return what keeps the node, if it could go or could be cheaper."""
        return sorted({blocker.cause for blocker in self.blockers}) if self.state != "needed" else []


class SurveyedPool(NamedTuple):
    """The sums over the nodes of one pool. `cpu` and `memory` are the requested shares."""

    name: str
    nodes: int
    spare: int
    monthly: float | None
    cpu: float
    memory: float


def surveyed_pools(nodes: Sequence[SurveyedNode]) -> list[SurveyedPool]:
    """Return the pools of these nodes, the most expensive first. Nodes outside any pool are in the pool ""."""
    members: dict[str, list[SurveyedNode]] = defaultdict(list)
    for node in nodes:
        members[node.pool].append(node)
    pools = [summed(name, own) for name, own in members.items()]
    return sorted(pools, key=lambda pool: (-(pool.monthly or 0.0), -pool.nodes, pool.name))


def summed(name: str, nodes: Sequence[SurveyedNode]) -> SurveyedPool:
    """Return the sums over some nodes. Their cost is None if one of them has no price."""
    prices = [node.monthly for node in nodes if node.monthly is not None]
    # Results of version 0.8 have no sizes, so their nodes weigh the same.
    cores, sizes = [node.cores or 1.0 for node in nodes], [node.memory_bytes or 1 for node in nodes]
    return SurveyedPool(
        name=name,
        nodes=len(nodes),
        spare=sum(node.state == "spare" for node in nodes),
        monthly=sum(prices) if len(prices) == len(nodes) else None,
        cpu=fmean([node.cpu for node in nodes], cores),
        memory=fmean([node.memory for node in nodes], sizes),
    )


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


class HpaReading(ReportPart, frozen=True, kw_only=True):
    """The status of a workload's HPA. `metric` is empty unless the HPA reads a utilization, which is in percent."""

    replicas: int
    metric: str = ""
    value: int = 0
    target: int = 0


class PastOutage(ReportPart, frozen=True, kw_only=True):
    """One recorded outage. `begin` is a Unix time, and `at` is that time as text."""

    begin: float
    seconds: float
    at: str


class PastIncident(ReportPart, frozen=True, kw_only=True):
    """A workload's longest recorded wait for a node, or the sum of its recorded outages. `at` says when, as text."""

    workload: str
    kind: Literal["wait", "job-wait", "outage"]
    seconds: float
    at: str
    outages: tuple[PastOutage, ...] = ()
    lacked_node: bool = True
    """False if something else may have held the pods, such as a job queue."""
    may_be_launch: bool = False
    """Whether a pool that can grow takes the pods. The backtest sets this for a wait that the replay lacks."""
    pods: int = 0
    waited: int = 0
    """Of a group of pods that run once: how many got a node in the history, and how many waited a minute for it."""
    reached_limit: str = ""
    """The clause that says at which limit their pool was for most of the longest wait, if it was at one."""

    @property
    def is_usual(self) -> bool:
        """Return whether most pods of such a group waited."""
        return self.waited >= _FEWEST_WAITS and self.waited > self.pods / 2


class SlowStart(ReportPart, frozen=True, kw_only=True):
    """The first pods of a workload or namespace took `seconds` longer to start than later ones, on some new nodes."""

    subject: str
    seconds: float
    nodes: int


class StartedCluster(ReportPart, frozen=True, kw_only=True):
    """What the snapshot shows before any pod moves, besides its nodes and its symptoms."""

    findings: tuple[Finding, ...] = ()
    spare_replicas: tuple[Finding, ...] = ()
    """Only an answer without a replay has these, since a replay shows the outages themselves."""
    unsettled: tuple[str, ...] = ()
    """The workloads and autoscalers that are not at rest, so that a run may find why."""
    young_waits: tuple[Finding, ...] = ()
    """Pods that have not been Pending for long enough to be a symptom. A run's finding takes their real figures."""
    readings: dict[str, HpaReading] = {}
    is_estimate: bool = False
    """Whether the price of any node is an estimate."""


def read_started(source: str) -> StartedCluster | None:
    """Return what is stored beside a Simulation file. A question about a change, and version 0.9, store nothing."""
    try:
        return msgspec.json.decode((Path(source).parent / STARTED_FILE).read_bytes(), type=StartedCluster)
    except (OSError, msgspec.DecodeError):
        return None


def read_survey(source: str) -> tuple[SurveyedNode, ...]:
    """Return the nodes that are stored beside a Simulation file, if there are any."""
    return _stored(source, SURVEY_FILE, SurveyedNode)


def read_pool_sizes(source: str) -> tuple[PoolSize, ...]:
    """Return the pools that are stored beside a Simulation file, if there are any."""
    return _stored(source, POOL_SIZES_FILE, PoolSize)


def read_symptoms(source: str) -> tuple[Finding, ...]:
    """Return the symptoms that are stored beside a Simulation file. Releases before 0.9.0 gave them no title."""
    return tuple(map(with_title, _stored(source, SYMPTOMS_FILE, Finding)))


def read_past(source: str) -> tuple[Finding, ...]:
    """Return the ended outages and waits that are stored beside a Simulation file, if there are any."""
    return _stored(source, PAST_FILE, Finding)


def read_job_nodes(source: str) -> tuple[Finding, ...]:
    """Return the findings about the nodes of pods that run once that are stored beside a Simulation file."""
    return _stored(source, JOB_NODES_FILE, Finding)


def read_incidents(source: str) -> tuple[PastIncident, ...]:
    """Return the recorded waits and outages that are stored beside a Simulation file, the longest first."""
    return _stored(source, INCIDENTS_FILE, PastIncident)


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
