"""A browser without scripts. It sends a form with the fields, the address and the button that the page has."""

import re
from collections.abc import Mapping
from functools import cached_property
from typing import Any
from urllib.parse import urlencode, urljoin

from django.contrib.auth.models import User
from django.test import Client
from selectolax.lexbor import LexborHTMLParser, LexborNode

Typed = Mapping[str, str | bool]  # by the name of a field; True and False are for check boxes


def words_of(node: LexborNode) -> str:
    return " ".join(node.text().split())


class Page:
    """An answer of the dashboard or of its API."""

    def __init__(self, address: str, status: int, text: str, location: str = "") -> None:
        self.address, self.status, self.text, self.location = address, status, text, location

    @cached_property
    def tree(self) -> LexborHTMLParser:
        return LexborHTMLParser(self.text)

    @property
    def is_accepted(self) -> bool:
        """A form that is accepted redirects."""
        return self.status < 300 if self.address.startswith("/api/") else self.status == 302

    @property
    def complaint(self) -> str:
        alerts = map(words_of, self.tree.css("[role=alert], .errors, .errorlist"))
        return f"{self.address} answers {self.status}: {' '.join(alerts) or self.text[:400]}"

    def words_in(self, selector: str = "main") -> str:
        return " ".join(map(words_of, self.tree.css(selector))) or self.text

    def find_control(self, label: str) -> LexborNode | None:
        """Returns the first button or link whose label matches this pattern."""
        controls = self.tree.css("button:not([type=button]), main a[href]")
        return next((control for control in controls if re.fullmatch(label, words_of(control))), None)

    def value_of(self, name: str) -> str:
        fields = self.tree.css(f"form [name='{name}']")
        return next((value for field in fields for value in _values_of(field, None)), "")


def _values_of(field: LexborNode, typed: str | bool | None) -> list[str]:
    """Returns what a browser sends of a field after the user has typed into it, or left it alone."""
    attributes = field.attributes
    if "disabled" in attributes:
        return []
    if attributes.get("type") in ("checkbox", "radio"):
        is_checked = "checked" in attributes if typed is None else typed
        return [attributes.get("value") or "on"] if is_checked else []
    if field.tag == "select":
        options = field.css("option")
        if typed is not None:
            chosen = [one for one in options if typed in (one.attributes.get("value") or "", words_of(one))]
            assert chosen, f"{attributes['name']} does not offer {typed}."
        else:
            chosen = [one for one in options if "selected" in one.attributes]
        return [
            one.attributes.get("value") or "" for one in chosen or options[: "multiple" not in attributes]
        ]
    if field.tag == "textarea":
        return [(field.text() if typed is None else str(typed)).replace("\r\n", "\n").replace("\n", "\r\n")]
    return [attributes.get("value") or "" if typed is None else str(typed)]


def _fields_of(form: LexborNode, typed: Typed) -> list[tuple[str, str]]:
    fields = form.css("input[name]:not([type=file]), select[name], textarea[name]")
    named = [(str(field.attributes["name"]), field) for field in fields]
    assert not (missing := typed.keys() - dict(named).keys()), f"The form lacks {missing}."
    return [(name, value) for name, field in named for value in _values_of(field, typed.get(name))]


def _form_of(node: LexborNode) -> LexborNode:
    while node.tag != "form":
        assert node.parent
        node = node.parent
    return node


class Browser:
    """The session of one user."""

    def __init__(self, user: User) -> None:
        self.client = Client(headers={"Host": "localhost"})
        self.client.force_login(user, "django.contrib.auth.backends.ModelBackend")

    def forget_messages(self) -> None:
        self.client.cookies.pop("messages", None)

    def get(self, address: str) -> Page:
        page = self._send("GET", address)
        return self.get(page.location) if page.location else page

    def call(self, method: str, path: str, body: Any = None) -> Page:
        """Calls the API, with a text as YAML and anything else as JSON."""
        media = "application/yaml" if isinstance(body, str) else "application/json"
        return self._send(method, f"/api/v1/{path}", data=body, content_type=media)

    def press(self, page: Page, label: str, typed: Typed | None = None) -> Page:
        """Follows the link, or fills in and sends the button's form. It does not follow the form's redirect."""
        control = page.find_control(label)
        assert control, f"{page.address} has no “{label}”. {page.complaint}"
        attributes = control.attributes
        if control.tag == "a":
            return self.get(urljoin(page.address, attributes["href"]))
        form = page.tree.css(f"#{attributes['form']}")[0] if "form" in attributes else _form_of(control)
        fields = _fields_of(form, typed or {})
        if name := attributes.get("name"):
            fields.append((name, attributes.get("value") or ""))
        action = attributes.get("formaction") or form.attributes.get("action") or ""
        return self.post(urljoin(page.address, action), fields)

    def choose(self, page: Page, name: str, value: str) -> Page:
        """Changes a select that has htmx replace a part of the page, and returns the page with that part."""
        select = page.tree.css_first(f"select[name={name}]")
        assert select
        part = self.post(str(select.attributes["hx-post"]), _fields_of(_form_of(select), {name: value}))
        replaced = page.tree.css(str(select.attributes["hx-target"]))[0].html
        return Page(page.address, page.status, str(page.tree.html).replace(str(replaced), part.text))

    def post(self, address: str, fields: list[tuple[str, str]]) -> Page:
        return self._send(
            "POST", address, data=urlencode(fields), content_type="application/x-www-form-urlencoded"
        )

    def _send(self, method: str, address: str, **request: Any) -> Page:
        answer = getattr(self.client, method.lower())(address, **request)
        location = urljoin(address, answer["Location"]) if "Location" in answer else ""
        return Page(address, answer.status_code, answer.text, location)
