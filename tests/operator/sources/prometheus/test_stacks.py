"""One cluster as several monitoring stacks would store it. Each gives the clean answer, or says what is wrong."""

import re
from pathlib import Path
from types import SimpleNamespace

import pytest
import yaml

from stowplan_autoscaling.inputs.errors import InputError
from stowplan_autoscaling.questions.fitting import History, Series, Settings, Signal, fit
from stowplan_autoscaling.questions.fitting.lookback.reducing import lookback_of
from stowplan_autoscaling.questions.fitting.output import Output
from stowplan_autoscaling.questions.fitting.quality.missing_series import NEEDS
from stowplan_autoscaling.questions.fitting.quality.other_clusters import check_one_cluster
from stowplan_operator.sources.prometheus import (
    Client,
    Credentials,
    PrometheusError,
    direct_endpoint,
    discovery,
    read_history,
)
from stowplan_operator.sources.prometheus.client import POINTS_PER_QUERY
from stowplan_operator.sources.prometheus.dialects import with_exported_labels
from stowplan_operator.sources.prometheus.lookback import _LookbackQueries, read_long_history
from stowplan_operator.sources.prometheus.queries import Queries
from support.prometheus import PROMETHEUS, VICTORIA, serving
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster, container, hpa

pytestmark = pytest.mark.slow

LENGTH = 900
HPA = "kube_horizontalpodautoscaler"


def shop(pods=2):
    cluster = RecordedCluster(LENGTH)
    cluster.node("node-0")
    lives = [*[Life()] * pods, Life(300, 380)]
    cluster.workload("web", lives, 1, idle=0.1, containers=[container(readinessProbe={"tcpSocket": {"port": 80}})])
    cluster.workload("ksm", [Life()], 0.1, kind="StatefulSet")
    cluster.job("import-x7k2q", 100, 300)
    metric = {"metric": {"name": "rps"}, "target": {"type": "AverageValue", "averageValue": "10"}}
    cluster.add(hpa("web", metrics=[{"type": "Pods", "pods": metric}]))
    own = {"namespace": NAMESPACE, "horizontalpodautoscaler": "web"}
    cluster.series(f"{HPA}_status_current_replicas", 2, **own)
    for name in ("spec", "status"):
        cluster.series(f"{HPA}_{name}_target_metric", 10, metric_name="rps", metric_target_type="average", **own)
    pod = {"namespace": NAMESPACE, "pod": "web-abc-0", "container": "app"}
    cluster.series("kube_pod_container_resource_requests", 0.5, resource="cpu", **pod)
    for name, policy in (("proxy", "Always"), ("migrate", "")):
        init = pod | {"pod": "ksm-0", "container": name}
        cluster.series("container_cpu_usage_seconds_total", 1, **init)
        cluster.series("kube_pod_init_container_info", 1, restart_policy=policy, **init)
        cluster.series("kube_pod_init_container_resource_requests", 0.25, resource="cpu", **init)
    proxy = pod | {"pod": "ksm-0", "container": "proxy"}
    cluster.series("kube_pod_init_container_resource_limits", 2**29, resource="memory", **proxy)
    cluster.series("kube_pod_init_container_status_restarts_total", lambda at: (at > 400).astype(int), **proxy)
    cluster.series("kube_pod_init_container_status_last_terminated_reason", 1, reason="OOMKilled", **proxy)
    offering = {"instance_type": "size-8", "capacity_type": "on-demand", "zone": "a"}
    for name, value in (("offering_price_estimate", 0.4), ("cpu_cores", 8), ("memory_bytes", 2**35)):
        cluster.series(f"karpenter_cloudprovider_instance_type_{name}", value, **offering)
    return cluster


def without_honor_labels(line):
    """The exporter's own pod has cAdvisor series, so the join with kube_pod_owner is not empty."""
    if not line.startswith("kube_"):
        return line
    line = re.sub(r"\b(namespace|pod|container|node)=", r"exported_\1=", line)
    return line.replace("{", f'{{namespace="{NAMESPACE}",pod="ksm-0",container="app",node="node-0",')


def with_second_cluster(line):
    other = re.sub(r'\b(pod|node)="', r'\1="b-', line)
    return line.replace("{", '{cluster_name="prod",') + other.replace("{", '{cluster_name="staging",')


