import os
from contextlib import closing

import pg_timeout
import psycopg2
from flask import Flask, request
from psycopg2.extensions import TRANSACTION_STATUS_IDLE, set_wait_callback

FIXED = os.environ.get("FIXED") == "1"
app = Flask(__name__)
DSN = f"host=127.0.0.1 port={os.environ['DB']} user=postgres options=-cidle_in_transaction_session_timeout=5s"
set_wait_callback(pg_timeout.wait)


class Database:
    def __init__(self):
        self.connect()

    def connect(self):
        self.connection = psycopg2.connect(DSN)
        self.connection.autocommit = True

    def close(self):
        self.connection.close()

    def run(self, statement, *values):
        in_transaction = self.connection.get_transaction_status() != TRANSACTION_STATUS_IDLE
        try:
            self.connection.cursor().execute(statement, values)
        except psycopg2.OperationalError:
            if FIXED and in_transaction:
                raise  # The earlier statements are gone with the connection.
            self.close()
            self.connect()
            self.connection.cursor().execute(statement, values)


@app.get("/health")
def health():
    return "ok"


@app.post("/transfers")
def transfer():
    ref = request.json["ref"]
    with closing(Database()) as db:
        db.run("begin")
        db.run("insert into debits values (%s) on conflict do nothing", ref)
        db.run("insert into credits values (%s) on conflict do nothing", ref)
        db.run("commit")
    return {"ref": ref}, 201
