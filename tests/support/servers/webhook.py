"""An HTTP server on loopback that keeps each POST."""

import json
import threading
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from dataclasses import dataclass
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any


@dataclass(frozen=True)
class Post:
    path: str
    text: str
    status: int

    @property
    def json(self) -> Any:
        return json.loads(self.text)


class Receiver(ThreadingHTTPServer):
    def __init__(self) -> None:
        super().__init__(("127.0.0.1", 0), _Answer)
        self.address = f"127.0.0.1:{self.server_port}"
        self.posts: list[Post] = []
        self.looked_up: list[str] = []
        self.status: Callable[[str], int] = lambda _: 200
        self.location = ""
        self.retry_after = ""


class _Answer(BaseHTTPRequestHandler):
    server: Receiver

    def do_POST(self) -> None:
        text = self.rfile.read(int(self.headers.get("Content-Length", 0))).decode()
        status = self.server.status(text)
        self.server.posts.append(Post(self.path, text, status))
        self.send_response(status)
        self.send_header("Location", self.server.location)
        if self.server.retry_after:
            self.send_header("Retry-After", self.server.retry_after)
        self.end_headers()
        slack = self.path.startswith("/services/")
        self.wfile.write(b"ok" if slack else b'{"ok": true, "requestId": "1"}')

    def log_message(self, *_: object) -> None:
        pass


@contextmanager
def receiving() -> Iterator[Receiver]:
    with Receiver() as server:
        thread = threading.Thread(target=server.serve_forever, args=(0.01,))
        thread.start()
        try:
            yield server
        finally:
            server.shutdown()
            thread.join()
