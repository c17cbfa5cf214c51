"""A whole answer, recorded or live, and the places in it from which a journey can keep a value."""

import re
from collections.abc import Iterable, Iterator
from dataclasses import dataclass
from functools import cached_property
from typing import Any, NamedTuple
from urllib.parse import parse_qsl, unquote

from selectolax.lexbor import LexborHTMLParser

from engine.exchange.journeys.calls import field_name, fields_of, parse_json
from engine.journeys.answers import Content, signs

REDIRECTS = (301, 302, 303, 307, 308)
NEAR = 400  # characters between an entry's text and its link
_USUAL_HEADER = re.compile(
    r"(content|access-control|accept|cache|cross-origin|x-frame|x-content|x-xss)-.*|date|server|vary|expires|allow"
    r"|set-cookie|connection|keep-alive|transfer-encoding|pragma|x-powered-by|x-(request|correlation)-id|:.*"
)
_WORD = re.compile(r"[\w-]+|\s+|.", re.DOTALL)


class Offer(NamedTuple):
    """A value of an answer, what the answer calls it, and the expression that keeps it."""

    name: str
    expression: str
    value: str


class Field(NamedTuple):
    """A field of an HTML form. `kind` is the type of an input, or else the tag."""

    name: str
    kind: str
    value: str


def is_random(text: str) -> bool:
    """Returns whether a program rather than a person made the text, so that an equal one is no accident."""
    if len(text) < 8 or re.search(r"\s|@|://|^[a-z]+/[\w.+-]+$", text):
        return False
    has_both = re.search(r"\d", text) and re.search(r"[A-Za-z]", text)
    words = re.findall(r"[A-Z]?[a-z]+|[A-Z]+(?![a-z])", text)
    is_jumbled = len(words) > 2 and len("".join(words)) < 3.2 * len(words) and text.isalpha()
    return bool(has_both or is_jumbled or re.search(r"\d{8}|[A-Z]{14}|[a-z]{24}|[A-Za-z]{32}", text))


def looks_like_id(word: str) -> bool:
    return bool(re.fullmatch(r"(?!v\d$).*\d.*|[A-Z]{5,}", word)) or is_random(word)


