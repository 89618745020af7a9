"""This module reads a snapshot's objects as plain values, and finds the workload that a recorded series belongs to."""

from __future__ import annotations

from collections import defaultdict
from collections.abc import Callable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, BinaryIO

from stowplan_autoscaling.cosim.loading.dumps.fields import Object as Object  # noqa: PLC0414
from stowplan_autoscaling.cosim.loading.dumps.fields import controller_key as controller_key  # noqa: PLC0414
from stowplan_autoscaling.cosim.loading.dumps.fields import key_of as key_of  # noqa: PLC0414
from stowplan_autoscaling.cosim.loading.dumps.fields import seconds_of as seconds_of  # noqa: PLC0414
from stowplan_autoscaling.cosim.loading.dumps.fields import target_key as target_key  # noqa: PLC0414
from stowplan_autoscaling.cosim.loading.dumps.paused import previews_in
from stowplan_autoscaling.cosim.loading.owners import all_containers, long_running, pod_spec_in
from stowplan_autoscaling.cosim.loading.owners import dig as dig  # noqa: PLC0414 - the fit imports it from here
from stowplan_autoscaling.inputs.documents import plain_object, read_documents
from stowplan_autoscaling.inputs.errors import InputError, shown
from stowplan_autoscaling.inputs.formats.sources import STDIN, Progress, find_files, open_source
from stowplan_autoscaling.inputs.formats.yaml_reader import OnRepeat
from stowplan_autoscaling.inputs.keys import Key
from stowplan_autoscaling.inputs.managed_schedulers.eks import as_object
from stowplan_scheduler.quantity import NANOS, QuantityError, parse_quantity

from .history import History, Series, Signal


def read_objects(
    path: str, stdin: BinaryIO | None = None, skip: Callable[[str], None] | None = None, on_repeat: OnRepeat = None
) -> list[Object]:
    """Return the objects of a YAML or JSON file or of a folder, with lists unpacked. Raises InputError.

    For `skip`, see `read_documents`. A support bundle may have an object in several files: the first one counts.
    """
    if path != STDIN and Path(path).is_dir():
        found: dict[object, Object] = {}
        for _, each in _in_folder(path, skip or (lambda _: None), on_repeat):
            uid = dig(each, "metadata", "uid")
            found.setdefault((each["kind"], key_of(each), str(uid)) if uid else len(found), each)
        return list(found.values())
    return _in_file(path, stdin, skip, on_repeat, strays=("Simulation",))


def files_with(described: str, folder: str) -> list[str]:
    """Return the files of a folder that hold the object which an InputError names."""
    if not described or not folder or not Path(folder).is_dir():
        return []
    files = []
    for file, value in _in_folder(folder, lambda _: None, lambda _: None):
        kind, key = value["kind"], key_of(value)
        names = (f"{kind} {key.path}", f"{kind} {key.name}") if key.name else (kind, f"{kind} (no name)")
        if described in names and file not in files:
            files.append(file)
    return files


def _in_folder(folder: str, skip: Callable[[str], None], on_repeat: OnRepeat) -> Iterator[tuple[str, Object]]:
    for file in find_files([folder]):
        for value in _in_file(file, None, skip, on_repeat, strays=("Simulation", "KubeSchedulerConfiguration")):
            yield file, value


def _in_file(
    path: str, stdin: BinaryIO | None, skip: Callable[[str], None] | None, on_repeat: OnRepeat, *, strays: Sequence[str]
) -> list[Object]:
    with open_source(path, max_bytes=None, stdin=stdin, progress=Progress(None, 0)) as opened:
        documents = read_documents(
            opened.stream, opened.name, opened.format, skip=skip, strays=strays, on_repeat=on_repeat
        )
        return [
            each
            for value, place, kind, version in documents
            for each in _unpacked(as_object(plain_object(value, place)), kind, version, opened.name)
        ]


