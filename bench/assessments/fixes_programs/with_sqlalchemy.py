"""Keeps one session for all requests."""

import sys

from flask import Flask
from sqlalchemy import create_engine, select
from sqlalchemy.orm import Session

app = Flask(__name__)
app.add_url_rule("/", "health", lambda: "ok")
url = f"postgresql+psycopg://postgres@127.0.0.1:{sys.argv[2]}/board"  # in UTF-8
engine = create_engine(url)
session = Session(engine)


@app.get("/product")
def product():
    return [session.scalar(select(1))]


app.run(port=int(sys.argv[1]), threaded=False)
