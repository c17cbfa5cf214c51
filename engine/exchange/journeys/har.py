"""Calls from a HAR file, which browsers and proxies record."""

import base64
import re
from contextlib import suppress
from datetime import datetime
from typing import Any
from urllib.parse import urlencode

from engine.errors import BadInput, Problem
from engine.exchange.journeys import multipart
from engine.exchange.journeys.calls import Call, Paste
from engine.formats.json_object import Json
from engine.formats.text import count
from engine.journeys.recording.answers import noise
from engine.journeys.recording.answers import recorded as recorded_answers
from engine.journeys.recording.answers.noise import Recorded
from engine.journeys.recording.answers.reply import Reply

MAX_READ = 2_000_000  # characters of an answer
MAX_NAMED = 3  # requests that a note names
STATIC_RESOURCES = (
    "image",
    "stylesheet",
    "script",
    "font",
    "media",
    "manifest",
    "texttrack",
)  # Chrome's words
_STATIC_TYPE = re.compile(
    r"image/|font/|audio/|video/|text/css|\w+/(x-)?(java|ecma)script|application/(wasm|font)"
)
_STATIC_PATH = re.compile(
    r"\.(css|m?js|map|png|jpe?g|gif|svg|webp|avif|ico|woff2?|[ot]tf|eot|mp[34]|webm)$", re.IGNORECASE
)


def is_own_format(data: Any) -> bool:
    return isinstance(data, dict) and isinstance(data.get("log"), dict) and "entries" in data["log"]


def read(data: Json) -> Paste:
    """Returns the calls of a HAR file. Raises BadInput.

    Static assets, failed requests and what the browser sent on its own are only counted in its notes.
    """
    return paste_of([one for _, one in entries_of(data)])


def entries_of(data: Json) -> list[tuple[Json, Recorded]]:
    """Returns the entries in the order in which their requests began, not that of the file. Raises BadInput."""
    found, began = list[tuple[float, Json, Recorded]](), 0.0
    entries = data["log"]["entries"]
    for i, entry in enumerate(entries if isinstance(entries, list) else (), 1):
        try:
            call, reply = _call(entry, f"Request {i}"), _reply(_response(entry))
            with suppress(KeyError, TypeError, ValueError):  # it then follows the entry before it
                began = datetime.fromisoformat(entry["startedDateTime"]).timestamp()
            found.append((began, entry, Recorded(call, reply, _why_skipped(entry, call, reply))))
        except (
            AttributeError,
            KeyError,
            TypeError,
            ValueError,
        ):  # any part may be missing or of another type
            raise BadInput(
                [Problem(f"Request {i}", "This entry is damaged. Export the HAR file again.")]
            ) from None
    return [(entry, one) for _, entry, one in sorted(found, key=lambda each: each[0])]


def paste_of(recorded: list[Recorded]) -> Paste:
    paste = Paste("har")
    noise.mark(recorded)
    paste.calls = recorded_answers.calls(recorded)
    for reason in dict.fromkeys(one.skipped for one in recorded if one.skipped not in ("", noise.FOLLOWED)):
        calls = [one.call for one in recorded if one.skipped == reason]
        paste.note("", f"Skipped {count(len(calls), reason)}: {list_paths(calls)}.")
    return paste


def list_paths(calls: list[Call]) -> str:
    paths = list(
        dict.fromkeys(
            call.masked(call.path if call.origin else call.url).partition("?")[0][:60] for call in calls
        )
    )
    more = f" and {len(paths) - MAX_NAMED:,} more" if len(paths) > MAX_NAMED else ""
    return ", ".join(paths[:MAX_NAMED]) + more


