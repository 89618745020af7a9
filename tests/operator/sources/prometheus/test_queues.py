"""Queue workers, from their exporters' series in a real Prometheus to a verdict and to advice."""

import csv
import json

import numpy as np
import pytest

from stowplan_autoscaling.cosim.loading.load import load_simulation
from stowplan_autoscaling.questions.runs.storage.comparison import TABLE_FILE
from support.commands import invoke
from support.prometheus import serving
from support.queues import add_worker
from support.recorded_cluster import NAMESPACE, RecordedCluster, hpa

pytestmark = [pytest.mark.slow, pytest.mark.shares_runs]

ODD_NAME = 'invoices"} or vector(1) #\\'
RUSHES = {"rabbit": 10, "kafka": 10.5, "sqs": 11, "redis": 11.5, "by-hpa": 12}


def rabbitmq(queue):
    return {"type": "rabbitmq", "metadata": {"queueName": queue, "mode": "QueueLength", "value": "20"}}


def add_rabbit_series(cluster, queue, backlog, published, vhost="/"):
    """The first channel's counter is reset, and then a second channel takes over."""
    cluster.series("rabbitmq_queue_messages", backlog, queue=queue, vhost=vhost)
    at_reset, at_change = np.interp([390, 510], cluster.times, published)
    name, labels = "rabbitmq_queue_messages_published_total", {"queue": queue, "queue_vhost": vhost}
    cluster.series(name, published - np.where(cluster.times > 390, at_reset, 0), until=511, channel="a", **labels)
    cluster.series(name, published - at_change, since=511, channel="b", **labels)


def add_fitted_workers(cluster):
    limit = {"stowplan.io/max-wait": "10m"}
    add_rabbit_series(cluster, ODD_NAME, *add_worker(cluster, "rabbit", rabbitmq(ODD_NAME), RUSHES["rabbit"], limit))
    add_rabbit_series(cluster, "calm", *add_worker(cluster, "calm", rabbitmq("calm"), 4))

    trigger = {"type": "kafka", "metadata": {"consumerGroup": "billing", "topic": "orders", "lagThreshold": "10"}}
    backlog, published = add_worker(cluster, "kafka", trigger, RUSHES["kafka"])
    for partition in "0123":
        for instance in "ab":
            labels = {"topic": "orders", "partition": partition, "instance": instance}
            cluster.series("kafka_consumergroup_lag", backlog / 4, consumergroup="billing", **labels)
            cluster.series("kafka_topic_partition_current_offset", 1e9 + published / 4, **labels)

    trigger = {"type": "aws-sqs-queue", "metadata": {"queueURL": "https://sqs.example/1/exports"}}
    backlog, published = add_worker(cluster, "sqs", trigger, RUSHES["sqs"])
    cluster.series("aws_sqs_approximate_number_of_messages_visible_average", backlog, dimension_QueueName="exports")
    sent = 10 * np.diff(published, prepend=0)
    cluster.series("aws_sqs_number_of_messages_sent_sum", sent, dimension_QueueName="exports")

    queries = {"stowplan.io/queue-arrivals": "irate(jobs_total[2m]) # all", "stowplan.io/queue-backlog": "jobs"}
    trigger = {"type": "redis", "metadata": {"listName": "jobs"}}
    backlog, published = add_worker(cluster, "redis", trigger, RUSHES["redis"], queries)
    cluster.series("jobs", backlog)
    cluster.series("jobs_total", published)

    add_rabbit_series(cluster, "first", *add_worker(cluster, "by-hpa", None, RUSHES["by-hpa"]))
    metric = {"name": "rabbitmq_queue_messages", "selector": {"matchLabels": {"queue": "first"}}}
    external = {"metric": metric, "target": {"type": "AverageValue", "averageValue": "20"}}
    cluster.add(hpa("by-hpa", metrics=[{"type": "External", "external": external}], minReplicas=4, maxReplicas=4))


def add_replayed_workers(cluster):
    wrong = {"stowplan.io/queue-arrivals": "rate(", "stowplan.io/queue-backlog": "jobs"}
    for name, query, annotations in (("web", "sum(rate(http_requests_total[1m]))", {}), ("typo", "jobs", wrong)):
        trigger = {"type": "prometheus", "metadata": {"query": query, "threshold": "10"}}
        add_worker(cluster, name, trigger, 3, annotations)
        cluster.series("keda_scaler_metrics_value", 20, namespace=NAMESPACE, scaledObject=name, metric="s0-prometheus")
    series = add_worker(cluster, "twice", rabbitmq("twice"), 9)
    for vhost in ("staging", "production"):
        add_rabbit_series(cluster, "twice", *series, vhost)


def ask(command, recording, results, *options):
    common = f"--snapshot={recording}", f"--results={results}", "--no-report", "-j1", "--seeds=1", "-ojson"
    return json.loads(invoke(command, *common, *options).stdout)


@pytest.fixture(scope="module")
def recording(tmp_path_factory):
    folder, cluster = tmp_path_factory.mktemp("queues"), RecordedCluster(1800)
    for number in range(3):
        cluster.node(f"node-{number}", cpu=64)
    add_fitted_workers(cluster)
    add_replayed_workers(cluster)
    dump, history = cluster.write(folder)
    with serving(history, folder / "prometheus") as url:
        invoke("snapshot", f"--snapshot={dump}", f"--prometheus-url={url}", *cluster.window, folder / "r.stowplan")
    return folder / "r.stowplan"


