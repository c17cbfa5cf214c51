"""Connects once, at its start."""

import sys

import psycopg
from flask import Flask

app = Flask(__name__)
app.add_url_rule("/", "health", lambda: "ok")
url = f"postgresql://postgres@127.0.0.1:{sys.argv[2]}/postgres"
connection = psycopg.connect(url, autocommit=True)


@app.get("/product")
def product():
    return list(connection.execute("SELECT 1").fetchone())


app.run(port=int(sys.argv[1]))
