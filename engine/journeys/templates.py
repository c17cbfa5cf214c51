"""The texts of a request: placeholders such as `{id}`, and secrets. Each is escaped for the place where it stands.

A secret is a whole value (`env:NAME`, `file:PATH`, `sealed:…`), or stands within one in braces: `Bearer {env:TOKEN}`.
What a secret or a kept value contains is never read as a placeholder.
"""

import re
from collections.abc import Callable, Collection, Iterator, Mapping
from typing import Any
from urllib.parse import quote, unquote_plus

import orjson

from engine import credentials, secrets

NAME = re.compile(r"[A-Za-z_][A-Za-z0-9_-]*")
PLACEHOLDER = re.compile(rf"\{{({NAME.pattern}|(?:env|file|sealed):[^{{}}\s]+)\}}")
_NUMBER = "\0"  # begins a sealed text that is sent as a number in JSON
_IN_CODE = "\2"  # begins one that has the escapes of the GraphQL or JSON string from which it was cut
_QUERY_PAIR = re.compile(r"(?<=[?&])([^=&]+)=([^&]+)")
_FIELD_IN_TEXT = re.compile(r"""([\w.-]{1,64})["']?\s*[=:>]""")
_CONTROL = re.compile(r"[\x00-\x1f\x7f]")
_GRAPHQL = re.compile(r"\s*(#.*\s+)*(?:(query|mutation|subscription|fragment)\b[^{}\"]*\{|\{\s*\w+\s*[({:])")
_JSON = re.compile(r'[\s\[]*(\{\s*"|\[\s*")')
_STRING = re.compile(r'(?s)"([^"\\]*(?:\\.[^"\\]*)*)("?)')
_XML = str.maketrans({"&": "&amp;", "<": "&lt;", ">": "&gt;", '"': "&quot;", "'": "&apos;"})

Escape = Callable[[Any], bytes]
Values = Mapping[str, Any]


def texts(value: Any) -> Iterator[str]:
    """Yields every text in `value`, also within lists and mappings."""
    if isinstance(value, str):
        yield value
    elif isinstance(value, Mapping | list | tuple):
        for part in value.values() if isinstance(value, Mapping) else value:
            yield from texts(part)


def names(value: Any) -> list[str]:
    """Returns the names of the placeholders in `value`."""
    return [name for text in texts(value) for name in PLACEHOLDER.findall(text) if ":" not in name]


def references(value: Any) -> list[str]:
    """Returns the references to this host's secrets in `value`, such as `env:TOKEN`."""
    within = [name for text in (*texts(value), *_keys(value)) for name in PLACEHOLDER.findall(text)]
    return list(credentials.references([value, within]))


def _keys(value: Any) -> Iterator[str]:
    """Yields all keys in `value`. A mapping within a form is sent as one text, so its keys can name secrets."""
    if isinstance(value, Mapping):
        yield from map(str, value)
        value = list(value.values())
    for part in value if isinstance(value, list | tuple) else ():
        yield from _keys(part)


def fill_placeholders(text: str, values: Values) -> str:
    """Puts these values in place of their placeholders, without any escaping."""
    return PLACEHOLDER.sub(lambda found: as_text(values.get(found[1], found[0])), text)


def has_secret(text: str) -> bool:
    return text.startswith(credentials.REFERENCES) or hide_secrets(text) != text


def hide_secrets(text: str) -> str:
    """Returns the text with `…` in place of its secrets."""
    return PLACEHOLDER.sub(lambda found: "…" if ":" in found[1] else found[0], text)


# Sealing. A text with a placeholder is left as it is: its secret is the value that is filled in.


def sealed_text(text: str, known: Collection[str]) -> str:
    is_filled = any(name in known or ":" in name for name in PLACEHOLDER.findall(text))
    return text if is_filled else credentials.seal(text)


def sealed_within(text: str, known: Collection[str], *, as_written: bool = False) -> str:
    """Seals the secrets inside a text, such as the password in a GraphQL query, in XML or in JSON.

    `as_written` says that the text is escaped already, so that its secrets must not be escaped again.
    """
    if text.startswith(credentials.REFERENCES):
        return text
    filled = [found.span() for found in PLACEHOLDER.finditer(text) if found[1] in known or ":" in found[1]]
    parts, done = [], 0
    for start, end in secrets.field_spans(text, filled):
        secret = text[start:end]
        is_plain = not (as_written and re.search(r"[^\w.-]", secret, re.ASCII))
        prefix = "" if is_plain and not secret.startswith(credentials.REFERENCES) else secrets.AS_WRITTEN
        prefix = prefix or (_IN_CODE if re.search(r'["\\\x00-\x1f]', secret) else "")
        parts += [text[done:start], f"{{{credentials.seal(prefix + secret)}}}"]
        done = end
    return "".join(parts) + text[done:]


