import os

import pg_timeout
import requests
from flask import Flask, request
from psycopg2.extensions import set_wait_callback
from sqlalchemy import create_engine, text

FIXED = os.environ.get("FIXED") == "1"
app = Flask(__name__)
API = f"http://127.0.0.1:{os.environ['API']}"
set_wait_callback(pg_timeout.wait)
engine = create_engine(
    f"postgresql://postgres@127.0.0.1:{os.environ['DB']}/postgres",
    pool_timeout=2,
    pool_pre_ping=True,
)


@app.get("/health")
def health():
    return "ok"


def store(ref, state):
    statement = "insert into orders values (:ref, :state) on conflict (ref) do update set state = :state"
    with engine.connect().execution_options(isolation_level="AUTOCOMMIT") as db:
        db.execute(text(statement), {"ref": ref, "state": state})


@app.post("/orders")
def order():
    ref = request.json["ref"]
    if FIXED:
        store(ref, "pending")  # No charge without a row that explains it.
    requests.post(
        f"{API}/records", json={"ref": ref}, headers={"Idempotency-Key": ref}, timeout=2
    ).raise_for_status()
    store(ref, "paid")
    return {"ref": ref}, 201
