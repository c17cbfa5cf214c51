"""A call on its way to becoming a request of a journey: its values can be listed and replaced, wherever they stand."""

import base64
import hashlib
import re
from collections.abc import Callable
from itertools import zip_longest
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, quote, unquote, unquote_plus

import orjson

from engine import credentials, secrets
from engine.errors import BadInput, Problem
from engine.exchange.journeys import multipart
from engine.exchange.journeys.calls import FORM, VARIABLE, Call
from engine.formats import document
from engine.formats.json_object import Json
from engine.journeys import GRPC, METHODS, templates
from engine.journeys.content import file_bodies
from engine.journeys.recording.answers.reply import is_random
from engine.wire.words import MIN_SECRET

OF_THE_CLIENT = re.compile(  # headers about a browser, its cache or one connection
    r"sec-.*|if-(none-match|modified-since)|accept-(encoding|language)|user-agent|referer|origin|priority|dnt|pragma"
    r"|cache-control|upgrade-insecure-requests|te|connection|proxy-connection|content-length|transfer-encoding|expect"
    r"|host|keep-alive|upgrade|http2-settings|authority|alt-used|postman-token|traceparent|tracestate|sentry-trace|baggage",
    re.IGNORECASE,
)
_MIN_PATH_TOKEN = 12  # characters; a shorter part of a path, such as oauth2cb, is a name
_PAGE = re.compile(rf"(?P<site>https?://[^/?#@;]+|{VARIABLE.pattern})(?![^/?#;])(?P<path>[^?#;]*)")
_PLAIN_PART = re.compile(r"[\w.~%@+,=-]*", re.ASCII)
_BARE_VARIABLE = re.compile(rf'("(?:[^"\\]|\\.)*+")|{VARIABLE.pattern}')
_BARE = "\1"  # begins a variable that stood in JSON without quotes
_BODIES = ("json", "form", "multipart", "base64", "body")
_OPERATION = re.compile(
    r"(?:\s|#.*\n)*+(?:(query|mutation|subscription)\b[^{]*\{|(fragment)\s|\{\s*\w)"
)  # of GraphQL
_STRUCTURED = re.compile(r"\s*(?:[{\[]\s*[\"{\[]|<\?xml|<\w+:|<(\w+)[^<>]*>\s*<)")  # JSON or XML
_INNER = re.compile(
    r"""(?<![\w.-])([\w.-]{1,64})"?\s{0,9}:\s{0,9}(?:"((?:[^"\\]|\\.)*+)"|(\d+)\b(?!\.))"""
    r"|<(?:\w+:)?([\w.-]{1,64})(?:\s[^<>]{0,400})?>([^<>]+)(?=</)"
)


class Value(NamedTuple):
    """`where` is path, query, header or body. The `name` of a part of the path is the part before it."""

    where: str
    name: str
    text: str
    is_text: bool = True  # False for a number in JSON


Change = Callable[[Value], str | None]  # the new text; None to leave it


def normalize_spelling(text: str) -> str:
    """Returns the same text for `My page`, `my-page` and `My_page`."""
    return re.sub(r"[\W_]+", " ", text).strip().casefold()


def is_structured(text: str) -> bool:
    """Returns whether the text is GraphQL, JSON or XML, which have values of their own."""
    return bool(_STRUCTURED.match(text) or _OPERATION.match(text))


