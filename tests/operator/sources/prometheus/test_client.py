"""The client against a server that misbehaves, and credentials against the real Prometheus."""

import gzip
import hashlib
import hmac
import json
import re
import subprocess
import threading
import time
from contextlib import suppress
from dataclasses import replace
from email.utils import formatdate
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import parse_qsl, quote, urlsplit

import numpy as np
import pytest

from stowplan_autoscaling.questions.fitting import History, Signal
from stowplan_operator.api.connection import load_connection
from stowplan_operator.sources.prometheus import (
    Client,
    Credentials,
    PrometheusError,
    SettingsError,
    direct_endpoint,
    proxy_endpoint,
    read_history,
)
from stowplan_operator.sources.prometheus import client as client_module
from stowplan_operator.sources.prometheus.discovery import candidates_of
from stowplan_operator.sources.prometheus.levels import read_weeks
from stowplan_operator.sources.prometheus.lookback import read_long_history
from support.prometheus import PROMETHEUS, free_port, program, serving

TOKEN = "s3cr3t-t0ken"
JSON = {"Content-Type": "application/json"}


def answer(values=((1, "1"),), **more):
    result = [{"metric": {"a": "b"}, "values": values}]
    return 200, JSON, json.dumps({"status": "success", "data": {"result": result}, **more})


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.seen.append(self)
        self.query = dict(parse_qsl(urlsplit(self.path).query))
        self.body = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        reply = self.server.reply(self)
        if reply is None:
            self.server.is_over.wait()
            return
        if isinstance(reply, list):
            with suppress(OSError):
                for piece in reply:
                    self.wfile.write(piece)
                    self.server.is_over.wait(0.02)
            return
        status, headers, body = reply
        self.send_response(status)
        for name, value in headers.items():
            self.send_header(name, value)
        self.end_headers()
        self.wfile.write(body.encode())

    def do_POST(self):
        self.do_GET()

    def log_message(self, *_):
        """Quiet."""


@pytest.fixture
def server():
    """`reply(request)` gives status, headers and body, or raw pieces to send slowly. None never answers."""
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as made:
        made.seen, made.is_over, made.reply = [], threading.Event(), lambda _: answer()
        made.url = f"http://127.0.0.1:{made.server_port}"
        thread = threading.Thread(target=made.serve_forever, args=(0.01,))
        thread.start()
        yield made
        made.is_over.set()
        made.shutdown()
        thread.join()


def client_of(url, timeout=30, **credentials):
    return Client(direct_endpoint(url, Credentials(**credentials)), timeout=timeout, backoff=0)


@pytest.mark.parametrize(
    ("reply", "said", "requests"),
    [
        ((200, {"Content-Type": "text/html"}, "<html>Sign in</html>"), "a login page.*pass a token", 1),
        ((302, {"Location": "/login"}, ""), "a login page", 1),
        ((200, JSON, '{"status":"success","data":[]}'), "not from a Prometheus query API", 1),
        ((200, JSON, '{"status":"success","data":{"result":[{"metric":{}}]}}'), "not from a Prometheus", 1),
        (
            (401, {"Content-Type": "text/plain"}, f"bad token {TOKEN}\n"),
            r"401 \(bad token \*\*\*\): check the token",
            1,
        ),
        ((404, {}, ""), "404: check the path", 1),
        ((400, JSON, '{"status":"error","error":"parse \\u001b[2J"}'), "400 .parse .*refused a query", 1),
        ((503, {}, ""), "503: it is down or overloaded", 3),
        ((503, {"Retry-After": "soon"}, ""), "503: it is down or overloaded", 3),
        ((429, {"Retry-After": "3600"}, ""), "Retry-After asks for 3600 s", 1),
        ((200, JSON, answer()[2][:40]), "the answer was truncated", 3),
        ((200, {"Content-Length": "999"}, answer()[2]), "the answer was truncated", 3),
        ((200, {"Transfer-Encoding": "chunked"}, "ff\r\n{"), "the answer was truncated", 3),
    ],
)
def test_each_wrong_answer_has_its_own_message(server, reply, said, requests):
    server.reply = lambda _: reply
    with client_of(server.url, token=TOKEN) as client, pytest.raises(PrometheusError, match=said) as raised:
        client.at("up", [1])
    assert TOKEN not in str(raised.value)
    assert str(raised.value).isprintable()
    assert len(server.seen) == requests


def test_a_server_that_is_down_is_named_without_the_password():
    url = f"http://me:{TOKEN}@127.0.0.1:{free_port()}"
    with client_of(url) as client, pytest.raises(PrometheusError, match=r"http://127.*Connection refused") as raised:
        client.at("up", [1])
    assert TOKEN not in str(raised.value)


