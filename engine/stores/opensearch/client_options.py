"""The API of an OpenSearch or Elasticsearch node, by the connection of its service."""

import re

from engine.secrets import revealed_path
from engine.stores.opensearch.protocol import Api, with_api_key
from engine.target import Node
from engine.target.clients import http_pool


def api_of(node: Node, connections: int) -> Api:
    """Returns a client for the node. The connection's path, without a health page, is a proxy's prefix."""
    connection = node.connection
    headers = {"Accept": "application/json", **with_api_key(connection.request_headers())}
    if connection.host:
        headers["Host"] = connection.host
    prefix = re.split(r"/_|\?", revealed_path(connection.path))[0].rstrip("/")
    return Api(http_pool(node, connections), headers, prefix)
