"""A server on loopback that stands in for every service."""

import socket
from collections.abc import Iterator
from datetime import timedelta
from typing import Any
from urllib.parse import urlsplit

import pytest
from django.utils import timezone
from requests.adapters import HTTPAdapter

from apps.notifications import services
from apps.notifications.models import Route
from engine.wire import web
from tests.support.servers.webhook import Receiver, receiving


@pytest.fixture
def receiver(monkeypatch: pytest.MonkeyPatch) -> Iterator[Receiver]:
    """Gets the requests for any host. No name reaches DNS: each is noted in `looked_up`."""
    send, ask, look_up = HTTPAdapter.send, web.ask, socket.getaddrinfo

    def here(url: str) -> str:
        parts = urlsplit(url)
        local = parts.hostname == "127.0.0.1"
        return url if local else parts._replace(scheme="http", netloc=server.address).geturl()

    def send_here(adapter: HTTPAdapter, request: Any, **options: Any) -> Any:
        request.url = here(request.url)
        return send(adapter, request, **options | {"proxies": {}})

    def note(host: str, *arguments: Any, **options: Any) -> Any:
        if host not in ("127.0.0.1", "localhost"):
            server.looked_up.append(host)
            raise socket.gaierror(socket.EAI_NONAME, "unknown")
        return look_up(host, *arguments, **options)

    monkeypatch.setattr(HTTPAdapter, "send", send_here)
    monkeypatch.setattr(web, "ask", lambda method, url, **request: ask(method, here(url), **request))
    monkeypatch.setattr(socket, "getaddrinfo", note)
    with receiving() as server:
        yield server


def route_to(url: str, **row: Any) -> Route:
    route = Route(**{"name": "the team", **row})
    services.save_route(route, url)
    return route


def send_all(rounds: int = 4) -> None:
    """As soon as new notices are due, and then every two hours."""
    for i in range(rounds):
        services.send_due(timezone.now() + services.GROUP_WAIT + timedelta(hours=2 * i))
