"""Sends a task with the default options of the broker."""

import sys

from celery import Celery
from flask import Flask

app = Flask(__name__)
app.add_url_rule("/", "health", lambda: "ok")
jobs = Celery("shop", broker=f"redis://127.0.0.1:{sys.argv[2]}")


@jobs.task
def count_view():
    pass


@app.get("/product")
def product():
    return count_view.delay().id


app.run(port=int(sys.argv[1]))
