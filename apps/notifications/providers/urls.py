"""Builds the URL of a route from the fields of its provider, and reads these back for editing."""

import re
from collections.abc import Mapping
from contextlib import suppress
from urllib.parse import parse_qsl, quote, unquote, urlencode, urlsplit

from django.db import models

from apps.notifications.mail import mailboxes
from engine.errors import BadInput


class Provider(models.TextChoices):
    SLACK = "slack", "Slack"
    TEAMS = "teams", "Teams"
    DISCORD = "discord", "Discord"
    EMAIL = "email", "E-mail"
    PAGERDUTY = "pagerduty", "PagerDuty"
    WEBHOOK = "webhook", "Webhook"
    OTHER = "other", "Other"


SCHEMES = {
    "slack": Provider.SLACK,
    "workflow": Provider.TEAMS,
    "discord": Provider.DISCORD,
    "mailto": Provider.EMAIL,
    "mailtos": Provider.EMAIL,
    "pagerduty": Provider.PAGERDUTY,
    "http": Provider.WEBHOOK,
    "https": Provider.WEBHOOK,
}
DISCORD_API = re.compile(r"^https://(\w+\.)?discord(app)?\.com/api(/v\d+)?/")


def provider_of(shown_url: str) -> Provider:
    return SCHEMES.get(shown_url.partition(":")[0], Provider.OTHER)


def build_url(provider: str, fields: Mapping[str, str]) -> str:
    if provider == Provider.EMAIL:
        return _build_mail_url(fields)
    if provider == Provider.PAGERDUTY:  # Apprise requires an API key, which the Events API does not use
        return f"pagerduty://{fields['key']}@unused/chaosboard?image=no&region={fields['region'] or 'us'}"
    if provider == Provider.DISCORD:  # Apprise knows one host, and has its own name for the thread
        return DISCORD_API.sub("https://discord.com/api/", fields["url"]).replace("thread_id=", "thread=")
    return fields["url"]


def _build_mail_url(fields: Mapping[str, str]) -> str:
    recipients = ",".join(map(str, mailboxes(fields["recipients"])))
    if not (server := fields["server"]):
        return f"mailto:{recipients}"
    login = f"{quote(fields['username'], '')}:{quote(fields['password'], '')}@" if fields["username"] else ""
    query = {
        "smtp": re.sub(r":\d+$", "", server),  # or Apprise guesses a server from the domain
        "mode": fields["security"] or "starttls",
        "from": fields["sender"],
        "to": recipients,
    }
    if ca := fields.get("ca"):
        query["ca"] = ca
    return f"mailto://{login}{server}?{urlencode(query, quote_via=quote)}"  # Apprise reads + as a plus sign


def split_url(provider: Provider, url: str) -> dict[str, str]:
    """Returns the form's fields that would build this URL. A URL with further options is edited as Other."""
    fields = {"provider": provider.value, "url": url}
    if provider not in (Provider.EMAIL, Provider.PAGERDUTY):
        return fields
    with suppress(ValueError, BadInput):
        is_own_server = not url.partition(":")[2].startswith("//")  # then ? and # belong to the addresses
        parts = urlsplit("" if is_own_server else url)
        query, user = dict(parse_qsl(parts.query)), unquote(parts.username or "")
        if provider == Provider.PAGERDUTY:
            fields |= {"key": user, "region": query.get("region", "")}
        else:
            recipients = url.partition(":")[2] if is_own_server else query.get("to", "")
            fields |= {
                "recipients": ", ".join(map(str, mailboxes(recipients))),
                "server": parts.netloc.rpartition("@")[2],
                "security": query.get("mode", ""),
                "ca": query.get("ca", ""),
                "sender": query.get("from", ""),
                "username": user,
                "password": unquote(parts.password or ""),
            }
        if build_url(provider, fields) == url:
            return fields
    return {"provider": Provider.OTHER.value, "url": url}
