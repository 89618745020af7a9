"""The kinds of object that run pods, and their traits."""

from __future__ import annotations

from collections.abc import Callable
from dataclasses import KW_ONLY, dataclass
from typing import Final


@dataclass(frozen=True, slots=True)
class WorkloadKind:
    """A kind of workload, under the names that the API server and kubectl give it."""

    name: str
    plural: str
    short_name: str
    group: str
    version: str = "v1"
    _: KW_ONLY
    template_path: tuple[str, ...] = ("spec", "template")
    has_replicas: bool = False
    """It has spec.replicas, so an HPA can scale it."""
    rolls_out: bool = False
    """It replaces its pods when its template changes."""
    holds_data: bool = False
    """Its replicas differ from each other, so another one is not simply more of the same."""
    has_stable_names: bool = False
    """Its pods are named by their ordinal. Each keeps its claims, and is replaced only once it is gone."""
    runs_once: bool = False
    """Its pods run to completion."""
    runs_on_every_node: bool = False
    revision_label: str = ""
    """This label tells its ReplicaSets apart, and their pods."""
    runs_as: str = ""
    """A run has no controller for it, and converts it to this kind (see `inputs.converters`)."""

    @property
    def api_version(self) -> str:
        """Return the apiVersion of its objects."""
        return f"{self.group}/{self.version}" if self.group else self.version

    @property
    def serves_load(self) -> bool:
        """Return whether it is a kind in which users run a service."""
        return self.has_replicas and self.rolls_out

    @property
    def owns_pods(self) -> bool:
        """Return whether its pods run until they are removed, and have no ReplicaSet between it and them."""
        return (self.has_replicas or self.runs_on_every_node) and not self.revision_label

    @property
    def is_stateless(self) -> bool:
        """Return whether it runs a service whose replicas are interchangeable."""
        return self.serves_load and not self.holds_data


ARGO_ROLLOUT: Final = WorkloadKind(
    "Rollout",
    "rollouts",
    "ro",
    "argoproj.io",
    "v1alpha1",
    has_replicas=True,
    rolls_out=True,
    revision_label="rollouts-pod-template-hash",
    runs_as="Deployment",
)
_RECORDS: Final = (
    WorkloadKind(
        "Deployment",
        "deployments",
        "deploy",
        "apps",
        has_replicas=True,
        rolls_out=True,
        revision_label="pod-template-hash",
    ),
    WorkloadKind(
        "StatefulSet",
        "statefulsets",
        "sts",
        "apps",
        has_replicas=True,
        rolls_out=True,
        holds_data=True,
        has_stable_names=True,
    ),
    WorkloadKind("ReplicaSet", "replicasets", "rs", "apps", has_replicas=True),
    WorkloadKind("ReplicationController", "replicationcontrollers", "rc", "", has_replicas=True),
    WorkloadKind("DaemonSet", "daemonsets", "ds", "apps", rolls_out=True, runs_on_every_node=True),
    WorkloadKind("Job", "jobs", "job", "batch", runs_once=True),
    WorkloadKind(
        "CronJob", "cronjobs", "cj", "batch", template_path=("spec", "jobTemplate", "spec", "template"), runs_once=True
    ),
    ARGO_ROLLOUT,
    WorkloadKind(
        "ScaledJob",
        "scaledjobs",
        "sj",
        "keda.sh",
        "v1alpha1",
        template_path=("spec", "jobTargetRef", "template"),
        runs_once=True,
    ),
)
WORKLOAD_KINDS: Final = {record.name: record for record in _RECORDS}
_NO_WORKLOAD: Final = WorkloadKind("", "", "", "")


def traits_of(kind: str) -> WorkloadKind:
    """Return the record of a kind. One that is no workload has no trait."""
    return WORKLOAD_KINDS.get(kind, _NO_WORKLOAD)


def kinds_that(has_trait: Callable[[WorkloadKind], object]) -> tuple[str, ...]:
    """Return the names of the kinds with a trait."""
    return tuple(name for name, record in WORKLOAD_KINDS.items() if has_trait(record))


def simulated_kind(kind: str) -> str:
    """Return the kind that an object has in a run and in stored results."""
    return traits_of(kind).runs_as or kind
