"""Postman collections become the requests that Postman's runner would send."""

import json
from typing import Any

import pytest

from engine.errors import BadInput
from engine.exchange.journeys import Call, Paste, read
from tests.engine.exchange.journeys.proposing import proposed


def pairs(**values: str) -> list[dict[str, str]]:
    return [{"key": name, "value": value} for name, value in values.items()]


def item(
    url: object = "{{base}}/orders", test: str = "", before: str = "", **request: object
) -> dict[str, Any]:
    scripts = {"test": test, "prerequest": before}
    events = [{"listen": when, "script": {"exec": text.splitlines()}} for when, text in scripts.items()]
    return {"name": "A request", "event": events, "request": {"method": "POST", "url": url, **request}}


def collection(*items: object, **rest: object) -> str:
    usual = {"info": {"name": "Shop"}, "variable": pairs(host="127.0.0.1:8080", base="http://{{host}}")}
    return json.dumps(usual | {"item": items} | rest)


def paste(*items: object, **rest: object) -> Paste:
    return read(collection(*items, **rest))


def call(**request: Any) -> Call:
    return paste(item(**request)).calls[0]


def raw(text: str) -> dict[str, object]:
    return {"mode": "raw", "raw": text, "options": {"raw": {"language": "json"}}}


def test_a_collection_with_a_login_becomes_a_journey_that_keeps_its_token_and_id() -> None:
    login = item(
        "{{base}}/login",
        'pm.environment.set("token", pm.response.json().jwt);\npm.environment.set("unused", pm.response.json().x)',
        auth={"type": "noauth"},
        body=raw('{"user": "anna", "password": "secret-1"}'),
    )
    order = item(
        test="const made = pm.response.json();\npm.collectionVariables.set('order id', made.data.id);",
        body=raw('{\n  "item": 7, // the lamp\n  "ref": "{{$guid}}"\n}'),
    )
    one = item(
        {"host": ["{{base}}"], "path": ["orders", ":id"], "variable": pairs(id="{{order id}}")}, method="GET"
    )
    auth = {"type": "bearer", "bearer": pairs(token="{{token}}")}
    journey, _ = proposed(
        paste(login, {"name": "Orders", "item": [order, one]}, auth=auth, variable=pairs(token="stale"))
    )
    assert journey["setup"][0]["json"] == {"user": "anna", "password": "<secret-1>"}
    assert journey["setup"][0]["keep"] == {"token": "jwt"}
    placed, looked_up = journey["steps"]
    assert placed["headers"] == looked_up["headers"] == {"Authorization": "Bearer {token}"}
    assert (placed["json"], placed["keep"]) == ({"item": 7, "ref": "{mark}"}, {"order_id": "data.id"})
    assert looked_up["get"] == "/orders/{order_id}"


@pytest.mark.parametrize(
    ("script", "path"),
    [
        (
            "var r = JSON.parse(responseBody);\nvar u = r.user || {};\npostman.setGlobalVariable('v', u.id);",
            "user.id",
        ),
        (
            "const {data: d} = pm.response.json()\npm.globals.set(`v`, d?.items[0]['a-b'])",
            'data.items[0]."a-b"',
        ),
        (
            "let b = {};\ntry { b = pm.response.json(); } catch (e) {}\npm.variables.set('v', b.a || b.c);",
            "a || c",
        ),
        ("pm.environment.set(\n  'v',\n  String(pm.response.json()[0].id)\n);", "[0].id"),
        ("pm.environment.set('v', pm.response.headers.get('Location'))", "header:Location"),
        ("pm.environment.set('v', pm.cookies.get('csrftoken'))", "cookie:csrftoken"),
        ("// pm.environment.set('v', pm.response.json().id)", None),
        ("pm.environment.set('v', pm.response.json().items.pop().id)", None),
    ],
)
def test_a_script_names_the_place_of_a_kept_value(script: str, path: str | None) -> None:
    assert paste(item(test=script), item("{{base}}/{{v}}")).calls[0].gives.get("v") == path


def test_a_text_that_a_script_puts_before_a_kept_value_stays() -> None:
    first = item(test="pm.environment.set('auth', 'Token ' + pm.response.json().key)")
    assert paste(first, item(header=pairs(Authorization="{{auth}}"))).calls[1].headers == {
        "Authorization": "Token {{auth}}"
    }


def test_a_value_that_a_script_computes_is_named() -> None:
    found = paste(item("{{base}}/?s={{sign}}", before="pm.variables.set('sign', CryptoJS.MD5(x))"))
    assert "A script computes sign" in str(found.notes[0])