def test_each_broker_gives_the_true_speed_arrivals_and_wait(recording, tmp_path):
    answer = ask("plan", recording, tmp_path)
    loaded = load_simulation(str(tmp_path / "simulation.yaml"))
    entries = {entry.target.name: entry for entry in loaded.spec.demand if entry.worker}
    assert entries.keys() == {*RUSHES, "calm"}
    for name, rush in RUSHES.items():
        worker, arrived = entries[name].worker, 3 * 1500 + 300 * rush
        assert worker.cpu_per_message == pytest.approx(0.1, rel=0.1), name
        assert worker.cpu_per_message + worker.wait_per_message / 1e9 == pytest.approx(0.5, rel=0.01), name
        assert loaded.loads[entries[name].name].curve.integral(0, 1800) == pytest.approx(arrived, rel=0.01), name
        # The waits of the delayed messages are spread evenly up to the longest.
        peak = 300 * (rush - 8)
        p95 = peak / 8 * (1 - 0.05 * arrived / (300 * rush + 3 * peak / 5))
        assert answer["candidates"][0]["metrics"][f"messageWait.shop/{name}"]["median"] == pytest.approx(p95, rel=0.05)
    assert [limit.partitions.count for limit in loaded.spec.downstreams] == [4]
    assert max(abs(figure["error"] or 0) for figure in answer["backtest"]["backlogs"]) < 0.05
    assert [gap.reason for gap in loaded.gaps if gap.code == "effect-replayed"] == [
        "the queue of Deployment shop/typo is not simulated: the annotated queries failed or returned nothing",
        (
            "the queue of Deployment shop/twice is not simulated: "
            "several brokers, virtual hosts or consumer groups have a queue of that name"
        ),
    ]


def test_a_longer_wait_is_harm_unless_the_worker_accepts_it(recording, tmp_path):
    fewer = [f"--set=scaledobject/{name}:{key}=3" for name in ("rabbit", "kafka", "web") for key in ("min", "max")]
    answer = ask("plan", recording, tmp_path, *fewer, "--set=deploy/typo:memory=512Mi")
    waits = {ruling["metric"]: ruling["kind"] for ruling in answer["rulings"] if "Wait" in ruling["metric"]}
    assert waits == {"messageWait.shop/kafka": "harm", "messageWait.shop/rabbit": "price"}
    assert not [gap for gap in answer["coverage"]["gaps"] if gap["candidates"]]


def test_an_unknown_effect_is_neither_harm_nor_a_saving(recording, tmp_path):
    fewer = [f"--set=scaledobject/{name}:{key}=1" for name in ("typo", "calm") for key in ("min", "max")]
    answer = ask("plan", recording, tmp_path, *fewer)
    assert {rank["status"] for rank in answer["verdict"]["ranking"]} == {"baseline", "not evaluated"}
    blocking = {gap["code"] for gap in answer["coverage"]["gaps"] if gap["candidates"]}
    assert blocking == {"effect-replayed", "worker-speed-unknown"}
    proposed = answer["candidates"][1]
    assert not proposed["workloads"]
    assert not {"cost", "nodes", "ready"} & {curve["name"] for curve in proposed["curves"]}
    unknown = {"replicaHours", "replicaHours.shop/typo", "requested.cpu", "costPerThousand.shop.web"}
    assert unknown <= set(proposed["unknownMetrics"])
    rows = csv.DictReader((tmp_path / TABLE_FILE).read_text().splitlines())
    listed = {row["metric"] for row in rows if row["candidate"] == "proposed"}
    assert "replicaHours.shop/web" in listed
    assert not unknown & listed
    assert not {"costPerMonth", "replicaHours"} & {difference["metric"] for difference in answer["differences"]}


def test_an_anonymized_recording_keeps_the_queues_and_hides_their_names(recording, tmp_path):
    invoke("snapshot", f"--snapshot={recording}", "--anonymize", tmp_path / "hidden.stowplan")
    answer = ask("plan", tmp_path / "hidden.stowplan", tmp_path / "out")
    assert len(answer["backtest"]["backlogs"]) == len(RUSHES) + 1
    written = b"".join(path.read_bytes() for path in (tmp_path / "out").rglob("*") if path.is_file())
    assert not [name for name in (b"invoices", b"orders", b"exports", b"jobs_total") if name in written]


@pytest.mark.further_case
def test_tune_saves_replicas_within_the_stated_wait(recording, tmp_path):
    only = "--only=shop/rabbit", "--only=shop/calm"
    answer = ask("tune", recording, tmp_path, *only, "--keep=cpu", "--keep=memory", "--budget=9m")
    (change,) = answer["changes"]
    assert change["subject"] == "Deployment shop/rabbit"
    assert [edit["field"] for edit in change["edits"]] == ["queue target", "minReplicaCount"]
    assert [note["subject"] for note in answer["leftAlone"]] == ["Deployment shop/calm"]
