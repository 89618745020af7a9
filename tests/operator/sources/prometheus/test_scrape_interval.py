"""The step of a history follows the scrape interval, however briefly most pods live."""

import pytest

from stowplan_autoscaling.questions.fitting import Signal
from stowplan_operator.sources.prometheus import Client, Credentials, direct_endpoint, read_history
from stowplan_operator.sources.prometheus.levels import read_weeks
from support.prometheus import PROMETHEUS, VICTORIA, serving
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster

pytestmark = pytest.mark.slow


@pytest.mark.parametrize("store", [PROMETHEUS, VICTORIA])
@pytest.mark.parametrize(("interval", "jobs"), [(30, 40), (300, 0)])
def test_short_jobs_do_not_look_like_rare_scrapes(tmp_path, store, interval, jobs):
    cluster = RecordedCluster(1200, interval)
    cluster.node("node-0")
    cluster.workload("web", [Life()], 0.1)
    for number in range(jobs):
        cluster.job(f"build-{number}", 25 * number, 100)
    with (
        serving(cluster.write(tmp_path)[1], tmp_path / "store", store) as url,
        Client(direct_endpoint(url, Credentials())) as client,
    ):
        assert read_history(client, START + 7, START + 1187).step == interval


@pytest.mark.parametrize(("store", "interval"), [(PROMETHEUS, 120), (PROMETHEUS, 60), (VICTORIA, 120)])
def test_a_slower_scrape_of_kube_state_metrics_leaves_no_holes(tmp_path, store, interval):
    cluster = RecordedCluster(3600, 15)
    cluster.node("node-0")
    cluster.workload("web", [Life()], 0.1)
    pod = {"namespace": NAMESPACE, "pod": "web-abc-0"}
    cluster.series("kube_pod_container_resource_requests", 0.5, container="app", resource="cpu", **pod)
    cluster.series("kube_pod_status_ready", 1, condition="true", **pod)
    cluster.lines = [
        sample
        for sample in "".join(cluster.lines).splitlines(keepends=True)
        if not sample.startswith("kube_") or int(sample.split()[-1]) % interval == 15
    ]
    with (
        serving(cluster.write(tmp_path)[1], tmp_path / "store", store) as url,
        Client(direct_endpoint(url, Credentials())) as client,
    ):
        history = read_history(client, START, START + 3600)
        weeks = read_weeks(client, history, {}, lambda *_: None)
    assert history.step == 15
    for signal in (Signal.NODES, Signal.DEPLOYMENT_REPLICAS):
        assert [len(each.times) for each in history.of(signal)] == [len(history.times)]
    for signal in (Signal.REQUESTS, Signal.READY_PODS):
        assert [len(each.times) for each in history.of(signal)] == [len(history.coarse_times)]
    assert [len(each.times) for each in weeks.of(Signal.NODES)] == [5]


@pytest.mark.parametrize("store", [PROMETHEUS, VICTORIA])
def test_the_kubelet_s_resource_endpoint_does_not_double_a_container_s_cpu(tmp_path, store):
    cluster = RecordedCluster(1200)
    cluster.node("node-0")
    cluster.workload("web", [Life()], 0.5)
    (counter,) = (line for line in cluster.lines if line.startswith("container_cpu"))
    cluster.lines.append(counter.replace("{", '{id="/kubepods/web",'))
    with (
        serving(cluster.write(tmp_path)[1], tmp_path / "store", store) as url,
        Client(direct_endpoint(url, Credentials())) as client,
    ):
        bursts = read_history(client, START, START + 1200).of(Signal.CPU_BURSTS)
    assert [each.values.sum() for each in bursts if each.label("fact") == "used"] == [pytest.approx(600, rel=0.03)]
