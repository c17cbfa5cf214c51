"""Calls without a timeout."""

import sys
from urllib.request import urlopen

from flask import Flask

app = Flask(__name__)
app.add_url_rule("/", "health", lambda: "ok")
url = f"http://127.0.0.1:{sys.argv[2]}/"


@app.get("/product")
def product():
    with urlopen(url) as response:
        return response.read()


app.run(port=int(sys.argv[1]))
