"""A page that counts its visits in Redis. Its manifests choose the weaknesses: READ_TIMEOUT, DRAIN and the probes."""

import os
import signal
import socket
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from urllib.parse import urlsplit

REDIS = urlsplit(os.environ["REDIS_URL"])
TIMEOUT = float(os.environ.get("READ_TIMEOUT", 0)) or None
COMMANDS = {"/": b"INCR visits", "/health": b"PING"}  # /ready and /alive leave Redis alone


def ask(command: bytes) -> bytes:
    with socket.create_connection((REDIS.hostname, REDIS.port or 6379), TIMEOUT) as redis:
        redis.sendall(command + b"\r\n")
        if answer := redis.recv(100):
            return answer
    raise ConnectionError("Redis closed the connection")


class Page(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        status, body = 200, b"ok\n"
        if self.path in COMMANDS:
            try:
                body = ask(COMMANDS[self.path])
            except OSError as error:
                print(f"ERROR redis: {error!r}", flush=True)
                status, body = 503, b"Redis does not answer\n"
        elif self.path not in ("/ready", "/alive"):
            status, body = 404, b"no such page\n"
        self.send_response(status)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)

    def log_message(self, format: str, *args: object) -> None:
        pass


class Server(ThreadingHTTPServer):
    daemon_threads = False  # so closing it waits for the requests in progress
    request_queue_size = 128


if __name__ == "__main__":
    with Server(("", 8080), Page) as server:
        if os.environ.get("DRAIN"):
            signal.signal(signal.SIGTERM, lambda *_: threading.Thread(target=server.shutdown).start())
        else:  # as any program does that is not the first process of its container
            signal.signal(signal.SIGTERM, lambda *_: os._exit(128 + signal.SIGTERM))
        server.serve_forever()
