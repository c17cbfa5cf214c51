import math
from contextlib import suppress
from dataclasses import dataclass, replace
from typing import Any, ClassVar
from urllib.parse import urlencode

import orjson

from engine.errors import Refused
from engine.formats.text import shorten
from engine.parameters import build, param
from engine.probes import GOOD, ODD_ANSWER, Probe, Reading, Session, untested_reading
from engine.probes.shared.promql import EXAMPLE, age_query, condition
from engine.records.samples import Status
from engine.runtime.clock import NS, now_ns
from engine.secrets import revealed_path, sealed_path
from engine.target import Node
from engine.target.clients import http_pool
from engine.target.connection import Connection, from_url, sealed
from engine.wire import WireError
from engine.wire.http import Response

FORM = {"Content-Type": "application/x-www-form-urlencoded"}
MAX_QUERY = 10_000  # characters
MAX_SHOWN = 60  # characters of the query in a line
CONNECTIONS = 8


@dataclass(frozen=True)
class Prometheus(Probe):
    """Ask Prometheus whether a PromQL condition holds for all series."""

    url: str = param(help="Address of Prometheus, for example http://127.0.0.1:9090.")
    query: str = param(help=f"One comparison, for example {EXAMPLE}.")
    no_data: str = param(
        "untested", choices=("untested", "good", "bad"), help="How to treat an empty result or NaN."
    )
    user: str = param("", help="User for basic authentication.")
    password: str = param(
        "", secret=True, help="Password for basic authentication. You can also enter env:NAME or file:PATH."
    )
    token: str = param("", secret=True, help="Bearer token. You can also enter env:NAME or file:PATH.")
    headers: dict[str, str] = param({}, help="More HTTP headers, for example {X-Scope-OrgID: shop}.")
    ca: str = param("", privilege="ca", help="File with the certificates to trust. Default: the system's.")

    connects: ClassVar[bool] = False
    is_kind: ClassVar[bool] = False
    usual_every: ClassVar[float] = 0.5
    usual_timeout: ClassVar[float] = 2.0
    example: ClassVar = {"url": "http://127.0.0.1:9090", "query": EXAMPLE}

    def __post_init__(self) -> None:
        if not self.url.startswith(("http://", "https://")) or "?" in self.url:
            raise ValueError("url: Enter an address such as http://127.0.0.1:9090.")
        if "@" in self.url:
            raise ValueError("url: Remove the login, and enter it as user and password.")
        if len(self.query) > MAX_QUERY:
            raise ValueError(f"query: Use at most {MAX_QUERY:,} characters.")
        try:
            condition(self.query)
        except ValueError as error:
            raise ValueError(f"query: {error}") from None
        object.__setattr__(self, "headers", sealed(self.headers))
        object.__setattr__(self, "url", sealed_path(self.url))
        self.server()

    @property
    def per_node(self) -> bool:
        return False

    def server(self) -> Node:
        """Returns Prometheus itself as a node, with its address and login."""
        _, address, given = from_url(self.url)
        own = {name: getattr(self, name) for name in ("user", "password", "token", "headers", "ca")}
        return Node("prometheus", address, connection=replace(build(Connection, given), **own))

    def line(self, connection: Connection) -> str:
        return shorten(f"PromQL {' '.join(self.query.split())}", MAX_SHOWN)

    def session(self, node: Node) -> Session:
        return _Session(self)


class _Session(Session):
    """Whatever is wrong with Prometheus says nothing about the service, so such a check is untested."""

    def __init__(self, probe: Prometheus) -> None:
        self._no_data, self._condition, self._server = probe.no_data, condition(probe.query), probe.server()
        self._path = f"{revealed_path(self._server.connection.path).rstrip('/')}/api/v1/query"
        self._age_query = age_query(self._condition.query)
        self._sampled_at: int | None = None
        self._pool = http_pool(self._server, CONNECTIONS)

    async def look(self) -> Reading:
        try:
            scraped = await self._scraped_at()  # first, so that the values are at least as new
            answer = await self._ask(self._condition.query)
        except (WireError, OSError, Refused) as error:
            return untested_reading(f"Prometheus at {self._server.address}: {error}")
        try:
            body = orjson.loads(answer.body)
            if body["status"] != "success":
                return untested_reading(f"Prometheus refused the query: {body['error']}")
            reading = self._judge_result(body["data"])
            if (why := _why_partial(body)) and (reading.ok or not body["data"]["result"]):
                return untested_reading(f"the response may lack series: {why}")
            self._sampled_at = scraped
            return reading
        except ODD_ANSWER:
            what = "no query result" if answer.status == 200 else f"status {answer.status}"
            return untested_reading(f"Prometheus at {self._server.address}: {what}")

    async def _ask(self, query: str) -> Response:
        """Sends a query. Without partial responses, Thanos fails instead of omitting a store that is down."""
        body = urlencode({"query": query, "partial_response": "false"}).encode()
        headers = {**FORM, **self._server.connection.request_headers()}
        return await self._pool.request("POST", self._path, body, headers)

    async def _scraped_at(self) -> int | None:
        """Returns when the query's series were last scraped, in monotonic ns, or None if unknown.

        An instant query repeats the last scrape. It asks for the age, since the server's clock may differ from ours.
        """
        if self._age_query:
            asked, answer = now_ns(), await self._ask(self._age_query)
            with suppress(*ODD_ANSWER):
                return asked - round(float(orjson.loads(answer.body)["data"]["result"][0]["value"][1]) * NS)
        return None

    def sampled_at(self) -> int | None:
        return self._sampled_at

    def _judge_result(self, data: Any) -> Reading:
        """Returns a good reading if every series meets the condition. For an empty result, `no_data` decides."""
        if data["resultType"] not in ("scalar", "vector"):
            return untested_reading(
                f"the query returns a {data['resultType']}; use a function such as rate()"
            )
        series = data["result"] if data["resultType"] == "vector" else [{"value": data["result"]}]
        values = [(float(one["value"][1]), one.get("metric") or {}) for one in series]
        known = [(value, labels) for value, labels in values if not math.isnan(value)]
        for value, labels in known:
            if not self._condition.holds(value):
                _, sign, bound = self._condition
                return Reading(False, f"{value:.3g} is not {sign} {bound:g}{_describe_labels(labels)}")
        if known or self._no_data == "good":
            return GOOD
        why = "the query returned NaN" if values else "the query returned no data"
        return Reading(False, why) if self._no_data == "bad" else untested_reading(why)

    def explain(self, reading: Reading) -> Reading:
        if reading.why is Status.TIMEOUT:
            return untested_reading(f"Prometheus at {self._server.address}: {reading.error}")
        return reading

    async def close(self) -> None:
        await self._pool.close()


def _why_partial(body: Any) -> str:
    """Returns why the result may be partial, or "". Warnings that begin with `PromQL` don't count."""
    warnings = (warning for warning in body.get("warnings") or () if not warning.startswith("PromQL "))
    return next(warnings, "it is marked as partial" if body.get("isPartial") else "")


def _describe_labels(labels: dict[str, str]) -> str:
    pairs = ", ".join(f"{name}={value}" for name, value in labels.items() if name != "__name__")
    return f" for {pairs}" if pairs else ""
