"""Removes secrets from text that chaosboard stores or shows: log lines, stacks, requests and answers.

A secret is found by its value, where the caller knows it, or by its shape.
Mask a text before you shorten it: half of a secret is no longer recognized.
"""

import base64
import re
from collections.abc import Iterable, Iterator, Mapping
from functools import lru_cache
from html.entities import codepoint2name
from urllib.parse import unquote

from engine.secrets import names, shapes, urls

MASK = "…"
HIDDEN = "••••"  # in the audit log
MIN_SECRET = 3  # characters; a shorter one would match everywhere
MIN_PART = 8  # characters of a secret's line or base64 form
MAX_SHOWN_VALUE = 15  # characters of a query value; a longer one may be a token
# Errors and frames use these words, and masking them there would give the password away. Only shapes find them.
_DEFAULT_PASSWORD = re.compile(
    r"admin|app|default|dev|django|elastic|false|guest|kafka|local(host)?|mariadb|mongo(db)?|mysql|node|none|null"
    r"|off|pass(word)?|postgres(ql)?|rabbit(mq)?|redis|root|test|token|true|user|valkey|web|yes",
    re.IGNORECASE,
)
_WORD = re.compile(r"[A-Za-z][a-z_-]{,15}|\w{,5}")  # a secret that may also name a folder or a package
_TERM = re.compile(r"(?:line (?=\d))?[\w./\\@-]++(?::\d++)?")
_CODE = re.compile(r"\w\.[A-Za-z_]|^line ")  # in a file's name, a package or a line number
_NEVER_ESCAPED = re.compile(r"[A-Za-z0-9_.-]+")
_ESCAPES = {" ": r"\+", "'": "&apos;|''", "\n": r"\\{1,4}n", "\r": r"\\{1,4}r", "\t": r"\\{1,4}t"}
_SETTING = re.compile(r"\d{1,5}|(?:/[a-z0-9_.-]+)+/?")  # a number or a file in a variable such as TLS_KEY
_URL_LOGIN = re.compile(r"(?<=://)[^/?#\s]+(?=@)")
_of_process: set[str] = set()


class Masker:
    """Replaces the `secrets`, however they are escaped, and all that has the shape of a secret. Takes linear time."""

    def __init__(self, secrets: Iterable[str] = ()) -> None:
        self._words, self._values = _search_forms(frozenset(secrets) | _of_process)

    def __call__(self, text: str) -> str:
        return _mask_spans(text, [*self._known_spans(text), *shapes.spans(text)])

    def _known_spans(self, text: str) -> Iterator[tuple[int, int]]:
        """Yields the spans at which the text has one of the known secrets."""
        for secret, part in self._values:
            if part in text:
                yield from (found.span() for found in _escaped_pattern(secret).finditer(text))
        for word in self._words:
            if word in text:
                yield from _spans_outside_code(word, text)


def mask_in_this_process(secrets: Iterable[str]) -> None:
    """Adds secrets to each later `Masker`. Only for a process that serves a single run."""
    _of_process.update(secrets)


def secrets_in(environment: Mapping[str, str]) -> list[str]:
    """Returns the values of variables such as `DB_PASSWORD`, and the secrets within others, such as `DATABASE_URL`."""
    found = []
    for name, value in environment.items():
        within = [value[start:end] for start, end in shapes.spans(value)]
        if value.startswith(("http://", "https://")):
            within += [value[start:end] for start, end in urls.spans(value)]
            if "hook" in name.lower():
                within += [part for part in value.split("/")[3:] if names.is_key("", part)]
        found += [*within, *map(unquote, within)]
        is_secret = names.is_secret(name) or names.is_key(name, value)
        if name not in ("PWD", "OLDPWD") and is_secret and not _SETTING.fullmatch(value):
            found.append(value)
    return [secret for secret in dict.fromkeys(found) if len(secret) >= MIN_SECRET]


def plain_part(secret: str) -> str:
    """Returns the secret's longest part that no escaping changes. A text without it can't contain the secret."""
    return str(max(_NEVER_ESCAPED.findall(secret), key=len, default=""))


