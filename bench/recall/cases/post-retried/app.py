import os

import requests
from flask import Flask, request
from requests.adapters import HTTPAdapter, Retry

FIXED = os.environ.get("FIXED") == "1"
app = Flask(__name__)
API = f"http://127.0.0.1:{os.environ['API']}"
client = requests.Session()
retry = Retry(total=2, backoff_factor=0.2, allowed_methods=["GET", "POST"], status_forcelist=[502, 503])
client.mount("http://", HTTPAdapter(max_retries=retry))


@app.get("/health")
def health():
    return "ok"


@app.post("/orders")
def order():
    ref = request.json["ref"]
    headers = {"Idempotency-Key": ref} if FIXED else {}
    try:
        client.post(f"{API}/records", json={"ref": ref}, headers=headers, timeout=1.5).raise_for_status()
    except requests.RequestException:
        return "The payment failed.", 502
    return {"ref": ref}, 201