def test_a_slow_server_times_out(server):
    server.reply = lambda _: None
    with client_of(server.url, 0.05) as client, pytest.raises(PrometheusError, match="raise --prometheus-timeout"):
        client.at("up", [1])


@pytest.mark.parametrize("head", [b"HTTP/1.0 200 OK\r\n\r\n", b"HTTP/1.0 200 OK\r\nX-Slow: "])
def test_the_timeout_bounds_an_answer_that_trickles(server, head):
    server.reply = lambda _: [head, *[b" "] * 60_000]
    with client_of(server.url, 0.2) as client, pytest.raises(PrometheusError, match=r"no answer within 0\.2 s"):
        client.at("up", [1])


@pytest.mark.parametrize("as_date", [False, True])
def test_it_waits_as_often_and_as_long_as_retry_after_asks(server, monkeypatch, as_date):
    waits = []
    monkeypatch.setattr(time, "sleep", waits.append)
    monkeypatch.setattr(time, "time", lambda: 1_800_000_000)
    asked = formatdate(time.time() + 20, usegmt=True) if as_date else "20"
    server.reply = lambda _: answer() if len(server.seen) > 3 else (429, {"Retry-After": asked}, "")
    with client_of(server.url) as client:
        assert client.at("up", [1])[0].values.tolist() == [1]
    assert waits == [20] * 3


@pytest.mark.parametrize(
    "down",
    [
        (502, {}, ""),
        (503, {"Content-Type": "text/plain"}, "Service Unavailable"),
        (503, JSON, '{"status":"error","errorType":"unavailable","error":"not ready"}'),
        [],
    ],
)
def test_a_server_that_has_answered_gets_one_minute_to_restart(server, monkeypatch, down):
    waits = []
    monkeypatch.setattr(time, "sleep", waits.append)
    with Client(direct_endpoint(server.url, Credentials())) as client:
        server.reply = lambda _: answer() if len(server.seen) == 1 or sum(waits) > 10 else down
        client.at("up", [1])
        assert client.over("up", np.arange(4) * 30.0, 30)[0].values[0] == 1
        server.reply = lambda _: down
        for seconds in (60, 1.5):
            waits.clear()
            with pytest.raises(PrometheusError):
                client.at("up", [1])
            assert sum(waits) == seconds


def test_a_range_on_which_the_backend_of_a_proxy_fails_is_split_at_once(server):
    reset = 503, {"Content-Type": "text/plain"}, "upstream connect error"
    server.reply = lambda request: reset if int(request.query["end"]) - int(request.query["start"]) > 30 else answer()
    with client_of(server.url) as client:
        client.over("up", np.arange(2) * 30.0, 30)
        client.over("up", np.arange(4) * 30.0, 30)
    assert len(server.seen) == 4


@pytest.mark.parametrize("headers", [{}, {"Retry-After": "5"}])
def test_throttling_is_waited_out_for_a_minute_in_all(server, monkeypatch, headers):
    waits = []
    monkeypatch.setattr(time, "sleep", waits.append)
    with Client(direct_endpoint(server.url, Credentials())) as client:
        server.reply = lambda _: answer() if sum(waits) > 59 else (429, headers, "")
        assert client.at("up", [1])[0].values.tolist() == [1]
        waits.clear()
        server.reply = lambda _: (429, headers, "")
        with pytest.raises(PrometheusError, match="HTTP 429: still throttled after 60 s"):
            client.at("up", [1])
    assert sum(waits) == 60


