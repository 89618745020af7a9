"""An extender's HTTP server on loopback, in a thread."""

from __future__ import annotations

import threading
from contextlib import contextmanager, suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer


@contextmanager
def serving(reply, context=None):
    """Yields the base URL. `reply(path, body)` gives (status, body). Each connection is closed after one request."""

    class Handler(BaseHTTPRequestHandler):
        def do_POST(self):
            status, body = reply(self.path, self.rfile.read(int(self.headers["Content-Length"])))
            with suppress(OSError):  # the client has given up
                self.send_response(status)
                self.send_header("Content-Length", str(len(body)))
                self.send_header("Connection", "close")
                self.end_headers()
                self.wfile.write(body)

        def log_message(self, *args):
            pass

    with ThreadingHTTPServer(("127.0.0.1", 0), Handler) as server:
        if context is not None:
            server.socket = context.wrap_socket(server.socket, server_side=True)
        thread = threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True)
        thread.start()
        try:
            yield f"{'http' if context is None else 'https'}://127.0.0.1:{server.server_port}"
        finally:
            server.shutdown()
            thread.join()
