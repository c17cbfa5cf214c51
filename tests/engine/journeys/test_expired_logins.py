"""The ways in which applications say that a login has expired."""

from typing import Any

import pytest

from engine.journeys.player import Pass
from tests.engine.journeys.application import BEARER, LOGIN, Answer, Application, Asked
from tests.engine.journeys.test_player import play, player_of

ORDER = {"post": "/orders", "headers": BEARER, "json": {"ref": "{mark}"}}


def redirect(to: str, status: int = 302) -> Answer:
    return Answer(status, b"", (("Location", to),))


async def after_expiry(app: Application, step: dict[str, Any]) -> Pass:
    """The second pass, before which the first one's login has expired."""
    app.routes["GET /anmelden"] = app.routes["GET /login"] = lambda asked: Answer(200, b"<form>")
    player = player_of([app.service()], step, setup=[{"get": "/anmelden"}, LOGIN])
    try:
        assert (await player.play("first")).ok
        app.tokens.clear()
        return await player.play("second")
    finally:
        await player.close()


@pytest.mark.parametrize(
    ("expired", "more"),
    [
        (Answer(403), {}),
        (Answer(419), {}),
        (redirect("/anmelden?weiter=/orders"), {}),
        (redirect("/login;jsessionid=1#top"), {}),
        (redirect("/login"), {"status": 302}),
        (redirect("/gate", 307), {}),
    ],
)
async def test_the_user_logs_in_again(app: Application, expired: Answer, more: dict[str, Any]) -> None:
    def order(asked: Asked) -> Answer:
        return expired if app.shop(asked).status == 401 else redirect("/")

    app.routes["POST /orders"] = order
    app.routes["POST /gate"] = lambda asked: redirect("/login") if not app.tokens else order(asked)

    outcome = await after_expiry(app, ORDER | more)

    assert (outcome.ok, outcome.acknowledged, app.orders) == (True, True, ["first", "second"])


async def test_a_request_that_was_never_allowed_is_not_repeated(app: Application) -> None:
    app.routes["POST /orders"] = lambda asked: Answer(403, b"no")
    assert (await play(app, ORDER, setup=[LOGIN])).error == "POST /orders: status 403: no"
    assert app.lines == ["POST /login", "POST /orders"]


async def test_an_order_is_not_repeated_where_only_the_page_after_it_lacks_the_login(
    app: Application,
) -> None:
    app.routes["POST /orders"] = lambda asked: redirect("/orders/1", 303)
    outcome = await after_expiry(app, ORDER)
    assert outcome.error == "POST /orders: the login has expired after a redirect"
    assert app.lines.count("POST /orders") == 2


async def test_a_redirect_to_the_login_page_is_not_the_redirect_that_a_step_expects(app: Application) -> None:
    app.routes["POST /orders"] = lambda asked: redirect("/" if b"first" in asked.body else "/login")
    outcome = await after_expiry(app, ORDER | {"status": 302})
    assert (outcome.acknowledged, outcome.error) == (False, "POST /orders: redirected to the login page")


async def test_a_new_login_starts_without_cookies(app: Application) -> None:
    def login(asked: Asked) -> Answer:
        if "Cookie" in asked.headers:
            return redirect("/")
        return app.shop(asked)._replace(headers=(("Set-Cookie", "sid=1"),))

    app.routes["POST /login"] = login

    assert (await after_expiry(app, ORDER)).ok
    assert app.asked[-1].headers["Cookie"] == "sid=1"
