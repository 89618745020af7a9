"""A change that scales a workload on a metric which no autoscaler has read, from a real Prometheus to the answer."""

import json
from dataclasses import replace

import numpy as np
import pytest

from stowplan_operator.handlers.simulations.runner import live, running
from stowplan_operator.handlers.simulations.runner.messages import Live, Request
from stowplan_operator.sources.prometheus import Client
from support.commands import invoke
from support.prometheus import serving
from support.queues import add_worker, scaled_object
from support.recorded_cluster import START, Life, RecordedCluster, hpa

pytestmark = pytest.mark.slow

LENGTH = 1800
RATE = "sum(rate(http_requests_total[1m]))"
JOBS = {"stowplan.io/queue-arrivals": "irate(jobs_total[2m])", "stowplan.io/queue-backlog": "jobs"}
REDIS = {"type": "redis-cluster", "metadata": {"listName": "jobs", "listLength": "20", "addresses": "redis:6379"}}


def rabbitmq(queue, **more):
    metadata = {"queueName": queue, "mode": "QueueLength", "value": "20", "hostFromEnv": "URL", **more}
    return {"type": "rabbitmq", "metadata": metadata}


def promql(query, **more):
    metadata = {"serverAddress": "http://prometheus.invalid:9090", "query": query, "threshold": "50", **more}
    return {"type": "prometheus", "metadata": metadata}


def add_queue(cluster, queue, backlog, published):
    cluster.series("rabbitmq_queue_messages", backlog, queue=queue, vhost="/")
    cluster.series("rabbitmq_queue_messages_published_total", published, queue=queue, vhost="/")


@pytest.fixture(scope="module")
def sources(tmp_path_factory):
    """`worker` falls 600 messages behind, and `api` gets 300 requests a second. Another cluster has ten times that."""
    folder, cluster = tmp_path_factory.mktemp("new-metrics"), RecordedCluster(LENGTH, cluster="prod")
    cluster.node("node-0", cpu=64)
    backlog, published = add_worker(cluster, "worker", None, 10)
    add_queue(cluster, "orders", backlog, published)
    for partition in map(str, range(4)):
        of = {"topic": "events", "partition": partition}
        cluster.series("kafka_consumergroup_lag", backlog / 4, consumergroup="worker", **of)
        cluster.series("kafka_topic_partition_current_offset", published / 4, **of)
    for name, factor in (("", 1), ("other", 10)):
        cluster.series("jobs", factor * backlog, cluster=name)
        cluster.series("jobs_total", factor * published, cluster=name)
    add_queue(cluster, "mail", *add_worker(cluster, "mailer", rabbitmq("mail"), 11))
    cluster.add(scaled_object("batch", rabbitmq("exports"), jobTargetRef={}) | {"kind": "ScaledJob"})
    add_queue(cluster, "exports", 2 * backlog, 2 * published)
    cluster.workload("api", [Life()] * 4, 0.2)
    # Only the annotations of an autoscaler make a query trusted.
    next(value for value in cluster.objects if value["kind"] == "Deployment")["metadata"]["annotations"] = JOBS
    for name, rate in (("prod", 150), ("other", 1500)):
        for path in ("/a", "/b"):
            cluster.series("http_requests_total", rate * (cluster.times + 300), path=path, cluster=name)
    cluster.series("grpc_server_started_total", 300 * (cluster.times + 300))
    cluster.series("late_requests_total", np.maximum(cluster.times, 0), since=LENGTH / 2)
    dump, history = cluster.write(folder)
    with serving(history, folder / "prometheus") as url:
        yield dump, url, cluster.window


def manifest(name, trigger, annotations=None):
    return json.dumps(scaled_object(name, trigger, annotations, minReplicaCount=4, maxReplicaCount=20))


def plan(sources, tmp_path, text, *options, labels=("--cluster-label=cluster=prod",)):
    dump, url, window = sources
    (tmp_path / "change.json").write_text(text)
    given = f"--snapshot={dump}", f"--prometheus-url={url}", *window, *labels, "-f", tmp_path / "change.json"
    common = f"--results={tmp_path / 'out'}", "--no-report", "-j1", "--seeds=1", "--quick", "-q"
    return " ".join(invoke("plan", *given, *common, *options).stdout.split())


def figures(tmp_path, metric):
    report = json.loads((tmp_path / "out/comparison.json").read_text())
    return [candidate["metrics"][metric]["median"] for candidate in report["candidates"]]


def test_a_move_to_a_queue_is_simulated_on_both_sides(sources, tmp_path):
    answer = plan(sources, tmp_path, manifest("worker", rabbitmq("orders")))
    assert answer.startswith("No harm found. Messages of shop/worker would wait")
    assert "only consumers" in answer
    assert "were not checked" in answer
    before, after = figures(tmp_path, "messageWait.shop/worker")
    # Four pods need 75 s for the largest backlog, and five keep up with 100 messages.
    assert before == pytest.approx(67, rel=0.1)
    assert after == pytest.approx(10, abs=5)


