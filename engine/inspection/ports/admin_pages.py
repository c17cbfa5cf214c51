"""What the pages of an HTTP port show: its kind, or that it is for statistics, metrics or administration."""

import asyncio
import re
from enum import IntEnum

from engine import kinds, managers
from engine.secrets import revealed_path
from engine.target import split_address
from engine.target.connection import Connection
from engine.wire import WireError, haproxy
from engine.wire.http import Http, Response

TIMEOUT = 1.0  # seconds for one page
READ = 4096  # bytes of a page that are searched
METRICS = rb"(?m:^# (HELP|TYPE) )"
STUB_STATUS = rb"\AActive connections: "  # of nginx
ACTUATOR = rb'"_links"'  # of Spring
FRONT_PAGES = (METRICS, STUB_STATUS, rb"<title>(Envoy Admin|Metrics)<")
DOUBTFUL_FRONT_PAGE = re.compile(
    rb"""href=["']/?metrics["']"""  # of an exporter
    rb"|No server is available to handle|You need a valid user and password"  # HAProxy itself answers
)
PAGES = {
    "/metrics": METRICS,
    "/actuator": ACTUATOR,
    "/debug/pprof/": rb"/debug/pprof/",
    "/nginx_status": STUB_STATUS,
    "/stub_status": STUB_STATUS,
    "/basic_status": STUB_STATUS,
    "/status": STUB_STATUS,
}
STATISTICS = ("/", "/stats", "/haproxy?stats", "/haproxy_stats")  # usual values of HAProxy's `stats uri`


class Auxiliary(IntEnum):
    """Whether a port is for something other than clients. An API may show its metrics on the port of its clients."""

    NO = 0
    PERHAPS = 1
    YES = 2


async def auxiliary(address: str, connection: Connection) -> Auxiliary:
    """Returns whether an HTTP port seems to be for metrics or administration. One with a front page of its own is for
    clients.
    """
    front = await _fetch_page(address, connection, "/")
    own = [
        *(kind.admin_page for _, kind in kinds.every()),
        *(each.admin_page for _, each in managers.REGISTRY),
    ]
    signs = (*FRONT_PAGES, *filter(None, own))
    if any(re.search(sign, front.body) for sign in signs):
        return Auxiliary.YES
    if DOUBTFUL_FRONT_PAGE.search(front.body):
        return Auxiliary.PERHAPS
    for path, sign in PAGES.items() if front.status >= 400 else ():
        page = await _fetch_page(address, connection, path)
        if page.status == 200 and re.search(sign, page.body):
            return Auxiliary.PERHAPS
    return Auxiliary.NO


async def kind_shown(address: str, connection: Connection) -> str:
    """Returns the kind of service whose front page the port shows, even behind a login, or ""."""
    signs = {name: kind.front_page for name, kind in kinds.every() if kind.front_page}
    if not signs:
        return ""
    front = await _fetch_page(address, connection, revealed_path(connection.path) or "/")
    return next((name for name, sign in signs.items() if re.search(sign, front.head + front.body)), "")


async def find_statistics_url(address: str) -> str:
    """The URL of HAProxy's statistics on this port; "" where it has none."""
    for path in STATISTICS:
        try:
            async with asyncio.timeout(TIMEOUT):
                await haproxy.answers_by_server(url := f"http://{address}{path}")
        except (WireError, TimeoutError, ValueError):
            continue
        return url
    return ""


async def _fetch_page(address: str, connection: Connection, path: str) -> Response:
    """Fetches the start of a page. The status is 0 if there is no answer."""
    client = Http(*split_address(address), connections=1, tls=connection.context())
    try:
        async with asyncio.timeout(TIMEOUT):
            page = await client.request("GET", path)
        return Response(page.status, page.body[:READ], head=page.head)
    except (WireError, OSError):
        return Response(0, b"")
    finally:
        await client.close()
