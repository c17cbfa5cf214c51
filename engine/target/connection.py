"""How clients reach the nodes of a service: TLS, login, and what they ask for where nothing else is said."""

import os
import re
import ssl
from collections.abc import Mapping
from dataclasses import dataclass
from functools import cache
from typing import Any
from urllib.parse import unquote

from engine import credentials, secrets
from engine.errors import Refused
from engine.formats.json_object import Json
from engine.parameters import BadParameter, build, dump, param
from engine.target import urls
from engine.target.http import DataRequests, LeaderRequest, seal_headers
from engine.target.urls.options import CLIENT_OPTIONS
from engine.wire.names import ascii_host

SCHEMES, MAX_HOSTS = urls.SCHEMES, urls.MAX_HOSTS
# These parameters decide which server gets a login.
DESTINATIONS = ("url_hosts", "server_name", "port", "statistics", "manager")
_MANAGER = re.compile(r"https?://(?:[\w.-]+|\[[\da-fA-F:]+\]|(?=:))(?::(\d{1,5}))?(?:/[\w/.-]*)?", re.ASCII)


@dataclass(frozen=True)
class Connection:
    """How clients, probes and monitors reach the nodes of a service."""

    tls: bool = param(False, help="Connect with TLS.")
    verify: bool = param(True, help="Verify the server's certificate.")
    verify_name: bool = param(True, kw_only=True, help="Also verify the name in the server's certificate.")
    ca: str = param(
        "", privilege="ca", help="File with the certificates to trust. Default: the system's certificates."
    )
    certificate: str = param("", privilege="secret", help="File with the client certificate.")
    certificate_key: str = param(
        "", privilege="secret", help="File with the client's key. Default: the certificate file."
    )
    server_name: str = param("", help="Name in the server's certificate. Default: the node's host.")
    user: str = param("", help="User to log in as.")
    password: str = param(
        "", secret=True, help="The password, or env:NAME or file:PATH to keep it elsewhere."
    )
    token: str = param("", secret=True, help="Bearer token, in place of user and password.")
    host_login: bool | None = param(
        None,
        privilege="secret",
        kw_only=True,
        help="Use the database logins of chaosboard's account, such as PGPASSWORD. Default: only in the terminal.",
    )
    database: str = param("", help="Name or number of the database.")
    options: dict[str, str] = param({}, help="Client options, as in {sslmode: verify-ca}.")
    url_hosts: list[str] = param(
        [],
        unit="names",
        kw_only=True,
        help="Hosts in your application's URL, as in db1:5432, db2:5432. Default: all nodes.",
    )
    url_options: dict[str, str] = param(
        {},
        kw_only=True,
        help="Options in your application's URL that only test clients use, as in {connect_timeout: 2}.",
    )
    sentinel: str = param(
        "",
        help="If the nodes are Redis Sentinels, enter the name of the master that they monitor, such as mymaster.",
    )
    path: str = param("", help="Path of the health check. Default: /.")
    port: int | None = param(None, help="Port of HTTP checks. Default: the node's port.", least=1, most=65535)
    status: list[str] = param([], unit="names", help="Healthy HTTP statuses, as in 2xx, 401. Default: 2xx.")
    contains: str = param("", help="Text that a healthy response contains.")
    json: str = param("", help="JMESPath condition on a healthy response, as in status == 'UP'.")
    host: str = param("", help="HTTP Host header. Default: the node's address.")
    headers: dict[str, str] = param({}, help="More HTTP headers, as in {X-Tenant: a}.")
    http2: bool = param(False, help="Use only HTTP/2.")
    statistics: str = param("", help="URL of HAProxy's statistics page, or path of its admin socket.")
    statistics_login: str = param("", secret=True, help="Login of the statistics page, as user:password.")
    redirects: bool = param(True, help="Follow HTTP redirects.")
    timeout: float | None = param(
        None,
        unit="duration",
        least=0.1,
        most=60,
        help="Timeout of a health check. Default: 2s for monitoring, and 1s during runs.",
    )
    manager: list[str] = param(
        [],
        unit="names",
        help="URLs of Patroni's API. Leave out the host, as in https://:8008, to use each node's host.",
    )
    manager_login: str = param("", secret=True, help="Login of Patroni's API, as user:password.")
    port_only: bool = param(False, help="Check only that the port is open, which needs no login.")
    leader: Json = param(
        {}, nested=LeaderRequest, help="How the nodes of an HTTP service report their leader."
    )
    requests: Json = param(
        {}, nested=DataRequests, help="How workloads write to an HTTP service and read from it."
    )

    def __post_init__(self) -> None:
        if self.path and (not self.path.startswith("/") or re.search(r"\s", self.path)):
            raise ValueError(
                f"path: {self.path!r} is not a path; it begins with / and has no spaces, as in /health"
            )
        for name, value in self.headers.items():
            if not re.fullmatch(r"[!#$%&'*+.^_`|~0-9A-Za-z-]+", name) or re.search(r"[\r\n\0]", str(value)):
                raise ValueError(f"headers: {name!r} is not a header; write them like {{X-Tenant: a}}")
        object.__setattr__(self, "headers", sealed(self.headers))
        if unknown := sorted(name for name in self.options if name not in CLIENT_OPTIONS):
            raise ValueError(f"options: {unknown[0]} is unknown; use {', '.join(CLIENT_OPTIONS)}")
        if len(self.url_hosts) > MAX_HOSTS or not all(map(urls.is_address, self.url_hosts)):
            raise BadParameter("url_hosts", f"List up to {MAX_HOSTS} addresses, as in db1:5432, db2:5432.")
        try:
            object.__setattr__(self, "url_options", urls.checked_options(self.url_options))
        except ValueError as error:
            raise BadParameter("url_options", str(error)) from None
        if not all(url and int(url[1] or 0) < 65536 for url in map(_MANAGER.fullmatch, self.manager)):
            raise ValueError(
                "manager: write URLs like https://db1:8008, and enter the login under manager_login"
            )
        if self.status or self.json:
            from engine.wire import expected  # bare remote hosts lack its packages

            expected.statuses(self.status)
            expected.condition(self.json)
        if url := re.fullmatch(r"(\w+://)(.*)@(.*)", self.statistics):
            object.__setattr__(self, "statistics", url[1] + url[3])
            object.__setattr__(self, "statistics_login", credentials.seal(unquote(url[2])))
        for name in ("path", "statistics"):
            if path := getattr(self, name):
                object.__setattr__(self, name, secrets.sealed_path(path))

    def __hash__(self) -> int:
        return hash(tuple(value for value in vars(self).values() if not isinstance(value, dict | list)))

    def context(self) -> ssl.SSLContext | None:
        """Returns the TLS context, or None if the service has no TLS. Raises Refused for a bad file."""
        if not self.tls:
            return None
        files = self.ca, self.certificate, self.certificate_key
        return _build_tls_context(*files, self.verify, self.verify_name, self.server_name, self.http2)

    def login(self) -> tuple[str, str]:
        """Returns the user and the password in plain text. Use them to log in, and never store or show them."""
        return self.user, credentials.reveal(self.password)

    def request_headers(self) -> dict[str, str]:
        """Returns the configured HTTP headers and those that log in, in plain text. Never store them."""
        headers = reveal_headers(self.headers)
        if self.token:
            headers["Authorization"] = f"Bearer {_header_value('The token', self.token)}"
        elif self.user or self.password:
            import base64

            user, password = self.login()
            headers["Authorization"] = f"Basic {base64.b64encode(f'{user}:{password}'.encode()).decode()}"
        return headers

    def over(self, values: Mapping[str, Any]) -> "Connection":
        """Returns a copy with the parameters in `values` replaced, as an experiment does. Raises BadInput."""
        return build(Connection, {**dump(self), **values}, "connection")


