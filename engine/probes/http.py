import re
from collections import Counter
from collections.abc import Iterable, Mapping
from dataclasses import dataclass, field, replace
from typing import TYPE_CHECKING, Any, NamedTuple
from urllib.parse import unquote, urljoin, urlsplit

from engine.parameters import build, param
from engine.probes import Leadership, Leads, Probe, Reading, Session, View, nodes_param, unanswered
from engine.secrets import revealed_path, sealed_path, secrets_of_path
from engine.target import Node
from engine.target.connection import Connection
from engine.target.http import LeaderRequest, roles
from engine.wire import WANTS_CERTIFICATE, WANTS_LOGIN, WANTS_TLS, Diagnosis, Lost, WireError, expected
from engine.wire.cookies import Cookies
from engine.wire.errors import statuses
from engine.wire.http import ClosedMeanwhile, encode, with_usual_headers
from engine.wire.http import Http as Pool
from engine.wire.http_body import MAX_SEARCHED, Response, Skim
from engine.wire.http_content import text_of
from engine.wire.names import ascii_host, ascii_path
from engine.wire.words import MAX_READ, error_of, without_secrets

if TYPE_CHECKING:
    from engine.wire.http2 import Http2

MAX_REDIRECTS = 50  # as in curl
MAX_RETURNS = 5  # redirects to the same page, after which they count as a loop
PORTS = {"http": 80, "https": 443}


@dataclass(frozen=True)
class Http(Probe):
    """Send an HTTP request and check the status, and optionally the body or what its JSON says."""

    path: str = param("", help="Path to request. Default: the path of the service's connection, or /.")
    status: list[str] = param(
        [],
        unit="names",
        help="Statuses that count as healthy, such as 200, 3xx or 500-599. Default: any 2xx, after redirects.",
    )
    method: str = param("GET", choices=("GET", "HEAD", "OPTIONS"), help="HTTP method.")
    contains: str = param("", help="Text that the response must contain.")
    json: str = param("", help="JMESPath condition on a JSON response, such as status == 'ok'.")
    connections: int = param(64, help="Open connections per node.", least=1, most=1024)
    served_by: str = param(
        "X-Served-By",
        help="Response header that names the server behind a load balancer.",
    )
    nodes: str = nodes_param()
    _statuses: frozenset[int] = field(init=False, repr=False, compare=False)
    _condition: Any = field(init=False, repr=False, compare=False)

    def __post_init__(self) -> None:
        object.__setattr__(self, "_statuses", expected.statuses(self.status))
        object.__setattr__(self, "_condition", expected.condition(self.json))
        if self.path and (not self.path.startswith("/") or re.search(r"\s", self.path)):
            raise ValueError(
                f"path: {self.path!r} is not a path; it begins with / and has no spaces, as in /health"
            )
        object.__setattr__(self, "path", sealed_path(self.path))

    @classmethod
    def leadership(cls, connection: Connection) -> Leadership | None:
        if not connection.leader:
            return super().leadership(connection)
        settings = build(LeaderRequest, connection.leader)
        return Leadership(settings.every, settings.overlap)

    def line(self, connection: Connection) -> str:
        return f"{self.method} {without_secrets(self.path or connection.path or '/')}"

    def session(self, node: Node) -> Session:
        """Opens a session. If the probe has no path of its own, the connection's port and expected response apply."""
        probe, usual = self, node.connection
        reader = roles.RoleReader(node) if usual.leader else None
        if self.path in ("", usual.path):
            good = {
                name: getattr(self, name) or getattr(usual, name) for name in ("status", "contains", "json")
            }
            probe = replace(self, **good)
            if usual.port:
                node = replace(node, address=f"{node.address.rpartition(':')[0]}:{usual.port}")
        return _MemberSession(probe, node, reader) if reader else _Session(probe, node)

    def judge_answer(
        self, status: int, body: bytes, by: str = "", took: int = 0, sent: Mapping[str, str] | None = None
    ) -> Reading:
        """Returns the reading for an answer. `sent` has the request's headers, which no error may repeat."""
        return self._judge_response(Response(status, body, by, took=took), sent or {})

    def _judge_response(
        self, answer: Response, sent: Mapping[str, str], secrets: Iterable[str] = (), *, quotable: bool = True
    ) -> Reading:
        """Checks the response's status, text and JSON condition. Its error reveals no secret."""
        if not self._accepts_status(answer.status):
            instead = f", not {', '.join(self.status)}" if self.status else ""
            problem = _diagnose_status(answer.status, answer.body).within(after=instead)
            body = text_of(answer.body[:MAX_READ], answer.content_type).encode()
            words = error_of(body, sent, secrets) if quotable else ""
            text, cause = f"{problem}: {words}" if words else problem, statuses.cause(answer.status, words)
            return Reading(False, Diagnosis(text, problem.field, problem, cause=cause))
        if self.contains and not self._has_expected_text(answer):
            part = "" if answer.whole else f" in its first {MAX_SEARCHED >> 20} MiB"
            return Reading(False, f"the response does not contain {self.contains!r}{part}")
        if self._condition:
            if not answer.whole:
                return Reading(False, "the response is too large for a JSON condition")
            if why := expected.why_not(self.json, self._condition, answer.text.encode(), quotable=quotable):
                return Reading(False, why)
        return Reading(True, by=answer.by.rpartition(", ")[2], took=answer.took)  # nginx lists all it tried

    def _accepts_status(self, status: int) -> bool:
        return status in self._statuses if self.status else 200 <= status < 400

    def _has_expected_text(self, answer: Response) -> bool:
        return self.contains.encode() in answer.body or self.contains in answer.text

    def _is_decided_by(self, start: Response) -> bool:
        """Returns whether the start of a response decides the check, so that the rest can be skipped."""
        return not self._accepts_status(start.status) or (not self.json and self._has_expected_text(start))