def _why_skipped(entry: Json, call: Call, reply: Reply) -> str:
    kind = str(_response(entry).get("content", {}).get("mimeType") or "")
    if not call.url.startswith(("http://", "https://")) or reply.status == 101:
        return "non-HTTP request"
    if call.method == "OPTIONS":
        return "CORS preflight"
    static = entry.get("_resourceType") in STATIC_RESOURCES or _STATIC_TYPE.match(kind)
    if call.method == "GET" and (static or _STATIC_PATH.search(call.path.partition("?")[0])):
        return "static asset"
    if kind.startswith("text/event-stream"):
        return "event stream"
    if entry.get("_resourceType") in ("ping", "beacon", "cspviolationreport"):
        return noise.TELEMETRY
    if re.search(
        "prefetch", call.header("sec-purpose") + call.header("purpose") + call.header("x-sec-purpose")
    ):
        return "prefetched page"
    return noise.FAILED if entry.get("response") and not 200 <= reply.status < 400 else ""


def _response(entry: Json) -> Json:
    return entry.get("response") or {}


def _call(entry: Json, place: str) -> Call:
    request = entry["request"]
    headers: dict[str, str] = {}
    for name, value in _pairs(request.get("headers")):
        if name and not re.search(r"[:\s]", name):  # the others are parts of the request line
            between = "; " if name.lower() == "cookie" else ", "
            headers[name] = headers[name] + between + value if name in headers else value
    sent = request.get("postData") or {}
    body, kind = sent.get("text") or None, str(sent.get("mimeType") or "")
    if body is None and sent.get("params"):
        fields = _pairs([part for part in sent["params"] if part.get("fileName") is None])
        files = [
            (str(part["name"]), str(part["fileName"])) for part in sent["params"] if part.get("fileName")
        ]
        body = urlencode(fields)
        if kind.startswith("multipart/"):
            body, kind = multipart.body(fields, files), multipart.CONTENT_TYPE
    is_base64 = bool(sent.get("text")) and sent.get("encoding") == "base64"
    if is_base64 or _is_bytewise(request, kind):
        raw = base64.b64decode(sent["text"]) if is_base64 else sent["text"].encode("latin-1")
        body, is_base64 = base64.b64encode(raw).decode(), True
        with suppress(UnicodeDecodeError):
            body, is_base64 = raw.decode(), False
    if kind and body is not None:
        headers = {name: v for name, v in headers.items() if name.lower() != "content-type"} | {
            "Content-Type": kind
        }
    if body and len(str(body)) > multipart.MAX_FILE and kind.startswith("multipart/"):
        raw = base64.b64decode(body) if is_base64 else str(body).encode(errors="replace")
        if smaller := multipart.without_contents(raw, kind):
            body, is_base64, headers["Content-Type"] = smaller, False, multipart.CONTENT_TYPE
    url = request["url"].partition("#")[0]
    return Call(place, request["method"].upper(), url, headers, body and str(body), is_base64=is_base64)


def _is_bytewise(request: Json, kind: str) -> bool:
    """Returns whether the body has one character for each byte, as Firefox saves one that is not text."""
    text = (request.get("postData") or {}).get("text")
    if (
        not isinstance(text, str)
        or text.isascii()
        or max(text) > "\xff"
        or re.search("json|urlencoded", kind)
    ):
        return False
    lengths = [value for name, value in _pairs(request.get("headers")) if name.lower() == "content-length"]
    if str(len(text.encode())) in lengths:
        return False
    return str(len(text)) in lengths or bool(re.search(r"[\0-\x08\x0e-\x1a\x80-\x9f]", text))


def _pairs(items: list[Json] | None) -> list[tuple[str, str]]:
    return [(str(item["name"]), str(item.get("value", ""))) for item in items or ()]


def _reply(response: Json) -> Reply:
    content, headers = response.get("content") or {}, _pairs(response.get("headers"))
    kind, text = str(content.get("mimeType") or ""), str(content.get("text") or "")
    if _STATIC_TYPE.match(kind) and "script" not in kind:
        text = ""
    elif content.get("encoding") == "base64":
        try:
            text = base64.b64decode(text).decode(errors="replace")
        except ValueError:
            text = ""
    headers += [("Set-Cookie", f"{name}={value}") for name, value in _pairs(response.get("cookies"))]
    headers += [
        (name, str(value))
        for name, value in (("Content-Type", kind), ("Location", response.get("redirectURL")))
        if value
    ]
    return Reply(int(response.get("status") or 0), tuple(headers), text[:MAX_READ])
