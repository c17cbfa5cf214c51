"""One HTTP service of a small application: `_duration_service.py NAME MAP.json`.

The map gives each service its port, and for each of its paths the calls that a request makes. A call has a timeout
only if the map says so. In all else the service is sound: it connects on demand, and finishes its requests at SIGTERM.
"""

import json
import logging
import signal
import sys
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path
from typing import TYPE_CHECKING
from urllib.request import urlopen

if TYPE_CHECKING:
    import redis

STORE = "store"  # the name of the Redis server


def connect(port: int, timeout: float | None) -> "redis.Redis":
    """Only the service with a store loads its library, so that the others start quickly."""
    import redis
    from redis.backoff import NoBackoff
    from redis.retry import Retry

    return redis.Redis(
        port=port, socket_timeout=timeout, socket_connect_timeout=timeout, retry=Retry(NoBackoff(), 1)
    )


def call(service: str, path: str, order: bytes) -> None:
    if service != STORE:
        url = f"http://127.0.0.1:{MAP[service]['port']}/{path}"
        with urlopen(url, order or None, OWN["timeouts"][service]) as answer:
            json.loads(answer.read())
    elif order:
        store.sadd("orders", order)
    else:
        store.get("basket")


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        order = self.rfile.read(int(self.headers.get("Content-Length", 0)))
        status = 200
        for service, path, writes in OWN["paths"].get(self.path[1:], ()):
            try:
                call(service, path, order if writes else b"")
            except Exception:  # like many applications, it logs any failed call and answers 503
                logging.exception("The call to %s failed", service)
                if service not in OWN["optional"]:
                    status = 503
                    break
        self.send_response(status)
        self.send_header("Content-Length", "2")
        self.end_headers()
        self.wfile.write(b"{}")

    do_POST = do_GET

    def log_message(self, *_: object) -> None:
        """Logs only errors."""


class Server(ThreadingHTTPServer):
    daemon_threads = False
    request_queue_size = 1024


if __name__ == "__main__":
    MAP = json.loads(Path(sys.argv[2]).read_text())
    OWN = MAP[sys.argv[1]]
    if STORE in OWN["timeouts"]:
        store = connect(MAP[STORE]["port"], OWN["timeouts"][STORE])
    with Server(("127.0.0.1", OWN["port"]), Handler) as server:
        signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
        server.serve_forever(0.05)
