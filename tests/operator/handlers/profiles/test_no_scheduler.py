"""An operator without a scheduler runs no profile, and says how to get one."""

import pytest

from stowplan_autoscaling.cosim.loading.schedulers.running import running_schedulers
from stowplan_operator.handlers.workers.groups import NO_RUNTIME, GroupSettings
from stowplan_operator.planning.proposal.scheduler_baseline import with_base_schedulers
from stowplan_operator.sources.snapshot.redaction import redact
from stowplan_operator.sources.snapshot.writing import SnapshotResult, _active
from support.situations import BAD, PACK, SETTINGS, Cluster, profile

WITHOUT = GroupSettings(runtime=NO_RUNTIME)


@pytest.mark.parametrize(
    "spec",
    [
        PACK,
        {"workers": {"runtime": "Child"}},
        {"workers": {"runtime": "Deployment"}},
        {"rollout": {"mode": "Shadow"}},
        {"rollout": {"mode": "Paused"}},
        {"rollout": {"gate": {"simulation": "check"}}},
    ],
    ids=str,
)
def test_a_profile_is_not_ready_and_gets_neither_workers_nor_a_run(spec):
    cluster = Cluster(profile("dense", spec))
    cluster.group_settings = WITHOUT
    desired = cluster.step()
    assert (desired.groups, desired.simulations.runs, cluster.status("dense")["running"]) == (
        {},
        [],
        {"mode": "Stopped"},
    )
    ready = cluster.condition("dense", "Ready")
    assert (ready["status"], ready["reason"]) == ("False", "NoScheduler")
    assert "workers.runtime=child" in ready["message"]
    assert [(event.type, event.reason) for event in desired.statuses[0].happenings] == [("Warning", "NoScheduler")]
    assert cluster.desired().statuses == ()


def test_a_running_profile_stops_and_its_last_good_spec_returns_with_the_scheduler():
    cluster = Cluster(profile("dense", PACK))
    cluster.settle()
    cluster.edit("dense", **BAD)
    cluster.group_settings = WITHOUT
    cluster.settle()
    assert (cluster.files, cluster.status("dense")["running"]) == ({}, {"mode": "Stopped"})
    cluster.group_settings = SETTINGS
    cluster.settle()
    assert cluster.status("dense")["lastGood"]["generation"] == 1
    assert cluster.status("dense")["running"]["mode"] == "Active"


@pytest.mark.parametrize(("settings", "runs"), [(SETTINGS, True), (WITHOUT, False)], ids=["default", "no scheduler"])
def test_a_plan_counts_on_a_profile_only_if_there_is_a_scheduler(settings, runs):
    """Otherwise a change that points a workload at the profile would pass, and its pods would stay Pending."""
    cluster = Cluster(profile("dense", PACK))
    cluster.group_settings = settings
    cluster.settle()
    head = {"apiVersion": "stowplan.io/v1alpha1", "kind": "SchedulerProfile"}
    stored = {**head, **profile("dense", PACK), "status": cluster.status("dense")}
    listing, warnings = SnapshotResult(), []
    assert bool(_active([stored], listing)) == runs
    of_dump = with_base_schedulers([redact(stored)], {}, {}, warnings)
    assert ("dense" in running_schedulers(of_dump, {}).profiles) == runs
    expected = [] if runs else ["SchedulerProfile dense is left out, because Stowplan is installed without a scheduler"]
    assert listing.notes == warnings == expected
