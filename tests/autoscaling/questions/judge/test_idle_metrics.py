"""A metric blocks a change only if it could decide the replicas. The runs are made up."""

from types import SimpleNamespace

import pytest

from autoscaling.cosim.engine.scenes import deployment, scene
from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.judge.confidence.idle_metrics import IdleMetrics
from stowplan_autoscaling.questions.runs.measures.footprints import Footprint
from support.keda_scenes import keda, queued
from support.simulations import write

WEB = "Deployment shop/web"
USUAL = (3, 10, 3)


def hpa(*metrics, least=3):
    spec = {"scaleTargetRef": {"apiVersion": "apps/v1", "kind": "Deployment", "name": "web"}, "metrics": list(metrics)}
    return {
        "apiVersion": "autoscaling/v2",
        "kind": "HorizontalPodAutoscaler",
        "metadata": {"name": "web", "namespace": "shop"},
        "spec": spec | {"minReplicas": least, "maxReplicas": 30},
    }


def memory(percent):
    return {
        "type": "Resource",
        "resource": {"name": "memory", "target": {"type": "Utilization", "averageUtilization": percent}},
    }


def external(name, kind, amount):
    target = {"type": kind, "value" if kind == "Value" else "averageValue": amount}
    return {"type": "External", "external": {"metric": {"name": name}, "target": target}}


def scaled(trigger, least=3):
    return keda("ScaledObject", trigger, minReplicaCount=least)


def side(folder, scaler, request="1000Mi"):
    """Load a workload whose pods use 200Mi, and whose recorded metrics all read 20."""
    workload = deployment()
    workload["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"cpu": "1", "memory": request}}
    metrics = [{"name": name, "series": {"constant": {"value": 20}}} for name in ("lag", "rps", "s0-redis-work")]
    demand = {
        "name": "web",
        "target": {"namespace": "shop", "name": "web"},
        "series": {"constant": {"value": 1}},
        "usage": {"memory": "200Mi", "metrics": metrics},
    }
    return load_simulation(write(folder, scene(workload, scaler, demand=[demand])))


def is_excused(code, today, changed, ready, **cuts):
    plan = SimpleNamespace(first=today, loaded={"x": changed})
    change = SimpleNamespace(**{"reduced": {}, "tightened": {}} | cuts)
    before, after = ([{WEB: Footprint(ready=pods)}] for pods in (USUAL, ready))
    return IdleMetrics(plan, "x", change, before, after).excuses(code, WEB)


def by_value(value):
    return scaled({"type": "memory", "metricType": "AverageValue", "metadata": {"value": value}})


@pytest.mark.parametrize(
    ("scaler", "requested", "ready", "is_idle"),
    [
        pytest.param(hpa(memory(80)), "1000Mi", (3, 20, 3), True, id="more replicas"),
        pytest.param(hpa(memory(80)), "1000Mi", (3, 7, 3), True, id="somewhat fewer replicas"),
        pytest.param(by_value("1Gi"), "250Mi", (3, 20, 3), True, id="KEDA's value, whatever the request"),
        pytest.param(by_value("210Mi"), "1000Mi", (3, 20, 3), False, id="KEDA's value is near"),
        pytest.param(hpa(memory(20)), "1000Mi", USUAL, False, id="a lower target"),
        pytest.param(hpa(memory(80)), "250Mi", USUAL, False, id="a lower request"),
        pytest.param(hpa(memory(80), least=1), "1000Mi", (1, 2, 1), False, id="so few that they may fill up"),
        pytest.param(hpa(memory(30)), "1000Mi", (3, 20, 3), False, id="it would hold replicas up"),
        pytest.param(hpa(memory(80)), "1000Mi", (), False, id="the run does not show the pods"),
    ],
)
def test_memory_is_idle_only_far_below_its_target(tmp_path, scaler, requested, ready, is_idle):
    today, changed = side(tmp_path, hpa(memory(80))), side(tmp_path, scaler, requested)
    assert is_excused("memory-assumed-flat", today, changed, ready) == is_idle


@pytest.mark.parametrize(("target", "is_idle"), [(80, True), (25, False)])
def test_fewer_pods_of_a_worker_do_not_fill_up(tmp_path, target, is_idle):
    workload = deployment()
    workload["spec"]["template"]["spec"]["containers"][0]["resources"] = {"requests": {"memory": "1000Mi"}}
    scaler = hpa(memory(target), least=1)
    document = queued(workload, scaler, rate={"constant": {"value": 1}}, worker={"memory": "200Mi"})
    loaded = load_simulation(write(tmp_path, document))
    assert is_excused("memory-assumed-flat", loaded, loaded, (1, 1, 10)) == is_idle


def test_memory_that_acts_today_is_not_idle(tmp_path):
    today, changed = side(tmp_path, hpa(memory(20))), side(tmp_path, hpa(memory(80)))
    assert not is_excused("memory-assumed-flat", today, changed, USUAL)


REDIS = {"type": "redis", "metadata": {"listName": "work", "listLength": "100"}}


@pytest.mark.parametrize(
    ("scaler", "ready", "is_idle"),
    [
        pytest.param(hpa(external("lag", "Value", "100")), (4, 20, 4), True, id="a value"),
        pytest.param(hpa(external("lag", "AverageValue", "100")), (4, 20, 4), True, id="an average"),
        pytest.param(scaled(REDIS), (4, 20, 4), True, id="a trigger"),
        pytest.param(
            hpa(external("lag", "Value", "100"), external("rps", "Value", "1")), USUAL, True, id="beside a rate"
        ),
        pytest.param(hpa(external("lag", "Value", "25")), (4, 20, 4), False, id="a near value"),
        pytest.param(hpa(external("lag", "AverageValue", "5")), (4, 20, 4), False, id="a near average"),
        pytest.param(hpa(external("lag", "Value", "100")), (3, 9, 3), False, id="fewer replicas"),
        pytest.param(scaled(REDIS, least=0), (4, 20, 4), False, id="it activates the workload"),
    ],
)
def test_a_replayed_metric_is_idle_only_far_below_its_target_and_with_no_fewer_pods(tmp_path, scaler, ready, is_idle):
    loaded = side(tmp_path, scaler)
    assert is_excused("effect-replayed", loaded, loaded, ready) == is_idle
    assert not is_excused("effect-replayed", loaded, loaded, ready, tightened={"cpu": {WEB}})
