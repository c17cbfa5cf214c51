"""A web server with a few threads, which works off each queued request even if its client has hung up."""

import socket
import threading
from collections.abc import Iterator
from concurrent.futures import ThreadPoolExecutor
from contextlib import contextmanager
from http.server import BaseHTTPRequestHandler, HTTPServer


class _Handler(BaseHTTPRequestHandler):
    server: "FewWorkers"

    def do_GET(self) -> None:
        if self.path != "/static":
            self.server.works.wait()
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


class FewWorkers(HTTPServer):
    """Each request but `/static` hangs while `works` is cleared. `accepted` counts requests, one per connection."""

    request_queue_size = 512

    def __init__(self, workers: int) -> None:
        super().__init__(("127.0.0.1", 0), _Handler)
        self.address = f"127.0.0.1:{self.server_port}"
        self.pool = ThreadPoolExecutor(workers)
        self.accepted = 0
        self.works = threading.Event()
        self.works.set()

    def process_request(self, request: socket.socket, client_address: object) -> None:
        self.accepted += 1
        work = self.pool.submit(self.finish_request, request, client_address)
        work.add_done_callback(lambda _: self.shutdown_request(request))


@contextmanager
def few_workers(workers: int = 2) -> Iterator[FewWorkers]:
    with FewWorkers(workers) as server:
        threading.Thread(target=server.serve_forever, args=(0.02,), daemon=True).start()
        try:
            yield server
        finally:
            server.works.set()
            server.shutdown()
            server.pool.shutdown()