class _Origin(NamedTuple):
    scheme: str
    host: str
    port: int

    @property
    def authority(self) -> str:
        """Returns the value of the Host header. It omits the usual port, which confuses some servers."""
        host = f"[{self.host}]" if ":" in self.host else self.host
        return host if self.port == PORTS[self.scheme] else f"{host}:{self.port}"


class _Session(Session):
    """Keeps connections to the node, and to the hosts to which it redirects."""

    def __init__(self, probe: Http, node: Node) -> None:
        connection = node.connection
        self._probe = probe
        self._quotable = node.quotable
        self._connection = connection
        self._pools: dict[_Origin, Pool | Http2] = {}
        self._origin = _Origin("https" if connection.tls else "http", node.host.lower(), node.port)
        path = probe.path or connection.path or "/"
        self._path = ascii_path(revealed_path(path).partition("#")[0])
        self._secrets = secrets_of_path(path)
        self._headers = connection.request_headers()
        self._head = probe.method == "HEAD"
        self._follows = connection.redirects and not probe.status
        self._skim = Skim(probe._is_decided_by if probe.contains or probe.json else None)
        self._pool = self._pool_of(self._origin)
        self._request = encode(probe.method, "", self._path, headers=self._headers_for(self._origin))

    async def look(self) -> Reading:
        try:
            if isinstance(self._pool, Pool):
                answer = await self._browse(self._pool, self._request)
            else:
                answer = await self._ask(self._origin, self._path)
            if self._follows and _is_redirect(answer):
                answer = await self._follow_redirects(answer)
        except WireError as error:
            return unanswered(error)
        return self._probe._judge_response(answer, self._headers, self._secrets, quotable=self._quotable)

    async def _follow_redirects(self, answer: Response) -> Response:
        """Returns the response at the end of all redirects, because that page may be an error."""
        origin, path = self._origin, self._path
        cookies, visits = Cookies(), Counter[tuple[_Origin, str]]()
        while _is_redirect(answer):
            cookies.keep(
                origin.host, path.partition("?")[0], answer.cookies, any_domain=origin == self._origin
            )
            origin, path = _redirect_destination(
                f"{origin.scheme}://{origin.authority}{path}", answer.location, self._quotable
            )
            visits[origin, path] += 1
            if visits[origin, path] > MAX_RETURNS:
                raise Lost(f"more than {MAX_RETURNS} redirects")
            if visits.total() > MAX_REDIRECTS:
                raise Lost(f"more than {MAX_REDIRECTS} redirects")
            cookie = cookies.header(origin.host, path.partition("?")[0], tls=origin.scheme == "https")
            try:
                answer = await self._ask(origin, path, cookie)
            except ClosedMeanwhile:  # right after its redirect, without saying that it would
                answer = await self._ask(origin, path, cookie)
        answer.took = 0  # which is that of one request alone
        return answer

    async def _ask(self, origin: _Origin, path: str, cookie: str = "") -> Response:
        pool, method, headers = self._pool_of(origin), self._probe.method, self._headers_for(origin, cookie)
        if isinstance(pool, Pool):
            return await self._browse(pool, encode(method, "", path, headers=headers))
        return await pool.request(method, path, headers, self._skim)

    async def _browse(self, pool: Pool, request: bytes) -> Response:
        """Sends a request. If the server has kept a connection alive before, closing one mid-check is a failure."""
        return await pool.browse(request, is_calm=not pool.has_kept, head=self._head, skim=self._skim)

    def _headers_for(self, origin: _Origin, cookie: str = "") -> dict[str, str]:
        """Returns the request's headers. Only the service itself gets those of its connection."""
        own = origin == self._origin
        host = (own and self._connection.host) or origin.authority
        headers = with_usual_headers(host, self._headers if own else {})
        if cookie:
            given = [headers.pop(name) for name in list(headers) if name.lower() == "cookie"]
            headers["Cookie"] = "; ".join([cookie, *given])
        return headers

    def _pool_of(self, origin: _Origin) -> "Pool | Http2":
        if origin not in self._pools:
            scheme, host, port = origin
            name = self._connection.server_name if host == self._origin.host else ""
            tls = replace(self._connection, tls=scheme == "https", server_name=name).context()
            keep = self._probe.served_by.lower().encode("ascii", "ignore")
            if self._connection.http2:
                from engine.wire.http2 import Http2  # not above: httpx takes long to import

                self._pools[origin] = Http2(host, port, keep, tls)
            else:
                self._pools[origin] = Pool(host, port, self._probe.connections, keep, tls, name)
        return self._pools[origin]

    async def close(self) -> None:
        for pool in self._pools.values():
            await pool.close()


