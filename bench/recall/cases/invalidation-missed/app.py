import os
from contextlib import suppress

import pg_timeout
import redis
from flask import Flask, abort, request
from psycopg2.extensions import set_wait_callback
from sqlalchemy import create_engine, text

FIXED = os.environ.get("FIXED") == "1"
app = Flask(__name__)
cache = redis.Redis("127.0.0.1", int(os.environ["REDIS"]), socket_timeout=0.25, decode_responses=True)
set_wait_callback(pg_timeout.wait)
engine = create_engine(
    f"postgresql://postgres@127.0.0.1:{os.environ['DB']}/postgres",
    isolation_level="AUTOCOMMIT",
    pool_timeout=2,
    pool_pre_ping=True,
)


@app.get("/health")
def health():
    return "ok"


def query(statement, **values):
    with engine.connect() as db:
        return db.execute(text(statement), values).scalar()


@app.put("/articles/<name>")
def write(name):
    upsert = "insert into articles values (:name, :body) on conflict (name) do update set body = :body"
    query(f"{upsert} returning name", name=name, body=request.json["body"])
    if not FIXED:
        with suppress(redis.RedisError):
            cache.delete(name)
    return "", 204


@app.get("/articles/<name>")
def read(name):
    key = name
    if FIXED:  # A key that follows the content needs no invalidation.
        key = query("select md5(body) from articles where name = :name", name=name) or abort(404)
    with suppress(redis.RedisError):
        if body := cache.get(key):
            return {"body": body}
    found = query("select array[md5(body), body] from articles where name = :name", name=name)
    digest, body = found or abort(404)
    with suppress(redis.RedisError):
        cache.set(digest if FIXED else name, body, ex=600)
    return {"body": body}