SHOP = shop()
STACKS = {
    "clean": lambda line: line,
    "lower": str.lower,
    "exported": without_honor_labels,
    "ownerless": lambda line: "" if re.match(r"kube_\w+_owner", line) else line,
    "shared": with_second_cluster,
    "allow-list": lambda line: (
        "" if re.match(r"\w+(_status_(scheduled|ready)_time|status_target_metric)", line) else line
    ),
}


@pytest.fixture(scope="module", params=[PROMETHEUS, VICTORIA])
def url(request, tmp_path_factory):
    folder = tmp_path_factory.mktemp("store")
    stacks = [(name, change(line)) for name, change in STACKS.items() for line in SHOP.lines]
    stacks += [("large", line) for line in shop(pods=20).lines]
    text = "".join(line.replace("{", f'{{stack="{name}",') for name, line in stacks)
    (folder / "history.om").write_text(text + "# EOF\n")
    with serving(folder / "history.om", folder, request.param) as found:
        yield found


def history_of(url, stack, **labels):
    with Client(direct_endpoint(url, Credentials())) as client:
        return read_history(client, START, START + LENGTH, {"stack": stack, **labels})


def fitted(url, stack, **labels):
    return fit(SHOP.objects, history_of(url, stack, **labels), None, Settings())


@pytest.fixture(scope="module")
def clean(url):
    return fitted(url, "clean")


def test_a_complete_store_lacks_nothing_and_gives_the_instance_s_full_memory(clean):
    assert "missingSeries" not in yaml.safe_load(clean["simulation.yaml"])["spec"]["recording"]
    assert clean["data/instance-types.csv"].decode().splitlines()[1] == "size-8,8,32768"


@pytest.mark.parametrize("stack", ["lower", "exported"])
def test_renamed_and_lower_case_labels_give_the_same_simulation(url, clean, stack):
    assert fitted(url, stack) == clean


@pytest.mark.parametrize("stack", ["lower", "exported", "ownerless"])
def test_other_labels_give_the_same_lookback(url, stack):
    with Client(direct_endpoint(url, Credentials())) as client:
        found, clean = (
            lookback_of(
                SHOP.objects, read_long_history(client, START, START + LENGTH, {"stack": each}, lambda *_: None)
            )
            for each in (stack, "clean")
        )
    assert found == clean
    assert clean.workloads.keys() == {"Deployment shop/web", "StatefulSet shop/ksm"}


def test_a_native_sidecar_counts_like_any_container_and_an_init_container_does_not(url):
    history = history_of(url, "clean")
    assert {series.label("container") for series in history.of(Signal.REQUESTS)} == {"app", "proxy"}
    ((kills,), (limit,)) = history.of(Signal.OOM_KILLS), history.of(Signal.MEMORY_LIMITS)
    assert (kills.label("container"), kills.values.sum(), limit.values[0]) == ("proxy", 1, 2**29)


def test_without_owners_the_demand_is_the_same_and_the_job_counts_as_not_replayed(url, clean):
    spec, expected = (yaml.safe_load(files["simulation.yaml"])["spec"] for files in (fitted(url, "ownerless"), clean))
    assert spec["demand"] == expected["demand"]
    assert spec["recording"]["replayed"]["cpuPercent"] == pytest.approx(89, abs=2)
    assert "matched to the snapshot's workloads by name" in spec["recording"]["warnings"][0]


class Warned(Client):
    """Gets a warning with each of its next `warnings_left` ranges."""

    warnings_left = 0

    def over(self, *arguments):
        if self.warnings_left:
            self.warnings_left -= 1
            self.warnings["store is down"] = None
        return super().over(*arguments)


@pytest.mark.parametrize(("warnings", "is_partial"), [(2, False), (1000, True)])
def test_a_query_is_repeated_after_a_warning_and_one_that_persists_marks_the_lookback(url, warnings, is_partial):
    with Warned(direct_endpoint(url, Credentials())) as client:
        client.warnings_left = warnings
        history = read_long_history(client, START, START + LENGTH, {"stack": "clean"}, lambda *_: None)
    lookback = lookback_of(SHOP.objects, history)
    assert lookback.is_partial == is_partial
    assert "Deployment shop/web" in lookback.workloads


def test_a_second_cluster_is_refused_with_the_label_that_selects_this_one(url, clean):
    with pytest.raises(InputError, match=r"1 of the 2 nodes .* --cluster-label cluster_name=prod$"):
        fitted(url, "shared")
    assert fitted(url, "shared", cluster_name="prod") == clean


