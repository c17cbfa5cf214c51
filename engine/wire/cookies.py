"""The cookies of one visitor, by the rules of RFC 6265. `http.cookiejar` stores and selects them."""

import math
import re
import time
from collections.abc import Iterable
from contextlib import suppress
from datetime import UTC, datetime
from http.client import HTTPResponse
from http.cookiejar import Cookie, CookieJar, DefaultCookiePolicy
from typing import Any, NamedTuple, Self, cast
from urllib.request import Request

MAX_COOKIE = 4096  # bytes of name and value, as in browsers
MAX_COOKIES = 150  # of one domain, as in curl
_CONTROL = re.compile(r"[\x00-\x08\x0a-\x1f\x7f]")
_WITHOUT_DOMAIN = re.compile(r"[^.]*|[\d.]+|.*:.*")  # an IP address, or a name such as localhost
_LOOPBACK = re.compile(r"(.*\.)?localhost\.?|127(\.\d+){3}|::1")
_MONTHS = ("jan", "feb", "mar", "apr", "may", "jun", "jul", "aug", "sep", "oct", "nov", "dec")
_PARTS_OF_DATE = {  # each is the first word of that form; RFC 6265, 5.1.1
    "time": r"(\d\d?:\d\d?:\d\d?)(?!\d)",
    "day": r"(\d\d?)(?!\d)",
    "month": f"({'|'.join(_MONTHS)})",
    "year": r"(\d{2,4})(?!\d)",
}
_POLICY = DefaultCookiePolicy(strict_domain=True, strict_ns_domain=DefaultCookiePolicy.DomainStrictNonDomain)


class _SetCookie(NamedTuple):
    """Stands for a response of urllib, and for its headers."""

    line: str

    def info(self) -> Self:
        return self

    def get_all(self, name: str, default: list[str]) -> list[str]:
        return [self.line] if name == "Set-Cookie" else default


class Cookies:
    def __init__(self) -> None:
        self._jar = CookieJar(_POLICY)
        self._paths: list[str] = []
        self._headers: dict[tuple[object, ...], str] = {}  # valid until the jar changes, or a cookie expires
        self._next_expiry = math.inf

    def keep(self, host: str, path: str, lines: Iterable[bytes], *, any_domain: bool = False) -> None:
        """Stores the Set-Cookie `lines` of the response to a request for `path`.

        With `any_domain`, a cookie for a foreign domain goes back to `host`: a node rarely has its public name.
        """
        request = _jar_request(host, path, tls=True)
        for line in lines:
            if plain := _normalize_set_cookie(line.decode(errors="surrogateescape"), host, any_domain):
                for cookie in self._jar.make_cookies(cast(HTTPResponse, _SetCookie(plain)), request):
                    others = [(c.path, c.name) for c in self._jar if c.domain == cookie.domain]
                    if len(others) < MAX_COOKIES or (cookie.path, cookie.name) in others:
                        self._jar.set_cookie_if_ok(cookie, request)
                self._forget_headers()

    def header(self, host: str, path: str, *, tls: bool) -> str:
        """Returns the Cookie header for a request, or "". As in curl and browsers, loopback counts as secure."""
        if time.time() >= self._next_expiry:
            self._jar.clear_expired_cookies()
            self._forget_headers()
        inside = f"{path}/"
        key = (host, tls, *[(path.startswith(one), inside.startswith(f"{one}/")) for one in self._paths])
        if key not in self._headers:
            request = _jar_request(host, path, tls=tls or bool(_LOOPBACK.fullmatch(host)))
            self._jar.add_cookie_header(request)
            self._headers[key] = request.get_header("Cookie", "")
        return self._headers[key]

    def dump(self) -> list[dict[str, Any]]:
        """The cookies as JSON, with their values in clear text."""
        return [{name.lstrip("_"): value for name, value in vars(cookie).items()} for cookie in self._jar]

    @classmethod
    def load(cls, dumped: Iterable[dict[str, Any]]) -> Self:
        cookies = cls()
        for fields in dumped:
            cookies._jar.set_cookie(Cookie(**fields))
        cookies._forget_headers()
        return cookies

    def _forget_headers(self) -> None:
        """Clears the cached Cookie headers after the jar has changed."""
        self._headers.clear()
        self._paths = list({cookie.path for cookie in self._jar})
        self._next_expiry = min((cookie.expires or math.inf for cookie in self._jar), default=math.inf)


def _jar_request(host: str, path: str, *, tls: bool) -> Request:
    """Builds the request that the cookie jar expects. An IPv6 address becomes a plain name, which is enough there."""
    return Request(f"{'https' if tls else 'http'}://{host.replace(':', '-')}{path}")


def _normalize_set_cookie(line: str, host: str, any_domain: bool) -> str:
    """Returns a Set-Cookie line without what the jar would read by older standards, or "" if browsers ignore the cookie."""
    pair, *rest = line.split(";")
    name, equals, _ = pair.partition("=")
    if not name.strip() or not equals or len(pair) > MAX_COOKIE or _CONTROL.search(pair):
        return ""
    given = {
        key.strip().lower(): text.strip().strip('"') for key, _, text in (a.partition("=") for a in rest)
    }
    domain = given.pop("domain", "").lower().removeprefix(".")
    if domain and not _WITHOUT_DOMAIN.fullmatch(host):
        if f".{host}".endswith(f".{domain}"):
            given["domain"] = domain
        elif not any_domain:
            return ""
    if not given.get("path", "").startswith("/"):
        given.pop("path", None)
    if not re.fullmatch(r"-?[0-9]{1,18}", given.get("max-age", "")):
        given.pop("max-age", None)
        if (expires := _parse_expires(given.get("expires", ""))) is not None:
            given["max-age"] = str(max(0, int(expires) - int(time.time())))
    known = ("domain", "path", "max-age")
    attributes = [f"{key}={given[key]}" for key in known if key in given]
    return "; ".join([pair, *attributes, *(["secure"] if "secure" in given else [])])


def _parse_expires(text: str) -> float | None:
    """Returns an Expires attribute in epoch seconds, or None. The jar itself would read the year 70 as 2070."""
    parts: dict[str, str] = {}
    for word in re.findall("[0-9a-z:]+", text.lower()):
        for name, pattern in _PARTS_OF_DATE.items():
            if name not in parts and (found := re.match(pattern, word)):
                parts[name] = found[1]
                break
    with suppress(KeyError, ValueError):
        year, month = int(parts["year"]), _MONTHS.index(parts["month"]) + 1
        year += 2000 if year < 70 else 1900 if year < 100 else 0
        hour, minute, second = map(int, parts["time"].split(":"))
        if year > 1600:
            return datetime(year, month, int(parts["day"]), hour, minute, second, tzinfo=UTC).timestamp()
    return None
