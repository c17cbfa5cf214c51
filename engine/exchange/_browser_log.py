"""The requests of a browser, collected in memory.

Playwright's own HAR file lacks uploaded files, and answers that a page reads just before it navigates. It is also lost
when the browser exits first. So Chromium holds each answer until its body is copied.
"""

import base64
import re
import time
from collections import defaultdict, deque
from contextlib import suppress
from datetime import UTC, datetime
from typing import TYPE_CHECKING

from engine import VERSION
from engine.formats.json_object import Json

if TYPE_CHECKING:
    from playwright.sync_api import Browser, BrowserContext, Request, Response

RESOURCES = ("Document", "XHR", "Fetch")
MAX_FILE = 1_000_000  # bytes of an upload that are recorded
UNKNOWN_FILE = b"chaosboard\n"  # stands for a larger one
_READABLE = re.compile(
    r"(text/(html|plain|xml)|application/([\w.-]+\+)?(json|xml)|text/[\w.-]+\.html)\s*(;|$)"
)
_REPORT_FILES = f"""
for (const type of ["change", "drop"]) addEventListener(type, event => {{
  for (const file of (event.dataTransfer ?? event.composedPath()[0]).files ?? []) {{
    if (file.size > {MAX_FILE}) continue;
    const reader = new FileReader();
    reader.onload = () => chaosboardFile(file.name, reader.result.split(",").pop());
    reader.readAsDataURL(file);
  }}
}}, true);
"""

Headers = list[Json]


class Log:
    def __init__(self, browser: "Browser", context: "BrowserContext") -> None:
        self._held: list[Json] = []
        self._on_the_wire: dict[tuple[str, str], deque[list[Headers]]] = defaultdict(deque)
        self._files: dict[str, str] = {}
        self._open: set[Request] = set()
        self._latest = time.monotonic()
        self._session = browser.new_browser_cdp_session()
        self._session.on("Fetch.requestPaused", self._copy_paused_response)
        patterns = [{"requestStage": "Response", "resourceType": name} for name in RESOURCES]
        self._session.send("Fetch.enable", {"patterns": patterns})
        context.on("request", lambda request: self._open.add(request))
        context.on("requestfailed", self._note_request_end)
        context.on("response", self._copy_headers)
        context.expose_function("chaosboardFile", lambda name, content: self._files.update({name: content}))
        context.add_init_script(_REPORT_FILES)

    def quiet_for(self) -> float:
        """Returns the seconds since a request last waited for its answer."""
        return 0.0 if self._open else time.monotonic() - self._latest

    def _note_request_end(self, request: "Request") -> None:
        self._open.discard(request)
        self._latest = time.monotonic()

    def _copy_paused_response(self, held: Json) -> None:
        from playwright.sync_api import Error

        which = {"requestId": held["requestId"]}
        if status := held.get("responseStatusCode"):
            self._held.append(held)
            held["at"] = datetime.now(UTC).isoformat()
            if not 300 <= status < 400 and _READABLE.match(_content_type(held["responseHeaders"]).lower()):
                with suppress(Error):  # the page has canceled the request
                    held["answer"] = self._session.send("Fetch.getResponseBody", which)
        with suppress(Error):
            self._session.send("Fetch.continueRequest", which)

    def _copy_headers(self, response: "Response") -> None:
        """Copies the headers as sent, since a paused response lacks Set-Cookie and shows later cookies."""
        from playwright.sync_api import Error

        request, headers = response.request, list[Headers]()
        if request.resource_type in map(str.lower, RESOURCES):
            self._on_the_wire[request.method, request.url.partition("#")[0]].append(headers)
            with suppress(Error):  # the window was closed
                headers += [list(map(dict, part.headers_array())) for part in (request, response)]
        self._note_request_end(request)

    def document(self) -> Json:
        creator = {"name": "chaosboard", "version": VERSION}
        return {
            "log": {"version": "1.2", "creator": creator, "entries": list(map(self._har_entry, self._held))}
        }

    def _har_entry(self, held: Json) -> Json:
        request = held["request"]
        seen = self._on_the_wire[request["method"], request["url"]]
        asked = [{"name": name, "value": value} for name, value in request["headers"].items()]
        sent, answered = (seen.popleft() if seen else None) or (asked, held["responseHeaders"])
        common = {"httpVersion": "HTTP/1.1", "cookies": [], "headersSize": -1, "bodySize": -1}
        answer = held.get("answer", {})
        body = (
            base64.b64decode(answer["body"])
            if answer.get("base64Encoded")
            else answer.get("body", "").encode()
        )
        posted = {"mimeType": _content_type(asked), **_har_text(self._body(request))}
        return {
            "startedDateTime": held["at"],
            "time": 0,
            "_resourceType": held["resourceType"].lower(),
            "request": {
                "method": request["method"],
                "url": request["url"],
                "headers": sent,
                "queryString": [],
            }
            | common
            | ({"postData": posted} if posted["text"] else {}),
            "response": {
                "status": held["responseStatusCode"],
                "statusText": held.get("responseStatusText", ""),
                "headers": answered,
                "content": {
                    "size": len(body),
                    "mimeType": _content_type(held["responseHeaders"]),
                    **_har_text(body),
                },
                "redirectURL": _header(answered, "location"),
            }
            | common,
            "cache": {},
            "timings": {"send": 0, "wait": 0, "receive": 0},
        }

    def _body(self, request: Json) -> bytes:
        """Returns a request's body. The gap that Chromium leaves for each file is filled from the page's report."""
        body = b""
        for piece in request.get("postDataEntries", ()):
            if "bytes" in piece:
                body += base64.b64decode(piece["bytes"])
            else:
                names = (
                    re.findall(r'filename="([^"]*)"', body.decode(errors="replace")) or [*self._files] or [""]
                )
                body += base64.b64decode(self._files[names[-1]]) if names[-1] in self._files else UNKNOWN_FILE
        return body


def _header(headers: Headers, name: str) -> str:
    return next((str(header["value"]) for header in headers if header["name"].lower() == name), "")


def _content_type(headers: Headers) -> str:
    return _header(headers, "content-type")


def _har_text(body: bytes) -> Json:
    try:
        return {"text": body.decode()}
    except UnicodeDecodeError:
        return {"text": base64.b64encode(body).decode(), "encoding": "base64"}
