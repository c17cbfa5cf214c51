"""No date or number in an address, a form or a body causes a server error, or shows Python's own text for one.

Routes come from the URL configuration. Their fields come from the forms of all pages, from the OpenAPI document, and
from what each view reads, so that a new one is tried by existing.
"""

import errno
import json
import re
import socket
import subprocess
import traceback
from collections.abc import Callable, Iterator
from copy import deepcopy
from dataclasses import dataclass, field, replace
from typing import Any
from urllib.parse import parse_qsl, quote, urlencode, urljoin

import pytest
from django.db import transaction
from django.http import QueryDict
from django.test import Client
from django.test.signals import template_rendered
from django.urls import get_resolver, is_valid_path
from selectolax.lexbor import LexborHTMLParser, LexborNode

from apps.accounts.models import Team
from apps.dashboard import _manual
from chaosboard.api import api
from engine.wire import reach
from tests.chaosboard.test_access import API, api_calls, pages
from tests.chaosboard.test_teams import BACKEND, PK, fill
from tests.support.rows import factories
from tests.support.servers.addresses import state

__all__ = ["state"]
pytestmark = [pytest.mark.slow, pytest.mark.django_db, pytest.mark.usefixtures("state", "no_connections")]

TOO_LONG_FOR_INT = "9" * 4300 + "٣"
QUICK = ("9999-12-31", "0001-01-01", "1e999", "nan", "-1", str(10**30), "99999999d", TOO_LONG_FOR_INT, "²")
ALL = (*QUICK, "9999-12-31T23:59-12:00", "0001-01-01T00:00+14:00", "inf", "0", f"{10**30}h", "٣", "\0")
JSON_NUMBERS = (-1, 2**63, 10**30, 1e308)
PYTHON_TEXTS = (
    "invalid literal for", "could not convert string", "cannot convert float", "Exceeds the limit (", "Invalid isoformat",
    "value out of range", "is out of range", "int too large", "embedded null", "object has no attribute",
    "object is not", "not supported between", "unsupported operand", "values to unpack", "Port could not be cast",
    "Port out of range", "codec can", "ValueError", "TypeError", "KeyError", "OverflowError", "[Errno",
)  # fmt: skip
CSRF = "csrfmiddlewaretoken"
USUAL = {
    "date": "2100-01-01",
    "datetime-local": "2100-01-01T00:00",
    "time": "03:00",
    "email": "a@example.org",
}


@dataclass(frozen=True)
class Call:
    method: str
    path: str
    query: dict[str, Any] = field(default_factory=dict)
    body: dict[str, Any] = field(default_factory=dict)
    chosen: frozenset[str] = frozenset()  # the fields that a user does not type, such as hidden ones
    dates: tuple[str, ...] = ()  # the fields that are made for dates

    @property
    def shape(self) -> tuple[str, ...]:
        """What two calls share if one of them needs no try of its own."""
        return self.method, self.path, *sorted({re.sub(r"\d+", "", name) for name in self.query | self.body})

    def with_value(self, names: list[str], value: object) -> "Call":
        query, body = (
            {name: value if name in names else usual for name, usual in fields.items()}
            for fields in (self.query, self.body)
        )
        return replace(self, query=query, body=body)


@pytest.fixture
def no_connections(monkeypatch: pytest.MonkeyPatch) -> None:
    """A number may be taken for a host, a port or a program."""

    def refuse(*_: object, **__: object) -> None:
        raise ConnectionRefusedError(errno.ECONNREFUSED, "Connection refused")

    for name in ("connect", "connect_ex", "sendto"):
        monkeypatch.setattr(socket.socket, name, refuse)
    monkeypatch.setattr(socket, "getaddrinfo", refuse)
    monkeypatch.setattr(reach, "resolve", refuse)  # uvloop has sockets of its own
    monkeypatch.setattr(subprocess.Popen, "_execute_child", refuse)
    monkeypatch.setattr(_manual, "notice_unless_built", lambda *_: None)  # it would start to build the manual


