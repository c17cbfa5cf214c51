"""The client of Patroni's REST API, and the search for the API of a cluster."""

import asyncio
import base64
import http.client
import json
from collections.abc import Iterator, Sequence
from contextlib import closing, suppress
from dataclasses import dataclass, replace
from urllib.parse import urlsplit

from engine import credentials
from engine.errors import EngineError, Refused, Unreachable
from engine.formats.json_object import Json
from engine.formats.text import shorten
from engine.host.network import listening
from engine.stores.postgres.blocking import PostgresServers
from engine.stores.postgres.patroni import processes
from engine.target import Node
from engine.target.connection import Connection
from engine.wire import reach

USUAL_PORT = 8008
TIMEOUT = 10.0  # seconds for an answer
SWITCH_TIMEOUT = 60.0  # seconds; Patroni answers when the switchover is over
MAX_ANSWER = 1 << 20  # bytes
MAX_QUOTED = 200  # characters of an answer


@dataclass(frozen=True)
class Api:
    url: str
    connection: Connection
    timeout: float = TIMEOUT  # of a GET

    def get(self, path: str) -> Json:
        """Returns the JSON page at `path`, without sending a login. Raises Unreachable."""
        status, text = self._ask("GET", path, None, {}, self.timeout)
        with suppress(ValueError):
            if isinstance(answer := json.loads(text), dict):
                return answer
        raise Unreachable(f"{self.url} is not Patroni's API: status {status}.")

    async def read(self, path: str) -> Json:
        """Returns the JSON page at `path` without blocking the event loop. Raises Unreachable."""
        return await asyncio.to_thread(self.get, path)

    def members(self) -> dict[str, Json]:
        return {member["name"]: member for member in self.get("/cluster").get("members", ())}

    def switchover(self, request: Json) -> tuple[int, str]:
        """Posts a switchover request, and returns the answer's status and text. Raises Refused for a bad login."""
        headers = {"Content-Type": "application/json"}
        if login := credentials.reveal(self.connection.manager_login):
            headers["Authorization"] = f"Basic {base64.b64encode(login.encode()).decode()}"
        status, text = self._ask("POST", "/switchover", json.dumps(request), headers, SWITCH_TIMEOUT)
        text = shorten(" ".join(text.split()), MAX_QUOTED)
        if status == 401:
            why = "refuses the login" if login else "wants a login"
            raise Refused(f"Patroni's API {why}.", "Set manager_login to user:password in the connection.")
        if status == 403:
            remedy = "Add this host to Patroni's allowlist, or add a client certificate to the connection."
            raise Refused(f"Patroni's API refuses chaosboard: `{text}`.", remedy)
        return status, text

    def _ask(
        self, method: str, path: str, body: str | None, headers: dict[str, str], timeout: float
    ) -> tuple[int, str]:
        url = urlsplit(self.url)
        host, port = url.hostname or "", url.port or USUAL_PORT
        client = http.client.HTTPConnection(host, port, timeout)
        if url.scheme == "https":
            tls = replace(self.connection, tls=True).context()
            client = http.client.HTTPSConnection(host, port, timeout=timeout, context=tls)
        try:
            reach.permit(host, port)
            with closing(client):
                client.request(method, url.path.rstrip("/") + path, body, headers)
                answer = client.getresponse()
                return answer.status, answer.read(MAX_ANSWER).decode(errors="replace")
        except (OSError, http.client.HTTPException) as error:
            why = getattr(error, "strerror", None) or str(error) or type(error).__name__
            raise Unreachable(f"{self.url} is not responding: {shorten(why, MAX_QUOTED)}.") from None


def find_cluster_api(node: Node, peers: Sequence[Node], pids: Sequence[int]) -> Api:
    """Returns a Patroni API with this cluster's system identifier, so no other gets the login. Raises Refused."""
    system, errors = str(PostgresServers(node.connection).cluster(node.own_address)), []
    for url in dict.fromkeys(_candidate_urls(node, peers, pids)):
        try:
            if (api := Api(url, node.connection)).get("/patroni").get("database_system_identifier") == system:
                return api
            errors.append(f"{url} belongs to another cluster.")
        except Unreachable as error:
            errors.append(str(error))
    raise Refused(
        f"Patroni manages {node.name}, but its API was not found: {errors[0]}",
        "Set `manager` in the service's connection to the URL of Patroni's API.",
    )


def _candidate_urls(node: Node, peers: Sequence[Node], pids: Sequence[int]) -> Iterator[str]:
    """Yields URLs to try: the connection's, or else the ports of a local Patroni, or the usual port."""
    urls, addresses = node.connection.manager, list[str]()
    if not urls:
        with suppress(EngineError):
            addresses = listening.addresses(processes.processes_of(pids))
        urls = [f"{scheme}://{at}" for at in addresses or [f":{USUAL_PORT}"] for scheme in ("http", "https")]
    hosts = [member.own_address.rpartition(":")[0] for member in (node, *peers) if not member.absent]
    return (url.replace("://:", f"://{host}:") for host in hosts for url in urls)
