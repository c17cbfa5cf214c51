"""The pages of journeys, used as a browser would: each form is sent with the fields that its page has."""

import json
from html.parser import HTMLParser
from typing import Any

import pytest
from django.core.files.uploadedfile import SimpleUploadedFile
from django.test import Client

from apps.audit.models import Entry
from apps.journeys import services
from apps.journeys.models import Journey
from apps.targets.models import Target
from tests.apps.journeys.application import ORDER, PASSWORD, TOKEN, Application, add_service
from tests.engine.exchange.journeys.test_har import entry


class Page(HTMLParser):
    """`boxes` are the values of the checkboxes that are not checked."""

    def __init__(self, client: Client, answer: Any) -> None:
        super().__init__()
        self.client, self.status, self.text = client, answer.status_code, answer.content.decode()
        self.fields: dict[str, list[str]] = {}
        self.boxes: list[str] = []
        self.action, self._open = "", ""
        self.feed(self.text.partition('id="content"')[2].partition("<dialog")[0])

    def handle_starttag(self, tag: str, attrs: list[tuple[str, str | None]]) -> None:
        given = {name: value or "" for name, value in attrs}
        if tag == "form":
            self.action = given.get("action", "")
        elif given.get("type") == "checkbox" and "checked" not in given:
            self.boxes.append(given["value"])
        elif tag == "input" and "name" in given:
            self.fields.setdefault(given["name"], []).append(given.get("value", ""))
        elif tag in ("select", "textarea"):
            self._open, self.fields[given["name"]] = given["name"], []
        elif tag == "option" and ("selected" in given or not self.fields[self._open]):
            self.fields[self._open] = [given["value"]]

    def handle_data(self, data: str) -> None:
        if self._open and self.lasttag == "textarea":
            self.fields[self._open] = [data.removeprefix("\n").replace("\r\n", "\n").replace("\n", "\r\n")]

    def handle_endtag(self, tag: str) -> None:
        self._open = "" if tag in ("select", "textarea") else self._open

    def press(self, action: str, changed: dict[str, Any] | None = None) -> "Page":
        sent = {**self.fields, **(changed or {}), "do": action}
        return Page(self.client, self.client.post(self.action, sent, follow=True))


def added(client: Client, shop: Target, action: str = "read", **fields: Any) -> Page:
    return Page(client, client.post(f"/services/journeys/add/?service={shop.pk}", {"do": action, **fields}))


def editor(client: Client, row: Journey) -> Page:
    return Page(client, client.get(f"/services/journeys/{row.pk}/edit/"))


@pytest.mark.slow
def test_a_paste_is_tried_corrected_and_saved(
    admin_client: Client, shop: Target, application: Application
) -> None:
    assert "Only GET / is checked" in admin_client.get(f"/services/{shop.pk}/").text
    url = f"http://{application.address}"
    paste = f"""curl {url}/login --json '{{"password": "{PASSWORD}"}}'
        curl {url}/orders -H 'Authorization: Bearer old' --json '{{"ref": "a"}}'
        curl {url}/orders"""
    proposed = added(admin_client, shop, text=paste)
    assert application.asked == []

    tried = proposed.press("try", {"timeout": "30s"})
    assert application.asked[:3] == ["POST /login", "POST /login", "POST /orders"]
    assert len({order["ref"] for order in application.orders}) == len(application.orders) >= 2
    for said in ("is now kept from session.jwt", "The test ID was found once", application.orders[-1]["ref"]):
        assert said in tried.text

    saved = tried.press("save")
    assert "Journey order added." in saved.text
    assert "Only GET / is checked" not in saved.text
    logged = json.dumps(Entry.objects.get(kind="journey", name="shop/order").changes)
    for text in (proposed.text, tried.text, saved.text, logged, json.dumps(Journey.objects.get().document)):
        assert PASSWORD not in text
        assert TOKEN not in text


def test_the_error_of_a_service_stays_text(
    admin_client: Client, shop: Target, application: Application
) -> None:
    row, application.broken = services.save(ORDER, shop, "ada"), True
    text = admin_client.post(f"/services/journeys/{row.pk}/edit/", {"do": "try"}).text
    assert "POST /orders: status 500: &lt;b&gt;out of stock" in text


@pytest.mark.slow
def test_the_comments_of_a_journey_outlast_each_way_of_editing(admin_client: Client, shop: Target) -> None:
    row = services.save({"name": "order", "steps": [{"get": "/"}]}, shop, "")
    text = "# See OPS-42\nname: order\nsteps:\n- post: /login  # as a guest\n  json: {password: hunter22}\n"
    editor(admin_client, row).press("yaml").press("form", {"text": text}).press("save", {"name": "buy"})
    address = f"/api/v1/services/journeys/{row.pk}"
    document = admin_client.get(address).json()["document"]
    assert admin_client.put(address, document | {"timeout": "7s"}, "application/json").status_code == 200

    (shown,) = editor(admin_client, row).press("yaml").fields["text"]
    assert shown.startswith("# See OPS-42\r\nname: buy")
    assert "/login  # as a guest" in shown
    assert "timeout: 7s" in shown
    assert "hunter22" not in str(Journey.objects.values().get())

    editor(admin_client, row).press("yaml").press("save", {"text": shown.replace("# See OPS-42", "")})
    assert "OPS-42" not in editor(admin_client, row).text


