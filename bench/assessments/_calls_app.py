"""An application whose request makes COUNT different calls to Redis: `_calls_app.py PORT REDIS_PORT COUNT`.

Until the file `fixed` exists, it answers 401 when its first call fails.
"""

import sys
from itertools import islice, product
from pathlib import Path
from string import ascii_lowercase

import redis
from flask import Flask, request
from redis.backoff import NoBackoff
from redis.retry import Retry

app = Flask("web")


@app.get("/health")
def health() -> str:
    return "ok"


@app.post("/orders")
def order() -> tuple[str, int]:
    try:
        store.get("session")
    except redis.RedisError:
        if Path("fixed").exists():
            raise
        return "Log in.", 401
    for key in KEYS:
        store.set(key, 1)
    store.sadd("orders", request.get_json()["ref"])
    return "Ordered.", 201


if __name__ == "__main__":
    port, redis_port, count = map(int, sys.argv[1:])
    store = redis.Redis(port=redis_port, retry=Retry(NoBackoff(), 0), socket_timeout=2)
    KEYS = ["".join(letters) for letters in islice(product(ascii_lowercase, repeat=2), count - 2)]
    app.run(port=port)
