"""Waits for jobs in Redis."""

import os
import time

import redis

queue = redis.Redis.from_url(os.environ["REDIS_URL"])
while True:
    try:
        queue.blpop(["jobs"], timeout=2)
    except redis.RedisError:
        time.sleep(1)  # before it reconnects
