"""Calls from a Postman collection, version 2.0 or 2.1."""

import base64
import mimetypes
import re
from collections.abc import Iterable, Iterator, Mapping
from dataclasses import dataclass, field, replace
from functools import cache
from typing import Any, NamedTuple
from urllib.parse import quote, urlencode

import orjson

from engine.errors import BadInput, Problem
from engine.exchange.journeys import _postman_order as order
from engine.exchange.journeys import _postman_scripts as scripts
from engine.exchange.journeys import multipart
from engine.exchange.journeys._postman_variables import Variables, safe_name
from engine.exchange.journeys.calls import FORM, READING, VARIABLE, Answer, Call, Paste, fields_of, parse_json
from engine.formats.json_object import Json

MAX_FOLDERS = 30  # within each other
SAMPLE_FILE = "chaosboard\n"  # a collection has only the path of a file on its author's machine
_TYPES = {"json": "application/json", "xml": "application/xml", "html": "text/html"}
_IN_URL = "%/:?&=@+,;!$'()*[]{}~"  # Postman sends them as they are


def is_own_format(data: Any) -> bool:
    """Returns whether the data is any export of Postman, including those that `read` refuses."""
    found = data.get("collection", data) if isinstance(data, dict) else None
    marks = ({"info", "item"}, {"requests", "order"}, {"values", "name"})
    return isinstance(found, dict) and any(keys <= found.keys() for keys in marks)


def read(data: Json, variables: Mapping[str, str]) -> Paste:
    """Reads a collection's calls in the order of Postman's runner. Raises BadInput.

    `variables` stand for its environment.
    """
    collection = data.get("collection", data)  # Postman's API wraps it
    if "item" not in collection:
        what = "environment" if "values" in collection else "collection of version 1"
        raise BadInput([Problem("", f"This is a Postman {what}. Export the collection as version 2.1.")])
    reader = _Reader(Variables(variables))
    try:
        reader.run(list(reader.walk_folder(collection, _Scope())))
    except (AttributeError, KeyError, TypeError, ValueError):  # any part may be missing or of another type
        raise BadInput(
            [Problem(reader.place, "This item is damaged. Export the collection again.")]
        ) from None
    return reader.finish_paste()


class _Script(NamedTuple):
    assignments: dict[str, scripts.Value | None]
    statuses: set[int]
    flow: order.Flow

    @classmethod
    def parse(cls, text: str) -> "_Script":
        return cls(scripts.assignments(text), scripts.expected_statuses(text), order.flow_of(text))


@dataclass(frozen=True)
class _Scope:
    """What an item inherits from its folders."""

    auth: Json = field(default_factory=dict)
    declared: dict[str, str] = field(default_factory=dict)
    before: tuple[_Script, ...] = ()  # one for each level, the outermost first
    after: tuple[_Script, ...] = ()


class _Item(NamedTuple):
    place: str
    item: Json
    request: Json
    scope: _Scope


