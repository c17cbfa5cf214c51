import os
import random
import threading
import time

import redis
import requests
from flask import Flask, request

FIXED = os.environ.get("FIXED") == "1"
app = Flask(__name__)
API = f"http://127.0.0.1:{os.environ['API']}"
store = redis.Redis("127.0.0.1", int(os.environ["REDIS"]), socket_timeout=2, decode_responses=True)


@app.get("/health")
def health():
    return "ok"


@app.post("/invoices")
def accept():
    store.sadd("unbooked", request.json["ref"])
    return "", 202


def book():
    lock = store.lock("booking", timeout=3 if FIXED else None)
    if not lock.acquire(blocking=False):
        return  # Another instance is at work.
    try:
        for ref in store.smembers("unbooked"):
            headers = {"Idempotency-Key": ref}
            requests.post(f"{API}/records", json={"ref": ref}, headers=headers, timeout=2).raise_for_status()
            store.srem("unbooked", ref)
    finally:
        lock.release()


def schedule():
    while True:
        try:
            book()
        except (redis.RedisError, requests.RequestException) as error:
            app.logger.warning("booking failed: %s", error)
            time.sleep(1 + random.random())
        time.sleep(0.5)


threading.Thread(target=schedule, daemon=True).start()
