"""Recognizes the login page by its form, whatever its address is."""

import re
from collections.abc import Sequence
from contextlib import suppress
from urllib.parse import parse_qsl, unquote, urljoin, urlsplit

from selectolax.lexbor import LexborNode

from engine.journeys import Request
from engine.journeys.content import html_pages
from engine.secrets import is_password
from engine.wire.http_body import Response

_PASSWORD_FIELD = re.compile(rb"""(?i)=\s*["']?password\b""")


def fields_of(request: Request) -> set[str]:
    body = request.form or request.multipart or request.json
    if isinstance(body, dict):
        return set(body)
    return {name for name, _ in parse_qsl(request.body or "")}


def sends_password(request: Request) -> bool:
    return request.changes_data and any(map(is_password, fields_of(request)))


class LoginForm:
    """The form that the setup fills in. Other pages ask for a password too, such as that of an account."""

    def __init__(self, setup: Sequence[Request] = ()) -> None:
        changing = [request for request in setup if request.changes_data]
        self.login = next(filter(sends_password, reversed(changing)), changing[0] if changing else None)
        self._fields = fields_of(self.login) if self.login else set()
        self._path = _path("/", self.login.url) if self.login else None

    def is_in(self, answer: Response, asked: str, shown: str) -> bool:
        """Returns whether the answer shows the login form. `asked` is the request's path, `shown` the final one."""
        if answer.body.find(b"assword") < 0 or not _PASSWORD_FIELD.search(answer.body):
            return False
        if not html_pages.is_page(answer):
            return False
        page = html_pages.parse(answer)
        if not answer.redirects and page.css_first('[href*="logout" i], [action*="logout" i]'):
            return False  # some pages carry a hidden login dialog for all visitors
        is_sent_back = bool(answer.redirects) and _leads_back(shown, asked)
        return any(
            self._is_login(form, shown, redirected=bool(answer.redirects), is_sent_back=is_sent_back)
            for form in page.css("form") or page.css("body")
        )

    def _is_login(self, form: LexborNode, shown: str, *, redirected: bool, is_sent_back: bool) -> bool:
        passwords = form.css('input[type="password" i]')
        if len(passwords) != 1 or html_pages.attribute(passwords[0], "autocomplete") == "new-password":
            return False
        name = html_pages.attribute(passwords[0], "name")
        if is_sent_back:
            return True
        if name and name not in self._fields:
            return False
        if _path(shown, html_pages.attribute(form, "action")) == self._path:
            return True
        typed = form.css('input[name]:not([type="hidden" i], [type="submit" i])')
        names = {html_pages.attribute(field, "name") for field in typed}
        return redirected and len(names & self._fields) > 1 and len(names - self._fields) <= 1


def _leads_back(shown: str, asked: str) -> bool:
    """Returns whether the query names the page that was asked for, as in `?next=/orders`."""
    path = unquote(asked.partition("?")[0])
    return path != "/" and any(_path("/", value) == path for _, value in parse_qsl(shown.partition("?")[2]))


def _path(page: str, link: str) -> str:
    with suppress(ValueError):
        return unquote(urlsplit(urljoin(page, link)).path).partition(";")[0]
    return ""
