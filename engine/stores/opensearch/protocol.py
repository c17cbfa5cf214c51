"""The REST API of a node of OpenSearch 1 to 3, or of Elasticsearch 7 to 9."""

import re
from base64 import b64decode
from collections.abc import Mapping
from contextlib import suppress
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlencode

import orjson

from engine.formats.json_object import Json
from engine.wire import WANTS_LOGIN, Lost
from engine.wire.closing import Closing
from engine.wire.errors import quoted_bodies
from engine.wire.http import Http, Response
from engine.wire.words import error_of, excerpt

ODD = "not a response from OpenSearch or Elasticsearch"
ACTIVE = ("STARTED", "RELOCATING")  # the states of a shard's copy that has all acknowledged writes
_API_KEY = re.compile(rb"[\w-]{20}:[\w-]{22}")  # ID and secret, which Elasticsearch hands out in base64


class ErrorStatus(Lost):
    """The node answered with an error. `type` is its name for it, such as `index_not_found_exception`."""

    def __init__(self, text: str, status: int, type: str) -> None:
        super().__init__(text)
        self.status, self.type = status, type


@dataclass(frozen=True)
class Api(Closing):
    """Sends each request once. `prefix` is the path under which a reverse proxy serves the API."""

    pool: Http
    headers: Mapping[str, str]
    prefix: str = ""

    async def ask(self, method: str, path: str, body: Json | None = None, **query: str) -> Json:
        """Sends a request and returns its JSON answer. Raises WireError."""
        url = f"{self.prefix}{path}?{urlencode(query, safe=',*')}" if query else self.prefix + path
        if body is None:
            answer = await self.pool.request(method, url, headers=self.headers)
        else:
            headers = {**self.headers, "Content-Type": "application/json"}
            answer = await self.pool.request(method, url, orjson.dumps(body), headers)
        document = None
        with suppress(orjson.JSONDecodeError):
            document = orjson.loads(answer.body)
        if not isinstance(document, dict):
            raise Lost(ODD) if answer.status < 300 else self._error(answer, None)
        if answer.status >= 300 and not (answer.status == 408 and "timed_out" in document):
            raise self._error(answer, document.get("error"))
        return document

    async def health(self, index: str = "", **query: str) -> Json:
        """Returns the health of the cluster or one index. By default, it does not wait for a manager."""
        health = await self.ask(
            "GET", f"/_cluster/health/{index}".rstrip("/"), None, **{"timeout": "0s", **query}
        )
        if health.get("status") not in ("green", "yellow", "red"):
            raise Lost(ODD)
        return health

    async def node_id(self) -> str:
        (found,) = (await self.ask("GET", "/_nodes/_local/http", filter_path="nodes.*.name"))["nodes"]
        return str(found)

    async def close(self) -> None:
        await self.pool.close()

    def _error(self, answer: Response, error: Any) -> ErrorStatus:
        status, type = answer.status, ""
        if isinstance(error, dict) and "type" in error:
            type = str(error["type"])
            # The name of the index would push the cause out of the excerpt.
            reason = re.sub(r"^index \[[^]]*\] (?=blocked)", "", str(error.get("reason") or ""))
            words = excerpt(f"{type}: {reason}", self.headers)
        else:
            words = error_of(answer.body, self.headers)
        if status == 401:
            return ErrorStatus(WANTS_LOGIN.within("status 401: "), status, type)
        return ErrorStatus(quoted_bodies.wrong_status(status, words.rstrip(": ")), status, type)


def with_api_key(headers: Mapping[str, str]) -> dict[str, str]:
    """Returns the headers, with the scheme `ApiKey` in place of `Bearer` if the token is an API key."""
    scheme, _, token = headers.get("Authorization", "").partition(" ")
    if scheme == "Bearer" and token.startswith("ApiKey "):
        return {**headers, "Authorization": token}
    with suppress(ValueError):
        if scheme == "Bearer" and _API_KEY.fullmatch(b64decode(token, validate=True)):
            return {**headers, "Authorization": f"ApiKey {token}"}
    return dict(headers)
