"""What an API server would refuse of a workload: nobody could have applied it, and controllers rely on it.

Selectors that do not select their own pods, percentages that are none, schedules that do not parse, names of
strategies and policies. Follows pkg/apis/{apps,batch,policy,core}/validation of Kubernetes v1.37.2.
"""

from __future__ import annotations

import re
from collections.abc import Callable, Mapping, Sequence
from typing import Any, Final

from stowplan_autoscaling.cluster.objects.apps import Deployment, ReplicaSet
from stowplan_autoscaling.cluster.objects.batch import CronJob, Job, JobSpec
from stowplan_autoscaling.cluster.objects.daemon_set import DaemonSet
from stowplan_autoscaling.cluster.objects.policy import PodDisruptionBudget
from stowplan_autoscaling.cluster.objects.quota import LimitRange, ResourceQuota
from stowplan_autoscaling.cluster.objects.stateful_set import StatefulSet
from stowplan_autoscaling.inputs.checks import check_labels, check_manifest_spec, check_pod_spec, check_quantities
from stowplan_autoscaling.inputs.cron.errors import ScheduleError
from stowplan_autoscaling.inputs.cron.schedule import load_zone, parse_schedule
from stowplan_autoscaling.inputs.errors import FieldError, shown
from stowplan_autoscaling.inputs.storage.checks import check_storage
from stowplan_autoscaling.inputs.workloads import check_template
from stowplan_scheduler.objects import PersistentVolume, PodSpec, StorageClass

_PERCENT: Final = re.compile(r"[0-9]{1,9}%")
_KEEP_OR_NOT: Final = ("Retain", "Delete")


def check_object(found: Any) -> None:
    """Raises FieldError. Kinds that are not listed have nothing to check here."""
    for kind, look in _CHECKS.items():
        if isinstance(found, kind):
            look(found)
            return


# ---- small rules ---------------------------------------------------------------------------------------------------


def _at_least(field: str, number: int | None, least: int = 0) -> None:
    if number is not None and number < least:
        raise FieldError(field, f"{number}: must be at least {least}")


def _one_of(field: str, text: str | None, allowed: Sequence[str]) -> None:
    """An absent text is the default."""
    if text and text not in allowed:
        raise FieldError(field, f"{shown(text)}: must be one of {', '.join(allowed)}")


def _amount(field: str, value: int | str | None) -> bool:
    """A number or a percentage; whether it is zero."""
    if isinstance(value, str) and not _PERCENT.fullmatch(value):
        raise FieldError(field, f"{shown(value)}: must be an integer or a percentage such as 25%")
    number = int(value.rstrip("%")) if isinstance(value, str) else value
    _at_least(field, number)
    return number == 0


def _not_both_zero(field: str, surge: int | str, unavailable: int | str) -> None:
    if _amount(f"{field}.maxSurge", surge) & _amount(f"{field}.maxUnavailable", unavailable):
        raise FieldError(f"{field}.maxUnavailable", "must not be 0 where maxSurge is 0: nothing could be replaced")


def _always(field: str, spec: PodSpec) -> None:
    _one_of(f"{field}.restartPolicy", spec.restart_policy, ("Always",))


# ---- kinds ---------------------------------------------------------------------------------------------------------


def _check_deployment(found: Deployment) -> None:
    spec = found.spec
    _check_selecting(found)
    _one_of("spec.strategy.type", spec.strategy.type, ("RollingUpdate", "Recreate"))
    rolling = spec.strategy.rolling_update
    _not_both_zero("spec.strategy.rollingUpdate", rolling.max_surge, rolling.max_unavailable)
    deadline = spec.progress_deadline_seconds
    if deadline is not None and deadline <= spec.min_ready_seconds:
        raise FieldError("spec.progressDeadlineSeconds", f"{deadline}: must be greater than minReadySeconds")


def _check_selecting(found: Any) -> None:
    """What Deployments, ReplicaSets, StatefulSets and DaemonSets have in common."""
    check_template(found.spec)
    _always("spec.template.spec", found.spec.template.spec)
    _at_least("spec.minReadySeconds", found.spec.min_ready_seconds)


def _check_stateful_set(found: StatefulSet) -> None:
    spec = found.spec
    _check_selecting(found)
    _one_of("spec.podManagementPolicy", spec.pod_management_policy, ("OrderedReady", "Parallel"))
    _one_of("spec.updateStrategy.type", spec.update_strategy.type, ("RollingUpdate", "OnDelete", "Recreate"))
    rolling = spec.update_strategy.rolling_update
    if rolling is not None:
        _at_least("spec.updateStrategy.rollingUpdate.partition", rolling.partition)
        if _amount("spec.updateStrategy.rollingUpdate.maxUnavailable", rolling.max_unavailable):
            raise FieldError("spec.updateStrategy.rollingUpdate.maxUnavailable", "must not be 0")
    if spec.ordinals is not None:
        _at_least("spec.ordinals.start", spec.ordinals.start)
    field, retention = "spec.persistentVolumeClaimRetentionPolicy", spec.persistent_volume_claim_retention_policy
    _one_of(f"{field}.whenDeleted", retention.when_deleted, _KEEP_OR_NOT)
    _one_of(f"{field}.whenScaled", retention.when_scaled, _KEEP_OR_NOT)


