import asyncio
from contextlib import suppress
from dataclasses import dataclass, field
from typing import Any, ClassVar

import orjson

from engine._secrets import revealed_path, sealed_path
from engine.calls import Answer, Call, DataSpec
from engine.clients import Client, Dataset, Failed, Unknown
from engine.clients._http_templates import fill_body, fill_path, find
from engine.clients._over_http import HttpSession
from engine.json_object import Json
from engine.parameters import param
from engine.target import Target
from engine.target.clients import http_pool
from engine.target.connection import revealed, sealed
from engine.wire._errors import quoted_bodies
from engine.wire.http import Http as Pool
from engine.wire.http import Response, encode
from engine.wire.words import error_of, excerpt

READS, WRITES = ("read", "get"), ("write", "put")
FIRST_READ_TIMEOUT = 2.0  # seconds
KEPT = "the HTTP client deletes keys only with the option remove"


@dataclass(frozen=True)
class Http(Client):
    """A key-value service over HTTP. Templates with {key} and {value} define the requests."""

    read: str = param("GET /{key}", help="Method and path of a read.")
    write: str = param("PUT /{key}", help="Method and path of a write.")
    body: str = param("{value}", help="Body of a write.")
    headers: Json = param({}, help="Request headers, for example {Content-Type: application/json}.")
    value: str = param(
        "",
        help="Path of the value in the response, dotted as in items.0.value, or JMESPath. Default: the whole body.",
    )
    version: str = param("", help="Path of the version in the response. Default: none.")
    missing: list[str] = param(["404"], unit="names", help="Status codes of a read of a missing key.")
    fails: list[str] = param(
        ["400", "401", "403", "404", "405", "412", "413", "422", "429"],
        unit="names",
        help="Status codes of a write that did not happen. Others but 2xx count as unknown.",
    )
    remove: str = param("", help="Method and path that delete a key after the run. Default: keys are kept.")
    keeps: ClassVar[frozenset[str]] = frozenset({"register", "kv"})
    replicas: ClassVar[str] = (
        "over HTTP every node is asked alike; leave read_from at leader, and choose a placement"
    )

    def __post_init__(self) -> None:
        object.__setattr__(self, "headers", sealed(self.headers))
        for name in ("read", "write", "remove"):
            method, _, path = getattr(self, name).partition(" ")
            if getattr(self, name) and (not method.isalpha() or not path.startswith("/")):
                raise ValueError(f"{name} must be a method and a path, as in GET /kv/{{key}}, not {method!r}")
            template = path + self.body if name == "write" else path
            if getattr(self, name) and "{key}" not in template:
                raise ValueError(f"{name} must name the {{key}}, as in GET /kv/{{key}}")
            object.__setattr__(self, name, sealed_path(getattr(self, name)))

    def open(self, target: Target, use: DataSpec) -> Dataset:
        return _Dataset(target, use, self, kept="" if self.remove else KEPT)


@dataclass(eq=False)
class _Dataset(Dataset):
    client: Http
    sent: set[str] = field(default_factory=set)  # keys that may exist
    written: set[str] = field(default_factory=set)  # keys with an acknowledged write
    absent: Response | None = None  # the answer for a key that does not exist
    matched: bool = False  # the value path has found a value

    def key(self, name: object) -> str:
        """Without slashes, because not every service allows them in a key."""
        return f"{self.use.prefix}-{name}".replace("/", "-")

    def session(self, number: int, *, last: bool = False) -> "_Session":
        nodes = [http_pool(node, connections=2) for node in self.target.nodes]
        return _Session(self.target, nodes, self.place(number), self)

    async def prepare(self) -> None:
        """Learns how the service says that a key does not exist, to tell that from errors later."""
        with suppress(Failed, Unknown, TimeoutError):
            async with asyncio.timeout(FIRST_READ_TIMEOUT), self.session(0) as session:
                answer = await session.ask(self.client.read, self.key(next(iter(self.use.keys), "k0")))
                if _good(answer) or str(answer.status) in self.client.missing:
                    self.absent = answer

    def is_absent(self, key: str, answer: Response) -> bool:
        """Whether an answer without a value says that the key does not exist.

        It may be an error instead, such as the 404 of a gateway that has lost its route.
        """
        if key not in self.written:
            return True
        if _good(answer) and not self.matched:
            return False
        if self.absent is None or self.absent.status != answer.status:
            return not _good(answer) and (self.absent is None or not _good(self.absent))
        return _shape(answer.body) == _shape(self.absent.body)

    async def remove(self) -> None:
        if not self.client.remove:
            return
        async with self.session(next(self.attempts)) as session:
            for key in sorted(self.sent):
                answer = await session.ask(self.client.remove, key)
                if not _good(answer) and str(answer.status) not in self.client.missing:
                    raise Unknown(session.error(answer))
                self.sent.remove(key)