class Sweep:
    """Makes calls that change nothing, and keeps the first call that shows each fault."""

    def __init__(self, monkeypatch: pytest.MonkeyPatch) -> None:
        fill(Team.objects.create(name="red"))
        self.client = Client(raise_request_exception=False)
        self.client.force_login(factories.user("root", None, is_superuser=True, pk=PK), BACKEND)
        self.cookies = deepcopy(self.client.cookies)
        monkeypatch.setattr(template_rendered, "send", lambda **_: None)  # the client would copy each context
        self.faults: dict[str, str] = {}
        self.read: list[tuple[QueryDict, str]] = []
        for name in ("__getitem__", "__contains__", "getlist"):
            monkeypatch.setattr(QueryDict, name, self._noting(getattr(QueryDict, name)))

    def _noting(self, read: Callable[..., object]) -> Callable[..., object]:
        def note(fields: QueryDict, name: str, *args: object, **kwargs: object) -> object:
            self.read.append((fields, name))
            return read(fields, name, *args, **kwargs)

        return note

    def send(self, call: Call) -> Any:
        self.client.cookies, self.read = deepcopy(self.cookies), []
        query, body = (
            {name: value for name, value in fields.items() if value is not None}
            for fields in (call.query, call.body)
        )
        address = f"{quote(call.path)}?{urlencode(query)}"
        if call.path.startswith(API):
            content = json.dumps(body), "application/json"
        else:
            content = urlencode(body), "application/x-www-form-urlencoded"
        with transaction.atomic():
            answer: Any = self.client.generic(call.method, address, *content)
            transaction.set_rollback(True)
        if fault := fault_of(answer):
            self.faults.setdefault(fault, re.sub("9{40,}", "999…", f"{call.method} {address} {body}")[:400])
        return answer

    def find_calls(self) -> Iterator[Call]:
        """Yields each route and each form of a page, with all the fields that its view asks for."""
        routes = [*pages(get_resolver().url_patterns), *api_calls()]
        documented = dict(documented_calls())
        waiting = [documented.get(route) or Call(*route) for route in routes]
        known = {call.shape for call in waiting}
        while waiting:
            answer = self.send(call := waiting.pop())
            if answer.status_code == 405:
                continue
            request = answer.wsgi_request
            query, body = (
                {name: None for fields, name in self.read if fields is given and name != CSRF}
                for given in (request.GET, request.POST if call.method == "POST" else None)
            )
            yield replace(call, query=query | call.query, body=body | call.body)
            if call.method == "GET" and "html" in answer.get("Content-Type", "") and not answer.streaming:
                forms = {form.shape: form for form in forms_of(answer.text, call.path)}
                waiting += [form for shape, form in forms.items() if shape not in known]
                known |= forms.keys()


def fault_of(answer: Any) -> str:
    if answer.exc_info:
        ours = [one for one in traceback.extract_tb(answer.exc_info[2]) if "/lib/python" not in one.filename]
        return f"{answer.exc_info[1]!r:.90} at {ours[-1].filename}:{ours[-1].lineno}"
    messages = getattr(answer.wsgi_request, "_messages", None)
    text = "" if answer.streaming else answer.content.decode(errors="replace")
    text += " ".join(map(str, getattr(messages, "_queued_messages", ())))  # for the next page
    found = next((words for words in PYTHON_TEXTS if words in text), "")
    return found and f"“{text[text.index(found) :]:.70}” in {answer.wsgi_request.path:.60}"


def documented_calls() -> Iterator[tuple[tuple[str, str], Call]]:
    document = api.get_openapi_schema()
    for template, operations in document["paths"].items():
        path = re.sub("{[a-z]+}", "x", template.replace("{pk}", str(PK)))
        for method, operation in operations.items():
            query = {one["name"]: None for one in operation.get("parameters", ()) if one["in"] == "query"}
            content = operation.get("requestBody", {}).get("content", {})
            schema = content.get("application/json", {}).get("schema", {})
            if reference := schema.get("$ref"):
                schema = document["components"]["schemas"][reference.rpartition("/")[2]]
            body = dict.fromkeys(schema.get("properties", ()))
            yield (method.upper(), path), Call(method.upper(), path, query, body)