@pytest.mark.parametrize(("rate", "start"), [("1.5", "No harm found. Messages"), ("20", "Harm:")])
def test_a_new_message_rate_is_that_of_the_simulated_queue(sources, tmp_path, rate, start):
    trigger = rabbitmq("orders", mode="MessageRate", value=rate, protocol="http")
    change = scaled_object("worker", trigger, minReplicaCount=1, maxReplicaCount=20)
    assert plan(sources, tmp_path, json.dumps(change)).startswith(start)


def test_the_answer_names_the_partitions_that_keep_a_move_from_helping(sources, tmp_path):
    metadata = {"bootstrapServers": "kafka:9092", "consumerGroup": "worker", "topic": "events", "version": "3.6.0"}
    trigger = {"type": "kafka", "metadata": metadata}
    answer = plan(sources, tmp_path, manifest("worker", trigger))
    assert "its 4 partitions" in answer
    assert "would wait" not in answer


@pytest.mark.parametrize(("host", "words"), [("/", "No harm found. Messages"), ("staging", "other virtual hosts")])
def test_a_trigger_reads_only_the_virtual_host_that_it_names(sources, tmp_path, host, words):
    assert words in plan(sources, tmp_path, manifest("worker", rabbitmq("orders", vhostName=host)))


def test_an_hpa_may_move_to_a_queue_too(sources, tmp_path):
    metric = {"name": "rabbitmq_queue_messages", "selector": {"matchLabels": {"queue": "orders"}}}
    external = {"metric": metric, "target": {"type": "AverageValue", "averageValue": "1000"}}
    scaler = hpa("worker", metrics=[{"type": "External", "external": external}], minReplicas=1)
    assert plan(sources, tmp_path, json.dumps(scaler)).startswith("Harm:")


def test_a_rate_is_replayed_for_this_cluster_and_its_query_is_not_stored(sources, tmp_path):
    assert plan(sources, tmp_path, manifest("api", promql(RATE))).startswith("No harm found")
    assert figures(tmp_path, "replicaHours.shop/api") == pytest.approx([2, 3], rel=0.05)
    stored = [path.read_bytes() for path in (tmp_path / "out").rglob("*") if path.is_file()]
    assert not any(b"http_requests_total" in content for content in stored)


@pytest.mark.parametrize(
    ("name", "trigger", "cause"),
    [
        ("api", promql("avg(rate(http_requests_total[1m]))"), "may be a result of the old replicas"),
        ("api", promql("rate(http_requests_total[1m])"), "returns several series"),
        ("api", promql("sum(rate(late_requests_total[1m]))"), "less than 80% of the window"),
        ("api", promql("sum(rate(no_requests_total[1m]))"), "returned nothing"),
        ("api", promql('sum(rate(http_requests_total{cluster="other"}[1m]))'), "names another cluster"),
        ("api", promql("sum(rate(no_requests_total[1m])) or vector(0)"), "is 0 throughout"),
        ("api", promql(RATE[:-1]), "not valid PromQL"),
        ("api", promql(" + ".join([RATE] * 170)), "over 500 characters"),
        ("api", promql(RATE, customHeaders="X-Scope-OrgID=b"), "has customHeaders"),
        ("api", promql(RATE, serverAddress=""), "has no serverAddress"),
        ("worker", rabbitmq("orders", hostFromEnv=""), "has no host"),
        ("api", rabbitmq("orders"), "the CPU of Deployment shop/worker follows"),
        ("worker", rabbitmq("mail"), "Deployment shop/mailer scales on the same queue"),
        ("worker", rabbitmq("exports"), "ScaledJob shop/batch scales on the same queue"),
    ],
    ids=lambda value: value if isinstance(value, str) else "",
)
def test_any_other_metric_is_not_evaluated_and_has_its_cause(sources, tmp_path, name, trigger, cause):
    answer = plan(sources, tmp_path, manifest(name, trigger))
    assert answer.startswith("Not evaluated")
    assert cause in answer


@pytest.mark.parametrize("matcher", ["", 'cluster="prod"'])
def test_the_answer_says_if_keda_would_read_other_clusters_too(sources, tmp_path, matcher):
    answer = plan(sources, tmp_path, manifest("api", promql(f"sum(rate(http_requests_total{{{matcher}}}[1m]))")))
    assert ("which KEDA does not add" in answer) == (not matcher)


