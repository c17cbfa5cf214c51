"""What the commands that use the API say when they can't."""

import httpx
import pytest

from chaosboard import api_client
from engine.errors import Refused, Unreachable

URL = "https://board.test"


@pytest.mark.parametrize(
    ("url", "token", "error"),
    [
        ("", "cb_1", "address is missing. Set CHAOSBOARD_URL"),
        ("board.test", "cb_1", "address is invalid"),
        ("https://ada:secret@board.test", "cb_1", "address is invalid"),
        ("https://board.test:port", "cb_1", "address is invalid"),
        (URL, " ", "token is missing.*CHAOSBOARD_TOKEN"),
        (URL, "cb_secret\ncb_2", "token is invalid"),
    ],
)
def test_a_wrong_variable_is_named_and_not_quoted(url, token, error, monkeypatch):
    monkeypatch.setenv("CHAOSBOARD_URL", url)
    monkeypatch.setenv("CHAOSBOARD_TOKEN", token)
    assert api_client.is_asked_for()
    with pytest.raises(Refused, match=error) as raised:
        api_client.client_options()
    assert "secret" not in str(raised.value)


@pytest.mark.parametrize(
    ("status", "parts", "kind", "error"),
    [
        (
            401,
            {"json": {"error": "The token is wrong."}},
            api_client.Rejected,
            "wrong. Check CHAOSBOARD_TOKEN",
        ),
        (403, {"json": {"error": "This token may only read."}}, api_client.Rejected, "may only read.$"),
        (200, {"text": "<html>"}, Refused, "board.test answered with status 200.*CHAOSBOARD_URL"),
        (404, {"json": ["other"]}, Refused, "status 404.*CHAOSBOARD_URL"),
        (301, {"headers": {"Location": "https://new.test/api/v1/runs"}}, Refused, "to `https://new.test`"),
        (502, {"text": "Bad gateway"}, Unreachable, "status 502"),
        (503, {"json": {"error": "The database does not answer."}}, Unreachable, "database"),
    ],
)
def test_an_answer_that_is_no_success_says_what_to_do(status, parts, kind, error):
    with pytest.raises(kind, match=error):
        api_client.read_answer(httpx.Response(status, request=httpx.Request("GET", URL), **parts))
