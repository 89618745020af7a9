"""From a real store to a Simulation: one store holds several made-up clusters, each with its own label."""

import numpy as np
import pytest
import yaml

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.fitting import Settings, fit, write_directory
from stowplan_autoscaling.questions.runs.executors.cell import run_cell
from stowplan_autoscaling.questions.runs.measures.run_tables import read_rows
from stowplan_operator.sources.prometheus import Client, Credentials, PrometheusError, direct_endpoint, read_history
from support.prometheus import PROMETHEUS, VICTORIA, serving
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster, container, hpa

from .read_histories import HOUR, MI, history_of, values_of

QUOTED = 'a "quoted" \\ name'


def shop():
    """Everything that a history can tell."""
    cluster = RecordedCluster(HOUR, cluster="shop")
    cluster.node("node-0")
    cluster.series("node_total_hourly_cost", 0.25, node="node-0", instance_type="size-8")
    lives = [Life(), Life(), *(Life(deleted=at) for at in (610, 1210, 1810, 2410))]
    containers = [container("proxy", "100m"), container(readinessProbe={"tcpSocket": {"port": 80}, "periodSeconds": 2})]
    cluster.workload(
        "web",
        [life._replace(ready=life.created + 30) for life in lives],
        lambda at: 2 - at / 2400,
        idle=0.05,
        memory=lambda at: np.where(at > 1800, 400 * MI, 200 * MI),
        containers=containers,
        shares={"app": 0.75, "proxy": 0.25},
    )
    cluster.add(hpa("web"))
    cluster.workload("db", [Life()] * 2, 0.4, kind="StatefulSet")
    cluster.workload("agent", [Life()], 0.1, kind="DaemonSet")
    job = {"template": {"spec": {"restartPolicy": "Never", "containers": [container("work")]}}}
    spec = {"schedule": "5/20 * * * *", "jobTemplate": {"spec": job}}
    meta = {"name": "report", "namespace": NAMESPACE}
    status = {"lastScheduleTime": "2026-01-05T08:45:00Z"}
    cluster.add({"apiVersion": "batch/v1", "kind": "CronJob", "metadata": meta, "spec": spec, "status": status})
    for at in (300, 1500, 2700):
        cluster.job(f"report-{at}", at, 240, cron_job="report")
    for number, at in enumerate((100, 110, 2000, 3100)):
        cluster.job(f"import-x{number}k7q", at, 120)
    return cluster


def troubled():
    """One workload for each doubt."""
    cluster = RecordedCluster(HOUR, cluster=QUOTED)
    cluster.node("node-0")
    for name in ("twice", "throttled", "resized", "restarted", "holes"):
        before = len(cluster.lines)
        cluster.workload(name, [Life()], 0.2)
        at = next(at for at in range(before, len(cluster.lines)) if cluster.lines[at].startswith("container_cpu"))
        pod = {"namespace": NAMESPACE, "pod": f"{name}-abc-0", "container": "app"}
        if name == "twice":
            cluster.lines.append(cluster.lines[at].replace("{", '{job="other",'))
        elif name == "throttled":
            cluster.series("container_cpu_cfs_periods_total", lambda at: 10 * at + 9000, **pod)
            cluster.series("container_cpu_cfs_throttled_periods_total", lambda at: 5 * at + 9000, **pod)
        elif name == "resized":
            request = lambda at: np.where(at > 1800, 0.5, 1)  # noqa: E731
            cluster.series("kube_pod_container_resource_requests", request, resource="cpu", **pod)
        elif name == "restarted":
            del cluster.lines[at]
            cluster.series("container_cpu_usage_seconds_total", lambda at: 0.2 * ((at + 300) % 2000), **pod)
        else:
            kept = cluster.lines[at].splitlines(keepends=True)
            cluster.lines[at] = "".join(kept[:40] + kept[70:])
    limited = {**container(), "resources": {"limits": {"cpu": "200m"}}}
    cluster.workload("capped", [Life()], 0.2, containers=[limited])
    cluster.workload("negative", [Life()], 0.2, memory=-1)
    cluster.workload("by-hand", [Life(), Life(1000, 1010)], 0.2)
    cluster.workload("deleted", [Life(deleted=2000)], 0.5)
    cluster.objects = [each for each in cluster.objects if "deleted" not in each["metadata"]["name"]]
    return cluster


def bare():
    """cAdvisor without kube-state-metrics."""
    cluster = RecordedCluster(HOUR, cluster="bare")
    cluster.workload("web", [Life()], 0.2)
    cluster.lines = [line for line in cluster.lines if not line.startswith("kube_")]
    return cluster


CLUSTERS = {"shop": shop(), QUOTED: troubled(), "bare": bare()}


