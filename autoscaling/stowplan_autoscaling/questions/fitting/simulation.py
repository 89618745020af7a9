"""This module builds a Simulation from a snapshot, its history and a proposed change."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import dataclass, field, replace
from functools import cache, partial
from pathlib import Path
from tempfile import TemporaryDirectory
from typing import TYPE_CHECKING, Any, Final

import msgspec
import numpy as np

from stowplan_autoscaling.base.text.reader_role import BIND_READER_ROLE
from stowplan_autoscaling.base.text.terms import simulation_terms
from stowplan_autoscaling.cosim.loading.demand.recording import COST, NODES, POOL_NODES, SECONDS
from stowplan_autoscaling.cosim.loading.dumps.rebuilding import LACKING
from stowplan_autoscaling.cosim.loading.dumps.workers import with_workers_apart
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation, load_simulation
from stowplan_autoscaling.cosim.loading.manager_flags import manager_settings
from stowplan_autoscaling.cosim.loading.manifests import is_dumped
from stowplan_autoscaling.cosim.loading.owners import template_in
from stowplan_autoscaling.cosim.loading.pool_objects import is_pool_kind
from stowplan_autoscaling.cosim.loading.pools.assumed import POOL_FILE, editable_pool
from stowplan_autoscaling.cosim.loading.schedulers.credentials import withheld
from stowplan_autoscaling.cosim.loading.schedulers.running import snapshot_data
from stowplan_autoscaling.cosim.loading.schema.kinds import is_event
from stowplan_autoscaling.cosim.results.ledger import LEDGER_FILE
from stowplan_autoscaling.cosim.results.quotes import MESSAGES_FILE
from stowplan_autoscaling.cosim.results.survey import (
    INCIDENTS_FILE,
    JOB_NODES_FILE,
)
from stowplan_autoscaling.inputs.config_maps import FORBIDDEN, HPA_SYNC_PERIOD
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.formats.result_files import write_files
from stowplan_autoscaling.inputs.formats.yaml_writer import dumped
from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key
from stowplan_autoscaling.inputs.spec.errors import some_of
from stowplan_autoscaling.inputs.spec.merging import merged
from stowplan_autoscaling.inputs.spec.option_terms import WRITTEN_NAME
from stowplan_autoscaling.inputs.spec.recording import Gap
from stowplan_autoscaling.inputs.spec.simulation import API_VERSION, KIND
from stowplan_autoscaling.inputs.spec.values import parse_duration
from stowplan_autoscaling.supply.pools import INSTANCE_TYPE_LABEL

from .assumed_load import are_manifests_alone, manifests_spec
from .autoscalers import add_metrics, fit_scalers
from .cluster_version import cluster_version
from .descriptions import Descriptions, with_descriptions
from .directory import CURRENT, HEADER, PROPOSED, SIMULATION_FILE
from .events.messages import messages_of
from .history import Floats, History, held
from .jobs.cron_jobs import cron_job_births, is_simulated, job_tasks
from .jobs.one_off_pods import OneOffPods, frozen_pods
from .jobs.pod_runs import pod_runs
from .kept import Fit, KeptFit
from .ledger.billing import ledger_of
from .levels.records import LEVELS_FILE
from .levels.reducing import Weeks, levels_of, without_usual_rises
from .migration.candidate import CLUSTER_FILE, migrated
from .new_scalings import NewScalings
from .nodes.counts import RecordedNode, node_ends, nodes_at_start, recorded_cost, recorded_nodes
from .nodes.empty_pools import check_pools_known, rebuilt_nodes, sample_nodes
from .nodes.losses import DEFAULT_SPOT_RATE, NodeLosses
from .nodes.placement import placed_as_recorded
from .nodes.prices import price_specs
from .nodes.zones import likely_zones
from .output import DATA, Output, duration, quantity, timestamp
from .pod_names import with_owners
from .quality.full_nodes import full_nodes
from .quality.missing_series import check_series
from .quality.missing_usage import check_usage
from .quality.other_clusters import check_one_cluster
from .quality.replayed import measure_replayed
from .quality.trust import check_history, trimmed
from .queues.workers import Workers
from .snapshot import Object, Owners, dig, files_with, key_of
from .survey.job_nodes import JobNodes
from .survey.past import past_incidents
from .timeline.clock import PRESENT_LOAD_SECONDS, clock_spec, cron_clock_spec
from .timeline.edits import edits, todays_replicas
from .timeline.evidence import lost_evidence
from .timeline.lifecycles import deleted_workloads, rollouts, scalings, with_sharp_edges
from .timeline.rewind import no_longer_rebuilt, pinned_nodes, rewound
from .timeline.writing import templates_in, timeline_spec
from .timings.first_starts import measure_cold_runs, measure_first_starts
from .timings.new_nodes import read_new_nodes, read_pod_starts
from .timings.node_starts import measure_node_starts
from .timings.scale_down import measure_timers
from .usage.demand import usage_entries
from .usage.incidents import incidents
from .usage.startups import SANDBOX, kubelet_spec, recorded_starts
from .workloads import Workload, workloads_of

if TYPE_CHECKING:
    from stowplan_autoscaling.cosim.results.quotes import ClusterMessage
    from stowplan_autoscaling.cosim.results.review import ObjectChange
    from stowplan_autoscaling.inputs.spec.timeline import Change as Recorded
    from stowplan_scheduler.framework.handle import PluginFactory

    from .new_metrics import NewMetric

_SETTLE: Final = 300
_STARVED: Final = "pods of {} ran on a node with no CPU left, so their usage is too low, and their run times too long"
_CLUSTER: Final = "cluster.json"
_PROPOSED: Final = f"{DATA}/proposed"
_MOST_FILES: Final = 256
"""A candidate may list this many files. More are named by their folder."""
_PRICES: Final = "prices.csv"
_CATALOG: Final = "catalog"


@dataclass(frozen=True, slots=True, kw_only=True)
class Change:
    """A Change holds what the user would apply.

    `files` has the objects by the name of their file. `scheduler` is a KubeSchedulerConfiguration. `scheduler_name` is
    the profile that workloads are pointed at, in `scheduler_for` or everywhere.
    """

    files: Mapping[str, Sequence[Object]] = field(default_factory=dict)
    scheduler: Object | None = None
    scheduler_name: str = ""
    scheduler_for: Sequence[str] = ()
    routes: Mapping[str, str] = field(default_factory=dict)
    """See spec.schedulerProfiles.routes."""
    kubernetes_versions: Mapping[str, str] = field(default_factory=dict)
    """See spec.schedulerProfiles.kubernetesVersions."""
    second_schedulers: Mapping[str, str] = field(default_factory=dict)
    """See spec.schedulerProfiles.secondSchedulers."""
    hpa_sync_period: str | None = None
    patches: Sequence[Object] = ()
    """The candidate's patches of the templates of recorded one-off pods."""
    load_factors: Mapping[str, float] = field(default_factory=dict)
    """See spec.loadFactors."""
    group_edits: Mapping[str, object] = field(default_factory=dict)
    """See spec.groupEdits."""
    descriptions: Descriptions = field(default_factory=dict)
    """The annotations that come with the change, and describe the cluster as it is."""
    new_metrics: Sequence[NewMetric] = ()
    """The metrics that only the autoscalers of its alternatives read."""
    delete: Sequence[Mapping[str, str]] = ()
    """Each entry has the kind, namespace and name of an object to delete."""
    migrates: bool = False
    """This is true if Karpenter replaces the node groups."""
    diff: Sequence[ObjectChange] | None = None
    """This is the difference from --base. `gaps` are about the parts of it that are not in `files` or `delete`."""
    gaps: Sequence[Gap] = ()
    name: str = PROPOSED
    description: str = ""
    others: Sequence[Change] = ()
    """Alternatives to this change. Each becomes a candidate with its own name and description."""

    @property
    def alternatives(self) -> tuple[Change, ...]:
        """Return this change and the others."""
        return (self, *self.others)

    @property
    def objects(self) -> list[Object]:
        """Return the objects that any alternative applies."""
        return [value for change in self.alternatives for objects in change.files.values() for value in objects]

    @property
    def namespaces(self) -> tuple[str, ...]:
        """Return the namespaces that any alternative edits, or none if it edits more than their objects and loads."""
        named = {dig(value, "metadata", "namespace") for value in self.objects}
        for change in self.alternatives:
            if change.scheduler or change.scheduler_name or change.migrates or change.group_edits or change.patches:
                return ()
            named.update(target.get("namespace") for target in change.delete)
            named.update(Key.parse(workload).namespace for workload in change.load_factors)
        return tuple(sorted(filter(None, named)))

    @property
    def folder(self) -> str:
        """Return the folder in the directory that holds the files."""
        return _PROPOSED if self.name == PROPOSED else f"{DATA}/alternatives/{self.name}"

    @property
    def paths(self) -> dict[str, str]:
        """Return the path in the directory at which the objects of each file are stored."""
        sources = [source for source, each in self.files.items() if each]
        # A repository has thousands of files, and many of one name. Numbers keep their order in the folder.
        names, is_many = Output(), len(sources) > _MOST_FILES
        return {
            source: f"{self.folder}/{names.name(f'{index:06}-' * is_many + Path(source).stem)}.json"
            for index, source in enumerate(sources)
        }

    def originals(self, root: str) -> dict[str, str]:
        """Return the user's file or option for each copy in the directory `root`."""
        return {str(Path(root, copy)): source for change in self.alternatives for source, copy in change.paths.items()}