def _unpacked(value: Any, kind: str, version: str, source: str) -> Iterator[Object]:
    if not isinstance(value, dict):
        # A stray text may be a key, or the lines of an .env file.
        found = "plain text" if isinstance(value, str) else shown(value)
        raise InputError(source, "", "", f"must hold Kubernetes objects, got {found}")
    kind, version = value.get("kind") or kind, value.get("apiVersion") or version
    if not isinstance(kind, str) or not kind:
        cause = "the list may be cut off" if "items" in value else "not a Kubernetes object"
        raise InputError(source, "", "kind", f"must be set: {cause}")
    if kind.endswith("List") and isinstance(value.get("items"), list):
        inner = kind.removesuffix("List")
        for item in value["items"]:
            yield from _unpacked(item, inner, version if inner else "", source)
    else:
        yield {**value, "apiVersion": version, "kind": kind}


def containers_of(workload: Object) -> list[Object]:
    """Return the long-running containers of a workload's pods: the ordinary ones, then native sidecars."""
    return long_running(pod_spec_in(workload))


def amount_of(quantity: Any) -> float:
    """Return a quantity in cores or bytes, or 0 if it is absent or invalid."""
    try:
        return parse_quantity(quantity if isinstance(quantity, str | int) else str(quantity)) / NANOS
    except QuantityError:
        return 0.0


def created_at(value: Object) -> float:
    """Return the Unix time at which an object was created, or 0 if it does not say."""
    return seconds_of(dig(value, "metadata", "creationTimestamp")) or 0.0


class Owners:
    """This class finds the owners of ReplicaSets and Jobs in the snapshot, or in the history if they were deleted."""

    def __init__(self, objects: Sequence[Object], history: History) -> None:
        self._above: dict[Key, Key] = {}
        self._cron_jobs: set[Key] = set()
        for signal, kind, label in (
            (Signal.REPLICASET_OWNERS, "ReplicaSet", "replicaset"),
            (Signal.JOB_OWNERS, "Job", "job_name"),
        ):
            for series in history.of(signal):
                self._above[Key(kind, series.label("namespace"), series.label(label))] = owner_key(series)
        for each in objects:
            if each["kind"] in {"ReplicaSet", "Job"} and (owner := controller_key(each)) is not None:
                self._above[key_of(each)] = owner
            elif each["kind"] == "CronJob":
                self._cron_jobs.add(key_of(each))
        self.previews = list(previews_in(objects))
        """These run as workloads of their own."""
        for preview in self.previews:
            self._above.pop(preview.replica_set, None)

    def top(self, key: Key) -> Key:
        """Return the Deployment of a ReplicaSet, the CronJob of a Job, and otherwise the object itself."""
        if key.kind == "Job" and key not in self._above:
            # Without kube_job_owner, the Job's name is used: it is the CronJob's name and the scheduled time in
            # minutes.
            name, _, minutes = key.name.rpartition("-")
            if minutes.isdigit() and (cron_job := Key("CronJob", key.namespace, name)) in self._cron_jobs:
                return cron_job
        return self._above.get(key, key)

    def grouped(self, found: Sequence[Series]) -> Mapping[Key, list[Series]]:
        """Group series that have owner labels by workload."""
        groups: dict[Key, list[Series]] = defaultdict(list)
        for series in found:
            groups[self.top(owner_key(series))].append(series)
        return dict(groups)


def owner_key(series: Series) -> Key:
    """Return the controller that the owner labels of a series name."""
    return Key.of(series.label("owner_kind"), series.label("namespace"), series.label("owner_name"))


def revised_key(series: Series) -> Key:
    """Return the workload that a series of revisions is about."""
    kind = "DaemonSet" if series.label("daemonset") else "StatefulSet"
    return Key(kind, series.label("namespace"), series.label(kind.lower()))


def limit_of(workload: Object, container: str, resource: str) -> float:
    """Return a container's limit in a workload's template, in cores or bytes; 0 for none."""
    own = (each for each in all_containers(pod_spec_in(workload)) if each.get("name") == container)
    return amount_of(dig(next(own, None), "resources", "limits", resource))