class _MemberSession(_Session, Leads):
    """Also asks for the node's role."""

    def __init__(self, probe: Http, node: Node, reader: roles.RoleReader) -> None:
        super().__init__(probe, node)
        self._reader = reader

    async def view(self) -> View:
        role = await self._reader.read()
        return View(role.me, role.leader, role.term, follows=role.follows)

    async def close(self) -> None:
        await super().close()
        await self._reader.aclose()


def _is_redirect(answer: Response) -> bool:
    return bool(answer.location) and 300 <= answer.status < 400


def _redirect_destination(url: str, location: str, quotable: bool) -> tuple[_Origin, str]:
    """Returns the origin and path to which `url` redirects. Raises Lost if that is no web page."""
    try:
        parts = urlsplit(urljoin(url, location))
        host = ascii_host(unquote(parts.hostname or "")).lower()
        origin = _Origin(parts.scheme, host, parts.port or PORTS[parts.scheme])
        if origin.scheme in PORTS and re.fullmatch(r"[a-z0-9._:%-]+", host):
            return origin, ascii_path((parts.path or "/") + (f"?{parts.query}" if parts.query else ""))
    except (KeyError, ValueError):
        pass
    shown = repr(without_secrets(location)[:100]) if quotable else "another address"
    raise Lost(f"it redirects to {shown}, which is not a web page")


def _diagnose_status(status: int, body: bytes) -> Diagnosis:
    """Returns the status in words, with advice for the most frequent causes."""
    if status == 401:
        return WANTS_LOGIN.within("status 401: ")
    if status == 400 and re.search(rb"HTTPS (server|port)|SSL-enabled", body):
        return WANTS_TLS
    if status == 400 and b"No required SSL certificate" in body:
        return WANTS_CERTIFICATE
    return Diagnosis(f"status {status}", "path" if status == 404 else "")