sealed = seal_headers


def reveal_headers(headers: Mapping[str, str]) -> dict[str, str]:
    """Returns the headers in plain text. Raises Refused for a secret that is missing or can't be sent."""
    return {name: _header_value(f"The header {name}", value) for name, value in headers.items()}


def _header_value(what: str, stored: str) -> str:
    """Reveals and strips a header's value. Raises Refused for a line break, which would begin another header."""
    value = credentials.reveal(stored).strip()
    if re.search(r"[\r\n\0]", value):
        raise Refused(f"{what} has several lines, which can't be sent.", "Enter it as one line.")
    return value


class _Context(ssl.SSLContext):
    """Knows the name in the server's certificate, for clients that would compare it with the host."""

    server_name = ""

    def wrap_bio(
        self,
        incoming: Any,
        outgoing: Any,
        server_side: bool = False,
        server_hostname: Any = None,
        session: Any = None,
    ) -> ssl.SSLObject:
        return super().wrap_bio(incoming, outgoing, server_side, self.server_name or server_hostname, session)

    def wrap_socket(
        self,
        sock: Any,
        server_side: bool = False,
        do_handshake_on_connect: bool = True,
        suppress_ragged_eofs: bool = True,
        server_hostname: Any = None,
        session: Any = None,
    ) -> ssl.SSLSocket:
        name = self.server_name or server_hostname
        return super().wrap_socket(
            sock, server_side, do_handshake_on_connect, suppress_ragged_eofs, name, session
        )


@cache
def _build_tls_context(
    ca: str, certificate: str, key: str, verify: bool, verify_name: bool, server_name: str, http2: bool
) -> ssl.SSLContext:
    """Builds a cached TLS context. `http2` is only a cache key, since httpx changes its context for HTTP/2."""
    context = _Context(ssl.PROTOCOL_TLS_CLIENT)
    context.server_name = ascii_host(server_name)
    for path in filter(None, ("" if ca == "system" else ca, certificate, certificate and key)):
        if not os.path.isfile(path):  # reading a pipe or a device might never end
            raise Refused(
                f"The certificates in {path} can't be used: no such file.", "Check its path and permissions."
            )
    try:
        if ca not in ("", "system"):  # libpq's word for the system's authorities
            context.load_verify_locations(ca)
        else:
            context.load_default_certs()
        if certificate:
            context.load_cert_chain(certificate, key or None)
    except (OSError, ssl.SSLError) as error:
        files = " and ".join(path for path in (ca, certificate, key) if path)
        why = error.strerror or str(error)
        raise Refused(f"The certificates in {files} can't be used: {why}.", "Use PEM files.") from None
    context.check_hostname = verify and verify_name
    if not verify:
        context.verify_mode = ssl.CERT_NONE
    return context


def read_url(url: str) -> tuple[str, list[str], Json]:
    """Returns the kind, all addresses and the `Connection` parameters of a URL such as `postgres://a:5432,b:5433/shop`."""
    read = urls.read(url)
    if read.sentinel_login:
        raise ValueError(
            "The URL has a second login for its Sentinels, but a service has one. "
            "Run `chaosboard init URL`, which writes a service for each."
        )
    return read.kind, read.addresses, read.connection


def from_url(url: str) -> tuple[str, str, Json]:
    """Returns the kind, `host:port` and the `Connection` parameters of a URL such as `rediss://app:pw@host/0`.

    Raises ValueError saying what would be right. Settings of other clients, such as the size of a pool, are left out,
    but one about TLS never is.
    """
    kind, addresses, connection = read_url(url)
    if len(addresses) > 1:
        raise ValueError("The URL has several hosts. Enter one.")
    return kind, addresses[0], connection
