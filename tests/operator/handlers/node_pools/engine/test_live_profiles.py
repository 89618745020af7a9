"""Which scheduler names keep a pool's nodes, in the operator and in a snapshot."""

import json
from types import SimpleNamespace

import pytest

from stowplan_operator.handlers.node_pools.profiles import live_profiles
from stowplan_operator.handlers.observed import Health, RunningProfile, WorkerReport, observed
from stowplan_operator.handlers.profiles.choosing import choose
from stowplan_operator.handlers.profiles.compiling import ProfileCompiler
from stowplan_operator.sources.snapshot.writing import _active


def profile(name, **rollout):
    return {
        "apiVersion": "stowplan.io/v1alpha1",
        "kind": "SchedulerProfile",
        "metadata": {"name": "own", "uid": "own", "generation": 1},
        "spec": {"schedulerName": name, "rollout": rollout},
    }


def binding(value, health=Health.ANSWERS, served=()):
    (verdict,) = choose([observed(value)], {}, ProfileCompiler())
    running = RunningProfile(
        generation=1, hash="", mode=verdict.running.mode, scheduler_name=value["spec"]["schedulerName"]
    )
    worker = WorkerReport(
        group="default", name="a", health=health, is_leading=True, is_synced=True, profiles={"own": running}
    )
    return {name: rules.binds for name, rules in live_profiles([verdict], [worker], served).rules.items()}


@pytest.mark.parametrize(
    ("value", "binds"),
    [
        (profile("pack"), {"pack": True}),
        (profile("pack", mode="Paused"), {"pack": False}),
        (profile("pack", mode="Shadow"), {"pack": False}),
    ],
)
def test_a_profile_keeps_nodes_only_for_its_own_name_and_not_for_the_scheduler_that_it_shadows(value, binds):
    assert binding(value) == binds
    paused = json.loads(_active([value], SimpleNamespace(notes=[])).get("pausedSchedulers", "[]"))
    assert paused == [name for name in binds if not binds[name]]


def test_a_deleted_profile_and_one_without_a_worker_bind_no_pods():
    assert binding(profile("pack"), served=["pack", "gone"]) == {"pack": True, "gone": False}
    assert binding(profile("pack"), Health.SILENT) == {"pack": False}
