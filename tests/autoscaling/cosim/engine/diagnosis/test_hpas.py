"""Why an HPA is at a limit, failing or flapping."""

import pytest

from autoscaling.cosim.engine.scenes import deployment, hpa, play, scene, steps, visits
from support.keda_scenes import keda, queued


def resource(name, **target):
    kind = "Utilization" if "averageUtilization" in target else "AverageValue"
    return {"type": "Resource", "resource": {"name": name, "target": {"type": kind, **target}}}


def only(folder, *objects, rate=10, series=None, duration="12m", cpu="16", **web):
    demand = [visits(series or steps(("0s", rate)), **web)]
    played = play(folder, scene(*objects, demand=demand, duration=duration, cpu=cpu, settle="1m"))
    (found,) = [each for each in played.report.finding_details if each.code.startswith("hpa-")]
    assert found.objects == ("HorizontalPodAutoscaler shop/web", "Deployment shop/web")
    return found


@pytest.mark.parametrize(
    ("metric", "web", "said"),
    [
        (resource("memory", averageUtilization=65), {"memory": "2Gi"}, "memory read 200% against a target of 65%"),
        (resource("memory", averageValue="512Mi"), {"memory": "2Gi"}, "memory read 2,048Mi against a target of 512Mi"),
        (resource("cpu", averageUtilization=50), {"idleCPU": "800m"}, "cpu read 82% against a target of 50%"),
    ],
)
def test_a_metric_that_more_replicas_do_not_lower_is_named(tmp_path, metric, web, said):
    scaler = hpa(
        most=4, metrics=[resource("cpu", averageUtilization=500), metric][metric["resource"]["name"] == "cpu" :]
    )
    found = only(tmp_path, deployment(), scaler, **web)
    assert (found.code, found.cause) == ("hpa-at-max", "not-falling")
    assert found.title.startswith("HorizontalPodAutoscaler shop/web stayed at maxReplicas (4)")
    assert found.why[0].lower() == f"{said}.".lower()


def test_load_that_needs_more_replicas_says_how_many(tmp_path):
    """Three cores at 50% of one core each."""
    found = only(tmp_path, deployment(replicas=4), hpa(most=4), rate=300)
    assert (found.cause, found.evidence["wanted"], found.fix) == ("load", 6, "raise maxReplicas from 4 to 6")


OF_MAIN = {"name": "cpu", "container": "main", "target": {"type": "Utilization", "averageUtilization": 50}}


@pytest.mark.parametrize(
    ("metric", "idle", "wanted"),
    [
        (resource("cpu", averageUtilization=25), "0", 20),
        (resource("cpu", averageValue="500m"), "100m", 25),
        ({"type": "ContainerResource", "containerResource": OF_MAIN}, "0", 20),
    ],
)
def test_the_needed_replicas_include_the_cpu_that_went_unserved(tmp_path, metric, idle, wanted):
    """The peak is ten cores, and each target is half a core. Four pods at their limit ask for only eight replicas."""
    web = deployment(replicas=4, resources={"limits": {"cpu": "1"}})
    proxy = {"name": "proxy", "image": "proxy:1", "resources": {"requests": {"cpu": "1"}}}
    web["spec"]["template"]["spec"]["containers"].append(proxy)
    series = steps(("0s", 600), ("3m", 1000), ("8m", 600))
    found = only(tmp_path, web, hpa(most=4, metrics=[metric]), series=series, idleCPU=idle)
    assert (found.cause, found.fix) == ("load", f"raise maxReplicas from 4 to {wanted}")


@pytest.mark.parametrize(("rate", "backlog", "wanted"), [(10, 0, 15), (4, 1000, 6)], ids=["arrivals", "an old backlog"])
def test_a_queue_needs_replicas_for_its_arrivals_and_a_reserve(tmp_path, rate, backlog, wanted):
    """A pod finishes one message a second. The metric asks for far more, because the maximum lets messages pile up."""
    trigger = {"type": "rabbitmq", "metadata": {"queueName": "mail", "mode": "QueueLength", "value": "10"}}
    scaler = keda("ScaledObject", trigger, minReplicaCount=4, maxReplicaCount=4)
    document = queued(deployment(replicas=4), scaler, rate=steps(("0s", rate)), worker={"initialBacklog": backlog})
    # A fitted worker also has a service, which holds what its pods use while idle.
    document["spec"]["demand"].append(visits(steps(("0s", 0))))
    (found,) = [found for found in play(tmp_path, document).report.finding_details if found.code == "hpa-at-max"]
    assert found.cause == "load"
    assert found.evidence["wanted"] == wanted


def test_more_replicas_do_not_help_while_pods_are_pending(tmp_path):
    found = only(tmp_path, deployment(), hpa(most=3, percent=20), rate=150, cpu="2")
    assert found.cause == "pods-not-ready"


def test_a_minimum_far_above_the_need_is_named(tmp_path):
    scaler = hpa()
    scaler["spec"]["minReplicas"] = 8
    found = only(tmp_path, deployment(replicas=8), scaler, rate=80, duration="30m")
    assert (
        found.message == "HorizontalPodAutoscaler shop/web stayed at minReplicas (8); cpu asked for at most 2 replicas"
    )


@pytest.mark.parametrize("name", ["cpu", "memory"])
def test_a_missing_request_is_named_in_the_words_of_kubernetes(tmp_path, name):
    web = deployment()
    web["spec"]["template"]["spec"]["containers"].append({"name": "proxy", "image": "proxy:1"})
    found = only(tmp_path, web, hpa(metrics=[resource(name, averageUtilization=70)]), duration="6m")
    assert (found.code, found.cause) == ("hpa-failing", "missing-request")
    assert found.message.endswith(f"syncs: missing request for {name} in container proxy")


def test_flapping_is_named_with_the_short_window(tmp_path):
    scaler = hpa()
    scaler["spec"]["behavior"] = {"scaleDown": {"stabilizationWindowSeconds": 0}}
    waves = steps(*((f"{2 * turn}m", 300 if turn % 2 else 40) for turn in range(10)))
    found = only(tmp_path, deployment(), scaler, series=waves, duration="20m")
    assert (found.code, found.cause) == ("hpa-flapping", "short-window")


def test_an_hpa_that_follows_its_load_is_no_finding(tmp_path):
    demand = [visits(steps(("0s", 40), ("5m", 90), ("15m", 40)))]
    assert play(tmp_path, scene(deployment(), hpa(), demand=demand, duration="30m", settle="1m")).codes == []


@pytest.mark.parametrize(("code", "cause"), [("effect-replayed", "may-be-backlog"), ("usage-unknown", "load")])
def test_a_metric_that_may_be_a_backlog_gives_no_maximum(tmp_path, code, cause):
    trigger = {"type": "rabbitmq", "metadata": {"queueName": "mail", "mode": "QueueLength", "value": "10"}}
    scaler = keda("ScaledObject", trigger, minReplicaCount=4, maxReplicaCount=4)
    document = queued(deployment(replicas=4), scaler, rate=steps(("0s", 10)))
    document["spec"]["recording"] = {
        "gaps": [{"code": code, "reason": "unknown", "workloads": ["Deployment shop/web"]}]
    }
    (found,) = [found for found in play(tmp_path, document).report.finding_details if found.code == "hpa-at-max"]
    assert (found.cause, bool(found.edits)) == (cause, cause == "load")