class _Reader:
    def __init__(self, variables: Variables) -> None:
        self.variables, self.paste, self.place = variables, Paste("postman"), ""
        self.scope, self.count = _Scope(), 0
        self.computed: dict[str, str] = {}  # variables, each with the place of the script that sets it
        self.secrets: set[str] = set()
        self._parsed = cache(_Script.parse)

    def _inner_scope(self, outer: _Scope, item: Json, auth: Json | None) -> _Scope:
        own = dict(_pairs(item.get("variable")))
        return _Scope(
            auth if auth and auth.get("type") != "inherit" else outer.auth,
            outer.declared | own if own else outer.declared,
            (*outer.before, self._parsed(_script_text(item, "prerequest"))),
            (*outer.after, self._parsed(_script_text(item, "test"))),
        )

    def walk_folder(self, folder: Json, outer: _Scope) -> Iterator[_Item]:
        scope = self._inner_scope(outer, folder, folder.get("auth"))
        if len(scope.before) > MAX_FOLDERS:
            raise BadInput(
                [Problem("", f"Folders are nested more than {MAX_FOLDERS} deep. Export a subfolder instead.")]
            )
        variables = folder.get("variable")
        if isinstance(variables, list):
            self.secrets.update(
                value for _, value in _pairs([v for v in variables if v.get("type") == "secret"])
            )
        for item in folder["item"] or ():
            self.place = " ".join(str(item.get("name") or f"Request {self.count + 1}").split())[:60]
            if item.get("disabled"):
                self.paste.note(self.place, "Left out: disabled.")
            elif "item" in item:
                yield from self.walk_folder(item, scope)
            else:
                self.count += 1
                given = item["request"]
                request: Json = {"url": given} if isinstance(given, str) else given
                yield _Item(self.place, item, request, self._inner_scope(scope, item, request.get("auth")))

    def run(self, items: list[_Item]) -> None:
        reached, doubtful = order.find_run_order([_stop(one) for one in items])
        for i in reached:
            self.place, self.scope = items[i].place, items[i].scope
            self._add_call(items[i].item, items[i].request)
        for i in doubtful:
            self.paste.note(
                items[i].place,
                "A Postman script may change the order of requests. The journey uses the listed order.",
            )
        for i in sorted({*range(len(items))}.difference(reached)):
            self.paste.note(items[i].place, "Left out: setNextRequest skips this request.")

    def finish_paste(self) -> Paste:
        """Returns the calls. Each keeps only the values that a later request sends, as a missing one fails it."""
        needed: set[str] = set()
        secrets = sorted(
            (s for s in self.secrets if s and not VARIABLE.search(s)), key=lambda s: (-len(s), s)
        )
        for i, call in reversed(list(enumerate(self.paste.calls))):
            self.paste.calls[i] = replace(
                call, gives={n: path for n, path in call.gives.items() if n in needed}, secrets=secrets
            )
            needed -= call.gives.keys()
            needed.update(VARIABLE.findall(" ".join([call.url, call.body or "", *call.headers.values()])))
        for name in sorted(needed & self.computed.keys()):
            self.paste.note(self.computed[name], f"A script computes {name}, and scripts are not executed.")
        return self.paste

    def _add_call(self, item: Json, request: Json) -> None:
        before, (*outer, tests) = self.scope.before, self.scope.after
        method = str(request.get("method") or "GET").upper()
        if not request.get("url"):
            return self.paste.note(self.place, "Left out: no URL.")
        if min(tests.statuses, default=0) >= 400:
            return self.paste.note(self.place, "Left out: its test expects an error.")
        self._assign({n: v for n, v in _assignments(before).items() if not (v and v.keep)})
        if any(script.flow.skips for script in before):
            return self.paste.note(self.place, "Left out: a script skips it.")
        if any(script.flow.may_skip for script in before):
            is_needed = method in READING or any(v and v.keep for v in tests.assignments.values())
            if method == "DELETE" or (before[-1].flow.may_skip and not is_needed):
                return self.paste.note(self.place, "Left out: it changes data, and a script may skip it.")
            self.paste.note(
                self.place, "A Postman script may skip this request. The journey always sends it."
            )
        headers = {
            name: value for name, value in self._fill_pairs(_header_pairs(request.get("header"))) if name
        }
        url = self._url(request["url"])
        has_body = method not in ("GET", "HEAD") or item.get("protocolProfileBehavior", {}).get(
            "disableBodyPruning"
        )
        body, kind = self._body((has_body and request.get("body")) or {})
        if kind == multipart.CONTENT_TYPE or (kind and "content-type" not in map(str.lower, headers)):
            headers = _with_header(headers, "Content-Type", kind)
        url, headers = self._add_authorization(url, headers)
        answer = _example(item.get("response"))
        shown = answer.fields if answer else {}
        # A folder's script runs after each of its requests, and usually asks whether the answer has the value.
        shared = {n: v for n, v in _assignments(outer).items() if v and v.keep in shown}
        gives = self._assign({**shared, **tests.assignments})
        self.paste.calls.append(
            Call(self.place, method, url, headers, body, answer, gives, summary=self.place)
        )

    def _assign(self, assignments: Mapping[str, scripts.Value | None]) -> dict[str, str]:
        """Applies a script's assignments, and returns the variables that the answer gives."""
        for name, value in assignments.items():
            if value:
                self.variables.assign(name, value, self.scope.declared)
            else:
                self.computed[safe_name(name)] = self.place
        return {safe_name(name): value.keep for name, value in assignments.items() if value and value.keep}

    def _fill(self, text: str) -> str:
        return self.variables.fill(text, self.scope.declared)

    def _fill_pairs(self, pairs: Iterator[tuple[str, str]]) -> list[tuple[str, str]]:
        return [(self._fill(name), self._fill(value)) for name, value in pairs]

    def _url(self, url: str | Json) -> str:
        """Builds a URL from its parts, as Postman does. Its `raw` text counts only without them."""
        parts: Json = {"raw": url} if isinstance(url, str) else url
        text = str(parts.get("raw", "")).partition("#")[0]
        if host := parts.get("host"):
            scheme = f"{parts['protocol']}://" if parts.get("protocol") else ""
            port = f":{parts['port']}" if parts.get("port") else ""
            path = _join_parts(parts.get("path") or "", "/").removeprefix("/")
            query = "&".join(
                f"{name.replace('=', '%3D')}={value}".replace("&", "%26")
                for name, value in _pairs(parts.get("query"))
            )
            text = f"{scheme}{_join_parts(host, '.')}{port}"
            if path:
                text += f"/{path}"
            if query:
                text += f"?{query}"
        in_path = dict(_pairs(parts.get("variable")))
        text = re.sub(r"(?<=/):([A-Za-z_][\w-]*)", lambda at: in_path.get(at[1]) or f"{{{{{at[1]}}}}}", text)
        text = self._fill(text).strip()
        text = text if re.match(r"\w+://|\{\{|/", text) else f"http://{text}"
        origin = Call("", "", text).origin
        return origin + quote(text.removeprefix(origin), safe=_IN_URL)

    def _body(self, body: Json) -> tuple[str | None, str]:
        """Returns a request's body, and the content type that Postman gives it."""
        mode = "" if body.get("disabled") else body.get("mode", "")
        content = body.get(mode)
        if not content:
            return None, ""
        if mode == "raw":
            language = body.get("options", {}).get("raw", {}).get("language")
            text = self._fill(content)
            is_json = language == "json" or (not language and text.lstrip().startswith(("{", "[")))
            kind = _TYPES.get("json" if is_json else language, "text/plain")
            return scripts.without_comments(text) if is_json else text, kind
        if mode == "urlencoded":
            return urlencode(self._fill_pairs(_pairs(content)), safe="{}$"), FORM
        if mode == "graphql":
            values = content.get("variables") or "{}"
            values = values if isinstance(values, str) else orjson.dumps(values).decode()
            query = orjson.dumps(self._fill(content.get("query", ""))).decode()
            return f'{{"query": {query}, "variables": {self._fill(values).strip() or "{}"}}}', _TYPES["json"]
        if mode == "formdata":
            return self._form(content), multipart.CONTENT_TYPE
        self.paste.note(
            self.place,
            "The collection does not include the uploaded file, so the request uses a placeholder file.",
        )
        return SAMPLE_FILE, "application/octet-stream"

    def _form(self, parts: list[Json]) -> str:
        body = multipart.body(
            self._fill_pairs(_pairs([part for part in parts if part.get("type") != "file"]))
        )
        for part in reversed(parts):
            if part.get("type") == "file" and part.get("src") and not part.get("disabled"):
                name = re.split(r'[/\\"\r\n]', _join_parts(part["src"], "/"))[-1]
                kind = part.get("contentType") or mimetypes.guess_type(name)[0] or "application/octet-stream"
                head = f'Content-Disposition: form-data; name="{part["key"]}"; filename="{name}"'
                body = (
                    f"--{multipart.BOUNDARY}\r\n{head}\r\nContent-Type: {kind}\r\n\r\n{SAMPLE_FILE}\r\n{body}"
                )
                self.paste.note(
                    self.place,
                    "The collection does not include the uploaded file, so the request uses a placeholder file.",
                )
        return body

    def _add_authorization(self, url: str, headers: dict[str, str]) -> tuple[str, dict[str, str]]:
        kind = self.scope.auth.get("type", "noauth")
        given = dict(self._fill_pairs(_pairs(self.scope.auth.get(kind))))
        login = f"{given.get('username', '')}:{given.get('password', '')}"
        name, value = "Authorization", ""
        token = given.get("value" if kind == "apikey" else "token") or given.get("accessToken", "")
        self.secrets.add(token)
        if kind == "oauth2" and token and given.get("addTokenTo") == "queryParams":
            url = _with_parameter(url, "access_token", token)
        elif kind in ("bearer", "oauth2") and token:
            value = f"{given.get('headerPrefix', 'Bearer').strip()} {token}"
        elif kind == "basic" and not VARIABLE.search(login):
            value = f"Basic {base64.b64encode(login.encode(errors='replace')).decode()}"
        elif kind == "basic":
            self.paste.note(
                self.place, f"The request's login is left out: {VARIABLE.findall(login)[0]} has no value."
            )
        elif kind == "apikey" and given.get("in") == "query":
            url = _with_parameter(url, given["key"], token)
        elif kind == "apikey" and given.get("key"):
            name, value = given["key"], token
        elif kind not in ("noauth", "bearer", "apikey"):
            self.paste.note(
                self.place, f"The request's {kind} login is left out. Add a request that gets a token."
            )
        return url, _with_header(headers, name, value) if value else headers


