"""Seals the secrets in headers, and in requests such as `POST /search?token=… {"key": 1}`."""

import re
from collections.abc import Mapping
from typing import Any

from engine import credentials, secrets

_BEFORE_JSON = re.compile(r' +(?=\{\s*["}]|\[)')
_PLACEHOLDER = re.compile(r"\{[\w|:=-]+\}")  # also a part that is sealed already


def split_request(request: str) -> tuple[str, str, str]:
    """Splits a request into its method, its path, and the JSON body that may follow the path."""
    method, _, rest = request.partition(" ")
    if method != "GET" and (gap := _BEFORE_JSON.search(rest)):
        return method, rest[: gap.start()], rest[gap.end() :]
    return method, rest, ""


def seal_request(request: str) -> str:
    """Seals the secrets in a request, so that it may be stored. `revealed_path` is the inverse."""
    method, path, body = split_request(request)
    return " ".join(filter(None, [method, secrets.sealed_path(path), seal_body(body)]))


def seal_body(body: str) -> str:
    placeholders = [found.span() for found in _PLACEHOLDER.finditer(body)]
    for start, end in reversed(list(secrets.field_spans(body, placeholders))):
        body = f"{body[:start]}{{{credentials.seal(secrets.AS_WRITTEN + body[start:end])}}}{body[end:]}"
    return body


def seal_headers(headers: Mapping[str, Any]) -> dict[str, str]:
    """Seals the values of the HTTP headers that log in, so that they may be stored."""
    return {
        name: credentials.seal(str(value)) if _is_login_header(name, str(value)) else str(value)
        for name, value in headers.items()
    }


def _is_login_header(name: str, value: str) -> bool:
    if name.lower() == "host":  # `secret:8080` is an address
        return False
    return secrets.is_secret_header(name, value) or any(secrets.field_spans(value, ()))
