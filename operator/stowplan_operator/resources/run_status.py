"""Status of a run: of a Simulation, or of the simulation behind a profile's gate. Figures are decimal strings."""

from __future__ import annotations

from typing import Annotated, Final

from pydantic import Field

from stowplan_autoscaling.inputs.spec.base import FromList, Part, needed, option, parts

from .envelope import MAX_NAME

MAX_WARNINGS: Final = 10
MAX_DRILLS: Final = 32
MAX_CANDIDATES: Final = 16
MAX_ITEMS: Final = 10
"""The most findings of a result, and the most changes of a candidate."""
LONGEST_TEXT: Final = 1000
OUTCOMES: Final = ("NoHarm", "NotEvaluated", "Harm")
"""The outcomes of a candidate, the worst last."""
APPLIED: Final = "Applied"
PARTLY_APPLIED: Final = "PartlyApplied"
"""The outcomes of a change that the cluster already has, so that no run can compare it with the time before."""
NOT_APPLIED: Final = "NotApplied"
ROLLED_BACK: Final = "RolledBack"
"""The outcomes of an undo whose change the cluster does not have. It is rolled back if an earlier run saw it."""

Timestamp = Annotated[str, Field(json_schema_extra={"format": "date-time"})]
_Warning = Annotated[str, Field(max_length=4096)]
_Lines = Annotated[tuple[Annotated[str, Field(max_length=LONGEST_TEXT)], ...], FromList]


class Figures(Part):
    """A figure that is not known is absent."""

    nodes: str | None = option(None, "Mean number of nodes.", max_length=32)
    pending_seconds: str | None = option(None, "95% of the new pods had a node within this time.", max_length=32)
    cost_per_hour: str | None = option(None, "Mean cost of the nodes per hour.", max_length=32)


class DrillStatus(Part):
    """The result of one drill."""

    kind: str = needed("zone, node, spot, upgrade or traffic.", max_length=16)
    target: str = option("", "The zone or node.", max_length=MAX_NAME)
    status: str = needed("passed, degraded, failed, not applicable or not evaluated.", max_length=16)
    summary: str = option("", "The result in words.", max_length=4096)
    candidate: str = option("", "The changed cluster that was drilled. Absent: the baseline.", max_length=63)
    before: str = option("", "The status without the change.", max_length=16)
    fix: str = option("", "The first change that may fix it. It was not tried.", max_length=LONGEST_TEXT)
    duration_seconds: int | None = option(None, "How long an upgrade takes.", ge=0)
    headroom: str | None = option(None, "The largest multiple of the load that is served.", max_length=32)


class WaitStatus(Part):
    """A clear change in the mean time from when a metric asks for a replica until it is ready."""

    message: str = needed("The change in words.", max_length=LONGEST_TEXT)
    before_seconds: int = needed("The wait without the change.", ge=0)
    after_seconds: int = needed("The wait with the change.", ge=0)
    stage: str = needed("The stage that moves most: autoscaler, node or start.", max_length=16)


class CandidateStatus(Part):
    """The answer about one change."""

    name: str = needed("Name of the candidate; proposed for a change without alternatives.", max_length=63)
    outcome: str = needed("NoHarm, Harm or NotEvaluated; Applied if it never had an answer.", max_length=16)
    headline: str = option(
        "", "The word that its headline begins with: NoHarm, Caution, NotEvaluated or Harm.", max_length=16
    )
    changes: _Lines = parts("What it changes, as old and new values.", max_length=MAX_ITEMS)
    saving_per_month: str | None = option(
        None,
        "Negative if it costs more, and 0 without a clear difference. Absent: not known.",
        max_length=32,
    )
    saving_doubt: str = option("", "Why the saving may not be real.", max_length=LONGEST_TEXT)
    placement: str = option("", "How a scheduler profile changes where pods land.", max_length=LONGEST_TEXT)
    wait: WaitStatus | None = option(None, "The wait for new replicas, if it clearly changes.")


class FindingStatus(Part):
    """A problem with its fix."""

    code: str = option("", "The code of the finding, failed check or gap, or the kind of harm.", max_length=64)
    object: str = option("", "The first object that it is about.", max_length=400)
    message: str = needed("The problem in words.", max_length=LONGEST_TEXT)
    fix: str = option("", "What would address it.", max_length=LONGEST_TEXT)
    set: _Lines = parts("The fix as entries for spec.change.set.", max_length=MAX_ITEMS)
    trial: str = option(
        "",
        "What a short run of the fix showed: fixed, harmless (the run cannot show the problem), failed or not-run.",
        max_length=16,
    )
    cost_per_month: str | None = option(None, "What the problem costs at most.", max_length=32)


