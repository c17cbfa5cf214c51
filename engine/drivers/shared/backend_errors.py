"""Keeps the address of a Docker engine or cluster out of the errors that a run records, since its report may be shared."""

import os
import re
from contextlib import suppress
from urllib.parse import urlsplit

from engine.runtime import in_run
from engine.state import PART


def at_url(url: str) -> str:
    """Returns " at URL" for an error message, or "" during a run, since its report may be shared."""
    return "" if _is_recorded() else f" at {url}"


def redact_host(text: object, url: str) -> str:
    """Returns a library's error text, with the URL's host removed if a run may record it."""
    with suppress(ValueError):
        if _is_recorded() and (host := urlsplit(url).hostname):
            return re.sub(re.escape(host), "…", str(text), flags=re.IGNORECASE)
    return str(text)


def _is_recorded() -> bool:
    return in_run.is_running() or os.environ.get(PART) == "warden"
