"""What the figures of a run count, and what they leave out: nodes, money, shares, pods that waited."""

from __future__ import annotations

from pathlib import Path
from typing import Any

import pytest

from autoscaling.cosim.engine.scenes import daemon_set, deployment, hpa, node, play, scene, steps, visits
from stowplan_autoscaling.cosim.results.tallies import WorkloadTally
from stowplan_autoscaling.results import ClusterSample, NodeRecord, PodRecord, WorkloadSample
from support.pooled_scenes import TYPE, job, pooled


def test_nodes_that_are_given_as_objects_cost_what_their_type_does(tmp_path: Path) -> None:
    """An hour of an m4 at 0.2, of one on spot at 0.1, and of a node of which nobody knows the price."""
    nodes = node("a", {TYPE: "m4"}), node("b", {TYPE: "m4", "eks.amazonaws.com/capacityType": "SPOT"}), node("c")
    report = play(tmp_path, pooled(deployment(), *nodes, duration="1h")).report
    assert report.cost is not None
    assert (report.cost.by_capacity_type, report.cost.node_hours) == ({"on-demand": 0.2, "spot": 0.1}, 3)
    (warning,) = report.warnings
    assert 'nodes without a price, which count as free: "c"' in warning


def test_the_cost_per_hour_has_the_commitments_in_it(tmp_path: Path) -> None:
    """Three machines at 0.1 are paid for, of which one runs; and two other nodes at 1 and 2."""
    (tmp_path / "prices.csv").write_text("instanceType,price,committed,committedPrice\nm4,0.2,3,0.1\n")
    document = pooled(engine="none", pool={"initial": 1}, prices={"file": "prices.csv"}, duration="1h")
    groups = [{"name": f"g{price}", "count": 1, "capacity": {"cpu": "1"}, "price": price} for price in "12"]
    document["spec"]["cluster"] = {"nodeGroups": groups}
    played = play(tmp_path, document)
    assert played.report.cost is not None
    assert {row.cost for row in played.rows(ClusterSample)} == {played.report.cost.total} == {3.3}


@pytest.mark.parametrize("zones", [("", "a"), ("a", "")])
def test_the_order_of_commitments_does_not_change_the_bill(tmp_path: Path, zones: tuple[str, str]) -> None:
    """That for any zone is left for the machine in b."""
    rows = "".join(f"m4,{zone},1,1,0.5\n" for zone in zones)
    (tmp_path / "prices.csv").write_text(f"instanceType,zone,price,committed,committedPrice\n{rows}")
    document = pooled(engine="none", pool={"initial": 2, "zones": ["a", "b"]}, prices={"file": "prices.csv"})
    assert play(tmp_path, document).rows(ClusterSample)[-1].cost == 1


@pytest.mark.parametrize(("terms", "warnings"), [("", 1), ("on-demand", 0), ("spot", 0)])
def test_a_price_for_any_terms_that_spot_machines_get_is_a_warning(tmp_path: Path, terms: str, warnings: int) -> None:
    (tmp_path / "prices.csv").write_text(f"instanceType,capacityType,price\nm4,{terms},0.18\n")
    document = pooled(deployment(), pool={"capacityTypes": ["spot"]}, prices={"file": "prices.csv"})
    assert sum("capacityType" in each for each in play(tmp_path, document).report.warnings) == warnings


def test_what_came_up_before_the_run_did_not_wait_in_it(tmp_path: Path) -> None:
    slo = [{"name": "starts", "pending": "5s"}]
    report = play(tmp_path, pooled(deployment(replicas=3), settle="5m", slo=slo)).report
    assert (report.waiting.ready.count, report.workloads[0].waiting.ready.count) == (0, 0)
    assert (report.objectives[0].total, report.pools[0].started) == (0, 0)


def test_daemons_wait_only_in_their_own_figures(tmp_path: Path) -> None:
    """They come with their node: the more nodes, the shorter all waiting would look."""
    slo = [{"name": "starts", "pending": "5s"}]
    report = play(tmp_path, pooled(deployment(), daemon_set(), slo=slo)).report
    assert [each.waiting.ready.count for each in report.workloads] == [1, 1]
    assert (report.waiting.ready.count, report.objectives[0].total) == (1, 1)


