"""The baseline of a SchedulerProfile is the spec that runs, also while a gate holds back a newer one."""

import json
from dataclasses import replace
from io import BytesIO
from pathlib import Path
from zipfile import ZipFile

import pytest

from stowplan_autoscaling.cosim.loading.schedulers.running import running_schedulers
from stowplan_autoscaling.experiment import plan_of
from stowplan_operator.api.call import reply_of
from stowplan_operator.planning import prepared
from stowplan_operator.resources.running_spec import published_spec
from stowplan_operator.sources.recording import Recording
from stowplan_operator.sources.snapshot.listing import Lister
from stowplan_operator.sources.snapshot.redaction import redact_dump
from stowplan_operator.sources.snapshot.writing import stream_snapshot
from stowplan_scheduler.config import effective_profiles
from support.provider_settings import scheduler_profile
from support.pull_requests import workload

RUNS, REFUSED = 10, 11
"""The weights of NodeResourcesFit in generations 1 and 2."""
GOOD = {"generation": 1, "hash": "h"}
FAILED = {"generation": 2, "verdict": "Failed"}


def gated(mode="Active", **status):
    profile = scheduler_profile(REFUSED, rollout={"mode": mode, "gate": {"simulation": "builds"}})
    profile["metadata"] |= {"uid": "1", "generation": 2}
    return profile | {"status": status}


def with_spec(**more):
    return GOOD | {"spec": published_spec(scheduler_profile(RUNS, **more)["spec"])}


@pytest.fixture
def snapshot(monkeypatch):
    """Return a function that returns the objects of a snapshot of a cluster with one profile."""
    monkeypatch.setattr(Lister, "__init__", lambda *_: None)
    monkeypatch.setattr(Lister, "close", lambda _: None)

    def take(profile, **options):
        def answer(_, path):
            items = [profile] * ("/schedulerprofiles" in path)
            return reply_of(200, json.dumps({"kind": "List", "items": items}).encode())

        monkeypatch.setattr(Lister, "_request", answer)
        stream_snapshot(None, out := BytesIO(), **options)
        return json.loads(out.getvalue())["items"]

    return take


def sides(write, cluster, new):
    inputs, results, proposal = write([workload(), *cluster], [], [new])
    with prepared(inputs, results, replace(proposal, base=())) as written:
        return list(plan_of(written.source).loaded.values())


@pytest.mark.parametrize("is_dump", [False, True])
@pytest.mark.parametrize(
    ("profile", "weight", "is_evaluated"),
    [
        (gated(lastGood=with_spec(), gate=FAILED), RUNS, True),
        (gated(lastGood=with_spec(), gate={"generation": 2, "reason": "Running"}), RUNS, True),
        (gated(lastGood=GOOD | {"generation": 2}, gate={"verdict": "Passed"}), REFUSED, True),
        (gated(lastGood=with_spec(rollout={"mode": "Shadow"}), gate=FAILED), None, True),
        (gated("Paused", lastGood=with_spec()), None, True),
        (gated(gate=FAILED), None, True),
        (gated(lastGood=GOOD, gate=FAILED), REFUSED, False),
        (gated(lastGood=GOOD, gate={"generation": 1, "verdict": "Passed"}), REFUSED, False),
        (gated(lastGood=GOOD | {"spec": "{"}, gate=FAILED), REFUSED, False),
    ],
)
def test_a_plan_compares_with_the_spec_that_runs_or_has_a_gap(write, snapshot, profile, weight, is_evaluated, is_dump):
    current, proposed = sides(write, [profile] if is_dump else snapshot(profile), scheduler_profile(REFUSED))
    weights = {each.scheduler_name: each.score_weights for each in effective_profiles(current.scheduler)}
    assert weights.get("dense", {}).get("NodeResourcesFit") == weight
    reasons = [gap.reason for gap in proposed.spec.candidates[1].gaps]
    assert ["lacks the spec of pack that runs" in reason for reason in reasons] == ([] if is_evaluated else [True])


def test_a_held_profile_blocks_no_change_of_another(write):
    other = scheduler_profile(schedulerName="other") | {"metadata": {"name": "other"}}
    assert not sides(write, [gated(lastGood=GOOD, gate=FAILED)], other)[1].spec.candidates[1].gaps


def test_the_snapshot_of_a_gate_has_the_generation_that_it_judges(snapshot):
    profile = gated(lastGood=with_spec(rollout={"mode": "Shadow"}), gate={"reason": "Running"})
    running = running_schedulers(snapshot(profile, newest_specs=True), {})
    assert (running.routes, running.paused, running.held) == ({"pack": "dense"}, [], [])


def test_the_running_spec_is_published_and_stored_without_credentials():
    extender = {"urlPrefix": "https://me:hunter2@example.com/?token=hunter2", "tlsConfig": {"keyData": "hunter2"}}
    spec = {"pluginConfig": [{"name": "Grid", "args": {"token": "hunter2", "rack": "a"}}], "extenders": [extender]}
    assert "hunter2" not in published_spec(spec)
    stored = json.dumps(redact_dump([gated(lastGood=GOOD | {"spec": json.dumps(spec)})]))
    assert ('"rack": "a"' in stored, "hunter2" in stored) == (True, False)


@pytest.mark.parametrize(("last_good", "is_held"), [(with_spec(), False), (GOOD, True)])
def test_an_anonymized_snapshot_names_no_held_profile(snapshot, last_good, is_held):
    profile = gated(lastGood=last_good, gate=FAILED)
    profile["metadata"]["name"] = "payroll"
    objects = snapshot(profile, anonymize=True)
    assert not any(name in json.dumps(objects) for name in ("payroll", "dense", "builds"))
    running = running_schedulers(objects, {})
    assert (len(running.routes), running.held) == (1, list(running.routes) * is_held)


def test_a_recording_of_an_earlier_release_names_a_held_profile_in_a_note(repository, tmp_path):
    note = "SchedulerProfile pack: the snapshot has its newest spec, which has not passed its gate and does not run"
    path = Path(tmp_path, "old.stowplan")
    with ZipFile(repository / "examples/bookshop/generated.stowplan") as example, ZipFile(path, "w") as old:
        old.writestr("recording.json", json.dumps(json.loads(example.read("recording.json")) | {"notes": [note]}))
        old.writestr("cluster.json", example.read("cluster.json"))
    assert running_schedulers(Recording(str(path)).objects(), {}).held == ["pack"]
