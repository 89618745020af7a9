"""From a real store to the size of a container's CPU bursts."""

import numpy as np
import pytest
import yaml

from stowplan_autoscaling.questions.fitting import Settings, fit
from stowplan_operator.sources.prometheus import Client, Credentials, PrometheusError, direct_endpoint, read_history
from support.prometheus import PROMETHEUS, VICTORIA, serving
from support.recorded_cluster import NAMESPACE, START, Life, RecordedCluster

from .read_histories import HOUR, MI, SECONDS, workload

COST = 0.005


def service(cluster, name, group, *counters):
    """Each of four pods gets 20 requests a second, `group` at a time."""
    requests = np.random.default_rng(1).poisson(20 / group, (4, len(SECONDS))) * group
    workload(cluster, name, [Life()] * 4, lambda number, *_: (requests[number] * COST, MI))
    for number, own in enumerate(requests):
        for metric, labels in counters:
            pod = {"namespace": NAMESPACE, "pod": f"{name}-abc-{number}"}
            cluster.series(metric, own.cumsum()[cluster.times + 300], **pod, **labels)


@pytest.fixture(scope="module", params=[PROMETHEUS, VICTORIA])
def store(request, tmp_path_factory):
    cluster, folder = RecordedCluster(HOUR), tmp_path_factory.mktemp("store")
    cluster.node("node-0")
    mesh = [("istio_requests_total", {"reporter": each}) for each in ("source", "destination")]
    service(cluster, "meshed", 1, *mesh, ("http_requests_total", {}))
    service(cluster, "grouped", 10, ("orders_total", {}))
    service(cluster, "uncounted", 1)
    with (
        serving(cluster.write(folder)[1], folder, request.param) as url,
        Client(direct_endpoint(url, Credentials())) as client,
    ):
        yield cluster, client


def test_requests_count_once_and_their_groups_show_in_the_variance(store):
    cluster, client = store
    history = read_history(client, START, START + HOUR, request_metric="orders_total")
    demand = yaml.safe_load(fit(cluster.objects, history, None, Settings())["simulation.yaml"])["spec"]["demand"]
    bursts = {each["target"]["name"]: each["usage"]["bursts"][0] for each in demand}
    assert float(bursts["meshed"]["size"]) == pytest.approx(COST, rel=0.02)
    assert float(bursts["grouped"]["size"]) == pytest.approx(10 * COST, rel=0.35)
    assert bursts["uncounted"].keys() == {"container", "largest"}


def test_a_named_counter_that_does_not_exist_is_an_error(store):
    with pytest.raises(PrometheusError, match=r"has no order_total .* --request-metric"):
        read_history(store[1], START, START + HOUR, request_metric="order_total")
