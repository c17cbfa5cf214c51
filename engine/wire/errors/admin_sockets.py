"""Connects to the admin socket of a server on this host."""

import asyncio

from engine.wire import NotConnected


async def connect(path: str) -> tuple[asyncio.StreamReader, asyncio.StreamWriter]:
    """Connects to a Unix socket. Raises NotConnected with one text for all causes, to hide what is at the path."""
    try:
        return await asyncio.open_unix_connection(path)
    except (OSError, ValueError):
        raise NotConnected("can't connect to the admin socket; check its path and permissions") from None
