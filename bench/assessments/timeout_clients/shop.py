"""A shop for bench.timeouts. Arguments: requests or psycopg, its port, the dependency's, connect and read timeout."""

import contextlib
import os
import socket
import sys
import threading
import time
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import psycopg
import requests

PORT, TO, CONNECT, READ = map(int, sys.argv[2:])


def get() -> None:
    requests.get(f"http://127.0.0.1:{TO}/", timeout=(CONNECT or None, READ or None))


def query() -> None:
    """psycopg has no read timeout, so a timer shuts its socket down."""
    address = f"postgres://postgres@127.0.0.1:{TO}/postgres"
    with (
        psycopg.connect(address, connect_timeout=CONNECT, autocommit=True) as connection,
        socket.socket(fileno=os.dup(connection.fileno())) as end,
    ):
        timer = threading.Timer(READ, end.shutdown, [socket.SHUT_RDWR])
        if READ:
            timer.start()
        try:
            connection.execute("SELECT 1")
        finally:
            timer.cancel()


class Handler(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        began = time.monotonic()
        try:
            if self.path == "/product":
                {"requests": get, "psycopg": query}[sys.argv[1]]()
        except (OSError, psycopg.Error):
            os.write(1, b"%f\n" % (time.monotonic() - began))
        with contextlib.suppress(OSError):
            self.wfile.write(b"HTTP/1.0 200 OK\r\nContent-Length: 0\r\n\r\n")


ThreadingHTTPServer.request_queue_size = 512
ThreadingHTTPServer(("127.0.0.1", PORT), Handler).serve_forever()