class Draft:
    """`to` is the origin of a whole URL, and `service` a service other than the journey's; both may be empty."""

    def __init__(self, call: Call, service: str = "", to: str = "") -> None:
        self.call, self.service, self.to = call, service, to
        self.path = call.path
        self.headers = {
            name: text for name, text in call.headers.items() if not OF_THE_CLIENT.fullmatch(name)
        }
        self.headers |= page_headers(call) if call.changes_data else {}
        self.keep: dict[str, str] = {}
        self.good: Json = dict(call.answer.good) if call.answer else {}  # the keys that judge its answer
        self.kind, self.body = _body(call)
        usual = {"accept": "*/*", "content-type": {"json": "application/json", "form": FORM}.get(self.kind)}
        if "contains" in self.good and not (language := call.header("accept-language") or "en").startswith(
            "en"
        ):
            self.headers["Accept-Language"] = language
        for name, text in list(self.headers.items()):
            if name.lower() == "accept" and text.startswith("text/html,application/xhtml"):
                self.headers[name] = "text/html,*/*;q=0.8"
            rewritten = name.lower() == "content-type" and self.kind == "multipart"
            if rewritten or usual.get(name.lower()) == re.sub(r"(?i);\s*charset=utf-8", "", text):
                del self.headers[name]

    @classmethod
    def from_document(cls, request: Json) -> "Draft":
        """Builds a draft from a journey's request, as `document` returns it. Secrets stay sealed."""
        rest = dict(request)
        method = next(method for method in METHODS if method in rest)
        call = Call("", method.upper(), rest.pop(method))
        draft = cls(call, rest.pop("service", ""), call.origin)
        draft.path = call.url.removeprefix(call.origin)
        draft.headers, draft.keep = dict(rest.pop("headers", {})), dict(rest.pop("keep", {}))
        draft.kind = next((kind for kind in _BODIES if kind in rest), "")
        draft.body, draft.good = rest.pop(draft.kind, None), rest
        return draft

    @property
    def line(self) -> str:
        """Returns the method and path, as in `POST /orders`, without the query."""
        return (
            f"{self.call.method} {self.call.masked(templates.hide_secrets(self.path.partition('?')[0]))[:80]}"
        )

    @property
    def operation(self) -> str:
        """Returns `query` or `mutation` for a GraphQL request, and "" for any other."""
        values = {value.name: value.text for value in self.values()}
        text = values.get("query") or (
            values.get("", "") if "graphql" in self.call.header("content-type") else ""
        )
        if _OPERATION.match(text):
            return "mutation" if re.search(r"(^|[\s}])mutation\b[^{}]*\{", text) else "query"
        if "sha256Hash" in values:  # a persisted query may be either
            return "mutation" if self.call.changes_data else "query"
        return ""

    @property
    def writes(self) -> bool:
        """Returns whether the request changes data. Some protocols also read by POST."""
        is_get = isinstance(self.body, dict) and self.body.get("_method") == "GET"
        return self.call.changes_data and not is_get and self.operation != "query"

    @property
    def passwords(self) -> list[Value]:
        return [
            value
            for value in self.values()
            if value.where in ("body", "query") and value.text
            if secrets.is_password(value.name) or self.call.roles.get(value.name) == "password"
        ]

    @property
    def has_password(self) -> bool:
        return bool(self.passwords)

    @property
    def resource(self) -> str:
        """Returns the path without its query and its last slash."""
        return self.path.partition("?")[0].rstrip("/")

    def values(self) -> list[Value]:
        found: list[Value] = []
        self.rewrite(found.append)
        return found

    def replace(self, old: Value, text: str) -> None:
        self.rewrite(lambda value: text if value == old else None)

    def rewrite(self, change: Change) -> None:
        """Calls `change` for each value in the path, query, headers and body, and applies its result."""

        def in_url(value: Value, written: str) -> str:
            new = _rewrite_values(value.text, value.where, value.name, change)
            return written if new == value.text else _quote_for_url(new)

        def in_path(name: str, part: str) -> str:
            stem = re.sub(r"\.(json|xml|html?|js|pdf|csv|txt)$", "", part)
            return in_url(Value("path", name, unquote(stem)), stem) + part.removeprefix(stem)

        def in_query(pair: re.Match[str]) -> str:
            return (
                f"{pair[1]}={in_url(Value('query', unquote_plus(pair[1]), unquote_plus(pair[2])), pair[2])}"
            )

        path, mark, query = self.path.partition("?")
        parts = path.split("/")
        parts = [in_path(name, part) for name, part in zip(["", *parts], parts, strict=False)]
        self.path = "/".join(parts) + mark + re.sub(r"(?<![^&])([^&=]+)=([^&]*)", in_query, query)
        self.headers = {
            name: _rewrite_values(text, "header", name, change) for name, text in self.headers.items()
        }
        if self.kind == "multipart":
            self.body = {name: _rewrite_part(part, name, change) for name, part in self.body.items()}
        elif self.kind != "base64":
            self.body = _rewrite_values(self.body, "body", "", change)

    def document(self, known: list[str]) -> Json:
        """Returns the request as a journey has it, with sealed secrets. `known` names its placeholders."""
        self.rewrite(self._sealed_login)
        headers = {name: templates.sealed_header(name, text, known) for name, text in self.headers.items()}
        body: Json = {}
        if self.kind == "base64":
            body["base64"] = self.body
        elif self.kind == "body":
            body["body"] = templates.sealed_body(self.body, known)
        elif self.kind == "multipart":
            body["multipart"] = file_bodies.seal_parts(self.body, known)
        elif self.kind:
            body[self.kind] = templates.sealed_fields(self.body, known)
        named = {"service": self.service, "headers": headers}
        return {
            self.call.method.lower(): templates.sealed_url(self.to + self.path),
            **{key: value for key, value in named.items() if value},
            **body,
            **self.good,
            **({"keep": self.keep} if self.keep else {}),
            **(self.call.tls if self.to else {}),
            **({"descriptors": self.call.descriptors} if self.call.descriptors else {}),
        }

    def _sealed_login(self, value: Value) -> str | None:
        """Returns the value encrypted if its form or collection marks it as secret, or else None."""
        text, is_header = value.text, value.where == "header"
        is_named = secrets.is_secret_header if is_header else secrets.is_secret_field
        if text.startswith(credentials.REFERENCES) or (value.where != "path" and is_named(value.name)):
            return None
        is_password = self.call.roles.get(value.name) == "password" and value.where in ("body", "query")
        if is_password and text and not templates.PLACEHOLDER.search(text):
            return credentials.seal(text) if value.where == "body" else f"{{{credentials.seal(text)}}}"
        if is_header and text in self.call.secrets:
            return credentials.seal(text)
        for secret in self.call.secrets if value.is_text else ():
            if len(secret) >= MIN_SECRET or (value.where == "query" and text == secret):
                text = text.replace(secret, f"{{{credentials.seal(secret)}}}")
        return None if text == value.text else text