@dataclass(frozen=True, slots=True, kw_only=True)
class Settings:
    """These are the settings of a fit. `prices` and `catalog` are the contents of the user's own files.

    Errors call the snapshot `source`, and those files `prices_source` and `catalog_source`. With `all_rows`, runs write
    every row of every sample.
    """

    name: str = WRITTEN_NAME
    source: str = "the snapshot"
    seeds: int = 3
    all_rows: bool = False
    keeps_placement: bool = False
    """Pods begin where they are today, as a drill needs them, and not where they were at the start of the window."""
    keeps_load: bool = False
    """The load is the snapshot's, and a history gives only prices and owners."""
    bills: bool = True
    """The directory also says who pays for the nodes."""
    surveys_nodes: bool = False
    """Without a change, the directory also says what keeps each node of the snapshot."""
    asked_pods: Sequence[str] = ()
    """The survey also says where these pods, given as namespace/name, would fit."""
    prices: bytes | None = None
    catalog: bytes | None = None
    prices_source: str | None = None
    catalog_source: str | None = None
    price_fields: Mapping[str, Any] = field(default_factory=dict)
    """Fields of a Simulation's spec that set prices, such as instanceTypes. They price the recording too."""
    warnings: Sequence[str] = ()
    notes: Sequence[str] = ()
    """Warnings that differ between two questions about one history, and must not make `current` run again."""
    third_party: Mapping[str, PluginFactory] = field(default_factory=dict)
    gaps: Sequence[Gap] = ()
    weeks: Weeks | None = None
    """If set, the directory also has the levels from which the usual peak is found."""


