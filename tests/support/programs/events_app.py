"""Accepts every event at once. Its worker rejects one whose ID it knows, and says so only in its log.

`events_app.py REDIS_URL PORT` is the server, and `events_app.py REDIS_URL` the worker.
"""

import json
import logging
import sys
import uuid
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import redis


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        self.send_response(200)
        self.send_header("Content-Length", "0")
        self.end_headers()

    def do_POST(self):
        store.rpush("queue", self.rfile.read(int(self.headers["Content-Length"])))
        self.do_GET()


def save(event):
    if not store.sadd("known", uuid.UUID(event["event_id"]).hex):
        raise ValueError(f"<Event> already exists in {sys.argv[1]}")
    store.rpush("events", event["message"])


if __name__ == "__main__":
    store = redis.Redis.from_url(sys.argv[1], socket_timeout=None)
    if sys.argv[2:]:
        ThreadingHTTPServer(("127.0.0.1", int(sys.argv[2])), Handler).serve_forever()
    while True:
        try:
            save(json.loads(store.blpop("queue")[1]))
        except ValueError:
            logging.getLogger().exception("The job failed")
