"""Sending: to a plain webhook, or through Apprise, which knows more than a hundred services by their URLs."""

import html
import logging
import re
from dataclasses import dataclass, field
from typing import Any
from urllib.parse import urlsplit

from django.conf import settings

from apps.notifications import addresses, mail, markup, message
from apps.notifications.attempts import PATIENCE, Attempt, track_delivery
from apps.notifications.message import Entry, Message, size
from apps.notifications.models import Delivery, Severity
from engine import credentials
from engine.errors import BadInput, EngineError
from engine.wire import WireError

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
    attempt: Attempt = field(default_factory=Attempt)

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
    return addresses.masked_url(addresses.parse_services(url)[0])[:300]


def send(delivery: Delivery, alert: str = "", attempt: Attempt | None = None) -> tuple[bool, str]:
    """Whether the service took the message, and its answer. `alert` replaces its key at a pager."""
    letter = _Letter(
        message.message_for(delivery),
        alert or alert_key(delivery),
        Severity(delivery.severity),
        delivery.resolved,
        delivery.refusals,
        attempt or Attempt(),
    )
    return _send(delivery.route.url, letter)


def close(url: str, alert: str, attempt: Attempt | None = None) -> tuple[bool, str]:
    """Resolves an alert at the pager of a sealed URL."""
    title = "Closed by chaosboard"
    content = Message(title, [Entry(title, title)])
    return _send(url, _Letter(content, alert, resolved=True, attempt=attempt or Attempt()))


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
        services = addresses.parse_services(url)
    except EngineError as error:
        return False, str(error)[:300]
    if isinstance(services[0], addresses.Mail):
        results = [_send_by_own_server(services[0].recipients, letter)]
    else:
        results = [_send_once(service, url, place, letter) for place, service in enumerate(services)]
    sent, answer = min(results)  # a failure, if there is one
    return sent, message.strip_control_characters(answer)[:300]


def _send_once(service: Any, url: str, place: int, letter: _Letter) -> tuple[bool, str]:
    """To one of the services of a URL, unless an earlier attempt has reached it."""
    from engine.wire import web  # loads httpx, which most commands don't need

    name, attempt = f"{url} {place}", letter.attempt
    if attempt.has_reached(name):
        return True, "Sent in an earlier attempt."
    with addresses.restrict_connections(url, service) as forbidden:
        try:
            if isinstance(service, addresses.Webhook):
                sent, answer = _post(service.url, letter)
            elif "mailto" in service.schemas():
                sent, answer = mail.send_by_url(service, *_fitted(service, letter)[:2], attempt)
            else:
                with track_delivery(service, name, attempt):
                    sent, answer = _send_to(service, letter)
                answer = addresses.without_secrets(answer, url, service)
        except WireError as error:
            if isinstance(error, web.ErrorStatus):
                attempt.note_refusal(error.status, error.retry_after)
            sent, answer = False, addresses.without_secrets(str(error), url, service)
    if sent:
        attempt.note_reached(name)
    elif forbidden:
        answer = addresses.without_secrets(forbidden[0], url, service)
    elif attempt.is_rate_limited:
        answer = "The service is rate limiting messages (status 429)."
    return sent, answer


def _send_to(service: Any, letter: _Letter) -> tuple[bool, str]:
    service.socket_read_timeout = max(service.socket_read_timeout, PATIENCE)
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
    if "slack" in service.schemas():
        _add_preview(service, letter.message.title)
    return _notify(service, letter)


def _add_preview(slack: Any, title: str) -> None:
    """Apprise puts the message into an attachment, of which a notification shows only the `fallback`."""
    post, preview = (
        slack._send,
        html.escape(markup.TEXT.title(message.strip_control_characters(title)), quote=False),
    )

    def post_with_preview(url: str, payload: dict[str, Any], **options: Any) -> Any:
        for attachment in payload.get("attachments", ()):
            attachment["fallback"] = preview
        return post(url, payload, **options)

    slack._send = post_with_preview


def _send_by_own_server(recipients: list[str], letter: _Letter) -> tuple[bool, str]:
    if not settings.CHAOSBOARD_SENDS_MAIL:
        return False, "chaosboard has no mail server. Set EMAIL_URL, or enter a server for this destination."
    subject = markup.MAIL.title(message.strip_control_characters(letter.message.title))
    try:
        to = [mailbox.in_ascii() for mailbox in mail.mailboxes(",".join(recipients))]
        return mail.send_by_own_server(to, subject, letter.message.text(), letter.attempt)
    except BadInput as error:
        return False, error.problems[0].message
    except (OSError, ValueError):
        return False, "Can't write the e-mail. Check EMAIL_FROM and EMAIL_URL."


def _fitted(service: Any, letter: _Letter) -> tuple[str, str, Any]:
    """The title and the body that the service takes, and their format."""
    import apprise

    dialect = markup.dialect_of(service)
    format = apprise.NotifyFormat(dialect.format)
    if not isinstance(service.notify_format, tuple):
        service.notify_format = format  # so that Apprise leaves the text as it is
    format = service.resolve_format(format)
    room = letter.room(service.body_maxlen - size(" ".join(getattr(service, "ping", None) or ())) * 2)

    def fits(title: str, body: str) -> bool:
        markup = TITLE_MARKUP if title else 0
        return size(title + service.dialect_convert(body, format)) + markup <= room

    title, body = letter.message.fit_to_limits(dialect, fits, service.title_maxlen)
    if service.body_max_line_count:
        body = " ".join(body.split())
    return title, body, format


def _notify(service: Any, letter: _Letter) -> tuple[bool, str]:
    import apprise

    title, body, format = _fitted(service, letter)
    with apprise.Apprise([service]).notify(
        body, title, letter.type, format, log_level=logging.INFO
    ) as result:
        said = [entry.message for entry in result.logs() if result or entry.level != "INFO"] or [""]
        return bool(result), said[-1] if result else said[0]


def _post(url: str, letter: _Letter) -> tuple[bool, str]:
    from engine.wire import web

    room = letter.room(MAX_WEBHOOK)
    title, text = letter.message.fit_to_limits(
        message.PLAIN, lambda *parts: size("".join(parts)) <= room, room
    )
    entries = letter.message.entries
    body = {
        "title": title,
        "message": text,
        "severity": letter.severity.name.lower(),
        "resolved": letter.resolved,
        "count": len(entries),
        "url": entries[0].link if len(entries) == 1 and entries[0].link else message.dashboard_url(),
        **letter.message.facts(),
    }
    web.ask("POST", url, json=body, patience=PATIENCE)
    return True, "Accepted by the webhook."


def _close_by_alias(service: Any, note: str) -> tuple[bool, str]:
    """In Opsgenie or Jira. Apprise closes only alerts that it remembers in a file, and another host may have opened this one."""
    from apprise.plugins import jira, opsgenie

    from engine.wire import web

    regions = jira.JIRA_API_LOOKUP if isinstance(service, jira.NotifyJira) else opsgenie.OPSGENIE_API_LOOKUP
    url = f"{regions[service.region_name]}/{service.alias}/close?identifierType=alias"
    headers = {"Authorization": f"GenieKey {service.apikey}"}
    web.ask("POST", url, json={"note": note}, headers=headers, patience=PATIENCE)
    return True, "Alert closed."
