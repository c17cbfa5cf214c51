"""Uses the defaults of redis-py 5, which has no timeout."""

import sys

import redis
from flask import Flask

app = Flask(__name__)
app.add_url_rule("/", "health", lambda: "ok")
cache = redis.Redis("127.0.0.1", int(sys.argv[2]))


@app.get("/product")
def product():
    return [cache.incr("views")]


app.run(port=int(sys.argv[1]))
