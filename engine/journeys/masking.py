"""Removes the secrets of a journey from what people get to see of its requests and answers."""

import re
from collections.abc import Iterable

from engine import secrets as _secrets

MASK = _secrets.MASK


def mask_text(text: str, secrets: Iterable[str]) -> str:
    """Masks the `secrets` in any of their escaped forms, and the values of secret fields."""
    return _secrets.Masker(secrets)(text)


def masked_header(name: str, value: str, secrets: Iterable[str]) -> str:
    """Masks a header's secrets, but keeps what helps to find a mistake: a login's scheme, and cookie names."""
    if name.lower() == "cookie":
        return re.sub(r"=[^;]*", f"={MASK}", value)
    if name.lower() == "set-cookie":
        return re.sub(r"=[^;]*", f"={MASK}", value, count=1)
    if _secrets.is_secret_header(name, value):
        scheme = re.match(r"(Basic|Bearer|Token) ", value, re.IGNORECASE)
        return f"{scheme[0] if scheme else ''}{MASK}"
    return mask_text(value, secrets)