@pytest.mark.parametrize(("gone", "removed", "warnings"), [(1, (), 0), (4, (), 1), (4, ("old-0", "old-1"), 0)])
def test_nodes_that_went_before_the_snapshot_are_no_second_cluster(gone, removed, warnings):
    """An upgrade leaves a label that tells the old nodes from the new ones."""
    nodes = [{"kind": "Node", "metadata": {"name": f"new-{each}"}} for each in range(4)]
    last = [
        Series({"node": f"{age}-{each}", "kubelet_version": age, "job": "ksm"}, None, None)
        for age, count in (("new", 4), ("old", gone))
        for each in range(count)
    ]
    out = Output()
    history = History(start=0, end=1, step=1, coarse_step=1, rate_window=1, signals={Signal.LAST_NODES: last})
    check_one_cluster(nodes, history, out, removed)
    assert ["--cluster-label" in each for each in out.warnings] == [True] * warnings


def test_one_warning_lists_the_missing_series_with_their_cost(url):
    recording = yaml.safe_load(fitted(url, "allow-list")["simulation.yaml"])["spec"]["recording"]
    missing = [f"{HPA}_status_target_metric", "kube_pod_status_scheduled_time", "kube_pod_status_ready_time"]
    assert recording["missingSeries"] == missing
    (warning,) = (each for each in recording["warnings"] if "kube_" in each)
    assert f"{missing[0]} (HPAs on custom metrics are frozen); {missing[1]} and {missing[2]} (pods start" in warning


def test_only_the_start_times_of_pods_make_a_reply_grow_with_the_replicas(url):
    small, large = (history_of(url, stack).signals for stack in ("clean", "large"))
    assert {each for each in small if len(large[each]) > len(small[each])} == {Signal.POD_SCHEDULED, Signal.POD_READY}


def test_a_signal_by_container_is_read_in_shorter_ranges(url):
    with Client(direct_endpoint(url, Credentials())) as client:
        asked, query_range = [], client._api.custom_query_range

        def spy(query, start, end, step, *more):
            asked.append((query, (end - start).total_seconds() / int(step) + 1))
            return query_range(query, start, end, step, *more)

        client._api.custom_query_range = spy
        read_history(client, START + LENGTH - 3 * 3600, START + LENGTH, {"stack": "clean"})
    by_container = [points for query, points in asked if re.match(r"\w+ by \([\w, ]*container", query)]
    assert max(by_container) == POINTS_PER_QUERY / 2


def test_a_cluster_label_is_never_taken_for_a_series():
    query = Queries({"cluster": 'kube_x{"}'}).samples_per_series(60)
    assert with_exported_labels(query) == query


def test_the_allow_list_of_the_manual_has_exactly_the_series_that_are_read():
    queries = Queries({"marker": "x"})
    groups = (queries.fine(60), queries.coarse(60, 300), queries.summaries(3600), queries.last(60))
    groups += (queries.first(60), {1: queries.one_off_pods(3600, "a"), 2: queries.node_last_seen(3600, "a")})
    groups += (_LookbackQueries({"marker": "x"}).evidence(300, 3600), {1: queries.none_ready()})
    groups += (queries.optional_series(60), {1: queries.held(60, 300, 3600), 2: queries.pod_labels(3600)})
    groups += ({1: queries.node_last_needed(3600, 30, "a")},)
    groups += ({1: queries.reserved(60), 2: queries.requests_of("a")},)
    read = {name for group in groups for query in group.values() for name in re.findall(r"(\w+)\{", query)}
    page = (Path(__file__).parents[4] / "docs/snapshot.md").read_text().partition("## The allow-list")[2]
    listed = {name for line in re.findall(r"^ {4}([\w|]+)$", page, re.MULTILINE) for name in line.split("|")}
    assert listed == read
    assert {each.series for each in NEEDS} <= read


def test_openshift_s_prometheus_is_not_asked_through_the_proxy(monkeypatch):
    meta = {"name": "thanos-querier", "namespace": "openshift-monitoring"}
    meta["labels"] = {"app.kubernetes.io/name": "thanos-query"}
    page = SimpleNamespace(items=[{"metadata": meta, "spec": {"ports": [{"name": "web", "port": 9091}]}}])
    monkeypatch.setattr(
        discovery, "Lister", lambda _: SimpleNamespace(pages=lambda _: [("", page)], close=lambda: None)
    )
    with pytest.raises(PrometheusError, match=r"route thanos-querier .* --prometheus-url, and a token"):
        discovery.find_prometheus(None, START, labels={}, headers={}, timeout=1)
