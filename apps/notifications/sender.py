"""Sending: to a plain webhook, or through Apprise, which knows more than a hundred services by their URLs."""

import logging
import re
from dataclasses import dataclass
from typing import Any
from urllib.parse import urlsplit

from django.conf import settings
from django.core.mail import send_mail

from apps.notifications import addresses, markup, message
from apps.notifications.addresses import EXAMPLE as EXAMPLE
from apps.notifications.addresses import FILES as FILES
from apps.notifications.addresses import LOCAL as LOCAL
from apps.notifications.message import Entry, Message, size
from apps.notifications.models import Delivery, Severity
from engine import credentials
from engine.errors import EngineError
from engine.wire import WireError, web

ALERT_KEYS = {  # for each pager, the attribute of Apprise's service that names an alert
    "pagerduty": "dedup",
    "opsgenie": "alias",
    "jira": "alias",
    "firehydrant": "dedup",
    "goalert": "dedup",
    "ilert": "dedup",
    "incidentio": "dedup",
    "opsimate": "dedup",
    "pagertree": "thirdparty",
    "signl4": "external_id",
    "splunk": "entity_id",
    "victorops": "entity_id",
    "squadcast": "dedup",
}
PAGERS = tuple(ALERT_KEYS)  # keep an alert open until they are told of its end
TYPES = {Severity.INFO: "info", Severity.WARNING: "warning", Severity.CRITICAL: "failure"}
REFUSALS = (400, 413, 414, 422)  # statuses with which a service objects to the message itself
MAX_WEBHOOK = 32_768  # bytes of title and text
MIN_ROOM = 160  # bytes that every service takes, if it takes the message at all
TITLE_MARKUP = 16  # bytes that a service may add to join title and body


@dataclass(frozen=True)
class _Letter:
    message: Message
    alert: str  # its key at a pager
    severity: Severity = Severity.INFO
    resolved: bool = False
    refusals: int = 0

    @property
    def type(self) -> str:
        return "success" if self.resolved else TYPES[self.severity]

    def room(self, limit: int) -> int:
        """In bytes. Each refusal halves the message: a server may take less than its kind does."""
        if not self.refusals:
            return limit
        whole = min(limit, size(self.message.title + self.message.text()))
        return min(limit, max(whole >> self.refusals, MIN_ROOM))


def check(url: str) -> str:
    """The URL without its secrets, for people. Raises BadInput for one that nothing can be sent to."""
    return addresses.shown(addresses.services(url)[0])[:300]


def send(delivery: Delivery, alert: str = "") -> tuple[bool, str]:
    """Whether the service took the message, and its answer. `alert` replaces its key at a pager."""
    letter = _Letter(
        message.of(delivery),
        alert or alert_key(delivery),
        Severity(delivery.severity),
        delivery.resolved,
        delivery.refusals,
    )
    return _send(delivery.route.url, letter)


def close(url: str, alert: str) -> tuple[bool, str]:
    """Resolves an alert at the pager of a sealed URL."""
    title = "Closed by chaosboard"
    return _send(url, _Letter(Message(title, [Entry(title, title)]), alert, resolved=True))


def alert_key(delivery: Delivery) -> str:
    subject = delivery.incident or f"message-{delivery.pk}"
    return f"chaosboard-{urlsplit(settings.CHAOSBOARD_URL).hostname}-{subject}"


def status_in(answer: str) -> int:
    """The HTTP status of a failure, or 0. Apprise tells it in its sentence only."""
    found = re.search(r"\b(?:error|status)[= ](\d{3})\b", answer)
    return int(found[1]) if found else 0


