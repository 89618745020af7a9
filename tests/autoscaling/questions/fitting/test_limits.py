"""Limits are judged on bursts and peaks, and an average clears none."""

from dataclasses import replace

import pytest

from stowplan_autoscaling.cosim.loading.owners import changed
from stowplan_autoscaling.cosim.loading.queries.limits import limit_gaps, why_not_cleared
from stowplan_autoscaling.questions.runs.measures.run_tables import read_rows

from .usage_runs import MI, WEB, run, simulation

NAME = "Deployment default/web"


def memory(**fields):
    return {"memory": "200Mi", "worstPod": {"containers": [{"name": "app", "peakMemory": "200Mi", **fields}]}}


def bursts(**fields):
    return {"bursts": [{"container": "app", **fields}]}


def with_limits(loaded, limits, name="app", part="containers", kind="Deployment"):
    containers = [{"name": name, "resources": {"limits": limits}}]
    path = ("spec", "template", "spec", part)
    (web,) = (replace(changed(each, path, containers), dumped=True) for each in loaded.of(kind))
    return replace(loaded, objects=(web, *loaded.of("Node")))


def twenty_pods(tmp_path, usage, **recording):
    """Each uses 100m."""
    web = {**WEB, "spec": {**WEB["spec"], "replicas": 20}}
    return with_limits(simulation(tmp_path, usage=usage, workloads={"objects": [web]}, recording=recording), {})


SPIKE = memory(highWaterMark="900Mi", spikes=[{"at": "1m", "memory": "900Mi"}])


@pytest.mark.parametrize(
    ("usage", "resource", "limit", "gaps", "is_advised"),
    [
        ({}, "cpu", 0.2, ["cpu-bursts-unknown"], False),
        ({}, "cpu", 1.2, [], False),
        (bursts(size="1m"), "cpu", 0.2, [], True),
        (bursts(size="1m", largest="80m"), "cpu", 0.2, ["cpu-bursts-unknown"], False),
        (bursts(size="80m"), "cpu", 0.2, [], False),
        (bursts(size="80m", smallest="1m"), "cpu", 0.2, ["cpu-bursts-unknown"], False),
        (bursts(size="600m"), "cpu", 2, ["cpu-bursts-unknown"], False),
        (bursts(size="20m"), "cpu", 2, [], True),
        (memory(peakMemory="4Mi"), "memory", 64 * MI, ["memory-peak-unknown"], False),
        (bursts(largest=100), "cpu", 64, [], True),
        (memory(), "memory", 300 * MI, ["memory-peak-unknown"], False),
        (memory(), "memory", 800 * MI, [], True),
        (memory(highWaterMark="210Mi"), "memory", 210 * MI, [], True),
        (memory(highWaterMark="210Mi", stillGrows=True), "memory", 900 * MI, ["memory-peak-unknown"], False),
        (memory(highWaterMark="500Mi"), "memory", 300 * MI, ["memory-peak-unknown"], False),
        (memory(pageCache="150Mi"), "memory", 100 * MI, ["page-cache-reclaimed"], False),
        (SPIKE, "memory", 850 * MI, [], False),
    ],
)
def test_a_tighter_limit_needs_evidence(tmp_path, usage, resource, limit, gaps, is_advised):
    today = twenty_pods(tmp_path, usage)
    tighter = with_limits(today, {resource: str(limit)})
    assert [each.code for each in limit_gaps(today, tighter)] == gaps
    assert not list(limit_gaps(tighter, today))
    assert (why_not_cleared(today, NAME, "app", resource, limit) is None) == is_advised


def test_lowering_a_limit_that_already_kills_is_not_cleared(tmp_path):
    today = twenty_pods(tmp_path, SPIKE)
    (gap,) = limit_gaps(*(with_limits(today, {"memory": each}) for each in ("890Mi", "850Mi")))
    assert "already passes its memory limit" in gap.reason


@pytest.mark.parametrize(
    ("limit", "leaks", "gaps"),
    [("901Mi", False, ["memory-need-unknown"]), ("1350Mi", False, []), ("4Gi", True, ["memory-need-unknown"])],
)
def test_a_slight_raise_or_one_for_a_leak_is_no_repair(tmp_path, limit, leaks, gaps):
    incident = {"workload": NAME, "container": "app", "oomKills": 3, "memoryLimit": "899Mi", "leaks": leaks}
    loaded = twenty_pods(tmp_path, SPIKE, incidents=[incident])
    today, raised = (with_limits(loaded, {"memory": each}) for each in ("899Mi", limit))
    assert [each.code for each in limit_gaps(today, raised)] == gaps


def test_a_renamed_container_needs_evidence_only_for_a_tighter_limit(tmp_path):
    today = with_limits(twenty_pods(tmp_path, SPIKE), {"memory": "1Gi"})
    assert not list(limit_gaps(today, with_limits(today, {"memory": "1Gi"}, "server")))
    (gap,) = limit_gaps(today, with_limits(today, {"memory": "500Mi"}, "server"))
    assert "recorded for app, not for server" in gap.reason


@pytest.mark.parametrize("limits", [{"cpu": "200m"}, {"memory": "850Mi"}])
def test_a_harmful_limit_that_does_not_roll_out_is_not_cleared(tmp_path, limits):
    today = twenty_pods(tmp_path, SPIKE | bursts(size="80m"))
    web, *nodes = with_limits(today, limits).objects
    (gap,) = limit_gaps(today, replace(today, objects=(changed(web, ("spec", "paused"), True), *nodes)))
    assert gap.bears_on == "Always"


