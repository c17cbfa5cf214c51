import os

import pg_timeout
from flask import Flask
from psycopg2.extensions import set_wait_callback
from sqlalchemy import create_engine, text

FIXED = os.environ.get("FIXED") == "1"
app = Flask(__name__)
set_wait_callback(pg_timeout.wait)
engine = create_engine(
    f"postgresql://postgres@127.0.0.1:{os.environ['DB']}/postgres",
    pool_timeout=2,
    pool_pre_ping=FIXED,  # Without it, each worker fails one request after the database is back.
)


@app.get("/health")
def health():
    return "ok"


@app.get("/products")
def products():
    with engine.connect() as db:
        return list(db.scalars(text("select name from products")))
