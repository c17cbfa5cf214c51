"""HTTP requests and what they should answer, as parameters of the HTTP probe."""

import re
import string
from typing import Any
from urllib.parse import quote, urlencode, urlsplit

import orjson

from engine.exchange.draft import Draft
from engine.exchange.parts import NotKept, Part, variable_in
from engine.formats.json_object import Json

METHODS = ("GET", "HEAD", "OPTIONS")
BACKTICK = "\\`"  # within a JMESPath literal
_ORIGIN = re.compile(r"(?:[^/?#]*://)?[^/?#]*")
_HOST = re.compile(r"[\w.-]+|[\da-f:.]+")
_STATUS = re.compile(r"\b[1-5]\d\d(?:\s?-\s?[1-5]\d\d)?\b")
_PLAIN_PATH = re.compile(r"\$?\.?((?:[A-Za-z_]\w*(?:\[\d+\])*)(?:\.[A-Za-z_]\w*(?:\[\d+\])*)*)")


def split_url(url: str) -> tuple[str, Json]:
    """Splits `https://web:8443/health` into its origin and {"path": "/health"}. An unknown origin is ""."""
    origin, rest = _split(url)
    path = quote(rest, safe=string.punctuation, errors="replace")
    path = path if path.startswith("/") else f"/{path}"
    params = {"path": path} if path != "/" else {}
    try:
        parts = urlsplit(origin)
        port = parts.port
    except ValueError:
        return "", params
    if parts.scheme not in ("http", "https") or not _HOST.fullmatch(parts.hostname or ""):
        return "", params
    host = f"[{parts.hostname}]" if ":" in str(parts.hostname) else parts.hostname
    return f"{parts.scheme}://{host}{f':{port}' if port else ''}", params


def _split(url: str) -> tuple[str, str]:
    """Splits a URL into scheme and host, which may be variables, and the path with the query."""
    match = _ORIGIN.match(url)
    end = match.end() if match else 0
    return url[:end], url[end:].partition("#")[0]


def request(draft: Draft, url: Part, method: str = "GET", query: Json | None = None) -> tuple[str, Json]:
    """Returns the origin and the HTTP probe's parameters for a request. Notes what is lost, and raises NotKept."""
    if method not in METHODS:
        raise NotKept(f"it sends {method}. Probes can only send read requests.")
    if not (text := url.name()):
        raise NotKept("it has no URL.")
    origin, rest = _split(text)
    if unset := variable_in(rest):
        raise NotKept(f"{unset} in its path isn't set.")
    if query:
        rest += ("&" if "?" in rest else "?") + urlencode(query, doseq=True)
    host, params = split_url(origin + rest)
    if "@" in origin:
        draft.note(url, "The login belongs in the service's connection settings. Add it there.")
    if not host:
        shown = origin.rpartition("@")[2] or "the URL"
        draft.note(url, f"The host of {shown} is unknown. The probe checks the service's address instead.")
    return host, params | ({"method": method} if method != "GET" else {})


def statuses(part: Part) -> Json:
    """Returns the probe's `status` parameter for a part. A value that isn't made of statuses stays unread."""
    value = str(part.fill(part.value))
    if _STATUS.sub("", value).strip("[], '\""):
        return {}
    part.skip()
    return good_statuses(value)


def good_statuses(value: Any) -> Json:
    """Returns the probe's parameter for one status, several, or a range, or {} if that is its default."""
    named = [re.sub(r"\s", "", status) for status in _STATUS.findall(str(value))]
    usual = "200" in named and all(re.fullmatch(r"2\d\d", status) for status in named)
    return {"status": named} if named and not usual else {}


def json_condition(path: str, wanted: Any, count: Any = None) -> Json:
    """Returns probe parameters that require `wanted` at a plain JSONPath such as `$.state`, or else {}."""
    if not (match := _PLAIN_PATH.fullmatch(path)) or count not in (None, 0, 1):
        return {}
    if isinstance(wanted, list) and len(wanted) == 1:
        wanted = wanted[0]
    if wanted is None:
        return {"json": f"{match[1]} {'==' if count == 0 else '!='} null"}
    return {"json": f"{match[1]} == `{orjson.dumps(wanted).decode().replace('`', BACKTICK)}`"}
