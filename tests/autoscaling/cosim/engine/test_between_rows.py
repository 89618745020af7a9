"""What happens between two rows of the results counts in the figures of a run, however far apart the rows are."""

from __future__ import annotations

import math
from collections.abc import Callable
from pathlib import Path
from typing import Any

import pytest

from autoscaling.cosim.engine.scenes import deployment, play, scene, steps, visits
from stowplan_autoscaling.cosim.results.report import ClusterReport, PoolReport
from stowplan_autoscaling.results import NodeRecord, RunReport
from support.pooled_scenes import job, pooled

Document = dict[str, Any]
Reported = Callable[[Document], RunReport]

ONE_CORE = {"requests": {"cpu": "1", "memory": "1Gi"}, "limits": {"cpu": "1", "memory": "1Gi"}}
FAST = [{"name": "fast", "demand": "visits", "latency": "500ms"}]


@pytest.fixture(params=["15s", "5m"])
def reported(request: pytest.FixtureRequest, tmp_path: Path) -> Reported:
    def report(document: Document) -> RunReport:
        document["spec"]["sampling"] = {"period": request.param}
        return play(tmp_path, document).report

    return report


def each_minute(resources: Document, run: str, **task: Any) -> Document:
    """Nine pods in ten minutes on 16 cores and 64Gi: each is bound just after a row, and starts a second later."""
    spec = job("1")["spec"] | {"backoffLimit": 0}
    spec["template"]["spec"]["containers"][0]["resources"] = resources
    cron = job("1") | {"kind": "CronJob", "spec": {"schedule": "* * * * *", "jobTemplate": {"spec": spec}}}
    document = scene(cron)
    target = {"kind": "CronJob", "namespace": "shop", "name": "job"}
    document["spec"]["workloads"]["tasks"] = [{"target": target, "runTime": {"median": run}, **task}]
    return document


def one_core(*demand: Document, **spec: Any) -> Document:
    """One pod, which can serve 100 visits a second."""
    return scene(deployment(resources=ONE_CORE), demand=list(demand), settle="1m", **spec)


def one_core_node(*demand: Document, **spec: Any) -> Document:
    """The same pod without a limit, on a node with one core: an M/M/1 queue, whose response times are known."""
    document = scene(deployment(resources={"requests": {"cpu": "500m"}}), demand=list(demand), settle="1m", **spec)
    document["spec"]["cluster"] = {
        "nodeGroups": [{"name": "node", "count": 1, "capacity": {"cpu": "1", "memory": "8Gi"}}]
    }
    return document


# ---- utilisation -----------------------------------------------------------------------------------------------------


def test_short_jobs_request_and_use_their_nodes(reported: Reported) -> None:
    report = reported(each_minute({"requests": {"cpu": "8", "memory": "16Gi"}}, "10s", cpu=4, memory="8Gi"))
    both: list[ClusterReport | PoolReport] = [report.cluster, *report.pools]
    # 100Mi of the memory are not allocatable.
    for found in both:
        assert (found.cpu_used.mean, found.memory_used.mean) == pytest.approx((90 / 600 / 4, 90 / 600 / 8), rel=2e-3)
        # The sandbox takes a second, and the kubelet sees the end within another one.
        assert 99 / 600 / 2 <= found.cpu_requested.mean <= 108 / 600 / 2
        assert found.memory_requested.mean == pytest.approx(found.cpu_requested.mean / 2, rel=2e-3)
        assert found.cpu_used.maximum >= found.cpu_used.mean


def test_a_node_that_no_row_has_seen_counts_for_its_pool(tmp_path: Path) -> None:
    """Two of its four cores work for a minute; a pool has them from when the node is ready."""
    document = pooled(job("2"), duration="30m", sampling={"period": "30m"})
    document["spec"]["cluster"] = {"nodeGroups": [{"name": "small", "count": 1, "capacity": {"cpu": "1"}}]}
    played = play(tmp_path, document)
    (node,) = played.rows(NodeRecord)
    assert node.ready is not None
    assert node.ended is not None
    used = {pool.pool: pool.cpu_used.mean for pool in played.report.pools}
    assert used == pytest.approx({"small": 0, node.pool: 2 * 60 / (4 * (node.ended - node.ready))}, rel=0.01)


