"""Tells from the answer to a request that the login of a virtual user has expired."""

import re
from collections.abc import Collection, Sequence
from urllib.parse import parse_qsl, unquote

from engine.journeys import Request
from engine.wire.http_body import Response

REDIRECTS = (301, 302, 303, 307, 308)
REFUSALS = (403, 419, 440)  # of Django REST framework and of CSRF checks, of Laravel, and of IIS
_LOGIN_PAGE = re.compile(
    r"(\b|:user)(log[_-]?[io]n|sign[_-]?in|sessions?/new|auth)(\.\w+)?/?$", re.IGNORECASE
)
_ROUTE = re.compile(
    r"title|page|route|view|controller|mod(e|ule)?|act(ion)?|do|op|task|cmd|[acmpr]"
)  # in a query
_LOGOUT = re.compile(r"(log|sign)[_-]?(out|off)", re.IGNORECASE)
_PATH = re.compile(r"(?:(?:\w+:)?//[^/?#]*)?([^?#;]*)")


def login_paths(setup: Sequence[Request]) -> frozenset[str]:
    """Returns the paths of the login, the setup's first request that changes data, and of the page before it."""
    login = next((i for i, request in enumerate(setup) if request.changes_data), -1)
    return frozenset(_page(request.url) for request in setup[max(login - 1, 0) : login + 1])


def names_login(url: str) -> bool:
    """Returns whether the path names a login page, or the query does where one script serves all pages."""
    return bool(_LOGIN_PAGE.search(_page(url)))


def may_end_at_login(request: Request) -> bool:
    """Returns whether the request asks for the login page: by its URL, by `redirects_to`, or as a logout."""
    is_logout = _LOGOUT.search(request.url) or (request.method == "DELETE" and "session" in request.url)
    names_page = request.redirects_to.strip("*/") and not request.redirects_to.endswith("/*")
    return bool(is_logout or names_page or (names_login(request.url) and not request.changes_data))


class Expiry:
    """For one request after a setup. A refusal or a login page counts only where the request was served otherwise."""

    def __init__(self, paths: Collection[str]) -> None:
        self._paths = paths
        self._was_served = False
        self._usual: set[str] = set()  # the login pages to which good answers have led, as after a logout

    def login_page(self, answer: Response) -> str:
        """Returns the path of the login page to which the answer redirects, or "" for any other answer."""
        if answer.status not in REDIRECTS or not answer.location:
            return ""
        page = _page(answer.location)
        return page if page in self._paths or _LOGIN_PAGE.search(page) else ""

    def note_good_answer(self, answers: Sequence[Response]) -> None:
        """Notes a good answer, with the redirects before it."""
        self._was_served = True
        for answer in answers:
            if answer.location:
                self._usual.add(self.login_page(answer))

    def is_shown_by(self, answer: Response, *, accepted: bool) -> bool:
        """Returns whether the answer shows an expired login. `accepted` means the request allows its status."""
        if answer.status in REFUSALS:
            return self._was_served and not accepted
        page = self.login_page(answer)
        return self._was_served and bool(page) and page not in self._usual


def _page(url: str) -> str:
    """Returns the path, with the query value that names a login page, as in `/index.php?action=login`."""
    pairs = parse_qsl(url.partition("#")[0].partition("?")[2], keep_blank_values=True)
    routes = [value or name for name, value in pairs if not value or _ROUTE.fullmatch(name)]
    return unquote(_path(url)) + next((f"?{route}" for route in routes if _LOGIN_PAGE.search(route)), "")


def _path(url: str) -> str:
    """Returns a URL's path without the last slash, except for `/` itself."""
    path = _PATH.findall(url)[0]
    return str(path.rstrip("/") or path)
