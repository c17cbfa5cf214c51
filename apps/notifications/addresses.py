"""The URL of a route: which services it names, what of it is secret, and where sending may connect."""

import logging
import re
import socket
import sys
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from contextvars import ContextVar
from dataclasses import dataclass, field
from functools import cache
from typing import Any
from urllib.parse import parse_qsl, unquote, urlsplit

from apps.notifications import mail
from apps.notifications.message import dashboard_url
from engine import credentials
from engine.errors import BadInput, Problem
from engine.secrets import masked_everywhere
from engine.wire import reach

EXAMPLE = "mailtos://user:password@example.com?to=team@example.com"
LOCAL = {"dbus", "glib", "gnome", "kde", "macosx", "qt", "syslog", "windows"}  # act on the host itself
FILES = ("attach", "file", "pgp", "template")  # parts of parameters that name files of the host
MIN_SECRET = 6  # characters
OWN_HOST = "This URL would act on the host that runs chaosboard. Choose another notification service."
UNKNOWN = f"Unknown notification URL. Example: {EXAMPLE}"


@dataclass(frozen=True)
class Webhook:
    """An `https://` or `http://` address of no service that Apprise knows."""

    url: str


@dataclass(frozen=True)
class Mail:
    """`mailto:anna@example.com,ben@example.com`, which goes through chaosboard's own mail server."""

    recipients: list[str]


@dataclass(frozen=True)
class _Sending:
    url: str
    service: Any
    refusals: list[str] = field(default_factory=list)


_sending: ContextVar[_Sending | None] = ContextVar("sending", default=None)


def parse_services(url: str) -> list[Any]:
    """Parses a destination's URL into a `Webhook`, a `Mail`, or services of Apprise. Raises BadInput."""
    import apprise  # takes a while, and few processes need it
    from apprise.utils.parse import parse_urls

    _filter_logs()
    if url.startswith(credentials.REFERENCES):
        raise _bad_url(OWN_HOST)
    if re.match(r"mailto:(?!//).*@", url):
        return [Mail([str(mailbox) for mailbox in mail.mailboxes(url.removeprefix("mailto:"))])]
    try:
        parts = urlsplit(url)
        parse: Callable[[str], object] = apprise.plugins.url_to_dict
        if parts.scheme in ("http", "https") and not parse(url):
            if not parts.hostname or re.search(r"\s", url):
                raise _bad_url(UNKNOWN)
            _refuse_forbidden_host(parts.hostname, parts.port or (443 if parts.scheme == "https" else 80))
            return [Webhook(url)]
    except ValueError:
        raise _bad_url(UNKNOWN) from None
    names_file = any(part in name.lower() for name, _ in parse_qsl(parts.query) for part in FILES)
    if names_file or LOCAL & {*re.findall(r"(?:^|[\s,])(\w+)://", url.lower())}:
        raise _bad_url(OWN_HOST)
    asset = apprise.AppriseAsset(
        app_id="chaosboard",
        app_url=dashboard_url(),
        async_mode=False,
        secure_logging=True,
        service_timeout=0,  # after a timeout, Apprise would report a failure and still send
    )
    found = apprise.Apprise(asset=asset)
    split: Callable[[str], list[str]] = parse_urls
    for one in split(url) or [url]:
        service = mail.service_of(one, asset) if one.lower().startswith(mail.SCHEMES) else one
        if not service or not found.add(service):
            raise _bad_url(UNKNOWN)
    for service in found:
        if host := host_of(service):
            _refuse_forbidden_host(host, service.port or (443 if service.secure else 80))
    return list(found)


def host_of(service: Any) -> str:
    """Returns the host in the notification service's URL, or "" if that part may be a secret token."""
    host = str(getattr(service, "smtp_host", None) or service.host or "")
    with_host = ["{host}" in template for template in service.templates]
    if any(with_host) and (all(with_host) or service.port or "." in host or ":" in host):
        return host
    return ""


def masked_url(service: Any) -> str:
    """Returns only the scheme and host of the service's URL, since any other part may be its secret."""
    if isinstance(service, Mail):
        return f"mailto:{', '.join(service.recipients)}"
    if isinstance(service, Webhook):
        parts = urlsplit(service.url)
        return f"{parts.scheme}://{parts.netloc.rpartition('@')[2]}/…"
    scheme, host = service.url(privacy=True).partition("://")[0], host_of(service)
    port = f":{service.port}" if service.port else ""
    return f"{scheme}://{host}{port}/…" if host else f"{scheme}://…"


def without_secrets(answer: str, url: str, service: Any) -> str:
    """Masks the parts of the URL in a text. Apprise repeats them, also tokens that it takes for hosts."""
    public = re.split(r"[:/]", masked_url(service).lower())
    parts = {form for part in re.split(r"[/:@?,\s]|[?&][^=&]*=", url) for form in (part, unquote(part))}
    parts |= {value for _, value in parse_qsl(url.partition("?")[2])}
    return masked_everywhere(
        answer, (part for part in parts if len(part) >= MIN_SECRET and part.lower() not in public)
    )


@contextmanager
def restrict_connections(url: str, service: Any) -> Iterator[list[str]]:
    """Refuses each connection that `reach` forbids, also after a redirect, and yields the reasons. Logs no secret."""
    _watch_sockets()
    sending = _Sending(url, service)
    token = _sending.set(sending)
    try:
        yield sending.refusals
    finally:
        _sending.reset(token)


@cache
def _watch_sockets() -> None:
    """Installs an audit hook that refuses forbidden connections while a message is sent.

    Apprise has no hook for its connections, and its services open them through a dozen libraries.
    """

    def check(event: str, arguments: tuple[Any, ...]) -> None:
        if event in ("socket.connect", "socket.sendto") and (sending := _sending.get()):
            connection, address = arguments
            if connection.family in (socket.AF_INET, socket.AF_INET6):
                try:
                    reach.permit(*address[:2])
                except reach.Forbidden as error:
                    sending.refusals.append(str(error.strerror))
                    raise

    sys.addaudithook(check)


@cache
def _filter_logs() -> None:
    """Masks secrets in Apprise's log and silences urllib3's while sending, since both quote the URL."""

    def censor(record: logging.LogRecord) -> bool:
        if sending := _sending.get():
            record.msg = without_secrets(record.getMessage(), sending.url, sending.service)
            record.args, record.exc_info = (), None
        return sending is not None

    logging.getLogger("apprise").setLevel(logging.INFO)
    logging.getLogger("apprise").addFilter(censor)
    for name in ("urllib3.connectionpool", "urllib3.connection"):
        logging.getLogger(name).addFilter(lambda _: _sending.get() is None)


def _refuse_forbidden_host(host: str, port: int) -> None:
    try:
        reach.permit(host.strip("[]"), port)
    except reach.Forbidden as error:
        raise _bad_url(str(error.strerror)) from None
    except UnicodeError:
        raise _bad_url(UNKNOWN) from None


def _bad_url(why: str) -> BadInput:
    return BadInput([Problem("url", why)])