def test_a_daemon_that_goes_with_its_node_is_no_eviction(tmp_path: Path) -> None:
    """Only the Cluster Autoscaler evicts it."""
    small = {"requests": {"cpu": "100m"}}
    objects = deployment(replicas=2, resources=small), daemon_set(resources=small)
    played = play(tmp_path, pooled(*objects, engine="clusterAutoscaler", pool={"initial": 2}, duration="30m"))
    assert [row.end for row in played.rows(PodRecord)].count("Evicted") == 2
    assert played.report.contention.evictions == 1


@pytest.mark.slow
def test_time_without_nodes_does_not_thin_out_their_use(tmp_path: Path) -> None:
    """A machine is full for a minute, and goes about a minute later."""
    report = play(tmp_path, pooled(job("4"), duration="1h", sampling={"period": "1s"})).report
    seconds = report.cluster.nodes.mean * 3600
    assert seconds < 180
    assert report.cluster.cpu_requested.mean == pytest.approx(61 / seconds, abs=0.02)
    assert report.pools[0].cpu_requested.mean == pytest.approx(61 / seconds, abs=0.05)


def test_a_node_that_takes_no_more_pods_strands_what_it_has_left(tmp_path: Path) -> None:
    document = scene(deployment(replicas=4), settle="1m")
    document["spec"]["cluster"]["nodeGroups"][0]["capacity"]["pods"] = "4"
    assert play(tmp_path, document).report.pools[0].cpu_stranded.mean == 0.75


@pytest.mark.parametrize(("replicas", "least"), [(4, 0.0), (20, 0.7)])
def test_a_small_pod_that_is_rare_or_gone_is_not_typical(tmp_path: Path, replicas: int, least: float) -> None:
    """Memory is full at a quarter of the cores, but for a pod as small as the Job's."""
    nodes: dict[str, Any] = {"cpu": str(4 * replicas), "memory": f"{replicas}.5Gi"}
    document = scene(deployment(replicas=replicas), job("10m"), settle="10s", **nodes)
    stranded = play(tmp_path, document).report.pools[0].cpu_stranded
    assert (round(stranded.minimum, 1), stranded.final) == (least, 0.75)


@pytest.mark.parametrize("latency", ["0s", "2s"])
def test_one_preemption_of_three_pods_counts_as_that(tmp_path: Path, latency: str) -> None:
    template = {"spec": job("3", priorityClassName="system-cluster-critical")["spec"]}
    urgent = {**job("3"), "kind": "CronJob", "spec": {"schedule": "2 * * * *", "jobTemplate": template}}
    document = scene(deployment(replicas=4), urgent, cpu="4", controllers={"watchLatency": latency})
    report = play(tmp_path, document).report
    assert (report.scheduling.preemptions, report.contention.preempted) == (1, 3)


def test_a_pool_that_buys_nothing_costs_nothing(tmp_path: Path) -> None:
    """Which is not the same as a cost that nobody knows."""
    cost = play(tmp_path, pooled(deployment(replicas=0))).report.cost
    assert cost is not None
    assert cost.total == 0


def test_work_that_is_evicted_is_not_done(tmp_path: Path) -> None:
    """A Job of an hour, on nodes that expire after five minutes: its two tries fail."""
    template = {"spec": {**job("1")["spec"], "backoffLimit": 1}}
    jobs = {"namespace": "shop", "arrivals": "Even", "runTime": {"median": "1h"}, "template": template}
    demand = {"name": "long", "series": {**steps(("0s", 1), ("70s", 0)), "per": "1m"}, "jobs": jobs}
    played = play(tmp_path, pooled(demand=[demand], pool={"disruption": {"expireAfter": "5m"}}, duration="20m"))
    assert [row.end for row in played.rows(PodRecord)] == ["Evicted", "Evicted"]
    (service,) = played.report.services
    assert (service.offered, service.served, service.failed) == pytest.approx((1, 0, 1))
    assert played.report.contention.jobs_failed == 1
    assert played.found("jobs-failed")[0].evidence == {"jobs": 1, "reason": "pods-evicted", "said": "expiry"}