def _check_daemon_set(found: DaemonSet) -> None:
    _check_selecting(found)
    strategy = found.spec.update_strategy
    _one_of("spec.updateStrategy.type", strategy.type, ("RollingUpdate", "OnDelete"))
    rolling = strategy.rolling_update
    _not_both_zero("spec.updateStrategy.rollingUpdate", rolling.max_surge, rolling.max_unavailable)


def _check_job(found: Job) -> None:
    _check_job_spec(found.spec, "spec")


def _check_job_spec(spec: JobSpec, field: str) -> None:
    _one_of(f"{field}.completionMode", spec.completion_mode, ("NonIndexed", "Indexed"))
    _one_of(f"{field}.podReplacementPolicy", spec.pod_replacement_policy, ("TerminatingOrFailed", "Failed"))
    for name, number in (
        ("parallelism", spec.parallelism),
        ("completions", spec.completions),
        ("backoffLimit", spec.backoff_limit),
        ("activeDeadlineSeconds", spec.active_deadline_seconds),
        ("ttlSecondsAfterFinished", spec.ttl_seconds_after_finished),
    ):
        _at_least(f"{field}.{name}", number)
    if spec.is_indexed and spec.completions is None:
        raise FieldError(f"{field}.completions", "must be set with completionMode Indexed")
    policy = spec.template.spec.restart_policy
    if policy not in {"OnFailure", "Never"}:
        found = f"{shown(policy)}: " if policy else ""
        raise FieldError(f"{field}.template.spec.restartPolicy", f"{found}must be OnFailure or Never for a Job")


def _check_cron_job(found: CronJob) -> None:
    spec = found.spec
    template = spec.job_template.spec.template
    field = "spec.jobTemplate.spec.template"
    check_labels(f"{field}.metadata.labels", template.metadata.labels)
    check_pod_spec(template.spec, f"{field}.spec")
    check_manifest_spec(template.spec, f"{field}.spec")
    try:
        check_storage(spec.job_template)
    except FieldError as error:
        raise FieldError(f"spec.jobTemplate.{error.field}", error.message) from None
    _one_of("spec.concurrencyPolicy", spec.concurrency_policy, ("Allow", "Forbid", "Replace"))
    _at_least("spec.startingDeadlineSeconds", spec.starting_deadline_seconds)
    _check_schedule(spec.schedule, spec.time_zone)
    _check_job_spec(spec.job_template.spec, "spec.jobTemplate.spec")


def _check_schedule(schedule: str, zone: str | None) -> None:
    if not schedule:
        raise FieldError("spec.schedule", "must be set")
    if "TZ" in schedule:
        raise FieldError("spec.schedule", f"{shown(schedule)}: cannot hold TZ or CRON_TZ: use timeZone")
    try:
        parse_schedule(schedule)
    except ScheduleError as error:
        raise FieldError("spec.schedule", f"{shown(schedule)}: {error}") from None
    if zone is None:
        return
    try:
        load_zone(zone)
    except ScheduleError:
        raise FieldError("spec.timeZone", f"{shown(zone)}: must be a time zone such as Europe/Berlin") from None


def _check_budget(found: PodDisruptionBudget) -> None:
    spec = found.spec
    _amount("spec.minAvailable", spec.min_available)
    _amount("spec.maxUnavailable", spec.max_unavailable)
    if spec.min_available is not None and spec.max_unavailable is not None:
        raise FieldError("spec", "minAvailable and maxUnavailable exclude each other")


def _check_quota(found: ResourceQuota) -> None:
    check_quantities("spec.hard", found.spec.hard)


def _check_limit_range(found: LimitRange) -> None:
    for index, item in enumerate(found.spec.limits):
        for name, theirs in (
            ("max", "max"),
            ("min", "min"),
            ("default", "default"),
            ("default_request", "defaultRequest"),
        ):
            check_quantities(f"spec.limits[{index}].{theirs}", getattr(item, name))


_CHECKS: Final[Mapping[type[Any], Callable[[Any], None]]] = {
    Deployment: _check_deployment,
    ReplicaSet: _check_selecting,
    StatefulSet: _check_stateful_set,
    DaemonSet: _check_daemon_set,
    Job: _check_job,
    CronJob: _check_cron_job,
    PodDisruptionBudget: _check_budget,
    ResourceQuota: _check_quota,
    LimitRange: _check_limit_range,
    StorageClass: lambda found: _one_of("reclaimPolicy", found.reclaim_policy, _KEEP_OR_NOT),
    PersistentVolume: lambda found: _one_of(
        "spec.persistentVolumeReclaimPolicy", found.spec.persistent_volume_reclaim_policy, (*_KEEP_OR_NOT, "Recycle")
    ),
}
