"""This module writes the snapshot as a JSON List with one object per line.

It holds one page of objects at a time, unless it anonymizes them.
"""

from __future__ import annotations

import gzip
import json
from collections import Counter
from collections.abc import Callable, Iterator
from contextlib import closing, nullcontext
from dataclasses import dataclass, field
from datetime import UTC, datetime
from itertools import chain
from pathlib import Path
from typing import IO, Any

import msgspec

from stowplan_autoscaling.base.text.reader_role import BIND_READER_ROLE
from stowplan_autoscaling.cosim.loading.schedulers.running import is_routing_policy, managed_resources
from stowplan_autoscaling.cosim.loading.schema.kinds import ADMISSION_POLICIES, KINDS, ObjectKind
from stowplan_autoscaling.cosim.loading.schema.plugin_args import masked_configuration
from stowplan_autoscaling.inputs import config_maps
from stowplan_autoscaling.inputs.formats.atomic import replacing
from stowplan_autoscaling.questions.fitting.events.keeping import EventKeeper
from stowplan_operator.api.connection import Connection
from stowplan_operator.resources.compile import compile_profile
from stowplan_operator.resources.documents import configuration_of, extenders_of
from stowplan_operator.resources.problems import ProfileError
from stowplan_operator.resources.profile_status import LEFT_OUT, lacks_scheduler
from stowplan_operator.resources.reading import read_profile
from stowplan_operator.resources.running_spec import HELD_BACK, as_running, hides_running_spec
from stowplan_scheduler.plugins.registry import load_third_party

from .anonymizer import Anonymizer
from .events import list_events
from .listing import AbsentError, ForbiddenError, Lister, SnapshotError, UnlistedError
from .redaction import Object, redact

OPENING = b'{"apiVersion":"v1","kind":"List","items":[\n'
"""Each snapshot begins with this line."""

Report = Callable[[str, int, int], None]
"""This callback gets the current step, the number of objects done, and the total (0 if unknown)."""


@dataclass(slots=True)
class SnapshotResult:
    """A SnapshotResult counts the written objects by kind, and names the resources that could not be listed."""

    counts: Counter[str] = field(default_factory=Counter)
    forbidden: list[str] = field(default_factory=list)
    absent: list[str] = field(default_factory=list)
    notes: list[str] = field(default_factory=list)
    unlisted: dict[str, str] = field(default_factory=dict)
    """The API server's error for each resource that it failed to list."""

    @property
    def warnings(self) -> list[str]:
        """Return one line for each reason why something is missing. A kind that is not installed has no objects."""
        lines = [*self.notes]
        for resource, answer in self.unlisted.items():
            lines.append(f"the API server failed to list {resource}, so a run will not see them ({answer})")
        if self.forbidden:
            lines.append(
                f"RBAC forbids listing {', '.join(self.forbidden)}: a run will not see these objects. "
                f"To see them, {BIND_READER_ROLE}"
            )
        return lines


def write_snapshot(
    connection: Connection, path: Path, *, anonymize: bool = False, report: Report | None = None,
    newest_specs: bool = False,
) -> SnapshotResult:  # fmt: skip
    """Write a snapshot to `path` atomically, with gzip if it ends in .gz. Raises SnapshotError, OSError."""
    with replacing(path) as file:
        packed = gzip.GzipFile("", "wb", compresslevel=4, fileobj=file, mtime=0) if path.suffix == ".gz" else None
        with packed or nullcontext(file) as out:
            return stream_snapshot(connection, out, anonymize=anonymize, report=report, newest_specs=newest_specs)


def stream_snapshot(
    connection: Connection, out: IO[bytes] | gzip.GzipFile, *, anonymize: bool = False, report: Report | None = None,
    newest_specs: bool = False,
) -> SnapshotResult:  # fmt: skip
    """Write a snapshot to an open file. Raises SnapshotError, OSError.

    Each SchedulerProfile is stored as it runs, unless `newest_specs` is set.
    """
    result = SnapshotResult()
    lines: list[bytes] = []
    taken = datetime.now(UTC).strftime("%Y-%m-%dT%H:%M:%SZ")
    profiles: list[Object] = []
    keeper = EventKeeper()

    def write(value: Object) -> None:
        line = msgspec.json.encode(value)
        if anonymize:
            # Whether a node's label may be replaced depends on the selectors of objects that are listed later.
            lines.append(line)
        else:
            out.write(line + b",\n")
        result.counts[value["kind"]] += 1

    out.write(OPENING)
    with closing(Lister(connection)) as lister:
        for kind in KINDS:
            for value in _objects(lister, kind, result, report):
                if kind.kind == "SchedulerProfile":
                    profiles.append(value)
                elif not _is_old_revision(value):
                    keeper.add_object(value)
                    write(redact(value))
        missing_events = list_events(lister, keeper, report)
        has_routing_policy = _has_routing_policy(lister)
    for event in keeper.objects():
        write(event)
    if {"pods", "nodes"} <= {*result.forbidden, *result.absent}:
        why = "RBAC forbids listing pods and nodes" if "pods" in result.forbidden else "it serves no pods and no nodes"
        raise SnapshotError(f"{connection.server}: {why}; use another context, or {BIND_READER_ROLE}")
    data = {config_maps.TAKEN_AT: taken, config_maps.FORBIDDEN: ",".join(result.forbidden)}
    if not newest_specs:
        if held := [value["metadata"]["name"] for value in profiles if hides_running_spec(value)]:
            data[config_maps.HELD_PROFILES] = json.dumps(held)
            result.notes += map(HELD_BACK.format, held)
        profiles = list(map(as_running, profiles))
    data |= _active(profiles, result)
    if has_routing_policy:
        data[config_maps.ROUTING_POLICY] = "true"
    if missing_events:
        data[config_maps.MISSING_EVENTS] = missing_events
        result.notes.append(missing_events)
    if result.unlisted:
        data[config_maps.UNLISTED] = json.dumps(result.unlisted)
    if anonymize:
        anonymizer = Anonymizer(chain(map(msgspec.json.decode, lines), [data]))
        for line in lines:
            out.write(msgspec.json.encode(anonymizer.object(msgspec.json.decode(line))) + b",\n")
        data = anonymizer.snapshot_data(data)
    meta = {"name": config_maps.SNAPSHOT, "namespace": "default", "uid": config_maps.SNAPSHOT}
    out.write(msgspec.json.encode({"apiVersion": "v1", "kind": "ConfigMap", "metadata": meta, "data": data}))
    out.write(b"\n]}\n")
    return result


