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
from urllib.request import urlopen

STORE = "store"  # the name of the Redis server
NAME = sys.argv[1]
MAP = json.loads(Path(sys.argv[2]).read_text())
OWN = MAP[NAME]

if STORE in OWN["timeouts"]:
    import redis
    from redis.backoff import NoBackoff
    from redis.retry import Retry

    limit = OWN["timeouts"][STORE]
    store = redis.Redis(
        port=MAP[STORE]["port"],
        socket_timeout=limit,
        socket_connect_timeout=limit,
        retry=Retry(NoBackoff(), 1),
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
            except Exception:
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
    with Server(("127.0.0.1", OWN["port"]), Handler) as server:
        signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
        server.serve_forever(0.05)
