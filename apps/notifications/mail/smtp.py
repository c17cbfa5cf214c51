"""Hands letters to a mail server, on a connection that Django's backend opens.

Django and Apprise don't tell which recipient a server refused, and log in only with ASCII.
"""

import smtplib
import ssl
from base64 import b64encode
from collections.abc import Iterable, Iterator, Sequence
from contextlib import contextmanager, suppress
from email.errors import MessageError
from email.utils import formataddr
from typing import Any, NamedTuple, cast

from django.core.mail import EmailMessage, get_connection
from django.core.mail.backends.smtp import EmailBackend
from django.core.mail.message import SafeMIMEText, sanitize_address

from apps.notifications.attempts import PATIENCE, Attempt
from apps.notifications.mail.mailboxes import Mailbox
from apps.notifications.mail.trust import make_tls_context, remedy_for
from engine.secrets import masked_everywhere
from engine.wire import reason

ACCEPTED = "Accepted by the mail server."
TRUST_ON_HOST = "Add its CA certificate to those of the host, or set SSL_CERT_FILE."
TRUST_IN_DESTINATION = "Enter its CA certificate in the destination."
GO_ON, LOGGED_IN = 334, 235  # replies to AUTH


class _Envelope(NamedTuple):
    sender: str
    recipients: list[str]
    content: str | bytes


def send_by_own_server(to: Sequence[Mailbox], subject: str, body: str, attempt: Attempt) -> tuple[bool, str]:
    """Sends through the server of EMAIL_URL. Returns whether all recipients were accepted, and the answer."""
    letter, backend = EmailMessage(subject, body, to=[formataddr(one) for one in to]), get_connection()
    if not isinstance(backend, EmailBackend):
        return bool(letter.send()), ACCEPTED
    sender, content = sanitize_address(letter.from_email, "utf-8"), cast(SafeMIMEText, letter.message())
    envelope = _Envelope(sender, [one.address for one in to], content.as_bytes(linesep="\r\n"))
    return _send(backend, [envelope], attempt, TRUST_ON_HOST)


def send_by_url(service: Any, subject: str, body: str, attempt: Attempt) -> tuple[bool, str]:
    """Sends the letters of a service of Apprise, one for each recipient, through the server of its URL."""
    from apprise.exception import AppriseException

    if not service.targets:
        return False, "The URL has no valid recipient. Correct its to= part."
    backend = EmailBackend(
        service.smtp_host,
        service.port,
        service.user or "",
        service.password or "",
        use_tls=service.secure_mode == "starttls",
        use_ssl=service.secure_mode == "ssl",
        timeout=service.socket_connect_timeout,
    )
    backend.ssl_context = context = make_tls_context(service.ca)
    if not service.verify_certificate:
        context.check_hostname, context.verify_mode = False, ssl.CERT_NONE
    options = ("cc", "bcc", "reply_to", "names", "smtp_host", "pgp", "pgp_mode", "tzinfo")
    letters = service.prepare_emails(
        subject,
        body,
        service.from_addr,
        service.targets,
        notify_format=service.resolve_format(None),
        headers={"X-Application": service.app_id, **service.headers},
        **{name: getattr(service, name) for name in options},
    )
    try:
        envelopes = [_Envelope(service.from_addr[1], one.to_addrs, one.body) for one in letters]
    except (AppriseException, MessageError, ValueError):
        return False, "Can't write the e-mail. Check the headers and other options of the URL."
    return _send(backend, envelopes, attempt, TRUST_IN_DESTINATION)


def _send(
    backend: EmailBackend, envelopes: Iterable[_Envelope], attempt: Attempt, how_to_trust: str
) -> tuple[bool, str]:
    try:
        with _connect(backend) as smtp:
            refusals = [refusal for envelope in envelopes for refusal in _submit(smtp, envelope, attempt)]
    except smtplib.SMTPAuthenticationError as error:
        refusals = [f"The mail server refused the user name or password ({_format_reply(*error.args)})."]
    except smtplib.SMTPResponseException as error:
        refusals = [f"The mail server did not accept the message: {_format_reply(*error.args)}"]
    except ssl.SSLCertVerificationError as error:
        refusals = [f"Can't use the mail server: {reason(error)}. {remedy_for(error, how_to_trust)}"]
    except OSError as error:
        refusals = [f"The mail server did not accept the message: {reason(error)}"]
    secrets = filter(None, [backend.password])
    return not refusals, masked_everywhere(" ".join(refusals), secrets) or ACCEPTED


@contextmanager
def _connect(backend: EmailBackend) -> Iterator[smtplib.SMTP]:
    user, backend.username = backend.username, ""  # so that the backend leaves the login to `_log_in`
    backend.timeout = backend.timeout or PATIENCE
    try:
        backend.open()
        smtp = cast(smtplib.SMTP, backend.connection)
        if user and backend.password:
            _log_in(smtp, user, backend.password)
        if smtp.sock:  # a server may scan a letter before it answers
            smtp.sock.settimeout(max(backend.timeout, PATIENCE))
        yield smtp
    finally:
        with suppress(OSError):  # it changes nothing for the letters
            backend.close()


def _log_in(smtp: smtplib.SMTP, user: str, password: str) -> None:
    """Logs in, also with a non-ASCII user or password. smtplib refuses those, but RFC 4616 allows UTF-8."""
    if (user + password).isascii():
        smtp.login(user, password)
        return
    smtp.ehlo_or_helo_if_needed()
    if "PLAIN" in smtp.esmtp_features.get("auth", "").upper().split():
        code, text = smtp.docmd("AUTH PLAIN", _base64(f"\0{user}\0{password}"))
    else:
        code, text = smtp.docmd("AUTH LOGIN")
        for answer in (user, password):
            if code == GO_ON:
                code, text = smtp.docmd(_base64(answer))
    if code != LOGGED_IN:
        raise smtplib.SMTPAuthenticationError(code, text)


def _submit(smtp: smtplib.SMTP, envelope: _Envelope, attempt: Attempt) -> list[str]:
    """Sends the letter to the recipients that no attempt has reached. Returns a sentence for each refusal."""
    if not (waiting := [address for address in envelope.recipients if not attempt.has_reached(address)]):
        return []
    try:
        refused = smtp.sendmail(envelope.sender, waiting, envelope.content)
    except smtplib.SMTPRecipientsRefused as error:
        refused = error.recipients
    except smtplib.SMTPDataError as error:
        return [f"The mail server did not accept the message for {waiting[0]}: {_format_reply(*error.args)}"]
    else:
        for address in set(waiting) - refused.keys():
            attempt.note_reached(address)
    return [
        f"The mail server refused {address}: {_format_reply(*reply)}" for address, reply in refused.items()
    ]


def _format_reply(code: int, text: bytes | str, *_: object) -> str:
    return f"{code} {text.decode(errors='replace') if isinstance(text, bytes) else text}"


def _base64(text: str) -> str:
    return b64encode(text.encode()).decode()
