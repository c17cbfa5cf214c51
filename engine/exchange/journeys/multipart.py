"""Bodies of the type multipart/form-data."""

import base64
import mimetypes
import re
from collections.abc import Iterable
from email import message_from_bytes, policy
from typing import Any

from engine.formats.json_object import Json

BOUNDARY = "chaosboard-form-boundary"
CONTENT_TYPE = f"multipart/form-data; boundary={BOUNDARY}"
MAX_FILE = 200_000  # bytes of a file that a journey takes from a recording
STAND_IN = "A file sent by chaosboard."
PIXEL = (
    "iVBORw0KGgoAAAANSUhEUgAAAAEAAAABCAYAAAAfFcSJAAAADUlEQVR42mP8z8BQDwAEhQGAhKmMIQAAAABJRU5ErkJggg=="  # PNG
)


def body(fields: Iterable[tuple[str, str]], files: Iterable[tuple[str, str]] = ()) -> str:
    """Builds a multipart body. `files` are the names of a field and of its file, whose content is unknown."""
    parts = [(f'name="{name}"', value) for name, value in fields]
    parts += [(f'name="{name}"; filename="{filename}"', "") for name, filename in files]
    texts = (
        f"--{BOUNDARY}\r\nContent-Disposition: form-data; {names}\r\n\r\n{value}\r\n"
        for names, value in parts
    )
    return f"{''.join(texts)}--{BOUNDARY}--\r\n"


def fields(text: str, content_type: str) -> dict[str, str] | None:
    """Returns the fields of a multipart body, or None unless it has only texts and each name once."""
    found = parts(text.encode(errors="replace"), content_type)
    return found if found and all(isinstance(part, str) for part in found.values()) else None


def parts(data: bytes, content_type: str) -> Json | None:
    """Parses a multipart body into a request's `multipart`, without unused file inputs. None for other bodies."""
    if not re.match(r"multipart/form-data;.*boundary=[^\r\n]+$", content_type, re.IGNORECASE):
        return None
    head = f"Content-Type: {content_type}\r\n\r\n".encode(errors="replace")
    found: dict[str, list[str | Json]] = {}
    for part in message_from_bytes(head + data, policy=policy.HTTP).iter_parts():
        name, content = part.get_param("name", header="content-disposition"), part.get_payload(decode=True)
        if not isinstance(name, str) or not isinstance(content, bytes):
            return None
        filename, kind, text = (
            part.get_filename(),
            str(part.get("content-type", "")),
            content.decode(errors="replace"),
        )
        if filename:
            found.setdefault(name, []).append(_file(filename, kind, content))
        elif filename is None:
            found.setdefault(name, []).append({"type": kind, "text": text} if kind else text)
    return {name: listed if len(listed) > 1 else listed[0] for name, listed in found.items()} or None


def without_contents(data: bytes, content_type: str) -> str:
    """Returns the same body with only the names of its files, or "" if it can't be read."""
    listed = _flatten_parts(parts(data, content_type) or {})
    files = [
        (name, part["filename"]) for name, part in listed if isinstance(part, dict) and "filename" in part
    ]
    texts = [
        (name, part if isinstance(part, str) else part["text"])
        for name, part in listed
        if isinstance(part, str) or "filename" not in part
    ]
    return body(texts, files) if files else ""


def _flatten_parts(found: Json) -> list[tuple[str, Any]]:
    return [(name, part) for name, one in found.items() for part in (one if isinstance(one, list) else [one])]


def _file(filename: str, kind: str, content: bytes) -> Json:
    """Returns a file part. A small file stands in for content that the browser left out or damaged."""
    kind = kind or mimetypes.guess_type(filename)[0] or "application/octet-stream"
    if not content or len(content) > MAX_FILE or "\ufffd".encode() in content:
        if kind.startswith("image/"):
            return {
                "filename": f"{filename.rpartition('.')[0] or filename}.png",
                "type": "image/png",
                "base64": PIXEL,
            }
        return {"filename": filename, "type": kind, "text": STAND_IN}
    if re.fullmatch(rb"[\t\r\n -z|~]*", content):  # braces could be read as placeholders
        return {"filename": filename, "type": kind, "text": content.decode()}
    return {"filename": filename, "type": kind, "base64": base64.b64encode(content).decode()}


def stand_ins(found: Json) -> list[str]:
    """Returns the names of the fields whose file is not the recorded one."""
    files = ((name, part) for name, part in _flatten_parts(found) if isinstance(part, dict))
    return [name for name, part in files if {PIXEL, STAND_IN} & {*part.values()}]
