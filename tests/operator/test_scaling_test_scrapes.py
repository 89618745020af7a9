"""The age of a query's data, as a real Prometheus reports it while exporters fail and go."""

import json
import math
import re
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from types import SimpleNamespace

import pytest

from stowplan_operator.cli.scaling_tests.scrapes import Scrapes
from stowplan_operator.cli.scaling_tests.selectors import missing_matchers, selectors_of, with_ranges_cut
from stowplan_operator.cli.scaling_tests.spec import Expectation
from stowplan_operator.sources.prometheus import Client, PrometheusError
from stowplan_operator.sources.prometheus.endpoint import Credentials, direct_endpoint
from support.prometheus import serving


@pytest.mark.parametrize(
    ("query", "selectors"),
    [
        ("sum by (a_b) (rate(requests[5m])) / on (c_d) up # e_f", ["requests", "up"]),
        (r"""a{b=~"x\\.y", c!='"'}""", [r'a{b=~"x\\.y",c!="\""}']),
        ("a - b offset 1h or vector(0)", ["a"]),
        ('{"a.b", "c.d"="e"}', ['{__name__="a.b","c.d"="e"}']),
        ('{__name__="up", job="web"}', ['up{job="web"}']),
        ('{__name__=~"up|ALERTS"}', ['{__name__=~"up|ALERTS"}']),
        ('a{b="1" or c="2"}', ['a{b="1"}', 'a{c="2"}']),
    ],
)
def test_the_selectors_of_a_query_are_found(query, selectors):
    assert list(map(str, selectors_of(query))) == selectors


@pytest.mark.parametrize(
    ("query", "is_missing"),
    [
        ('a{cluster="prod"}', False),
        ("vector(1)", False),
        ('a{namespace="prod"}', True),
        ('a{cluster="prod"} / b', True),
    ],
)
def test_every_selector_must_name_the_cluster(query, is_missing):
    assert bool(missing_matchers(query, {"cluster": "prod"})) == is_missing


@pytest.mark.parametrize(
    ("query", "cut"),
    [
        ("rate(a[5m]) / rate(b[ 1h30m ]) + rate(c[20s])", "rate(a[30s]) / rate(b[30s]) + rate(c[20s])"),
        ("max_over_time(a[1m:]) + max_over_time(a[10s:5s])", "max_over_time(a[20s:200ms]) + max_over_time(a[10s:5s])"),
        ('rate(a{b=~"#[5m]"}[5m]) # [5m]', 'rate(a{b=~"#[5m]"}[30s]) # [5m]'),
        ("rate(a[5m] offset 1h)", "rate(a[5m] offset 1h)"),
    ],
)
def test_only_the_ranges_that_reach_back_too_far_are_cut(query, cut):
    assert with_ranges_cut(query, 30, lookback=10) == cut


def store(ups, now, pods=1, interval=30):
    """Return a store whose targets were scraped from time 0, and the list of its queries."""
    targets, asked = [{"job": "web", "instance": str(number)} for number in range(pods)], []

    def ask(query):
        asked.append(query)
        history = [(interval * number, up) for number, up in enumerate(ups)]
        if query.startswith("group"):
            history = [(now, 1)]
        elif query.startswith("timestamp") and history:
            history = [(now, history[-1][0])]
        elif window := re.search(r"\[(\d+)m]$", query):
            history = [(moment, up) for moment, up in history if moment > now - 60 * int(window[1])]
        return [(labels, history) for labels in targets if history]

    return ask, asked


def freshness(query, ask):
    return Scrapes(Expectation(query=query), ask, clock=lambda: 1000)()


@pytest.mark.parametrize("pods", [1, 500])
def test_a_look_takes_three_queries_however_many_pods_there_are(pods):
    ask, asked = store([1, 1], 37, pods)
    assert (freshness("sum(requests)", ask).scraped, len(asked)) == (993, 3)


def test_one_missed_scrape_is_waited_for_and_two_or_a_long_silence_are_an_error():
    assert freshness("requests", store([1, 1, 0], 65)[0]).scraped == -math.inf
    for ups, now in (([1, 0, 0], 65), ([1, 1], 200)):
        with pytest.raises(PrometheusError, match="no exporter of requests can be scraped"):
            freshness("requests", store(ups, now)[0])


