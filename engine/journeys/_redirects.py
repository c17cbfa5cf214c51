"""Checks where the first answer to a request redirects."""

from contextlib import suppress
from fnmatch import fnmatchcase
from urllib.parse import unquote, urljoin, urlsplit

from engine.journeys import templates
from engine.journeys.expiry import REDIRECTS
from engine.records.causes import Cause, Reason
from engine.wire.http_body import Response


class Destination:
    """The value of `redirects_to`. A placeholder is any text, as `*` is. The query counts only if it is named."""

    def __init__(self, pattern: str) -> None:
        self._written = pattern
        self._has_query, self._has_host = "?" in pattern, "://" in pattern.partition("?")[0]
        plain = unquote(templates.PLACEHOLDER.sub("*", pattern))
        self._pattern = plain.replace("[", "[[]").replace("?", "[?]")

    def why_not(self, answer: Response, url: str, *, quotable: bool = True) -> str:
        """Returns why the last `answer` to `url` did not come by the expected redirect, or "" if it did."""
        first = answer.redirects[0] if answer.redirects else answer
        if first.status not in REDIRECTS or not first.location:
            where = "" if self._written == "*" else f" to {self._written}"
            return Reason(f"status {first.status}, not a redirect{where}", Cause.NO_REDIRECT)
        with suppress(ValueError):
            parts = urlsplit(urljoin(url, first.location))
            host = f"{parts.scheme}://{parts.netloc}" if self._has_host else ""
            query = f"?{parts.query}" if self._has_query else ""
            if fnmatchcase(unquote(f"{host}{parts.path or '/'}{query}"), self._pattern):
                return ""
        page = repr(first.location.partition("?")[0][:100]) if quotable else "another page"
        return Reason(f"redirected to {page}, not to {self._written}", Cause.OTHER_REDIRECT)
