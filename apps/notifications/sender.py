"""Sending through Apprise, which knows more than a hundred services by their URLs."""

from typing import Any
from urllib.parse import parse_qsl, urlsplit

from django.conf import settings

from apps.notifications.models import Delivery, Severity
from engine import credentials
from engine.errors import BadInput, EngineError, Problem
from engine.wire import WireError, reach, web

EXAMPLE = "mailtos://user:password@example.com?to=team@example.com"
LOCAL = {"dbus", "glib", "gnome", "kde", "macosx", "qt", "syslog", "windows"}  # act on the host itself
FILES = ("attach", "file", "pgp", "template")  # parts of parameters that name files of the host
PAGERS = ("pagerduty", "opsgenie")  # keep an alert open until they are told of its end
TYPES = {Severity.INFO: "info", Severity.WARNING: "warning", Severity.CRITICAL: "failure"}


def check(url: str) -> str:
    """The URL without its secrets, for people. Raises BadInput for one that nothing can be sent to."""
    sender = _sender(url)
    return str(sender[0].url(privacy=True)).partition("?")[0][:300]


def send(delivery: Delivery) -> tuple[bool, str]:
    """Whether the service took the message, and its answer."""
    import apprise

    try:
        sender = _sender(credentials.reveal(delivery.route.url))
    except EngineError as error:
        return False, str(error)
    if delivery.incident:
        key = f"chaosboard-{urlsplit(settings.CHAOSBOARD_URL).hostname}-{delivery.incident}"
        service = sender[0]
        if service.secure_protocol == "pagerduty":
            service.action, service.dedup = "map", key
        elif service.secure_protocol == "opsgenie":
            service.alias = key
            if delivery.resolved:
                return _close_in_opsgenie(service, delivery.title)
    kind = "success" if delivery.resolved else TYPES[Severity(delivery.severity)]
    with apprise.LogCapture(level=apprise.logging.INFO, fmt="%(message)s") as log:
        sent = bool(sender.notify(title=delivery.title, body=delivery.text, notify_type=kind))
        lines = log.getvalue().strip().splitlines()
    return sent, lines[-1][:300] if lines else ""


def _close_in_opsgenie(service: Any, note: str) -> tuple[bool, str]:
    """Apprise closes only alerts that it remembers in a file, and another host may have opened this one."""
    from apprise.plugins.opsgenie import OPSGENIE_API_LOOKUP

    url = f"{OPSGENIE_API_LOOKUP[service.region_name]}/{service.alias}/close?identifierType=alias"
    try:
        web.ask("POST", url, json={"note": note}, headers={"Authorization": f"GenieKey {service.apikey}"})
    except WireError as error:
        return False, str(error)
    return True, "Alert closed."


def _sender(url: str) -> Any:
    import apprise  # takes a while, and few processes need it

    parts = urlsplit(url)
    if url.startswith(credentials.REFERENCES) or parts.scheme in LOCAL or _names_file(parts.query):
        raise BadInput([Problem("url", "This URL uses chaosboard's own host. Choose another service.")])
    asset = apprise.AppriseAsset(
        app_id="chaosboard", app_url=settings.CHAOSBOARD_URL, async_mode=False, secure_logging=True
    )
    sender = apprise.Apprise(asset=asset)
    if not sender.add(url):
        raise BadInput([Problem("url", f"Unknown notification URL. Example: {EXAMPLE}")])
    service = sender[0]
    if host := getattr(service, "host", None):
        try:
            reach.permit(host, service.port or (443 if service.secure else 80))
        except reach.Forbidden as error:
            raise BadInput([Problem("url", str(error.strerror))]) from None
    return sender


def _names_file(query: str) -> bool:
    return any(part in name.lower() for name, _ in parse_qsl(query) for part in FILES)
