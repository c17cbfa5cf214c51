"""Journeys from what people have already: curl commands, a HAR file, a Postman collection or an OpenAPI document."""

import json
import re
from collections.abc import Mapping
from typing import Any

import orjson

from engine.errors import BadInput, Problem
from engine.exchange.journeys import _postman, curl, har, openapi
from engine.exchange.journeys.calls import Call as Call
from engine.exchange.journeys.calls import Paste as Paste
from engine.formats import document

MAX_BYTES = 50_000_000  # of a file
MAX_YAML_PARTS = 500_000
_FENCE = re.compile(r"^```.*", re.MULTILINE)  # of Markdown
UNKNOWN = "This is not a curl command, HAR file, OpenAPI document or Postman collection. In the browser, use “Copy as cURL”."


def read(source: str | bytes, variables: Mapping[str, str] | None = None) -> Paste:
    """Reads the requests in a text or file. Raises BadInput if it has none, or can't be read.

    `variables` are values for those of a Postman collection.
    """
    text = (_decode_file(source) if isinstance(source, bytes) else source).removeprefix("\ufeff")
    if "\0" in text:
        raise _refusal("This is not text. Use curl commands, a HAR file or an OpenAPI document.")
    text = _FENCE.sub("", text)
    data = _parse_document(text)
    if har.is_own_format(data):
        paste = har.read(data)
    elif openapi.is_own_format(data):
        paste = openapi.read(data)
    elif _postman.is_own_format(data):
        paste = _postman.read(data, variables or {})
    elif data is None and curl.has_curl_command(text):
        paste = curl.read(text)
    else:
        raise _refusal(UNKNOWN)
    if not paste.calls:
        raise BadInput([Problem("", "No request found that a journey can send."), *paste.notes])
    return paste


def _decode_file(data: bytes) -> str:
    if len(data) > MAX_BYTES:
        raise _refusal(f"The file is larger than {MAX_BYTES // 10**6} MB. Record fewer requests.")
    try:
        return data.decode(json.detect_encoding(data))
    except UnicodeDecodeError as error:
        line = data.count(b"\n", 0, error.start) + 1
        raise _refusal("This is not UTF-8 text. Save it as UTF-8.", line) from None


def _parse_document(text: str) -> Any:
    """Parses JSON, or an OpenAPI document in YAML. Returns None for any other text."""
    if text.lstrip().startswith(("{", "[")):
        try:
            return orjson.loads(text)
        except orjson.JSONDecodeError as error:
            raise _refusal(f"This is not JSON: {error.msg}. Use the whole file.", error.lineno) from None
    if re.search(r"^[ \t]*['\"]?(openapi|swagger)['\"]?[ \t]*:", text, re.MULTILINE):
        return document.load_large(text, MAX_YAML_PARTS)
    return None


def _refusal(message: str, line: int | None = None) -> BadInput:
    return BadInput([Problem("", message, line)])
