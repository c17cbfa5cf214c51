"""A voting application with the habits of Docker's example: `app.py worker`, `app.py result`, or gunicorn with `app:vote`.

The worker takes a vote from the queue before it stores it. The result page exits when it loses its database.
"""

import sys
import threading
import time
from collections.abc import Callable, Iterable
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from typing import Any
from urllib.parse import parse_qs

import psycopg
from redis import Redis, RedisError

DATABASE = "host=db user=postgres"
queue = Redis("redis")
counted = [0]


def vote(environ: dict[str, Any], respond: Callable[..., object]) -> Iterable[bytes]:
    if environ["REQUEST_METHOD"] == "POST":
        queue.rpush("votes", parse_qs(environ["QUERY_STRING"])["record"][0])
    respond("200 OK", [("Content-Type", "text/html")])
    return [b'<h1>Cats or dogs</h1> <a href="/result">Result</a>']


def work() -> None:
    while True:
        try:
            with psycopg.connect(DATABASE, autocommit=True) as database:
                while True:
                    if voter := queue.lpop("votes"):
                        database.execute("insert into votes values (%s)", [bytes(voter).decode()])  # type: ignore[arg-type]  # one element
                    else:
                        time.sleep(0.1)  # the queue is empty
        except (psycopg.Error, RedisError) as error:
            print(f"error: {error}", file=sys.stderr, flush=True)
            time.sleep(1)  # before connecting again


class Result(BaseHTTPRequestHandler):
    def do_GET(self) -> None:
        body = f"{counted[0]} votes".encode()
        self.send_response(200)
        self.send_header("Content-Length", str(len(body)))
        self.end_headers()
        self.wfile.write(body)


def show_result() -> None:
    threading.Thread(target=ThreadingHTTPServer(("", 80), Result).serve_forever, daemon=True).start()
    with psycopg.connect(DATABASE, autocommit=True) as database:
        while True:
            counted[:] = database.execute("select count(*) from votes").fetchall()[0]
            time.sleep(1)  # between two counts


if __name__ == "__main__":
    {"worker": work, "result": show_result}[sys.argv[1]]()
