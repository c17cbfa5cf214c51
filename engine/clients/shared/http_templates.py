"""Fills the request templates of the HTTP client."""

import re
from base64 import b64encode
from collections.abc import Callable, Mapping
from typing import Any
from urllib.parse import quote

import orjson

_PLACEHOLDER = re.compile(r"\{(key|value|prefix|old|version)(\|base64)?\}")
_JSON_STRING_OR_PLACEHOLDER = re.compile(rf'"(?:[^"\\]|\\.)*"|{_PLACEHOLDER.pattern}')
_FORM = re.compile(r"[\w.%\[\]-]+=[^&\s]*(&[\w.%\[\]-]+=[^&\s]*)*")


def fill_path(template: str, values: Mapping[str, Any]) -> str:
    return _fill(template, values, lambda text: quote(text, safe=""))


def fill_header(template: str, values: Mapping[str, Any]) -> dict[str, str]:
    """Fills a `Name: value` template. Line breaks are removed, so a value can't begin another header."""
    name, _, value = template.partition(":")
    return {name: _fill(value.strip(), values, lambda text: re.sub(r"[\r\n\0]", "", text))}


def fill_body(template: str, values: Mapping[str, Any], content_type: str) -> str:
    """Escapes the values for a JSON document or a form. In any other body they stand as they are."""
    if _is_json(template):
        return _JSON_STRING_OR_PLACEHOLDER.sub(lambda found: _fill_json_token(found, values), template)
    if "x-www-form-urlencoded" in content_type.lower() and _FORM.fullmatch(template):
        return fill_path(template, values)
    return _fill(template, values, str)


def _is_json(template: str) -> bool:
    """Returns whether the template is a JSON document. A placeholder alone is not one."""
    try:
        return isinstance(orjson.loads(_PLACEHOLDER.sub("0", template)), dict | list | str)
    except orjson.JSONDecodeError:
        return False


def _fill_json_token(found: re.Match[str], values: Mapping[str, Any]) -> str:
    if found[1] in values:
        return _json(_placeholder_text(found, values) if found[2] else values[found[1]])
    return _fill(found[0], values, lambda text: _json(text)[1:-1])


def _fill(template: str, values: Mapping[str, Any], escape: Callable[[str], str]) -> str:
    return _PLACEHOLDER.sub(lambda found: escape(_placeholder_text(found, values)), template)


def _placeholder_text(placeholder: re.Match[str], values: Mapping[str, Any]) -> str:
    value = values.get(placeholder[1], placeholder[0])
    text = value if isinstance(value, str) else _json(value)
    return b64encode(text.encode()).decode() if placeholder[2] else text


def _json(value: Any) -> str:
    return orjson.dumps(value).decode()
