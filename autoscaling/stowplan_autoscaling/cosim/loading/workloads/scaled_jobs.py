"""The ScaledJobs of a simulation: how they are read, and the Job that each creates."""

from __future__ import annotations

from dataclasses import replace

from stowplan_autoscaling.cluster.objects.batch import Job
from stowplan_autoscaling.cosim.loading.manifests import Manifest
from stowplan_autoscaling.cosim.loading.owners import at, put
from stowplan_autoscaling.cosim.loading.typed import check_manifest, typed_object
from stowplan_autoscaling.demand.keda.jobs import JOB_LABEL, ScaledJob, decode_scaled_job
from stowplan_autoscaling.inputs.cluster_input import Place
from stowplan_autoscaling.inputs.collect import Collector
from stowplan_autoscaling.inputs.errors import FieldError, InputError


def scaled_job_of(manifest: Manifest) -> tuple[ScaledJob, Job]:
    """The ScaledJob of a manifest, and its Job without a name. Raises InputError."""
    metadata = {**manifest.value["metadata"], "namespace": manifest.namespace}
    try:
        scaled = decode_scaled_job({**manifest.value, "metadata": metadata})
    except FieldError as error:
        raise InputError.of(manifest.place, manifest.described, error) from None
    spec = put(scaled.spec.job_target_ref, ("template", "metadata", "labels", JOB_LABEL), manifest.name)
    policy = at(spec, "template", "spec").get("restartPolicy") or "OnFailure"
    value = {
        "metadata": {"name": manifest.name, "labels": {JOB_LABEL: manifest.name}},
        "spec": put(spec, ("template", "spec", "restartPolicy"), policy),
    }
    job = replace(manifest, kind="Job", api_version="batch/v1", value=value)
    try:
        Collector().add(value, Place(manifest.place), job.kind, job.api_version)
        check_manifest(job)
    except InputError as error:
        raise manifest.error(error.field.replace("spec", "spec.jobTargetRef", 1), error.message) from None
    return scaled, typed_object(job)