def test_pods_with_other_requests_meet_the_same_luck(tmp_path: Path) -> None:
    """Though the hash of the template is in their names."""
    waits = []
    for cpu in ("100m", "99m"):
        startups = [{"target": {"namespace": "shop", "name": "web"}, "median": "30s", "sigma": "1"}]
        web = deployment(replicas=5, resources={"requests": {"cpu": cpu}}, readinessProbe={"tcpSocket": {"port": 80}})
        played = play(tmp_path, scene(web, kubelet={"startups": startups}))
        waits.append([row.ready for row in played.pods("Deployment shop/web")])
    assert waits[0] == waits[1]
    assert len(set(waits[0])) > 3


def test_replicas_that_a_quota_refuses_are_a_finding(tmp_path: Path) -> None:
    metadata = {"name": "few", "namespace": "shop"}
    quota = {"apiVersion": "v1", "kind": "ResourceQuota", "metadata": metadata, "spec": {"hard": {"pods": "2"}}}
    early, late = (
        play(tmp_path, scene(deployment(replicas=12), quota, duration=time)).report for time in ("9m", "11m")
    )
    assert (early.workloads[0].never_made, early.findings) == (0, ())
    assert late.workloads[0].never_made == 10
    assert late.findings[0].startswith("Deployment shop/web has 10 replicas without a pod; ResourceQuota")


@pytest.mark.slow
@pytest.mark.parametrize(("outage", "findings"), [("2m", 0), ("30m", 1)])
def test_an_autoscaler_that_is_blind_for_long_is_a_finding(tmp_path: Path, outage: str, findings: int) -> None:
    metrics = {"outages": [{"at": "10m", "duration": outage, "api": "Resource", "effect": "Error"}]}
    document = scene(deployment(), hpa(), demand=[visits(steps(("0s", 40)))], metrics=metrics, duration="1h")
    assert sum("shop/web failed in" in each for each in play(tmp_path, document).report.findings) == findings


@pytest.mark.parametrize(("said", "warnings"), [({}, 1), ({"cpu": "1"}, 0)])
def test_requests_that_are_also_the_work_of_a_job_are_a_warning(
    tmp_path: Path, said: dict[str, str], warnings: int
) -> None:
    target = {"kind": "Job", "namespace": "shop", "name": "job"}
    document = scene(job("1"), candidates=[{"name": "x", "requests": [{"target": target, "cpu": "100m"}]}])
    document["spec"]["workloads"]["tasks"] = [{"target": target, "runTime": {"median": "1m"}, **said}]
    assert len(play(tmp_path, document, "x").report.warnings) == warnings


def test_a_victim_that_two_pods_choose_is_preempted_once(tmp_path: Path) -> None:
    """The second one is tried before the scheduler hears that the victim is gone."""
    template = {"spec": {**job("1", priorityClassName="system-cluster-critical")["spec"], "parallelism": 2}}
    urgent = {**job("1"), "kind": "CronJob", "spec": {"schedule": "2 * * * *", "jobTemplate": template}}
    large = deployment(resources={"requests": {"cpu": "4"}})
    startups = [{"target": {"namespace": "shop", "name": "web"}, "median": "1s", "stop": "20s"}]
    document = scene(large, urgent, cpu="4", controllers={"watchLatency": "2s"}, kubelet={"startups": startups})
    assert play(tmp_path, document).report.contention.preempted == 1


def test_a_workload_that_comes_late_lacks_pods_only_from_then_on() -> None:
    tally = WorkloadTally("Deployment shop/web", 7200)
    tally.take([WorkloadSample(3000, "Deployment shop/web", 5, 2, 0, 0, 2, 0, 0.0, 0.0, 0, 0, 0.0)])
    assert [tally.report(until).never_made for until in (3010, 3600)] == [0, 3]