def forms_of(page: str, path: str) -> Iterator[Call]:
    """Yields each form as a browser sends it, with something in each required field."""
    for form in LexborHTMLParser(page).css("form"):
        action, _, asked = urljoin(path, form.attributes.get("action") or "").partition("#")[0].partition("?")
        controls = form.css(
            "input[name]:not([type=file], [name=csrfmiddlewaretoken]), select[name], textarea[name]"
        )
        values = {
            str(one.attributes["name"]): value for one in controls if (value := value_of(one)) is not None
        }
        chosen = form.css("[name]:is(select, button, [type=hidden], [type=radio], [type=checkbox])")
        names = frozenset(str(one.attributes["name"]) for one in chosen)
        dates = tuple(str(one.attributes["name"]) for one in form.css("input[name][type^=date]"))
        if (form.attributes.get("method") or "").upper() == "POST":
            yield Call("POST", action, dict(parse_qsl(asked)), values, names, dates)
        else:
            yield Call("GET", action, values, {}, names, dates)


def value_of(control: LexborNode) -> str | None:
    given = control.attributes
    if control.tag == "select":
        option = control.css_first("option[selected]") or control.css_first("option:not([value=''])")
        return option.attributes.get("value") if option else ""
    if given.get("type") in ("checkbox", "radio"):
        return (given.get("value") or "on") if "checked" in given else None
    usual = USUAL.get(given.get("type") or "", given.get("placeholder") or "1") if "required" in given else ""
    return given.get("value") or control.text() or usual


def with_extreme_paths(call: Call, texts: tuple[str, ...]) -> Iterator[Call]:
    for argument in re.finditer(rf"(?<=/)({PK}|x)(?=/|$)", call.path):
        for text in texts:
            path = call.path[: argument.start()] + text + call.path[argument.end() :]
            if is_valid_path(path):
                yield replace(call, path=path)


def with_extreme_fields(call: Call, names: list[str], texts: tuple[str, ...]) -> Iterator[Call]:
    is_json = call.path.startswith(API) and call.body
    for value in (*texts, *JSON_NUMBERS) if is_json else texts:
        yield call.with_value(names, value)


def quick_variants(call: Call) -> Iterator[Call]:
    """Sets all the typed fields at once, and then each that is made for dates."""
    yield from with_extreme_paths(call, QUICK)
    counts_of_rows = {name for name in call.body if name.endswith("_FORMS")}  # a large one takes seconds
    if typed := [name for name in call.query | call.body if name not in call.chosen | counts_of_rows]:
        yield from with_extreme_fields(call, typed, QUICK)
    for name in call.dates if len(typed) > 1 else ():
        yield from with_extreme_fields(call, [name], QUICK[:2])


def all_variants(call: Call) -> Iterator[Call]:
    yield from with_extreme_paths(call, ALL)
    for name in call.query | call.body:
        yield from with_extreme_fields(call, [name], ALL)


@pytest.mark.parametrize("variants", [quick_variants, pytest.param(all_variants, marks=pytest.mark.sweep)])
def test_no_extreme_value_causes_a_server_error(
    monkeypatch: pytest.MonkeyPatch, variants: Callable[[Call], Iterator[Call]]
) -> None:
    sweep = Sweep(monkeypatch)
    for call in sweep.find_calls():
        for variant in variants(call):
            sweep.send(variant)
    assert not sweep.faults, "\n".join(f"{fault}: {call}" for fault, call in sweep.faults.items())


def test_the_page_after_a_halt_may_be_any_text(admin_client: Client) -> None:
    assert admin_client.post("/halt/", {"reason": "a drill", "next": "99"}).status_code == 302


def test_an_error_of_the_system_is_told_in_words(admin_client: Client) -> None:
    fill(Team.objects.create(name="red"))
    answer = admin_client.put(f"{API}services/{PK}", {"entry": "orders.example:9"}, "application/json")
    assert "orders.example:9: connection refused." in answer.text


@pytest.mark.parametrize("name", ["incident_checks", "incident_nodes", "certificate_days"])
def test_a_threshold_with_too_many_digits_is_refused(admin_client: Client, name: str) -> None:
    service = factories.target()
    answer = admin_client.put(f"{API}services/{service.pk}", {name: TOO_LONG_FOR_INT}, "application/json")
    assert (answer.status_code, name in answer.text) == (400, True)
