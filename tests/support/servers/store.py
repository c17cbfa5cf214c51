"""A key-value store over HTTP whose answers a test can break while a run goes on."""

import threading
from collections.abc import Iterator
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

CLIENT = {"write": "PUT /kv/{key}", "read": "GET /kv/{key}", "remove": "DELETE /kv/{key}"}


class Store(ThreadingHTTPServer):
    """Requests that begin with one of `broken`, such as `PUT` or `GET /books`, are answered with 500."""

    daemon_threads = True

    def __init__(self):
        super().__init__(("127.0.0.1", 0), _Answer)
        self.values = {}
        self.broken = ()
        self.forgets = False

    @property
    def address(self):
        return f"127.0.0.1:{self.server_port}"

    def handle_error(self, request, client_address):
        """Clients that gave up are no news."""


class _Answer(BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    wbufsize = -1  # head and body in one segment

    def do_GET(self):
        store, body = self.server, self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status, text = 200, b""
        if f"{self.command} {self.path}".startswith(store.broken):
            status, text = 500, b"the disk is on fire"
        elif self.command == "PUT" and not store.forgets:
            store.values[self.path] = body
        elif self.command == "DELETE":
            store.values.pop(self.path, None)
        elif self.command == "GET" and self.path.startswith("/kv/"):
            status, text = (200, store.values[self.path]) if self.path in store.values else (404, b"")
        self.send_response(status)
        self.send_header("Content-Length", str(len(text)))
        self.end_headers()
        self.wfile.write(text)

    do_PUT = do_DELETE = do_GET

    def log_message(self, *_):
        pass


@contextmanager
def serving() -> Iterator[Store]:
    with Store() as store:
        thread = threading.Thread(target=store.serve_forever, args=(0.05,))
        thread.start()
        try:
            yield store
        finally:
            store.shutdown()
            thread.join()
