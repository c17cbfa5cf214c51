"""What a wrong status means."""

import re

from engine.records.causes import Cause

NGINX_PAGE = "Service Temporarily Unavailable"
_LIMITED = re.compile(r"rate.?limit|too many requests|throttl", re.IGNORECASE)


def cause(status: int, words: str) -> Cause:
    """Returns the cause that an HTTP status stands for. `words` are the server's own message."""
    if status == 429 or (status in (403, 503) and _LIMITED.search(words)):
        return Cause.RATE_LIMIT
    if status == 503:
        return Cause.NGINX_UNAVAILABLE if NGINX_PAGE in words else Cause.UNAVAILABLE
    return Cause.SERVER_ERROR if status >= 500 else Cause.STATUS


def telling_words(words: str) -> str:
    """Reduces a server's message to a fixed phrase for a rate limit or nginx's 503, or "", if it may not be quoted."""
    if _LIMITED.search(words):
        return "rate limit"
    return NGINX_PAGE if NGINX_PAGE in words else ""


def cause_in_text(error: str) -> Cause:
    """Reads the cause from the status in an error's text. Releases up to 0.2.0 and probes other than `http` store no
    cause.
    """
    after = error.partition("status ")[2]  # the server's words may quote another status
    return cause(int(after[:3]), after) if re.match("[0-9]{3}", after) else Cause.OTHER
