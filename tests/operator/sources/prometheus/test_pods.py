"""From a real store to what single pods use: start-up CPU, skew, memory that follows the load, and OOM kills."""

import numpy as np
import pytest
import yaml

from stowplan_autoscaling.questions.fitting import Settings, fit
from support.prometheus import PROMETHEUS, VICTORIA, serving
from support.recorded_cluster import NAMESPACE, Life, RecordedCluster, container, hpa

from .read_histories import HOUR, MI, SECONDS, history_of, values_of, workload

PROBED = container(readinessProbe={"tcpSocket": {"port": 80}})
LIMITED = {**container(), "resources": {"limits": {"cpu": "1", "memory": "500M"}}}
ON_MEMORY = [
    {"type": "Resource", "resource": {"name": "memory", "target": {"type": "Utilization", "averageUtilization": 70}}}
]


def uneven():
    cluster, wave = RecordedCluster(HOUR), 2 + np.sin(SECONDS / 400)
    cluster.node("node-0")
    lives = [Life(), Life(), *[Life(1007, 1087)] * 3, Life(2011, 2091)]
    workload(cluster, "jvm", lives, lambda _, is_ready, pods: (np.where(is_ready, 1 / pods, 1.5), MI), [PROBED])

    def hot(number, *_):
        cores = wave * (1 if number else 4) / 8
        return cores, (200 + 300 * cores) * MI

    workload(cluster, "hot", [Life()] * 5, hot)
    workload(cluster, "even", [Life()] * 3, lambda *_: (wave / 3, 100 * MI))
    workload(
        cluster, "bursts", [Life()] * 4, lambda number, *_: (0.3, np.where(30 * number == SECONDS % 300, 2e8, 1e8))
    )
    workload(cluster, "unknown", [Life()] * 2, lambda *_: (0.3, 100 * MI))
    workload(cluster, "leak", [Life()] * 2, lambda number, *_: (0.3, 1e8 + 2e5 * (SECONDS % 1500) * number), [LIMITED])
    pod = {"namespace": NAMESPACE, "pod": "leak-abc-1", "container": "app"}
    cluster.series("kube_pod_container_status_restarts_total", lambda at: 7 + np.maximum(at, 0) // 1500, **pod)
    cluster.series("kube_pod_container_status_last_terminated_reason", 1, reason="OOMKilled", **pod)
    for name, share in (("leak-abc-0", 0), ("leak-abc-1", 4)):
        cluster.series("container_cpu_cfs_periods_total", lambda at: 10 * (at + 300), **pod | {"pod": name})
        cluster.series(
            "container_cpu_cfs_throttled_periods_total", share * (cluster.times + 300), **pod | {"pod": name}
        )
    for name in ("hot", "even", "unknown"):
        cluster.add(hpa(name, metrics=ON_MEMORY))
    return cluster


@pytest.fixture(scope="module", params=[PROMETHEUS, VICTORIA])
def fitted(request, tmp_path_factory):
    cluster, folder = uneven(), tmp_path_factory.mktemp("store")
    with serving(cluster.write(folder)[1], folder, request.param) as url:
        files = fit(cluster.objects, history_of(url, ""), None, Settings())
    spec = yaml.safe_load(files["simulation.yaml"])["spec"]
    return {each["target"]["name"]: each for each in spec["demand"]}, spec["recording"], files


def test_start_up_cpu_is_taken_out_of_the_load(fitted):
    """Three starts at once use four times the load."""
    demand, _, files = fitted
    assert float(demand["jvm"]["usage"]["startup"]["cpu"]) == pytest.approx(1.5, rel=0.03)
    load = np.array(list(values_of(demand["jvm"]["series"], files).values()))
    assert (load.mean(), load.max()) == (pytest.approx(1, rel=0.03), pytest.approx(1, abs=0.35))
    assert "cpuSkew" not in demand["jvm"]["usage"]["worstPod"]


def test_a_hot_pod_gives_the_skew_and_the_memory_per_core(fitted):
    usage, files = fitted[0]["hot"]["usage"], fitted[2]
    assert float(usage["worstPod"]["cpuSkew"]) == pytest.approx(4, rel=0.01)
    assert int(usage["memoryPerCore"].removesuffix("Ki")) == pytest.approx(300 * 1024, rel=0.03)
    assert int(usage["memory"].removesuffix("Ki")) == pytest.approx(200 * 1024, rel=0.03)
    (worst,) = usage["worstPod"]["containers"]
    assert int(worst["peakMemory"]) == pytest.approx(650 * MI, rel=0.01)
    assert np.median(list(values_of(worst["memorySeries"], files).values())) == pytest.approx(200 * MI, rel=0.05)


def test_even_pods_get_no_skew_and_flat_memory_is_a_gap_only_where_it_is_assumed(fitted):
    demand, recording, _ = fitted
    assert demand["even"]["usage"]["worstPod"] == {"containers": [{"name": "app", "peakMemory": str(100 * MI)}]}
    assert not {"startup", "memoryPerCore"} & demand["even"]["usage"].keys()
    gaps = [each["workloads"] for each in recording["gaps"] if each["code"] == "memory-assumed-flat"]
    assert gaps == [["Deployment shop/unknown"]]


def test_pods_do_not_peak_together(fitted):
    """Each of four doubles for one sample in ten."""
    usage = fitted[0]["bursts"]["usage"]
    assert 1.3e8 < int(usage["memory"].removesuffix("Ki")) * 1024 < 1.4e8
    assert usage["worstPod"]["containers"] == [{"name": "app", "peakMemory": "200000000"}]


def test_kills_of_the_window_and_the_worst_pod_s_throttling_are_incidents(fitted):
    """The samples never show more than 400M, and the pods together are throttled in only 20% of their periods."""
    demand, recording, _ = fitted
    (incident,) = recording["incidents"]
    assert float(incident.pop("throttled")) > 0.9
    assert (incident.pop("cpuLimit"), incident.pop("memoryLimit")) == ("1", "500000000")
    assert incident == {"workload": "Deployment shop/leak", "container": "app", "oomKills": 2, "leaks": True}
    assert demand["leak"]["usage"]["worstPod"]["containers"][0]["peakMemory"] == "500000000"