def masked_url(url: str, secrets: Iterable[str] = ()) -> str:
    """The path or URL with `…` in place of its login, its secrets, and each query value that may be one."""

    def mask_query_pair(pair: str) -> str:
        name, equals, value = pair.partition("=")
        if not equals:
            return MASK if len(name) > MAX_SHOWN_VALUE else name
        return f"{name}={MASK}" if names.may_be_secret(name) or len(value) > MAX_SHOWN_VALUE else pair

    url = _URL_LOGIN.sub(MASK, urls.SEALED_PART.sub(MASK, url))
    patterns = (_escaped_pattern(secret) for secret in secrets if len(secret) >= MIN_SECRET)
    known = (found.span() for pattern in patterns for found in pattern.finditer(url))
    start, mark, query = _mask_spans(url, [*known, *urls.spans(url)]).partition("?")
    return start + mark + "&".join(map(mask_query_pair, query.split("&")))


def masked_everywhere(text: str, secrets: Iterable[str]) -> str:
    """Masks the secrets in any case, also within names of hosts and files. Use it only for text without stack frames."""
    patterns = (_escaped_pattern(secret, re.IGNORECASE) for secret in secrets)
    known = (found.span() for pattern in patterns for found in pattern.finditer(text))
    return _mask_spans(text, [*known, *shapes.spans(text)])


def _mask_spans(text: str, spans: list[tuple[int, int]]) -> str:
    """Replaces each span by the mask. Spans that overlap or touch get one mask."""
    parts: list[str] = []
    done = 0
    for start, end in sorted(spans):
        if start > done or not parts:
            parts += [text[done:start], MASK]
        done = max(done, end)
    return "".join(parts) + text[done:]


@lru_cache(maxsize=256)
def _search_forms(secrets: frozenset[str]) -> tuple[set[str], list[tuple[str, str]]]:
    """Returns the forms of the secrets to search for: the plain words, and the others with their `plain_part`."""
    forms = {form for secret in secrets for form in _forms_of_secret(secret.strip())}
    forms = {form for form in forms if len(form) >= MIN_SECRET and not _DEFAULT_PASSWORD.fullmatch(form)}
    words = set(filter(_WORD.fullmatch, forms))
    return words, [(form, plain_part(form)) for form in forms - words]


def _forms_of_secret(secret: str) -> Iterator[str]:
    """Yields the secret, its lines, and its base64 at each of the three offsets that a user name before it can cause."""
    yield secret
    data = secret.encode(errors="replace")
    parts = [*map(str.strip, secret.splitlines()), base64.b64encode(data).decode()]
    for offset, mixed in enumerate((0, 2, 3)):  # so many characters also depend on the bytes before
        encoded = base64.b64encode(bytes(offset) + data).decode()[mixed : (offset + len(data)) * 4 // 3]
        parts += [encoded, encoded.replace("+", "-").replace("/", "_")]
    yield from (part for part in parts if len(part) >= MIN_PART)


def _spans_outside_code(word: str, text: str) -> Iterator[tuple[int, int]]:
    """Yields where the word stands by itself, except in a file name, a package or a line number."""
    alone = re.compile(rf"(?:(?<![^\W_])|(?<=%\w\w)|(?<=\\[nt])){re.escape(word)}(?![^\W_])")
    for term in _TERM.finditer(text):
        if word in term[0] and not _CODE.search(term[0]):
            yield from (found.span() for found in alone.finditer(text, *term.span()))


@lru_cache(maxsize=1024)
def _escaped_pattern(secret: str, flags: int = 0) -> re.Pattern[str]:
    """Returns a pattern for the secret in which each character may be escaped or not, since libraries differ in that."""
    return re.compile("".join(map(_character_pattern, re.findall(r"(?s)\\+|.", secret))), flags)


def _character_pattern(character: str) -> str:
    """Returns a pattern for the character, plain or escaped once or twice as in URLs, JSON, HTML and string literals.
    Backslashes in a row count as one character.
    """
    if _NEVER_ESCAPED.match(character):
        return re.escape(character)
    if character[0] == "\\":
        return rf"(?:\\|%(?:25)?5[Cc]){{1,{4 * len(character)}}}"
    code, data = ord(character), character.encode(errors="replace")
    units = character.encode("utf-16-be", errors="replace").hex(" ", 2).split()
    escaped = [
        "".join(f"%(?:25)?{byte:02x}" for byte in data),
        "".join(rf"\\{{1,4}}x{byte:02x}" for byte in data),
        "".join(rf"\\{{1,4}}u{unit}" for unit in units),
        f"&#0?{code};|&#x{code:x};",
        f"&{codepoint2name[code]};" if code in codepoint2name else "",
        _ESCAPES.get(character, ""),
    ]
    return rf"(?:(?i:{'|'.join(filter(None, escaped))})|\\{{,3}}{re.escape(character)})"
