"""Steps that poll, upload, expect a redirect, keep from pages, or end at the login page."""

import json
import time
from email import message_from_bytes
from typing import Any

import pytest

from engine.errors import BadInput
from engine.experiment import journeys
from engine.wire.cookies import Cookies
from tests.engine.journeys.application import BEARER, LOGIN, PASSWORD, Answer, Application, Asked, serving
from tests.engine.journeys.test_expired_logins import redirect
from tests.engine.journeys.test_player import ODD, play, player_of

FORM = b'<html><form action="/eingang"><input name="user"><input type="password" name="password"></form>'
FORM_LOGIN = {"post": "/eingang", "form": {"user": "anna", "password": "secret"}}


async def test_a_step_polls_until_its_answer_is_good(app: Application) -> None:
    answers = iter([Answer(404), Answer(200, {"refs": []}), Answer(200, {"refs": ["m4rk0"]})])
    app.routes["GET /job"] = lambda asked: next(answers)
    assert (await play(app, {"get": "/job", "check": "contains(refs, '{mark}')", "poll": "100s"})).ok
    assert app.lines == ["GET /job"] * 3


async def test_polling_ends_with_the_last_reason_or_without_an_answer(app: Application) -> None:
    app.routes |= {"GET /job": lambda asked: Answer(404, b""), "GET /away": lambda asked: None}
    assert (
        await play(app, {"get": "/job", "poll": "50ms"})
    ).error == "GET /job: status 404 (polled for 50ms)"
    assert not (await play(app, {"get": "/away", "poll": "100s"})).ok
    assert app.lines.count("GET /away") == 1


async def test_files_are_uploaded(app: Application) -> None:
    app.routes["POST /up"] = app.routes["PUT /up"] = lambda asked: Answer()
    files = [
        {"filename": 'a"{mark}', "type": "text/plain", "text": "é {mark}"},
        {"filename": "b", "base64": "AP8="},
    ]
    steps = [{"post": "/up", "multipart": {"n": 7, "file": files}}, {"put": "/up", "base64": "AP8="}]

    assert (await play(app, *steps)).ok

    form, raw = app.asked
    message = message_from_bytes(f"Content-Type: {form.headers['Content-Type']}\r\n\r\n".encode() + form.body)
    assert [(part.get_filename(), part.get_payload(decode=True)) for part in message.walk()][1:] == [
        (None, b"7"),
        ("a%22m4rk0", "é m4rk0".encode()),
        ("b", b"\0\xff"),
    ]
    assert raw.body == b"\0\xff"


async def test_values_are_kept_from_a_redirect_and_its_page(app: Application) -> None:
    page = b"""<!-- <input name=t value=old> --><META content='m' name=csrf><input value="a&amp;b" name=t>"""
    headers = (("Location", "/o/7%207"), ("Set-Cookie", "X=a%3D; Path=/api"))
    app.routes["POST /o"] = lambda asked: Answer(302, b"", headers)
    app.routes["GET /o/7%207"] = lambda asked: Answer(200, page)
    keep = {"a": "input:t", "b": "meta:csrf", "c": "url:/o/(.+)", "d": "header:Location", "e": "cookie:X"}
    steps = [
        {"post": "/o", "json": {}, "redirects_to": "/o/*", "keep": keep},
        {"post": "/", "json": [f"{{{name}}}" for name in keep]},
    ]

    assert (await play(app, *steps)).ok

    assert json.loads(app.asked[-1].body) == ["a&b", "m", "7 7", "/o/7%207", "a="]
    assert "Content-Type" not in app.asked[1].headers


async def test_another_redirect_or_none_fails(app: Application) -> None:
    app.routes["POST /o"] = lambda asked: redirect("/")
    assert (await play(app, {"post": "/o", "redirects_to": "/o/*"})).error.endswith("to '/', not to /o/*")
    assert (await play(app, {"post": "/", "redirects_to": "*"})).error == "POST /: status 200, not a redirect"


async def test_values_are_escaped_for_a_string_of_graphql(app: Application) -> None:
    app.routes["GET /odd"] = lambda asked: Answer(200, {"id": ODD})
    query = 'mutation { a(x: "{id}", y: "{env:SHOP_PASSWORD}", password: "p\\"w") {id} }'
    assert (
        await play(app, {"get": "/odd", "keep": {"id": "id"}}, {"post": "/", "json": {"query": query}})
    ).ok
    x, y = (json.dumps(text, ensure_ascii=False) for text in (ODD, PASSWORD))
    assert (
        json.loads(app.asked[-1].body)["query"]
        == f'mutation {{ a(x: {x}, y: {y}, password: "p\\"w") {{id}} }}'
    )


