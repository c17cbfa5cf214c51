"""Calls without a timeout."""

import sys

import requests
from flask import Flask

app = Flask(__name__)
app.add_url_rule("/", "health", lambda: "ok")
url = f"http://127.0.0.1:{sys.argv[2]}/"


@app.get("/product")
def product():
    return requests.get(url).text


app.run(port=int(sys.argv[1]))