@dataclass(frozen=True, slots=True, kw_only=True)
class Reading:
    """A Reading is a snapshot that is ready to be fitted. The survey of today's cluster begins with it too."""

    objects: Sequence[Object]
    """The objects have the change's descriptions, and no Events. What the Events say is in `messages`."""
    history: History | None
    change: Change | None
    settings: Settings
    messages: Sequence[ClusterMessage]
    spec: dict[str, Any]
    """This is the spec of the snapshot alone. Its files and warnings are in `out`."""
    out: Output
    load: Callable[[], LoadedSimulation]
    """The first call loads that spec. A fit that is reused may never need it."""


def fit(
    objects: Sequence[Object], history: History | None, change: Change | None, settings: Settings
) -> dict[str, bytes]:
    """Return a Simulation's files by path, without the survey of what is wrong today. Raises InputError."""
    return fit_reading(read_snapshot(objects, history, change, settings))


def read_snapshot(
    objects: Sequence[Object],
    history: History | None,
    change: Change | None,
    settings: Settings,
    snapshots: LastSnapshot | None = None,
) -> Reading:
    """Return a snapshot as the fit reads it. With `snapshots`, an earlier fit's snapshot is reused. Raises InputError.

    The objects are copied as they are, secrets included. `stowplan_operator.planning.prepared` redacts them first.
    """
    out = Output()
    out.inherit(settings.warnings, settings.gaps)
    if change is not None:
        objects = with_descriptions(objects, change.descriptions)
    objects = with_workers_apart(objects)
    if history:
        history = with_owners(objects, history)
        out.inherit(history.warnings, history.gaps)
    messages = messages_of(objects, history)
    # Events change by the minute, and no run reads them.
    objects = [value for value in objects if not is_event(value)]
    spec = snapshot_spec(objects, history, settings, out)
    return Reading(
        objects=objects,
        history=history,
        change=change,
        settings=settings,
        messages=messages,
        spec=spec,
        out=out,
        load=cache(partial((snapshots or LastSnapshot()).load, spec, dict(out.files), settings)),
    )


