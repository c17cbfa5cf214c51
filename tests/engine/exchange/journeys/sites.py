"""A web site that a test defines route by route, and a browser that records its visit."""

import json
import re
import secrets
import shlex
from collections.abc import Callable, Iterator
from contextlib import contextmanager
from email import message_from_bytes, policy
from typing import Any
from urllib.parse import parse_qsl

import httpx
from selectolax.lexbor import LexborHTMLParser

from tests.engine.journeys.application import Answer, Application, Asked, serving

PASSWORD = "tulip and 7 lanterns"
TYPED = "Buy more milk"
REFUSED = Answer(403, {"message": "Reload the page"})


class Ask:
    """A request, with the session that its cookie names."""

    def __init__(self, asked: Asked, sessions: dict[str, dict[str, Any]]) -> None:
        self.headers, self.body = asked.headers, asked.body
        self.path, _, query = asked.path.partition("?")
        self.query = dict(parse_qsl(query))
        pairs = (pair.partition("=") for pair in self.headers.get("Cookie", "").split("; "))
        self.cookies = {name: value for name, _, value in pairs}
        self.set_cookies: dict[str, str] = {}
        self._sessions, self._id = sessions, self.cookies.get("sid", "")

    @property
    def session(self) -> dict[str, Any]:
        if self._id not in self._sessions:
            self.rotate()
        return self._sessions[self._id]

    def rotate(self) -> None:
        """The session gets a new id, and the old one ends."""
        old, self._id = self._id, token()
        self._sessions[self._id] = self._sessions.pop(old, {})
        self.set_cookies["sid"] = self._id

    @property
    def json(self) -> Any:
        return json.loads(self.body)

    @property
    def form(self) -> dict[str, Any]:
        """A file is given as its bytes."""
        kind = self.headers.get("Content-Type", "")
        if not kind.startswith("multipart/"):
            return dict(parse_qsl(self.body.decode(), keep_blank_values=True))
        message = message_from_bytes(f"Content-Type: {kind}\r\n\r\n".encode() + self.body, policy=policy.HTTP)
        return {
            str(part.get_param("name", header="content-disposition")): (
                part.get_payload(decode=True) if part.get_filename() else part.get_content()
            )
            for part in message.iter_parts()
        }


Route = Callable[..., Any]


class Site:
    """While it `is_broken`, it saves nothing. A route returns an Answer, a page as text, or data for JSON."""

    def __init__(self, application: Application) -> None:
        self.url, self.service = f"http://127.0.0.1:{application.port}", application.service
        self.saved: list[str] = []
        self.is_broken = False
        self.sessions: dict[str, dict[str, Any]] = {}
        self._routes: dict[str, Route] = {}
        self._lock = application.lock
        application.answer = self._answer  # type: ignore[method-assign]  # this site answers instead

    def on(self, pattern: str) -> Callable[[Route], Route]:
        """The groups of a pattern such as `GET /notes/(\\d+)` are further arguments of the route."""

        def add(route: Route) -> Route:
            self._routes[pattern] = route
            return route

        return add

    def save(self, text: str) -> int:
        """Returns the number of the entry, or 0."""
        if self.is_broken:
            return 0
        self.saved.append(text)
        return len(self.saved)

    def create(self, text: str) -> Answer:
        return Answer(201, {"id": number}) if (number := self.save(text)) else Answer(500, {})

    def issue(self) -> str:
        """A token that is good for as long as it is among the `sessions`."""
        self.sessions[issued := token()] = {}
        return issued

    def _answer(self, asked: Asked) -> Answer:
        ask = Ask(asked, self.sessions)
        for pattern, route in self._routes.items():
            if found := re.fullmatch(pattern, f"{asked.method} {ask.path}"):
                with self._lock:
                    given = route(ask, *found.groups())
                answer = given if isinstance(given, Answer) else Answer(200, given)
                is_page = isinstance(answer.body, str)
                headers = {"Content-Type": "text/html" if is_page else "application/json"}
                cookies = [("Set-Cookie", f"{name}={text}; Path=/") for name, text in ask.set_cookies.items()]
                body = answer.body.encode() if is_page else answer.body
                return Answer(answer.status, body, (*(headers | dict(answer.headers)).items(), *cookies))
        return Answer(404, {"error": "not found"})


