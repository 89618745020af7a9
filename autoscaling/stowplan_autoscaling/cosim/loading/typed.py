"""The objects of a simulation in the types of the virtual cluster, so that a run meets none it cannot read.

`typed_object` is what the run begins with. The status of an object other than a node or a pod is dropped: controllers
write it again, but for what they cannot find out again of a dump.
"""

from __future__ import annotations

from collections.abc import Mapping
from typing import Any, Final

import msgspec

from stowplan_autoscaling.cluster.objects.apps import Deployment, ReplicaSet
from stowplan_autoscaling.cluster.objects.batch import CronJob, Job
from stowplan_autoscaling.cluster.objects.daemon_set import DaemonSet
from stowplan_autoscaling.cluster.objects.nodes import Node
from stowplan_autoscaling.cluster.objects.policy import PodDisruptionBudget
from stowplan_autoscaling.cluster.objects.quota import LimitRange, ResourceQuota
from stowplan_autoscaling.cluster.objects.stateful_set import StatefulSet
from stowplan_autoscaling.cluster.pods import ClusterPod
from stowplan_autoscaling.inputs.decode import KINDS, explain, without_nulls
from stowplan_autoscaling.inputs.devices import check_devices
from stowplan_autoscaling.inputs.errors import FieldError, InputError

from .manifests import Manifest
from .owners import pod_spec_in, put, template_path
from .validation.api_fields import check_fields
from .validation.objects import check_object
from .validation.pods import check_pod

TYPES: Final[Mapping[str, type[Any]]] = {
    "Node": Node,
    "Pod": ClusterPod,
    "Deployment": Deployment,
    "ReplicaSet": ReplicaSet,
    "StatefulSet": StatefulSet,
    "DaemonSet": DaemonSet,
    "Job": Job,
    "CronJob": CronJob,
    "PodDisruptionBudget": PodDisruptionBudget,
    "ResourceQuota": ResourceQuota,
    "LimitRange": LimitRange,
}
"""The types of the virtual cluster. Kinds that it does not change have the scheduler's (`inputs.decode.KINDS`)."""

OWN_READERS: Final = ("HorizontalPodAutoscaler", "ScaledObject", "ScaledJob")
"""Kinds that `autoscaler_of`, `scaled_object_of` and `scaled_job_of` read."""

_WITH_STATUS: Final = ("Node", "Pod", "ResourceClaim")
_REMEMBERED: Final = {"Job": ("succeeded", "failed", "completedIndexes", "failedIndexes"), "CronJob": ("active",)}


def typed_object(manifest: Manifest) -> Any:
    """The object in its type, with its namespace. Not for `OWN_READERS`. Raises InputError."""
    kind = TYPES.get(manifest.kind) or KINDS[manifest.kind].type
    value = without_nulls(manifest.value)
    if manifest.kind not in _WITH_STATUS:
        status = value.pop("status", None)
        if manifest.dumped and manifest.kind in _REMEMBERED and isinstance(status, dict):
            value["status"] = {name: status[name] for name in _REMEMBERED[manifest.kind] if name in status}
    try:
        found = msgspec.convert(value, kind)
        if not manifest.dumped:
            check_pod(pod_spec_in(value), ".".join((*template_path(value), "spec")))
            check_object(found)
        check_devices(found, dumped=manifest.dumped)
    except msgspec.ValidationError as error:
        raise InputError.of(manifest.place, manifest.described, explain(error, value)) from None
    except FieldError as error:
        raise InputError.of(manifest.place, manifest.described, error) from None
    metadata = msgspec.structs.replace(found.metadata, namespace=manifest.namespace)
    return msgspec.structs.replace(found, metadata=metadata)


def check_manifest(manifest: Manifest) -> None:
    """Raises InputError for an object that a run cannot read, or that `kubectl apply` would refuse."""
    value = manifest.value
    if manifest.is_rollout:
        # Its strategy was written by the conversion, with a field that Deployments do not have.
        value = put(value, ("spec", "strategy"), {})
    try:
        if not manifest.dumped:
            check_fields(manifest.kind, value)
    except FieldError as error:
        raise InputError.of(manifest.place, manifest.described, error) from None
    if manifest.kind in TYPES or manifest.kind in KINDS:
        typed_object(manifest)