def is_secret_field(name: str) -> bool:
    return secrets.is_secret_field(name)


def sealed_fields(value: Any, known: Collection[str]) -> Any:
    """Seals the texts and numbers of fields such as `password` in JSON or a form."""
    return _sealed_fields(value, known, secret=False, throughout=False)


def _sealed_fields(value: Any, known: Collection[str], *, secret: bool, throughout: bool) -> Any:
    """Seals the secret fields in a value. `throughout` seals all below a password, as in `password: {first: …}`."""
    if isinstance(value, Mapping):
        implied = secrets.implied_fields(value)
        return {
            str(name): _sealed_fields(
                part,
                known,
                secret=throughout or name in implied or is_secret_field(str(name)),
                throughout=throughout or name in implied or secrets.is_password(str(name)),
            )
            for name, part in value.items()
        }
    if isinstance(value, list | tuple):
        return [_sealed_fields(part, known, secret=secret, throughout=throughout) for part in value]
    if secret and isinstance(value, int | float) and not isinstance(value, bool):
        return credentials.seal(f"{_NUMBER}{as_text(value)}")
    if not isinstance(value, str):
        return value
    return sealed_within(sealed_text(value, known) if secret else value, known)


def sealed_header(name: str, text: str, known: Collection[str]) -> str:
    if name.lower() == "cookie" and PLACEHOLDER.search(text):
        pairs = (pair.partition("=") for pair in text.split(";"))
        return ";".join(
            key + sign + (f"{{{credentials.seal(value)}}}" if value and "{" not in value else value)
            for key, sign, value in pairs
        )
    is_secret = secrets.is_secret_header(name, text)
    return sealed_within(sealed_text(text, known) if is_secret else text, known)


def sealed_url(url: str) -> str:
    def pair(found: re.Match[str]) -> str:
        name, value = unquote_plus(found[1]), unquote_plus(found[2])
        if secrets.is_secret_parameter(name, value) and not PLACEHOLDER.search(found[2]):
            return f"{found[1]}={{{credentials.seal(value)}}}"
        known = PLACEHOLDER.findall(found[2])
        if (sealed := sealed_within(value, known)) == value:
            return found[0]
        return f"{found[1]}={quote_around_placeholders(sealed, known)}"

    return secrets.sealed_path(_QUERY_PAIR.sub(pair, url))


def quote_around_placeholders(text: str, known: Collection[str]) -> str:
    """Escapes text for a URL, except for its secrets and the placeholders that are `known`."""
    parts = PLACEHOLDER.split(text)
    return "".join(
        f"{{{part}}}"
        if i % 2 and (part in known or ":" in part)
        else quote(f"{{{part}}}" if i % 2 else part, safe="")
        for i, part in enumerate(parts)
    )


def sealed_body(body: str, known: Collection[str]) -> str:
    """Seals a body of any format as a whole if it seems to have a secret field, unless it has a placeholder."""
    has_secret = any(map(is_secret_field, _FIELD_IN_TEXT.findall(body)))
    return sealed_within(sealed_text(body, known) if has_secret else body, known, as_written=True)


# Escaping


def as_text(value: Any) -> str:
    return value if isinstance(value, str) else orjson.dumps(value).decode()


def verbatim(value: Any) -> bytes:
    return as_text(value).encode(errors="replace")


def in_url(value: Any) -> bytes:
    data = verbatim(value)
    return data if data.isalnum() else quote(data, safe="").encode()


def in_header(value: Any) -> bytes:
    """Escapes a value for a header, in which a line break would begin another header."""
    text = as_text(value).strip()
    return verbatim(text if text.isprintable() else _CONTROL.sub(lambda found: quote(found[0]), text))


def in_json_text(value: Any) -> bytes:
    return orjson.dumps(verbatim(value).decode())[1:-1]


def in_xml(value: Any) -> bytes:
    return verbatim(as_text(value).translate(_XML))


def escape_for(content_type: str) -> Escape:
    """Returns the function that escapes values within a body of this content type."""
    escapes = {"json": in_json_text, "urlencoded": in_url, "xml": in_xml, "html": in_xml}
    return next((escape for word, escape in escapes.items() if word in content_type.lower()), verbatim)


def _open_string(code: str) -> str | None:
    """Returns the text of the double-quoted string that `code` leaves open at its end, or None."""
    return next((string for string, end in _STRING.findall(code) if not end), None)


def _escape_after(before: str, escape: Escape) -> Escape | None:
    """Returns the escape for a value after `before`, which may be the start of JSON or GraphQL with its own strings.

    Returns None where braces select a field of GraphQL, as in `order(id: 7) {id}`.
    """
    is_graphql = _GRAPHQL.match(before)
    if not (is_graphql or _JSON.match(before)):
        return escape
    if (string := _open_string(before)) is None:
        return None if is_graphql and re.match(r"[\w)]", before.rstrip()[-1:]) else escape
    return _escape_after(_unescape_json_string(string), lambda value: escape(in_json_text(value).decode()))


