"""Calls the API of the dashboard at CHAOSBOARD_URL with the token in CHAOSBOARD_TOKEN. It needs no Django."""

import os
from http import HTTPStatus
from typing import Any

import httpx

from engine.errors import EngineError, Refused, Unreachable
from engine.formats.json_object import Json

PREFIX = "/api/v1"
TIMEOUT = 300.0  # seconds; planning waits for the live nodes, and a halt for all rollbacks
CONNECT_TIMEOUT = 10.0
CHECK_URL = "Set CHAOSBOARD_URL to the address of the dashboard, such as https://chaosboard.example.com."


class Rejected(Refused):
    """The API has answered with an error. `answer` is its JSON."""

    def __init__(self, status: int, answer: Json) -> None:
        is_of_token = status == HTTPStatus.UNAUTHORIZED
        super().__init__(str(answer["error"]), "Check CHAOSBOARD_TOKEN." if is_of_token else "")
        self.status, self.answer = status, answer


def is_asked_for() -> bool:
    """Returns whether CHAOSBOARD_TOKEN is set, so that a command uses the API and not this host's dashboard.

    CHAOSBOARD_URL can't decide that, since it is also a setting of the dashboard. An empty token counts,
    because that is how a pipeline passes a secret that it lacks.
    """
    return "CHAOSBOARD_TOKEN" in os.environ


def client_options() -> dict[str, Any]:
    """Returns the arguments of an httpx client. Raises Refused if one of the variables is missing or invalid."""
    url, token = os.environ.get("CHAOSBOARD_URL", "").strip(), os.environ.get("CHAOSBOARD_TOKEN", "").strip()
    try:
        address = httpx.URL(url)
    except httpx.InvalidURL:
        address = httpx.URL()
    if address.scheme not in ("http", "https") or not address.host or address.userinfo or address.query:
        raise Refused(f"The dashboard's address is {'invalid' if url else 'missing'}.", CHECK_URL)
    if not (token and token.isascii() and token.isprintable()):
        raise Refused(
            f"The API token is {'invalid' if token else 'missing'}.",
            "Create one on your account's page, and set CHAOSBOARD_TOKEN to it.",
        )
    return {
        "base_url": url,
        "headers": {"Authorization": f"Bearer {token}"},
        "timeout": httpx.Timeout(TIMEOUT, connect=CONNECT_TIMEOUT),
    }


def call(method: str, path: str, **how: Any) -> Any:
    """Returns the JSON that the API answers to a request for `path`, such as `/runs`. `how` is for httpx.

    Raises Unreachable if a later try may succeed, Rejected for an error of the API, and otherwise Refused.
    """
    try:
        with httpx.Client(**client_options()) as client:
            return read_answer(client.request(method, PREFIX + path, **how))
    except httpx.RequestError as error:
        why = str(error).rstrip(".") or type(error).__name__
        raise Unreachable(
            f"Can't reach {error.request.url.netloc.decode()}: `{why}`.",
            "Start the dashboard, or correct CHAOSBOARD_URL.",
        ) from None


def read_answer(response: httpx.Response) -> Any:
    """Returns the JSON of a successful answer. Raises the errors of `call`."""
    status = response.status_code
    try:
        answer = {} if status == HTTPStatus.NO_CONTENT else response.json()
    except ValueError:
        answer = None
    if response.is_success and answer is not None:
        return answer
    of_api: Json = answer if isinstance(answer, dict) and "error" in answer else {}
    if response.is_server_error or status == HTTPStatus.TOO_MANY_REQUESTS:
        raise Unreachable(str(of_api.get("error", f"The dashboard answered with status {status}.")))
    raise Rejected(status, of_api) if of_api else _error_of_other_server(response)


def _error_of_other_server(response: httpx.Response) -> EngineError:
    """Returns the error for an answer that is not the API's. No redirect is followed, to protect the token."""
    location = response.headers.get("location", "").partition("?")[0].partition(PREFIX)[0]
    what = (
        f"answered with a redirect to `{location}`"
        if location
        else f"answered with status {response.status_code}"
    )
    return Refused(f"{response.url.netloc.decode()} {what}, and not as chaosboard's API.", CHECK_URL)