@pytest.mark.parametrize(
    ("query", "doubt"),
    [
        ("job:requests:sum", "comes from a rule"),
        ("rate(a) default 0", "standard PromQL"),
        ("kube_pod_info", "up series"),
    ],
)
def test_data_of_unknown_age_counts_with_a_doubt(query, doubt):
    found = freshness(query, store([], 0)[0])
    assert found.scraped == math.inf
    assert doubt in found.doubts[0]


@pytest.mark.parametrize("query", ['absent(ALERTS{alertname="KubeHpaMaxedOut"})', "ALERTS_FOR_STATE"])
def test_an_alert_about_a_job_that_is_down_does_not_make_it_the_exporter_of_alerts(query):
    down, _ = store([0, 0], 37)
    found = freshness(query, lambda asked: [] if asked.startswith("topk") else down(asked))
    assert found.scraped == math.inf
    assert "comes from a rule" in found.doubts[0]


@pytest.mark.parametrize("query", ["shop:replicas:sum", 'shop:replicas:sum{pod="gone"}', "ALERTS", "pushed_replicas"])
@pytest.mark.parametrize(("last", "scraped"), [(990, -math.inf), (1020, -math.inf), (1050, 1020)])
def test_a_metric_without_an_exporter_needs_two_samples_from_after_its_step_began(query, last, scraped):
    clock = SimpleNamespace(now=1000)

    def ask(asked):
        if asked.startswith("group") or "gone" in asked:
            return []
        points = [(clock.now, last)] if asked.startswith("topk") else [(last - 30, 3), (last, 3)]
        return [({"namespace": "shop"}, points)]

    scrapes = Scrapes(Expectation(query=query), ask, clock=lambda: clock.now)
    clock.now = last + 15
    found = scrapes()
    assert (found.scraped, found.doubts) == (scraped, [])
    assert found.patience > 90


def test_a_ceiling_sees_the_first_sample_of_an_alert():
    clock = SimpleNamespace(now=1000)
    ceiling = Expectation(query="count(ALERTS) or vector(0)", atMost=0, throughout="test")
    scrapes = Scrapes(ceiling, lambda _: [({"alertname": "Down"}, [(1010, 1005)])], clock=lambda: clock.now)
    clock.now = 1010
    assert scrapes().scraped == 1005


def test_a_target_that_is_scraped_every_four_minutes_is_not_down_in_between():
    ask, _ = store([1, 1], 470, interval=240)
    assert freshness("queue_length", ask).scraped == 770


def store_without_instances(*ups):
    """Return a store whose metrics have lost `instance` to relabelling. Each of its job's targets is up or down."""

    def ask(query):
        if query.startswith("group"):
            return [({"job": "web"}, [(37, 1)])]
        return [
            ({"job": "web", "instance": str(number)}, [(37, 30)] if "timestamp" in query else [(0, up), (30, up)])
            for number, up in enumerate(ups)
        ]

    return ask


@pytest.mark.parametrize("query", ["kube_pod_info", "requests"])
def test_a_metric_without_an_instance_has_the_scrapes_of_its_job(query):
    healthy = freshness(query, store_without_instances(1, 1))
    assert (healthy.scraped, healthy.doubts) == (993, [])
    partly_down = freshness(query, store_without_instances(1, 0))
    assert partly_down.doubts == [f"{query} has no instance label, and a target of its job is down"]
    with pytest.raises(PrometheusError, match="job web is down"):
        freshness(query, store_without_instances(0, 0))


def test_a_scale_to_zero_under_a_ceiling_is_explained():
    ask, _ = store([1, 1], 37)
    gone = ()
    scrapes = Scrapes(
        Expectation(query="requests", throughout="test"), lambda query: [] if query.startswith(gone) else ask(query)
    )
    assert not scrapes().cause
    gone = ("group", "timestamp")
    assert "left service discovery" in scrapes().cause
    assert "throughout: step" in scrapes().cause


