"""What an answer about manifests without a cluster rests on."""

from __future__ import annotations

from collections.abc import Iterator
from typing import TYPE_CHECKING, Final

from stowplan_autoscaling.base.kernel import SECOND
from stowplan_autoscaling.base.text.durations import seconds
from stowplan_autoscaling.cosim.loading.owners import at, entries
from stowplan_autoscaling.cosim.loading.pools.assumed import ASSUMED_POOL, POOL_DESCRIPTION, POOL_FILE
from stowplan_autoscaling.cosim.loading.queries.cron_triggers import WEEK, cron_scalers, period_of
from stowplan_autoscaling.cosim.loading.schema.fields import has_no_bearing
from stowplan_autoscaling.cosim.loading.schema.kinds import kind_of
from stowplan_autoscaling.cosim.loading.workloads.schedules import idle_schedules, schedules_of
from stowplan_autoscaling.cosim.results.notes import Note, note
from stowplan_autoscaling.inputs.keys import LONG_RUNNING
from stowplan_autoscaling.inputs.spec.errors import some_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
    from stowplan_autoscaling.cosim.loading.manifests import Manifest

_MOST_NAMED: Final = 8
_WITHOUT_PODS: Final = ("config.k8s.io", "registration.k8s.io", "apiserver.k8s.io", "storage.k8s.io", "stowplan.io")
"""The API groups with these endings hold settings. Some affect capacity, but none makes pods."""


def manifest_notes(loaded: LoadedSimulation) -> Iterator[Note]:
    """Yield a note for each thing that the manifests leave open, and that decides their nodes."""
    if names := [found.described for found in loaded.written if _has_missing_pods(found, loaded)]:
        text = f"any pods of {some_of(names, _MOST_NAMED)} are not simulated, and are missing from the price"
        yield note("missing-pods", text, is_decisive=True)
    yield from _scaling_notes(loaded)
    if any(pool.name == ASSUMED_POOL for pool in loaded.pools):
        text = f"the manifests have no node pool, so one is assumed: {POOL_DESCRIPTION}"
        remedy = f"to change it, copy data/{POOL_FILE} from the results into the manifests' folder, and edit it"
        yield note("assumed-pool", text, remedy=remedy, is_decisive=True)
    if any(manifest.kind == "Kustomization" for manifest in loaded.written):
        text = "the files are read as they are, without the changes of their Kustomization"
        yield note("not-rendered", text, remedy="pass the output of `kustomize build`", is_decisive=True)
    if names := [workload.described for workload in loaded.of(*LONG_RUNNING) if not _has_resources(workload)]:
        text = f"no requests are written for {some_of(names, 2)}, so the nodes may be too small for the real usage"
        yield note("no-requests", text, is_decisive=True)


def _has_missing_pods(found: Manifest, loaded: LoadedSimulation) -> bool:
    """Return whether an object may make pods that no run has."""
    if kind_of(found.kind, found.api_version) is None:
        is_custom = "." in found.api_version and not found.api_version.partition("/")[0].endswith(_WITHOUT_PODS)
        return is_custom and not has_no_bearing(found.kind, found.api_version, found.name)
    if found.kind == "CronJob" and not at(found.value, "spec").get("suspend"):
        return bool(idle_schedules(found.value, loaded.spec.start, loaded.spec.start + loaded.spec.duration - 1))
    if found.kind == "ScaledObject" and any(schedules_of(found.value)):
        return all(scaler.described != found.described for scaler in loaded.of("ScaledObject"))
    return found.kind in {"ScaledJob", "ReplicationController"}


def _is_overcounted(job: Manifest, loaded: LoadedSimulation) -> bool:
    """Return whether a CronJob is due in the run, but not in the next period of the same length."""
    end = loaded.spec.start + loaded.spec.duration
    return not _has_missing_pods(job, loaded) and bool(idle_schedules(job.value, end, end + loaded.spec.duration - 1))


def _scaling_notes(loaded: LoadedSimulation) -> Iterator[Note]:
    """Yield the notes about what scales or starts pods in a way that the manifests do not settle."""
    frozen = {found.workload for found in loaded.frozen.workloads} if loaded.frozen else set()
    if names := [workload.described for workload in loaded.of(*LONG_RUNNING) if workload.described in frozen]:
        text = f"the metrics that scale {some_of(names, _MOST_NAMED)} are unknown"
        effect = "the written replicas stay, unless the autoscaler's minimum or a cron trigger asks for more"
        yield note("held-replicas", text, effect, is_decisive=True)
    jobs = [job for job in loaded.of("Job", "CronJob") if not at(job.value, "spec").get("suspend")]
    if names := [job.described for job in jobs if not _has_missing_pods(job, loaded)]:
        text = f"the pods of {some_of(names, 2)} are assumed to run for a minute, and longer runs would cost more"
        yield note("run-time", text, is_decisive=True)
    if names := [job.described for job in jobs if _is_overcounted(job, loaded)]:
        text = f"the price counts a run of {some_of(names, 2)} every {seconds(loaded.spec.duration / SECOND)}"
        yield note("overcounted-jobs", f"{text}, which is more often than scheduled", is_decisive=True)
    scalers = [cron.scaler for cron in cron_scalers(loaded.objects)]
    if names := [scaler.described for scaler in scalers]:
        yield note("cron-triggers", f"the run begins at the busiest time of the cron triggers of {some_of(names, 2)}")
    if scalers and loaded.spec.duration == WEEK:
        period = seconds(loaded.spec.controllers.hpa.sync_period / SECOND)
        yield note("usual", f"in the run of a whole week, HPAs sync every {period}")
    if names := [scaler.described for scaler in scalers if period_of(scaler.value) > WEEK]:
        text = f"the cron triggers of {some_of(names, 2)} do not repeat weekly, so the price lacks their other weeks"
        yield note("missing-pods", text, is_decisive=True)


def _has_resources(workload: Manifest) -> bool:
    pod = workload.pod_spec
    return any(any(at(holder, "resources").values()) for holder in (pod, *entries(pod, "containers")))
