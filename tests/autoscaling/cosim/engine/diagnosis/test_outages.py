"""Time without a ready replica, and its causes."""

import pytest

from autoscaling.cosim.engine.scenes import deployment, hpa, play, scene, steps, visits
from support.pooled_scenes import BUDGET, pooled

PROBE = {"httpGet": {"path": "/", "port": 80}, "periodSeconds": 5}
TARGET = {"kind": "Deployment", "namespace": "shop", "name": "web"}
LOAD = [visits(steps(("0s", 10)))]


def slow(median):
    return {"startups": [{"target": TARGET, "median": median, "sigma": 0}]}


def expiring(*objects, **more):
    pool = {"initial": 2, "disruption": {"expireAfter": "8m", "consolidateAfter": "Never"}}
    return pooled(*objects, pool=pool, settle="2m", kubelet=slow("40s"), **more)


def outage(played):
    (found,) = played.found("no-ready-pod")
    assert (
        found.cost.outage_seconds
        == next(each for each in played.report.workloads if "web" in each.workload).outage_seconds
    )
    return found


@pytest.mark.parametrize("probe", [{"readinessProbe": PROBE}, {}], ids=["probe", "no probe"])
def test_nodes_that_expire_together_are_an_outage_until_an_application_answers(tmp_path, probe):
    """A node takes 30 s and the application 40 s."""
    played = play(tmp_path, expiring(deployment(replicas=2, **probe), demand=LOAD))
    found = outage(played)
    assert found is played.report.finding_details[0]
    assert found.cause == "expiry"
    assert 70 < found.cost.outage_seconds < 100
    assert found.cost.unserved == pytest.approx(10 * found.cost.outage_seconds, rel=0.1)


def test_a_pdb_prevents_that_outage(tmp_path):
    played = play(tmp_path, expiring(deployment(replicas=2, readinessProbe=PROBE), BUDGET, demand=LOAD))
    assert played.report.workloads[0].outage_seconds == 0
    assert played.found("no-ready-pod") == []


def test_single_replicas_that_only_moved_are_one_finding(tmp_path):
    played = play(tmp_path, expiring(deployment(), deployment("api")))
    assert played.found("no-ready-pod") == []
    assert played.found("single-replica-moved")[0].objects == ("Deployment shop/api", "Deployment shop/web")
    assert [each.outages for each in played.report.workloads] == [1, 1]


def test_an_outage_shorter_than_the_sampling_period_counts(tmp_path):
    small = [deployment(name, resources={"requests": {"cpu": "100m"}}) for name in ("web", "api")]
    demand = [*LOAD, visits(steps(("0s", 1)), "api", "calls")]
    played = play(tmp_path, pooled(*small, pool={"initial": 2}, demand=demand, sampling={"period": "5m"}))
    (found,) = played.found("no-ready-pod")
    assert found.cause == "consolidation"
    assert 0 < found.cost.outage_seconds < 30


def test_a_pod_on_a_dead_node_stops_counting_at_once(tmp_path):
    """Kubernetes calls it Ready for 50 s more."""
    faults = [{"at": "1m", "duration": "30s", "nodeLost": {"names": ["node-1"]}}]
    found = outage(play(tmp_path, scene(deployment(), faults=faults, duration="3m")))
    assert (found.cause, found.evidence["first"]) == ("node-lost", 60)
    assert 30 <= found.cost.outage_seconds < 45


@pytest.mark.parametrize(
    ("engine", "settings"), [("karpenter", {}), ("clusterAutoscaler", {"terminationHandler": False})]
)
def test_a_spot_interruption_is_named(tmp_path, engine, settings):
    pool = {"initial": 1, "capacityTypes": ["spot"]}
    simulation = pooled(
        deployment(),
        engine=engine,
        settings=settings,
        pool=pool,
        provider={"spot": {"interruptionsPerHour": 8}},
        duration="30m",
    )
    simulation["spec"]["instanceTypes"] = [
        {"name": "m4", "capacity": {"cpu": "4", "memory": "16Gi"}, "price": "0.2", "spotPrice": "0.1"}
    ]
    assert {each.cause for each in play(tmp_path, simulation).found("no-ready-pod")} == {"spot-interruption"}


def test_an_oom_kill_is_named(tmp_path):
    limited = deployment(resources={"requests": {"cpu": "1"}, "limits": {"memory": "200Mi"}})
    leak = visits(steps(("0s", 10)), memory="100Mi", memoryGrowthPerHour="1Gi")
    assert outage(play(tmp_path, scene(limited, demand=[leak]))).cause == "oom"


def test_a_liveness_probe_that_kills_a_slow_start_is_named(tmp_path):
    played = play(
        tmp_path, scene(deployment(livenessProbe=PROBE, readinessProbe=PROBE), kubelet=slow("5m"), duration="4m")
    )
    found = outage(played)
    assert (found.cause, found.cost.outage_seconds) == ("probe", 240)