def _assignments(levels: Iterable[_Script]) -> dict[str, scripts.Value | None]:
    return {name: value for script in levels for name, value in script.assignments.items()}


def _stop(one: _Item) -> order.Stop:
    """Returns a request's names and the scripts that decide what runs next, without tests if it is skipped."""
    before = [script.flow for script in one.scope.before]
    after = [] if any(flow.skips for flow in before) else [script.flow for script in one.scope.after]
    return order.Stop(
        tuple(str(one.item[key]) for key in ("name", "id") if one.item.get(key)), before + after
    )


def _pairs(entries: list[Json] | Json | None) -> Iterator[tuple[str, str]]:
    """Yields the name and value of each enabled entry. Version 2.0 has a login's settings as a mapping."""
    if isinstance(entries, dict):
        entries = [{"key": name, "value": value} for name, value in entries.items()]
    for entry in entries or ():
        name, value = entry.get("key") or entry.get("id"), entry.get("value")
        if name and not entry.get("disabled") and entry.get("enabled", True):
            if value is None:
                value = ""
            yield str(name), value if isinstance(value, str) else orjson.dumps(value).decode()


def _header_pairs(headers: str | list[Json] | None) -> Iterator[tuple[str, str]]:
    if not isinstance(headers, str):
        return _pairs(headers)
    return ((line[1], line[2].strip()) for line in re.finditer(r"^([\w-]+):(.*)", headers, re.MULTILINE))


def _with_parameter(url: str, name: str, value: str) -> str:
    return url + ("&" if "?" in url else "?") + urlencode({name: value}, safe="{}$")


def _with_header(headers: dict[str, str], name: str, value: str) -> dict[str, str]:
    return {other: text for other, text in headers.items() if other.lower() != name.lower()} | {name: value}


def _join_parts(parts: str | list[str | Json], between: str) -> str:
    if isinstance(parts, str):
        return parts
    return between.join(part if isinstance(part, str) else part["value"] for part in parts)


def _script_text(item: Json, when: str) -> str:
    events = [
        event
        for event in item.get("event") or ()
        if event.get("listen") == when and not event.get("disabled")
    ]
    return "".join(
        _join_parts((event.get("script") or {}).get("exec") or "", "\n") + "\n" for event in events
    )


def _example(responses: list[Json] | None) -> Answer | None:
    """Returns the first saved answer that is a success, or None."""
    for response in responses or ():
        if isinstance(response, dict) and str(response.get("code", "")).startswith("2"):
            return Answer(int(response["code"]), fields_of(parse_json(response.get("body"))))
    return None