def _unescape_json_string(string: str) -> str:
    try:
        return str(orjson.loads(f'"{string}"'))
    except orjson.JSONDecodeError:
        return ""


class Template:
    """Bytes with slots for the values that are `known`. Other words in braces are ordinary text.

    Secrets are revealed as they are added, and noted in `revealed`. That raises Refused for one that is missing.
    """

    def __init__(self, known: Collection[str], revealed: set[str]) -> None:
        self._known = known
        self._revealed = revealed
        self._format = b""
        self._slots: list[tuple[str, Escape]] = []

    def render(self, values: Values) -> bytes:
        if not self._slots:
            return self._format % ()
        return self._format % tuple([escape(values[name]) for name, escape in self._slots])

    def add_bytes(self, data: bytes) -> None:
        self._format += data.replace(b"%", b"%%")

    def add_text(self, text: str, escape: Escape, literal: Escape | None = None) -> None:
        """Adds text with placeholders. `escape` is for what is filled in, `literal` for the rest if that differs."""
        literal = literal or escape
        if text.startswith(credentials.REFERENCES):
            self.add_bytes(literal(self._reveal(text)))
            return
        before = ""
        for i, part in enumerate(PLACEHOLDER.split(text)):
            is_filled = i % 2 and (":" in part or part in self._known)
            written = f"{{{part}}}" if i % 2 else part
            if not is_filled or not (here := _escape_after(before, escape)):
                self.add_bytes(literal(written))
            elif ":" in part:
                kind = credentials.reveal(part)[:1]
                self.add_bytes(
                    {secrets.AS_WRITTEN: literal, _IN_CODE: escape}.get(kind, here)(self._reveal(part))
                )
            else:
                self._add_slot(part, here)
            before += written

    def add_body(self, text: str, content_type: str) -> None:
        """Adds a body whose values are escaped as its type needs. `add_text` itself finds the strings of JSON."""
        escape = escape_for(content_type)
        self.add_text(text, verbatim if escape is in_json_text and _JSON.match(text) else escape, verbatim)

    def add_json(self, value: Any) -> None:
        """Adds a value as JSON. A text that is only a placeholder keeps its value's type, so a number stays one."""
        if isinstance(value, dict):
            self.add_bytes(b"{")
            for i, (name, part) in enumerate(value.items()):
                self.add_bytes(b"," if i else b"")
                self.add_bytes(orjson.dumps(name) + b":")
                self.add_json(part)
            self.add_bytes(b"}")
        elif isinstance(value, list):
            self.add_bytes(b"[")
            for i, part in enumerate(value):
                self.add_bytes(b"," if i else b"")
                self.add_json(part)
            self.add_bytes(b"]")
        elif not isinstance(value, str):
            self.add_bytes(orjson.dumps(value))
        elif (whole := PLACEHOLDER.fullmatch(value)) and whole[1] in self._known:
            self._add_slot(whole[1], orjson.dumps)
        elif value.startswith(credentials.SEALED) and credentials.reveal(value).startswith(_NUMBER):
            self.add_text(value, verbatim)
        else:
            self.add_bytes(b'"')
            self.add_text(value, in_json_text)
            self.add_bytes(b'"')

    def add_form(self, fields: Mapping[str, Any]) -> None:
        """Adds URL-encoded form fields. A list repeats its field."""
        lists = ((name, value if isinstance(value, list) else [value]) for name, value in fields.items())
        for i, (name, value) in enumerate((name, value) for name, values in lists for value in values):
            self.add_bytes(b"&" if i else b"")
            self.add_name(name, in_url)
            self.add_bytes(b"=")
            self.add_text("" if value is None else as_text(value), in_url)

    def add_name(self, name: str, escape: Escape) -> None:
        """Adds a form field's name, which may be a placeholder as a whole: some tokens are sent as a name."""
        if (whole := PLACEHOLDER.fullmatch(as_text(name))) and whole[1] in self._known:
            self._add_slot(whole[1], escape)
        else:
            self.add_bytes(escape(name))

    def _add_slot(self, name: str, escape: Escape) -> None:
        self._format += b"%b"
        self._slots.append((name, escape))

    def _reveal(self, stored: str) -> str:
        """Returns a secret in clear, without the line break that secrets from variables often end with."""
        secret = credentials.reveal(stored).rstrip("\r\n").lstrip(_NUMBER + secrets.AS_WRITTEN + _IN_CODE)
        self._revealed.add(secret)
        return secret