def _send(sealed: str, letter: _Letter) -> tuple[bool, str]:
    try:
        url = credentials.reveal(sealed)
        services = addresses.services(url)
    except EngineError as error:
        return False, str(error)[:300]
    if isinstance(services[0], addresses.Mail):
        return _mail(services[0].recipients, letter.message)
    results = []
    for service in services:
        with addresses.guarded(url, service) as forbidden:
            try:
                sent, answer = _send_to(service, letter)
            except WireError as error:
                sent, answer = False, str(error)
        answer = forbidden[0] if forbidden and not sent else answer
        results.append((sent, message.clean(addresses.without_secrets(answer, url, service))[:300]))
    return min(results)  # a failure, if there is one


def _send_to(service: Any, letter: _Letter) -> tuple[bool, str]:
    if isinstance(service, addresses.Webhook):
        return _post(service.url, letter)
    if pagers := service.schemas() & ALERT_KEYS.keys():
        attribute = ALERT_KEYS[pagers.pop()]
        setattr(service, attribute, letter.alert)
        if attribute == "alias" and letter.resolved:
            return _close_by_alias(service, letter.message.title)
        service.action = "new" if attribute == "alias" else "map"  # Opsgenie's "map" drops an information
    if "json" in service.schemas():
        own = service.payload_extras  # from the URL, which may also rename a key
        facts = {key: value for key, value in letter.message.facts().items() if key not in own.values()}
        service.payload_extras = facts | own
    return _notify(service, letter)


def _mail(recipients: list[str], content: Message) -> tuple[bool, str]:
    if not settings.CHAOSBOARD_SENDS_MAIL:
        return False, "chaosboard has no mail server. Set EMAIL_URL, or enter a server for this destination."
    try:
        send_mail(markup.MAIL.title(message.clean(content.title)), content.text(), None, recipients)
    except (OSError, ValueError) as error:
        return False, message.clean(f"The mail server did not accept the message: {error}")[:300]
    return True, "Accepted by the mail server."


def _notify(service: Any, letter: _Letter) -> tuple[bool, str]:
    import apprise

    dialect = markup.dialect_of(service)
    format = apprise.NotifyFormat(dialect.format)
    if not isinstance(service.notify_format, tuple):
        service.notify_format = format  # so that Apprise leaves the text as it is
    format = service.resolve_format(format)
    room = letter.room(service.body_maxlen - size(" ".join(getattr(service, "ping", None) or ())) * 2)

    def fits(title: str, body: str) -> bool:
        return size(title + service.dialect_convert(body, format)) + TITLE_MARKUP * bool(title) <= room

    title, body = letter.message.fitted(dialect, fits, service.title_maxlen)
    if service.body_max_line_count:
        body = " ".join(body.split())
    with apprise.Apprise([service]).notify(
        body, title, letter.type, format, log_level=logging.INFO
    ) as result:
        said = [entry.message for entry in result.logs() if result or entry.level != "INFO"] or [""]
        return bool(result), said[-1] if result else said[0]


def _post(url: str, letter: _Letter) -> tuple[bool, str]:
    room = letter.room(MAX_WEBHOOK)
    title, text = letter.message.fitted(message.PLAIN, lambda *parts: size("".join(parts)) <= room, room)
    entries = letter.message.entries
    body = {
        "title": title,
        "message": text,
        "severity": letter.severity.name.lower(),
        "resolved": letter.resolved,
        "count": len(entries),
        "url": entries[0].link if len(entries) == 1 and entries[0].link else message.board(),
        **letter.message.facts(),
    }
    web.ask("POST", url, json=body)
    return True, "Accepted by the webhook."


def _close_by_alias(service: Any, note: str) -> tuple[bool, str]:
    """In Opsgenie or Jira. Apprise closes only alerts that it remembers in a file, and another host may have opened this one."""
    from apprise.plugins import jira, opsgenie

    regions = jira.JIRA_API_LOOKUP if isinstance(service, jira.NotifyJira) else opsgenie.OPSGENIE_API_LOOKUP
    url = f"{regions[service.region_name]}/{service.alias}/close?identifierType=alias"
    web.ask("POST", url, json={"note": note}, headers={"Authorization": f"GenieKey {service.apikey}"})
    return True, "Alert closed."
