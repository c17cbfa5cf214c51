"""Bodies with files: `multipart`, and bytes that are written in Base64."""

import base64
from collections.abc import Collection, Iterator, Mapping
from typing import Any

from engine.journeys import templates
from engine.journeys.templates import Template

FILE_KEYS = ("filename", "type", "text", "base64")
_IN_QUOTES = str.maketrans({'"': "%22", "\r": "%0D", "\n": "%0A"})  # as browsers escape names


def decode_base64(text: str) -> bytes:
    """Decodes Base64 text. Raises ValueError with a message that says what would be right."""
    try:
        return base64.b64decode("".join(text.split()), validate=True)
    except ValueError:
        raise ValueError("This is not Base64. Encode the file, as with `base64 FILE`.") from None


def parts(fields: Mapping[str, Any]) -> Iterator[tuple[str, Any]]:
    """Yields the name and value of each part. A field with a list gives one part for each element."""
    for name, value in fields.items():
        for part in value if isinstance(value, list) else [value]:
            yield name, part


def seal_parts(fields: Mapping[str, Any], known: Collection[str]) -> dict[str, Any]:
    """Returns a multipart body with its secret fields encrypted. Base64 file contents stay unchanged."""
    result: dict[str, Any] = templates.sealed_fields(fields, known)
    for (_, given), (_, part) in zip(parts(fields), parts(result), strict=True):
        if isinstance(given, dict) and "base64" in given:
            part["base64"] = given["base64"]
    return result


def add_multipart(body: Template, fields: Mapping[str, Any], boundary: str) -> None:
    """Adds the fields as multipart/form-data (RFC 7578)."""
    for name, given in parts(fields):
        part = given if isinstance(given, dict) else {"text": given}
        body.add_bytes(b'--%b\r\nContent-Disposition: form-data; name="' % boundary.encode())
        body.add_name(name, _in_quotes)
        body.add_bytes(b'"')
        if "filename" in part:
            body.add_bytes(b'; filename="')
            body.add_text(_text(part["filename"]), _in_quotes)
            body.add_bytes(b'"')
        content_type = _text(part.get("type") or ("application/octet-stream" if "filename" in part else ""))
        if content_type:
            body.add_bytes(b"\r\nContent-Type: " + templates.in_header(content_type))
        body.add_bytes(b"\r\n\r\n")
        if "base64" in part:
            body.add_bytes(decode_base64(_text(part["base64"])))
        else:
            body.add_body(_text(part.get("text")), content_type)
        body.add_bytes(b"\r\n")
    body.add_bytes(b"--%b--\r\n" % boundary.encode())


def _text(value: Any) -> str:
    return "" if value is None else templates.as_text(value)


def _in_quotes(value: Any) -> bytes:
    return templates.verbatim(templates.as_text(value).translate(_IN_QUOTES))