@pytest.mark.parametrize(
    ("auth", "url", "headers"),
    [
        ({"type": "basic", "basic": pairs(username="a", password="b")}, "", {"Authorization": "Basic YTpi"}),
        ({"type": "basic", "basic": {"username": "a", "password": "b"}}, "", {"Authorization": "Basic YTpi"}),
        ({"type": "apikey", "apikey": pairs(key="X-Key", value="k")}, "", {"X-Key": "k"}),
        ({"type": "apikey", "apikey": pairs(key="key", value="k 1", **{"in": "query"})}, "?key=k+1", {}),
    ],
)
def test_a_request_inherits_the_login_of_its_folder(auth: object, url: str, headers: dict[str, str]) -> None:
    outer = {"type": "bearer", "bearer": pairs(token="outer")}
    found = paste({"auth": auth, "item": [{"item": [item(auth=None)]}]}, auth=outer).calls[0]
    assert (found.url, found.headers) == (f"http://127.0.0.1:8080/orders{url}", headers)


def test_disabled_parts_and_tests_of_errors_are_left_out() -> None:
    fields = [*pairs(a="1 2"), {"key": "b", "value": "2", "disabled": True}]
    url = {
        "raw": "old",
        "protocol": "http",
        "host": ["shop", "test"],
        "port": "81",
        "path": ["x"],
        "query": fields,
    }
    found = paste(
        item(url, header=fields, body={"mode": "urlencoded", "urlencoded": fields}),
        item() | {"disabled": True},
        item(test="pm.response.to.have.status(404)"),
    )
    (only,) = found.calls
    assert (only.url, only.body, "b" in only.headers) == ("http://shop.test:81/x?a=1%202", "a=1+2", False)
    assert len(found.notes) == 2


def test_graphql_and_forms_with_files_have_their_bodies() -> None:
    graphql = {"query": 'mutation { add(host: "{{host}}") {id} }', "variables": '{"n": {{$randomInt}}}'}
    assert json.loads(call(body={"mode": "graphql", "graphql": graphql}).body or "") == {
        "query": 'mutation { add(host: "127.0.0.1:8080") {id} }',
        "variables": {"n": 7},
    }
    parts = [*pairs(title="A"), {"key": "scan", "type": "file", "src": "/home/anna/scan.txt"}]
    body = call(body={"mode": "formdata", "formdata": parts}).body or ""
    assert 'name="scan"; filename="scan.txt"\r\nContent-Type: text/plain' in body
    assert 'name="title"\r\n\r\nA\r\n' in body


def test_random_values_differ_in_each_pass() -> None:
    before = "const name = `user${Date.now()}`;\npm.environment.set('name', name);"
    body = call(before=before, body=raw('["{{name}}", "{{$randomEmail}}", "a-{{$timestamp}}"]')).body
    assert body == '["user{{$guid}}", "{{$guid}}@example.com", "a-{{$guid}}"]'


def test_a_saved_example_shows_the_answer_and_what_a_folder_s_script_finds() -> None:
    examples = [{"code": 400, "body": "{}"}, {"code": 201, "body": '{"key": "k"}'}]
    script = item(test="if (pm.response.json().key) pm.environment.set('key', pm.response.json().key)")[
        "event"
    ]
    first, second, _ = paste(item() | {"response": examples}, item(), item("/{{key}}"), event=script).calls
    assert first.answer
    assert (first.answer.status, first.gives, second.gives) == (201, {"key": "key"}, {})


def test_given_variables_win_over_those_of_the_collection() -> None:
    assert read(collection(item()), {"host": "shop.test"}).calls[0].url == "http://shop.test/orders"


@pytest.mark.parametrize(
    ("text", "message"),
    [
        ('{"name": "Local", "values": []}', "This is a Postman environment"),
        ('{"requests": [], "order": []}', "version 1. Export the collection as version 2.1"),
        (collection({"name": "Pay", "request": 7}), "Pay: This item is damaged"),
        (collection(item("{{a}}"), variable=pairs(a="{{a}}" * 50)), "contains itself"),
        (collection(json.loads('{"item": [' * 40 + "]}" * 40)), "nested more than 30 deep"),
    ],
    ids=["environment", "version 1", "damaged", "circle", "deep"],
)
def test_what_is_no_usable_collection_is_named(text: str, message: str) -> None:
    with pytest.raises(BadInput, match=message):
        read(text)
