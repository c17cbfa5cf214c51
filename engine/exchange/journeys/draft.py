"""A call on its way to becoming a request of a journey: its values can be listed and replaced, wherever they stand."""

import re
from collections.abc import Callable
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, quote, unquote, unquote_plus

from engine import credentials
from engine.exchange.journeys import multipart
from engine.exchange.journeys.calls import FORM, VARIABLE, Call, parsed
from engine.journeys import templates
from engine.json_object import Json

OF_THE_CLIENT = re.compile(  # headers about a browser, its cache or one connection
    r"sec-.*|if-(none-match|modified-since)|accept-(encoding|language)|user-agent|referer|origin|priority|dnt|pragma"
    r"|cache-control|upgrade-insecure-requests|te|connection|proxy-connection|content-length|transfer-encoding|expect"
    r"|host|authority|alt-used|postman-token|traceparent|tracestate|sentry-trace|baggage",
    re.IGNORECASE,
)
_BARE_VARIABLE = re.compile(rf'("(?:[^"\\]|\\.)*+")|{VARIABLE.pattern}')


class Value(NamedTuple):
    """`where` is path, query, header or body. The `name` of a part of the path is the part before it."""

    where: str
    name: str
    text: str
    is_text: bool = True  # False for a number in JSON


Change = Callable[[Value], str | None]  # the new text; None to leave it


class Draft:
    """`to` is the origin of a whole URL, and `service` a service other than the journey's; both may be empty."""

    def __init__(self, call: Call, service: str = "", to: str = "") -> None:
        self.call, self.service, self.to = call, service, to
        self.path = call.path
        self.headers = {
            name: text for name, text in call.headers.items() if not OF_THE_CLIENT.fullmatch(name)
        }
        self.headers |= _page_headers(call) if call.changes_data else {}
        self.keep: dict[str, str] = {}
        self.kind, self.body = _body(call)
        usual = {"accept": "*/*", "content-type": {"json": "application/json", "form": FORM}.get(self.kind)}
        for name, text in list(self.headers.items()):
            rewritten = name.lower() == "content-type" and self.kind == "multipart"
            if rewritten or usual.get(name.lower()) == re.sub(r"(?i);\s*charset=utf-8", "", text):
                del self.headers[name]

    @property
    def resource(self) -> str:
        """The path without its query and its last slash."""
        return self.path.partition("?")[0].rstrip("/")

    def values(self) -> list[Value]:
        found: list[Value] = []
        self.rewrite(found.append)
        return found

    def replace(self, old: Value, text: str) -> None:
        self.rewrite(lambda value: text if value == old else None)

    def rewrite(self, change: Change) -> None:
        def in_url(value: Value, written: str) -> str:
            return written if (new := change(value)) is None else quote(new, safe="{}$@:")

        def in_query(pair: re.Match[str]) -> str:
            return (
                f"{pair[1]}={in_url(Value('query', unquote_plus(pair[1]), unquote_plus(pair[2])), pair[2])}"
            )

        path, mark, query = self.path.partition("?")
        parts = path.split("/")
        parts = [
            in_url(Value("path", name, unquote(part)), part)
            for name, part in zip(["", *parts], parts, strict=False)
        ]
        self.path = "/".join(parts) + mark + re.sub(r"(?<![^&])([^&=]+)=([^&]*)", in_query, query)
        self.headers = {name: _changed(text, "header", name, change) for name, text in self.headers.items()}
        self.body = _changed(self.body, "body", "", change)

    def document(self, known: list[str]) -> Json:
        """As a journey has it, with its secrets sealed. `known` are the names of its placeholders."""
        headers = {name: templates.sealed_header(name, text, known) for name, text in self.headers.items()}
        body: Json = {}
        if self.kind == "multipart":
            headers["Content-Type"] = multipart.CONTENT_TYPE
            texts = templates.sealed_fields(self.body, known).items()
            body["body"] = multipart.body(
                (n, f"{{{t}}}" if t.startswith(credentials.SEALED) else t) for n, t in texts
            )
        elif self.kind == "body":
            body["body"] = templates.sealed_body(self.body, known)
        elif self.kind:
            body[self.kind] = templates.sealed_fields(self.body, known)
        named = {"service": self.service, "headers": headers}
        return {
            self.call.method.lower(): templates.sealed_url(self.to + self.path),
            **{key: value for key, value in named.items() if value},
            **body,
            **({"keep": self.keep} if self.keep else {}),
            **(self.call.tls if self.to else {}),
        }


def _page_headers(call: Call) -> dict[str, str]:
    """Origin and Referer, which checks against CSRF need, without the path of the page.

    Those of the call's own site become `/`, which a journey sends as the address of the node.
    """
    headers = {}
    for name, text in call.headers.items():
        if name.lower() in ("origin", "referer") and (page := re.match(r"https?://[^/?#@]+(?![^/?#])", text)):
            other = page[0] if name.lower() == "origin" else f"{page[0]}/"
            headers[name] = "/" if page[0].lower() == call.origin.lower() else other
    return headers


def _body(call: Call) -> tuple[str, Any]:
    """Its kind, and its fields or its text. JSON stays JSON under curl's default type, which is then kept."""
    if not call.body:
        return "", None
    kind = call.header("content-type")
    data = parsed(_BARE_VARIABLE.sub(lambda found: found[1] or f'"{found[0]}"', call.body))
    if isinstance(data, dict | list):
        return "json", data
    if fields := multipart.fields(call.body, kind):
        return "multipart", fields
    if kind.startswith(FORM) and all("=" in pair for pair in call.body.split("&")):
        form: dict[str, list[str]] = {}
        for name, text in parse_qsl(call.body, keep_blank_values=True):
            form.setdefault(name, []).append(text)
        return "form", {name: texts if len(texts) > 1 else texts[0] for name, texts in form.items()}
    return "body", call.body


def _changed(data: Any, where: str, name: str, change: Change) -> Any:
    if isinstance(data, dict):
        return {key: _changed(part, where, key, change) for key, part in data.items()}
    if isinstance(data, list):
        return [_changed(part, where, name, change) for part in data]
    if isinstance(data, bool) or not isinstance(data, str | int):
        return data
    new = change(Value(where, name, str(data), isinstance(data, str)))
    return data if new is None else new