@pytest.fixture(scope="module", params=[PROMETHEUS, VICTORIA])
def url(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("store")
    (folder / "history.om").write_text("".join(line for each in CLUSTERS.values() for line in each.lines) + "# EOF\n")
    with serving(folder / "history.om", folder, request.param) as found:
        yield found


def fitted(url, cluster, **window):
    files = fit(CLUSTERS[cluster].objects, history_of(url, cluster, **window), None, Settings())
    return yaml.safe_load(files["simulation.yaml"])["spec"], files


@pytest.fixture(scope="module")
def shop_fit(url):
    return fitted(url, "shop")


def test_load_is_separated_from_idle_cpu_and_divided_among_containers(shop_fit):
    spec, files = shop_fit
    web = next(each for each in spec["demand"] if each["name"] == "shop.web")
    usage, load = web["usage"], values_of(web["series"], files)
    assert float(usage["idleCPU"]) == pytest.approx(0.05, rel=0.25)
    assert [load[300], load[3000]] == pytest.approx([1.875, 0.75], rel=0.04)
    assert (usage["container"], usage["sidecars"][0]["name"]) == ("app", "proxy")
    assert float(usage["sidecars"][0]["share"]) == pytest.approx(0.25, abs=0.002)
    memory = values_of(usage["memorySeries"], files)
    assert memory[3000] - memory[300] == pytest.approx(150 * MI, rel=0.01)


def test_a_daemon_set_keeps_its_use_per_pod(shop_fit):
    agent = next(each for each in shop_fit[0]["demand"] if each["name"] == "shop.agent")
    assert float(agent["usage"]["idleCPU"]) == pytest.approx(0.1, rel=0.01)
    assert agent["series"] == {"constant": {"value": "0"}}


def test_start_up_times_and_prices_come_from_the_history(shop_fit):
    spec, files = shop_fit
    # 10 s for pods without a probe, of which the sandbox takes 1.25 s; 30 s for web, whose probe is 1 s late.
    assert spec["kubelet"]["containerStart"] == "8.75s"
    assert [(each["target"]["name"], each["median"]) for each in spec["kubelet"]["startups"]] == [("web", "19s")]
    assert files[spec["prices"]["file"]].decode().splitlines()[1:] == ["size-8,,on-demand,0.25"]
    assert files["data/recorded.csv"].decode().splitlines()[:2] == [
        "seconds,nodes,cost,Deployment shop/web,StatefulSet shop/db",
        "0,1,0.25,6,2",
    ]


@pytest.mark.slow
def test_the_run_starts_with_the_first_replicas_and_replays_the_jobs(shop_fit, tmp_path):
    loaded = load_simulation(write_directory(str(tmp_path), shop_fit[1]))
    assert loaded.warnings == ()
    run = str(tmp_path / "run")
    assert run_cell(loaded, run).state == "complete"
    rows = read_rows(run, "series/workloads.csv", "workload", "replicas", "ready")
    assert next(row[1:] for row in rows if row[0] == "Deployment shop/web") == ("6", "6")
    pods = read_rows(run, "pods.csv", "workload", "created", "ended")
    jobs = sorted((float(created), float(ended) - float(created)) for name, created, ended in pods if "Job" in name)
    assert [each[0] for each in jobs] == pytest.approx([100, 110, 300, 1500, 2000, 2700, 3100], abs=30)
    assert [each[1] for each in jobs] == pytest.approx([120, 120, 240, 240, 120, 240, 120], abs=3)


def test_each_doubt_about_the_history_names_its_workload(url):
    spec, _ = fitted(url, QUOTED)
    expected = [
        "negative values of memory",
        "pods of Deployment shop/throttled, Deployment shop/capped were throttled",
        "Edited were Deployment shop/resized",
        "counters of Deployment shop/restarted were reset",
        "usage of Deployment shop/holes has gaps",
        "is replayed for Deployment shop/by-hand",
        "scraped by more than one job",
        "not replayed: Deployment shop/deleted",
    ]
    warnings = spec["recording"]["warnings"]
    assert [text for text in expected if not any(text in each for each in warnings)] == []
    assert len(warnings) == len(expected)
    twice = next(each for each in spec["demand"] if each["name"] == "shop.twice")
    assert twice["series"] == {"constant": {"value": "0.2"}}


def test_a_window_longer_than_the_data_is_cut(url):
    spec, _ = fitted(url, "shop", start=START - 5 * HOUR)
    assert spec["duration"].startswith("1h")
    assert any("there is data only from 2026-01-05T07:5" in each for each in spec["recording"]["warnings"])


@pytest.mark.parametrize(
    ("cluster", "end", "said"),
    [
        ("", START + HOUR, "holds several clusters .* --cluster-label"),
        ('no"}', START + HOUR, "no container_cpu_usage_seconds_total .* --cluster-label"),
        ("shop", START - 9 * HOUR, "no container_cpu_usage_seconds_total .* check --end"),
    ],
)
def test_a_store_without_this_cluster_says_what_is_missing(url, cluster, end, said):
    with pytest.raises(PrometheusError, match=said):
        history_of(url, cluster, end - HOUR, end)


def test_cadvisor_alone_gives_a_history_with_a_warning(url):
    assert "kube_pod_owner is missing" in history_of(url, "bare", START, START + HOUR).warnings[0]


def test_the_history_of_another_cluster_is_refused(url):
    with pytest.raises(InputError, match="same cluster"):
        fit(CLUSTERS[QUOTED].objects, history_of(url, "shop"), None, Settings())


def test_the_number_of_queries_is_bounded(url):
    counts = []
    for cluster in ("shop", QUOTED):
        with Client(direct_endpoint(url, Credentials())) as client:
            read_history(client, START, START + HOUR, {"cluster": cluster})
        counts.append(client.queries)
    assert max(counts) < 90