def _objects(lister: Lister, kind: ObjectKind, result: SnapshotResult, report: Report | None) -> Iterator[Object]:
    done = 0
    try:
        for api_version, page in lister.pages(kind):
            for item in page.items or ():
                yield {"apiVersion": api_version, "kind": kind.kind, **item}
            done += len(page.items or ())
            if report is not None:
                report(f"listing {kind.resource}", done, done + page.metadata.remaining)
    except ForbiddenError:
        result.forbidden.append(kind.resource)
    except AbsentError:
        result.absent.append(kind.resource)
    except UnlistedError as error:
        if kind.kind in {"Pod", "Node"}:
            raise
        result.unlisted[kind.resource] = error.answer


def _has_routing_policy(lister: Lister) -> bool:
    """Return whether the policy for stowplan.io/profile is listed. Without the permission, pods must show it."""
    try:
        return any(
            is_routing_policy({"kind": ADMISSION_POLICIES.kind, **item})
            for _, page in lister.pages(ADMISSION_POLICIES)
            for item in page.items or ()
        )
    except (AbsentError, ForbiddenError, UnlistedError):
        return False


def _is_old_revision(value: Object) -> bool:
    """Return whether this is a ReplicaSet kept only for rollback. Without its env it could pass for the current one."""
    return (
        value["kind"] == "ReplicaSet"
        and bool(value["metadata"].get("ownerReferences"))
        and not value["spec"].get("replicas")
        and not value.get("status", {}).get("replicas")
    )


def _active(profiles: list[Object], result: SnapshotResult) -> dict[str, str]:
    """Return the snapshot's data about the profiles: how the Active ones run, and which bind no pods."""
    groups: dict[str, str] = {}
    names: dict[str, str] = {}
    versions: dict[str, str] = {}
    found: dict[str, dict[str, Any]] = {}
    extenders: dict[str, list[list[str]]] = {}
    paused: set[str] = set()
    # Of two profiles with one schedulerName, the older runs.
    for value in sorted(profiles, key=lambda each: each["metadata"].get("creationTimestamp", "")):
        if lacks_scheduler(value):
            result.notes.append(LEFT_OUT.format(value["metadata"]["name"]))
            continue
        try:
            profile = read_profile(value)
            if profile.spec.rollout.mode == "Active":
                found.setdefault(profile.spec.scheduler_name, compile_profile(profile, load_third_party(), None))
                extenders.setdefault(profile.spec.scheduler_name, managed_resources(extenders_of(profile.spec)))
                names.setdefault(profile.spec.scheduler_name, profile.name)
                groups.setdefault(profile.spec.scheduler_name, profile.spec.workers.group)
                versions.setdefault(profile.spec.scheduler_name, str(profile.spec.kubernetes))
            else:
                paused.add(profile.spec.scheduler_name)
        except ProfileError as error:
            result.notes.append(f"SchedulerProfile {value['metadata']['name']} is left out: {error}")
    data = {config_maps.PAUSED_SCHEDULERS: json.dumps(sorted(paused))} if paused else {}
    if not found:
        return data
    if any(extenders.values()):
        data[config_maps.EXTENDERS] = json.dumps(extenders)
    documents = list({"default-scheduler": {"schedulerName": "default-scheduler"}, **found}.values())
    return data | {
        config_maps.SCHEDULER_CONFIGURATION: json.dumps(masked_configuration(configuration_of(documents))),
        config_maps.WORKER_GROUPS: json.dumps(groups),
        config_maps.WORKER_VERSIONS: json.dumps(versions),
        config_maps.PROFILE_NAMES: json.dumps({name: scheduler for scheduler, name in names.items()}),
    }
