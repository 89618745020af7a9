"""The report of `stowplan tune`. Unless it is quick, figures come from the exact engine. Shares are from 0 to 1."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Final, Literal

from stowplan_autoscaling.cosim.results.backtest import Backtest
from stowplan_autoscaling.cosim.results.coverage import Coverage
from stowplan_autoscaling.cosim.results.report import ReportPart

SCHEMA: Final = "stowplan.io/tuning/v1"
TUNING_FILE: Final = "tuning.json"


class Edit(ReportPart, frozen=True, kw_only=True):
    """An Edit gives the old and the new value of one setting as text."""

    field: str
    before: str
    after: str

    @property
    def text(self) -> str:
        """The field with both values."""
        return f"{self.field} {self.before} -> {self.after}"


def edits_text(edits: Iterable[Edit]) -> str:
    """Return some edits on one line."""
    return ", ".join(edit.text for edit in edits)


class ChangeReport(ReportPart, frozen=True, kw_only=True):
    """This is one piece of advice. `share` is its part of the saving, or of the freed requests if the cost stays.

    `manual` says what the user has to do beyond applying the patches. A repair raises what is too low and has no share.
    """

    subject: str
    edits: tuple[Edit, ...]
    reason: str
    share: float
    manual: str = ""
    is_repair: bool = False
    is_cluster_setting: bool = False

    @property
    def text(self) -> str:
        """The edits on one line."""
        return edits_text(self.edits)


class ResourceAdvice(ReportPart, frozen=True, kw_only=True):
    """A container's CPU in millicores, or its memory in bytes. 0 is not set, or not known.

    `usage` is that of the busiest pod: the 95th percentile of CPU, or the peak of memory.
    """

    request: int
    advised_request: int
    limit: int
    advised_limit: int
    usage: int


class HeldBack(ReportPart, frozen=True, kw_only=True):
    """A `setting` (cpu, memory or hpa) whose advice lacks evidence. The settings of an HPA have no container.

    `from_usage` is the request that usage alone would give, in millicores or bytes, or 0 if there is none.
    """

    container: str
    setting: str
    code: str
    reason: str
    from_usage: int = 0


class PresentRequests(ReportPart, frozen=True, kw_only=True):
    """What a container requests and uses today, in millicores and bytes, and the seconds of `history` that it has."""

    workload: str
    container: str
    cpu: int
    memory: int
    history: float = 0.0
    held_back: tuple[HeldBack, ...] = ()
    cpu_limit: int = 0
    memory_limit: int = 0
    cpu_usage: int = 0
    memory_usage: int = 0


class ContainerAdvice(ReportPart, frozen=True, kw_only=True):
    """A container of a changed workload, with its `share` of the saving. `hpa_edits` are those of the workload."""

    workload: str
    container: str
    cpu: ResourceAdvice
    memory: ResourceAdvice
    hpa_edits: tuple[Edit, ...]
    share: float


class Point(ReportPart, frozen=True, kw_only=True):
    """A Point sums up a candidate over some part of the history.

    `cpu` and `memory` are the mean requests in cores and bytes.
    `risk` is the share of the workloads' CPU use that is above their requests.
    """

    name: str
    cost: float
    replica_hours: float
    cpu: float
    memory: float
    risk: float


class Note(ReportPart, frozen=True, kw_only=True):
    """A Note says why something is not changed. `workload` is the one that it is about, if its subject is not.

    `edits` are the values of advice that has evidence, and is held back for the sake of the rest of the cluster.
    """

    subject: str
    reason: str
    workload: str = ""
    edits: tuple[Edit, ...] = ()


class JobSaving(ReportPart, frozen=True, kw_only=True):
    """A setting of the scheduler or the node autoscaler for the workloads in `subject`, whose pods run once.

    `measure` names it in a few words, and `settings` are its values for --set. `verdict` is the headline of their plan
    on today's cluster, and `monthly` what that plan saves, if it could tell. No patch has such a setting.
    """

    subject: str
    measure: str
    change: str
    settings: tuple[str, ...]
    verdict: str
    monthly: float | None = None
    has_side_effect: bool = False


class TuningReport(ReportPart, frozen=True, kw_only=True):
    """This is the answer of a search. Its `status` is `unconfirmed` if the search was stopped before it had one.

    `searched` and `held_out` are the seconds of the two parts of the replayed history. `totals` has `current` and
    `tuned` over both parts and `validation` over the held-out one, as means over the seeds. `peak` has them on the most
    demanding day. `curve` has candidates over the searched part, with the first seed.

    `screened` counts the settings that the lean model ranked, and `trials` the candidates that the exact engine tried.
    `unfinished` names the steps that were cut short. Containers were sized from `history` seconds, and `notice` says
    so if that is too little. `repair_cost` is what the repairs alone add per month, if a run showed it. `by_hand` is
    advice for Helm releases, operators and injected sidecars, which no patch reaches. `opportunities` say what changes
    that are not advised would bring.
    """

    schema: str
    name: str
    status: Literal["tuned", "nothing to change", "unconfirmed"]
    summary: str
    currency: str
    searched: float
    held_out: float
    seeds: int
    screened: int
    trials: int
    changes: tuple[ChangeReport, ...] = ()
    totals: tuple[Point, ...] = ()
    validation: tuple[Point, ...] = ()
    curve: tuple[Point, ...] = ()
    dropped: tuple[Note, ...] = ()
    left_alone: tuple[Note, ...] = ()
    unfinished: tuple[str, ...] = ()
    caveats: tuple[str, ...] = ()
    backtest: Backtest | None = None
    history: float = 0.0
    notice: str = ""
    peak: tuple[Point, ...] = ()
    repair_cost: float | None = None
    by_hand: tuple[Note, ...] = ()
    opportunities: tuple[Note, ...] = ()
    coverage: Coverage | None = None
    trade_offs: tuple[Note, ...] = ()
    """The drills, such as "zone eu-west-1a", that end worse with the advice than today."""
    unchecked: tuple[str, ...] = ()
    """The checks of the advice that did not finish, or that a quick search does not make."""
    containers: tuple[ContainerAdvice, ...] = ()
    requests: tuple[PresentRequests, ...] = ()
    """The containers of all selected workloads, also of those that get no advice."""
    job_requests: tuple[PresentRequests, ...] = ()
    """The largest container of each size of one-off pod in each selected group, with the most that such a pod used."""
    saving: float | None = None
    """What all changes together save per month, if the runs showed a saving."""
    rollouts: tuple[str, ...] = ()
    """The Argo Rollouts, as namespace/name. The other fields call them Deployments."""
    batches: int = 1
    """The advice holds if its patches are applied in at least so many batches."""
    risk_resolution: float = 0.0
    """Risk is measured on mean CPU use over so many seconds, and lacks shorter bursts. 0: not known."""
    is_quick: bool = False
    """Whether only the workloads that scale were validated in runs. The saving is then an estimate, or is missing."""
    left_out: tuple[Note, ...] = ()
    """The advice of a quick search that only runs of the whole cluster can check."""
    headline: str = ""
    """With `about_repairs`, `cost_basis` and `side_effects`, the parts of the `summary` of a search that has advice."""
    cost_basis: str = ""
    side_effects: tuple[str, ...] = ()
    about_restarts: str = ""
    """How the bill moves, if the rollouts of the advice move it by themselves. `saving` leaves that part out."""
    has_short_history: bool = False
    """Whether `history` is less than a week. The summary then ends with `notice`."""
    about_repairs: str = ""
    doubt: str = ""
    """The harm that a run of quick advice showed, in sentences. The `changes` are then only repairs."""
    job_savings: tuple[JobSaving, ...] = ()
    """The largest comes first. They are not part of `saving`, and do not add up with it or with each other."""
