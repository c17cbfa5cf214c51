import os

import requests
from fastapi import FastAPI, HTTPException
from fastapi.concurrency import run_in_threadpool

FIXED = os.environ.get("FIXED") == "1"
API = f"http://127.0.0.1:{os.environ['API']}"
app = FastAPI()


@app.get("/health")
def health():
    return "ok"


@app.get("/products")
async def products():
    return ["tea", "rice"]


def shipping_rate():
    try:
        answer = requests.get(f"{API}/rate", timeout=2)
        answer.raise_for_status()
    except requests.RequestException as error:
        raise HTTPException(503, "Shipping is unavailable.") from error
    return answer.json()


@app.get("/quote")
async def quote():
    return await run_in_threadpool(shipping_rate) if FIXED else shipping_rate()