@dataclass(frozen=True)
class Reply:
    """One answer. `before` are the redirects that led to it."""

    status: int
    headers: tuple[tuple[str, str], ...] = ()
    text: str = ""
    before: tuple["Reply", ...] = ()

    @property
    def first(self) -> "Reply":
        return self.before[0] if self.before else self

    @property
    def redirect(self) -> str:
        """Returns where the first answer redirects to, or ""."""
        return self.first.header("location") if self.first.status in REDIRECTS else ""

    @property
    def locations(self) -> list[str]:
        return [location for one in (*self.before, self) if (location := one.header("location"))]

    def header(self, name: str) -> str:
        return next((value for key, value in self.headers if key.lower() == name), "")

    @cached_property
    def data(self) -> Any:
        return parse_json(self.text)

    @cached_property
    def fields(self) -> dict[str, str]:
        return fields_of(self.data)

    @cached_property
    def cookies(self) -> dict[str, str]:
        lines = (
            line.partition(";")[0].partition("=")
            for one in (*self.before, self)
            for name, value in one.headers
            for line in (value.splitlines() if name.lower() == "set-cookie" else ())
        )
        return {name.strip(): value.strip() for name, _, value in lines}

    @cached_property
    def page(self) -> LexborHTMLParser | None:
        is_html = "html" in (self.header("content-type") or "html") and self.data is None and "<" in self.text
        return LexborHTMLParser(self.text) if is_html else None

    @cached_property
    def content(self) -> Content:
        """Returns the answer's data and error messages, which is all that a replay can judge it by."""
        return Content(
            data=self.data, messages=signs.messages(self.text, self.page) if self.data is None else []
        )

    @cached_property
    def form_fields(self) -> list[Field]:
        nodes = self.page.css("input[name], textarea[name], select[name], button[name]") if self.page else ()
        return [
            Field(
                node.attributes["name"] or "",
                (node.attributes.get("type") or "text").lower() if node.tag == "input" else str(node.tag),
                node.text() if node.tag == "textarea" else node.attributes.get("value") or "",
            )
            for node in nodes
        ]

    @cached_property
    def offers(self) -> list[Offer]:
        """Returns all named values that a journey could keep from the answer: hidden fields first, cookies last."""
        found = [*self._hidden_fields()]
        found += [Offer(field_name(path), path, value) for path, value in self.fields.items()]
        for node in self.page.css("meta[name][content]") if self.page else ():
            name = node.attributes["name"] or ""
            found.append(Offer(name, f"meta:{name}", node.attributes["content"] or ""))
        found += [offer for location in self.locations for offer in _offers_in_url(location)]
        found += [
            Offer(name, f"header:{name}", value)
            for one in (self, *self.before)
            for name, value in one.headers
            if not _USUAL_HEADER.fullmatch(name.lower())
        ]
        found += [Offer(name, f"cookie:{name}", unquote(value)) for name, value in self.cookies.items()]
        first = {offer.expression: offer for offer in reversed(found)}
        return [offer for offer in found if offer.value and first[offer.expression] is offer]

    def _hidden_fields(self) -> Iterator[Offer]:
        """Returns a page's hidden fields and proposed codes, but not those that Rails pairs with checkboxes."""
        shown = {
            f.name
            for f in self.form_fields
            if f.kind != "hidden" and not (f.kind == "text" and is_random(f.value))
        }
        return (Offer(f.name, f"input:{f.name}", f.value) for f in self.form_fields if f.name not in shown)

    def link_to(self, name: str) -> Offer | None:
        """Finds the id after `name/` in the Location, or else in a link that a JSON answer has outside its lists."""
        in_url = (
            o
            for o in self.offers
            if o.expression.startswith("url:") and o.name == name and looks_like_id(o.value)
        )
        pattern = rf"\b{re.escape(name)}\\?/([\w-]+)"
        links = (re.search(pattern, text) for path, text in self.fields.items() if name and "[" not in path)
        in_json = (
            Offer(name, f"regex:{pattern}", link[1])
            for link in links
            if link and looks_like_id(link[1]) and re.findall(pattern, self.text)[:1] == [link[1]]
        )
        return next(in_url, None) or next(in_json, None)

    def link_beside(self, name: str, mark: str) -> Offer | None:
        """Finds the id after `name/` in the entry of the page that shows the mark."""
        entries = (
            (node.html or "" for node in self.page.css("li, tr, article, div, p, a"))
            if self.page and mark
            else ()
        )
        for entry in sorted((entry for entry in entries if mark in entry), key=len):
            for value in filter(looks_like_id, re.findall(rf"\b{re.escape(name)}/([\w-]+)", entry)):
                expression = self.pattern_of(value, f"{name}/", [mark])
                return Offer(name, expression.replace(mark, "{mark}"), value) if mark in expression else None
        return None

    def in_form(self, resource: str, name: str) -> Offer | None:
        """Finds a value in the action of the form that is sent to that path, or in one of its hidden fields."""
        for node in self.page.css("form[action]") if self.page else ():
            url, _, query = (node.attributes["action"] or "").partition("?")
            hidden = {one.attributes["name"]: one.attributes.get("value") for one in node.css("input[name]")}
            value = dict(parse_qsl(query)).get(name) or hidden.get(name)
            path = re.sub(r"^(\w+:)?//[^/]*|^[./]+", "", url).rstrip("/")
            if value and resource.endswith(path) and (expression := self.pattern_of(value)):
                return Offer(name, expression, value)
        return None

    def pattern_of(self, value: str, lead: str = "", beside: Iterable[str] = ()) -> str:
        """Returns a `regex:` expression that finds the value by the text before it, or "" if none does.

        `lead` must stand right before the value. Of a list, the entry that shows a text of `beside` is taken.
        """
        place = re.search(
            rf"{re.escape(lead) or r'(?<![A-Za-z0-9])'}({re.escape(value)})(?![\w-])", self.text
        )
        if not place:
            return ""
        shapes = (r"\d+", r"[\w-]+", r"[^\s\"'<>&\\]+")
        group = f"({next((shape for shape in shapes if re.fullmatch(shape, value)), shapes[-1])})"
        words = _WORD.findall(self.text[max(0, place.start(1) - 120) : place.start(1)])
        leads = [
            "".join(map(_word_pattern, words[i:]))
            for i in reversed(range(len(words)))
            if re.fullmatch(r"(?!value|content|href)[A-Za-z_-]{2,}", words[i])
        ]
        patterns = [f"{before}{group}" for before in leads]
        if lead and leads:
            gap = rf"(?:(?!{leads[0]}(?!\1\b))[\s\S]){{0,{NEAR}}}?"
            own = [
                (
                    rf"{patterns[0]}\b{gap}{re.escape(text)}",
                    rf"{re.escape(text)}[\s\S]{{0,{NEAR}}}?{patterns[0]}",
                )
                for text in sorted(beside, key=self.text.count)  # a login such as `admin` may be in each link
            ]
            patterns = [after for after, _ in own] + [before for _, before in own] + patterns
        elif form := re.findall(r"<form\b[^<>]*?\s(action=[\"'][^\"'<>]+[\"'])", self.text[: place.start()]):
            action = "".join(map(_word_pattern, _WORD.findall(form[-1])))
            patterns += [rf"{action}[\s\S]*?{pattern}" for pattern in patterns[:2]]
        matches = ((pattern, re.search(pattern, self.text)) for pattern in patterns)
        return next((f"regex:{pattern}" for pattern, found in matches if found and found[1] == value), "")


def _word_pattern(word: str) -> str:
    if word.isspace():
        return r"\s+"
    return r"[\w-]+" if looks_like_id(word) else re.escape(word).replace(r"\-", "-")


def _offers_in_url(url: str) -> Iterator[Offer]:
    """Yields the parts of a URL as values to keep. The last word before a part that is not an id is its name."""
    path, _, query = re.sub(r"^(\w+:)?//[^/?#]*", "", url).partition("#")[0].partition("?")
    name, lead = "", r"^(?:\w+://[^/]+)?"
    if path.startswith("/"):
        lead += "/"
    for part in filter(None, path.split("/")):
        stem = re.sub(r"\.[a-z]{2,5}$", "", part)
        stops = "/?#" if stem == part else "/?#."
        yield Offer(name, f"url:{lead}([^{stops}]+)", unquote(stem))
        name, lead = (name, f"{lead}[^/]+/") if looks_like_id(stem) else (part, f"(?:^|/){re.escape(part)}/")
    for name, value in parse_qsl(query):
        yield Offer(name, f"url:[?&]{re.escape(name)}=([^&#]+)", value)
