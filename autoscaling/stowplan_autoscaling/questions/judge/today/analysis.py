"""Run the detectors on a snapshot, and encode what they find as files of its Simulation's directory."""

from __future__ import annotations

from collections.abc import Sequence

import msgspec

from stowplan_autoscaling.cosim.engine.diagnosis.snapshot_map import snapshot_map
from stowplan_autoscaling.cosim.engine.diagnosis.survey import started_cluster
from stowplan_autoscaling.cosim.loading.dumps.fields import Object
from stowplan_autoscaling.cosim.loading.dumps.taken_at import snapshot_seconds, taken_at
from stowplan_autoscaling.cosim.results.node_map import NODE_MAP_FILE
from stowplan_autoscaling.cosim.results.quotes import ClusterMessage
from stowplan_autoscaling.cosim.results.report import Finding
from stowplan_autoscaling.cosim.results.survey import (
    PAST_FILE,
    POOL_SIZES_FILE,
    STARTED_FILE,
    SURVEY_FILE,
    SYMPTOMS_FILE,
)
from stowplan_autoscaling.questions.fitting.history import History
from stowplan_autoscaling.questions.fitting.preparing import PreparedSnapshot
from stowplan_autoscaling.questions.fitting.snapshot import Owners
from stowplan_autoscaling.questions.fitting.survey.last_usage import with_last_usage
from stowplan_autoscaling.questions.fitting.survey.other_schedulers import with_other_schedulers
from stowplan_autoscaling.questions.fitting.survey.past import past_findings
from stowplan_autoscaling.questions.fitting.usage.incidents import NO_HISTORY

from .detectors import dump_findings
from .dump import Dump
from .pool_sizes import pool_sizes
from .started import read_cluster


def analyze_snapshot(prepared: PreparedSnapshot) -> dict[str, bytes]:
    """Return the files that say what is wrong today, by path. Raises InputError.

    Every question gets the symptoms. The nodes are analyzed only if the settings ask for that and nothing changes,
    since that has to start the whole cluster.
    """
    files: dict[str, bytes] = {}
    dump = dump_of(prepared.objects, prepared.history, prepared.messages)
    symptoms = dump_findings(dump)
    if symptoms:
        files[SYMPTOMS_FILE] = msgspec.json.encode(symptoms)
    if prepared.settings.surveys_nodes and prepared.change is None:
        files[POOL_SIZES_FILE] = msgspec.json.encode(pool_sizes(prepared.load()))
        files |= _analyze_nodes(prepared, dump, symptoms)
        if prepared.history:
            past = list(past_findings(prepared.objects, prepared.history, prepared.load(), dump.now))
            if past:
                files[PAST_FILE] = msgspec.json.encode(past)
    return files


def dump_of(objects: Sequence[Object], history: History | None, messages: Sequence[ClusterMessage]) -> Dump:
    """Return a snapshot as the detectors read it. The history knows the owners of deleted ReplicaSets and Jobs."""
    return Dump(objects, messages, snapshot_seconds(objects), Owners(objects, history or NO_HISTORY).top)


def _analyze_nodes(prepared: PreparedSnapshot, dump: Dump, symptoms: Sequence[Finding]) -> dict[str, bytes]:
    """Return the files that say which pods each node of the snapshot has, what keeps it, and what else is found."""
    snapshot = prepared.load()
    cluster = started_cluster(snapshot, taken_at(prepared.objects) or snapshot.spec.start)
    node_map = snapshot_map(cluster, prepared.settings.asked_pods)
    node_map = with_last_usage(node_map, prepared.objects, prepared.history)
    node_map = with_other_schedulers(node_map, prepared.objects)
    nodes, started = read_cluster(cluster, node_map, dump, symptoms)
    parts = {NODE_MAP_FILE: node_map, SURVEY_FILE: nodes, STARTED_FILE: started}
    return {path: msgspec.json.encode(part) for path, part in parts.items()}