async def test_a_token_of_another_host_is_fetched_again(app: Application) -> None:
    with serving() as provider:
        app.tokens = provider.tokens
        login = LOGIN | {"post": f"http://127.0.0.1:{provider.port}/login"}
        player = player_of([app.service()], {"get": "/orders", "headers": BEARER}, setup=[login])
        first = await player.play("first")
        app.tokens.clear()
        second = await player.play("second")
        await player.close()
    assert (first.ok, second.ok, provider.lines) == (True, True, ["POST /login"] * 2)


@pytest.mark.parametrize(
    ("answer", "page"),
    [
        (redirect("/users/sign_in"), b"<div id=app>"),
        (redirect("/index.php?title=Special:UserLogin&returnto=Main"), b"<div id=app>"),
        (redirect("/tor"), FORM),
        (redirect("/tor?weiter=%2Fbasket"), b"<html><input type=password name=pin>"),
        (Answer(200, FORM), b""),
    ],
)
async def test_the_login_page_is_no_success(app: Application, answer: Answer, page: bytes) -> None:
    app.routes |= {"POST /eingang": lambda asked: Answer(), "POST /basket": lambda asked: answer}
    for path in ("/users/sign_in", "/index.php", "/tor"):
        app.routes[f"GET {path}"] = lambda asked: Answer(200, page)
    outcome = await play(app, {"post": "/basket"}, setup=[FORM_LOGIN])
    assert outcome.error.endswith("the login page")
    assert (outcome.acknowledged, app.lines.count("POST /basket")) == (False, 1)


async def test_a_login_that_shows_its_form_again_has_failed(app: Application) -> None:
    app.routes["POST /eingang"] = lambda asked: Answer(200, FORM)
    outcome = await play(app, {"get": "/"}, setup=[FORM_LOGIN])
    assert outcome.error == "POST /eingang: the response is the login page"


@pytest.mark.parametrize(
    "step", [{"post": "/logout"}, {"post": "/leave", "redirects_to": "/login"}, {"get": "/account"}]
)
async def test_a_logout_and_other_password_fields_are_no_failure(app: Application, step: Any) -> None:
    account = b'<html><form action="/close"><input type="password" name="password"></form>'
    app.routes |= {"POST /eingang": lambda asked: Answer(), "GET /login": lambda asked: Answer(200, FORM)}
    app.routes["POST /logout"] = app.routes["POST /leave"] = lambda asked: redirect("/login")
    app.routes["GET /account"] = lambda asked: Answer(200, account)
    assert (await play(app, step, setup=[FORM_LOGIN], passes=2)).ok


async def test_a_session_holds_at_another_port_and_node(app: Application) -> None:
    def page(asked: Asked) -> Answer:
        return Answer(200 if asked.headers["Cookie"] == "sid=1" else 401)

    app.routes["GET /page"] = page
    with serving() as provider:
        provider.routes["POST /in"] = lambda asked: Answer(200, b"", (("Set-Cookie", "sid=1"),))
        setup = [{"post": f"http://localhost:{provider.port}/in"}]
        with serving() as gone:
            nodes = [{"address": f"127.0.0.1:{port}"} for port in (gone.port, app.port)]
        assert (await play(app, {"get": "/page"}, setup=setup, services=[app.service(nodes=nodes)])).ok


def test_cookies_keep_to_their_domain_path_and_time(monkeypatch: pytest.MonkeyPatch) -> None:
    cookies, now = Cookies(), time.time()
    lines = [b"own=1", b"all=1; Domain=shop.test; Max-Age=600", b"far=1; Domain=far.test", b"a=1; Path=/a"]
    cookies.keep("id.shop.test", "/", lines)

    def sent(host: str, path: str = "/") -> set[str]:
        return set(cookies.header(host, path, tls=False).split("; ")) - {""}

    assert sent("id.shop.test", "/a/b") == {"own=1", "all=1", "a=1"}
    assert sent("id.shop.test", "/ab") == {"own=1", "all=1"}
    assert sent("www.shop.test") == sent("x.id.shop.test") == {"all=1"}
    assert sent("far.test") == set()
    monkeypatch.setattr(time, "time", lambda: now + 3600)
    assert sent("id.shop.test") == {"own=1"}


@pytest.mark.parametrize(
    ("step", "message"),
    [
        ({"base64": "no!"}, "not Base64"),
        ({"multipart": {"f": {"text": "a", "base64": "AA=="}}}, "can't have both"),
        ({"redirects_to": "orders"}, "Enter a path"),
        ({"poll": "1h"}, "too long"),
        ({"poll": "5s"}, "write its data again"),
        ({"json": json.loads("[" * 400 + "]" * 400)}, "nested more than 30 deep"),
    ],
)
def test_a_bad_step_is_refused(step: dict[str, Any], message: str) -> None:
    document = {"name": "j", "steps": [{"post": "/{mark}", **step}], "effects": [{"name": "e", "get": "/"}]}
    with pytest.raises(BadInput, match=message):
        journeys.read(document)
