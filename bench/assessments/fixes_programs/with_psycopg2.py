"""Connects for each request, without a timeout."""

import sys
from contextlib import closing

import psycopg2
from flask import Flask

app = Flask(__name__)
app.add_url_rule("/", "health", lambda: "ok")
url = f"postgresql://postgres@127.0.0.1:{sys.argv[2]}/postgres"


@app.get("/product")
def product():
    with closing(psycopg2.connect(url)) as connection, connection.cursor() as cursor:
        cursor.execute("SELECT 1")
        return list(cursor.fetchone())


app.run(port=int(sys.argv[1]))