def run_times(folder: Path, work: dict[str, Any], **spec: Any) -> tuple[list[float], int]:
    """Of the pods of a Job that succeeded, in order of length; and how many others there were."""
    document = scene(work, nodes=2, duration="3h", **spec)
    target = {"kind": "Job", "namespace": "shop", "name": "job"}
    document["spec"]["workloads"]["tasks"] = [{"target": target, "runTime": {"median": "10m", "sigma": "0.5"}}]
    pods = play(folder, document).rows(PodRecord)
    times = sorted((row.ended or 0) - (row.ready or 0) for row in pods if row.end == "Succeeded")
    return times, len(pods) - len(times)


@pytest.mark.slow
@pytest.mark.parametrize("mode", ["NonIndexed", "Indexed"])
def test_work_that_is_begun_again_is_as_long_as_it_was(tmp_path: Path, mode: str) -> None:
    """Long work is hit most often: with a new draw, to lose it would be a saving."""
    work = job("1")
    work["spec"].update(completions=6, parallelism=4, completionMode=mode)
    calm, _ = run_times(tmp_path, work)
    faults = [{"at": "1m", "nodeLost": {"names": ["node-1"]}}]
    times, lost = run_times(tmp_path, work, faults=faults)
    assert lost == 2
    assert times == pytest.approx(calm, abs=2)
    assert len({round(each) for each in calm}) == 6


def test_a_run_time_is_that_of_the_pod_however_many_containers_it_has(tmp_path: Path) -> None:
    work = job("1")
    work["spec"]["completions"] = 4
    alone, _ = run_times(tmp_path, work)
    work["spec"]["template"]["spec"]["containers"].append({"name": "second", "image": "job:1"})
    assert run_times(tmp_path, work)[0] == pytest.approx(alone, abs=2)


@pytest.mark.parametrize("initial", [0, 1])
def test_waiting_for_room_in_a_full_pool_is_no_back_off(tmp_path: Path, initial: int) -> None:
    """Two pods of a minute each, of which the only node holds one; a third never fits."""
    twice = job("3")
    twice["spec"].update(parallelism=2, completions=2)
    large = deployment(resources={"requests": {"cpu": "5"}})
    document = pooled(twice, large, engine="clusterAutoscaler", pool={"initial": initial, "max": 1}, duration="3m")
    waits = [pod.waiting for pod in play(tmp_path, document).rows(PodRecord)]
    assert sum(each.supply > 55 for each in waits) == 2
    assert all(each.backoff <= 11 for each in waits)


def test_a_pod_that_sits_out_its_back_off_beside_a_ready_node_is_told_so(tmp_path: Path) -> None:
    """Without any node an attempt is an error, after which nothing but the timer brings the pod back."""
    played = play(tmp_path, pooled(deployment(), settings={"batchIdleDuration": "5s"}, duration="1m"))
    (pod,), (machine,) = played.rows(PodRecord), played.rows(NodeRecord)
    assert pod.waiting.backoff > 1
    assert pod.waiting.supply == pytest.approx(machine.requested, abs=0.1)


def test_a_pod_that_is_taken_as_soon_as_there_is_room_has_not_backed_off(tmp_path: Path) -> None:
    """It fails once, and its only node is free some nine seconds later: less than the longest back-off."""
    twice = job("3")
    twice["spec"].update(parallelism=2, completions=2)
    document = scene(twice, cpu="4", duration="1m")
    target = {"kind": "Job", "namespace": "shop", "name": "job"}
    document["spec"]["workloads"]["tasks"] = [{"target": target, "runTime": {"median": "7s"}}]
    second = max(play(tmp_path, document).rows(PodRecord), key=lambda pod: pod.waiting.supply)
    assert 8 < second.waiting.supply < 10
    assert second.waiting.backoff == 0


def test_pods_that_are_woken_together_stand_in_line(tmp_path: Path) -> None:
    """Four wait a minute for the room of a Job, and an attempt takes two seconds: their back-off is long over."""
    document = scene(job("4"), deployment(replicas=4), cpu="4", controllers={"scheduler": {"attempt": "2s"}})
    pods = play(tmp_path, document).pods("Deployment shop/web")
    assert [pod.waiting.backoff for pod in pods] == [0] * 4
    woken = [(pod.scheduled or 0) - 2 * (turn + 1) for turn, pod in enumerate(pods)]
    assert woken == pytest.approx([woken[0]] * 4)
    # The first attempt of each ended 4, 6, 8 and 10 s after the start.
    assert [pod.waiting.supply for pod in pods] == pytest.approx([woken[0] - at for at in (4, 6, 8, 10)], abs=0.01)


