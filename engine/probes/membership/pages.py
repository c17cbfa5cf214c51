"""Reads a JSON page of a node."""

import json
from typing import Any

from engine.target import Node
from engine.target.clients import http_pool
from engine.wire import Lost


async def get(node: Node, path: str) -> Any:
    """Returns a node's page as parsed JSON. Raises WireError, or ValueError if it is not JSON."""
    async with http_pool(node, 1) as pool:
        answer = await pool.request("GET", path, headers=node.connection.request_headers())
    if answer.status != 200:
        raise Lost(f"status {answer.status} for {path}")
    return json.loads(answer.body)
