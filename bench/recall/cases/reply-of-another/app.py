import asyncio
import os

from fastapi import FastAPI, HTTPException
from redis import RedisError
from redis.asyncio import Redis

app = FastAPI()
store = Redis(host="127.0.0.1", port=int(os.environ["REDIS"]), decode_responses=True)


@app.get("/health")
async def health():
    return "ok"


async def in_time(command):
    try:
        return await asyncio.wait_for(command, 1)
    except (TimeoutError, RedisError, OSError) as error:
        raise HTTPException(503, "The store is not available.") from error


@app.put("/pastes/{name}", status_code=204)
async def write(name: str, paste: dict):
    await in_time(store.hset("pastes", name, paste["text"]))


@app.get("/pastes/{name}")
async def read(name: str):
    if (text := await in_time(store.hget("pastes", name))) is None:
        raise HTTPException(404)
    return {"text": text}
