import os
import time

import requests
from flask import Flask
from requests.adapters import HTTPAdapter, Retry

FIXED = os.environ.get("FIXED") == "1"
API = f"http://127.0.0.1:{os.environ['API']}"
ATTEMPTS = 1 if FIXED else 4
app = Flask(__name__)
client = requests.Session()
retry = Retry(
    total=2, connect=1, read=1, backoff_factor=0.1, backoff_jitter=0.1, status_forcelist=[429, 500, 502, 503]
)
client.mount("http://", HTTPAdapter(max_retries=retry))


@app.get("/health")
def health():
    return "ok"


@app.get("/rate")
def rate():
    for attempt in range(ATTEMPTS):
        time.sleep(0.05 * attempt)  # backoff
        try:
            answer = client.get(f"{API}/rate", timeout=1)
            answer.raise_for_status()
            return answer.json()
        except requests.RequestException as error:
            app.logger.warning("rates failed: %s", error)
    return "Try again later.", 503