def _quote_for_url(text: str) -> str:
    """Escapes text for a URL, except for placeholders and variables."""
    parts = re.split(r"(\{\{[\w$.-]+\}\}|\{[\w:=-]+\})", text)
    return "".join(part if i % 2 else quote(part, safe="$@:") for i, part in enumerate(parts))


def page_headers(call: Call) -> dict[str, str]:
    """Returns the call's Origin and Referer, which checks against CSRF need.

    Those of the call's own site become paths, before which a journey sends the address of the node.
    """
    headers = {}
    for name, text in call.headers.items():
        if name.lower() in ("origin", "referer") and (page := _PAGE.match(text)):
            site = "" if page["site"].lower() == call.origin.lower() else page["site"]
            path = _plain_start(page["path"], call) if name.lower() == "referer" else ""
            if not VARIABLE.match(site):
                headers[name] = site + path or "/"
    return headers


def _plain_start(path: str, call: Call) -> str:
    """Returns the path up to its first part that may be a secret, or is a variable."""
    parts, masked = path.split("/")[1:], call.masked(path).split("/")[1:]
    for i, (part, shown) in enumerate(zip_longest(parts, masked, fillvalue="")):
        is_token = len(part) >= _MIN_PATH_TOKEN and is_random(unquote(part))
        if part != shown or is_token or not _PLAIN_PART.fullmatch(part):
            return "/".join(["", *parts[:i], ""])
    return path or "/"