@pytest.mark.parametrize(
    ("policy", "run", "expected"), [("Replace", "30s", (9, 0)), ("Replace", "90s", (0, 8)), ("Forbid", "1h", (0, 0))]
)
def test_runs_of_a_cron_job_count_by_what_became_of_them(
    tmp_path: Path, policy: str, run: str, expected: tuple[int, int]
) -> None:
    """One is due in each of the nine minutes after the first: completed, and replaced before that."""
    spec = {"schedule": "* * * * *", "concurrencyPolicy": policy, "jobTemplate": {"spec": job("1")["spec"]}}
    document = scene({**job("1"), "kind": "CronJob", "spec": spec}, duration="590s")
    target = {"kind": "CronJob", "namespace": "shop", "name": "job"}
    document["spec"]["workloads"]["tasks"] = [{"target": target, "runTime": {"median": run}}]
    counts = play(tmp_path, document).report.contention
    assert (counts.jobs_completed, counts.jobs_failed) == expected


def test_jobs_of_a_demand_are_served_and_do_not_swell_the_completed_ones(tmp_path: Path) -> None:
    jobs = {
        "namespace": "shop",
        "arrivals": "Even",
        "runTime": {"median": "5s"},
        "template": {"spec": job("1")["spec"]},
    }
    demand = {"name": "many", "series": {**steps(("0s", 1), ("190s", 0)), "per": "1m"}, "jobs": jobs}
    report = play(tmp_path, scene(job("1"), demand=[demand])).report
    assert (report.services[0].served, report.contention.jobs_completed) == pytest.approx((3, 1))


@pytest.mark.parametrize(("settle", "extra", "warnings"), [("2m", "200Mi", 1), ("2m", "156Mi", 0), ("0s", "200Mi", 0)])
def test_kills_that_settling_hides_are_a_warning(tmp_path: Path, settle: str, extra: str, warnings: int) -> None:
    """100Mi and what the start needs, under a limit of 256Mi."""
    demand = [visits(steps(("0s", 1)), memory="100Mi", startup={"memory": extra})]
    web = deployment(resources={"limits": {"memory": "256Mi"}})
    document = scene(web, demand=demand, settle=settle, duration="1m")
    document["spec"]["kubelet"]["startups"] = [{"target": {"namespace": "shop", "name": "web"}, "median": "30s"}]
    report = play(tmp_path, document).report
    assert sum("need 300Mi to start and have a limit of 256Mi" in each for each in report.warnings) == warnings
    assert len(report.warnings) == warnings
    assert bool(report.contention.oom_kills) == (settle == "0s")


@pytest.mark.parametrize(("name", "seconds"), [("Deployment shop/web", 1200), ("Job shop/work", 0), ("CronJob a/b", 0)])
def test_pods_of_jobs_that_keep_starting_are_not_unavailable(name: str, seconds: int) -> None:
    """Two of five are not ready for ten minutes."""
    tally = WorkloadTally(name, 600)
    tally.take([WorkloadSample(0, name, 5, 5, 0, 2, 3, 0, 0.0, 0.0, 0, 0, 0.0)])
    assert tally.report(600).unavailable_seconds == seconds


def test_settling_hides_the_kills_of_daemons_too(tmp_path: Path) -> None:
    target = {"kind": "DaemonSet", "namespace": "shop", "name": "agent"}
    demand = visits(steps(("0s", 1)), memory="100Mi", startup={"memory": "200Mi"}) | {"target": target}
    document = scene(daemon_set(resources={"limits": {"memory": "256Mi"}}), demand=[demand], settle="2m", duration="1m")
    document["spec"]["kubelet"]["startups"] = [{"target": target, "median": "30s"}]
    (warning,) = play(tmp_path, document).report.warnings
    assert "DaemonSet shop/agent: its pods need 300Mi to start" in warning