class AdvisedChange(Part):
    """The advice about one workload or setting."""

    object: str = needed("What it is about.", max_length=LONGEST_TEXT)
    change: str = needed("The old and new values.", max_length=LONGEST_TEXT)
    reason: str = option("", "Why.", max_length=LONGEST_TEXT)


class JobSetting(AdvisedChange):
    """One setting. `reason` is the verdict of its plan."""

    set: _Lines = parts("The setting, as for --set or spec.change.set.", max_length=MAX_ITEMS)
    saving_per_month: str | None = option(None, "What it saves alone. Absent: its plan could not tell.", max_length=32)


class CostSplit(Part):
    """Where the money of a month goes. The parts that are present add up to the cluster's cost."""

    used: str | None = option(None, "The cost of the requests that pods use.", max_length=32)
    idle: str | None = option(None, "The cost of what pods request and do not use.", max_length=32)
    requested: str | None = option(None, "The cost of all requests, where no usage is known.", max_length=32)
    not_requested: str = needed("The cost of the room that no pod requests.", max_length=32)


class AdviceStatus(Part):
    """The advice of spec.run.tune. `stowplan report` fetches all of it, as patches."""

    summary: str = option("", "The cost, the saving, the repairs and the findings in one line.", max_length=256)
    hash: str = option("", "A hash of the settings to change, without the amounts. Absent: no advice.", max_length=64)
    is_new: bool | None = option(None, "Whether that hash differs from the one of the run before.")
    saving_per_month: str | None = option(None, "What all of it saves. Absent: no saving was shown.", max_length=32)
    doubt: str = option(
        "", "The harm that a run of the advice showed. It then has only repairs.", max_length=LONGEST_TEXT
    )
    repair_count: int = option(0, "The number of repairs, which raise what is too low.", ge=0)
    repairs: Annotated[tuple[AdvisedChange, ...], FromList] = parts("The first repairs.", max_length=MAX_ITEMS)
    change_count: int = option(0, "The number of the other changes.", ge=0)
    changes: Annotated[tuple[AdvisedChange, ...], FromList] = parts("Those that save most.", max_length=MAX_ITEMS)
    for_jobs: Annotated[tuple[JobSetting, ...], FromList] = parts(
        "Packing, or a shorter timer, for pods that run once. The patches lack these.", max_length=MAX_ITEMS
    )


class Payback(Part):
    """Whether an earlier change paid. The outcome and the candidates of the result are about rolling it back."""

    outcome: str = option(
        "",
        "Paid, MayPay (no history confirms it), NoClearEffect, CostsMore or NotKnown. Without the change in the "
        "cluster: RolledBack, NotApplied or ChangedSince.",
        max_length=16,
    )
    saving_per_month: str | None = option(
        None, "What it saves at the replayed load, and 0 with NoClearEffect. Absent: not known.", max_length=32
    )
    predicted_saving_per_month: str | None = option(None, "What was predicted when it was planned.", max_length=32)


class RunResult(Part):
    """How far a run is, and what it found."""

    reason: str = needed("Queued, Running, Completed, or why it could not run.", max_length=64)
    message: str = option("", "The headline of the answer, or what went wrong.", max_length=4096)
    verdict: str = option(
        "",
        "Deprecated: read lastResult.outcome and the conditions. Passed, Failed (also by a drill), or NoLimits for a "
        "Simulation whose goals have none.",
        max_length=64,
    )
    recommended: str = option("", "The candidate that the comparison recommends.", max_length=63)
    backtest_error_percent: int | None = option(
        None, "Largest error of the backtest's totals (replica-hours, node-hours, cost). Absent: no backtest.", ge=0
    )
    report: str = option("", "Path of the HTML report on the operator's HTTP port.", max_length=256)
    warnings: Annotated[tuple[_Warning, ...], FromList] = parts(
        "The first warnings; the report has all of them.", max_length=MAX_WARNINGS
    )
    predicted: Figures | None = option(None, "The figures of the baseline; for a gate, of the judged generation.")
    drills: Annotated[tuple[DrillStatus, ...], FromList] = parts("The drills, the worst first.", max_length=MAX_DRILLS)
    progress: str = option("", "How far the run is that is under way, which may be the next one.", max_length=256)
    start_time: Timestamp | None = option(None, "When the run started.")
    completion_time: Timestamp | None = option(None, "When it ended.")
    requested_at: str = option("", "The annotation stowplan.io/requested-at when the run started.", max_length=256)
    version: str = option("", "The version of Stowplan that answered. Absent: 0.12.0 or older.", max_length=64)
    failures: int = option(0, "The attempts in a row that failed for a cause outside the Simulation.", ge=0)