def test_a_missing_image_is_named(tmp_path):
    found = outage(
        play(
            tmp_path,
            scene(deployment(), kubelet={"images": [{"name": "web:1", "size": "1Mi", "missing": True}]}, duration="3m"),
        )
    )
    assert 'Failed to pull image "web:1"' in found.message


def test_pending_pods_are_named_with_the_reason_of_the_scheduler(tmp_path):
    played = play(tmp_path, scene(deployment(resources={"requests": {"cpu": "99"}}), duration="11m"))
    assert played.codes == ["no-ready-pod"]
    assert outage(played).message.endswith(
        "its pods were Pending; a pod requests 99 cpu, and the largest node that it could use has 16"
    )


def test_the_first_start_is_no_outage(tmp_path):
    played = play(tmp_path, scene(deployment(readinessProbe=PROBE), kubelet=slow("40s"), duration="3m"))
    (workload,) = played.report.workloads
    assert (workload.outage_seconds, played.codes) == (0, [])
    assert 40 < workload.cold_start_seconds < 60


def test_placeholder_pods_without_room_are_no_finding(tmp_path):
    low = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "spare"}, "value": -1}
    spare = deployment("spare", resources={"requests": {"cpu": "16"}})
    spare["spec"]["template"]["spec"]["priorityClassName"] = "spare"
    assert play(tmp_path, scene(low, deployment(), spare, duration="11m")).codes == []


def test_failed_requests_without_another_cause_are_a_finding(tmp_path):
    limited = deployment(resources={"limits": {"cpu": "1"}})
    played = play(
        tmp_path, scene(limited, demand=[visits(steps(("0s", 200)), timeout="1s")], settle="1m", duration="3m")
    )
    (found,) = played.report.finding_details
    assert (found.code, found.evidence["share"]) == ("requests-failed", pytest.approx(0.5, abs=0.02))


def test_requests_that_fail_during_the_first_start_are_not_blamed_on_load(tmp_path):
    played = play(tmp_path, scene(deployment(readinessProbe=PROBE), kubelet=slow("40s"), demand=LOAD, duration="3m"))
    assert [(each.code, each.cause) for each in played.report.finding_details] == [("requests-failed", "cold-start")]


def test_requests_to_pods_that_cannot_answer_yet_are_blamed_on_the_missing_probe(tmp_path):
    demand = [visits(steps(("0s", 20), ("1m", 80)))]
    played = play(tmp_path, scene(deployment(), hpa(), kubelet=slow("60s"), demand=demand, settle="2m", duration="5m"))
    assert [each.cause for each in played.found("requests-failed")] == ["no-readiness-probe"]


def test_a_preempted_last_pod_is_named(tmp_path):
    high = {"apiVersion": "scheduling.k8s.io/v1", "kind": "PriorityClass", "metadata": {"name": "high"}, "value": 9}
    urgent = deployment("urgent", resources={"requests": {"cpu": "8"}})
    urgent["spec"]["template"]["spec"]["priorityClassName"] = "high"
    demand = [visits(steps(("0s", 1), ("1m", 700)), "urgent")]
    simulation = scene(high, urgent, hpa("urgent", most=2), deployment(), demand=demand, settle="1m", duration="4m")
    assert outage(play(tmp_path, simulation)).cause == "preemption"


def on_a_lost_node(kind, lost, duration="18m"):
    web = deployment() | {"kind": kind}
    faults = [{"at": "1m", "nodeLost": {"names": lost}}]
    web["spec"]["template"]["spec"]["nodeSelector"] = {"kubernetes.io/hostname": "node-1"}
    return scene(web, nodes=2, faults=faults, duration=duration)


@pytest.mark.parametrize(
    ("kind", "lost", "codes"),
    [
        ("StatefulSet", ["node-1"], ["no-ready-pod", "replicas-not-created"]),
        ("StatefulSet", ["node-1", "node-2"], ["no-ready-pod"]),
        ("Deployment", ["node-1", "node-2"], ["no-ready-pod"]),
    ],
)
def test_a_pod_that_stays_on_a_lost_node_is_blamed_on_that_node(tmp_path, kind, lost, codes):
    """A StatefulSet waits for its Terminating pod, and no pod is evicted while all nodes are down."""
    played = play(tmp_path, on_a_lost_node(kind, lost))
    assert (played.codes, outage(played).cause) == (codes, "node-lost")
    for found in played.report.finding_details:
        assert "the lost node node-1" in found.message
        assert "ResourceQuota" not in found.fix


@pytest.mark.parametrize(
    ("duration", "cause", "reason"), [("3m", "node-lost", None), ("18m", "unschedulable", "node-not-ready")]
)
def test_a_lost_node_does_not_hold_a_pod_that_is_or_will_be_replaced(tmp_path, duration, cause, reason):
    found = outage(play(tmp_path, on_a_lost_node("Deployment", ["node-1"], duration)))
    assert (found.cause, found.evidence.get("reason")) == (cause, reason)
