"""The bounds of a queue worker follow the wait that it states, and a wait near that limit proves nothing."""

import pytest

from stowplan_autoscaling.experiment import compare, plan_of
from support.recorded_cluster import hpa
from support.simulations import write
from support.tuning import Here, deployment, searched, simulation

pytestmark = pytest.mark.slow

MAILER = "Deployment shop/mailer"


def mailer(max_wait, maximum, **spec):
    """600 messages come within ten seconds, and a pod finishes one a second."""
    external = {"metric": {"name": "backlog"}, "target": {"type": "AverageValue", "averageValue": "1"}}
    scaler = hpa("mailer", metrics=[{"type": "External", "external": external}], minReplicas=1, maxReplicas=maximum)
    scaler["metadata"]["annotations"] = {"stowplan.io/max-wait": max_wait}
    points = [{"at": at, "value": rate} for at, rate in (("0s", "0"), ("120s", "60"), ("130s", "0"))]
    worker = {"cpuPerMessage": "0.01", "waitPerMessage": "990ms", "metrics": [{"name": "backlog"}]}
    target = {"namespace": "shop", "name": "mailer"}
    demand = {"name": "mail", "target": target, "series": {"steps": {"points": points}}, "worker": worker}
    return simulation([deployment("mailer", replicas=1), scaler], [demand], **spec)


def advised_maximum(folder, max_wait, maximum):
    search = searched(folder, mailer(max_wait, maximum), keep=["cpu", "memory"])
    return search.confirmed.advice.settings[MAILER].maximum


def test_a_maximum_that_only_adds_idle_pods_is_lowered(tmp_path):
    assert 8 <= advised_maximum(tmp_path, "5m", 20) < 20


def test_a_maximum_that_misses_the_wait_is_raised(tmp_path):
    assert advised_maximum(tmp_path, "4m", 2) == 3


@pytest.mark.parametrize(
    ("max_wait", "is_declined", "kind"), [("4m", False, "harm"), ("330s", True, "price"), ("8m", False, "price")]
)
def test_a_replayed_wait_just_below_the_limit_is_not_evaluated(tmp_path, max_wait, is_declined, kind):
    # Two pods begin the 570th message after about 285 s.
    target = {"kind": "HorizontalPodAutoscaler", "namespace": "shop", "name": "mailer"}
    fewer = {"name": "fewer", "patches": [{"target": target, "patch": {"spec": {"maxReplicas": 2}}}]}
    document = mailer(max_wait, 20, recording={}, candidates=[{"name": "current"}, fewer])
    report = compare(plan_of(write(tmp_path, document)), str(tmp_path / "out"), Here())
    assert ("wait-near-limit" in {gap.code for gap in report.coverage.gaps_of("fewer")}) == is_declined
    assert [ruling.kind for ruling in report.rulings if ruling.metric == "messageWait.shop/mailer"] == [kind]
