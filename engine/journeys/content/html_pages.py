"""Reads HTML answers as a browser does."""

import re

from selectolax.lexbor import LexborHTMLParser, LexborNode

from engine.wire.http_body import Response

_START = re.compile(rb"(?i)(\xef\xbb\xbf)?\s*<(!doctype html|html|head|body|table|ul|ol|div)\b")


def is_page(answer: Response) -> bool:
    """Returns whether the answer is HTML. Many servers call any text that, so the body must have a tag too."""
    if b"html" in answer.content_type.lower():
        return b"<" in answer.body and not answer.body[:100].lstrip().startswith((b"{", b"["))
    return bool(_START.match(answer.body))


def parse(answer: Response) -> LexborHTMLParser:
    return LexborHTMLParser(answer.text)


def attribute(node: LexborNode, name: str) -> str:
    return node.attributes.get(name) or ""


def field(answer: Response, name: str) -> str | None:
    """Returns what a browser would send for the first form field of that name. An unchecked box sends nothing."""
    fields = [
        node
        for node in parse(answer).css("input[name], textarea[name], select[name], button[name]")
        if attribute(node, "name") == name and ("checked" in node.attributes or not _is_box(node))
    ]
    if not fields:
        return None
    node = next((node for node in fields if "checked" in node.attributes), fields[0])
    if node.tag == "select":
        node = node.css_first("option[selected]") or node.css_first("option") or node
        return attribute(node, "value") if "value" in node.attributes else node.text().strip()
    if _is_box(node) and "value" not in node.attributes:
        return "on"
    return node.text() if node.tag == "textarea" else attribute(node, "value")


def _is_box(node: LexborNode) -> bool:
    return attribute(node, "type").lower() in ("checkbox", "radio")


def meta(answer: Response, name: str) -> str | None:
    for node in parse(answer).css("meta[content]"):
        if name.lower() in (attribute(node, "name").lower(), attribute(node, "property").lower()):
            return attribute(node, "content")
    return None
