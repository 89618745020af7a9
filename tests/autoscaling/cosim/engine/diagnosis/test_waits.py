"""A pod that waited keeps the scheduler's reason after the peak is over."""

import pytest

from autoscaling.cosim.engine.scenes import daemon_set, deployment, hpa, play, scene, steps, visits

PEAK = steps(("0s", 50), ("1m", 600), ("15m", 50))


def played(folder, *objects, cpu="3"):
    """Play a peak of six cores on two nodes. It needs twelve pods of one core."""
    return play(folder, scene(*objects, demand=[visits(PEAK)], duration="24m", nodes=2, cpu=cpu, settle="1m"))


@pytest.mark.parametrize(("others", "pods", "nodes"), [([], 6, 2), ([daemon_set()], 8, 4)])
def test_full_nodes_are_named_with_the_number_that_is_missing(tmp_path, others, pods, nodes):
    run = played(tmp_path, deployment(), hpa(most=12), *others)
    (found,) = run.found("replicas-not-ready")
    assert not any(workload.pending.final for workload in run.report.workloads)
    assert found.why[:3] == (
        "Its nodes were full.",
        f"Up to {pods} pods found no node with 1 cpu free.",
        f"The Pending pods would fit on {nodes} more nodes.",
    )


def test_another_rule_of_the_scheduler_is_kept_too(tmp_path):
    web = deployment(ports=[{"containerPort": 80, "hostPort": 80}])
    (found,) = played(tmp_path, web, hpa(most=12), cpu="16").found("replicas-not-ready")
    assert (found.evidence["reason"], found.evidence["more_nodes"]) == ("host-port", 10)


def test_a_cpu_limit_is_still_the_cause_if_no_pod_waits(tmp_path):
    web = deployment(replicas=4, resources={"limits": {"cpu": "1"}})
    (found,) = played(tmp_path, web, cpu="2").found("requests-failed")
    assert (found.cause, found.evidence.get("reason")) == ("throttled", None)


def test_the_missing_nodes_also_hold_the_pods_that_a_stateful_set_has_yet_to_create(tmp_path):
    database = deployment(replicas=9) | {"kind": "StatefulSet"}
    (found,) = play(tmp_path, scene(database, duration="12m", cpu="3")).found("pods-pending")
    assert (found.evidence["pods"], found.evidence["more_nodes"]) == (1, 2)