def test_nothing_clears_less_memory_for_an_init_container(tmp_path):
    loaded = twenty_pods(tmp_path, {})
    more, less = (with_limits(loaded, {"memory": each}, "migrate", "initContainers") for each in ("2Gi", "1Gi"))
    assert [each.code for each in limit_gaps(more, less)] == ["memory-peak-unknown"]
    assert not list(limit_gaps(less, more))


def test_the_default_of_a_limit_range_is_a_limit(tmp_path):
    spec = {"limits": [{"type": "Container", "default": {"cpu": "3"}}]}
    limit_range = {"apiVersion": "v1", "kind": "LimitRange", "metadata": {"name": "usual"}, "spec": spec}
    loaded = simulation(tmp_path, usage=bursts(largest=1), workloads={"objects": [WEB, limit_range]}, recording={})
    free, stated = with_limits(loaded, {}), with_limits(loaded, {"cpu": "3"})
    defaulted = replace(free, objects=(*free.objects, *loaded.of("LimitRange")))
    assert [each.code for each in limit_gaps(free, defaulted)] == ["cpu-bursts-unknown"]
    assert not list(limit_gaps(defaulted, stated))


@pytest.mark.parametrize(("limit", "gaps"), [("1Gi", ["memory-peak-unknown"]), ("4Gi", [])])
def test_the_limit_of_a_job_must_clear_its_largest_run(tmp_path, limit, gaps):
    pod = {"restartPolicy": "Never", "containers": [{"name": "app", "image": "app"}]}
    job = {"apiVersion": "batch/v1", "kind": "Job", "metadata": {"name": "sum"}, "spec": {"template": {"spec": pod}}}
    task = {"target": {"kind": "Job", "name": "sum"}, "runTime": {"median": "1m"}}
    task |= {"memory": "100Mi", "peakMemory": "900Mi"}
    loaded = simulation(tmp_path, usage={}, workloads={"objects": [WEB, job], "tasks": [task]}, recording={})
    today, tighter = (with_limits(loaded, each, kind="Job") for each in ({}, {"memory": limit}))
    assert [each.code for each in limit_gaps(today, tighter)] == gaps


@pytest.mark.parametrize(("cache", "is_killed"), [("100Mi", False), ("99Mi", True)])
def test_page_cache_is_reclaimed_before_a_kill(tmp_path, cache, is_killed):
    usage = memory(pageCache=cache)
    assert bool(run(tmp_path, usage, {"memory": "100Mi"})[1].workloads[0].oom_kills) == is_killed


def test_a_restart_frees_the_memory(tmp_path):
    points = [{"at": at, "value": size} for at, size in (("0s", "100Mi"), ("1m", "310Mi"), ("3m", "350Mi"))]
    folder, summary = run(tmp_path, {"memorySeries": {"steps": {"points": points}}}, {"memory": "300Mi"}, replicas=1)
    assert summary.workloads[0].oom_kills == 1
    assert list(read_rows(folder, "series/workloads.csv", "memory_used"))[-1] == (str(140 * MI),)


@pytest.mark.parametrize(
    ("limits", "kills", "findings"),
    [
        ({"cpu": "400m", "memory": "300Mi"}, 1, {"recorded-oom-kills", "recorded-throttling"}),
        ({"cpu": "450m", "memory": "1Gi"}, 0, {"recorded-throttling"}),
        ({}, 0, set()),
    ],
)
def test_recorded_harm_lasts_until_it_is_repaired(tmp_path, limits, kills, findings):
    incident = {"workload": NAME, "container": "app", "oomKills": 1, "throttled": 1}
    incident |= {"cpuLimit": "400m", "memoryLimit": "300Mi"}
    _, summary = run(tmp_path, SPIKE | bursts(size="80m"), limits, recording={"incidents": [incident]})
    assert summary.workloads[0].oom_kills == kills
    assert {each.code for each in summary.finding_details if each.code.startswith("recorded")} == findings


def web_run(tmp_path, rate, cost, limit):
    entry = {"name": "web", "target": {"kind": "Deployment", "name": "web"}, "series": {"constant": {"value": rate}}}
    return run(tmp_path, {}, {"cpu": limit}, replicas=1, demand=[entry | {"web": {"cpuPerRequest": cost}}])[1]


def test_a_limit_delays_large_requests_and_not_small_ones(tmp_path_factory):
    """Both use 35m of 100m. On a real kernel the large ones took 447 ms."""
    large = web_run(tmp_path_factory.mktemp("large"), 1, "35m", "100m")
    small = web_run(tmp_path_factory.mktemp("small"), 35, "1m", "100m")
    assert large.services[0].latency == pytest.approx(0.447, rel=0.2)
    assert large.workloads[0].throttling[0].share == pytest.approx(0.66, abs=0.08)
    assert small.services[0].latency < 0.002


def test_work_above_a_limit_counts_once_however_long_it_waits(tmp_path):
    summary = web_run(tmp_path, 150, "10m", "1")
    assert summary.contention.throttled_core_seconds == pytest.approx(0.5 * 360, rel=0.02)
