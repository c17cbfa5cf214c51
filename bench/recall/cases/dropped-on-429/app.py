import os
import time

import requests
from flask import Flask, request

FIXED = os.environ.get("FIXED") == "1"
app = Flask(__name__)
API = f"http://127.0.0.1:{os.environ['API']}"


@app.get("/health")
def health():
    return "ok"


@app.post("/alerts")
def alert():
    """Answers 503 if the sender should try again later."""
    ref = request.json["ref"]
    for pause in (0.2, 0.4, 0):
        try:
            answer = requests.post(
                f"{API}/records", json={"ref": ref}, headers={"Idempotency-Key": ref}, timeout=1.5
            )
        except requests.RequestException:
            time.sleep(pause)  # backoff
            continue
        if FIXED and answer.status_code == 429:
            time.sleep(int(answer.headers.get("Retry-After", 1)))  # as the receiver asks
        elif answer.status_code >= 500:
            time.sleep(pause)  # backoff
        else:  # The weak form takes 429 for final, as any other 4xx.
            return {"ref": ref}, 202
    return "Not delivered.", 503
