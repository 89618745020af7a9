"""Record the cluster's Helm releases beside the advice, so that a merge can tell which values belong to which."""

from __future__ import annotations

import re
from collections import defaultdict
from collections.abc import Iterable, Mapping
from typing import Any, Final

import msgspec

from stowplan_autoscaling.cosim.edits.edit import Object, written_key
from stowplan_autoscaling.cosim.loading.owners import at, entries, template_in
from stowplan_autoscaling.cosim.loading.workloads.managers import APPLICATION, HELM, HELM_RELEASE, managers_of
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.keys import Key

RELEASES_FILE: Final = "releases.json"

_CHART_VERSION: Final = re.compile(r"-v?[0-9]+\.[0-9]+.*$")


class ContainerRecord(msgspec.Struct, frozen=True):
    """A container as its pod template has it. With `is_init`, it ends before the others start, unlike a sidecar."""

    image: str
    resources: dict[str, Any]
    is_init: bool = False


class WorkloadRecord(msgspec.Struct, frozen=True):
    """A workload with its containers by name. `chart` is the name in its label, or empty."""

    target: Key
    chart: str
    replicas: Any
    containers: dict[str, ContainerRecord]


class ReleaseRecord(msgspec.Struct, frozen=True):
    """A Helm release. `flux` is the HelmRelease that installs it, if any, and `application` that of Argo CD."""

    namespace: str
    name: str
    flux: Key | None
    workloads: tuple[WorkloadRecord, ...]
    application: Key | None = None

    def __str__(self) -> str:
        return f"{self.namespace}/{self.name}"


class HelmReleases(msgspec.Struct, frozen=True, kw_only=True, rename="camel"):
    """All releases of a cluster that have a workload, also those that get no advice."""

    kubernetes_version: str = ""
    releases: tuple[ReleaseRecord, ...] = ()


def workload_record(value: Object) -> WorkloadRecord | None:
    """Return the record of an object, or None unless it has a pod template and no owner."""
    pod, labels = at(template_in(value), "spec"), at(value, "metadata", "labels")
    if not pod or at(value, "metadata").get("ownerReferences") or value["kind"] == "Pod":
        return None
    chart = _CHART_VERSION.sub("", str(labels.get("helm.sh/chart") or labels.get("chart") or ""))
    return WorkloadRecord(written_key(value), chart, at(value, "spec").get("replicas"), container_records(value))


def container_records(workload: Object) -> dict[str, ContainerRecord]:
    """Return the containers of a workload's pod template by name."""
    records = {}
    for part in ("containers", "initContainers"):
        for container in entries(at(template_in(workload), "spec"), part):
            is_init = part == "initContainers" and container.get("restartPolicy") != "Always"
            image = str(container.get("image") or "")
            records[str(container.get("name"))] = ContainerRecord(image, at(container, "resources"), is_init)
    return records


def releases_file(objects: Iterable[Object], kubernetes_version: str) -> dict[str, bytes]:
    """Return the file with the releases among a cluster's objects, by its name, or nothing if there are none."""
    workloads: dict[tuple[str, str, Key | None], list[WorkloadRecord]] = defaultdict(list)
    applications: dict[Key, Key] = {}
    for value in objects:
        if (workload := workload_record(value)) is None:
            continue
        managers = {(manager.group, manager.kind): manager for manager in managers_of(value)}
        flux = None
        if manager := managers.get(HELM_RELEASE):
            flux = Key("HelmRelease", manager.namespace, manager.name)
        elif manager := managers.get(APPLICATION):
            applications[workload.target] = Key("Application", manager.namespace, manager.name)
        if helm := managers.get(HELM):
            workloads[helm.namespace, helm.name, flux].append(workload)
        elif installer := managers.get(HELM_RELEASE) or managers.get(APPLICATION):
            workloads[workload.target.namespace, installer.name, flux].append(workload)
    if not workloads:
        return {}
    releases = tuple(
        ReleaseRecord(*names, tuple(own), applications.get(own[0].target)) for names, own in workloads.items()
    )
    return {RELEASES_FILE: msgspec.json.encode(HelmReleases(kubernetes_version=kubernetes_version, releases=releases))}


def releases_in(undo: Mapping[str, bytes]) -> HelmReleases:
    """Return the releases among the files of an undo. Raises InputError."""
    try:
        return msgspec.json.decode(undo.get(RELEASES_FILE, b"{}"), type=HelmReleases)
    except msgspec.DecodeError:
        raise InputError("", "", "", f"the advice has no readable undo/{RELEASES_FILE}: ask for it again") from None
