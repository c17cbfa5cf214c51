"""The weakness is in the library: the fixed form has a later Celery, see case.yaml."""

import os
from pathlib import Path

from celery import Celery
from flask import Flask, request

app = Flask(__name__)
jobs = Celery("app", broker=f"redis://127.0.0.1:{os.environ['REDIS']}")
jobs.conf.broker_transport_options = {"socket_timeout": 2, "socket_connect_timeout": 2, "max_retries": 0}
jobs.conf.task_publish_retry = False
jobs.conf.broker_pool_limit = 32
sent = Path("sent.txt")
sent.touch()


@jobs.task
def mail(ref):
    with sent.open("a") as lines:
        print(ref, file=lines)


@app.get("/health")
def health():
    return "ok"


@app.post("/signups")
def signup():
    mail.delay(request.json["ref"])
    return "", 202


@app.get("/mails")
def mails():
    return sent.read_text().split()
