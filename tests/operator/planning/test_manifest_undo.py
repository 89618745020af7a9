"""`plan -f` writes an undo that deletes no data, and nothing that may have been there before."""

import json
from dataclasses import replace
from pathlib import Path

import pytest
import yaml

from stowplan_autoscaling.cosim.edits.edit import ObjectEdit
from stowplan_operator.planning import Proposal, plan
from stowplan_operator.planning.proposal.overrides.manifest_undo import ManifestUndo
from support.provider_settings import scheduler_profile
from support.pull_requests import CONFIG, HPA, workload

UNDO = Path("out/undo-manifests")
SNAPSHOT = {**CONFIG, "metadata": {"name": "stowplan-snapshot"}, "data": {"takenAt": "2026-01-04T12:00:00Z"}}
FORBIDDEN = {**SNAPSHOT, "data": {**SNAPSHOT["data"], "forbidden": "horizontalpodautoscalers.autoscaling"}}


def core(kind, **metadata):
    return {"apiVersion": "v1", "kind": kind, "metadata": {"name": "data", **metadata}}


@pytest.mark.parametrize(
    ("added", "cluster", "is_deleted"),
    [
        (HPA, [SNAPSHOT], True),
        (HPA, [{**HPA, "metadata": {"name": "other"}}], True),
        (scheduler_profile(), [SNAPSHOT], True),
        (HPA, [], False),
        (HPA, [FORBIDDEN], False),
        (CONFIG, [SNAPSHOT], False),
        (core("Secret"), [SNAPSHOT], False),
        (core("Namespace"), [SNAPSHOT], False),
        (core("PersistentVolumeClaim"), [SNAPSHOT], False),
        (core("PersistentVolume"), [SNAPSHOT], False),
        (
            workload("db", "StatefulSet", persistentVolumeClaimRetentionPolicy={"whenDeleted": "Delete"}),
            [SNAPSHOT],
            False,
        ),
    ],
)
def test_only_what_is_known_to_be_new_and_holds_no_data_is_deleted(added, cluster, is_deleted):
    undo = ManifestUndo([ObjectEdit("new.yaml", None, added)], cluster, {})
    assert (len(undo.edits), len(undo.by_hand)) == ((1, 0) if is_deleted else (0, 1))


@pytest.mark.parametrize(
    ("when_scaled", "replicas", "is_undone"), [("Delete", 5, False), ("Delete", 2, True), ("Retain", 5, True)]
)
def test_a_stateful_set_is_not_scaled_down_if_that_deletes_claims(when_scaled, replicas, is_undone):
    live = workload("db", "StatefulSet", replicas=3, persistentVolumeClaimRetentionPolicy={"whenScaled": when_scaled})
    applied = {**live, "spec": {**live["spec"], "replicas": replicas}}
    undo = ManifestUndo([ObjectEdit("new.yaml", live, applied)], [SNAPSHOT, live], {})
    assert (len(undo.edits), len(undo.by_hand)) == ((1, 0) if is_undone else (0, 1))


@pytest.mark.slow
def test_the_undo_has_only_the_changed_fields_and_outlives_a_plan_of_what_is_applied(write):
    live = workload(revisionHistoryLimit=10, replicas=2)
    namespace = {**core("Namespace", name="default"), "spec": {"finalizers": ["kubernetes"]}}
    new = [workload(cpu="2"), core("Namespace", name="default", labels={"team": "web"})]
    inputs, results, proposal = write([live, namespace], [], new)
    proposal = replace(proposal, base=())
    plan(inputs, results, Proposal(sets=["deploy/web:cpu=3"]), seeds=1)
    earlier = {file: file.read_bytes() for name in ("patches", "undo") for file in Path(results, name).rglob("*.*")}
    assert plan(inputs, results, proposal, seeds=1).review.unapplied_edits == 2
    assert earlier
    assert {file: file.read_bytes() for file in earlier} == earlier
    record = (UNDO / "edits.json").read_text()
    fields = [field for found in json.loads(record)["objects"] for field in found["fields"]]
    assert [(field["path"][-1], field["old"], field["new"]) for field in fields] == [
        ("cpu", "1", "2"),
        ("team", None, "web"),
    ]
    assert yaml.safe_load((UNDO / "namespace_default.yaml").read_text())[-1] == {
        "op": "remove",
        "path": "/metadata/labels/team",
    }

    write([workload(cpu="2", replicas=2), {**namespace, **new[1]}], [], new)
    assert plan(inputs, results, proposal, seeds=1).review.unapplied_edits == 0
    assert (UNDO / "edits.json").read_text() == record
    undone = plan(inputs, results, Proposal(patches=[str(UNDO)]), seeds=1).review.undo
    assert (undone.undone, undone.edits, undone.predicted_saving) == (2, 2, 0)
