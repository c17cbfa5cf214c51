"""What the connection of an HTTP service says about its leader and its data.

`json_path` and `roles` need packages that bare remote hosts lack, so they are not imported here.
"""

from engine.target.http.sealing import seal_headers, seal_request, split_request
from engine.target.http.settings import HEADER, REQUESTS, DataRequests, LeaderRequest

__all__ = [
    "HEADER",
    "REQUESTS",
    "DataRequests",
    "LeaderRequest",
    "json_path",
    "roles",
    "seal_headers",
    "seal_request",
    "split_request",
]
