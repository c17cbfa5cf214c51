"""Postman collections become the requests that Postman's runner would send."""

import json
from typing import Any
from unittest.mock import Mock

import jmespath
import pytest

from engine.errors import BadInput
from engine.exchange.journeys import Call, Paste, _postman_scripts, read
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


@pytest.mark.slow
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


def test_a_number_sign_in_a_query_value_is_sent_and_a_fragment_is_not() -> None:
    url = {"host": ["{{base}}"], "path": ["paints"], "query": pairs(color="#1e90ff", tag="{{tag}}")}
    variables = pairs(base="http://shop", tag="#a")
    sent = paste(item(url), item("{{base}}/paints?tag={{tag}}#top"), variable=variables).calls
    assert [one.path for one in sent] == ["/paints?color=%231e90ff&tag=%23a", "/paints?tag=%23a"]


@pytest.mark.parametrize(
    ("name", "is_login"),
    [
        ("authorId", False),
        ("issueKey", False),
        ("sessionId", False),
        ("paymentToken", False),
        ("authToken", True),
    ],
)
def test_only_the_token_of_a_login_makes_its_request_the_setup(name: str, is_login: bool) -> None:
    first = item(test=f'pm.environment.set("{name}", pm.response.json().v)', body=raw('{"name": "Ada"}'))
    journey, _ = proposed(paste(first, item(f"{{{{base}}}}/read?v={{{{{name}}}}}", method="GET")))
    assert ("setup" in journey) is is_login


def test_a_kept_number_in_quotes_is_sent_as_a_text() -> None:
    first = item(test='pm.environment.set("id", pm.response.json().id)')
    journey, _ = proposed(paste(first, item(body=raw('{"text": "{{id}}", "number": {{id}}}'))))
    made, sent = journey["steps"]
    values = {f"{{{name}}}": jmespath.search(path, {"id": 0}) for name, path in made["keep"].items()}
    assert {name: values[text] for name, text in sent["json"].items()} == {"text": "0", "number": 0}
    assert [jmespath.search(path, {}) for path in made["keep"].values()] == [None, None]


@pytest.mark.parametrize(
    ("drawn", "low", "high"),
    [
        ("Math.floor(Math.random() * 5) + 1", 1, 5),
        ("Math.floor(Math.random() * (max - min + 1)) + min", 10, 20),
        ("_.random(100, 200)", 100, 200),
        ("(Math.random() * 9 + 1).toFixed(2)", 1, 10),
        ("new Date().getTime()", 10**12, 10**13),
    ],
)
def test_a_drawn_number_stays_a_number_and_makes_a_text_unique(drawn: str, low: int, high: int) -> None:
    script = f"const min = 10, max = 20;\nconst n = {drawn};\npm.variables.set('n', n);"
    body = json.loads(call(before=script, body=raw('{"count": {{n}}, "user": "u{{n}}"}')).body or "")
    assert low <= body["count"] <= high
    assert body["user"] == "u{{$guid}}"


@pytest.mark.parametrize("drawn", ["sizes[Math.floor(Math.random() * sizes.length)]", "randomAmount()"])
def test_a_random_value_that_is_no_text_is_asked_for(drawn: str) -> None:
    one = item(before=f"pm.variables.set('n', {drawn});", body=raw('{"count": {{n}}}'))
    assert "A request: Replace {n} with its value." in proposed(paste(one), complete=False)[1]


@pytest.mark.parametrize(
    ("after_a", "before_b", "sent"),
    [
        ("postman.setNextRequest(null);", "", "a"),
        ("pm.test('ok', () => {\n  pm.execution.setNextRequest('c')\n})", "", "ac"),
        ("pm.execution.setNextRequest('nowhere')", "", "a"),
        ("if (bad) { stop() }\npostman.setNextRequest('c')", "", "ac"),
        ("if (busy) {\n postman.setNextRequest(pm.info.requestName)\n} else {\n postman.setNextRequest(null)\n}", "", "a"),
        ("if (ok) postman.setNextRequest('c'); else postman.setNextRequest(null);", "", "ac"),
        ("if (bad)\n  postman.setNextRequest(null)", "", "abc"),
        ("bad && postman.setNextRequest(null) // postman.setNextRequest('c')", "", "abc"),
        ("", "pm.execution.skipRequest()", "ac"),
        ("", "if (!pm.environment.get('really')) { pm.execution.skipRequest() }", "ac"),
        ("", "postman.setNextRequest('a')", "ab"),
    ],
)  # fmt: skip
def test_requests_that_the_runner_does_not_reach_are_left_out(after_a: str, before_b: str, sent: str) -> None:
    items = item("/a", after_a), item("/b", before=before_b, method="DELETE"), item("/c")
    found = paste(*(one | {"name": name} for one, name in zip(items, "abc", strict=True)))
    assert "".join(one.place for one in found.calls) == sent
    assert {note.where for note in found.notes} == {*"abc"} - {*sent}


def test_a_shared_script_is_parsed_once(monkeypatch: pytest.MonkeyPatch) -> None:
    parsed = Mock(wraps=_postman_scripts.assignments)
    monkeypatch.setattr(_postman_scripts, "assignments", parsed)
    shared = item(before="pm.variables.set('shared', 'x')")["event"]
    found = paste(*(item("/{{shared}}", before=f"var n = {i}") for i in range(5)), event=shared)
    assert [one.path for one in found.calls] == ["/x"] * 5
    assert sum("shared" in each.args[0] for each in parsed.call_args_list) == 1
