"""The admission policy routes pods by status.running.mode, so that must be Active only while a worker binds."""

import pytest

from stowplan_operator.handlers.observed import Health
from stowplan_operator.handlers.reconcile import shutdown_statuses
from support.situations import Cluster, profile


@pytest.mark.parametrize(
    "trouble",
    [{"is_leading": False}, {"is_synced": False}, {"detail": "may not bind"}, {"watch_failure": "cannot watch pods"}],
)
def test_a_worker_that_answers_but_cannot_bind_counts_as_stopped(trouble):
    cluster = Cluster(profile())
    cluster.settle()
    assert cluster.status("dense")["running"]["mode"] == "Active"
    cluster.step(cluster.reports(**trouble))
    assert cluster.status("dense")["running"]["mode"] == "Stopped"


def test_a_shutdown_stops_child_groups_until_the_next_operators_worker_is_ready():
    cluster = Cluster(profile(), profile("apart", {"workers": {"group": "apart"}}))
    cluster.settle()
    (write,) = shutdown_statuses(cluster.situation().profiles, {"default"}, cluster.now)
    assert (write.name, write.status["lastGood"]) == ("dense", cluster.status("dense")["lastGood"])
    cluster.objects["dense"]["status"] = write.status
    assert "Ready=False/OperatorStopped@1" in cluster.shown("dense")
    cluster.step(cluster.reports(Health.STARTING))
    assert cluster.status("dense")["running"]["mode"] == "Stopped"
    cluster.settle()
    assert cluster.status("dense")["running"]["mode"] == "Active"


def test_a_failing_extender_degrades_only_its_generation_and_stops_no_routing():
    failing = {"failing_extensions": {"dense": "extender https://gpu has returned errors"}}
    cluster = Cluster(profile(), profile("plain"))
    cluster.settle()
    cluster.step(cluster.reports(**failing))
    assert {"Ready=True/Ready@1", "Degraded=True/ExtensionFailing@1"} <= set(cluster.shown("dense").split())
    assert cluster.condition("dense", "Degraded")["message"] == "extender https://gpu has returned errors"
    assert cluster.status("dense")["running"]["mode"] == "Active"
    assert "Degraded=False" in cluster.shown("plain")
    # Argo CD fails the sync of a correction if the first status of its generation is Degraded.
    cluster.edit("dense", percentageOfNodesToScore=50)
    cluster.step(cluster.reports(**failing))
    assert {"Ready=False/WorkersChanging@2", "Degraded=False/AsExpected@2"} <= set(cluster.shown("dense").split())
    cluster.workers_read()
    cluster.step(cluster.reports(**failing))
    assert "Degraded=True/ExtensionFailing@2" in cluster.shown("dense")