def test_nothing_is_lost_between_the_form_and_yaml(admin_client: Client, shop: Target, settings: Any) -> None:
    settings.CHAOSBOARD_COMMANDS = ["grep"]
    add_service("db", "127.0.0.1:9")
    steps = [
        {
            "post": "/a?token=t1",
            "form": {"a": ["1", "2"], "b": "x\ny"},
            "status": [200, "3xx"],
            "contains": "é",
        },
        {"put": "/b", "body": "\n<a>\n {mark}</a>\n", "keep": {"n": "regex:(a: \\d)"}, "service": "db"},
        {"patch": "https://a.test/", "json": [0, None], "verify": False, "headers": {"Cookie": "a=b"}},
        {"post": "/d", "multipart": {"f": {"filename": "a", "base64": "AAE="}}, "redirects_to": "/d/*"},
        {"put": "/e", "base64": "AAE=", "poll": "30s"},
    ]
    effects = [
        {"name": "a", "service": "db", "sql": "select ref -- all\nfrom t", "database": "x", "within": "20s"},
        {"name": "b", "command": ["grep", "a b", "log"], "times": "at-least-once", "find": "[]"},
        {"name": "c", "get": "/c", "next": "next", "by": "n"},
        {"name": "d", "service": "db", "mongodb": 'orders {"state": "paid"}', "database": "x"},
    ]
    more = {
        "steps": steps,
        "effects": effects,
        "users": 3,
        "expect": {"availability": ">= 99%"},
        "monitor": "1m",
    }
    row = services.save(ORDER | more, shop, "ada")
    before = services.documents([row])
    as_yaml = editor(admin_client, row).press("yaml")
    assert "password: sealed:1" in as_yaml.text.replace("&#x27;", "")
    assert "Journey order saved." in as_yaml.press("form").press("save").text
    assert services.documents(Journey.objects.all()) == before


@pytest.mark.slow
def test_requests_are_added_moved_and_removed(admin_client: Client, shop: Target) -> None:
    row = services.save({"name": "browse", "steps": [{"get": "/a"}, {"get": "/b"}]}, shop, "ada")
    page = editor(admin_client, row).press("add").press("up 2", {"request-2-address": "/c"})
    page.press("save", {"request-0-part": ""})
    assert Journey.objects.get().document["steps"] == [{"get": "/c"}, {"get": "/b"}]
    admin_client.post(f"/services/journeys/{row.pk}/delete/")
    assert not Journey.objects.exists()


@pytest.mark.slow
@pytest.mark.parametrize(
    ("field", "value", "error"),
    [
        ("request-1-address", "/orders/{id}", "No earlier request keeps {id}"),
        ("request-1-body", '{"ref": {mark}}', "this is not JSON"),
        ("request-1-headers", "Authorization", "Write each name once"),
        ("request-1-part", "", "Add at least one request"),
        ("request-2-name", "", "Enter a name."),
        ("request-0-body", '{"password": "sealed:7"}', "This journey has no secret named sealed:7"),
        ("rate", "fast", "fast"),
    ],
)
def test_a_mistake_is_named_and_keeps_the_input(
    admin_client: Client, shop: Target, field: str, value: str, error: str
) -> None:
    refused = editor(admin_client, services.save(ORDER, shop, "ada")).press("save", {field: value})
    assert (refused.status, refused.fields[field]) == (400, [value])
    assert error in refused.text.partition('class="errors')[2]


@pytest.mark.slow
def test_a_recorded_change_is_sent_only_if_selected(admin_client: Client, shop: Target) -> None:
    entries = [
        entry("GET /cart"),
        entry("DELETE /account"),
        entry("POST /orders", {"ref": "a", "token": TOKEN}),
    ]
    recorded = json.dumps({"log": {"entries": entries, "comment": "x" * 2_000_000}}).encode()
    offered = added(admin_client, shop, file=SimpleUploadedFile("shop.har", recorded))
    assert (len(offered.fields["call"]), len(offered.boxes), TOKEN in offered.text) == (1, 2, False)
    offered.press("use", {"call": [*offered.fields["call"], offered.boxes[1]]}).press("save")
    assert services.definition_of(Journey.objects.get().document).line == "GET /cart, POST /orders"


def test_the_openapi_document_is_found(admin_client: Client, shop: Target, application: Application) -> None:
    assert "No OpenAPI document found at shop" in added(admin_client, shop, "fetch").text
    application.pages["/v3/api-docs"] = {"openapi": "3.0.0", "paths": {"/orders": {"post": {}, "get": {}}}}
    offered = added(admin_client, shop, "fetch")
    assert (len(offered.boxes), "call" in offered.fields) == (2, False)
    assert all(asked.startswith("GET ") for asked in application.asked)


def test_the_api_reads_stores_tries_and_deletes(
    admin_client: Client, shop: Target, application: Application
) -> None:
    def api(method: str, path: str, data: object = None) -> Any:
        answer = admin_client.generic(
            method, f"/api/v1/services/{path}", json.dumps(data), "application/json"
        )
        assert answer.status_code < 300, answer.content
        return answer.content and answer.json()

    proposed = api("POST", f"{shop.pk}/journeys/read", {"text": f"curl {application.address}/orders"})
    made = api("POST", f"{shop.pk}/journeys", proposed["document"])
    changed = api("PUT", f"journeys/{made['id']}", ORDER)
    assert api("GET", f"{shop.pk}/journeys") == {"journeys": [changed], "total": 1, "next": None}
    assert api("PUT", f"{shop.pk}", {"description": "new"})["journeys"] == [changed["document"]]
    tried = api("POST", f"journeys/{made['id']}/try")
    assert (tried["error"], tried["mark"]) == ("", application.orders[0]["ref"])
    api("DELETE", f"journeys/{made['id']}")
    assert "journeys" not in api("GET", f"{shop.pk}")
