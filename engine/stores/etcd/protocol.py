"""The JSON gateway of an etcd member, logged in to where a user is given."""

import asyncio
from dataclasses import dataclass, field

import orjson

from engine.formats.json_object import Json
from engine.target import Node
from engine.wire import WANTS_PASSWORD, WANTS_TLS, WRONG_PASSWORD, Diagnosis, Lost, NotConnected
from engine.wire.errors import quoted_bodies
from engine.wire.http import Http, Response, encode
from engine.wire.http_body import Skim
from engine.wire.words import error_of

STATUS = "/v3/maintenance/status"
NOT_ETCD = "not a response from an etcd member"
ADVICE = {
    "invalid user ID or password": WRONG_PASSWORD,
    "user name is empty": WANTS_PASSWORD,
    "HTTP request to an HTTPS server": WANTS_TLS,
    "CommonName of client": Diagnosis(
        "together with a login, etcd accepts only a client certificate without a common name"
    ),
}
OUTDATED = (b"invalid auth token", b"revision in header is old")  # of a token: etcd has done nothing then
OF_LEARNER = (
    "not supported for learner"  # in the answer to all requests except for the status and local reads
)


@dataclass(eq=False)
class Etcd(Http):
    login: tuple[str, str] = ("", "")  # user and password, in plain text
    _token: bytes = field(default=b"", init=False)
    _logging_in: asyncio.Lock = field(default_factory=asyncio.Lock, init=False)

    async def exchange(self, data: bytes, *, head: bool = False, skim: Skim | None = None) -> Response:
        """Sends a request with the login token, and logs in again once if the token has expired."""
        if not self.login[0]:
            return await super().exchange(data, head=head, skim=skim)
        token = self._token or await self._log_in(b"")
        answer = await super().exchange(_add_token(data, token), head=head, skim=skim)
        if answer.status != 200 and any(text in answer.body for text in OUTDATED):
            answer = await super().exchange(_add_token(data, await self._log_in(token)), head=head, skim=skim)
        return answer

    async def post(self, path: str) -> Json:
        """Returns the answer to a request without arguments, also one with an error. Raises WireError."""
        answer = await self.request("POST", path, b"{}")
        try:
            return {**orjson.loads(answer.body)}
        except (orjson.JSONDecodeError, TypeError):
            raise Lost(NOT_ETCD) from None

    async def is_learner(self) -> bool:
        """Returns whether this member is a non-voting learner. Raises WireError."""
        return bool((await self.post(STATUS)).get("isLearner"))

    async def _log_in(self, old: bytes) -> bytes:
        """Returns a login token that replaces the expired `old` one. Raises NotConnected."""
        user, password = self.login
        body = orjson.dumps({"name": user, "password": password})
        try:
            async with self._logging_in:
                if self._token == old:
                    data = encode("POST", f"{self.host}:{self.port}", "/v3/auth/authenticate", body)
                    answer = await super().exchange(data)
                    if answer.status != 200 and OF_LEARNER.encode() in answer.body:
                        return b""  # a learner takes no login, and tells its status without one
                    if answer.status != 200:
                        raise NotConnected(describe_error(answer.status, answer.body))
                    self._token = str(orjson.loads(answer.body)["token"]).encode()
                return self._token
        except (Lost, asyncio.CancelledError) as error:
            raise NotConnected(str(error) or "no login in time") from None
        except (orjson.JSONDecodeError, KeyError, TypeError):
            raise NotConnected(NOT_ETCD) from None


def _add_token(data: bytes, token: bytes) -> bytes:
    line, _, rest = data.partition(b"\r\n")
    return b"%s\r\nAuthorization: %s\r\n%s" % (line, token, rest)


def describe_error(status: int, body: bytes) -> str:
    """Describes an error response in etcd's own words, with a remedy if one is known."""
    message = error_of(body, {})
    for part, advice in ADVICE.items():
        if part.encode() in body:
            return advice.quoting(message)
    return quoted_bodies.wrong_status(status, message)


def etcd_client(node: Node, connections: int) -> Etcd:
    connection = node.connection
    return Etcd(
        node.host,
        node.port,
        connections,
        tls=connection.context(),
        server_name=connection.server_name,
        login=connection.login(),
    )
