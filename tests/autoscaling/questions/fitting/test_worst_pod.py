"""Limits are judged on the worst pod, and memory may follow the load."""

import numpy as np
import pytest

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.fitting.usage.incidents import incidents
from stowplan_autoscaling.questions.fitting.usage.memory import dependence
from stowplan_autoscaling.questions.runs.measures.run_tables import read_rows
from support.recorded_cluster import hpa

from .usage_runs import MI, run, simulation


@pytest.mark.parametrize(("limit", "lost"), [("400m", 0.1), ("500m", 0.0)])
def test_the_busiest_pod_is_throttled_where_the_mean_is_not(tmp_path, limit, lost):
    """With three shares of six it wants 500m, and the mean pod 250m."""
    _, summary = run(tmp_path, {"worstPod": {"cpuSkew": 3}}, {"cpu": limit})
    (service,) = summary.services
    assert service.failed / service.offered == pytest.approx(lost, abs=0.006)
    assert summary.workloads[0].throttled_core_seconds == pytest.approx(360 * lost, abs=2)


def test_a_peak_above_the_limit_is_one_kill_and_restarts_no_pod(tmp_path):
    """The start-up CPU of a restart would move the HPA, by a rate of kills that is only assumed."""
    points = [{"at": at, "value": size} for at, size in (("0s", "150Mi"), ("2m", "301Mi"), ("4m", "150Mi"))]
    worst = {"name": "app", "peakMemory": "301Mi", "memorySeries": {"steps": {"points": points}}}
    folder, summary = run(tmp_path, {"memory": "100Mi", "worstPod": {"containers": [worst]}}, {"memory": "300Mi"})
    assert summary.workloads[0].oom_kills == 1
    assert set(read_rows(folder, "pods.csv", "restarts")) == {("0",)}


@pytest.mark.parametrize(("limit", "kills"), [("64Mi", 0), ("63Mi", 1)])
def test_a_sidecar_is_judged_on_its_own_peak(tmp_path, limit, kills):
    usage = {"memory": "100Mi", "sidecars": [{"name": "proxy", "memory": "20Mi"}]}
    usage["worstPod"] = {"containers": [{"name": "proxy", "peakMemory": "64Mi"}]}
    assert run(tmp_path, usage, proxy={"memory": limit})[1].workloads[0].oom_kills == kills


def test_the_kill_of_a_sidecar_names_it_with_what_it_needed(tmp_path):
    usage = {"memory": "100Mi", "sidecars": [{"name": "proxy", "memory": "20Mi"}]}
    usage["worstPod"] = {"containers": [{"name": "proxy", "peakMemory": "64Mi"}]}
    killed = run(tmp_path, usage, proxy={"memory": "48Mi"})[1].finding_details[0]
    assert "the container proxy needed 64Mi of memory, against a limit of 48Mi" in killed.message


@pytest.mark.parametrize(("replicas", "kills"), [(4, 1), (10, 0)])
def test_more_replicas_bring_the_hot_pod_below_its_memory_limit(tmp_path, replicas, kills):
    """The mean pod stays below the limit from the first instant."""
    worst = {"cpuSkew": 3, "containers": [{"name": "app", "peakMemory": "100Mi"}]}
    usage = {"memory": "100Mi", "memoryPerCore": "400Mi", "worstPod": worst}
    folder, summary = run(tmp_path, usage, {"memory": "250Mi"}, replicas=replicas)
    assert summary.workloads[0].oom_kills == kills
    *_, (memory,) = read_rows(folder, "series/workloads.csv", "memory_used")
    assert int(memory) == (100 * replicas + 400) * MI


def test_load_that_throttling_lost_is_not_blamed_on_an_oom_kill(tmp_path):
    worst = {"cpuSkew": 3, "containers": [{"name": "app", "peakMemory": "301Mi"}]}
    _, summary = run(tmp_path, {"worstPod": worst}, {"cpu": "400m", "memory": "300Mi"})
    assert [(each.code, each.cause) for each in summary.finding_details[:2]] == [
        ("requests-failed", "throttled"),
        ("oom-killed", ""),
    ]


def test_a_container_named_twice_is_refused(tmp_path):
    with pytest.raises(InputError, match=r"worstPod.containers\[1\].name.*twice"):
        simulation(tmp_path, usage={"worstPod": {"containers": [{"name": "app", "peakMemory": 1}] * 2}})


@pytest.mark.parametrize(("per_core", "causes"), [(0, ["modelled-flat"]), ("100Mi", [])])
def test_flat_memory_is_called_an_assumption(tmp_path, per_core, causes):
    target = {"type": "AverageValue", "averageValue": "70Mi"}
    scaler = hpa("web", metrics=[{"type": "Resource", "resource": {"name": "memory", "target": target}}], maxReplicas=6)
    scaler["metadata"]["namespace"] = "default"
    usage = {"memory": "50Mi" if per_core else "100Mi", "memoryPerCore": per_core}
    _, summary = run(tmp_path, usage, objects=[scaler], duration="8m")
    assert [each.cause for each in summary.finding_details if each.code == "hpa-at-max"] == causes


def test_container_statuses_become_the_first_finding_without_any_history(tmp_path):
    status = {"name": "app", "lastState": {"terminated": {"reason": "OOMKilled"}}}
    owner = {"kind": "StatefulSet", "name": "db", "controller": True}
    pods = [
        {"kind": "Pod", "metadata": {"name": name, "ownerReferences": [owner]}, "status": {"containerStatuses": [each]}}
        for name, each in (("db-0", status), ("db-1", status), ("db-2", {"name": "app"}))
    ]
    slowed = {"workload": "Deployment default/web", "container": "app", "throttled": "0.4"}
    _, summary = run(tmp_path, {"memory": 1}, recording={"incidents": [slowed, *incidents(pods, None)]})
    first, second = summary.finding_details[:2]
    assert first.message == "the real cluster had 2 OOM kills: StatefulSet default/db (app: 2)"
    assert second.message.endswith("Deployment default/web (app: 40% of the time)")


@pytest.mark.parametrize("seed", range(10))
def test_memory_follows_the_load_only_where_the_data_shows_it(seed):
    rng = np.random.default_rng(seed)
    load, noise = np.linspace(0.2, 0.6, 72) + rng.normal(0, 0.04, 72), rng.normal(0, 2, 72)
    assert dependence(load, 100 + 500 * load + noise) == (pytest.approx(500, rel=0.03), True)
    assert dependence(load, 300 + noise) == (0, True)
    # A leak during a morning's rise, and a load that never changed, prove nothing.
    assert dependence(load, np.linspace(200, 400, 72) + noise) == (0, False)
    assert dependence(np.full(72, 0.3), 300 + noise) == (0, False)