def test_a_silent_node_counts_for_the_cluster_and_uses_nothing(reported: Reported) -> None:
    """A Job holds a quarter of the memory; the node is lost after half of the run."""
    lost = [{"at": "5m", "nodeLost": {"nodeGroup": "node"}}]
    document = scene(job("1", "16Gi"), faults=lost, settle="1m")
    target = {"kind": "Job", "namespace": "shop", "name": "job"}
    document["spec"]["workloads"]["tasks"] = [{"target": target, "runTime": {"median": "1h"}}]
    assert reported(document).cluster.memory_used.mean == pytest.approx(1 / 8, rel=0.01)


def test_what_was_held_before_the_run_does_not_count(reported: Reported) -> None:
    assert reported(one_core()).cluster.cpu_requested.mean == 1 / 16


@pytest.mark.parametrize("entries", [1, 2])
def test_a_pod_that_has_caught_up_wants_no_more_cores(reported: Reported, entries: int) -> None:
    """2,000 visits are 20 core seconds."""
    burst = steps(("0s", 0), ("101s", 200 // entries), ("111s", 0))
    report = reported(one_core(*(visits(burst, name=f"v{number}") for number in range(entries))))
    assert report.cluster.cpu_used.mean * 16 * 600 == pytest.approx(20, abs=0.1)


# ---- limits ----------------------------------------------------------------------------------------------------------


def test_a_pod_is_throttled_up_to_its_end(reported: Reported) -> None:
    """Five seconds of two cores take ten on one."""
    report = reported(each_minute(ONE_CORE, "5s", cpu=2))
    assert report.contention.throttled_core_seconds == pytest.approx(9 * 10, abs=0.01)


def test_a_short_job_over_its_memory_limit_is_killed(reported: Reported) -> None:
    contention = reported(each_minute(ONE_CORE, "5s", memory="2Gi")).contention
    assert (contention.oom_kills, contention.jobs_failed) == (9, 9)


def test_a_short_job_that_is_too_large_for_its_node_is_killed(reported: Reported) -> None:
    report = reported(each_minute({}, "5s", memory="100Gi"))
    assert (report.contention.oom_kills, report.contention.jobs_failed) == (9, 9)
    assert report.cluster.memory_used.mean == pytest.approx(0, abs=1e-4)


def test_a_leak_does_not_wait_for_a_row(tmp_path: Path) -> None:
    """1Gi is reached 200 s after the start of the container, which was 59 s before that of the run."""
    leak = visits(steps(("0s", 10)), memoryGrowthPerHour="18Gi")
    assert play(tmp_path, one_core(leak, sampling={"period": "5m"})).times("OOMKilling")[0] == pytest.approx(150)


def test_warming_up_does_not_last_until_the_next_row(reported: Reported) -> None:
    warming = visits(steps(("0s", 0), ("5s", 60)), warmup={"duration": "30s", "factor": 3})
    (service,) = reported(scene(deployment(resources=ONE_CORE), demand=[warming])).services
    assert (service.served, service.failed) == pytest.approx((60 * 595, 0))


# ---- objectives and response times -----------------------------------------------------------------------------------


def test_requests_are_judged_by_the_load_that_they_met(reported: Reported) -> None:
    """970 of them at 97 %: 10 ms, and an exponential wait of 10 ms * 0.97 / 0.03. The other 5,900 at 10 %."""
    report = reported(one_core_node(visits(steps(("0s", 10), ("290s", 97), ("300s", 10))), slo=FAST))
    (objective,), wait = report.objectives, 0.01 * 0.97 / 0.03
    assert (objective.missed, objective.missed_seconds) == pytest.approx((970 * math.exp(-0.49 / wait), 10), rel=1e-4)
    assert report.services[0].latency == pytest.approx((970 * 0.01 / 0.03 + 5900 * 0.01 / 0.9) / 6870, rel=1e-4)


@pytest.mark.parametrize("begin", [290, 295], ids=["between two rows", "around a row"])
def test_a_burst_counts_in_the_latency_of_a_service_without_an_objective(reported: Reported, begin: int) -> None:
    """The same requests as above."""
    series = steps(("0s", 10), (f"{begin}s", 97), (f"{begin + 10}s", 10))
    (service,) = reported(one_core_node(visits(series))).services
    assert service.latency == pytest.approx((970 * 0.01 / 0.03 + 5900 * 0.01 / 0.9) / 6870, rel=1e-4)


def test_a_ramp_is_judged_by_its_middle(reported: Reported) -> None:
    """From 0 to 50 %: the mean of 10 ms / (1 - u), weighed by u."""
    (service,) = reported(one_core_node(visits({"ramp": {"start": 0, "end": 50, "over": "10m"}}), slo=FAST)).services
    assert service.latency == pytest.approx(0.01 * 8 * (math.log(2) - 0.5), rel=2e-3)


def test_requests_that_are_dropped_miss_the_objective(reported: Reported) -> None:
    (objective,) = reported(scene(deployment(replicas=0), demand=[visits(steps(("0s", 10)))], slo=FAST)).objectives
    assert (objective.missed, objective.missed_seconds) == pytest.approx((6000, 600))


def test_requests_that_have_waited_are_late_although_none_waits_any_more(reported: Reported) -> None:
    """2,000 come within 10 s and wait from 0 to 10 s: half of them for more than five, beside 0.5 s in a full pod."""
    slo = [{"name": f"within-{limit}", "demand": "visits", "latency": limit} for limit in ("5500ms", "10ms")]
    report = reported(one_core_node(visits(steps(("0s", 0), ("100s", 200), ("110s", 0))), slo=slo))
    assert [each.missed for each in report.objectives] == pytest.approx([1000, 2000], rel=0.05)


def test_a_backlog_counts_in_the_latency_without_an_objective(reported: Reported) -> None:
    """The same 2,000, after as many at 20 %."""
    (service,) = reported(one_core_node(visits(steps(("0s", 20), ("100s", 200), ("110s", 0))))).services
    assert service.latency == pytest.approx((5.5 + 0.01 / 0.8) / 2, rel=0.02)


def test_the_time_before_an_overload_is_not_judged_by_it(reported: Reported) -> None:
    (service,) = reported(one_core_node(visits(steps(("0s", 20), ("10m", 200))))).services
    assert service.latency == pytest.approx(0.01 / 0.8)


def test_a_queue_is_too_old_until_it_is_empty(reported: Reported) -> None:
    """50 messages within 10 s, one is done each second: the oldest ages by 0.8 s a second, 20 s old after 25."""
    burst = visits(steps(("0s", 0), ("100s", 5), ("110s", 0))) | {"worker": {"cpuPerMessage": "1"}}
    del burst["web"]
    report = reported(one_core(burst, slo=[{"name": "fresh", "demand": "visits", "queueAge": "20s"}]))
    assert report.objectives[0].missed_seconds == pytest.approx(25, abs=0.5)


def test_a_backlog_ends_beside_a_demand_that_overloads_the_pod(tmp_path: Path) -> None:
    """Cores go by what each wants, so the less waits the less it gets. Nothing comes after 10 s."""
    demand = visits(steps(("0s", 50), ("10s", 0))), visits(steps(("0s", 200)), name="flood", timeout="2s")
    report = play(tmp_path, one_core(*demand, slo=FAST, duration="4m", sampling={"period": "1s"})).report
    assert report.objectives[0].missed_seconds < 60
