import os
import threading
import time

import redis
from flask import Flask, request

FIXED = os.environ.get("FIXED") == "1"
app = Flask(__name__)
store = redis.Redis("127.0.0.1", int(os.environ["REDIS"]), socket_timeout=1, retry_on_timeout=True)
buffer = []


@app.get("/health")
def health():
    return "ok"


def flush():
    while True:
        time.sleep(2)  # the interval between flushes
        if batch := buffer.copy():
            try:
                store.sadd("events", *batch)
                del buffer[: len(batch)]
            except redis.RedisError as error:
                app.logger.warning("flush failed: %s", error)


@app.post("/events")
def track():
    if FIXED:
        store.sadd("events", request.json["ref"])
    else:
        buffer.append(request.json["ref"])
    return "", 202


threading.Thread(target=flush, daemon=True).start()
