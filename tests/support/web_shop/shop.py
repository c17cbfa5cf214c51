"""A Flask shop. Only /products calls the stores. With FIXED, it times out on its cache and works without it."""

import os

import psycopg
import redis
from flask import Flask
from redis.backoff import NoBackoff
from redis.retry import Retry

FIXED = bool(os.environ.get("FIXED"))
TIMEOUT = 0.1 if FIXED else None

app = Flask(__name__)
cache = redis.Redis.from_url(
    os.environ["REDIS_URL"],
    socket_timeout=TIMEOUT,
    socket_connect_timeout=TIMEOUT,
    retry=Retry(NoBackoff(), 0),
)


@app.get("/")
def home():
    return '<h1>Shop</h1><a href="/about">About</a> <a href="/products">Products</a>'


@app.get("/about")
def about():
    return "<h1>About</h1>"


@app.get("/products")
def products():
    try:
        cache.incr("views")
    except redis.RedisError:
        if not FIXED:
            raise
    with psycopg.connect(os.environ["DATABASE_URL"], autocommit=True) as database:
        return {"products": [name for (name,) in database.execute("SELECT name FROM products")]}
