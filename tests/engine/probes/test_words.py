"""A failed check quotes the server, without secrets, and names the field of the connection that fixes it."""

import pytest

from engine.probes.http import Http
from engine.stores.etcd.protocol import describe_error
from engine.stores.postgres.protocol import why_not_connected
from engine.wire import WANTS_PASSWORD, WRONG_PASSWORD, NotConnected, diagnosis, field_of
from engine.wire.words import error_of


@pytest.mark.parametrize(
    ("body", "words"),
    [
        (b'{"id": 4711, "errors": [{"detail": "no database"}]}', "no database"),
        (b'{"status": "DOWN"}', '{"status": "DOWN"}'),
        (b"<html><body><h1>503 Service &amp; all</h1>No server</body></html>", "503 Service & all"),
        (
            b"<title>Boutique</title><h1>Uh, oh!</h1><p>It failed.</p><pre>rpc error: no cart</pre>",
            "rpc error: no cart",
        ),
        (
            b"<title>Shop</title><nav><p>Report an error</p></nav><p>We <b>could</b> not pay",
            "We could not pay",
        ),
        (b"<title>Shop</title><h1>Shop</h1><p class='error' hidden>Oops</p><h2>Wartung</h2>", "Wartung"),
        (b"<title>KeyError at /cart</title><pre>'item'</pre>", "KeyError at /cart"),
        (b"<title>Wartung</title>", "Wartung"),
        (b"bad token s3cret-token in /a?api_key=abc&page=2", "bad token … in /a?api_key=…&page=2"),
        (b"can't reach postgres://app:pw@db/shop\r\n\x1b", "can't reach postgres://…@db/shop"),
        (b"no server at &quot;db&quot; for a&copy=1", 'no server at "db" for a&copy=1'),
        (b"x" * 500, "x" * 99 + "…"),
    ],
)
def test_the_words_of_an_http_error(body: bytes, words: str) -> None:
    assert error_of(body, {"Authorization": "Bearer s3cret-token"}) == words


def test_the_words_of_a_server_name_no_field() -> None:
    error = diagnosis(Http().judge_answer(502, b"upstream said status 404").error)
    assert (error, error.summary, error.field) == ("status 502: upstream said status 404", "status 502", "")
    assert diagnosis(Http().judge_answer(404, b"").error).field == "path"


def test_a_refused_login_is_quoted_before_the_advice() -> None:
    etcd = describe_error(400, b'{"message": "etcdserver: user name is empty"}')
    assert etcd == f"etcdserver: user name is empty ({WANTS_PASSWORD})"
    postgres = why_not_connected('failed: FATAL:  password authentication failed for user "app"')
    assert postgres == f'password authentication failed for user "app" ({WRONG_PASSWORD})'
    assert diagnosis(str(NotConnected(etcd))).field == field_of(f"stored: {etcd}") == "password"