def test_two_weeks_are_read_a_day_at_a_time_and_a_refused_day_in_parts(server):
    def span_of(request):
        ranges = re.findall(r"\[(\d+)s", request.query["query"])
        return max(map(int, ranges), default=0) + int(request.query.get("end", 0)) - int(request.query.get("start", 0))

    def reply(request):
        if "kube_replicaset_owner" in request.query["query"] and span_of(request) > 7 * 3600:
            return 422, JSON, json.dumps({"status": "error", "error": "too many samples"})
        return answer([(int(request.query.get("time") or request.query["end"]), "1")])

    server.reply, day = reply, 86_400
    window = History(start=19 * day, end=20 * day, step=60, coarse_step=300, rate_window=120)
    with client_of(server.url) as client:
        (owners,) = read_weeks(client, window, {}, lambda *_: None).of(Signal.REPLICASET_OWNERS)
        read_long_history(client, 18 * day, 20 * day, {}, lambda *_: None)
    assert owners.times.tolist() == list(range(6 * day + day // 4, 20 * day + 1, day // 4))
    assert max(map(span_of, server.seen)) <= day + 3600


def test_the_size_limit_counts_decompressed_bytes_and_splits_a_range(server, monkeypatch):
    def reply(request):
        times = range(int(request.query.get("start", 0)), int(request.query.get("end", 30_000)) + 1, 30)
        body = gzip.compress(answer([(each, "1") for each in times])[2].encode())
        return [b"HTTP/1.0 200 OK\r\nContent-Encoding: gzip\r\n\r\n" + body]

    monkeypatch.setattr("stowplan_operator.sources.prometheus.client.MOST_BYTES", 4000)
    server.reply, times = reply, np.arange(400) * 30.0
    with client_of(server.url) as client:
        assert client.over("up", times, 30)[0].times.tolist() == times.tolist()
        assert len(server.seen) == 3
        with pytest.raises(PrometheusError, match="an answer is larger than"):
            client.at("up", [1])


def test_a_passing_failure_is_retried(server):
    server.reply = lambda _: answer() if len(server.seen) > 2 else (429, {}, "")
    with client_of(server.url) as client:
        assert client.at("up", [1])[0].values.tolist() == [1]


def test_warnings_are_kept_and_unusable_values_counted(server):
    values = [(1, "NaN"), (2, "-1"), (3, "+Inf"), (4, "2")]
    server.reply = lambda _: answer(values, warnings=["store 2 is down"], isPartial=True)
    with client_of(server.url) as client:
        (series,) = client.at("up", [1])
    assert (series.times.tolist(), client.discarded) == ([4], 3)
    assert list(client.warnings) == ["store 2 is down", "some storage nodes did not answer"]


@pytest.mark.parametrize(("warning", "gaps"), [("store 2 is down", ["Any"]), ("PromQL info: not a counter", [])])
def test_partial_data_is_a_gap_and_a_remark_about_a_query_is_none(server, warning, gaps):
    server.reply = lambda _: answer([(600, "20")], warnings=[warning])
    with client_of(server.url) as client:
        history = read_history(client, 0, 600)
    assert [each.bears_on for each in history.gaps if warning in each.reason] == gaps
    assert all(each.text in history.warnings for each in history.gaps)


@pytest.mark.parametrize("most_points", [199, 10])
def test_a_range_is_split_until_the_server_takes_it(server, most_points):
    def reply(request):
        times = range(int(request.query["start"]), int(request.query["end"]) + 1, 30)
        refusal = {"status": "error", "error": "query processing would load too many samples into memory"}
        return (
            answer([(time, "1") for time in times]) if len(times) <= most_points else (422, JSON, json.dumps(refusal))
        )

    server.reply, times = reply, np.arange(1200) * 30.0
    with client_of(server.url) as client:
        assert client.over("up", times, 30)[0].times.tolist() == times.tolist()


@pytest.mark.parametrize("too_slow", [TimeoutError(), "a proxy"])
def test_a_range_and_a_span_are_split_after_one_timeout(server, monkeypatch, too_slow):
    def reply(request):
        if "time" in request.query:
            span = request.query["query"]
            return answer([(int(request.query["time"]), span)]) if int(span) <= 1800 else (504, {}, "")
        times = range(int(request.query["start"]), int(request.query["end"]) + 1, 30)
        return answer([(time, "1") for time in times]) if len(times) <= 240 else (504, {}, "")

    def buffered(response, deadline, real=client_module._buffered):
        if real(response, deadline).status_code == 504 and isinstance(too_slow, Exception):
            raise too_slow
        return response

    monkeypatch.setattr(client_module, "_buffered", buffered)
    server.reply, times = reply, np.arange(960) * 30.0
    with client_of(server.url) as client:
        assert client.over("up", times, 30)[0].times.tolist() == times.tolist()
        assert len(server.seen) == 1 + 4
        (spans,) = client.spanning(lambda _, span: str(span), [3599, 7198], 3599)
    assert (spans.times.tolist(), spans.values.tolist()) == ([1800, 3599, 5399, 7198], [1800, 1799] * 2)


@pytest.mark.parametrize(
    ("status", "error", "requests"),
    [(504, "", 4 + 3), (503, "query timed out in expression evaluation", 4 + 3), (422, "too many samples", 9 + 1)],
)
def test_splitting_ends_if_no_range_is_answered(server, status, error, requests):
    server.reply = lambda _: (status, JSON, json.dumps({"status": "error", "error": error}))
    with client_of(server.url) as client, pytest.raises(PrometheusError, match=str(status)):
        client.over("up", np.arange(960) * 30.0, 30)
    assert len(server.seen) == requests


@pytest.mark.parametrize("status", [400, 422, 500, 503])
@pytest.mark.parametrize("cause", ["not enough memory for processing 9 data points", "cannot select more samples"])
def test_a_refused_range_is_split_whatever_the_words_and_the_end_of_the_refusal_is_quoted(server, status, cause):
    def reply(request):
        times = range(int(request.query["start"]), int(request.query["end"]) + 1, 30)
        refusal = {"status": "error", "error": f"error when executing query={request.query['query']}: {cause}"}
        fits = len(times) <= most_points
        return answer([(time, "1") for time in times]) if fits else (status, JSON, json.dumps(refusal))

    server.reply, times, query, most_points = reply, np.arange(480) * 30.0, "up + " * 100 + "up", 100
    with client_of(server.url) as client:
        assert client.over(query, times, 30)[0].times.tolist() == times.tolist()
        most_points = 0
        with pytest.raises(PrometheusError, match=f"error when executing .* {cause}"):
            client.over(query, times, 30)


@pytest.mark.parametrize("status", [401, 403, 404, 429])
def test_an_error_of_access_path_or_rate_splits_no_range(server, status):
    server.reply = lambda _: (status, JSON, json.dumps({"status": "error", "error": "the limit is exceeded"}))
    with client_of(server.url) as client, pytest.raises(PrometheusError, match=str(status)):
        client.over("up", np.arange(480) * 30.0, 30)
    assert len({request.query["end"] for request in server.seen}) == 1


def test_token_and_headers_are_sent_and_netrc_is_not(server, tmp_path, monkeypatch):
    (tmp_path / "netrc").write_text("machine 127.0.0.1 login other password other\n")
    monkeypatch.setenv("NETRC", str(tmp_path / "netrc"))
    with client_of(f"{server.url}/prometheus/api/v1/", token=TOKEN, headers={"X-Scope-OrgID": "team"}) as client:
        client.at("up", [1])
    (request,) = server.seen
    assert (request.headers["Authorization"], request.headers["X-Scope-OrgID"]) == (f"Bearer {TOKEN}", "team")
    assert request.path.startswith("/prometheus/api/v1/query?")


@pytest.mark.parametrize(
    ("status", "query", "said"),
    [
        (414, "up", r"refused a URL of \d+ bytes.*large_client_header_buffers"),
        (403, "u" * 9000, "create services/proxy"),
    ],
    ids=["GET", "POST"],
)
def test_a_proxy_that_refuses_a_long_query_is_named_as_the_cause(server, status, query, said):
    server.reply = lambda _: (status, {}, "")
    with client_of(server.url) as client, pytest.raises(PrometheusError, match=said):
        client.at(query, [1])


@pytest.mark.parametrize(("status", "advice"), [(401, "--prometheus-header 'X-Scope-OrgID"), (403, "RBAC permission")])
def test_only_a_403_through_a_service_is_blamed_on_rbac(server, tmp_path, status, advice):
    config = {
        "clusters": [{"name": "a", "cluster": {"server": server.url.replace("http:", "https:")}}],
        "users": [{"name": "a", "user": {"token": TOKEN}}],
        "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        "current-context": "a",
    }
    (tmp_path / "config").write_text(json.dumps(config))
    endpoint = proxy_endpoint(load_connection(tmp_path / "config"), "monitoring/mimir:8080/prometheus", {})
    server.reply = lambda _: (status, {"Content-Type": "text/plain"}, "no org id")
    with Client(replace(endpoint, url=server.url)) as client, pytest.raises(PrometheusError, match=advice):
        client.at("up", [1])


@pytest.mark.parametrize(("method", "terms"), [("GET", 1), ("POST", 2000)])
def test_a_sigv4_signature_is_the_one_that_aws_would_compute(server, monkeypatch, tmp_path, method, terms):
    monkeypatch.delenv("AWS_PROFILE", raising=False)
    settings = {"ACCESS_KEY_ID": "AKID", "SECRET_ACCESS_KEY": TOKEN, "SESSION_TOKEN": "session"}
    settings |= {
        "EC2_METADATA_DISABLED": "true",
        "CONFIG_FILE": tmp_path / "none",
        "SHARED_CREDENTIALS_FILE": tmp_path / "none",
    }
    for name, value in settings.items():
        monkeypatch.setenv(f"AWS_{name}", str(value))
    with client_of(f"{server.url}/workspaces/ws", sigv4_region="eu-west-1") as client:
        client.at('sum by (a) (up{b=~"c|d"}) * 0' + " + 1" * terms, [1])
    (request,) = server.seen
    names, date = ("host", "x-amz-date", "x-amz-security-token"), request.headers["X-Amz-Date"]
    query = "&".join(f"{name}={quote(value, safe='')}" for name, value in sorted(request.query.items()))
    headers = "".join(f"{name}:{request.headers[name]}\n" for name in names)
    lines = [
        method,
        "/workspaces/ws/api/v1/query",
        query,
        headers,
        ";".join(names),
        hashlib.sha256(request.body).hexdigest(),
    ]
    scope = [date[:8], "eu-west-1", "aps", "aws4_request"]
    text = ["AWS4-HMAC-SHA256", date, "/".join(scope), hashlib.sha256("\n".join(lines).encode()).hexdigest()]
    key = f"AWS4{TOKEN}".encode()
    for part in (*scope, "\n".join(text)):
        key = hmac.digest(key, part.encode(), "sha256")
    assert request.headers["Authorization"].endswith(f"Signature={key.hex()}")


@pytest.mark.parametrize(
    ("url", "credentials", "said"),
    [
        (f"me:{TOKEN}@127.0.0.1:9090", {}, "must look like http"),
        (f"http://me:{TOKEN}/x@127.0.0.1", {}, "must look like http"),
        (f"http://127.0.0.1/?token={TOKEN}", {}, "must have no"),
        ("http://127.0.0.1", {"token": f"{TOKEN}\nmore"}, "one line of ASCII"),
        ("http://127.0.0.1", {"token": TOKEN, "user": "me"}, "only one of"),
        ("http://127.0.0.1", {"headers": {f"Bearer {TOKEN}": ""}}, "must look like"),
        ("http://127.0.0.1", {"ca": __file__}, "not PEM"),
    ],
)
def test_unusable_settings_are_refused_without_repeating_them(url, credentials, said):
    with pytest.raises(SettingsError, match=said) as raised:
        direct_endpoint(url, Credentials(**credentials))
    assert TOKEN not in str(raised.value)


def test_the_real_prometheus_with_tls_a_client_certificate_and_basic_auth(tmp_path):
    certificate, key = str(tmp_path / "cert.pem"), str(tmp_path / "key.pem")
    command = [program("openssl"), "req", "-x509", "-newkey", "ec", "-pkeyopt", "ec_paramgen_curve:P-256", "-nodes"]
    command += ["-subj", "/CN=test", "-addext", "subjectAltName=IP:127.0.0.1", "-out", certificate, "-keyout", key]
    subprocess.run(command, check=True, capture_output=True)
    tls = {"cert_file": certificate, "key_file": key, "client_ca_file": certificate}
    web = {
        "tls_server_config": {**tls, "client_auth_type": "RequireAndVerifyClientCert"},
        # bcrypt of "open sesame".
        "basic_auth_users": {"me": "$2b$04$abcdefghijklmnopqrstuu/LVz6MZlItEy42I2juLihZ66HnQx/cy"},
    }
    (tmp_path / "web.yml").write_text(json.dumps(web))
    with serving(None, tmp_path, PROMETHEUS, f"--web.config.file={tmp_path}/web.yml") as plain:
        url = plain.replace("http:", "https:")
        right = {"ca": certificate, "certificate": certificate, "key": key, "user": "me", "password": "open sesame"}
        # It answers 503 until its storage is open.
        with Client(direct_endpoint(url, Credentials(**right)), backoff=2) as client:
            assert client.at("vector(7)", [1])[0].values.tolist() == [7]
        for wrong, said in (({"ca": ""}, "TLS failed .certificate verify failed"), ({"password": "no"}, "HTTP 401")):
            with client_of(url, **right | wrong) as client, pytest.raises(PrometheusError, match=said):
                client.at("vector(7)", [1])


def test_services_are_ranked_by_their_labels():
    def service(name, labels, *ports):
        listed = [{"name": each, "port": port} for each, port in ports]
        return {"metadata": {"name": name, "namespace": "m", "labels": labels}, "spec": {"ports": listed}}

    assert candidates_of(
        [
            service("vm", {"app.kubernetes.io/name": "vmselect"}, ("http", 8481)),
            service("chart", {"app.kubernetes.io/component": "vmselect"}, ("http", 8481)),
            service("thanos", {"app.kubernetes.io/name": "thanos-query"}, ("grpc", 10901), ("http", 9090)),
            service("exporter", {"app": "prometheus-node-exporter"}, ("http", 9100)),
            service("stack", {"app": "kube-prometheus-stack-prometheus"}, ("reloader-web", 8080), ("http-web", 9090)),
            service("external", {"app": "prometheus-server"}),
        ]
    ) == ["m/stack:9090", "m/thanos:9090", "m/vm:8481/select/0/prometheus", "m/chart:8481/select/0/prometheus"]
