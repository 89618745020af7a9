"""History is read through a real nginx with its default limit of 8 KiB for a request line."""

import re
from hashlib import sha256

import pytest
import requests

from stowplan_autoscaling.questions.fitting import Signal
from stowplan_operator.sources.prometheus import Client, Credentials, direct_endpoint, read_history, request_lines
from stowplan_operator.sources.prometheus.lookback import read_long_history
from support.prometheus import behind_nginx, serving
from support.queues import scaled_object
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster

pytestmark = pytest.mark.slow

LENGTH = 900
LABELS = {"cluster": "arn:aws:eks:eu-central-1:123456789012:cluster/production"}
NAMESPACES = [NAMESPACE, *(f"team-{sha256(bytes(number)).hexdigest()[:20]}" for number in range(300))]
QUEUE = "orders.payment-confirmed.retry"
TRIGGERS = {
    "rabbitmq": {"queueName": QUEUE, "mode": "QueueLength", "value": "5"},
    "kafka": {"topic": QUEUE, "consumerGroup": QUEUE},
    "aws-sqs-queue": {"queueURL": QUEUE},
}
OF_BILL = {Signal.HELD, Signal.POD_LABELS, Signal.RESERVED, Signal.ONE_OFF_SIZES, Signal.ONE_OFF_CPU}
SCALERS = [scaled_object("web", {"type": kind, "metadata": metadata}) for kind, metadata in TRIGGERS.items()]


@pytest.fixture(scope="module")
def store(tmp_path_factory):
    """Serve the cluster twice: as it usually is, and from a kube-state-metrics without honorLabels."""
    cluster = RecordedCluster(LENGTH, **LABELS)
    cluster.node("node-0")
    cluster.workload("checkout-frontend-with-a-long-name", [Life(), *[Life(800, 840)] * 120], 1)
    for number in range(30):
        cluster.job(f"refresh-prices-{29460000 + number}", 20 * number, 100)
    for name in ("messages", "messages_ready", "messages_published_total"):
        cluster.series(f"rabbitmq_queue_{name}", 7, queue=QUEUE)
    lines = [line.replace("{", '{stack="plain",') for line in cluster.lines]
    for line in cluster.lines:
        exported = re.sub(r"\b(namespace|pod|container|node)=", r"exported_\1=", line)
        lines.append((exported if line.startswith("kube_") else line).replace("{", '{stack="exported",'))
    folder = tmp_path_factory.mktemp("store")
    (folder / "history.om").write_text("".join(lines) + "# EOF\n")
    with serving(folder / "history.om", folder) as url:
        yield url


def signals(url, stack, namespaces=()):
    labels = {**LABELS, "stack": stack}
    with Client(direct_endpoint(url, Credentials())) as client:
        history = read_history(client, START, START + LENGTH, labels, objects=SCALERS, namespaces=namespaces)
        read_long_history(client, START, START + LENGTH, labels, lambda *_: None)
    return {
        signal: [(series.labels, series.values.tolist()) for series in found]
        for signal, found in history.signals.items()
    }


@pytest.mark.parametrize(("stack", "count"), [("plain", 300), ("exported", 6), ("exported", 40)])
def test_queries_in_parts_read_what_whole_ones_do_and_need_no_post(store, tmp_path, monkeypatch, stack, count):
    """Through the API server, POST would need a permission that users have not been asked for."""
    with behind_nginx(store, tmp_path) as url:
        found = signals(url, stack, NAMESPACES[:count])
    assert '"POST ' not in (tmp_path / "access.log").read_text()
    assert all(found[signal] for signal in (Signal.ONE_OFF_PODS, Signal.QUEUES, Signal.MEMORY, Signal.NEW_PODS_CPU))
    monkeypatch.setattr(request_lines, "_LONGEST", 10**6)
    whole = signals(store, stack)
    # Only the whole cluster is billed.
    assert found == {signal: series for signal, series in whole.items() if signal not in OF_BILL}


def test_the_queries_of_the_bill_need_no_post(store, tmp_path):
    with behind_nginx(store, tmp_path) as url:
        assert signals(url, "exported").keys() >= OF_BILL
    assert '"POST ' not in (tmp_path / "access.log").read_text()


def test_a_query_of_any_length_is_answered(store, tmp_path):
    with behind_nginx(store, tmp_path) as url, Client(direct_endpoint(url, Credentials())) as client:
        assert requests.get(f"{url}/api/v1/query", {"query": "u" * 8200}, timeout=30).status_code == 414
        for length in range(7800, 8400, 20):
            assert client.now(f"{'u' * length} or vector(1)") == [({}, 1.0)]
