"""Replaces the secrets in a stored document by names, and puts them back when a file has these names."""

import re
import zlib
from collections.abc import Collection
from itertools import count

from engine.assessment.lists.variables import NAME, map_texts
from engine.credentials import FROM_ENVIRONMENT, REFERENCES, SEALED
from engine.errors import BadInput, Problem
from engine.formats.json_object import Json
from engine.secrets import SEALED_PART, secrets_in

# Stands for a secret where `env:NAME` would not work, as within a command. The file has a variable there.
STORED = re.compile(rf"<stored:({NAME.pattern})>")
_FREE_MAPPINGS = {
    "env",
    "options",
    "url_options",
    "arguments",
}  # whose values may be stored as they were typed
_SILENT_KEYS = {"connection", "nodes", "driver", "journeys", "setup", "steps", "faults", "json", "form"}


def variable_name(words: list[str], taken: Collection[str]) -> str:
    """Returns a name such as DB_PASSWORD that is not `taken`."""
    text = "_".join(words)
    name = re.sub("[^A-Z0-9]+", "_", text.upper()).strip("_")
    name += "" if text.isascii() else f"_{zlib.crc32(text.encode()):X}"
    name = name if NAME.fullmatch(name) else f"_{name}"
    return next(free for n in count(1) if (free := name if n == 1 else f"{name}_{n}") not in taken)


class Secrets:
    """The secrets in the `stored` document of a service, journey or experiment. `owner` begins their names."""

    def __init__(self, stored: Json, owner: str, *, is_journey: bool = False) -> None:
        self._owner, self._is_journey = owner, is_journey
        self._names: dict[str, str] = {}  # by secret
        self._stored: dict[str, str] = {}  # by what stands for each in the file
        self.hidden: Json = map_texts(stored, self._hide)

    def _hide(self, text: str, where: str) -> str:
        """Returns the text at the path `where` with a placeholder for each secret, and remembers these."""
        keys = [key for key in where.split(".") if not key.isdecimal()]
        is_request = (self._is_journey or keys[0] == "journeys") and "command" not in keys

        def make_placeholder(secret: str, pattern: str) -> str:
            if secret not in self._names:
                words = [self._owner, *[key for key in keys if key not in _SILENT_KEYS][-1:]]
                self._names[secret] = variable_name(words, self._names.values())
            written = pattern % self._names[secret]
            self._stored[written] = secret
            return written

        if text.startswith(SEALED):
            return make_placeholder(text, f"{FROM_ENVIRONMENT}%s")
        within = f"{{{FROM_ENVIRONMENT}%s}}" if is_request else "<stored:%s>"
        if SEALED_PART.search(text) or text.startswith(REFERENCES):
            return SEALED_PART.sub(lambda found: make_placeholder(found[0], within), text)
        if keys == ["dashboard"] or not _FREE_MAPPINGS.isdisjoint(keys[:-1]):
            return make_placeholder(text, "<stored:%s>") if secrets_in({keys[-1]: text}) else text
        return text

    def restore(self, given: Json) -> Json:
        """Returns the document of a file with these secrets in place of their names. Raises BadInput."""

        def restore_text(text: str, where: str) -> str:
            if text in self._stored:
                return self._stored[text]
            for written, secret in self._stored.items():
                text = text if written.startswith(FROM_ENVIRONMENT) else text.replace(written, secret)
            if unknown := STORED.search(text):
                why = f"The dashboard has no such secret here. Set the environment variable {unknown[1]}."
                raise BadInput([Problem(where, why)])
            return text

        restored: Json = map_texts(given, restore_text)
        return restored
