"""Writes a URL again without its secrets."""

import re
from collections.abc import Callable, Sequence
from dataclasses import replace
from urllib.parse import quote, urlencode

from engine import credentials, secrets
from engine.target.urls.dialect import Parts, find_dialect
from engine.target.urls.syntax import WEB, is_url, split

PLACEHOLDER = "PASSWORD"


def mask_secrets(text: str) -> str:
    """Returns the URL for messages, with `…` in place of its secrets. It still names the same cluster."""
    try:
        parts = split(text)
    except ValueError:
        return "the URL"
    url = _build_url(replace(parts, user="", password=parts.password or parts.user), lambda secret: "…")
    return secrets.masked_url(url) if parts.scheme in WEB else url.replace("://:…@", "://…@")


def seal_secrets(text: str) -> str:
    """Seals the secrets of a URL for a form that is shown again. Returns "" if they can't be found."""
    if not is_url(text) or not re.search("@|pass|pwd|token|secret", text, re.IGNORECASE):
        return text
    try:
        parts = split(text)
    except ValueError:
        return ""
    if find_dialect(parts.scheme).has_tokens and not parts.password:
        parts = replace(parts, user="", password=parts.user)
    return _build_url(parts, credentials.seal) if parts.hosts or parts.options else ""


def with_placeholders(text: str, hosts: Sequence[str]) -> str:
    """Returns the URL with other hosts, and with PLACEHOLDER for each secret. A bare address becomes the first host."""
    if not is_url(text):
        return hosts[0]
    parts = replace(split(text), hosts=tuple(hosts))
    if find_dialect(parts.scheme).has_tokens and not parts.password:
        parts = replace(parts, user="", password=parts.user)
    return _build_url(parts, lambda secret: PLACEHOLDER)


def fill_placeholders(text: str, ask: Callable[[str], str]) -> str:
    """Returns the URL with each PLACEHOLDER replaced. `ask` gets the name of the secret. Raises ValueError."""
    parts = split(text)
    password = quote(ask("password"), "") if parts.password == PLACEHOLDER else quote(parts.password, "")
    options = {name: ask(name) if value == PLACEHOLDER else value for name, value in parts.options.items()}
    return _build_url(replace(parts, password=password, options=options), str)


def _build_url(parts: Parts, hide: Callable[[str], str]) -> str:
    """Joins the parts into a URL, and passes each secret through `hide`."""
    login = quote(parts.user, "") + (f":{hide(parts.password)}" if parts.password else "")
    options = {
        name: hide(value) if secrets.is_secret_field(name) else value for name, value in parts.options.items()
    }
    query = urlencode(options, safe=":,/", quote_via=quote).replace(quote("…"), "…")
    if parts.scheme in WEB:
        query = parts.query
    url = f"{parts.scheme}://{login and f'{login}@'}{','.join(parts.hosts)}{parts.path}"
    return url + (query and f"?{query}") + (parts.fragment and f"#{parts.fragment}")
