"""This module builds a Simulation from a snapshot, its history and a proposed change."""

from __future__ import annotations

import json
from collections.abc import Callable, Mapping, Sequence
from dataclasses import replace
from functools import cache
from typing import TYPE_CHECKING, Any, Final

import msgspec
import numpy as np

from stowplan_autoscaling.base.text.terms import simulation_terms
from stowplan_autoscaling.cosim.loading.demand.recording import COST, NODES, POOL_NODES, SECONDS
from stowplan_autoscaling.cosim.loading.dumps.rebuilding import LACKING
from stowplan_autoscaling.cosim.loading.load import LoadedSimulation
from stowplan_autoscaling.cosim.loading.schedulers.credentials import withheld
from stowplan_autoscaling.cosim.results.ledger import LEDGER_FILE
from stowplan_autoscaling.cosim.results.quotes import MESSAGES_FILE
from stowplan_autoscaling.cosim.results.survey import (
    INCIDENTS_FILE,
    JOB_NODES_FILE,
)
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.inputs.keys import LONG_RUNNING, Key
from stowplan_autoscaling.inputs.spec.merging import merged
from stowplan_autoscaling.inputs.spec.option_terms import WRITTEN_NAME
from stowplan_autoscaling.inputs.spec.values import parse_duration

from .assumed_load import manifests_spec
from .autoscalers import add_metrics, fit_scalers
from .change import MOST_FILES, Change
from .directory import CURRENT, SIMULATION_FILE
from .history import Floats, History, held
from .jobs.cron_jobs import cron_job_births, is_simulated, job_tasks
from .jobs.one_off_pods import OneOffPods, frozen_pods
from .jobs.pod_runs import pod_runs
from .kept import Fit, KeptFit
from .ledger.billing import ledger_of
from .levels.records import LEVELS_FILE
from .levels.reducing import levels_of, without_usual_rises
from .migration.candidate import CLUSTER_FILE, migrated
from .new_scalings import NewScalings
from .nodes.counts import RecordedNode, node_ends, nodes_at_start, recorded_cost, recorded_nodes
from .nodes.empty_pools import check_pools_known, rebuilt_nodes, sample_nodes
from .nodes.losses import DEFAULT_SPOT_RATE, NodeLosses
from .nodes.placement import placed_as_recorded
from .nodes.zones import likely_zones
from .output import DATA, Output, duration, quantity, timestamp
from .preparing import (
    SNAPSHOT_FILE,
    PreparedSnapshot,
    encode_objects,
    encode_simulation,
    hpa_spec,
    load_snapshot,
    prepare_snapshot,
)
from .quality.full_nodes import full_nodes
from .quality.missing_series import check_series
from .quality.missing_usage import check_usage
from .quality.other_clusters import check_one_cluster
from .quality.replayed import measure_replayed
from .quality.trust import check_history, trimmed
from .queues.workers import Workers
from .settings import Settings
from .snapshot import Object, Owners, dig, key_of
from .survey.job_nodes import JobNodes
from .survey.past import past_incidents
from .timeline.clock import clock_spec, cron_clock_spec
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
    from stowplan_autoscaling.inputs.spec.timeline import Change as Recorded

    from .new_metrics import NewMetric

_SETTLE: Final = 300
_STARVED: Final = "pods of {} ran on a node with no CPU left, so their usage is too low, and their run times too long"


def fit(
    objects: Sequence[Object], history: History | None, change: Change | None, settings: Settings
) -> dict[str, bytes]:
    """Return a Simulation's files by path, without the analysis of what is wrong today. Raises InputError."""
    return fit_snapshot(prepare_snapshot(objects, history, change, settings))


def fit_snapshot(
    prepared: PreparedSnapshot, report: Callable[[str, int, int], None] = lambda *_: None, kept: KeptFit | None = None
) -> dict[str, bytes]:
    """Return a Simulation's files by path. Without history, the load is the snapshot's. Raises InputError.

    With `kept`, an earlier fit of the same history is reused. The fit adds to `prepared.out`, so call this only once.
    """
    objects = prepared.objects
    history = prepared.history
    change = prepared.change
    settings = prepared.settings
    spec = prepared.spec
    out = prepared.out
    snapshot = prepared.load
    survey = {MESSAGES_FILE: msgspec.json.encode(prepared.messages)} if prepared.messages else {}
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
                out.add(SNAPSHOT_FILE, encode_objects(described))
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
    return {**out.files, SIMULATION_FILE: encode_simulation(spec, settings)}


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
    out.add(SNAPSHOT_FILE, encode_objects([*first, *sample_nodes(objects, node_names, nodes, loaded.pools)]))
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
    out.files |= {path: encode_objects(change.files[source]) for source, path in change.paths.items()}
    files = list(change.paths.values())
    spec = hpa_spec(change.hpa_sync_period)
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
        objects = json.loads(out.files[f"{DATA}/{SNAPSHOT_FILE}"])["items"]
        proposed = [each for some in change.files.values() for each in some]
        after, more = migrated(objects, snapshot(), proposed, out, templates_in(out.files))
        files += more.get("files", ())
        spec |= more["spec"] | {"cluster": {"snapshot": out.add(CLUSTER_FILE, encode_objects(after))}}
        candidate["description"] = "with Karpenter in the place of the node groups"
    # Like edits of objects, those of one-off pods and node groups are judged as they would be applied.
    is_pointed = change.scheduler_for or not (change.patches or change.group_edits)
    parts = {
        "files": files if len(files) <= MOST_FILES else [change.folder],
        "patches": list(change.patches),
        "delete": [dict(each) for each in change.delete],
        "diff": "" if change.diff is None else out.add("diff.json", msgspec.json.encode(change.diff)),
        "gaps": [gap.model_dump(mode="json", by_alias=True, exclude_defaults=True) for gap in change.gaps],
        "spec": spec,
        "schedulerName": change.scheduler_name if is_pointed else "",
        "schedulerFor": list(change.scheduler_for),
    }
    return candidate | {name: part for name, part in parts.items() if part}
