"""The notes application with connections that stay open, which are seen without root and on a busy machine too.

`python -m tests.apps.journeys.pooled_notes REDIS_PORT PROVIDER_PORT PORT` calls the provider for each note.
"""

import socket
import sys
from functools import cache
from http.server import ThreadingHTTPServer
from threading import Lock

from tests.support.programs import notes_app

lock = Lock()


@cache
def connection(port: str) -> socket.socket:
    return socket.create_connection(("127.0.0.1", int(port)), timeout=30)


def store(command: str) -> None:
    with lock:
        connection(sys.argv[1]).sendall(f"{command}\r\n".encode())
        connection(sys.argv[1]).recv(100)
        if command != "PING":
            connection(sys.argv[2])


if __name__ == "__main__":
    notes_app.store = store
    ThreadingHTTPServer(("127.0.0.1", int(sys.argv[3])), notes_app.Handler).serve_forever()