def fit_reading(
    reading: Reading, report: Callable[[str, int, int], None] = lambda *_: None, kept: KeptFit | None = None
) -> dict[str, bytes]:
    """Return a Simulation's files by path. Without history, the load is the snapshot's. Raises InputError.

    With `kept`, an earlier fit of the same history is reused. The fit adds to `reading.out`, so fit a Reading once.
    """
    objects = reading.objects
    history = reading.history
    change = reading.change
    settings = reading.settings
    spec = reading.spec
    out = reading.out
    snapshot = reading.load
    survey = {MESSAGES_FILE: msgspec.json.encode(reading.messages)} if reading.messages else {}
    if history and (incidents := past_incidents(objects, history, snapshot())):
        survey[INCIDENTS_FILE] = msgspec.json.encode(incidents)
    if history is None or settings.keeps_load:
        present = spec | _of_present_load(objects, change, snapshot(), out)
        if snapshot().spec.has_manifests_alone:
            clock = cron_clock_spec(snapshot(), change.objects if change else [])
            # A sync period that the user gave stays.
            present = merged(merged(present, clock), {"controllers": spec.get("controllers", {})})
        if settings.bills:
            survey[LEDGER_FILE] = msgspec.json.encode(ledger_of(objects, snapshot()))
        fitted = _finished(present, objects, None, out)
    else:
        # Only these inputs reach the fit, so that no other difference between two questions can make it stale.
        added, shared = _added_workloads(objects, change), _without_question(settings)
        asked = change.new_metrics if change else ()
        inputs = spec, out.files, history, added, asked, shared, sorted(settings.third_party)

        def fit_history() -> Fit:
            loaded = snapshot()
            report("fitting the history", 0, 0)
            check_one_cluster(objects, history, out, removed=node_ends(history))
            check_series(objects, history, out)
            described = [*objects, *rebuilt_nodes(history, loaded)]
            if len(described) > len(objects):
                out.add(_CLUSTER, _list(described))
                loaded = load_snapshot(spec, out.files, settings)
            recorded = _of_history(described, added, asked, trimmed(history, out), loaded, shared, out)
            return _finished(spec | recorded, objects, history, out)

        with simulation_terms(knows_fields=settings.name != WRITTEN_NAME):
            fitted = kept.get(inputs, fit_history) if kept else fit_history()
    if settings.weeks is not None:
        levels = levels_of(objects, history, settings.weeks, snapshot)
        survey[LEVELS_FILE] = msgspec.msgpack.encode(levels)
        fitted = fitted._replace(spec=without_usual_rises(fitted.spec, levels))
    return survey | _with_question(fitted, change, settings, snapshot)


def snapshot_spec(
    objects: Sequence[Object], history: History | None, settings: Settings, out: Output
) -> dict[str, Any]:
    """Return the spec of the snapshot with its prices, and add its files to `out`. Raises InputError."""
    _check_nodes(objects, settings.source)
    running = {dig(each, "metadata", "labels", INSTANCE_TYPE_LABEL) for each in objects if each["kind"] == "Node"}
    spec: dict[str, Any] = {
        "duration": duration(PRESENT_LOAD_SECONDS),
        "sampling": {} if settings.all_rows else {"fullPeriod": "5m"},
        "cluster": {"snapshot": out.add(_CLUSTER, _list(objects))},
        **_controllers_spec(objects, out),
        **(price_specs(history, running, out) if history and settings.prices is None else {}),
    }
    if history is None and are_manifests_alone(objects):
        spec["recording"] = {"manifestsAlone": True}
    if pool := editable_pool(objects):
        out.add(POOL_FILE, pool)
    if version := cluster_version(objects):
        spec["kubernetesVersion"] = str(version)
    if settings.prices is not None:
        spec["prices"] = {"file": out.add(_PRICES, settings.prices)}
    if settings.catalog is not None:
        spec["instanceTypesFile"] = out.add(_CATALOG, settings.catalog)
    priced: dict[str, Any] = merged(spec, dict(settings.price_fields))
    return priced


def _added_workloads(objects: Sequence[Object], change: Change | None) -> list[Key]:
    """Return the workloads that a change creates. One of them may take the name of one that the history saw deleted."""
    proposed = {key_of(found) for found in change.objects} if change else set()
    return sorted(key for key in proposed.difference(map(key_of, objects)) if key.kind in LONG_RUNNING)


def _without_question(settings: Settings) -> Settings:
    """Return the settings without those that may differ between two questions about one fit."""
    return replace(
        settings, seeds=1, notes=(), surveys_nodes=False, source="", prices_source=None, catalog_source=None,
        third_party={}, asked_pods=(), weeks=None,
    )  # fmt: skip