class LastResult(RunResult):
    """The last run that was completed. It stays while later runs are under way or fail."""

    generation: int = needed("The metadata.generation that was run.", ge=0)
    drill_summary: str = option("", "The number of drills by status, the worst first.", max_length=128)
    headline: str = option(
        "",
        "The word that the message begins with: NoHarm, Caution, NotEvaluated or Harm. Of several candidates, it is "
        "that of the best one, or else the worst word.",
        max_length=16,
    )
    outcome: str = option(
        "",
        "The worst outcome of the candidates. With Applied or PartlyApplied, the other fields keep the answer from "
        "before, except for an undo. Absent: nothing is changed.",
        max_length=16,
    )
    saving: str = option("", "What the change, the advice or the recommended candidate, saves a month.", max_length=64)
    currency: str = option("", "The currency of all amounts.", max_length=32)
    candidates: Annotated[tuple[CandidateStatus, ...], FromList] = parts(
        "The first candidates, without the baseline.", max_length=MAX_CANDIDATES
    )
    findings: Annotated[tuple[FindingStatus, ...], FromList] = parts(
        "The first findings: what speaks against the change, then its side effects, "
        "or without a change, what is wrong with the cluster.",
        max_length=MAX_ITEMS,
    )
    finding_count: int | None = option(None, "The number of all findings; the report has them.", ge=0)
    failed_on: _Lines = parts("The conditions of change.failOn that are met, and max-cost-increase.", max_length=16)
    cost_per_month: CostSplit | None = option(None, "The cluster's cost, for spec.run.tune. Absent: no prices.")
    advice: AdviceStatus | None = option(None, "The advice of spec.run.tune.")
    payback: Payback | None = option(None, "The answer to an undo in spec.change.patches.")
    assumptions: _Lines = parts("What the answer about a change takes for granted.", max_length=MAX_ITEMS)
    rests_on: str = option("", "The history and the checks that a pass rests on.", max_length=LONGEST_TEXT)
    change_hash: str = option("", "A hash of the spec.change that was answered.", max_length=64)
    unapplied_edits: int | None = option(None, "How many of its edits the live cluster lacked then.", ge=0)


class Summary(Part):
    """The columns of `kubectl get`. They never show the answer to an earlier spec."""

    state: str = option("", "The reason of Ready, or Queued or Running during a later run.", max_length=64)
    headline: str = option(
        "", "That of lastResult, for a change that is not applied yet. Otherwise it equals outcome.", max_length=16
    )
    outcome: str = option(
        "",
        "That of lastResult. For a review: NeedsRepair, HasAdvice or NoAdvice. For an undo: that of its payback.",
        max_length=16,
    )
    saving: str = option("", "That of lastResult.", max_length=64)
    finding_count: int | None = option(None, "That of lastResult.", ge=0)
    verdict: str = option("", "Deprecated: read outcome and the conditions. That of lastResult.", max_length=64)
    drill_summary: str = option("", "That of lastResult.", max_length=128)
    recommended: str = option("", "That of lastResult.", max_length=63)
    backtest_error_percent: int | None = option(None, "That of lastResult.", ge=0)
    message: str = option("", "The headline, the progress of the first run, or why there is no answer.", max_length=256)


class GateStatus(RunResult):
    """The simulation of one generation of a profile."""

    verdict: str = option("", "Passed or Failed. Absent: the run has not judged it.", max_length=64)
    generation: int = needed("The profile's metadata.generation that is judged.", ge=0)
    simulation: str = needed("Name of the Simulation.", max_length=MAX_NAME)
    simulation_version: str = option("", "Its UID and generation.", max_length=128)
    duration_seconds: int = option(0, "The simulated time.", ge=0)


class Prediction(Part):
    """What the gate predicted for the running configuration, and what the cluster did since the rollout."""

    generation: int = needed("The generation that was rolled out.", ge=0)
    hash: str = needed("Its hash.", max_length=64)
    since: Timestamp = needed("When it was rolled out.")
    duration_seconds: int = needed("The simulated time. The cluster is observed for as long.", ge=0)
    predicted: Figures = option({}, "From the gate's simulation.")
    observed: Figures = option({}, "From the cluster.")
    samples: int = option(0, "How often the cluster was read.", ge=0)
    observed_at: Timestamp | None = option(None, "When it was read last.")