@contextmanager
def new_site() -> Iterator[Site]:
    with serving() as application:
        yield Site(application)


def token(length: int = 32) -> str:
    return f"a1{secrets.token_hex(length)}"[:length]


def page(title: str, body: str = "", head: str = "") -> str:
    return f"<!doctype html><html><head><title>{title}</title>{head}</head><body>{body}</body></html>"


def form(action: str, *fields: str, hidden: dict[str, str] | None = None) -> str:
    """A field is a name, or a name and its type after a space."""
    inputs = [f'<input value="{text}" type="hidden" name="{name}">' for name, text in (hidden or {}).items()]
    for name, _, kind in (field.partition(" ") for field in fields):
        inputs.append(f'<input type="{kind or "text"}" name="{name}">')
    return f'<form method="post" action="{action}">{"".join(inputs)}<button>Send</button></form>'


def items(texts: list[str]) -> str:
    return f"<ul>{''.join(f'<li>{text}</li>' for text in texts)}</ul>"


def redirect(location: str, status: int = 302) -> Answer:
    return Answer(status, b"", (("Location", location),))


class Browser:
    def __init__(self, client: httpx.Client) -> None:
        self._client = client
        self._answers: list[httpx.Response] = []
        self._asked: list[httpx.Request] = []  # without those that followed a redirect
        self._page = ""

    def fetch(self, method: str, url: str, **more: Any) -> httpx.Response:
        headers = ({"Referer": self._page} if self._page else {}) | more.pop("headers", {})
        answer = self._client.request(method, url, headers=headers, follow_redirects=True, **more)
        assert answer.status_code < 400, answer.text
        self._answers += [*answer.history, answer]
        self._asked.append((*answer.history, answer)[0].request)
        if "<html>" in answer.text:
            self._page, self.text = str(answer.url), answer.text
        return answer

    def open(self, url: str) -> None:
        self.fetch("GET", url)

    def submit(self, typed: dict[str, str], files: dict[str, Any] | None = None) -> httpx.Response:
        """Sends the form of the page that has those fields."""
        for node in LexborHTMLParser(self.text).css("form"):
            fields = {str(one.attributes["name"]): one.attributes.get("value") for one in node.css("[name]")}
            if typed.keys() <= fields.keys():
                url = httpx.URL(self._page).join(node.attributes["action"] or "")
                data = {name: text or "" for name, text in fields.items() if name not in (files or {})}
                return self.fetch("POST", str(url), data=data | typed, files=files)
        raise AssertionError(f"No form has {typed}.")

    def find(self, pattern: str) -> str:
        return str(re.findall(pattern, self.text)[0])

    def cookie(self, name: str) -> str:
        return self._client.cookies[name]

    def copy(self, kind: str) -> str:
        """As curl commands, as a HAR file, or as the sanitized one that Chrome saves by default."""
        if kind == "curl":
            return "\n".join(map(_command, self._asked))
        left_out = ("cookie", "set-cookie", "authorization") if kind == "sanitized" else ()
        return json.dumps({"log": {"entries": [_entry(answer, left_out) for answer in self._answers]}})


def _body(request: httpx.Request) -> str:
    return request.read().decode()


def _command(request: httpx.Request) -> str:
    words = ["curl", "-X", request.method, str(request.url)]
    for name, value in request.headers.raw:
        words += ["-H", f"{name.decode()}: {value.decode()}"]
    return shlex.join([*words, *(["--data-raw", body] if (body := _body(request)) else [])])


def _entry(answer: httpx.Response, left_out: tuple[str, ...]) -> dict[str, Any]:
    def listed(headers: httpx.Headers) -> list[dict[str, str]]:
        pairs = ((name.decode(), value.decode()) for name, value in headers.raw)
        return [{"name": name, "value": value} for name, value in pairs if name.lower() not in left_out]

    request = answer.request
    sent = {"mimeType": request.headers.get("content-type", ""), "text": _body(request)}
    return {
        "request": {"method": request.method, "url": str(request.url), "headers": listed(request.headers)}
        | ({"postData": sent} if sent["text"] else {}),
        "response": {
            "status": answer.status_code,
            "headers": listed(answer.headers),
            "content": {"mimeType": answer.headers["content-type"], "text": answer.text},
        },
    }