def _of_present_load(
    objects: Sequence[Object], change: Change | None, loaded: LoadedSimulation, out: Output
) -> dict[str, Any]:
    spec: dict[str, Any] = dict(clock_spec(objects, change.objects if change else []))
    spec["kubelet"] = kubelet_spec({each.ref: each.value for each in loaded.of(*LONG_RUNNING)}, objects, {})
    of_manifests = manifests_spec(loaded)
    if change or of_manifests:
        spec["settle"] = duration(_settling_time(spec["kubelet"]))
    if loaded.pools:
        new_nodes = read_new_nodes(objects, None, read_pod_starts(objects, None, ()))
        spec["provider"] = _spot(DEFAULT_SPOT_RATE) | measure_node_starts(objects, None, new_nodes, (), loaded, out)
    return spec | of_manifests


def _finished(spec: dict[str, Any], objects: Sequence[Object], history: History | None, out: Output) -> Fit:
    recording = {**spec.get("recording", {}), **out.recording}
    if found := [*incidents(objects, history), *out.incidents]:
        recording["incidents"] = found
    return Fit(spec | {"recording": recording}, out.files)


def _with_question(
    fitted: Fit, change: Change | None, settings: Settings, snapshot: Callable[[], LoadedSimulation]
) -> dict[str, bytes]:
    """Return the files of a fit with the candidates, seeds and notes of one question."""
    out = Output()
    out.files |= fitted.files
    candidates = [candidate_of(alternative, snapshot, out) for alternative in change.alternatives] if change else []
    recording = dict(fitted.spec["recording"])
    for name, entries in out.recording.items():
        recording[name] = [*recording.get(name, ()), *entries]
    if settings.notes:
        recording["notes"] = list(dict.fromkeys(settings.notes))
    current = {"name": CURRENT, "description": "the cluster as it is"}
    spec = fitted.spec | {"seeds": settings.seeds, "recording": recording, "candidates": [current, *candidates]}
    return {**out.files, SIMULATION_FILE: _document(spec, settings)}


def _controllers_spec(objects: Sequence[Object], out: Output) -> dict[str, Any]:
    """Return the settings of the controller manager: from --scheduler-config, or else from its pod."""
    controllers, warnings = manager_settings(objects)
    for warning in warnings:
        out.warn(warning)
    spec: dict[str, Any] = merged({"controllers": controllers}, _hpa_spec(snapshot_data(objects).get(HPA_SYNC_PERIOD)))
    return spec


def _check_nodes(objects: Sequence[Object], source: str) -> None:
    """Raise InputError for a dump that lacks its nodes, such as that of `kubectl get all`."""
    if any(value["kind"] == "Node" for value in objects):
        return
    if "nodes" in snapshot_data(objects).get(FORBIDDEN, "").split(","):
        raise InputError(source, "", "", f"RBAC forbade listing its nodes: {BIND_READER_ROLE}")
    has_pool = any(is_pool_kind(value["kind"], value.get("apiVersion", "")) for value in objects)
    if not has_pool or _leaves_out_nodes(objects):
        message = (
            "has no nodes, which `kubectl get all` and `kubectl get pods` leave out. Take a whole snapshot with "
            "`stowplan snapshot cluster.json`; or put this file into a folder, add the output of "
            "`kubectl get nodes,namespaces,pdb,pvc,pv,storageclasses,quota,limits -A -o yaml`, and pass the folder. "
            "To price its workloads on other nodes, pass their manifests instead of a dump"
        )
        raise InputError(source, "", "", message)


def _leaves_out_nodes(objects: Sequence[Object]) -> bool:
    """Return whether dumped workloads should run. In a cluster that really has no node, their pods are Pending."""
    workloads = [value for value in objects if template_in(value) and is_dumped(value)]
    pods = [value for value in workloads if value["kind"] == "Pod"]
    if active := [pod for pod in pods if dig(pod, "status", "phase") not in {"Succeeded", "Failed"}]:
        return any(dig(pod, "spec", "nodeName") for pod in active)
    return any(dig(workload, "spec", "replicas") for workload in workloads)


def _hpa_spec(sync_period: str | None) -> dict[str, Any]:
    return {"controllers": {"hpa": {"syncPeriod": sync_period}}} if sync_period else {}


