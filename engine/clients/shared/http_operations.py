"""The operations of the HTTP client on one node, and what its responses mean."""

import asyncio
import base64
import re
from collections.abc import Awaitable, Callable, Iterable
from dataclasses import dataclass, field
from typing import Any, TypeVar

from engine.clients import Failed, Unknown, outcome
from engine.clients.shared.http_templates import fill_body, fill_header, fill_path
from engine.records.calls import MISMATCH, Answer
from engine.secrets import revealed_path, secrets_of_path
from engine.target import Node
from engine.target.clients import http_pool
from engine.target.connection import reveal_headers
from engine.target.http import HEADER, REQUESTS, DataRequests, json_path
from engine.wire import WireError
from engine.wire.errors import quoted_bodies
from engine.wire.http import Response, encode
from engine.wire.words import error_of, excerpt

T = TypeVar("T")
PARALLEL = 8  # requests at once, when all keys of a set are read or removed
NO_CONTENT, GONE = 204, 410  # these statuses never come with a value


class Mismatch(Failed):
    """A compare-and-set met another value, so the node works."""


@dataclass(eq=False)
class Keys:
    """What all clients of a run know about its keys."""

    prefix: str
    holds_numbers: bool  # which a service may return as text
    sent: set[str] = field(default_factory=set)  # keys that may exist
    written: set[str] = field(default_factory=set)  # keys with an acknowledged write
    absent: Response | None = None  # the response for a key that does not exist
    matched: bool = False  # the JSON path has found a value

    def key(self, name: object) -> str:
        """Returns the run's key for a name, without slashes, which not every service allows."""
        return f"{self.prefix}-{name}".replace("/", "-")

    def without_names(self, text: str) -> str:
        """Returns the text with all of the run's keys removed."""
        return re.sub(re.escape(self.key("")) + r"[\w-]*", "", text)

    def is_absent(self, key: str, response: Response) -> bool:
        """Returns whether a response without a value says that the key does not exist.

        It may be an error instead, such as the 404 of a gateway that has lost its route.
        """
        if key not in self.written:
            return True
        if _is_success(response) and not self.matched:
            return False
        if self.absent is None or self.absent.status != response.status:
            return not _is_success(response) and (self.absent is None or not _is_success(self.absent))
        return _shape(response.body) == _shape(self.absent.body)


