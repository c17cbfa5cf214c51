"""`client.py PORT PRIMARY REPLICA`, with the URLs of SQLAlchemy or redis-py. Client.java does the same through JDBC.

POST /orders writes, and GET /replica looks for the last write. Both answer 503 with the error's code, which is also
printed. Like most pools, these keep a connection whose statement was refused.
"""

import sys
import time
import uuid
from collections import deque
from contextlib import ExitStack
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

import redis
from redis.backoff import NoBackoff
from redis.retry import Retry
from sqlalchemy import create_engine, text

POOL = 4
USUAL_LAG = 1.0  # seconds
port, *urls = sys.argv[1:]
written = deque(maxlen=100)


class Sql:
    def __init__(self, url):
        # The lookup of hstore takes a transaction, which PgBouncer's statement mode does not allow.
        own = {"use_native_hstore": False} if url.startswith("postgres") else {}
        self.pool = create_engine(
            url, pool_size=POOL, max_overflow=0, pool_pre_ping=True, isolation_level="AUTOCOMMIT", **own
        )

    def write(self, ref, connections):
        with ExitStack() as stack:
            for db in [stack.enter_context(self.pool.connect()) for _ in range(connections)]:
                db.execute(text("INSERT INTO orders VALUES (:ref)"), {"ref": ref})

    def has(self, ref):
        with self.pool.connect() as db:
            return db.scalar(text("SELECT count(*) FROM orders WHERE ref = :ref"), {"ref": ref})


class Redis:
    def __init__(self, url):
        self.pool = redis.ConnectionPool.from_url(url, socket_timeout=0.5, retry=Retry(NoBackoff(), 0))

    def write(self, ref, connections):
        with ExitStack() as stack:
            one = {"connection_pool": self.pool, "single_connection_client": True}
            for client in [stack.enter_context(redis.Redis(**one)) for _ in range(connections)]:
                client.sadd("orders", ref)

    def has(self, ref):
        return redis.Redis(connection_pool=self.pool).sismember("orders", ref)


primary, replica = ((Redis if url.startswith("redis") else Sql)(url) for url in urls)


def code(error):
    if not (cause := getattr(error, "orig", None)):
        return type(error).__name__
    return str(getattr(cause, "pgcode", None) or cause.args[0]).splitlines()[0]


def handle(path):
    if path in ("/orders", "/every-connection"):
        primary.write(ref := uuid.uuid4().hex, 1 if path == "/orders" else POOL)
        written.append((time.monotonic(), ref))
    elif path == "/replica":
        old = [ref for at, ref in list(written) if at < time.monotonic() - USUAL_LAG]
        if old and not replica.has(old[-1]):
            return "stale"
    return ""


class Handler(BaseHTTPRequestHandler):
    def do_GET(self):
        try:
            error = handle(self.path)
        except Exception as raised:
            error = code(raised)
        if error:
            print(error, flush=True)
        self.send_response(503 if error else 200)
        self.send_header("Content-Length", str(len(error)))
        self.end_headers()
        self.wfile.write(error.encode())

    def do_POST(self):
        self.do_GET()

    def log_message(self, *_):
        pass


ThreadingHTTPServer(("127.0.0.1", int(port)), Handler).serve_forever()