def _list(objects: Sequence[Object]) -> bytes:
    items = ",\n".join(json.dumps(each, separators=(",", ":"), default=str) for each in objects)
    return f'{{"apiVersion":"v1","kind":"List","items":[\n{items}\n]}}\n'.encode()


def _document(spec: Mapping[str, Any], settings: Settings) -> bytes:
    first = ("start", "duration", "settle", "seeds", "candidates", "recording")
    ordered = {name: spec[name] for name in dict.fromkeys((*first, *spec)) if spec.get(name)}
    document = {"apiVersion": API_VERSION, "kind": KIND, "metadata": {"name": settings.name}, "spec": ordered}
    return HEADER + dumped(document, compact=True)


class LastSnapshot:
    """The snapshot that was loaded last. The fits of a history and of its last minutes usually have the same."""

    def __init__(self) -> None:
        self._inputs: object = None
        self._loaded: LoadedSimulation | None = None

    def load(self, spec: Mapping[str, Any], files: Mapping[str, bytes], settings: Settings) -> LoadedSimulation:
        """Return what `load_snapshot` does."""
        inputs = dict(spec), dict(files), settings.name, dict(settings.third_party)
        if self._loaded is None or inputs != self._inputs:
            self._inputs, self._loaded = inputs, load_snapshot(spec, files, settings)
        return self._loaded


def load_snapshot(spec: Mapping[str, Any], files: Mapping[str, bytes], settings: Settings) -> LoadedSimulation:
    """Load the snapshot as a run would see it, with the simulated objects, the node pools and the prices."""
    with TemporaryDirectory(prefix="stowplan-") as folder:
        write_files(Path(folder), {**files, SIMULATION_FILE: _document(spec, settings)})
        source = str(Path(folder, SIMULATION_FILE))
        try:
            return load_simulation(source, third_party=settings.third_party)
        except InputError as error:
            culprits = files_with(error.object, settings.source)
            named = some_of(culprits, 2) if culprits else settings.source
            originals = {str(Path(folder, spec["cluster"]["snapshot"])): named, source: settings.source}
            for name, copy, original in (
                ("spec.prices.file", _PRICES, settings.prices_source),
                ("spec.instanceTypesFile", _CATALOG, settings.catalog_source),
            ):
                path = f"{folder}/{DATA}/{copy}"
                if original and error.field == name and error.message.startswith(path):
                    # The user gave this file as an option, and knows of no field that includes it.
                    raise InputError("", "", "", error.message).naming({path: original}) from None
            raise error.naming(originals | {f"{folder}/": ""}) from None


def _settling_time(kubelet: Mapping[str, Any]) -> int:
    """Return the seconds that let the slowest application start before the run begins."""
    slowest = max((parse_duration(each["median"]) for each in kubelet.get("startups", ())), default=0)
    return max(_SETTLE, int(2 * (slowest + parse_duration(kubelet.get("containerStart", "0s"))) / 1e9))


def _spot(rate: float) -> dict[str, Any]:
    return {"spot": {"interruptionsPerHour": quantity(rate)}}