class Operations:
    """The operations of a workload on one HTTP node. Each raises Failed or Unknown."""

    def __init__(self, node: Node, requests: DataRequests, keys: Keys) -> None:
        self.node, self.requests, self.keys = node, requests, keys
        self._headers = {**node.connection.request_headers(), **reveal_headers(requests.headers)}
        self._templates = {name: tuple(map(revealed_path, requests.parts(name))) for name in REQUESTS}
        self._secrets = secrets_of_path(" ".join(part for name in REQUESTS for part in requests.parts(name)))
        self._version_header = requests.version.partition(HEADER)[2].strip().lower()
        self._pool = http_pool(node, PARALLEL, self._version_header.encode())

    async def aclose(self) -> None:
        await self._pool.close()

    async def read(self, key: str) -> Answer:
        response = await self.query("read", key)
        return self._answer(self._extract_value(key, response), response)

    async def write(self, key: str, value: Any, request: str = "write") -> Answer:
        self.keys.sent.add(key)
        response = await self._send(request, key, value=value)
        self._require_acknowledgment(response)
        self.keys.written.add(key)
        return self._answer(value, response)

    async def compare_and_set(self, key: str, old: Any, new: Any) -> Answer:
        version = None
        if self.requests.uses("cas", "version"):
            version = self._version(await self._read_expected_value(key, old))
            if version is None:
                raise Failed(f"the version matches nothing: {self.requests.version}")
        self.keys.sent.add(key)
        response = await self._send("cas", key, value=new, old=old, version=version)
        if self._has_swapped(response):
            self.keys.written.add(key)
            return self._answer([old, new], response)
        # The checkers take a mismatch for a read. A refusal does not prove one: it may be due to a lock.
        await self._read_expected_value(key, old)
        raise Failed("the compare-and-set was refused, although the value is unchanged")

    async def elements(self, key: str) -> list[Any]:
        """Sends the request `list` and returns its elements, given as values or as keys that end in them."""
        response, path = await self.query("list", key), self.requests.items or "@"
        data = json_path.parse(response.text) if _is_success(response) else None
        items = json_path.find(data, path)
        if items is None and (json_path.search(data, path) == [] or self.keys.is_absent(key, response)):
            return []
        if not isinstance(items, list) or any(isinstance(item, dict | list) for item in items):
            raise self._unreadable_error(
                f"the items path matches no list of keys or values: {path}", response
            )
        self.keys.matched = True
        return [self._parse_element(item) for item in items]

    async def remove(self, key: str) -> None:
        response = await self._send("remove", key)
        if not (_is_success(response) or self._may_be_missing(response)):
            raise Unknown(self._describe_error(response))
        self.keys.sent.discard(key)

    async def query(self, request: str, key: str) -> Response:
        """Sends a read, and returns a response with data or for a missing key. Raises Failed, never Unknown."""
        try:
            response = await self._send(request, key)
        except Unknown as unknown:
            raise Failed(str(unknown)) from None
        if _is_success(response) or self._may_be_missing(response):
            return response
        error = self._describe_error(response)
        if self.keys.matched and self.keys.absent is None and key not in self.keys.written:
            error += ". If that means that a key does not exist, add the status to the option `missing`"
        raise Failed(error)

    def _may_be_missing(self, response: Response) -> bool:
        return response.status in (NO_CONTENT, GONE) or str(response.status) in self.requests.missing

    async def _read_expected_value(self, key: str, value: Any) -> Response:
        try:
            response = await self.query("read", key)
        except asyncio.CancelledError:
            raise Failed("no answer in time to the read of a compare-and-set") from None
        if self._extract_value(key, response) != value:
            raise Mismatch(MISMATCH)
        return response

    async def _send(self, request: str, key: str, **values: Any) -> Response:
        method, path, body = self._templates[request]
        values = {"key": key, "prefix": self.keys.key(""), "value": "", **values}
        headers = self._headers
        if request == "cas" and self.requests.cas_header:
            headers = headers | fill_header(self.requests.cas_header, values)
        content_type = next((text for name, text in headers.items() if name.lower() == "content-type"), "")
        path, body = fill_path(path, values), fill_body(body, values, content_type)
        host = self.node.connection.host or self.node.address
        try:
            return await self._pool.exchange(encode(method, host, path, body.encode(), headers))
        except WireError as error:
            raise outcome(error) from None

    def _require_acknowledgment(self, response: Response) -> None:
        if not _is_success(response):
            raise (Failed if str(response.status) in self.requests.fails else Unknown)(
                self._describe_error(response)
            )
        if (condition := self.requests.acknowledged) and not _evaluate_condition(condition, response):
            raise Unknown(self._describe_error(response))

    def _has_swapped(self, response: Response) -> bool:
        if str(response.status) in self.requests.mismatch:
            return False
        self._require_acknowledgment(response)
        if not (condition := self.requests.swapped):
            return json_path.parse(response.text) is not False
        if (has_swapped := _evaluate_condition(condition, response)) is None:
            raise Unknown(quoted_bodies.undecided(condition, ""))
        return has_swapped

    def _extract_value(self, key: str, response: Response) -> Any:
        path = self.requests.value
        if self._may_be_missing(response) and self.keys.is_absent(key, response):
            return None
        value = self._raw_value(response)
        if _is_success(response) and value is not None and not self._is_placeholder(key, response):
            self.keys.matched = True
            return self._decode_value(value)
        if self.keys.is_absent(key, response):
            return None
        raise self._unreadable_error(
            f"the value path matches nothing: {path}" if path else "no value", response
        )

    def _raw_value(self, response: Response) -> Any:
        return _find(self.requests.value, response) if self.requests.value else response.text

    def _is_placeholder(self, key: str, response: Response) -> bool:
        """Returns whether a successful response has what the service answered for an unwritten key, such as `null`."""
        absent, value = self.keys.absent, str(self._raw_value(response)).strip()
        if absent is None or absent.status != response.status:
            return response.status == NO_CONTENT or (absent is None and not value)
        if not self.requests.value and isinstance(json_path.parse(absent.body), dict):
            return _shape(response.body) == _shape(absent.body)
        is_own_element = key == self.keys.key(value)
        placeholder = str(self._raw_value(absent)).strip()
        return not is_own_element and self.keys.without_names(value) == self.keys.without_names(placeholder)

    def _parse_element(self, item: Any) -> Any:
        _, prefix, name = str(item).rpartition(self.keys.key(""))
        return _parse_if_integer(name) if prefix else self._decode_value(item)

    def _decode_value(self, value: Any) -> Any:
        if self.requests.encoding:
            try:
                value = base64.b64decode(str(value).strip(), validate=True).decode()
            except ValueError:
                raise Failed("the value is not in base64: check the options value and encoding") from None
        return _parse_if_integer(value) if self.keys.holds_numbers else value

    def _version(self, response: Response) -> Any:
        if self._version_header:
            return response.by or None
        return _find(self.requests.version, response) if self.requests.version else None

    def _answer(self, value: Any, response: Response) -> Answer:
        """Returns the value with its numeric version. A header gives none, as ETags have no order."""
        version = "" if self._version_header or not _is_success(response) else str(self._version(response))
        return Answer(value, int(version) if version.isdecimal() else None)

    def _describe_error(self, response: Response) -> str:
        words = error_of(response.text.encode(), self._headers, self._secrets) if self.node.quotable else ""
        return quoted_bodies.wrong_status(response.status, words)

    def _unreadable_error(self, problem: str, response: Response) -> Failed:
        if not _is_success(response):
            return Failed(self._describe_error(response))
        shown = excerpt(response.text, self._headers, self._secrets) if self.node.quotable else "the answer"
        return Failed(f"{problem} in {shown or 'an empty answer'}")


async def for_each(items: Iterable[T], act: Callable[[T], Awaitable[None]]) -> None:
    """Awaits `act` for each item, PARALLEL at a time, and stops at the first error."""
    waiting = iter(items)

    async def work() -> None:
        for item in waiting:
            await act(item)

    workers = [asyncio.create_task(work()) for _ in range(PARALLEL)]
    try:
        await asyncio.gather(*workers)
    finally:
        for worker in workers:
            worker.cancel()


def _is_success(response: Response) -> bool:
    return 200 <= response.status < 300


def _find(path: str, response: Response) -> Any:
    return json_path.find(json_path.parse(response.text), path)


def _evaluate_condition(condition: str, response: Response) -> bool | None:
    return json_path.parse_boolean(_find(condition, response))


def _parse_if_integer(value: Any) -> Any:
    return int(value) if isinstance(value, str) and re.fullmatch(r"\s*-?\d{1,19}\s*", value) else value


def _shape(body: bytes) -> object:
    """Returns a body's form, such as its JSON field names, to compare it without keys and times."""
    data = json_path.parse(body)
    return set(data) if isinstance(data, dict) else (type(data), body.strip()[:1] == b"<", not body.strip())
