"""Seals the secrets in a pasted file, command or body for a form that is shown again, and reads them back."""

import re
from contextlib import suppress

from engine import credentials
from engine.errors import Refused
from engine.secrets.arguments import replace_secrets
from engine.secrets.fields import field_spans
from engine.secrets.urls import SEALED_PART

_TYPED = "\2"  # begins what is sealed here, so that no form can reveal a stored secret
_NO_SECRET = re.compile(r"[{$]|(env|file|sealed):")  # a placeholder or a reference


def seal_typed_text(text: str) -> str:
    parts, done = [], 0
    for start, end in field_spans(text, ()):
        parts += [text[done:start], _seal_unless_reference(text[start:end])]
        done = end
    return replace_secrets(["".join(parts) + text[done:]], _seal_unless_reference)[0]


def reveal_typed_text(text: str) -> str:
    return SEALED_PART.sub(_reveal_if_typed, text)


def _seal_unless_reference(secret: str) -> str:
    return secret if _NO_SECRET.match(secret) else f"{{{credentials.seal(_TYPED + secret)}}}"


def _reveal_if_typed(part: re.Match[str]) -> str:
    """Decrypts a sealed part only if `seal_typed_text` made it, so that no form reveals a stored secret."""
    with suppress(Refused):
        if (plain := credentials.reveal(part[1])).startswith(_TYPED):
            return plain.removeprefix(_TYPED)
    return part[0]