def _of_history(
    objects: Sequence[Object],
    added: Sequence[Key],
    asked: Sequence[NewMetric],
    history: History,
    loaded: LoadedSimulation,
    settings: Settings,
    out: Output,
) -> dict[str, Any]:
    owners = Owners(objects, history)
    simulated = {Key(each.kind, each.namespace, each.name): each.value for each in loaded.objects}
    gone = deleted_workloads({*map(key_of, objects), *simulated, *added}, history, owners, out)
    surviving = set(simulated)
    objects, simulated = [*objects, *gone], simulated | {key_of(each): each for each in gone}
    workloads = list(with_sharp_edges(workloads_of(simulated, history, owners), objects, history))
    running = fit_scalers(objects, workloads, history, out)
    with_new = NewScalings(running, objects, workloads, history, out)
    for metric in asked:
        with_new.add(metric)
    scalers = with_new.scalings
    entries = usage_entries(workloads, history, out, objects, {key: scalers[key].queues for key in scalers})
    covered = [workload for workload in workloads if history.covers(workload.key.namespace)]
    measured = {workload.key for workload in workloads if not np.isnan(workload.cpu).all()}
    if surviving.isdisjoint(measured):
        message = "none of the snapshot's workloads has recorded CPU usage: is this the same cluster's Prometheus?"
        raise InputError("history", "", "", message)
    scaled, workers = running.keys() & measured, Workers(objects, history, out)
    for workload in covered:
        if workload.key in scalers and workload.key in measured:
            add_metrics(entries[workload.key], scalers[workload.key].replayed, history, out)
            workers.add(workload, scalers[workload.key].queues, entries[workload.key]["usage"])
    check_usage(covered, objects, history, owners, out)
    starved = sorted({name for node in full_nodes(objects, history) for name in node.above})
    for name in starved:
        out.gap("node-cpu-full", _STARVED, about=name)
    for key in (check_history(covered, history, owners, out) | set(map(Key.parse, starved))) & entries.keys():
        entries[key]["usage"]["throttled"] = True
    runs = pod_runs(history)
    pod_starts = read_pod_starts(objects, history, runs)
    new_nodes = read_new_nodes(objects, history, pod_starts)
    manifests = {each.key: each.value for each in workloads}
    pulls, warm_starts = measure_first_starts(pod_starts, new_nodes, manifests, history, owners, out)
    kubelet = kubelet_spec(manifests, objects, recorded_starts(history, owners) | warm_starts) | pulls
    delay = parse_duration(kubelet.get("containerStart", "0s")) / 1e9
    settle = _settling_time(kubelet)
    nodes = recorded_nodes(history, loaded)
    node_startup = measure_node_starts(objects, history, new_nodes, nodes, loaded, out)
    loaded = measure_timers(nodes, history, loaded, out)
    losses = NodeLosses(nodes, history, loaded, out)
    frozen = frozen_pods(objects, runs, history.start)
    check_pools_known(runs, history, loaded, out)
    one_offs = OneOffPods(objects, history, owners, {each.name: each.like for each in nodes}, loaded)
    rest = [run for run in runs if not is_simulated(run, simulated, owners, history, settle)]
    one_offs.add([run for run in rest if run.pod not in frozen], SANDBOX + delay, settle, out)
    measure_cold_runs(runs, one_offs.workloads, new_nodes, history, out)
    if settings.bills and not history.namespaces:
        out.files[LEDGER_FILE] = msgspec.json.encode(
            ledger_of(objects, loaded, history, nodes, runs, one_offs.workloads)
        )
        if spare := list(JobNodes(history, nodes, one_offs, loaded).findings(runs, owners)):
            out.files[JOB_NODES_FILE] = msgspec.json.encode(spare)
    measure_replayed(objects, measured, runs, frozen, history, owners, out)
    objects = [each for each in objects if key_of(each) not in one_offs.keys]
    steps = list(scalings(workloads, objects, scaled, history, out))
    deploys = list(rollouts(workloads, history, owners))
    edited = list(edits(objects, workloads, deploys, history, owners, out))
    starts = todays_replicas(edited, objects, workloads, history)
    changes: list[Recorded] = [
        *steps,
        *deploys,
        *cron_job_births(simulated, history),
        *edited,
        *losses.changes,
    ]
    first_nodes = nodes_at_start(
        {key_of(each).name: each for each in objects if each["kind"] == "Node"},
        nodes,
        {name for pool in loaded.pools for name in pool.given},
        pinned_nodes(objects, simulated, owners),
        out,
        likely_zones(nodes, history, loaded, owners),
    )
    stepped = {each.workload for each in steps}
    by_hand = {each.key for each in workloads if str(each.key) in stepped} - scaled
    start = np.array([float(history.start)])
    replicas = {
        each.key: starts.get(each.key) or int(each.running(history, start)[0])
        for each in workloads
        if (each.key in scaled or each.key in by_hand) and each.replicas is not None
    }
    first = rewound(objects, list(first_nodes.values()), replicas, owners, history.start, settle, by_hand)
    node_names = {name: key_of(node).name for name, node in first_nodes.items()}
    one_offs.rename_nodes(node_names)
    if loaded.pools and not settings.keeps_placement:
        first = placed_as_recorded(first, node_names, history, loaded, owners)
    dumped = set(map(key_of, objects))
    rebuilt = {workload.key: workload.value for workload in workloads if workload.key not in dumped}
    for key, value in no_longer_rebuilt(rebuilt, first, owners).items():
        out.warn(LACKING, key)
        first.append(value)
    # Without a load, the loader would freeze the autoscalers of the other workloads, and warn of each.
    first = [
        value for value in first if history.covers(key_of(value).namespace) or not dig(value, "spec", "scaleTargetRef")
    ]
    first += lost_evidence(objects, first)
    out.add(_CLUSTER, _list([*first, *sample_nodes(objects, node_names, nodes, loaded.pools)]))
    provider = losses.shutdown_spec() | _spot(losses.spot_rate) | node_startup
    tasks = job_tasks(runs, simulated, owners, history, SANDBOX + delay)
    return {
        "start": timestamp(history.start),
        "duration": duration(history.end - history.start),
        "settle": duration(settle),
        "recording": {"file": _recording(workloads, nodes, loaded, workers.backlogs, history, out)},
        "provider": provider if loaded.pools else {},
        "kubelet": kubelet,
        "workloads": {"tasks": tasks} if tasks else {},
        "demand": [*entries.values(), *workers.demand],
        "downstreams": workers.downstreams,
        "timeline": timeline_spec([*changes, *one_offs.arrivals], one_offs.templates, losses.spot_nodes, history, out),
    }


