"""Reads the greeting of a NATS server, and connects to one server with nats-py."""

from collections.abc import Awaitable, Callable
from typing import Any

import orjson

from engine.formats.json_object import Json
from engine.stores.nats.client_options import nats_options
from engine.target import Node
from engine.wire.once import ask

LOGIN_REFUSED = "Authorization Violation"


async def read_greeting(node: Node) -> Json:
    """Returns the server's INFO message, which needs no login. Raises WireError or ValueError."""
    greeting = await ask(node.host, node.port, b"", lambda data: b"\r\n" in data)
    return dict(orjson.loads(greeting.partition(b"\r\n")[0].removeprefix(b"INFO ")))


async def connect_once(node: Node, on_error: Callable[[Exception], Awaitable[None]], **options: Any) -> Any:
    """Returns a connection that never reconnects. Raises the errors of nats-py, or OSError."""
    import nats

    return await nats.connect(
        f"nats://{node.host}:{node.port}",
        allow_reconnect=False,
        max_reconnect_attempts=1,  # with 0 it tries the first connection for ever
        reconnect_time_wait=0,
        name="chaosboard",
        error_cb=on_error,
        **nats_options(node),
        **options,
    )
