"""Has turned the default timeout off."""

import sys

import httpx
from flask import Flask

app = Flask(__name__)
app.add_url_rule("/", "health", lambda: "ok")
url = f"http://127.0.0.1:{sys.argv[2]}/"
client = httpx.Client(timeout=None)


@app.get("/product")
def product():
    return client.get(url).text


app.run(port=int(sys.argv[1]))
