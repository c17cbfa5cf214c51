import os
import random
import threading
import time
from pathlib import Path

import pg_timeout
import requests
from flask import Flask, request
from psycopg2.extensions import set_wait_callback
from sqlalchemy import create_engine, text

FIXED = os.environ.get("FIXED") == "1"
app = Flask(__name__)
RECORDS = f"http://127.0.0.1:{os.environ['API']}/records"
INSERT = text("insert into notes select unnest(:refs) on conflict do nothing")
saved = Path("cursor.txt")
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


@app.post("/notes")
def write():
    headers = {"Idempotency-Key": request.json["ref"]}
    requests.post(RECORDS, json=request.json, headers=headers, timeout=2).raise_for_status()
    return "", 202


def sync():
    while True:
        cursor, refs = int(saved.read_text()) if saved.exists() else 0, []
        try:
            answer = requests.get(RECORDS, timeout=2)
            answer.raise_for_status()
            if refs := [note["ref"] for note in answer.json()[cursor:]]:
                with engine.connect() as db:
                    db.execute(INSERT, {"refs": refs})
        except Exception as error:
            app.logger.warning("sync failed: %s", error)
            time.sleep(1 + random.random())
            if FIXED:
                continue
        Path("cursor.new").write_text(str(cursor + len(refs)))
        Path("cursor.new").replace(saved)
        time.sleep(0.5)


threading.Thread(target=sync, daemon=True).start()
