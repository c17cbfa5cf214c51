"""Apprise's `mailto://` URLs. Apprise misreads some legal addresses: of o'clock@example.com, it takes `o` for a name."""

from typing import Any

from apps.notifications.mail.mailboxes import Mailbox, mailboxes
from apps.notifications.mail.trust import make_tls_context
from engine.errors import BadInput

SCHEMES = ("mailto://", "mailtos://")
STAND_IN = "sender@example.com"  # Apprise needs a sender that it can read


def service_of(url: str, asset: Any) -> Any:
    """Returns Apprise's service with the addresses as typed, or None if it refuses the URL. Raises BadInput."""
    import apprise

    options = apprise.plugins.url_to_dict(url)  # type: ignore[no-untyped-call]  # Apprise gives it no types
    if not options:
        return None
    query = options["qsd"]
    senders, targets = _parse_addresses(query.get("from", "")), _parse_addresses(",".join(options["targets"]))
    copies = {
        key: typed for key in ("cc", "bcc", "reply_to") if (typed := _parse_addresses(options.get(key, "")))
    }
    others = {key: value for key, value in options.items() if key not in copies}
    if senders:
        others["from_addr"] = STAND_IN
    service: Any = apprise.Apprise.instantiate(others, asset)
    if not service:
        return None
    service.ca = query.get("ca", "")  # an option that Apprise does not have
    if service.ca:
        make_tls_context(service.ca)  # refuses what is not a certificate
    if senders:
        service.from_addr = Mailbox(query.get("name") or senders[0].name, senders[0].address)
    if targets or not options["targets"]:
        service.targets = targets or [service.from_addr]
    for key, typed in copies.items():
        setattr(service, key, {one.address for one in typed})
        service.names |= {one.address: one.name for one in typed}
    return service


def _parse_addresses(text: str) -> list[Mailbox]:
    """Parses e-mail addresses. Returns none for Apprise's own notations, such as `Name:address`."""
    try:
        found = mailboxes(text)
    except BadInput:
        return []
    return [one.in_ascii() for one in found]
