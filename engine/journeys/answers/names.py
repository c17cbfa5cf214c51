"""Reads the words in the names of fields, tables and paths."""

import re

_ACTION = re.compile(  # some applications act on a GET, too
    r"\b(log ?(out|off)|sign ?(out|off)|delete|remove|destroy|cancel|add|send|pay|confirm|submit|toggle|reset)\b"
)


def words(name: str) -> str:
    """Splits a name into lowercase words: `order items` for `orderItems` and `order_items`."""
    return re.sub(r"[\W_]+", " ", re.sub(r"(?<=[a-z])(?=[A-Z])", " ", name)).lower().strip()


def names_action(text: str) -> bool:
    return bool(_ACTION.search(words(text)))
