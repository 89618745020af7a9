"""Every client impersonates as the kubeconfig says, replaces an expired token, and follows a new authority."""

import asyncio
import json
import ssl
import threading
from contextlib import closing, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import aiohttp
import pytest

from stowplan_operator.api.call import Call
from stowplan_operator.api.client import ApiClient
from stowplan_operator.api.connection import load_connection
from stowplan_operator.api.errors import UnreachableError
from stowplan_operator.handlers.kopf_thread import _session
from stowplan_operator.sources.prometheus import Client, proxy_endpoint
from stowplan_operator.sources.snapshot.listing import Lister
from support.certificates import self_signed

USER = {
    "token": "admin",
    "as": "nobody",
    "as-uid": "7",
    "as-groups": ["a,b", "c"],
    "as-user-extra": {"example.com/scopes": ["x", "y"]},
}
SENT = [
    ("Authorization", "Bearer admin"),
    ("Impersonate-Extra-example.com%2Fscopes", "x"),
    ("Impersonate-Extra-example.com%2Fscopes", "y"),
    ("Impersonate-Group", "a,b"),
    ("Impersonate-Group", "c"),
    ("Impersonate-Uid", "7"),
    ("Impersonate-User", "nobody"),
]


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.server.seen = sorted(each for each in self.headers.items() if each[0].startswith(("Auth", "Imp")))
        body = b'{"status": "success", "data": {"result": []}}'
        self.send_response(401 if self.headers["Authorization"] == "Bearer expired" else 200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, *_):
        """Logs nothing."""


@pytest.fixture
def server(tmp_path):
    context = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
    context.load_cert_chain(*self_signed(tmp_path, "tls"))
    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as made:
        made.socket = context.wrap_socket(made.socket, server_side=True)
        cluster = {"server": f"https://127.0.0.1:{made.server_port}", "certificate-authority": "tls.crt"}
        config = {
            "clusters": [{"name": "a", "cluster": cluster}],
            "users": [{"name": "a", "user": USER}],
            "contexts": [{"name": "a", "context": {"cluster": "a", "user": "a"}}],
        }
        (tmp_path / "config").write_text(json.dumps(config))
        made.connection = load_connection(tmp_path / "config", "a")
        threading.Thread(target=made.serve_forever, args=(0.01,)).start()
        yield made
        made.shutdown()


async def call(connection):
    async with ApiClient(connection) as client:
        return await client.call(Call("GET", "/api"))


async def watch(connection):
    async with ApiClient(connection) as client, client.stream(Call("GET", "/api")) as stream:
        await stream.lines()


async def kopf(connection):
    async with (await _session(connection)).aiohttp_session as session, session.get(connection.server) as answer:
        await answer.read()


async def snapshot(connection):
    with closing(Lister(connection)) as lister:
        lister._request("/api")


async def prometheus(connection):
    with Client(proxy_endpoint(connection, "monitoring/prometheus:9090", {}), backoff=0) as client:
        client.at("up", [1])


@pytest.mark.parametrize("client", [call, watch, kopf, snapshot, prometheus])
def test_every_client_sends_the_headers_that_kubectl_sends(server, client):
    asyncio.run(client(server.connection))
    assert server.seen == SENT


@pytest.mark.parametrize("client", [call, watch, snapshot, prometheus])
def test_the_first_refusal_runs_the_login_plugin_again(server, client, tmp_path):
    version, login = "client.authentication.k8s.io/v1beta1", tmp_path / "login.json"
    login.write_text(json.dumps({"apiVersion": version, "kind": "ExecCredential", "status": {"token": "expired"}}))
    config = json.loads((tmp_path / "config").read_text())
    config["users"][0]["user"] = {"exec": {"apiVersion": version, "command": "cat", "args": [str(login)]}}
    (tmp_path / "config").write_text(json.dumps(config))
    connection = load_connection(tmp_path / "config", "a")
    login.write_text(login.read_text().replace("expired", "new"))
    asyncio.run(client(connection))
    assert server.seen == [("Authorization", "Bearer new")]


@pytest.mark.parametrize("client", [call, watch, kopf])
def test_a_closed_client_leaves_no_socket_open_for_a_server_that_is_slow_to_close(server, client, monkeypatch):
    """Such a socket would fail whichever later test runs the garbage collector."""
    sockets, connect = [], asyncio.SelectorEventLoop.sock_connect

    async def recording(loop, opened, address):
        sockets.append(opened)
        await connect(loop, opened, address)

    may_close = threading.Event()
    monkeypatch.setattr(asyncio.SelectorEventLoop, "sock_connect", recording)
    monkeypatch.setattr(server, "shutdown_request", lambda request: (may_close.wait(), request.close()))
    try:
        asyncio.run(client(server.connection))
        assert [opened.fileno() for opened in sockets] == [-1]
    finally:
        may_close.set()


def rotate(server, folder):
    certificate, key = self_signed(folder, "new")
    (folder / "tls.crt").write_text(certificate.read_text())
    server.socket.context.load_cert_chain(certificate, key)


@pytest.mark.parametrize("client", [call, watch, kopf])
def test_the_next_connection_trusts_a_new_authority(server, client, tmp_path):
    rotate(server, tmp_path)
    server.seen = None
    asyncio.run(client(server.connection))
    assert server.seen == SENT


@pytest.mark.parametrize("client", [call, watch, kopf])
def test_the_next_connection_does_not_trust_an_authority_that_left_the_file(server, client, tmp_path):
    (tmp_path / "tls.crt").write_text(self_signed(tmp_path, "new")[0].read_text())
    server.seen = None
    with suppress(UnreachableError, aiohttp.ClientSSLError):
        asyncio.run(client(server.connection))
    assert server.seen is None


def test_authorities_that_have_not_changed_are_not_parsed_again(server, monkeypatch):
    """That would hold up the event loop at each new connection."""
    monkeypatch.setattr(ssl.SSLContext, "load_verify_locations", lambda *_: pytest.fail("they were parsed"))
    assert asyncio.run(call(server.connection)).status == 200


def test_a_file_of_authorities_that_cannot_be_read_leaves_the_old_ones(server, tmp_path):
    (tmp_path / "tls.crt").write_text("-----BEGIN CERTIFICATE-----\nMIIB")
    assert asyncio.run(call(server.connection)).status == 200
    (tmp_path / "tls.crt").unlink()
    assert asyncio.run(call(server.connection)).status == 200


def test_a_certificate_of_an_authority_that_the_file_lacks_stays_refused(server, tmp_path):
    server.socket.context.load_cert_chain(*self_signed(tmp_path, "other"))
    for _ in range(2):
        assert "CERTIFICATE_VERIFY_FAILED" in asyncio.run(call(server.connection)).message