def _body(call: Call) -> tuple[str, Any]:
    """Returns a body's kind, and its fields or text. JSON stays JSON under curl's default type, which is kept."""
    if not call.body:
        return "", None
    kind = call.header("content-type")
    raw = base64.b64decode(call.body) if call.is_base64 else call.body.encode(errors="replace")
    if parts := multipart.parts(raw, kind):
        return "multipart", parts
    if call.is_base64 or _is_named_by_hash(call, raw):
        return "base64", base64.b64encode(raw).decode()
    data = None if "octet-stream" in kind else _json(call)
    if isinstance(data, dict | list) or call.method == GRPC:  # a message such as Duration is a plain value
        return "json", data
    if kind.startswith(FORM) and all("=" in pair for pair in call.body.split("&")):
        form: dict[str, list[str]] = {}
        for name, text in parse_qsl(call.body, keep_blank_values=True):
            form.setdefault(name, []).append(text)
        return "form", {name: texts if len(texts) > 1 else texts[0] for name, texts in form.items()}
    return "body", call.body


def _json(call: Call) -> Any:
    """Parses the call's body, or returns None if it is not JSON. Raises BadInput if it nests too deeply."""
    try:
        data = orjson.loads(
            _BARE_VARIABLE.sub(
                lambda found: found[1] or orjson.dumps(_BARE + found[0]).decode(), call.body or ""
            )
        )
        document.check_depth({"steps": [{"json": data}]})
    except (orjson.JSONDecodeError, BadInput) as error:
        if isinstance(error, orjson.JSONDecodeError) and "depth" not in error.msg:
            return None
        why = f"Its JSON body would be nested more than {document.MAX_DEPTH} deep in a journey. Leave out this request."
        raise BadInput([Problem(call.place, why)]) from None
    return data


def _rewrite_values(data: Any, where: str, name: str, change: Change) -> Any:
    if isinstance(data, dict):
        return {key: _rewrite_values(part, where, key, change) for key, part in data.items()}
    if isinstance(data, list):
        return [_rewrite_values(part, where, name, change) for part in data]
    if isinstance(data, bool) or not isinstance(data, str | int):
        return data
    is_text = isinstance(data, str) and not data.startswith(_BARE + "{{")
    if (
        new := change(Value(where, name, str(data) if is_text else str(data).lstrip(_BARE), is_text))
    ) is not None:
        return new
    return _rewrite_inner_values(data, change) if isinstance(data, str) and is_structured(data) else data


def _rewrite_inner_values(text: str, change: Change) -> str:
    def rewrite_match(found: re.Match[str]) -> str:
        group = found.lastindex or 0
        new = change(Value("body", found[1] or found[4], found[group], group != 3))
        start, end = (position - found.start() for position in found.span(group))
        return found[0] if new is None else found[0][:start] + new + found[0][end:]

    return _INNER.sub(rewrite_match, text)


def _rewrite_part(part: Any, name: str, change: Change) -> Any:
    """Rewrites the values in one part of a multipart body. Of a file, only the name is a value."""
    if isinstance(part, list):
        return [_rewrite_part(one, name, change) for one in part]
    if not isinstance(part, dict):
        return _rewrite_values(part, "body", name, change)
    key = "filename" if "filename" in part else "text"
    return part | (
        {key: _rewrite_values(part[key], "body", name if key == "text" else key, change)}
        if key in part
        else {}
    )


def _is_named_by_hash(call: Call, raw: bytes) -> bool:
    """Returns whether the URL or a header has the body's hash, so that it must be sent byte for byte."""
    around = " ".join([unquote(call.url), *call.headers.values()])
    digests = (hashlib.new(name, raw, usedforsecurity=False).digest() for name in ("sha256", "sha1", "md5"))
    return any(digest.hex() in around or base64.b64encode(digest).decode() in around for digest in digests)
