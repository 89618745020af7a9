"""What may stand between Stowplan and the API server: a relay that injects faults, and an HTTP proxy.

Both listen on loopback and forward only to the control plane that they are given.
"""

from __future__ import annotations

import asyncio
import contextlib
import json
import ssl
import threading
from collections.abc import Iterator
from pathlib import Path

import aiohttp
from aiohttp import web

from integration.control_plane import HOST, ControlPlane

_HEADERS = ("Authorization", "Content-Type", "Accept")


def error_event(code):
    """The line with which an API server ends a watch that has failed."""
    status = {"kind": "Status", "apiVersion": "v1", "status": "Failure", "code": code, "message": "injected fault"}
    return json.dumps({"type": "ERROR", "object": status}, separators=(",", ":")).encode() + b"\n"


class Relays:
    """`relay_port` speaks TLS with the API server's certificate. `proxy_port` answers CONNECT, whatever the host."""

    def __init__(self, plane: ControlPlane, loop: asyncio.AbstractEventLoop):
        self._plane, self._loop = plane, loop
        self._watches = {}
        self.relay_port = self.proxy_port = 0
        self.failing = set()
        """Paths whose GET is answered with 500."""
        self.fails_streamed_lists = False
        self.tunnels = []
        """The host:port of every CONNECT."""

    def watched(self):
        """The paths of the watches that are open."""
        return set(self._watches.copy().values())

    def break_watches(self, path, code):
        """End the open watches of a path with an ERROR event."""

        async def end():
            for response, watched in self._watches.copy().items():
                if watched == path:
                    del self._watches[response]
                    with contextlib.suppress(OSError):
                        await response.write(error_event(code))
                        await response.write_eof()

        asyncio.run_coroutine_threadsafe(end(), self._loop).result(30)

    async def _relay(self, request):
        if request.method == "GET" and request.path in self.failing:
            return web.json_response({"kind": "Status", "code": 500, "message": "injected fault"}, status=500)
        if self.fails_streamed_lists and "sendInitialEvents" in request.query:
            return web.Response(body=error_event(500), content_type="application/json")
        url = request.url.with_host(HOST).with_port(self._plane.port)
        headers = {name: request.headers[name] for name in _HEADERS if name in request.headers}
        body = await request.read() or None
        async with self._session.request(request.method, url, headers=headers, data=body) as answer:
            response = web.StreamResponse(status=answer.status, headers={"Content-Type": answer.content_type})
            await response.prepare(request)
            if "watch" in request.query:
                self._watches[response] = request.path
            try:
                with contextlib.suppress(OSError, RuntimeError, aiohttp.ClientError):
                    async for data in answer.content.iter_any():
                        await response.write(data)
            finally:
                self._watches.pop(response, None)
        return response

    async def _tunnel(self, reader, writer):
        async def copy(source, sink):
            with contextlib.closing(sink), contextlib.suppress(OSError):
                while data := await source.read(65536):
                    sink.write(data)

        with contextlib.closing(writer), contextlib.suppress(OSError, EOFError, asyncio.CancelledError):
            self.tunnels.append((await reader.readuntil(b"\r\n\r\n")).split()[1].decode())
            far_reader, far_writer = await asyncio.open_connection(HOST, self._plane.port)
            writer.write(b"HTTP/1.1 200 OK\r\n\r\n")
            await asyncio.gather(copy(reader, far_writer), copy(far_reader, writer))

    async def serve(self, started, stop):
        serving = ssl.SSLContext(ssl.PROTOCOL_TLS_SERVER)
        serving.load_cert_chain(self._plane.certificate, self._plane.certificate.with_suffix(".key"))
        connector = aiohttp.TCPConnector(limit=0, ssl=ssl.create_default_context(cafile=self._plane.certificate))
        runner = web.ServerRunner(web.Server(self._relay, handler_cancellation=True), shutdown_timeout=0.1)
        await runner.setup()
        await web.TCPSite(runner, HOST, 0, ssl_context=serving).start()
        proxy = await asyncio.start_server(self._tunnel, HOST, 0)
        self.relay_port, self.proxy_port = runner.addresses[0][1], proxy.sockets[0].getsockname()[1]
        async with aiohttp.ClientSession(connector=connector, timeout=aiohttp.ClientTimeout()) as self._session:
            started.set()
            await asyncio.to_thread(stop.wait)
            proxy.close()
            await runner.cleanup()


@contextlib.contextmanager
def relays(plane: ControlPlane) -> Iterator[Relays]:
    """Both, served from a thread."""
    started, stop, made = threading.Event(), threading.Event(), []

    async def main():
        made.append(Relays(plane, asyncio.get_running_loop()))
        await made[0].serve(started, stop)

    thread = threading.Thread(target=lambda: asyncio.run(main()), name="relays", daemon=True)
    thread.start()
    try:
        assert started.wait(60), "the relays did not start"
        yield made[0]
    finally:
        stop.set()
        thread.join(60)


def with_cluster(kubeconfig: Path, copy: Path, fields) -> Path:
    """A copy of a kubeconfig with other fields in its cluster."""
    content = json.loads(kubeconfig.read_text(encoding="utf-8"))
    content["clusters"][0]["cluster"].update(fields)
    copy.write_text(json.dumps(content), encoding="utf-8")
    return copy