def test_a_target_that_plain_up_lacks_has_left_although_victoria_metrics_has_its_timestamp():
    ask, _ = store([1, 1], 200)
    found = freshness("requests", lambda query: [] if " and up{" in query else ask(query))
    assert found.doubts == ["no target with an up series exports requests"]


EXPORTERS = {
    "staging": ('kube_node_info{node="a"}', {"job": "state", "instance": "same", "cluster": "staging"}),
    "prod": ('kube_node_info{node="b"}', {"job": "state", "instance": "same", "cluster": "prod"}),
    "twin": ('kube_node_info{node="b"}', {"job": "state", "instance": "twin", "cluster": "prod"}),
    "dev": ('kube_node_info{node="c"}', {"job": "state", "instance": "same", "cluster": "dev"}),
    "broken": ("kube_node_info", {"job": "kube-state-metrics", "instance": "same", "cluster": "new"}),
    "node-1": ("node_load1", {"job": "node", "instance": "1"}),
    "node-2": ("node_load1", {"job": "node", "instance": "2"}),
    "gpu": ("gpu_load", {"job": "gpu.example-1", "instance": "2"}),
}


class Exporter(BaseHTTPRequestHandler):
    def do_GET(self):
        name = self.path[1:]
        self.send_response(503 if name in self.server.dead else 200)
        self.send_header("Content-Type", "text/plain; version=0.0.4")
        self.end_headers()
        self.wfile.write(f"{EXPORTERS[name][0]} 1\n".encode())

    def log_message(self, *_):
        """Log nothing."""


def state_of(scrapes, since):
    try:
        found = scrapes()
    except PrometheusError:
        return "down"
    if found.doubts:
        return "unknown"
    if found.scraped == -math.inf:
        return "no data"
    return "fresh" if found.scraped > since else "old"


def wait_for_states(scrapes, wanted):
    began = time.monotonic()
    while (found := {query: state_of(scrapes[query], began) for query in wanted}) != wanted:
        assert time.monotonic() < began + 120, found
        time.sleep(0.3)


@pytest.mark.slow
def test_only_the_loss_of_every_exporter_is_an_outage(tmp_path, request):
    server = ThreadingHTTPServer(("127.0.0.1", 0), Exporter)
    server.dead = {"broken"}
    threading.Thread(target=server.serve_forever).start()
    request.addfinalizer(server.server_close)
    request.addfinalizer(server.shutdown)

    def discover(names):
        target = {"targets": [f"127.0.0.1:{server.server_port}"]}
        groups = [target | {"labels": EXPORTERS[name][1] | {"__metrics_path__": f"/{name}"}} for name in names]
        (tmp_path / "targets.json").write_text(json.dumps(groups))

    afterwards = {
        'count(kube_node_info{cluster="staging"}) or vector(0)': "down",
        'absent(kube_pod_status_unschedulable{cluster="staging"})': "down",
        'count(kube_node_info{cluster="dev"}) or vector(0)': "no data",
        'kube_node_info{cluster="prod"}': "fresh",
        "count(node_load1)": "fresh",
        'absent(node_load1{instance="2"})': "fresh",
        'absent(node_load1{instance="3"})': "fresh",
        "absent(gpu_load)": "unknown",
        'up{cluster="staging"}': "fresh",
    }
    discover(EXPORTERS)
    job = {"job_name": "all", "scrape_interval": "1s", "file_sd_configs": [{"files": [f"{tmp_path}/targets.json"]}]}
    with (
        serving(None, tmp_path / "prometheus", config=json.dumps({"scrape_configs": [job]})) as url,
        Client(direct_endpoint(url, Credentials())) as client,
    ):
        scrapes = {query: Scrapes(Expectation(query=query), client.points) for query in afterwards}
        wait_for_states(scrapes, dict.fromkeys(afterwards, "fresh"))
        server.dead |= {"staging", "twin", "node-2"}
        discover(EXPORTERS.keys() - {"gpu", "dev"})
        wait_for_states(scrapes, afterwards)
        # A test may also begin after the outage.
        afterwards['absent(kube_node_info{cluster="new"})'] = "down"
        wait_for_states({query: Scrapes(Expectation(query=query), client.points) for query in afterwards}, afterwards)