def test_the_advised_annotation_makes_a_rate_with_another_name_count(sources, tmp_path):
    trigger = promql("sum(rate(grpc_server_started_total[1m]))")
    assert "stowplan.io/metric-kind: 0=arrivals" in plan(sources, tmp_path, manifest("api", trigger))
    plan(sources, tmp_path, manifest("api", trigger, {"stowplan.io/metric-kind": "0=arrivals"}))
    assert figures(tmp_path, "replicaHours.shop/api") == pytest.approx([2, 3], rel=0.05)


def test_the_command_line_reads_an_annotated_broker_that_lacks_the_labels(sources, tmp_path):
    assert "Messages of shop/worker would wait" in plan(sources, tmp_path, manifest("worker", REDIS, JOBS))


def test_a_count_in_place_of_the_arrivals_per_second_is_no_pass(sources, tmp_path):
    lazy = {"type": "redis-cluster", "metadata": {**REDIS["metadata"], "listLength": "1000"}}

    def answer(arrivals):
        annotations = {**JOBS, "stowplan.io/queue-arrivals": arrivals}
        change = scaled_object("worker", lazy, annotations, minReplicaCount=1, maxReplicaCount=20)
        return plan(sources, tmp_path, json.dumps(change))

    refused = answer("increase(jobs_total[5m])")
    assert refused.startswith("Not evaluated")
    assert "use rate()" in refused
    assert answer("rate(jobs_total[1m])").startswith("Harm:")


def ask_operator(sources, tmp_path, monkeypatch, change, **allowed):
    dump, url, _ = sources
    live_sources = live.live_sources
    monkeypatch.setattr(live, "load_connection", lambda *_: None)
    monkeypatch.setattr(live, "latest_end", lambda: START + LENGTH)
    monkeypatch.setattr(live, "live_sources", lambda *given: replace(live_sources(*given), snapshot=str(dump)))
    spec = {"duration": "30m", "seeds": 1, "change": change}
    source = Live(prometheus_url=url, labels={"cluster": "prod"}, **allowed)
    return running.run_request(Request(name="x", spec=spec, seconds=0, memory=0, live=source), tmp_path / "run")


def test_the_operator_answers_a_move(sources, tmp_path, monkeypatch):
    outcome = ask_operator(sources, tmp_path, monkeypatch, {"manifests": manifest("worker", rabbitmq("orders"))})
    assert "Messages of shop/worker would wait" in outcome.message


@pytest.mark.parametrize("is_in_base", [False, True])
def test_the_operator_reads_no_other_cluster_through_an_annotation(sources, tmp_path, monkeypatch, is_in_base):
    trigger = rabbitmq("mail", value="40")
    change = {"manifests": manifest("mailer", trigger, JOBS)}
    if is_in_base:
        change["base"] = manifest("mailer", rabbitmq("mail"), JOBS)
    outcome = ask_operator(sources, tmp_path, monkeypatch, change, allows_new_queries=True)
    assert outcome.message.startswith("Not evaluated")
    assert "messageWait" not in str(outcome.summary)


ANNOTATED = json.dumps(
    {
        "apiVersion": "keda.sh/v1alpha1",
        "kind": "ScaledObject",
        "metadata": {"name": "mailer", "namespace": "shop", "annotations": JOBS},
        "spec": {"maxReplicaCount": 5},
    }
)


@pytest.mark.parametrize(
    "change",
    [
        {"manifests": manifest("api", promql(RATE))},
        {"manifests": manifest("worker", REDIS, JOBS)},
        {"manifests": manifest("mailer", rabbitmq("mail", value="40"), JOBS)},
        {
            "base": manifest("mailer", rabbitmq("mail"), JOBS),
            "manifests": manifest("mailer", rabbitmq("mail", value="40"), JOBS),
        },
        {"patches": ANNOTATED},
    ],
    ids=["trigger", "new annotated trigger", "annotation", "base", "patch"],
)
def test_by_default_the_operator_runs_no_query_of_a_change(sources, tmp_path, monkeypatch, change):
    asked, over = [], Client.over
    monkeypatch.setattr(Client, "over", lambda client, query, *rest: asked.append(query) or over(client, query, *rest))
    outcome = ask_operator(sources, tmp_path, monkeypatch, change)
    assert asked
    assert not any("\n)" in query for query in asked), "only the sum around a team's query has a line break"
    assert outcome.message.startswith("Not evaluated")
    assert "simulations.live.allowNewQueries" in outcome.summary["findings"][0]["message"]


def test_the_operator_replays_a_new_query_if_that_is_allowed(sources, tmp_path, monkeypatch):
    change = {"manifests": manifest("api", promql(RATE))}
    outcome = ask_operator(sources, tmp_path, monkeypatch, change, allows_new_queries=True)
    assert outcome.message.startswith("No harm found")