def _recording(
    workloads: Sequence[Workload],
    nodes: Sequence[RecordedNode],
    loaded: LoadedSimulation,
    backlogs: Mapping[str, Floats],
    history: History,
    out: Output,
) -> str:
    """Write the recorded values that the backtest compares with. A row that repeats the previous one is left out."""
    times, at = history.times, history.run_times
    columns: dict[str, Floats] = {SECONDS: at - history.start}
    if nodes:
        columns[NODES] = np.sum([each.there for each in nodes], axis=0)
        if any(each.price for each in nodes):
            columns[COST] = recorded_cost(nodes, loaded.prices)
    for each in workloads:
        if each.replicas is not None:
            columns[str(each.key)] = held(each.replicas, times, at)
    columns |= backlogs
    for pool in loaded.pools:
        if own := [node.there for node in nodes if node.like in pool.given]:
            columns[POOL_NODES + pool.name] = np.sum(own, axis=0)
    table = np.column_stack(list(columns.values()))
    is_new = np.r_[True, (table[1:-1, 1:] != table[:-2, 1:]).any(axis=1), True]
    # Most of a day's half a million cells are the same few replica counts.
    formatted = cache(quantity)
    return out.table("recorded.csv", list(columns), (map(formatted, row) for row in table[is_new].tolist()))


def candidate_of(change: Change, snapshot: Callable[[], LoadedSimulation], out: Output) -> dict[str, Any]:
    """Return the entry of spec.candidates for a change, and add its files to `out`."""
    candidate: dict[str, Any] = {"name": change.name, "description": change.description or "with the change applied"}
    out.files |= {path: _list(change.files[source]) for source, path in change.paths.items()}
    files = list(change.paths.values())
    spec = _hpa_spec(change.hpa_sync_period)
    if change.group_edits:
        spec["groupEdits"] = dict(change.group_edits)
    if change.load_factors:
        spec["loadFactors"] = {workload: quantity(factor) for workload, factor in change.load_factors.items()}
    if change.scheduler:
        spec["schedulerProfiles"] = {"configuration": withheld(change.scheduler)}
    if change.routes:
        spec.setdefault("schedulerProfiles", {})["routes"] = dict(change.routes)
    if change.kubernetes_versions:
        spec.setdefault("schedulerProfiles", {})["kubernetesVersions"] = dict(change.kubernetes_versions)
    if change.second_schedulers:
        spec.setdefault("schedulerProfiles", {})["secondSchedulers"] = dict(change.second_schedulers)
    if change.migrates:
        objects = json.loads(out.files[f"{DATA}/{_CLUSTER}"])["items"]
        proposed = [each for some in change.files.values() for each in some]
        after, more = migrated(objects, snapshot(), proposed, out, templates_in(out.files))
        files += more.get("files", ())
        spec |= more["spec"] | {"cluster": {"snapshot": out.add(CLUSTER_FILE, _list(after))}}
        candidate["description"] = "with Karpenter in the place of the node groups"
    # Like edits of objects, those of one-off pods and node groups are judged as they would be applied.
    is_pointed = change.scheduler_for or not (change.patches or change.group_edits)
    parts = {
        "files": files if len(files) <= _MOST_FILES else [change.folder],
        "patches": list(change.patches),
        "delete": [dict(each) for each in change.delete],
        "diff": "" if change.diff is None else out.add("diff.json", msgspec.json.encode(change.diff)),
        "gaps": [gap.model_dump(mode="json", by_alias=True, exclude_defaults=True) for gap in change.gaps],
        "spec": spec,
        "schedulerName": change.scheduler_name if is_pointed else "",
        "schedulerFor": list(change.scheduler_for),
    }
    return candidate | {name: part for name, part in parts.items() if part}
