"""Queries without a timeout."""

import sys

from aiohttp import web
from sqlalchemy import select
from sqlalchemy.ext.asyncio import AsyncSession, create_async_engine

url = f"postgresql+asyncpg://postgres@127.0.0.1:{sys.argv[2]}/board"
engine = create_async_engine(url)


async def health(request):
    return web.Response(text="ok")


async def product(request):
    async with AsyncSession(engine) as session:
        return web.json_response([await session.scalar(select(1))])


app = web.Application()
app.add_routes([web.get("/", health), web.get("/product", product)])
web.run_app(app, host="127.0.0.1", port=int(sys.argv[1]), shutdown_timeout=1)