@dataclass(eq=False)
class _Session(HttpSession):
    dataset: _Dataset

    def __post_init__(self) -> None:
        self.headers = {**self.target.connection.request_headers(), **revealed(self.dataset.client.headers)}
        client = self.dataset.client
        self.requests = {line: revealed_path(line) for line in (client.read, client.write, client.remove)}

    def host(self, node: Pool) -> str:
        return self.target.connection.host or f"{node.host}:{node.port}"

    async def call(self, call: Call) -> Answer:
        key = self.dataset.key(call.key)
        if call.f in READS:
            try:
                return await self._read(key)
            except Unknown as unknown:
                raise Failed(str(unknown)) from None  # a read changes nothing
        if call.f not in WRITES:
            raise Failed(f"a service over HTTP has no {call.f}")
        return await self._write(key, call.value)

    async def _write(self, key: str, value: Any) -> Answer:
        dataset, client = self.dataset, self.dataset.client
        dataset.sent.add(key)
        answer = await self.ask(client.write, key, value, client.body)
        if not _good(answer):
            raise (Failed if str(answer.status) in client.fails else Unknown)(self.error(answer))
        dataset.written.add(key)
        return Answer(value, self._version(answer))

    async def _read(self, key: str) -> Answer:
        dataset, client = self.dataset, self.dataset.client
        answer = await self.ask(client.read, key)
        if str(answer.status) in client.missing and dataset.is_absent(key, answer):
            return Answer(None)
        if not _good(answer):
            raise Failed(self.error(answer))
        text = answer.text
        value = find(_json(text), client.value) if client.value else text
        if value is not None:
            dataset.matched = True
        elif not dataset.is_absent(key, answer):
            shown = (
                (excerpt(text, self.headers) or "an empty answer") if self.target.quotable else "the answer"
            )
            raise Failed(f"the value path matches nothing: {client.value} in {shown}")
        return Answer(self._parse(value), self._version(answer))

    def _parse(self, value: Any) -> Any:
        """Registers hold whole numbers, which a service may return as text."""
        if self.dataset.use.what == "register" and isinstance(value, str):
            return int(value) if value.strip().removeprefix("-").isdecimal() else value
        return value

    def _version(self, answer: Response) -> int | None:
        """None without a path, or if it leads to no number."""
        path = self.dataset.client.version
        text = str(find(_json(answer.text), path)) if path else ""
        return int(text) if text.isdecimal() else None

    def error(self, answer: Response) -> str:
        words = error_of(answer.text.encode(), self.headers) if self.target.quotable else ""
        return quoted_bodies.wrong_status(answer.status, words)

    async def ask(self, request: str, key: str, value: Any = "", body: str = "") -> Response:
        """`request` and `body` are templates."""
        method, _, path = self.requests[request].partition(" ")
        values = {"key": key, "value": value}
        kind = next((text for name, text in self.headers.items() if name.lower() == "content-type"), "")
        path, body = fill_path(path, values), fill_body(body, values, kind)
        with self.next_node() as node:
            answer = await node.exchange(encode(method, self.host(node), path, body.encode(), self.headers))
        if answer.status >= 500:
            self.place.failed()
        return answer


def _good(answer: Response) -> bool:
    return 200 <= answer.status < 300


def _json(body: bytes | str) -> Any:
    """None if the body is not JSON."""
    with suppress(orjson.JSONDecodeError):
        return orjson.loads(body)
    return None


def _shape(body: bytes) -> object:
    """What two answers of one kind have in common, whatever key or time they name."""
    data = _json(body)
    return set(data) if isinstance(data, dict) else (type(data), body.strip()[:1] == b"<", not body.strip())
