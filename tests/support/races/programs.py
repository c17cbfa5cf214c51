"""The programs of the application: `programs.py ROLE STORE_PORT [PORT]`, in its folder.

The file `fixed` in that folder switches each program to its fixed code.
"""

import json
import os
import random
import select
import signal
import socket
import sys
import threading
import time
from contextlib import suppress
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

QUEUE, FIXED = Path("queue"), Path("fixed")


def ask_store(command: str) -> None:
    with socket.create_connection(("127.0.0.1", int(sys.argv[2])), timeout=2) as store:
        store.sendall(f"{command}\r\n".encode())
        if store.recv(100)[:1] != b"+":
            raise ConnectionError("the store refused the command")


def work() -> None:
    time.sleep(random.uniform(0.03, 0.09))  # stands for the work of one order


class Orders(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        self.answer(200)

    def do_POST(self) -> None:
        order = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        if sys.argv[1] == "checkout":
            work()
            return self.answer(200)
        try:
            ask_store("PING")
        except OSError:
            return self.answer(503)
        (QUEUE / order["ref"]).touch()
        return self.answer(202)

    def answer(self, status: int) -> None:
        self.send_response(status)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def log_message(self, *_: object) -> None:
        pass


def serve() -> None:
    """The defect: it exits at SIGTERM without finishing its open requests."""
    server, stopping = ThreadingHTTPServer(("127.0.0.1", int(sys.argv[3])), Orders), threading.Event()
    server.daemon_threads = False
    signal.signal(signal.SIGTERM, lambda *_: stopping.set() if FIXED.exists() else os._exit(0))
    while True:
        if select.select([server], [], [], 0 if stopping.is_set() else 0.1)[0]:
            server.handle_request()
        elif stopping.is_set():
            return server.server_close()


def acknowledge_early(job: Path) -> None:
    """The defect: a kill during the work loses the job."""
    job.unlink()
    work()
    ask_store(f"SET {job.name} 1")


def drop_on_error(job: Path) -> None:
    """The defect: a job that meets an outage of the store is never tried again."""
    work()
    with suppress(OSError):
        ask_store(f"SET {job.name} 1")
    job.unlink()


def acknowledge_when_stored(job: Path) -> None:
    work()
    with suppress(OSError):
        ask_store(f"SET {job.name} 1")
        job.unlink()


def consume() -> None:
    weak = {"early-ack": acknowledge_early, "no-retry": drop_on_error}[sys.argv[1]]
    while True:
        if job := min(QUEUE.iterdir(), default=None):
            (acknowledge_when_stored if FIXED.exists() else weak)(job)
        else:
            time.sleep(0.02)  # nothing announces a job


if __name__ == "__main__":
    QUEUE.mkdir(exist_ok=True)
    serve() if sys.argv[3:] else consume()
